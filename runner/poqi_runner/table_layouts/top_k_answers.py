"""Top-k outputs, such as fastText's: read class names, and score the omitted classes."""

from collections.abc import Mapping, Sequence

import numpy as np

from poqi_runner.file_formats.rows_looked_at import Rows, some_rows
from poqi_runner.large_arrays import AnyArray, zeros
from poqi_runner.table_layouts.layout import ModelOutputs, encoded_texts
from poqi_runner.table_layouts.number_statistics import constant_sum


def lowest_scores(scores: AnyArray, samples: int, classes: int) -> Rows:
    """Create a (samples, classes) array filled with the score for omitted classes.

    The fill value is minus infinity if any of the known ``scores`` is negative, and 0 otherwise.
    """
    found = zeros((samples, classes), np.float64)
    if float(np.nanmin(scores, initial=0)) < 0:
        found[:] = -np.inf
    return found


def outputs_of_best_classes(
    model: str,
    labels: AnyArray,
    scores: AnyArray,
    other_columns: Mapping[str, AnyArray],
    known: Sequence[str] = (),
) -> ModelOutputs:
    """Expand a model's top-k labels and scores into outputs for all classes.

    Args:
        model: the name of the model.
        labels: the top-k class names; shape (samples, k).  An empty string is padding.
        scores: the score of each of these classes; shape (samples, k).
        other_columns: the other columns of the table.
        known: classes to include even if they do not occur in ``labels``.
    """
    texts, indices = encoded_texts(labels.ravel())
    texts = [text.removeprefix("__label__") for text in texts]  # fastText writes __label__cat.
    names = sorted({*texts, *known} - {""})
    # An empty label gets the last column, which is removed.
    order = {name: index for index, name in enumerate([*names, ""])}
    columns = np.array([order[text] for text in texts])[indices].reshape(labels.shape)
    values = lowest_scores(scores, len(scores), len(order))
    values[np.arange(len(scores))[:, np.newaxis], columns] = scores
    values = values[:, : len(names)]
    complete = scores.shape[1] == len(names) or constant_sum(some_rows(values)) is not None
    return ModelOutputs(model, values, tuple(names), other_columns, complete)
