"""Rows of a table that are not samples: a title, the names of the columns, and totals below."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.cells import (
    as_text,
    decimals,
    has_no_number,
    is_number_or_missing,
    to_number,
)
from poqi_ensembles.formats.coded import Coded, without_zero_decimals
from poqi_ensembles.formats.table import Column, Table, TableOptions
from poqi_ensembles.formats.titles import count_titles
from poqi_runner.errors import DataError, setting

_FEW = 3
"""Tables with up to this many rows are not checked by :func:`check_for_accuracy`."""

_FEW_POSSIBLE_ROWS = 1000
"""Threshold that decides whether a table is rejected because its last row equals the column means.

If the columns allow at most this many different rows, an ordinary row can equal the means by
chance, so the table is accepted.  For example, two columns of single digits allow only 100 rows.
"""

_LOOKED_AT = 1000
"""Maximum number of cells that :func:`check_for_accuracy` reads, besides the last one."""


def check_for_totals(rows: NDArray[np.float64], path: Path) -> None:
    """Check that the last row is not the sum or mean of the rows above it.

    Raises:
        DataError: the last row contains the column sums or means.
    """
    above = rows[:-1]
    if len(above) < 3 or not rows.shape[1] or not np.ptp(above, axis=0).all():
        return
    for name, total in (("sums", above.sum(axis=0)), ("means", above.mean(axis=0))):
        if np.allclose(rows[-1], total):
            possible = np.log(1 + np.ptp(above, axis=0) * 10.0 ** decimals(above)).sum()
            if name == "sums" or possible > np.log(_FEW_POSSIBLE_ROWS):
                raise DataError(
                    f"{path} has the {name} of its columns in the last row; remove this row"
                )


def check_for_accuracy(columns: Sequence[Coded], path: Path) -> None:
    """Check that the columns of labels do not end with a number, such as each model's accuracy.

    Raises:
        DataError: in most columns of repeated words, the last cell is a number.
    """
    endings = []
    for values, codes in columns:
        cells = [str(values[code]) for code in codes[:-1][:_LOOKED_AT].tolist()]
        above = [cell for cell in cells if not has_no_number(cell)]
        are_labels = len(codes) > _FEW and 2 * len({*above}) <= len(above)
        if are_labels and not any(map(is_number_or_missing, {*above})):
            endings.append((str(values[codes[-1]]), values[codes[-2]]))
    odd = [one for one in endings if is_number_or_missing(one[0]) and not has_no_number(one[0])]
    if 2 * len(odd) > len(endings):
        last, before = odd[0]
        raise DataError(f"{path} has {last} in its last row, below {before}; remove this row")


def are_names(
    first: Sequence[str], body: Sequence[Sequence[str]], decimal: str, path: Path
) -> tuple[bool, bool]:
    """Infer whether the first row of a table is a header or a sample.

    A header can look like data, such as the class names ``0``, ``1`` and ``2`` above integers.

    Returns:
        ``(is_header, is_certain)``.

    Raises:
        DataError: one cell of the row looks like a column name, and another like data.
    """
    if not body:
        return not all(is_number_or_missing(cell, decimal) for cell in first), True
    rows = [row for row in body if len(row) == len(first)]
    below = [{row[index] for row in rows} for index in range(len(first))]
    numeric = _numeric_columns(first, below, decimal)
    above = [first[index] for index in numeric]
    numbers = [[row[index] for index in numeric] for row in rows]
    if (has_words := _has_words(above, numbers, decimal, path)) is not None:
        return has_words, True
    if _is_above_row_names(first, below[0]):
        return True, True
    if not numeric:
        return _are_names_of_labels(first, below, len(rows)), False
    return _are_names_of_numbers(above, numbers, decimal)


def _numeric_columns(first: Sequence[str], below: Sequence[set[str]], decimal: str) -> list[int]:
    """Return the columns with only numbers below the first row, unless they are wholly empty."""
    return [
        index
        for index, cells in enumerate(below)
        if all(is_number_or_missing(cell, decimal) for cell in cells)
        and (cells != {""} or first[index])
    ]


def _has_words(
    above: Sequence[str], numbers: Sequence[Sequence[str]], decimal: str, path: Path
) -> bool | None:
    """Return True if words stand above the ``numbers``, False if fractions do, and else None.

    Raises:
        DataError: both do.
    """
    # True and False count as class names unless they also occur in the rows below.
    truths = {"True", "False"}
    if not truths.isdisjoint(chain.from_iterable(numbers)):
        truths = set()
    words, fractions = [], []
    for cell in above:
        if cell in truths or not is_number_or_missing(cell, decimal):
            words.append(cell)
        elif not to_number(cell, decimal).is_integer() and not has_no_number(cell):
            fractions.append(cell)
    if words and fractions:
        raise DataError(
            f"{path} has both text ({words[0]!r}) and numbers ({fractions[0]}) in its first row; "
            f"correct the cell, or add {setting('header', 0)} if the row is a header"
        )
    return bool(words) if words or fractions else None


def _is_above_row_names(first: Sequence[str], first_column: set[str]) -> bool:
    """Return whether a row is a header of pandas or R, which write nothing above the row names.

    A first model can also have no answer.  But then it has other gaps, or the row has equal votes.
    """
    filled = [*filter(None, first)]
    return not first[0] and "" not in first_column and len({*filled}) == len(filled)


def _are_names_of_labels(first: Sequence[str], below: Sequence[set[str]], rows: int) -> bool:
    """Return whether few cells of a row occur again below it, as labels would."""
    # One model of many can answer its own name, so the columns of labels decide together.
    again = sum(bool(cell) and cell in cells for cell, cells in zip(first, below, strict=True))
    columns_of_labels = sum(len(cells) < rows for cells in below)
    return 3 * again < max(columns_of_labels, 1)


def _are_names_of_numbers(
    above: Sequence[str], numbers: Sequence[Sequence[str]], decimal: str
) -> tuple[bool, bool]:
    """Decide as :func:`are_names` does for whole numbers above columns of numbers."""
    if len({*above}) < len(above):
        return False, True
    if not _are_integers(above):
        # Names have no decimals, unless a spreadsheet has converted them: 0.0, 1.0, 2.0.
        steps = np.diff([to_number(cell, decimal) for cell in above])
        return len(steps) > 1 and bool((steps == 1).all()), True
    values = [float(cell) for row in numbers if _are_integers(row) for cell in row]
    if not values:
        return True, True  # No sample is written like this row.
    least, greatest = min(values), max(values)
    return not all(least <= float(cell) <= greatest for cell in above), False


def _are_integers(cells: Iterable[str]) -> bool:
    return all(re.fullmatch(r"[+-]?\d+", cell) for cell in cells)


def find_headers_like_rows(tables: Sequence[Table]) -> list[Table]:
    """Return the tables in which half of a guessed header's cells could be those of a sample."""
    if not all(table.doubtful for table in tables):
        return []  # The number of rows has settled it.
    below = [
        {name: as_text(column.cells[:HEAD]) for name, column in table.scalars.items()}
        for table in tables
    ]
    values = {cell for columns in below for cells in columns.values() for cell in cells}
    return [
        table
        for table, columns in zip(tables, below, strict=True)
        if table.has_names and not _count_columns([*columns])
        if 2 * sum(name in values or _fits(name, own) for name, own in columns.items())
        >= len(columns)
    ]


def _count_columns(names: Sequence[str]) -> bool:
    """Return whether names are 0, 1, 2, ... or 1, 2, ..., as programs number their columns."""
    starts = (0, 1) if len(names) > 1 else (0,)
    return any(names == [*map(str, range(start, start + len(names)))] for start in starts)


def _fits(name: str, cells: Sequence[str]) -> bool:
    """Return whether a name is a number near the cells, or is numbered like them: ``7.png``."""
    filled = [*filter(None, cells)]
    if filled and _are_integers([name, *filled]):
        least, greatest = min(map(int, filled)), max(map(int, filled))
        return 2 * least - greatest <= int(name) <= 2 * greatest - least
    form, *forms = (re.sub(r"\d+", "0", cell) for cell in (name, *filled))
    return 2 * forms.count(form) > len(forms)


HEAD = 1000
"""Number of leading rows that are examined to find the header."""

_MOST_TITLES = 10
"""Number of leading rows among which the header can be, below titles."""

_UNNAMED = "column "
"""Prefix of the default name for an unnamed column, such as ``column 2``."""


def name_by_index(index: int) -> str:
    """Return the default name for an unnamed column, such as ``column 2``."""
    return f"{_UNNAMED}{index}"


def is_unnamed(name: str) -> bool:
    """Return whether a column name is empty or a default name such as ``column 2``."""
    return not name or name.startswith(_UNNAMED)


def column_names(names: Sequence[str], width: int) -> list[str]:
    """Return the name of each column; ``names`` is empty if the table has no header."""
    padded = [*names, *[""] * width][:width]
    return [without_zero_decimals(name) or name_by_index(n) for n, name in enumerate(padded)]


def distinct_columns(path: Path, columns: Iterable[Column]) -> tuple[Column, ...]:
    """Drop each exact duplicate of a column, with the same name and cells.

    Raises:
        DataError: two columns with the same name have different cells.
    """
    found: dict[str, Column] = {}
    for one in columns:
        first = found.setdefault(one.name, one)
        if first is not one and not np.array_equal(first.cells, one.cells):
            raise DataError(f"{path} has several columns with the same name; rename all but one")
    return tuple(found.values())


def is_separator_line(row: Sequence[str]) -> bool:
    """Return whether a row is only a horizontal rule, such as ``-----+-----``."""
    return all(re.fullmatch(r"[-:+=| ]*", cell) for cell in row) and "--" in "".join(row)


def with_equal_lengths(head: list[list[str]]) -> tuple[list[list[str]], int]:
    """Align the header with the data rows below it, and return ``(rows, number of columns)``.

    In some files the header is one cell shorter than the data rows.  For example, R writes nothing
    above the row names.
    """
    if head and re.fullmatch(r"\(\d+ ?rows?\)", "".join(head[-1])):
        head.pop()  # psql ends with a line such as (5 rows).
    if not head:
        return head, 0
    widths = Counter(map(len, head))
    width = max(widths, key=lambda one: (widths[one], one))
    below = head[-max(len(head) // 2, 1) :]
    if len(head[0]) == width - 1 and all(len(row) < width or not row[-1] for row in below):
        # The data rows end with a trailing separator, but the header does not.
        return [row[: width - 1] for row in head], width - 1
    if _lacks_last_cells(head, width):
        return [head[0][:width], *head[1:]], width
    begins = next(index for index, row in enumerate(head) if len(row) == width)
    # R writes a name before each row, but nothing above these names.
    above = [["", *row] if len(row) == width - 1 else row for row in head[:begins]]
    return [*above, *head[begins:]], width


def _lacks_last_cells(head: Sequence[list[str]], width: int) -> bool:
    """Return whether the first row is a header whose last columns are absent from the other rows.

    Mechanical Turk writes its results so.  A long first row can also be a title; but the row below
    that is a header, or the table has only numbers.
    """
    names, *rows = head
    if len(names) <= width or len({*names} - {""}) < len(names) or names[0].startswith("#"):
        return False
    are_numbers = [is_number_or_missing(cell, ".") for cell in rows[0]]
    is_sample = any(number and cell for number, cell in zip(are_numbers, rows[0], strict=True))
    has_words = not any(is_number_or_missing(name, ".") for name in names)
    return has_words and len(rows[0]) == width and is_sample and not all(are_numbers)


def names_and_rows(
    path: Path, head: Sequence[list[str]], width: int, decimal: str, options: TableOptions
) -> tuple[list[str], list[list[str]], bool]:
    """Split ``head``, the first rows of a table, into column names and data rows.

    Returns:
        ``(names, rows, doubtful)``.  ``names`` is empty if there is no header.  ``doubtful`` is
        True if the first row could be either a header or a sample.
    """
    if options.header is not None:
        if options.header < 0:
            return [], [*head], False
        return next(iter(head[options.header :]), []), [*head[options.header + 1 :]], False
    for index, row in enumerate(head[:_MOST_TITLES]):
        if options.names and {*options.names} <= {*row}:
            return row, [one for one in head[index + 1 :] if one != row], False
    titles = count_titles(head, width, decimal, options)
    table = head[titles:] if titles else _without_captions(path, head, width, decimal)
    names, rows, doubtful = _detected_names_and_rows(path, table, width, decimal, options.literal)
    return names, rows, doubtful and not titles


def _detected_names_and_rows(
    path: Path, head: Sequence[list[str]], width: int, decimal: str, literal: frozenset[str]
) -> tuple[list[str], list[list[str]], bool]:
    """Split rows as :func:`names_and_rows` does, if only their cells can show the header."""
    count = _rows_above_numbers(head, width, decimal)
    count = next((n for n in range(1, count) if not literal.isdisjoint(head[n])), count)
    body = [*head[count:]]
    if not body:
        return [], [], False
    titles = [_without_mark_of_comment(row, width) for row in head[:count]]
    titles = [row for row in titles if len(row) == width]
    while len(titles) > 1 and _filled(titles[0]) == 1:
        titles.pop(0)  # A row with one filled cell is a caption above the table.
    if titles:
        # In concatenated files the header recurs between the data rows, so drop those copies.
        return _joined(titles), [row for row in body if row not in titles], False
    first = _without_mark_of_comment(body[0], width)
    is_names, is_sure = are_names(first, body[1:], decimal, path)
    return (first, body[1:], not is_sure) if is_names else ([], body, not is_sure)


def _filled(row: Sequence[str]) -> int:
    return sum(map(bool, row))


def _without_captions(
    path: Path, head: Sequence[list[str]], width: int, decimal: str
) -> Sequence[list[str]]:
    """Drop the first rows that have at most one cell, if a full header follows them."""
    captions = next((n for n, row in enumerate(head[:_MOST_TITLES]) if _filled(row) > 1), 0)
    # After "#", numpy.savetxt writes the header itself.
    if not captions or _filled(head[captions]) < max(width - 1, 3) or head[0][0].startswith("#"):
        return head
    is_header, _ = are_names(head[captions], head[captions + 1 :], decimal, path)
    return head[captions:] if is_header else head


def _rows_above_numbers(head: Sequence[list[str]], width: int, decimal: str) -> int:
    """Count the rows before the first with a number in a column that mostly has numbers."""

    def is_number(cell: str) -> bool:
        return not has_no_number(cell) and is_number_or_missing(cell, decimal)

    # The lower half is surely below the header.
    below = [row for row in head[-max(len(head) // 2, 1) :] if len(row) == width]
    numeric = [n for n in range(width) if 2 * sum(is_number(row[n]) for row in below) > len(below)]
    if not numeric:
        return 0
    for count, row in enumerate(head):
        if len(row) == width and any(is_number(row[index]) for index in numeric):
            return count
        if count == len(numeric) == 1 and _filled(head[0]) > 1:
            return count  # A second row without a number is a malformed sample, not more header.
    return len(head)


def _joined(titles: Sequence[Sequence[str]]) -> list[str]:
    """Flatten a multi-row header into one name per column.

    The names come from the lowest header row that has no empty or repeated cells.

    If there is no such row, the names come from the bottom row.  Each empty or repeated name then
    gets the cells above it as a prefix: ``resnet cat``, ``vgg cat``.
    """
    for row in reversed(titles):
        if len({*row} - {""}) == len(row):
            return [*row]
    *upper, last = titles
    # Forward-fill, because Excel saves a merged cell as one value followed by empty cells.
    above = [[*_carried(row)] for row in upper]
    names = []
    for *titles_of_one, name in zip(*above, last, strict=True):
        parts = [name] if name and last.count(name) == 1 else [*titles_of_one, name]
        names.append(" ".join(dict.fromkeys(filter(None, parts))))
    return names


def _carried(row: Sequence[str]) -> Iterator[str]:
    """Forward-fill a row: replace each empty cell by the nearest filled cell to its left."""
    last = ""
    for cell in row:
        last = cell or last
        yield last


def _without_mark_of_comment(row: Sequence[str], width: int) -> list[str]:
    """Remove the ``#`` that ``numpy.savetxt`` writes before the column names."""
    if not row[0].startswith("#"):
        return [*row]
    name = row[0].lstrip("# ")
    return [name, *row[1:]] if name or len(row) <= width else [*row[1:]]
