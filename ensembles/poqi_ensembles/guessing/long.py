"""Layouts with one score in each row.

The score can be that of one class, if each sample has a row for each class, as from
``pandas.melt``; the model's confidence in the label beside it; or that of the second of two
classes.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.cells import as_numbers, decimals
from poqi_ensembles.formats.coded import Coded, Indices, are_distinct, first_rows, occurrences
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import ROWS_LOOKED_AT, Rows, Table, some_rows, thinned
from poqi_ensembles.guessing.bystanders import list_task_columns, names_rows_with_models
from poqi_ensembles.guessing.layout import (
    ROWS_SUM_UP,
    SharedColumns,
    TableLayout,
    facts_about,
    has_best_class,
    paths_of,
)
from poqi_ensembles.guessing.statistics import (
    argmax_of,
    as_probabilities,
    common_variance,
    compete,
    constant_sum,
    is_ranked,
)
from poqi_ensembles.guessing.votes import can_be_answers
from poqi_ensembles.reading.names import (
    ALL_LABELS,
    MODEL_LABELS,
    ColumnRole,
    is_model,
    is_step,
    names_samples,
    role_by_name,
)
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import are_consecutive, is_file_name
from poqi_runner.arrays import AnyArray

_FEW = 15
"""Number of rows above which a pattern in the scores counts.

In a smaller table, all rows labelled ``yes`` could happen to score higher than those with ``no``.
"""


def layouts_with_row_for_each_class(
    table: Table, other_columns: Collection[str], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the possible layouts of a long-format table with one row per sample and class.

    ``other_columns`` contains the candidates for the sample and class names.
    """
    columns, fractional = table.scalars, shared.fractional
    for name in other_columns:
        if columns[name].is_distinct and role_by_name(name) is ColumnRole.SAMPLE:
            if not are_consecutive([*map(str, columns[name].texts.values)]):
                return  # Each row is a different sample, so the table is not in long format.
    keys = {
        name: columns[name].texts
        for name in other_columns
        if len(columns[name].texts.values) > 1 and not columns[name].is_distinct
        if not (name in shared.bystanders and is_step(name))
    }
    labels = [name for name in keys if not is_model(name) and name not in shared.bystanders]
    labels = [name for name in labels if role_by_name(name) is not ColumnRole.SAMPLE] or labels
    for others in (0, 1):
        # Try one column as the sample key first, then pairs of columns.
        is_sure = False
        for label in labels:
            rest = [name for name in keys if name != label]
            for samples in combinations([*rest, ""], 1 + others):
                if "" in samples and len(keys) > len(samples):
                    continue  # The order of the rows counts only if no other column is left.
                if shared.options.index_col not in (None, *samples):
                    continue
                grid = _Grid.of(keys, label, samples)
                for name in fractional if grid else ():
                    layout = grid and _pivoted(grid, name, table, shared)
                    if layout and (ROWS_SUM_UP in layout.facts or len(fractional) == 1):
                        is_sure |= ROWS_SUM_UP in layout.facts
                        yield layout
        if is_sure:
            return


class _Grid(NamedTuple):
    """Mapping from the rows of a long-format table to samples and classes.

    Attributes:
        label: the column that names the class.
        samples: the columns that name the sample, such as ``patient`` and ``visit``.
        class_of_row: for each row the index of its class in ``classes``.
        sample_of_row: for each row the index of its sample.
        width: the number of rows of each sample.
    """

    label: str
    samples: tuple[str, ...]
    classes: list[str]
    class_of_row: Indices
    sample_of_row: Indices
    width: int

    @classmethod
    def of(cls, keys: Mapping[str, Coded], label: str, samples: tuple[str, ...]) -> _Grid | None:
        """Find the sample and the class of each row.

        Args:
            keys: the dictionary-encoded columns by name.
            label: the column that names the class.
            samples: the columns that name the sample.  The special name ``""`` stands for the row
                order: the second row for a class then belongs to the second sample, and so on.

        Returns:
            The grid, or None if these columns do not divide the rows into valid samples.  Valid
            samples mostly have the same number of rows, at least two, and list no class twice.
        """
        classes, columns = keys[label]
        sample_keys = [keys[name] for name in samples if name]
        rows = sample_keys[0].codes if sample_keys else np.zeros_like(columns)
        for key in sample_keys[1:]:
            rows = rows * len(key.values) + key.codes
        if "" in samples:  # The order of the rows tells the samples apart.
            pairs = rows * len(classes) + columns
            if not _repeats_regularly(pairs):
                return None
            before = occurrences(pairs)
            rows = rows * (before.max() + 1) + before
        elif not are_distinct(rows[:5000] * len(classes) + columns[:5000]):
            return None
        if len(samples) > 1 or "" in samples:
            rows = Coded.of(rows).codes
        counts = np.bincount(rows)
        width = int(np.median(counts))
        # One model of several may lack some rows.
        if (
            width < 2
            or (counts == width).mean() < 0.7
            or not are_distinct(rows * len(classes) + columns)
        ):
            return None
        return cls(label, samples, [*map(str, classes)], columns, rows, width)

    def first_samples(self, scores: AnyArray) -> Rows:
        """Arrange the column ``scores`` as an array of shape (first samples, classes)."""
        chosen = self.sample_of_row < ROWS_LOOKED_AT
        numbers, rows = as_numbers(scores[chosen]), self.sample_of_row[chosen]
        lowest = -np.inf if np.nanmin(numbers, initial=0) < 0 else 0.0
        values = np.full((rows.max() + 1, len(self.classes)), lowest)
        values[rows, self.class_of_row[chosen]] = numbers
        return values


def _pivoted(grid: _Grid, name: str, table: Table, shared: SharedColumns) -> TableLayout | None:
    """Return the layout that pivots the column ``name`` into the samples and classes of ``grid``.

    Return None if the column ``grid.label`` does not name classes.
    """
    scores = table.scalars[name].cells
    looked_at = grid.first_samples(scores)
    if is_ranked(looked_at, grid.classes) or _has_true_labels(grid, looked_at, shared):
        return None
    if is_unnamed(grid.label):  # Scores that vary together belong to models, not to classes.
        are_models = all(map(is_unnamed, grid.samples)) and common_variance(looked_at.T) > 0.8
        if are_models or common_variance(looked_at) > 0.8:
            return None
    facts = facts_about(looked_at, grid.classes, {}, shared)
    if ROWS_SUM_UP not in facts:
        if _has_samples(grid, looked_at, table, shared) or _is_fixed(grid, scores):
            return None
        if grid.samples == ("",) and _are_confidences(looked_at):
            return None
    hints = (role_by_name(grid.label) in ALL_LABELS) + (not grid.classes[0].isdigit())
    hints += any(role_by_name(one or "id") is ColumnRole.SAMPLE for one in grid.samples)
    shown = " and ".join(one or "the order of the rows" for one in grid.samples)
    what = f"a row for each class, named in {grid.label}, and each sample, by {shown}"
    schema = Schema(
        sample=paths_of(*filter(None, grid.samples)),
        answer=paths_of(grid.label),
        scores=paths_of(name),
        width=grid.width if "" in grid.samples else None,
    )
    return TableLayout.of_scores(what, schema, [looked_at], facts, hints)


def _has_samples(grid: _Grid, rows: Rows, table: Table, shared: SharedColumns) -> bool:
    """Return whether the column ``grid.label`` names samples, each with one number of a model."""
    if names_rows_with_models(table.scalars[grid.label], table, shared):
        return True
    if (named := {*grid.samples} - {""}) and named <= shared.bystanders:  # A fold is no sample.
        return True
    if role_by_name(grid.label) is not ColumnRole.SAMPLE:
        return False
    # The rows within folds count up again and again, as classes do, but beside names of their own.
    columns = table.scalars.items()
    has_key = any(names_samples(n) and not is_unnamed(n) and one.is_distinct for n, one in columns)
    are_rows = has_key and grid.samples == ("",) and 0 <= rows.min() <= rows.max() <= 1
    return bool(are_rows) or any(map(is_model, grid.samples))


def _are_confidences(rows: Rows) -> bool:
    """Return whether no class is ever unlikely, as if each row had the best class of a sample.

    On a sorted test set, perfect models name the classes as regularly as a row for each class does.
    """
    return bool(((rows >= 1 / (rows.shape[1] + 2)) & (rows <= 1)).mean() > 0.98)


def _is_fixed(grid: _Grid, scores: AnyArray) -> bool:
    """Return whether each sample, or each class, has one number, as a task has one difficulty."""
    for keys in (grid.sample_of_row, grid.class_of_row) if len(scores) > _FEW else ():
        first = first_rows(keys, int(keys.max()) + 1)
        if 2 * len(first) <= len(keys) and (scores == scores[first[keys]]).all():
            return True
    return False


def _has_true_labels(grid: _Grid, rows: Rows, shared: SharedColumns) -> bool:
    """Return whether the column ``grid.label`` holds true labels, and each row is a sample.

    A balanced test set that is sorted by class has the same pattern as a table with a row for each
    class.  But the classes of one sample compete, whereas the scores of different samples are
    independent.  ``rows`` contains the scores as arranged by ``grid``.
    """
    if grid.label == shared.options.label_col:
        return True
    is_called_true = role_by_name(grid.label) is ColumnRole.TRUTH
    if not is_called_true and not ("" in grid.samples and len(grid.classes) == 2):
        return False
    rows = rows[np.isfinite(rows).all(axis=1)]
    if len(rows) < 2:
        return False
    # By chance, the ratio of the two variances deviates from 1 by about 1 / sqrt(samples).
    return not compete(rows, max(1 - 4 / len(rows) ** 0.5, 0.01))


def _repeats_regularly(keys: Indices) -> bool:
    """Return whether keys form groups, as in 0, 0, 1, 1, or repeat in one order, as in 0, 1, 0, 1.

    Programs write sample and class names in such patterns.  Other columns are irregular, even if
    all their values are equally frequent.
    """
    indices, rows = Coded.of(keys).codes, np.arange(len(keys))
    count = int(indices.max()) + 1
    if len(keys) % count:
        return False
    return bool((indices == rows % count).all() or (indices == rows * count // len(keys)).all())


def layouts_with_number_in_each_row(
    table: Table, other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the possible layouts of a table with only one column of scores."""
    (name,), columns = shared.fractional, table.scalars
    values, usecols = as_numbers(columns[name].cells), {*shared.options.usecols}
    labels = {other: texts for other in other_columns if len(texts := shared.texts(other)) > 1}
    keys = () if usecols else (*list_task_columns(table, shared), *shared.bystanders)
    answers = {  # Columns that may contain the model's answers.
        other: texts
        for other, texts in labels.items()
        if (other in usecols if usecols else can_be_answers(other, shared))
        if other not in keys
    }
    answer_columns = [other for other in other_columns if role_by_name(other) in MODEL_LABELS]
    has_files = any(
        columns[other].is_distinct and is_file_name(str(cells[0]))
        for other, cells in other_columns.items()
    )
    if not answers and not answer_columns and not has_files:  # A file is a whole sample.
        true = [
            cells
            for other, cells in other_columns.items()
            if role_by_name(other) is ColumnRole.TRUTH or other == shared.options.label_col
        ]
        yield from _one_after_the_other(name, values, true)
    for other in labels:
        if columns[other].is_distinct and role_by_name(other) is not ColumnRole.SAMPLE:
            yield from _in_one_sample(
                Schema(answer=paths_of(other), scores=paths_of(name)), values, shared
            )
    if np.isnan(values).all():
        return
    # Some confidences may be invalid.
    least, greatest = np.nanquantile(as_probabilities(values), [0.02, 0.98], method="nearest")
    for other, texts in answers.items():
        # The top of K classes has a probability of at least 1/K.  K is padded by 2, because classes
        # that never win are missing from the labels.
        is_likely = len(values) <= _FEW or 1 / (len(texts) + 2) <= least
        if greatest <= 1 and (is_likely or least > 0.05):
            is_sure = is_likely and len(values) > _FEW
            yield TableLayout(
                f"the best class in {other}, and how sure it is in {name}",
                (Schema(answer=paths_of(other)),),
                other,
                frozenset({f"{other} has the answers"} if is_sure else ()),
                int(is_likely and role_by_name(other) in ALL_LABELS),
                width=len(texts),
            )
    # If a column says only ``spam``, the numbers are about this class, not the second of two.
    if usecols & {*other_columns} or any(
        _is_one_word(shared.texts(other)) for other in answer_columns
    ):
        return
    rows = some_rows(values[:, np.newaxis])
    sides = {
        has_best_class(other)
        for other in answers
        if len(values) > _FEW and _have_two_sides(thinned(other_columns[other]), rows)
    }
    schema = Schema(scores=paths_of(name), classes=_two_classes(name, shared.labels))
    what = f"the second of two classes in {name or 'an array'}"
    yield TableLayout.of_scores(what, schema, [rows], sides)


def _is_one_word(labels: Collection[str]) -> bool:
    """Return whether a column has the same word in every row, such as ``spam``.

    ``labels`` are the column's distinct values.  The result is False for a number, such as ``1``.
    """
    return len(labels) == 1 and not min(labels).isdigit()


def _two_classes(name: str, labels: Sequence[str]) -> tuple[str, ...]:
    """Order two labels as ``(negative class, positive class)``; return () if that is unclear.

    The positive class is the label that occurs in the column's ``name``, such as ``yes`` in
    ``p_yes``.
    """
    first, second = labels if len(labels) == 2 else ("", "")
    inside = [label for label in (first, second) if label and label.casefold() in name.casefold()]
    if len(inside) != 1:
        return ()
    return (first, second) if inside == [second] else (second, first)


def _one_after_the_other(
    name: str, values: Rows, true: Sequence[AnyArray]
) -> Iterator[TableLayout]:
    """Yield the layout in which the column is a flattened (samples, classes) array.

    The number of classes is inferred from where the cumulative sum reaches 1 or 100.  ``true``
    contains the columns of true labels, which cannot change within a sample.
    """
    sums = values[:100_000].cumsum()
    ends = [np.flatnonzero(abs(sums - total) <= 0.1 * total) + 1 for total in (1, 100)]
    for classes in np.concatenate(ends).tolist():
        if classes < 2 or len(values) % classes:
            continue
        if any((cells[::classes] != cells.reshape(-1, classes).T).any() for cells in true):
            continue
        rows = values.reshape(-1, classes)
        if _take_turns(some_rows(rows)):
            continue
        if constant_sum(some_rows(rows)) and not is_ranked(some_rows(rows), ()):
            what = "all classes of a sample one after the other"
            schema = Schema(scores=paths_of(name), width=classes)
            yield TableLayout.of_scores(what, schema, [some_rows(rows)], {ROWS_SUM_UP})
            return


def _take_turns(rows: Rows) -> bool:
    """Return whether rows add up only because samples of each class take turns, as 0, 1, 0, 1 do.

    Good models then have their high score in the same place of each row, and no exact sums.
    """
    rows = rows[np.isfinite(rows).all(axis=1)]
    if len(rows) < _FEW // 2 or np.bincount(rows.argmax(axis=1)).max() < 0.9 * len(rows):
        return False
    rounding = rows.shape[1] * max(0.5 * 10.0 ** -decimals(rows), 1e-6)
    return bool((abs(rows.sum(axis=1) - 1) > rounding).mean() > 0.2 and rows.max() <= 1)


def _in_one_sample(schema: Schema, values: Rows, shared: SharedColumns) -> Iterator[TableLayout]:
    """Yield the layout with a row for each class of a single sample."""
    row = values[np.newaxis]
    goes_down = bool((np.diff(values) <= 0).all()) and values[-1] >= 0 and values.sum() < 1.02
    if not (constant_sum(row) or goes_down):
        return
    # A few numbers can descend, or sum to 1, by chance.
    sure = shared.tables * len(values) >= 12
    what = "a row for each class of a single sample"
    layout = TableLayout.of_scores(what, schema, [row], {ROWS_SUM_UP} if sure else ())
    yield layout._replace(is_one_sample=True)


def _have_two_sides(labels: AnyArray, rows: Rows) -> bool:
    """Return whether the rows above a score threshold all have one label, and the rest another.

    The threshold is 0.5 for probabilities, and 0 for logits.
    """
    texts, indices = Coded.of(labels)
    sides = argmax_of(rows)
    return len(texts) == 2 and (sides == indices).mean() in (0, 1) and 0 < float(sides.mean()) < 1
