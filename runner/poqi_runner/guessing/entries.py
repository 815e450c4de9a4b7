"""Tell whether the lists in a dict are all models, or the columns of a table.

In ``{"id": [...], "ann": [...], "bob": [...]}`` the id must not vote, as it would not in a data
frame.  Wrong answers do not show a table, as any entry may be a liar's.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from statistics import median_low

import numpy as np

from poqi_runner.formats.coded import Coded, texts_of
from poqi_runner.formats.table import Column, Table, thinned
from poqi_runner.guessing.voters import key_pairs
from poqi_runner.reading.containers import ALL_MODELS, value_column
from poqi_runner.reading.names import COSTS, called_true, is_model, names_samples, words_of
from poqi_runner.reading.schema import Schema


def _columns_of(models: Mapping[str, Table]) -> dict[str, Column]:
    """Return the entries as columns, if all are flat and have the same rows; else nothing."""
    columns = {}
    for name, table in models.items():
        column = value_column(table)
        if column is None or len(column.shape) > 1 or column.is_nested:
            return {}
        columns[name] = replace(column, name=name)
    first, *others = models.values()
    is_table = first.rows and others and all(_have_same_rows(first, other) for other in others)
    return columns if is_table else {}


def _have_same_rows(one: Table, other: Table) -> bool:
    """Return whether two entries have the same length, and the same index if they have one."""
    if one.rows != other.rows or len(one.columns) != len(other.columns):
        return False
    return len(one.columns) == 1 or np.array_equal(one.columns[0].cells, other.columns[0].cells)


def table_of_entries(models: Mapping[str, Table], settings: Schema) -> Table | None:
    """Return the entries as one table if some of them are evidently not models; else None."""
    columns = _columns_of(models)
    if not columns:
        return None
    is_said = not {*settings.keys}.isdisjoint(columns)
    if not (is_said or called_true(columns) or _has_id_or_cost(columns) or _is_long(columns)):
        return None
    index = [one for one in next(iter(models.values())).columns[:-1] if one.name not in columns]
    given_names = {name: name for name in columns}
    return Table(Path(ALL_MODELS), (*index, *columns.values()), given_names=given_names)


def _is_long(columns: Mapping[str, Column]) -> bool:
    """Return whether two columns together name each row, as a worker and a task do."""
    # Models with probabilities can well be called "model" and "text".
    keys = {name: one for name, one in columns.items() if not _has_floats(one)}
    if any(map(is_model, keys)) and any(map(names_samples, keys)):
        return len(_foreign(columns)) > 1 or any(key_pairs(keys, collisions=1))
    return any(key_pairs(keys))


def _has_floats(column: Column) -> bool:
    return not isinstance(column.held, Coded) and column.held.dtype.kind == "f"


def _is_id_or_cost(name: str) -> bool:
    return names_samples(name) or COSTS.search(words_of(name)) is not None


def _has_id_or_cost(columns: Mapping[str, Column]) -> bool:
    """Return whether a column is called like an id or a time, and its cells bear that out.

    The name alone is too little: a model can be called ``vit_image`` or ``low_cost``.
    """
    called = [*filter(_is_id_or_cost, columns)]
    if any(words_of(name) == "id" for name in called):
        return True  # In a short table, the ids can all be numbers of classes as well.
    foreign = _foreign(columns) if called else set()
    # Scores and numbers are all foreign to each other, so there only an id stands out.
    are_votes = 2 * len(foreign) < len(columns)
    return any(are_votes or _can_be_id(columns[name]) for name in called if name in foreign)


def _can_be_id(column: Column) -> bool:
    return names_samples(column.name) and column.is_distinct and not _has_floats(column)


def descriptions_among(models: Mapping[str, Table]) -> list[str]:
    """Return the entries that describe the samples, such as a text or a time.

    Such an entry has far more values than the models have answers, and hardly any of theirs.  It
    would never win, but it would raise the number of models, and with it the votes that are needed.
    """
    columns = _columns_of(models)
    if not columns:
        return _beside_scores(models)
    if len(columns) < 3:
        return []
    counts = {name: len(own) for name, own in _values(columns).items()}
    usual = max(median_low(counts.values()), 2)
    many = [name for name, count in counts.items() if count > 2 * usual]
    foreign = _foreign(columns) if many else set()
    return [
        name
        for name in many
        if name in foreign and (columns[name].is_distinct or not _often_agrees(name, columns))
    ]


def _beside_scores(models: Mapping[str, Table]) -> list[str]:
    """Return the flat entries that are called like true labels or ids, among arrays of scores."""
    columns = {name: value_column(table) for name, table in models.items()}
    flat = [name for name, one in columns.items() if one is not None and len(one.shape) == 1]
    if 2 * len(flat) >= len(models):
        return []
    return [name for name in flat if called_true([name]) or names_samples(name)]


def _cells(column: Column) -> list[str]:
    """Return up to 1,000 cells of a column in lower case."""
    held = column.held
    cells = (
        Coded(held.values, thinned(held.codes))
        if isinstance(held, Coded)
        else Coded.of(thinned(held))
    )
    return [text.casefold() for text in texts_of(cells)]


def _values(columns: Mapping[str, Column]) -> dict[str, set[str]]:
    return {name: {*_cells(column)} - {""} for name, column in columns.items()}


def _foreign(columns: Mapping[str, Column]) -> set[str]:
    """Return the columns of whose values most are not the answers of half of the others."""
    values = _values(columns)
    users = Counter(value for own in values.values() for value in own)
    least = max(2, len(columns) // 2)
    return {
        name
        for name, own in values.items()
        if 2 * sum(users[value] >= least for value in own) < len(own)
    }


def _often_agrees(name: str, columns: Mapping[str, Column]) -> bool:
    """Return whether a column has another's answer in many rows, as even a wordy model does."""
    others = [_cells(column) for other, column in columns.items() if other != name][:20]
    cells = _cells(columns[name])
    equal = sum(bool(cell) and cell in row for cell, *row in zip(cells, *others, strict=True))
    return 4 * equal >= len(cells)
