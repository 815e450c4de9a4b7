"""Find the columns that name the model and the sample of each row."""

from collections.abc import Mapping, Sequence
from itertools import combinations, pairwise
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.coded import Coded, are_distinct, texts_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.layout import LayoutError, TableLayout, paths_of
from poqi_ensembles.guessing.statistics import agreement_of_models, kind_of_cells, scores_of
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.names import (
    ALL_LABELS,
    ColumnRole,
    is_model,
    is_name,
    names_classes_or_steps,
    names_samples,
    role_by_name,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import are_consecutive, are_consecutive_in_any_order, file_stem
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError

_MANY = 8
"""Minimum number of distinct values to treat a column as sample names, whatever its header.

A column with fewer values is probably an attribute of the samples, such as a patient's sex.
"""

_MOST_MODELS = 50
"""Maximum number of models that an unmarked column is thought to name."""

_EXAMINED = 7
"""Number of models, those with the most rows, that are examined to find the samples."""

_MOST_NAMES = 2000
"""Maximum number of a column's names that are looked for in other files."""


def key_columns(table: Table, used: Mapping[str, str]) -> list[str]:
    """Return the columns that could name models or samples; ``used`` has the use of each column."""
    return [
        name
        for name, one in [*table.scalars.items()][:200] + [*table.scalars.items()][200:][-50:]
        if used.get(name, "") in ("", "sample")
        and kind_of_cells([one]) not in ("fraction", "nothing")
    ]


def with_model_column(
    layout: TableLayout, table: Table, hints: ReadRequest, *, is_alone: bool
) -> TableLayout:
    """Add to a layout the column that says which model each row is from, if there is one.

    ``is_alone`` is True if the user gave only this table, which is then expected to have several
    models.

    Raises:
        LayoutError: it is unclear whether a column names models, or something else such as epochs.
        DataError: the tables of several models seem to be stacked without their names.
    """
    schema, *others = layout.schemas
    name: str | None
    if hints.model_col in table.scalars and not others:
        name = hints.model_col
    elif hints.models_in or _says_where_models_are(layout):
        name = None
    else:
        name = _model_column(schema, table, is_alone=is_alone)
    if name is None:
        return layout
    path = path_of(name)
    sample = tuple(one for one in schema.sample if one != path)
    return layout._replace(schemas=(schema._replace(model=(path,), sample=sample),))


def _says_where_models_are(layout: TableLayout) -> bool:
    has_placeholder = "{" in "".join(layout.schemas[0].values).replace("{class}", "")
    return bool(layout.models_in) or layout.is_one_sample or has_placeholder


def _model_column(schema: Schema, table: Table, *, is_alone: bool) -> str | None:
    """Return the column that names the models, among those that ``schema`` leaves unused."""
    selected = select([schema._replace(name="one")], [table])
    whole = selected.models[0]
    if whole.fault or not whole.rows:
        return None
    keys = _cells_of_keys(whole, key_columns(table, selected.columns))
    counts = {name: len(one.used) for name, one in keys.items()}
    repeating = [name for name, count in counts.items() if 1 < count < whole.rows]
    named = [*filter(is_model, repeating)]
    if len(named) == 1 and any(map(names_samples, repeating)):
        return named[0]  # The headers say it all, as with "worker" and "task".
    again = [name for name in repeating if _repeats_samples(name, keys, counts, is_alone)]
    if confirmed := [name for name in named if name in again]:
        return confirmed[0]
    if _has_own_sample_in_each_row(keys, counts, whole.rows):
        return None
    if named:
        return named[0]
    return _unmarked_model_column(whole, table, keys, repeating, again)


def _cells_of_keys(model: ModelAnswers, names: Sequence[str]) -> dict[str, Coded]:
    if model.fault:
        return {}
    return {name: cells for name in names if (cells := model.field(name)) is not None}


def _has_own_sample_in_each_row(
    keys: Mapping[str, Coded], counts: Mapping[str, int], rows: int
) -> bool:
    # Row numbers differ in each row of any table, so they show nothing.
    return any(counts[name] == rows and not are_consecutive(texts_of(keys[name])) for name in keys)


def _unmarked_model_column(
    whole: ModelAnswers,
    table: Table,
    keys: Mapping[str, Coded],
    repeating: Sequence[str],
    again: Sequence[str],
) -> str | None:
    """Look for names of models in the columns ``repeating``, whose headers say nothing.

    ``whole`` has all rows as one model.  ``again`` has the columns that tell apart the rows of a
    sample.

    Raises:
        LayoutError: such a column can name models, or something else such as epochs.
    """
    scores = scores_of([whole])[0]
    counts = {name: len(keys[name].used) for name in repeating}
    agreed = {
        name: agreement
        for name in repeating
        if counts[name] <= _MOST_MODELS
        and (agreement := _agreement(scores, name, keys)) is not None
    }
    # Sample names repeat just like model names, but only a split by model gives parts that agree.
    sure = [name for name, agreement in agreed.items() if agreement > SIGNIFICANT]
    # Networks score all samples, but the voters of a crowd need not answer equally many.
    possible = [name for name in again if name in agreed or whole.role == "answer"]
    if not sure and not possible:
        _check_row_numbers(scores, keys, table)
        return None
    best = max(sure or possible, key=lambda name: (agreed.get(name, 0), -counts[name]))
    if best in sure and is_unnamed(best) and not texts_of(keys[best])[0].isdigit():
        return best  # pandas.concat(tables, keys=names) writes this.
    raise LayoutError(
        f"{table.path} has several rows for one sample, one for each {best}; if these are not "
        "models, keep only the rows that you need",
        table,
        [
            Rival(f"if {best} names the models", models_in=best),
            Rival("if each row is a sample", models_in="files"),
        ],
    )


def _agreement(scores: AnyArray, name: str, keys: Mapping[str, Coded]) -> float | None:
    """Return how well the rows agree if the column ``name`` splits them; None if unevenly."""
    codes = keys[name].codes
    parts = [np.flatnonzero(codes == code) for code in keys[name].used]
    if len({*map(len, parts)}) > 1:
        return None
    for other, cells in keys.items():
        ordered = [rows[np.argsort(cells.codes[rows])] for rows in parts]
        first = cells.codes[ordered[0]]
        if (
            other != name
            and are_distinct(first)
            and all((cells.codes[rows] == first).all() for rows in ordered)
        ):
            parts = ordered
            break
    rows = np.array(parts)
    rows = rows[:, (rows < len(scores)).all(axis=0)][:, :_MOST_NAMES]
    return agreement_of_models([*scores[rows]]) if rows.size else 0.0


def _check_row_numbers(scores: AnyArray, keys: Mapping[str, Coded], table: Table) -> None:
    """Check that a table is not a concatenation of several unnamed models.

    ``pandas.concat(tables)`` produces such a table, in which the row numbers restart for each
    model.

    Raises:
        DataError: the table seems to contain several models.
    """
    for name, cells in keys.items():
        rows = len(cells.used)
        parts, rest = divmod(len(cells.codes), rows)
        if is_unnamed(name) and parts > 1 and not rest and len(scores) == len(cells.codes):
            if np.array_equal(cells.codes, np.tile(cells.codes[:rows], parts)):
                if agreement_of_models([*scores.reshape(parts, rows, -1)]) > SIGNIFICANT:
                    raise DataError(
                        f"{table.path} seems to stack the tables of {parts} models: its row index "
                        f"restarts at {cells.values[0]}, and the parts mostly agree; name the "
                        "model "
                        "of each row, such as with pandas.concat(tables, keys=names)"
                    )


def _repeats_samples(
    name: str, keys: Mapping[str, Coded], counts: Mapping[str, int], is_alone: bool
) -> bool:
    """Return whether the column ``name`` and a column of sample names together identify each row.

    If so, ``name`` probably contains model names.  A column of sample names is recognised by its
    header, or in a lone table by its many distinct values.
    """
    own = keys[name]
    return role_by_name(name) is not ColumnRole.SAMPLE and any(
        (role_by_name(other) is ColumnRole.SAMPLE or (is_alone and counts[other] >= _MANY))
        and are_distinct(cells.codes * len(own.values) + own.codes)
        for other, cells in keys.items()
        if other != name and counts[other] < len(own.codes)
    )


def possible_samples(model: ModelAnswers, names: Sequence[str]) -> dict[str, Coded]:
    """Return those of the columns ``names`` that have a different value in each row of a model."""
    columns = ((name, model.field(name)) for name in names)
    return {
        name: cells for name, cells in columns if cells is not None and are_distinct(cells.codes)
    }


def sample_columns(
    own: Sequence[ModelAnswers], names: Sequence[str], others: Sequence[Mapping[str, Coded]]
) -> tuple[str, ...]:
    """Return the paths that name the samples; none if the rows are only counted.

    Args:
        own: models whose tables have the same columns.
        names: the columns that can name samples.
        others: the :func:`possible_samples` of some models with other columns.

    Raises:
        DataError: there are scores, and the column that names the samples repeats them.
    """
    own = sorted((one for one in own if not one.fault), key=lambda one: -one.rows)[:_EXAMINED]
    if not own:
        return ()
    unique = [possible_samples(one, names) for one in own]
    ranks = {name: rank for name in names if (rank := _rank_of(name, own, unique, others))}
    repeated = [
        name
        for name in names
        if _is_called_sample(name, own[0]) and not names_classes_or_steps(name)
        if not most(name in one for one in unique)
    ]
    if ranks:
        best = min(ranks, key=ranks.__getitem__)
        # A count of tokens can differ in each row by chance, and then makes several samples of one.
        is_doubtful = ranks[best].has_other_name and _splits_samples(best, unique)
        if is_doubtful and (joint := _joint_columns(own, names)).is_whole:
            return paths_of(*joint.names)
        # Beside a "question" that repeats, names that the models do not share only number answers.
        if not (ranks[best].is_unshared and repeated and own[0].role != "scores"):
            return paths_of(best)
    joint = _joint_columns(own, names)
    # Rows in the same order need no key, but one that repeats alone cannot name scores.
    if joint.is_reordered or (own[0].role == "scores" and not {*joint.names}.isdisjoint(repeated)):
        return paths_of(*joint.names)
    return _repeated_key(own[0], repeated)


def _splits_samples(name: str, unique: Sequence[Mapping[str, Coded]]) -> bool:
    """Return whether a column gives more samples than any model has rows."""
    cells = [texts_of(columns[name]) for columns in unique if name in columns]
    return len(set[str]().union(*cells)) > max(map(len, cells))


class _Rank(NamedTuple):
    """What speaks against a column as the names of the samples, the weightiest reason first."""

    is_unshared: bool
    is_label: bool
    counts_rows: bool
    has_other_name: bool
    is_index: bool
    is_text: bool


def _is_called_sample(name: str, model: ModelAnswers) -> bool:
    # Beside scores, "question" or "text" can be the name of a class.
    if model.role == "scores":
        return role_by_name(name) is ColumnRole.SAMPLE
    return names_samples(name)


def _rank_of(
    name: str,
    own: Sequence[ModelAnswers],
    unique: Sequence[Mapping[str, Coded]],
    others: Sequence[Mapping[str, Coded]],
) -> _Rank | None:
    """Judge a column as the names of the samples; None if it cannot have them.

    ``unique`` has the :func:`possible_samples` of each model in ``own``.
    """
    columns = [one[name] for one in unique if name in one]
    if 2 * len(columns) <= len(own) or (is_model(name) and len(own) > 1):
        return None
    is_index = is_unnamed(name) or is_name(name)
    is_shared = _is_shared(columns, [[*one.values()] for one in others])
    heads = [texts_of(one, _MOST_NAMES) for one in columns]
    if are_row_numbers(heads) and not (is_shared and _count_alike(columns, heads, is_index)):
        return None
    role = role_by_name(name)
    is_label = role in ALL_LABELS
    # In a short table, labels can all differ by chance.
    if is_label and not (own[0].rows > _MANY and is_shared):
        return None
    return _Rank(
        is_unshared=not is_shared,
        is_label=is_label,
        counts_rows=_counts_rows(heads, is_index=is_index),
        has_other_name=not _is_called_sample(name, own[0]),
        is_index=is_index,
        is_text=role is not ColumnRole.SAMPLE,
    )


def are_row_numbers(heads: Sequence[Sequence[str]]) -> bool:
    """Return whether the first cells of several models count up from 0 or 1."""
    return {texts[0] for texts in heads} <= {"0", "1"} and most(map(are_consecutive, heads))


def _counts_rows(heads: Sequence[Sequence[str]], *, is_index: bool) -> bool:
    """Return whether cells are row numbers; an index keeps them when its rows are shuffled."""
    if not is_index:
        return are_row_numbers(heads)
    return most(are_consecutive(texts) or are_consecutive_in_any_order(texts) for texts in heads)


def _count_alike(columns: Sequence[Coded], heads: Sequence[Sequence[str]], is_index: bool) -> bool:
    """Return whether equal row numbers of several models can stand for the same sample."""
    if len({len(one.codes) for one in columns}) > 1:
        return not is_index  # Files that skip different samples still number their rows 0, 1, 2.
    # Files of equal length that start at 0 and at 1 have the same samples under other numbers.
    are_several_tables = len({id(one.values) for one in columns}) > 1
    return not (are_several_tables and len({texts[0] for texts in heads}) > 1)


def _repeated_key(model: ModelAnswers, names: Sequence[str]) -> tuple[str, ...]:
    """Choose among columns that are called like samples, though their values repeat.

    Raises:
        DataError: the model has several rows of scores for one sample.
    """
    keys = _cells_of_keys(model, names)
    for name, cells in sorted(keys.items(), key=lambda item: -len(item[1].used)):
        count = len(cells.used)
        if model.role != "scores":
            # In a long table, the other models have further samples.
            is_long = len(cells.codes) < 2 * len(cells.values) and len(cells.values) > count
            if 2 * count > model.rows or is_long:
                return paths_of(name)  # A question can be asked twice.
        # No more words than there are classes can be labels, in a column such as "name".
        elif texts_of(cells, 1)[0].isdigit() or count > max(len(model.classes), 2):
            raise DataError(
                f"{model.title} has several rows for one {name}; there must be one for each"
            )
    return ()


def _is_shared(columns: Sequence[Coded], others: Sequence[Sequence[Coded]]) -> bool:
    """Return whether a column has the same names for several models.

    ``columns`` has that column of some models, and ``others`` all candidates of further models.
    """
    first = columns[0]
    if len(columns) > 1 and all(one.values is first.values for one in columns):
        # These are parts of one table, where names of samples repeat.
        return (
            all(one is first or one.codes is first.codes for one in columns)
            or not are_distinct(np.concatenate([one.codes for one in columns]))
            or len(first.values) > sum(len(one.codes) for one in columns)
        )
    every = [*([one] for one in columns), *others[:5]]
    if len(every) == 1:
        return True
    stems = [
        [{*map(file_stem, texts_of(cells, 10 * _MOST_NAMES))} for cells in own] for own in every
    ]
    found = [
        any(
            10 * len(one & theirs) >= len(one)
            for other in stems
            if other is not own
            for theirs in other
        )
        for own in stems[: len(columns)]
        for one in own
    ]
    return most(found)


class _JointKey(NamedTuple):
    """Columns that name the samples together, such as patient and visit.

    Attributes:
        samples: the number of samples that they give.
        is_whole: True if one model has all these samples.
        is_reordered: True if the models have their rows in different orders.
    """

    names: tuple[str, ...] = ()
    samples: int = 0
    is_whole: bool = False
    is_reordered: bool = False


def _joint_columns(models: Sequence[ModelAnswers], names: Sequence[str]) -> _JointKey:
    """Return the columns that give the fewest samples; none if no columns name them.

    A column that differs between the models, such as ``correct``, gives more.
    """
    plain = [name for name in names if role_by_name(name) in (None, ColumnRole.SAMPLE)][:_MANY]
    cells = {name: [cell for one in models if (cell := one.field(name))] for name in plain}
    texts = {name: [*map(texts_of, own)] for name, own in cells.items()}
    shared = [
        name
        for name, own in texts.items()
        if len({*own[0]}) > 1
        and most(10 * len({*one} & {*own[0]}) > 9 * len({*one}) for one in own)
    ]
    found: list[_JointKey] = []
    for group in (*combinations(shared, 2), *combinations(shared, 3), (*shared,)):
        if len(group) < 2 or any({*key.names} <= {*group} for key in found):
            continue
        rows = [
            [*zip(*own, strict=True)] for own in zip(*map(texts.__getitem__, group), strict=True)
        ]
        sets = [{*own} for own in rows]
        are_names = most(
            len(distinct) == len(own) and 2 * len(distinct & sets[0]) > len(own)
            for distinct, own in zip(sets, rows, strict=True)
        )
        if not are_names:
            continue
        samples = len(sets[0].union(*sets))
        is_split = samples > max(map(len, sets))
        if is_split and any(_are_in_step(texts[name]) for name in group):
            continue
        found.append(_JointKey(group, samples, not is_split, any(own != rows[0] for own in rows)))
        if not is_split:
            break
    return min(found, key=lambda key: key.samples, default=_JointKey())


def _are_in_step(columns: Sequence[Sequence[str]]) -> bool:
    """Return whether all models have the same names row by row, so that a row is one sample."""
    first = columns[0]
    changes = sum(cell != next_cell for cell, next_cell in pairwise(first))
    # In a run of equal names, such as a patient's visits, the rows can still be other samples.
    return all(own == first for own in columns) and changes == len(first) - 1 >= _MANY
