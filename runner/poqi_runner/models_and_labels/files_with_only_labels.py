"""Decide whether a file with labels but no scores contains the true labels."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.rows_looked_at import some_rows, thinned
from poqi_runner.file_formats.table import Table
from poqi_runner.models_and_labels.copies import repeat_answers
from poqi_runner.models_and_labels.files_in_folder import GivenFiles
from poqi_runner.table_layouts.layout import ModelOutputs, best_classes


def explain_files_with_only_labels(
    tables: Sequence[Table], outputs: Mapping[int, list[ModelOutputs]], files: GivenFiles
) -> None:
    """Decide for each of ``tables`` whether to use it as the true labels or to ignore it.

    Each table has labels but no class scores.  A table is ignored if true labels were already
    found, or if it only repeats the predictions of a model in ``outputs``.  The decisions are
    recorded in ``files``.

    Raises:
        DataError: a label-only table seems to come from an additional model.  That model would need
            class scores to take part in the vote.
    """
    answers = [best_classes(some_rows(one.values)) for models in outputs.values() for one in models]
    series = {_series(path) for path in files.paths if path not in [one.path for one in tables]}
    first = as_text(tables[0].columns[-1].cells)
    for table in tables:
        cells = as_text(table.columns[-1].cells)
        own = repeat_answers(thinned(np.array(cells)).tolist(), answers)
        if _series(table.path) in series - {None} or (cells != first and not own):
            raise DataError(
                f"{table.path} seems to come from a model, but has only labels: a node needs a "
                "number for each class; leave the file out, or name it with --labels if these "
                "are the true labels"
            )
        if own or files.truth is not None:
            files.leave_out(table.path, "it has only labels")
        else:
            files.truth = table
            files.warnings.append(
                f"{table.path.name} has only labels, which are used as the true labels"
            )


def _series(path: Path) -> str | None:
    """Return a file's stem with each number replaced by 0, such as ``m0`` for ``m12.csv``.

    Files of one series, such as ``m1.csv`` and ``m2.csv``, get the same result.  Return None if the
    name contains no number.
    """
    name, numbers = re.subn("[0-9]+", "0", path.stem)
    return name if numbers else None
