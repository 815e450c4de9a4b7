"""Find *bystanders*: columns of numbers that describe the samples or the run, and never vote.

Examples are a fixed reward, the difficulty of each task, a fold, and the number of a batch.
"""

from collections.abc import Iterator, Sequence
from math import comb
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.cells import as_numbers
from poqi_ensembles.formats.coded import Coded, are_distinct, first_rows, texts_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Rows, Table, thinned
from poqi_ensembles.guessing.groups import with_common_sums
from poqi_ensembles.guessing.layout import SharedColumns
from poqi_ensembles.guessing.statistics import (
    agreements,
    kind_of_cells,
    one_hot,
    pooled_votes,
    rows_of,
)
from poqi_ensembles.guessing.votes import votes_in
from poqi_ensembles.kinds.checks import SIGNIFICANT, kappa
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.names import (
    ANSWERS,
    MEASURES,
    SCORES,
    called_true,
    has_answers,
    is_bookkeeping,
    is_fold,
    is_model,
    is_name,
    is_step,
    names_samples,
    words_of,
)

_FEWEST_ROWS = 8
"""Number of rows from which equal cells are no accident."""

_MOST_COLUMNS = 50
"""Maximum number of columns that are compared with a bystander, or are tried as the samples."""

_TASKS = 2000
"""Number of leading samples in which the models are compared."""

_MOST_FOLDS = 20
"""Number of values above which a column called ``fold`` can have classes, as those of proteins."""


def find_bystanders(shared: SharedColumns) -> frozenset[str]:
    """Return the bystanders of tables with the same columns, whose ``cell_kinds`` are known."""
    table, options = shared.group[0], shared.options
    if options.usecols or table.rows < _FEWEST_ROWS or options.kind == "multilabel":
        return frozenset()
    if shared.tables == 1 and not list_model_columns(table, shared):
        found = [*_find_by_name(table, shared)]
    else:
        found = [*_find_by_layout(shared), *_find_folds(shared)]
    found += _find_steps(shared)
    return frozenset(found and {*found} - _list_classes(shared))


def list_model_columns(table: Table, shared: SharedColumns) -> list[Column]:
    """Return the columns that name the model of each row, by their header or the user's word."""
    return [
        column
        for name, column in table.scalars.items()
        if is_model(name) or name == shared.options.model_col
        if shared.cell_kinds[name] != "fraction" and 1 < len(column.texts.values) < table.rows
    ]


def names_rows_with_models(column: Column, table: Table, shared: SharedColumns) -> bool:
    """Return whether each model has each of a column's values once, as it has each task."""
    models = list_model_columns(table, shared)
    if not models or column in models or _is_called_answers(column.name) or column.is_distinct:
        return False
    codes = column.texts.codes
    return any(are_distinct(codes * len(one.texts.values) + one.texts.codes) for one in models)


def list_task_columns(table: Table, shared: SharedColumns) -> list[str]:
    """Return the columns that name the samples of a table that has a row for each answer."""
    if not list_model_columns(table, shared):
        return []
    keys = _list_possible_keys(shared)
    sure = [name for name in keys if names_rows_with_models(table.scalars[name], table, shared)]
    return [*filter(names_samples, sure)] or sure


def _list_possible_keys(shared: SharedColumns) -> list[str]:
    kinds = shared.cell_kinds
    return [name for name in kinds if kinds[name] not in ("fraction", "nothing")][:_MOST_COLUMNS]


def _is_called_answers(name: str) -> bool:
    words = words_of(name)
    return bool(has_answers(name) or ANSWERS.search(words) or SCORES.search(words))


def _list_free_columns(shared: SharedColumns) -> list[str]:
    """Return the columns that are not known to name the models or the samples."""
    said = (shared.options.index_col, shared.options.label_col, shared.options.model_col)
    return [
        name
        for name, kind in shared.cell_kinds.items()
        if kind != "nothing" and name not in said
        if kind == "fraction" or not (is_model(name) or names_samples(name))
    ]


def _find_by_name(table: Table, shared: SharedColumns) -> Iterator[str]:
    """Yield the bystanders beside a column for each model.

    Only its name tells such a column from a bad model.  One that agrees like a model is a model.
    """
    numbers = [name for name in _list_free_columns(shared) if shared.cell_kinds[name] != "text"]
    if not (named := [*filter(is_bookkeeping, numbers)]):
        return
    excluded = {*named, *called_true(numbers)}
    others = [table.scalars[name] for name in numbers if name not in excluded]
    for name in named if len(others) > 1 else ():
        if not compare_with_voters(table.scalars[name], others).is_like_a_model:
            yield name


class Likeness(NamedTuple):
    """How much a column of numbers is like the columns of models.

    Attributes:
        can_vote: True if it varies, and has their classes, or fractions in their range.
        is_like_a_model: True if it agrees with them at least half as well as they do, or surely.
        is_sure: True if chance does not explain its agreement.
    """

    can_vote: bool = False
    is_like_a_model: bool = False
    is_sure: bool = False


def compare_with_voters(column: Column, others: Sequence[Column]) -> Likeness:
    """Compare a column with those ``others`` that have its kind of numbers."""
    own, has_fractions = rows_of([column]), kind_of_cells([column]) == "fraction"
    values = {*own[~np.isnan(own)].tolist()}
    alike = [one for one in others if (kind_of_cells([one]) == "fraction") == has_fractions]
    alike = alike[:_MOST_COLUMNS]
    if not has_fractions:  # Other numbers describe the samples, or are those of batches.
        alike = [one for one in alike if _share_classes(values, {*rows_of([one]).ravel().tolist()})]
    if len(values) < 2 or len(alike) < 2:
        return Likeness()
    if has_fractions:
        numbers = [np.nan_to_num(rows_of([one]), posinf=0, neginf=0) for one in (column, *alike)]
        outputs = [(one - one.mean()) / (one.std() or 1) for one in numbers]
        can_vote = all(map(_are_shares, numbers)) or not any(map(_are_shares, numbers))
    else:
        rows = thinned(np.arange(column.shape[0]))
        outputs, can_vote = one_hot([votes_in(one).take(rows) for one in (column, *alike)]), True
    flat = np.stack([(one - one.mean(axis=0)).ravel() for one in outputs])
    products, count = flat @ flat.T, len(alike)
    ours, theirs = products[0, 1:].mean(), np.triu(products[1:, 1:], 1).sum() / comb(count, 2)
    is_sure = sum(agreements([outputs[0], one])[0] > SIGNIFICANT for one in outputs[1:]) > 1
    # Any weight lies in the range of probabilities, so that alone leaves no doubt.
    can_vote = can_vote and not (has_fractions and 4 * ours < theirs)
    is_close = can_vote and 2 * ours >= max(theirs, 0) and not is_fold(column.name)
    return Likeness(can_vote, is_sure or bool(is_close), is_sure or agreements(outputs)[0] > 2)


def _share_classes(ours: set[float], theirs: set[float]) -> bool:
    count = max(len(ours), len(theirs))
    # Of many classes, models share only those of the samples on which both are right.
    return (10 if count > 10 else 3) * len(ours & theirs) > count or ours <= theirs


def _are_shares(numbers: Rows) -> bool:
    return bool(0 <= numbers.min() <= numbers.max() <= 1)


def _find_steps(shared: SharedColumns) -> list[str]:
    """Return the columns that count the batches of a loop, unless they may name the samples."""
    table, kinds = shared.group[0], shared.cell_kinds
    steps = [name for name in kinds if kinds[name] in ("whole", "binary") and is_step(name)]
    # In a table of all models, the loop begins again for each.
    loops = max((len(one.texts.values) for one in list_model_columns(table, shared)), default=1)
    changes = {name: np.diff(rows_of([table.scalars[name]])[:, 0]) for name in steps}
    steps = [name for name in steps if (~(changes[name] >= 0)).sum() < loops]
    if not steps or {*_list_free_columns(shared)} <= {*steps}:
        return []
    keys = (name for name in _list_possible_keys(shared) if not is_name(name) and name not in steps)
    columns = (table.scalars[name] for name in keys if not is_unnamed(name))
    has_key = any(one.is_distinct or names_rows_with_models(one, table, shared) for one in columns)
    # In a table with a row for each class, the step can be the sample.
    return steps if has_key or "fraction" not in kinds.values() else []


def _find_folds(shared: SharedColumns) -> list[str]:
    """Return the numbers of folds, and of the rows within them, if another column has answers."""
    folds = [
        name
        for name, kind in shared.cell_kinds.items()
        if kind == "whole" and is_fold(name)
        if words_of(name).split()[0] != "fold" or not _has_votes(name, shared)
    ]
    return folds if {*_list_free_columns(shared)} - {*folds} - shared.equal_columns else []


def _has_votes(name: str, shared: SharedColumns) -> bool:
    """Return whether a column has many classes, or two files mostly agree in it.

    Two splits into folds are the same, or unrelated.
    """
    if len(shared.texts(name)) > _MOST_FOLDS:
        return True
    first, *others = tables = shared.group[:4]
    keys = [key for key in _list_possible_keys(shared) if first.scalars[key].is_distinct]
    if not others or (not keys and len({table.rows for table in tables}) > 1):
        return False

    def list_votes(table: Table) -> ModelAnswers:
        samples = table.scalars[keys[0]].texts if keys else None
        return ModelAnswers("", "answer", table.scalars[name].texts, samples=samples)

    agreed = [kappa(*pooled_votes([list_votes(first), list_votes(one)])) for one in others]
    return most(one > 0 for one in agreed) and most(one < 1 for one in agreed)


def _find_by_layout(shared: SharedColumns) -> list[str]:
    """Return the numbers that all models of a sample share, if another column has the answers."""
    free, table = _list_free_columns(shared), shared.group[0]
    kinds = ("fraction", "whole", "binary") if shared.options.kind == "numbers" else ("fraction",)
    numbers = [name for name in free if shared.cell_kinds[name] in kinds]
    numbers = [name for name in numbers if not _is_called_answers(name)]
    # Among more columns, these are the classes, which are slow to compare.
    if len(numbers) > _MOST_COLUMNS:
        numbers = [*filter(is_bookkeeping, numbers)]
    if not numbers:
        return []
    tasks = list_task_columns(table, shared)
    keys = [name for name in _list_possible_keys(shared) if not _is_called_answers(name)]
    if not tasks and list_model_columns(table, shared):  # Each class can have a row.
        tasks = [*filter(names_samples, keys)]
    elif not tasks and len(shared.group) > 1:
        tasks = [name for name in keys if table.scalars[name].is_distinct]
    found = {name for name in numbers if _is_constant(name, shared.group)}
    for task in tasks:
        found.update(_list_fixed(numbers, task, shared.group))
    rest = [name for name in free if name not in found and name not in tasks]
    rest = [name for name in rest if not MEASURES.search(words_of(name))]
    if shared.options.kind == "numbers":
        rest = [name for name in rest if shared.cell_kinds[name] != "text"]
    if len(found) == 1 and any(map(_is_called_answers, rest)):
        return [*found]
    # If nothing else differs between the models, these are copies of one model.
    fixed = {
        name
        for task in tasks
        if found
        for name in _list_fixed(rest[:_MOST_COLUMNS], task, shared.group)
    }
    return [*found] if {*rest} - fixed - shared.equal_columns else []


def _is_constant(name: str, tables: Sequence[Table]) -> bool:
    first = as_numbers(tables[0].scalars[name].cells[:1])
    # A masked class has the logit -inf in every row.
    return bool(0 < first[0] < np.inf) and all(
        (as_numbers(thinned(table.scalars[name].cells)) == first).all() for table in tables
    )


def _list_fixed(names: Sequence[str], task: str, tables: Sequence[Table]) -> list[str]:
    """Return those of the columns ``names`` that have one value for each of the first tasks."""
    for pair in [[tables[0], other] for other in tables[1:]] or [[*tables]]:
        keys = [table.scalars[task].texts for table in pair]
        rows = [np.flatnonzero(one.codes < _TASKS)[: 10 * _TASKS] for one in keys]
        texts = (
            text for one, at in zip(keys, rows, strict=True) for text in texts_of(one.take(at))
        )
        tasks = Coded.of(texts)
        first = first_rows(tasks.codes, len(tasks.values))[tasks.codes]
        if len(first) - len(tasks.values) < _FEWEST_ROWS:
            return []
        columns = (
            Coded.of(
                text
                for table, at in zip(pair, rows, strict=True)
                for text in texts_of(table.scalars[name].some(at))
            ).codes
            for name in names
        )
        names = [
            name for name, own in zip(names, columns, strict=True) if (own == own[first]).all()
        ]
    return [*names]


def _list_classes(shared: SharedColumns) -> set[str]:
    """Return the columns of fractions that add up: a class can have one score in all models."""
    names = (*(name for name, kind in shared.cell_kinds.items() if kind == "fraction"),)
    if len(names) < 2:
        return set()
    rows = rows_of(shared.group[0].scalars[name] for name in names)
    groups = with_common_sums(names, np.nan_to_num(rows))
    return {name for group in groups for name in group}
