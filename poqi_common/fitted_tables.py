"""Tables that fit the width of the terminal, whatever the number and the names of the models."""

import textwrap
from collections.abc import Iterator, Sequence
from itertools import zip_longest

from poqi_common.terminal import columns, printable, table

type Rows = Sequence[Sequence[str]]

_WHOLE = 16
"""Number of characters up to which :func:`split_columns` leaves room for a whole cell."""


def fitted_table(rows: Rows, width: int | None = None) -> str:
    """Align the columns; if they are wider than ``width`` or the terminal, wrap the longest cells.

    A cell continues in the next line and is never cut, because names can differ at any place.
    """
    width = width or columns()
    rows = [[*map(printable, row)] for row in rows]
    widths = _measure_columns(rows)
    gaps = len(widths) - 1
    if sum(widths) + 2 * gaps <= width:
        return table(rows)
    widest = max(widths)
    while widest > 1 and sum(min(own, widest) for own in widths) + gaps > width:
        widest -= 1
    widths = [min(own, widest) for own in widths]
    lines = []
    for row in rows:
        parts = [textwrap.wrap(cell, widest) if len(cell) > widest else [cell] for cell in row]
        lines += [
            " ".join(map(str.ljust, cells, widths, strict=False)).rstrip()
            for cells in zip_longest(*parts, fillvalue="")
        ]
    return "\n".join(lines)


def table_of_first_models(rows: Rows, fixed: int, models: int, width: int | None = None) -> str:
    """Show as many models as fit after the first ``fixed`` columns, and count the others.

    ``rows`` has a header, and a column for some of all ``models``.
    """
    width = width or columns()
    for shown in range(len(rows[0]) - fixed, -1, -1):
        header, *body = ([*row[: fixed + shown]] for row in rows)
        if shown < models:
            header.append(f"{models - shown:,} more")
            body = [[*row, "..."] for row in body]
        if max(map(len, table([header, *body]).splitlines())) <= width:
            break
    return fitted_table([header, *body], width)


def split_columns(rows: Rows, fixed: int, width: int) -> Iterator[Rows]:
    """Yield tables with few enough columns for ``width``; each repeats the first ``fixed``."""
    needed = [min(own, _WHOLE) + 1 for own in _measure_columns(rows)]
    room = width + 1 - sum(needed[:fixed])
    start = fixed
    for end in range(fixed + 1, len(needed) + 1):
        if end == len(needed) or sum(needed[start : end + 1]) > room:
            yield [[*row[:fixed], *row[start:end]] for row in rows]
            start = end


def _measure_columns(rows: Rows) -> list[int]:
    return [max(map(len, column)) for column in zip(*rows, strict=True)]
