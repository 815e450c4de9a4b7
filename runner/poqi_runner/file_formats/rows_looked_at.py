"""How many rows of a table are read and examined to infer its layout."""

import numpy as np
from numpy.typing import NDArray

from poqi_runner.large_arrays import AnyArray

LEAST_ROWS_READ = 2000
"""Minimum number of rows to read even if the user needs fewer, so that the layout can be
inferred."""

ROWS_LOOKED_AT = 500
"""Number of evenly spaced rows that suffice to infer the layout of a table."""

Rows = NDArray[np.float64]


def thinned(rows: AnyArray) -> AnyArray:
    """Return every n-th row, leaving 500 to 1,000 rows; a smaller table keeps all its rows."""
    return rows[:: max(1, len(rows) // ROWS_LOOKED_AT)]


def some_rows(rows: AnyArray) -> Rows:
    """Return every n-th row as float64, leaving 500 to 1,000 rows; a smaller table keeps all."""
    return thinned(rows).astype(np.float64)
