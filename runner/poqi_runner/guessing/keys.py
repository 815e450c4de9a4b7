"""Find the columns that name the model and the sample of each row."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

import numpy as np

from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError
from poqi_runner.formats.coded import Coded, are_distinct, texts_of
from poqi_runner.formats.header import is_unnamed
from poqi_runner.formats.table import Table
from poqi_runner.guessing.layout import Hints, LayoutError, TableLayout, paths_of
from poqi_runner.guessing.statistics import agreement_of_models, kind_of_cells, scores_of
from poqi_runner.kinds.checks import SIGNIFICANT
from poqi_runner.reading.answers import ModelAnswers, most
from poqi_runner.reading.fields import select
from poqi_runner.reading.names import ColumnRole, is_model, is_name, names_samples, role_by_name
from poqi_runner.reading.paths import path_of
from poqi_runner.reading.spelling import are_consecutive, are_consecutive_in_any_order, file_stem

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
    layout: TableLayout, table: Table, hints: Hints, *, is_alone: bool
) -> TableLayout:
    """Add to a layout the column that says which model each row is from, if there is one.

    ``is_alone`` is True if the user gave only this table, which is then expected to have several
    models.

    Raises:
        LayoutError: it is unclear whether a column names models, or something else such as epochs.
        DataError: the tables of several models seem to be stacked without their names.
    """
    schema, *others = layout.schemas

    def by(name: str) -> TableLayout:
        path = path_of(name)
        sample = tuple(one for one in schema.sample if one != path)
        return layout._replace(schemas=(schema._replace(model=(path,), sample=sample),))

    if hints.model_col in table.scalars and not others:
        return by(hints.model_col)
    if (
        hints.models_in
        or layout.models_in
        or layout.is_one_sample
        or "{" in "".join(schema.values).replace("{class}", "")
    ):
        return layout
    selected = select([schema._replace(name="one")], [table])
    whole = selected.models[0]
    cells = {name: whole.field(name) for name in key_columns(table, selected.columns)}
    keys = {name: one for name, one in cells.items() if one is not None and not whole.fault}
    counts = {name: len(one.used) for name, one in keys.items()}
    repeating = [name for name, count in counts.items() if 1 < count < whole.rows]
    named = [name for name in repeating if is_model(name)]
    if named and any(map(names_samples, repeating)) and len(named) == 1:
        return by(named[0])
    again = [name for name in repeating if _repeats_samples(name, keys, counts, is_alone)]
    if named and (found := [name for name in named if name in again]):
        return by(found[0])
    if any(
        count == whole.rows and not are_consecutive(texts_of(keys[name]))
        for name, count in counts.items()
    ):
        return layout  # Each row is another sample, so no column names models.
    if named:
        return by(named[0])
    scores = scores_of([whole])[0]
    agreed = {
        name: _agreement(scores, name, keys) for name in repeating if counts[name] <= _MOST_MODELS
    }
    # Sample names repeat just like model names, but only a split by model gives parts that agree.
    sure = [name for name, one in agreed.items() if one is not None and one > SIGNIFICANT]
    again = [name for name in again if agreed.get(name) is not None or whole.role == "answer"]
    if not sure and not again:
        _check_row_numbers(scores, keys, table)
        return layout
    best = max(sure or again, key=lambda name: (agreed.get(name) or 0, -counts[name]))
    if best in sure and is_unnamed(best) and not texts_of(keys[best])[0].isdigit():
        return by(best)
    raise LayoutError(
        f"{table.path} has several rows for one sample, one for each {best}; if these are not "
        "models, keep only the rows that you need",
        table,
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
    own = [one for one in own if not one.fault]
    own = sorted(own, key=lambda one: -one.rows)[:_EXAMINED]
    if not own:
        return ()
    are_votes = own[0].role != "scores"

    def is_called(name: str) -> bool:
        return names_samples(name) if are_votes else role_by_name(name) is ColumnRole.SAMPLE

    unique = [possible_samples(one, names) for one in own]
    ranked = []
    for name in names:
        columns = [one[name] for one in unique if name in one]
        if 2 * len(columns) <= len(own) or (is_model(name) and len(own) > 1):
            continue
        heads = [texts_of(one, _MOST_NAMES) for one in columns]
        is_index = is_unnamed(name) or is_name(name)
        are_rows = most(
            are_consecutive(texts) or (is_index and are_consecutive_in_any_order(texts))
            for texts in heads
        )
        is_shared = _is_shared(columns, [[*one.values()] for one in others])
        # Row numbers name nothing if the files count differently, or skip different samples.
        starts = {texts[0] for texts in heads}
        is_even = len({len(one.codes) for one in columns}) == 1
        is_apart = len({id(one.values) for one in columns}) > 1
        if are_rows and starts <= {"0", "1"} and most(map(are_consecutive, heads)):
            if (
                (len(starts) > 1 and is_even and is_apart)
                or not is_shared
                or (is_index and not is_even)
            ):
                continue
        are_rows = are_rows and (is_index or starts <= {"0", "1"})
        is_text = role_by_name(name) is not ColumnRole.SAMPLE
        is_label = role_by_name(name) in (ColumnRole.TRUTH, ColumnRole.LABEL, ColumnRole.PREDICTION)
        if not is_label or (own[0].rows > _MANY and is_shared):
            ranked.append(
                ((not is_shared, is_label, are_rows, not is_called(name), is_index, is_text), name)
            )
    best = min(ranked, key=lambda one: one[0], default=None)
    repeated = [
        name for name in names if is_called(name) and not any(name == one for _, one in ranked)
    ]
    repeated = [name for name in repeated if not most(name in one for one in unique)]
    if best is not None and not (best[0][0] and repeated and are_votes):
        return paths_of(best[1])
    if joint := next(_joint_columns(own, names), None):
        return paths_of(*joint)
    counts = {name: len(cells.used) for name in repeated if (cells := own[0].field(name))}
    for name in sorted(counts, key=counts.__getitem__, reverse=True):
        cells = own[0].field(name)
        few = 0 if cells and texts_of(cells, 1)[0].isdigit() else max(len(own[0].classes), 2)
        is_long = (
            cells is not None
            and len(cells.codes) < len(cells.values) * 2
            and len(cells.values) > counts[name]
        )
        if are_votes and (2 * counts[name] > own[0].rows or is_long):
            return paths_of(name)  # A question can be asked twice.
        if not are_votes and counts[name] > few:
            raise DataError(
                f"{own[0].title} has several rows for one {name}; there must be one for each"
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


def _joint_columns(models: Sequence[ModelAnswers], names: Sequence[str]) -> Iterator[Sequence[str]]:
    """Yield columns that name the samples together, such as patient and visit.

    They matter only if the models have their rows in different orders.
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
    for group in (*combinations(shared, 2), *combinations(shared, 3), shared):
        rows = [
            [*zip(*own, strict=True)] for own in zip(*map(texts.__getitem__, group), strict=True)
        ]
        are_names = most(
            len({*one}) == len(one) and 2 * len({*one} & {*rows[0]}) > len(one) for one in rows
        )
        if len(group) > 1 and are_names and any(one != rows[0] for one in rows):
            yield group
