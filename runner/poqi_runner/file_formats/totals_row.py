"""Reject tables whose last row contains sums, means or an accuracy."""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.missing_values import has_no_number
from poqi_runner.file_formats.number_parsing import decimals, is_number_or_missing
from poqi_runner.large_arrays import AnyArray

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


def check_for_accuracy(cells: AnyArray, path: Path) -> None:
    """Check that a column of labels does not end with a number, such as the accuracy of the model.

    Raises:
        DataError: all other cells are words, but the last one is a number.
    """
    above = [one for one in map(str, cells[:-1][:_LOOKED_AT].tolist()) if not has_no_number(one)]
    last = str(cells[-1]) if len(cells) > _FEW else ""
    if has_no_number(last) or not is_number_or_missing(last):
        return
    are_labels = 2 * len({*above}) <= len(above)  # Labels are repeated.
    if are_labels and not any(map(is_number_or_missing, above)):
        raise DataError(f"{path} has {last} in its last row, below {cells[-2]}; remove this row")
