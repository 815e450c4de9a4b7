"""The table of every check of PoQI: bounds first, then one line for each property, then the sum."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_common.arguments import spell_argument
from poqi_common.terminal import columns, wrapped
from poqi_common.words import joined

WIDTH = 80
"""The columns for the line of a property; a wider terminal gets the same table."""

_VERDICTS = "violated", "holds", "vacuous", "undetermined", "not checked"

_ONE, _TWO = "1 sample", "2 samples"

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
        fails_with_two_samples: True if a random run beyond the bounds violates the property.
        bound: what follows the verdict's word, such as ``for 1 sample``.
    """

    name: str
    verdict: str
    details: Sequence[str] = ()
    reason: str = ""
    fails_with_two_samples: bool = False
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
        notes: the lines below the verdicts, such as commands.
        premises: the sentences on what the verdicts assume, or have only tested.
        pointer: a sentence that leads to a counterexample.
        status: the exit status, if it rests on the one group; else None.
        order: the lines on the network ``ordered``; empty for any other.
        ending: the lines after the sum: how to check without the premises that are only tested.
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

    @property
    def rows(self) -> list[Row]:
        """The rows of all groups."""
        return [row for _, rows in self.groups for row in rows]


def format_table(table: VerdictTable) -> str:
    """Return the table as text without colours, for a terminal or for Python."""
    # The bounds of a single question join the first line, if they fit.
    title = f"{table.protocol}, {table.groups[0][0]}"
    has_title = len(table.groups) == 1 and len(title) <= WIDTH
    lines = [title if has_title else table.protocol, table.faults, *table.order]
    names = max(len(row.name) for row in table.rows)
    words = max(len(row.verdict) for row in table.rows)
    explained: dict[str, list[str]] = defaultdict(list)
    for bounds, rows in table.groups:
        has_two_columns = any(row.fails_with_two_samples for row in rows)
        width = WIDTH - len(f"  {_TWO}") if has_two_columns else WIDTH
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
        if has_two_columns:
            lines += ["", *_add_second_column(rows, heading, group, names + 2)]
        else:
            lines += ["", *heading, *group]
    lines.append("")
    lines += [f"{joined(some)}: {reason}" for reason, some in explained.items()]
    lines += filter(None, [*table.notes, " ".join(table.premises)])
    lines += [*_sum_up(table), *table.ending]
    return "\n".join(part for line in lines for part in wrapped(line, columns()))


def _add_second_column(
    rows: Sequence[Row], heading: Sequence[str], lines: Sequence[str], indent: int
) -> list[str]:
    """Return the ``lines`` for one sample under a head, with the verdicts for two at their ends."""
    # Bounds name their sample, so they are the first column's head if they fit that column.
    if heading and len(heading[0]) <= max(map(len, lines)):
        heading, lines = [], [*heading, *lines]
    else:
        lines = [" " * indent + _ONE, *lines]
    width = max(map(len, lines)) + 2
    violated = "violated  random run"
    if width + len(violated) > WIDTH:  # The table's last line names that method too.
        violated = "violated"
    # Random runs cannot show that a property holds, so the other cells stay empty.
    cells = [_TWO, *(violated if row.fails_with_two_samples else "" for row in rows)]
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


def _sum_up(table: VerdictTable) -> Iterator[str]:
    """Yield the number of each verdict as the last line, with the pointer in it or before it."""
    counts = Counter(row.verdict for row in table.rows)
    words = {"holds": "hold"} if counts["holds"] > 1 else {}
    total = ", ".join(f"{counts[one]} {words.get(one, one)}" for one in _VERDICTS if counts[one])
    if failing := [row.name for row in table.rows if row.fails_with_two_samples]:
        if table.status is not None:
            total = f"With {_ONE}, {total} (status {table.status})"
        runs = "a random run violates" if len(failing) == 1 else "random runs violate"
        beyond = f"With {spell_argument('samples', 2)}, {runs} {joined(failing)}."
        # The second sentence begins a line, unless it needs two lines anyway.
        is_apart = len(beyond) <= columns() < len(f"{total}. {beyond}")
        parts = [f"{total}.", beyond] if is_apart else [f"{total}. {beyond}"]
        yield from filter(None, [table.pointer, *parts])
        return
    whole = f"{total}. {table.pointer}".rstrip()
    yield from [whole] if len(whole) <= WIDTH else filter(None, [table.pointer, f"{total}."])
