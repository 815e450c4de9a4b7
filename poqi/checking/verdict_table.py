"""The table of every check of PoQI: bounds first, then one line for each property, then the sum."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_checker.poqi_protocol.results.verdicts import ONLY_TESTED
from poqi_common.terminal import columns, fits_screen, wrapped
from poqi_common.words import joined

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
    """

    name: str
    verdict: str
    details: Sequence[str] = ()
    reason: str = ""


class VerdictTable(NamedTuple):
    """All that a check says.

    Attributes:
        protocol: the profile, N and f.
        faults: the faulty nodes, and what they can do.
        bounds: the network, the samples, and the other bounds of the verdicts.
        notes: further lines, such as commands; above the verdicts if the screen is too small.
        premises: the sentences on what the verdicts assume, or have only tested.
        pointer: a sentence that leads to a counterexample.
        order: the lines on the network ``ordered``; empty for any other.
        is_marked: True if a ``holds`` has premises that are only tested.
    """

    protocol: str
    faults: str
    bounds: str
    rows: Sequence[Row]
    notes: Sequence[str] = ()
    premises: Sequence[str] = ()
    pointer: str = ""
    order: Sequence[str] = ()
    is_marked: bool = False


def format_table(table: VerdictTable) -> str:
    """Return the table as text without colours, for a terminal or for Python."""
    # The bounds join the first line, if they fit.
    title = f"{table.protocol}, {table.bounds}"
    has_title = len(title) <= WIDTH
    head = [title if has_title else table.protocol, table.faults, *table.order]
    lines = [""] if has_title else ["", table.bounds]
    names = max(len(row.name) for row in table.rows)
    words = max(len(row.verdict) for row in table.rows)
    explained: dict[str, list[str]] = defaultdict(list)
    for row in table.rows:
        line = _add_details(f"{row.name:<{names}}  {row.verdict:<{words}}  ", row.details)
        reason = f"; {row.reason}" if row.details and row.reason else row.reason
        if reason and len(line + reason) > WIDTH:
            explained[row.reason].append(row.name)
            reason = ""
        lines.append((line + reason).rstrip())
    lines.append("")
    lines += [f"{joined(some)}: {reason}" for reason, some in explained.items()]
    notes = [*filter(None, table.notes)]
    end = [*filter(None, [" ".join(table.premises)]), *_sum_up(table)]
    if notes and not fits_screen(_wrap([*lines[1:], *notes, *end])):
        return _wrap([*notes, "", *head, *lines, *end])
    return _wrap([*head, *lines, *notes, *end])


def _wrap(lines: Sequence[str]) -> str:
    parts = (part for text in lines for part in text.split("\n"))
    return "\n".join(line for part in parts for line in wrapped(part, columns()))


def explain_terms(rows: Sequence[Row]) -> list[str]:
    """Return a line for the names and verdicts in ``rows`` that do not explain themselves."""
    printed = {word for row in rows for word in (row.name, row.verdict)}
    terms = [f"{term} = {meaning}" for term, meaning in _TERMS.items() if term in printed]
    return [f"Terms: {'; '.join(terms)}."] if terms else []


def _add_details(start: str, details: Sequence[str]) -> str:
    """Return ``start`` with the first of the ``details``, and as many more as fit."""
    for count in range(len(details), 1, -1):
        if len(line := start + ", ".join(details[:count])) <= WIDTH:
            return line
    return start + "".join(details[:1])


def _sum_up(table: VerdictTable) -> Iterator[str]:
    """Yield the number of each verdict as the last line, with the pointer in it or before it."""
    counts = Counter(row.verdict for row in table.rows)
    words = {"holds": "hold"} if counts["holds"] > 1 else {}
    total = ", ".join(f"{counts[one]} {words.get(one, one)}" for one in _VERDICTS if counts[one])
    if table.is_marked:
        total += f" ({ONLY_TESTED})"
    whole = f"{total}. {table.pointer}".rstrip()
    yield from [whole] if len(whole) <= WIDTH else filter(None, [table.pointer, f"{total}."])
