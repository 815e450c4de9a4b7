"""Files to skip in a folder of outputs: unreadable formats, confusion matrices, means of models.

When PoQI reads the outputs of models from a folder, it skips files that do not hold a model's own
outputs.  Examples are a file that averages the scores in all other files, and the
``sample_submission.csv`` of a Kaggle contest.
"""

import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from poqi_runner.file_formats.number_parsing import as_text, to_numbers
from poqi_runner.file_formats.rows_looked_at import some_rows, thinned
from poqi_runner.file_formats.table import Table
from poqi_runner.table_layouts.layout import ModelOutputs

_UNREADABLE = re.compile(
    r"\.(orc|avro|zip|tar|t?gz|bz2|xz|zst|7z|pkl|pickle|joblib|h5|hdf5|mat|xlsb|rds|rdata|arff|dta"
    r"|sav|sas7bdat|db|sqlite|out|prn|data|msgpack|pb|tfrecord|html?)$",
    re.I,
)
"""Pattern for the suffixes of data formats that PoQI cannot read, such as ``.h5``."""


HAS_AGREED_LABELS = "it has agreed labels, written by --save-labels"
"""Reason to leave out a file that PoQI itself has written."""


def is_unreadable(path: Path) -> bool:
    """Return whether a file has the suffix of a data format that PoQI cannot read."""
    return _UNREADABLE.search(path.name) is not None


def warning_of_unreadable(names: Sequence[str]) -> str:
    """Return a warning that files are left out, because PoQI cannot read their formats."""
    return (
        f"{', '.join(names)}: this format is not supported, so these models are left out; "
        "save them as .npy, .csv or .parquet"
    )


def has_agreed_labels(table: Table) -> bool:
    """Return whether a table is a result of PoQI, written by the option ``--save-labels``."""
    return {"agreed_label", "decided_by"} <= {one.name for one in table.columns}


def reason_to_leave_out(table: Table, tables: int, *, in_folder: bool) -> str:
    """Return why a table should not be read as model outputs, or ``""`` if there is no reason.

    ``tables`` is the total number of tables.  ``in_folder`` is True if the user named the folder
    rather than this file.
    """
    if has_agreed_labels(table):
        return HAS_AGREED_LABELS
    if in_folder and _is_confusion_matrix(table):
        return "its rows are named like its columns"
    if in_folder and tables > 2 and _is_constant(table):
        return "all its rows are the same"
    return ""


def _is_confusion_matrix(table: Table) -> bool:
    """Return whether rows and columns of a table have the same names."""
    first, *others = table.columns
    return (
        len(others) > 1
        and first.cells.ndim == 1
        and (as_text(first.cells[: len(others) + 1]) == [one.name for one in others])
    )


def _is_constant(table: Table) -> bool:
    """Return whether all scores are equal, as in a ``sample_submission.csv`` of Kaggle."""
    columns = [to_numbers(thinned(one.cells)) for one in table.columns if one.cells.ndim == 1]
    steady = [one[0] for one in columns if one is not None and np.ptp(one) == 0]
    counted = [one for one in columns if one is not None and np.ptp(one) > 0]
    return table.rows > 4 and len(steady) > 1 and len({*steady}) == 1 and len(counted) < 2


def unlike_the_others(models: Sequence[ModelOutputs]) -> dict[str, str]:
    """Find the files in a folder that only look like the outputs of a model.

    A file is left out if its scores are the mean of the scores in all other files.  A file is also
    left out if both its classes and its number of rows differ from those of most files.

    Returns:
        Model name -> reason to leave it out.
    """
    counts = Counter((*one.values.shape, one.classes) for one in models)
    samples, width, classes = max(counts, key=lambda one: (counts[one], one))
    found = {}
    for one in models:
        rows, own = one.values.shape
        is_other = one.classes and {*one.classes}.isdisjoint(classes or one.classes)
        if rows != samples and (own != width or is_other):
            found[one.name] = f"it has {rows} rows, and other files have {samples}"
    kept = [one for one in models if one.name not in found]
    if len(kept) > 3 and len({one.values.shape for one in kept}) == 1:
        outputs = np.stack([some_rows(one.scores) for one in kept])
        means = (outputs.sum(axis=0) - outputs) / (len(kept) - 1)
        if np.ptp(outputs, axis=0).max() > 0.01:  # If all models agree, each looks like their mean.
            for one, own_rows, mean in zip(kept, outputs, means, strict=True):
                if np.allclose(own_rows, mean, rtol=0, atol=1e-5):
                    found[one.name] = "it has the mean of the other models"
    return found
