"""If a model's answers contradict its scores, ask which to use."""

from collections.abc import Mapping, Sequence

import numpy as np

from poqi_runner.data_errors import AmbiguousFileError
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.rows_looked_at import Rows, thinned
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.column_roles import ColumnRole, role_by_name
from poqi_runner.table_layouts.layout import as_option
from poqi_runner.table_layouts.name_matching import classes_of_labels


def check_own_answers(
    rows: Rows, names: Sequence[str], other_columns: Mapping[str, AnyArray]
) -> None:
    """Check that a model's column of answers matches the argmax of its scores.

    Raises:
        AmbiguousFileError: the two differ in more than 0.5 % of the rows.  For example, a model
            with a low threshold can answer yes at a probability of 30 %.
    """
    for name, cells in other_columns.items():
        labels = as_text(thinned(cells)) if role_by_name(name) is ColumnRole.PREDICTION else []
        counted = [[*map(str, range(first, first + len(names)))] for first in (0, 1)]
        classes_by_label = [classes_of_labels({*labels}, one) for one in (names, *counted)]
        found = [
            rows[np.arange(len(rows)), [indices[label] for label in labels]]
            for indices in classes_by_label
            if indices and len(labels) == len(rows)
        ]
        others = [
            chosen_scores < rows.max(axis=1) - 0.01 * abs(rows).max() for chosen_scores in found
        ]
        other = min(others, key=np.mean, default=np.zeros(1))
        if other.mean() > 0.005:
            row = int(other.argmax())
            raise AmbiguousFileError(
                f"the column {name} contradicts the scores in {other.mean():.0%} of the rows, for "
                f"example with {labels[row]} where {names[rows[row].argmax()]} has the highest "
                f"score; choose which to use: {as_option('--usecols', name)} or "
                f"{as_option('--usecols', *names)}"
            )
