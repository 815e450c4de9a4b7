"""Detect duplicated models, and label columns that copy a model's answers.

For example, a model is duplicated if a browser saves ``a (1).csv`` beside ``a.csv``.
"""

import re
from collections.abc import Sequence

import numpy as np

from poqi_runner.file_formats.number_parsing import decimals
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.layout import Indices, as_option

_LARGEST_DIFFERENCE = 1e-3  # A copy can have fewer decimals.
"""Largest difference between two probabilities that count as equal."""

_LEAST_EQUAL_DECIMALS = 12
"""Threshold for reporting two files with equal outputs as copies, whatever their names.

Rows times decimals per number must reach this value, as with 4 rows of 3 decimals.  Fewer digits
can be equal by chance.
"""

SAME_LABELS = 0.98
"""Threshold for deciding that a column holds a model's answers rather than the true labels.

The column must match the model's answers on more than this fraction of the samples.
"""

_COPY = re.compile(r"\(\d+\)|\b(copy|kopie)\b", re.I)
"""Pattern for what browsers and file managers add to the name of a copy."""


def warnings_about_copies(names: Sequence[str], outputs: Sequence[AnyArray]) -> tuple[str, ...]:
    """Return a warning for each model that has the same outputs as an earlier one.

    ``outputs`` contains the probabilities that each model gives for the same samples; shape
    (samples, classes).
    """
    found = []
    for index, name in enumerate(names):
        for first in range(index):
            if _are_copies(outputs[first], outputs[index], f"{names[first]} {name}"):
                found.append(
                    f"{name}: it has the same outputs as {names[first]}, and both vote; if one is "
                    f"a copy, add {as_option('--exclude', name)}"
                )
                break
    return tuple(found)


def repeat_answers(labels: Sequence[str], answers: Sequence[Indices]) -> bool:
    """Return whether the column ``labels`` is a copy, or nearly so, of any model's answers.

    ``answers`` has one array per model, with the class that the model predicts for each sample.
    """
    classes = np.unique(labels, return_inverse=True)[1]
    return any(len(one) == len(labels) and (one == classes).mean() > SAME_LABELS for one in answers)


def _are_copies(one: AnyArray, other: AnyArray, names: str) -> bool:
    """Return whether two files have the outputs of the same model.

    ``one`` and ``other`` are the probabilities, and ``names`` is both file names in one string.
    """
    # Fast path: most models already differ in the first row.
    if (
        abs(one[0] - other[0]).max() > _LARGEST_DIFFERENCE
        or abs(one - other).max() > _LARGEST_DIFFERENCE
    ):
        return False
    # Different models can all answer 0.00 and 1.00, so such samples do not count.
    rows = np.count_nonzero(((one > 0.01) & (one < 0.99)).any(axis=1))
    is_sure = rows * decimals(one) >= _LEAST_EQUAL_DECIMALS
    # A few samples can be equal by chance, so without enough digits a name must suggest a copy.
    return bool(is_sure or (_COPY.search(names) and np.array_equal(one, other)))
