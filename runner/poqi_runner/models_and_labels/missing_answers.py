"""Fill in an empty answer for each sample that a model skipped.

Only label-only models may skip samples; models with class scores must answer all of them.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import chain
from typing import cast

import numpy as np

from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.layout import ModelOutputs
from poqi_runner.table_layouts.sample_names import column_for_missing_samples


def with_classes(one: ModelOutputs, classes: tuple[str, ...]) -> ModelOutputs:
    """Renumber the labels of a model: each label becomes its index in ``classes``.

    ``classes`` must include all labels of the model.
    """
    numbers = np.array([*map(classes.index, one.classes), -1])
    return replace(one, classes=classes, values=cast("AnyArray", numbers[one.values.astype(int)]))


def with_all_answers(models: Sequence[ModelOutputs]) -> list[ModelOutputs]:
    """Extend all models to the union of their samples and classes.

    A missing answer becomes -1.
    """
    if len({one.classes for one in models}) > 1:
        classes = tuple(sorted({name for one in models for name in one.classes}))
        models = [with_classes(one, classes) for one in models]
    column = column_for_missing_samples(models)
    if column is None:
        return [*models]
    names = [as_text(one.other_columns[column]) for one in models]
    samples = {name: row for row, name in enumerate(dict.fromkeys(chain(*names)))}
    rows = [np.array([samples[name] for name in own]) for own in names]
    other_columns = {column: np.array([*samples])}
    for name in set.intersection(*({*one.other_columns} for one in models)) - {column}:
        cells = np.full(len(samples), None, dtype=np.object_)
        for one, own in zip(models, rows, strict=True):
            cells[own] = as_text(one.other_columns[name])
        if all(
            cells[own].tolist() == as_text(one.other_columns[name])
            for one, own in zip(models, rows, strict=True)
        ):
            other_columns[name] = cells  # This column describes the samples.
    found = []
    for one, own in zip(models, rows, strict=True):
        values = np.full((len(samples), 1), -1)
        values[own] = one.values
        found.append(replace(one, values=cast("AnyArray", values), other_columns=other_columns))
    return found
