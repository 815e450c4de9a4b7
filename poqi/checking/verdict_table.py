"""The table of every check of PoQI: bounds first, then one line for each property, then the sum."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_common.arguments import spell_argument
from poqi_common.terminal import columns, fits_screen, wrapped
from poqi_common.words import counted, joined

WIDTH = 80
"""The columns for the line of a property; a wider terminal gets the same table."""

_VERDICTS = "violated", "holds", "vacuous", "undetermined", "not checked"

_TERMS = {
    "vacuous": "holds trivially",
    "total-order-strict": "total order of conflict samples too",
    "decided-validity": "an honest node predicted each decided label",
}


class Row(NamedTuple):
    """The line of one property.

    Attributes:
        verdict: its word, such as ``holds`` or ``not checked``.
        details: the method with its states, and then what is left out if the line is full.
        reason: what explains the verdict; it stands below the table if the line is full.
        failing_samples: the samples of a random run beyond the bounds that violates it; else 0.
        bound: what follows the verdict's word, such as ``for 1 sample``.
    """

    name: str
    verdict: str
    details: Sequence[str] = ()
    reason: str = ""
    failing_samples: int = 0
    bound: str = ""

    @property
    def bounded_verdict(self) -> str:
        """The verdict's word, with its bound."""
        return f"{self.verdict} {self.bound}".rstrip()


class VerdictTable(NamedTuple):
    """All that a check says.

    Attributes:
        protocol: the profile, N and f.
        faults: the faulty nodes, and what they can do.
        groups: the bounds of each question, with the verdicts within them.
        notes: further lines, such as commands; above the verdicts if the screen is too small.
        premises: the sentences on what the verdicts assume, or have only tested.
        pointer: a sentence that leads to a counterexample.
        status: the exit status, if it rests on the one group; else None.
        order: the lines on the network ``ordered``; empty for any other.
        ending: the lines after the sum: how to check without the premises that are only tested.
        samples: those of the last group.
    """

    protocol: str
    faults: str
    groups: Sequence[tuple[str, Sequence[Row]]]
    notes: Sequence[str] = ()
    premises: Sequence[str] = ()
    pointer: str = ""
    status: int | None = None
    order: Sequence[str] = ()
    ending: Sequence[str] = ()
    samples: int = 1

    @property
    def rows(self) -> list[Row]:
        """The rows of all groups."""
        return [row for _, rows in self.groups for row in rows]


def format_table(table: VerdictTable) -> str:
    """Return the table as text without colours, for a terminal or for Python."""
    # The bounds of a single question join the first line, if they fit.
    title = f"{table.protocol}, {table.groups[0][0]}"
    has_title = len(table.groups) == 1 and len(title) <= WIDTH
    head = [title if has_title else table.protocol, table.faults, *table.order]
    lines: list[str] = []
    names = max(len(row.name) for row in table.rows)
    words = max(len(row.verdict) for row in table.rows)
    explained: dict[str, list[str]] = defaultdict(list)
    for bounds, rows in table.groups:
        second_head = _name_failing_samples(rows)
        width = WIDTH - len(f"  {second_head}") if second_head else WIDTH
        verdicts = max([words, *(len(row.bounded_verdict) for row in rows)])
        group = []
        for row in rows:
            start = f"{row.name:<{names}}  {row.bounded_verdict:<{verdicts}}  "
            # Beside wide verdicts, even the states may have to go.
            details = ", ".join(row.details).split(", ") if verdicts > words else row.details
            line = _add_details(start, details, width)
            reason = f"; {row.reason}" if row.details and row.reason else row.reason
            if reason and len(line + reason) > width:
                explained[row.reason].append(row.name)
                reason = ""
            group.append((line + reason).rstrip())
        heading = [] if has_title else [bounds]
        if second_head:
            first_head = " " * (names + 2) + counted(table.samples, "sample")
            lines += ["", *_add_second_column(rows, heading, group, first_head)]
        else:
            lines += ["", *heading, *group]
    lines.append("")
    lines += [f"{joined(some)}: {reason}" for reason, some in explained.items()]
    notes = [*filter(None, table.notes)]
    end = [*filter(None, [" ".join(table.premises)]), *_sum_up(table), *table.ending]
    if notes and not fits_screen(_wrap([*lines[1:], *notes, *end])):
        return _wrap([*notes, "", *head, *lines, *end])
    return _wrap([*head, *lines, *notes, *end])


def _wrap(lines: Sequence[str]) -> str:
    parts = (part for text in lines for part in text.split("\n"))
    return "\n".join(line for part in parts for line in wrapped(part, columns()))


def _name_failing_samples(rows: Sequence[Row]) -> str:
    """Return the head of the column for the violations beyond the bounds; empty without any."""
    numbers = {row.failing_samples for row in rows} - {0}
    return "more samples" if len(numbers) > 1 else "".join(counted(n, "sample") for n in numbers)


def _add_second_column(
    rows: Sequence[Row], heading: Sequence[str], lines: Sequence[str], first_head: str
) -> list[str]:
    """Return the ``lines`` under a head, with the verdicts for more samples at their ends."""
    # Bounds name their sample, so they are the first column's head if they fit that column.
    if heading and len(heading[0]) <= max(map(len, lines)):
        heading, lines = [], [*heading, *lines]
    else:
        lines = [first_head, *lines]
    width = max(map(len, lines)) + 2
    violated = "violated  random run"
    if width + len(violated) > WIDTH:  # The table's last line names that method too.
        violated = "violated"
    # Random runs cannot show that a property holds, so the other cells stay empty.
    cells = [
        _name_failing_samples(rows),
        *(violated if row.failing_samples else "" for row in rows),
    ]
    joint = (f"{line:<{width}}{cell}".rstrip() for line, cell in zip(lines, cells, strict=True))
    return [*heading, *joint]


def explain_terms(rows: Sequence[Row]) -> list[str]:
    """Return a line for the names and verdicts in ``rows`` that do not explain themselves."""
    printed = {word for row in rows for word in (row.name, row.verdict)}
    terms = [f"{term} = {meaning}" for term, meaning in _TERMS.items() if term in printed]
    return [f"Terms: {'; '.join(terms)}."] if terms else []


def _add_details(start: str, details: Sequence[str], width: int) -> str:
    """Return ``start`` with the first of the ``details``, and as many more as fit."""
    for count in range(len(details), 1, -1):
        if len(line := start + ", ".join(details[:count])) <= width:
            return line
    return start + "".join(details[:1])


def _describe_failing(rows: Sequence[Row], samples: int) -> str:
    failing = [row.name for row in rows if row.failing_samples == samples]
    runs = "a random run violates" if len(failing) == 1 else "random runs violate"
    bound = spell_argument("samples", samples) if samples == 2 else counted(samples, "sample")
    return f"With {bound}, {runs} {joined(failing)}."


def _sum_up(table: VerdictTable) -> Iterator[str]:
    """Yield the number of each verdict as the last line, with the pointer in it or before it."""
    counts = Counter(row.verdict for row in table.rows)
    words = {"holds": "hold"} if counts["holds"] > 1 else {}
    total = ", ".join(f"{counts[one]} {words.get(one, one)}" for one in _VERDICTS if counts[one])
    if numbers := sorted({row.failing_samples for row in table.rows} - {0}):
        if table.status is not None:
            total = f"With {counted(table.samples, 'sample')}, {total} (status {table.status})"
        beyond = " ".join(_describe_failing(table.rows, samples) for samples in numbers)
        # The second sentence begins a line, unless it needs two lines anyway.
        is_apart = len(beyond) <= columns() < len(f"{total}. {beyond}")
        parts = [f"{total}.", beyond] if is_apart else [f"{total}. {beyond}"]
        yield from filter(None, [table.pointer, *parts])
        return
    whole = f"{total}. {table.pointer}".rstrip()
    yield from [whole] if len(whole) <= WIDTH else filter(None, [table.pointer, f"{total}."])
