"""Read long-format tables with one row per sample and class, as from ``pandas.melt``."""

from collections.abc import Iterator, Mapping
from itertools import combinations
from typing import NamedTuple

import numpy as np

from poqi_runner.file_formats.header import is_unnamed
from poqi_runner.file_formats.number_parsing import as_numbers
from poqi_runner.file_formats.rows_looked_at import ROWS_LOOKED_AT, Rows
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.column_roles import ALL_LABELS, ColumnRole, is_model, role_by_name
from poqi_runner.table_layouts.layout import (
    Indices,
    ModelOutputs,
    SharedColumns,
    TableLayout,
    as_option,
    facts_about,
)
from poqi_runner.table_layouts.name_matching import are_consecutive
from poqi_runner.table_layouts.number_statistics import common_variance, is_ranked
from poqi_runner.table_layouts.top_k_answers import lowest_scores


class _Key(NamedTuple):
    """Dictionary-encoded column: its distinct texts, and the index of each row's text."""

    texts: list[str]
    indices: Indices


def layouts_with_row_for_each_class(
    fractional: Mapping[str, AnyArray], other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the possible layouts of a long-format table with one row per sample and class.

    ``fractional`` contains the candidate score columns, and ``other_columns`` the candidates for
    the sample and class names.
    """
    keys = {name: _Key(*shared.encoded(cells)) for name, cells in other_columns.items()}
    for name, key in keys.items():
        if len(key.texts) == len(key.indices) and role_by_name(name) is ColumnRole.SAMPLE:
            if not are_consecutive(key.texts):
                return  # Each row is a different sample, so the table is not in long format.
    keys = {name: one for name, one in keys.items() if 1 < len(one.texts) < len(one.indices)}
    labels = [name for name in keys if not is_model(name)]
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
                for scores in fractional.values() if grid else ():
                    layout = grid and _pivoted(grid, scores, keys, other_columns, shared)
                    if layout and ("rows sum up" in layout.facts or len(fractional) == 1):
                        is_sure |= "rows sum up" in layout.facts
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
        first: the index of the first row of each sample.
        complete: True if every sample has all classes.
    """

    label: str
    samples: tuple[str, ...]
    classes: list[str]
    class_of_row: Indices
    sample_of_row: Indices
    first: Indices
    complete: bool

    @classmethod
    def of(cls, keys: Mapping[str, _Key], label: str, samples: tuple[str, ...]) -> "_Grid | None":
        """Find the sample and the class of each row.

        Args:
            keys: the dictionary-encoded columns by name.
            label: the column that names the class.
            samples: the columns that name the sample.  The special name ``""`` stands for the row
                order: the second row for a class then belongs to the second sample, and so on.

        Returns:
            The grid, or None if these columns do not divide the rows into valid samples.  Valid
            samples all have the same number of rows, at least two, and list no class twice.
        """
        classes, columns = keys[label]
        sample_keys = [keys[name] for name in samples if name]
        rows = sample_keys[0].indices if sample_keys else np.zeros_like(columns)
        for key in sample_keys[1:]:
            rows = rows * len(key.texts) + key.indices
        if "" in samples:  # The order of the rows tells the samples apart.
            pairs = rows * len(classes) + columns
            if not _repeats_regularly(pairs):
                return None
            before = _occurrence(pairs)
            rows = rows * (before.max() + 1) + before
        elif not _are_distinct(rows[:5000] * len(classes) + columns[:5000]):
            return None
        if len(samples) > 1 or "" in samples:
            rows = _numbered_by_appearance(rows)
        counts = np.bincount(rows)
        if counts.min() < max(counts.max(), 2) or not _are_distinct(rows * len(classes) + columns):
            return None
        complete = bool(counts.min() == len(classes))
        return cls(label, samples, classes, columns, rows, _first_rows(rows), complete)

    def filled(self, scores: AnyArray, samples: int) -> Rows:
        """Arrange the column ``scores`` as an array of shape (samples, classes).

        ``samples`` is the maximum number of samples to include, from the start of the table.
        """
        samples = min(samples, len(self.first))
        chosen = self.sample_of_row < samples if samples < len(self.first) else slice(None)
        numbers = as_numbers(scores[chosen])
        values = lowest_scores(numbers, samples, len(self.classes))
        values[self.sample_of_row[chosen], self.class_of_row[chosen]] = numbers
        return values


def _pivoted(
    grid: _Grid,
    scores: AnyArray,
    keys: Mapping[str, _Key],
    other_columns: Mapping[str, AnyArray],
    shared: SharedColumns,
) -> TableLayout | None:
    """Return the layout that pivots ``scores`` into the samples and classes of ``grid``.

    Return None if the column ``grid.label`` does not name classes.
    """
    looked_at = grid.filled(scores, ROWS_LOOKED_AT)
    if is_ranked(looked_at, grid.classes):
        return None
    if is_unnamed(grid.label):  # Scores that vary together belong to models, not to classes.
        are_models = all(map(is_unnamed, grid.samples)) and common_variance(looked_at.T) > 0.8
        if are_models or common_variance(looked_at) > 0.8:
            return None

    def build() -> tuple[ModelOutputs, ...]:
        cells = {  # Drop columns that vary within a sample: they describe the class.
            other: one[grid.first]
            for other, one in other_columns.items()
            if other != grid.label
            and (other not in keys or _is_same_in_sample(keys[other].indices, grid))
        }
        values = grid.filled(scores, len(grid.first))
        return (ModelOutputs("", values, tuple(grid.classes), cells, grid.complete),)

    facts = facts_about(looked_at, grid.classes, {}, shared)
    hints = (role_by_name(grid.label) in ALL_LABELS) + (not grid.classes[0].isdigit())
    hints += any(role_by_name(one or "id") is ColumnRole.SAMPLE for one in grid.samples)
    shown = " and ".join(one or "the order of the rows" for one in grid.samples)
    what = f"a row for each class, named in {grid.label}, and each sample, by {shown}"
    option = as_option("--index-col", next(filter(None, grid.samples), "NAME"))
    return TableLayout(what, (looked_at,), build, facts, hints, option)


def _repeats_regularly(keys: Indices) -> bool:
    """Return whether keys form groups, as in 0, 0, 1, 1, or repeat in one order, as in 0, 1, 0, 1.

    Programs write sample and class names in such patterns.  Other columns are irregular, even if
    all their values are equally frequent.
    """
    indices, rows = _numbered_by_appearance(keys), np.arange(len(keys))
    count = int(indices.max()) + 1
    if len(keys) % count:
        return False
    return bool((indices == rows % count).all() or (indices == rows * count // len(keys)).all())


def _numbered_by_appearance(keys: Indices) -> Indices:
    """Renumber keys from 0 in order of first appearance.

    For example, 7, 3, 7 becomes 0, 1, 0.
    """
    _, first, indices = np.unique(keys, return_index=True, return_inverse=True)
    return np.asarray(np.argsort(np.argsort(first))[indices])


def _first_rows(indices: Indices) -> Indices:
    """Return the first position of each number: 0, 2, 4 for the input 0, 0, 1, 1, 2."""
    first = np.empty(indices.max() + 1, dtype=np.int64)
    # Assign in reverse, so that the earliest position is written last and wins.
    first[indices[::-1]] = np.arange(len(indices))[::-1]
    return first


def _occurrence(keys: Indices) -> Indices:
    """Return for each row how often its key has appeared in earlier rows."""
    order = np.argsort(keys, kind="stable")
    _, begins, indices = np.unique(keys[order], return_index=True, return_inverse=True)
    found = np.empty_like(keys)
    found[order] = np.arange(len(keys)) - begins[indices]
    return found


def _are_distinct(keys: Indices) -> bool:
    if keys.max(initial=0) < 4 * len(keys):
        return bool(np.bincount(keys).max(initial=0) < 2)
    return len(np.unique(keys)) == len(keys)


def _is_same_in_sample(indices: Indices, grid: _Grid) -> bool:
    """Return whether a column's text is constant within each sample."""
    return bool((indices == indices[grid.first][grid.sample_of_row]).all())
