"""Tell whether the lists in a dict are all models, or the columns of a table.

In ``{"id": [...], "ann": [...], "bob": [...]}`` the id must not vote, as it would not in a data
frame.  Wrong answers do not show a table, as any entry may be a liar's.
"""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import replace
from math import log
from pathlib import Path
from statistics import median_low

import numpy as np

from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.guessing.rivals import crowd_in, has_key_pair
from poqi_ensembles.guessing.voters import raw_columns
from poqi_ensembles.guessing.votes import cells_of
from poqi_ensembles.kinds.assembly import votes_as_a_model
from poqi_ensembles.reading.containers import ALL_MODELS, value_column
from poqi_ensembles.reading.doubts import Topic
from poqi_ensembles.reading.names import (
    COSTS,
    are_called_voters,
    called_true,
    can_name_a_voter,
    has_word_for_truth,
    is_model,
    names_samples,
    without_letter_y,
    words_of,
)
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.spelling import series_of
from poqi_runner.errors import setting

_OUTVOTED = 0.1
"""Share of the votes of two against one in which two models outvote the true labels."""

_FEWEST_ROWS = 12
"""Number of samples below which a good model cannot be told from the true labels."""

_LIKELIER = 3
"""Likelihood ratio from which the answers bear out a name that suggests true labels."""


def _columns_of(models: Mapping[str, Table], *, with_lists: bool = False) -> dict[str, Column]:
    """Return the entries as columns, if all are flat and have the same rows; else nothing."""
    columns = {}
    for name, table in models.items():
        column = value_column(table)
        if column is None or not (with_lists or column.name in table.scalars):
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


def table_of_entries(models: Mapping[str, Table], request: ReadRequest) -> Table | None:
    """Return the entries as one table if some of them are evidently not models; else None."""
    columns = _columns_of(models, with_lists=True)
    flat = Table(Path(), (*columns.values(),)).scalars
    is_said = not {*request.parts[0].keys}.isdisjoint(flat)
    if not flat or (not is_said and _are_all_referred_to(columns, request)):
        return None
    has_others = flat == columns and (is_said or _has_truth(models, request))
    has_others = has_others or (flat == columns and _has_id_or_cost(flat))
    if not (has_others or _is_long(flat) or raw_columns(flat)):
        return None
    index = [one for one in next(iter(models.values())).columns[:-1] if one.name not in columns]
    given_names = {name: name for name in columns}
    return Table(Path(ALL_MODELS), (*index, *columns.values()), given_names=given_names)


def _are_all_referred_to(names: Collection[str], request: ReadRequest) -> bool:
    """Return whether the user's weights or liars need every entry to be a model."""
    return len(names) - 1 in request.voters or all(name in request.voters for name in names)


def _called_true(models: Mapping[str, Table], request: ReadRequest) -> list[str]:
    """Return the entries that are called like true labels, and that the user takes for no model."""
    if not any(called_true([name]) for name in models) or _are_all_referred_to(models, request):
        return []
    # Beside features that are called x and z, and have far more values, y has the true labels.
    counts = {name: len(own) for name, own in _values(_columns_of(models)).items()}
    usual = min(max(count, 2) for name, count in counts.items() if called_true([name]))
    true = called_true(without_letter_y([name for name in models if counts[name] <= 2 * usual]))
    return [name for name in true if name not in request.voters]


def _has_truth(models: Mapping[str, Table], request: ReadRequest) -> bool:
    """Return whether an entry has the true labels.

    A word such as ``reference`` can also name a model.  By itself it never takes away a voter
    without whom the others would be too few to outvote anybody.
    """
    true = _called_true(models, request)
    others = [name for name in models if name not in true]
    is_needed = len(others) < max(3, 3 * (request.faults or 0) + 1) <= len(models)
    if not (true and all(map(can_name_a_voter, true))) or request.truth is None:
        return bool(true)
    if len(others) < 2 or (is_needed and request.faults):
        return False
    if not is_needed:
        return True
    is_series = len({*map(series_of, others)}) == 1
    return is_series or are_called_voters(others) or _is_hardly_outvoted(true[0], models)


def _is_hardly_outvoted(name: str, models: Mapping[str, Table]) -> bool:
    """Return whether two entries outvote the third far less often than it helps to outvote them.

    So it is with the true labels, since two models seldom make the same mistake.
    """
    cells = {key: cells_of(column) for key, column in _columns_of(models).items()}
    rows = [row for row in zip(cells.pop(name), *cells.values(), strict=True) if all(row)]
    split = [row for row in rows if len({*row}) == 2]
    outvoted = sum(row.count(row[0]) == 1 for row in split)
    # Of three models that are alike, each is the outvoted one in a third of these samples.
    for_truth = outvoted * log(_OUTVOTED) + (len(split) - outvoted) * log(1 - _OUTVOTED)
    for_model = outvoted * log(1 / 3) + (len(split) - outvoted) * log(2 / 3)
    return len(rows) >= _FEWEST_ROWS and for_truth - for_model > log(_LIKELIER)


def voters_called_true(models: Mapping[str, Table], request: ReadRequest) -> list[str]:
    """Return a doubt about each entry that votes although it may have the true labels."""
    # An f that needs every entry confirms that they are models.
    topic = Topic.GUESS if request.faults == (len(models) - 1) / 3 else Topic.ANSWERS
    return [
        votes_as_a_model(name, setting("truth", name), topic)
        for name in (_called_true(models, request) if _columns_of(models) else ())
        if not has_word_for_truth(name)  # Such a voter is doubted in any layout.
    ]


def _is_long(columns: Mapping[str, Column]) -> bool:
    """Return whether two columns together name each row, as a worker and a task do."""
    # Models with probabilities can well be called "model" and "text".
    keys = {name: one for name, one in columns.items() if not _has_floats(one)}
    if any(map(is_model, keys)) and any(map(names_samples, keys)):
        return len(_foreign(columns)) > 1 or has_key_pair(keys, keys, least=1)
    voters = [*keys.keys() - _foreign(keys)]
    return has_key_pair(keys, keys) or crowd_in(keys, voters) is not None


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


def _values(columns: Mapping[str, Column]) -> dict[str, set[str]]:
    return {name: {*cells_of(column)} - {""} for name, column in columns.items()}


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
    others = [cells_of(column) for other, column in columns.items() if other != name][:20]
    cells = cells_of(columns[name])
    equal = sum(bool(cell) and cell in row for cell, *row in zip(cells, *others, strict=True))
    return 4 * equal >= len(cells)
