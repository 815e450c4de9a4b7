"""Read wide-format tables: a row per sample and a column per class, or transposed."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import cast

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.header import is_unnamed
from poqi_runner.file_formats.number_parsing import as_numbers, as_text
from poqi_runner.file_formats.rows_looked_at import ROWS_LOOKED_AT, some_rows
from poqi_runner.large_arrays import AnyArray, side_by_side
from poqi_runner.table_layouts.answers_beside_scores import check_own_answers
from poqi_runner.table_layouts.column_groups import ALL_USED, Grouping
from poqi_runner.table_layouts.column_roles import LEAST_IS_BEST, words_of
from poqi_runner.table_layouts.layout import (
    ModelOutputs,
    SharedColumns,
    TableLayout,
    as_option,
    facts_about,
)
from poqi_runner.table_layouts.name_matching import without_common_parts, words
from poqi_runner.table_layouts.number_statistics import (
    are_ranks,
    constant_sum,
    is_descending,
    is_ranked,
)
from poqi_runner.table_layouts.top_k_answers import outputs_of_best_classes


def layouts_with_row_for_each_sample(
    grouping: Grouping,
    columns: Mapping[str, AnyArray],
    other_columns: Mapping[str, AnyArray],
    shared: SharedColumns,
) -> Iterator[TableLayout]:
    """Yield the layout of a table that has one row per sample and a group of columns per model.

    ``grouping`` says which columns belong to each model.  ``other_columns`` contains the columns
    that are not scores.

    Raises:
        DataError: the column names say that lower is better, as for distances.
        AmbiguousFileError: a column with a model's answers contradicts the scores.
    """
    found, facts = [], grouping.facts
    called = set.intersection(*(set(words_of(name).split()) for name in grouping.groups[0]))
    if worse := called & LEAST_IS_BEST:
        raise DataError(
            f"{grouping.groups[0][0]} and others are called {min(worse)}, where lower is better; "
            "save them with the opposite sign, or rename them"
        )
    used = {name for group in grouping.groups for name in group}
    left = {name: columns[name] for name in shared.fractional if name not in used}
    for names in grouping.groups:
        others = {name: one for name, one in {**other_columns, **left}.items() if name not in names}
        values = matrix([columns[name] for name in names])
        if len(names) == 1:
            found.append(ModelOutputs(names[0], values, (), others))
            continue
        model, classes = "", () if any(map(is_unnamed, names)) else names
        if len(grouping.groups) > 1:
            common = [word for word in words(names[0]) if all(word in words(one) for one in names)]
            model, classes = " ".join(common), without_common_parts(classes)
        rows = some_rows(values)
        labels = _labels_beside(others, len(names)) if is_descending(rows, few=True) else None
        if labels is not None:
            found.append(outputs_of_best_classes(model, labels, values, others))
            facts |= {"the best comes first"}
        elif is_ranked(rows, classes) or are_ranks(rows):
            return
        else:
            if not shared.options.usecols:
                own = {
                    name: cells
                    for name, cells in others.items()
                    if name not in shared.equal_columns
                }
                check_own_answers(rows, names, own)
            found.append(ModelOutputs(model, values, classes, others))
            facts |= facts_about(rows, classes, others, shared)
    if len(found) == 1:
        what, hints = "a column for each class", grouping.hints + bool(shared.options.usecols)
        option = as_option("--usecols", *grouping.groups[0])
        yield TableLayout.of(what, found, facts, hints, option)
        return
    is_binary = len(grouping.groups[0]) == 1
    if is_binary and is_descending(np.hstack([some_rows(one.values) for one in found])):
        return
    what = "a column for each model" if is_binary else "a column for each model and class"
    option = "--models-in columns"
    yield TableLayout.of(what, found, facts, grouping.hints, option, "columns")


def matrix(columns: Sequence[AnyArray]) -> AnyArray:
    """Stack columns into a numeric array of shape (rows, columns).

    Columns that are already adjacent in memory are not copied.
    """
    return side_by_side([one if one.dtype.kind == "f" else as_numbers(one) for one in columns])


def _labels_beside(other_columns: Mapping[str, AnyArray], count: int) -> AnyArray | None:
    """Find the columns that name the class of each top-k score, such as ``label1``, ``label2``.

    ``count`` is k, the number of scores per sample.

    Returns:
        The class names, of shape (samples, count), or None if there are no such columns.
    """
    groups: dict[str, list[AnyArray]] = {}
    for name, cells in other_columns.items():
        groups.setdefault(re.sub(r"\d", "", name), []).append(cells)
    for group in groups.values():
        if len(group) == count:
            labels = cast("AnyArray", np.stack(group, axis=1))
            if all(len({*row}) == count for row in labels[:20].tolist()):
                return labels
    return None


def layouts_with_column_for_each_sample(
    columns: Mapping[str, AnyArray], other_columns: Mapping[str, AnyArray], tables: int
) -> Iterator[TableLayout]:
    """Yield the layout with a column for each sample, and a row for each class."""
    # One or two columns can sum to 1 by chance, so require more.
    if len(columns) < 2 or len(columns) * tables < 4:
        return
    rows = np.stack([as_numbers(cells[: 10 * ROWS_LOOKED_AT]) for cells in columns.values()])
    if not constant_sum(some_rows(rows)):
        return

    def build() -> tuple[ModelOutputs, ...]:
        texts = [as_text(cells) for cells in other_columns.values()]
        names = next((tuple(text) for text in texts if len({*text}) == len(text)), ())
        values = matrix([*columns.values()]).T
        return (ModelOutputs("", values, names, {"sample": np.array([*columns])}),)

    facts = frozenset({"rows sum up", ALL_USED})
    yield TableLayout("a column for each sample", (rows,), build, facts)
