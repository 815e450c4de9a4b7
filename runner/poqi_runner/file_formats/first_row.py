"""Header detection: infer whether the first row is a header or a sample, judging by its cells."""

import re
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.missing_values import has_no_number
from poqi_runner.file_formats.number_parsing import is_number_or_missing, to_number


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
    indices = range(len(first))
    if not body:
        return not all(is_number_or_missing(cell, decimal) for cell in first), True
    rows = [row for row in body if len(row) == len(first)]
    numeric = [
        index for index in indices if all(is_number_or_missing(row[index], decimal) for row in rows)
    ]
    above = [first[index] for index in numeric]
    # True and False count as class names unless they also occur in the rows below.
    truths = {"True", "False"}
    if not truths.isdisjoint(row[index] for row in rows for index in numeric):
        truths = set()
    words = [cell for cell in above if cell in truths or not is_number_or_missing(cell, decimal)]
    parts = [
        cell for cell in above if cell not in words and not to_number(cell, decimal).is_integer()
    ]
    parts = [cell for cell in parts if not has_no_number(cell)]
    if words and parts:
        raise DataError(
            f"{path} has both text ({words[0]!r}) and numbers ({parts[0]}) in its first row; "
            "correct the cell, or add --header 0 if the row is a header"
        )
    if words or parts:
        return not parts, True
    if not first[0]:  # pandas and R leave the cell above the row names empty.
        return True, True
    if not numeric:
        return not any(first[index] in {row[index] for row in rows} for index in indices), False
    if len({*above}) < len(above):
        return False, True
    if not all(re.fullmatch(r"[+-]?\d+", cell) for cell in above):
        # Names have no decimals, unless a spreadsheet has converted them: 0.0, 1.0, 2.0.
        steps = np.diff([to_number(cell, decimal) for cell in above])
        return len(steps) > 1 and bool((steps == 1).all()), True
    whole = [row for row in rows if all(re.fullmatch(r"[+-]?\d+", row[n]) for n in numeric)]
    if not whole:
        return True, True
    values = [float(row[index]) for row in whole for index in numeric]
    return not all(min(values) <= float(cell) <= max(values) for cell in above), False
