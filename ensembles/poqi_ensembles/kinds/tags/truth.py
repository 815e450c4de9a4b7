"""Read the true tags: from one column of lists, or from a column of 0 and 1 for each tag."""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np

from poqi_common.words import counted, first_of
from poqi_ensembles.formats.cells import is_missing
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.kinds.aligned import AlignedAnswers, TrueAnswers
from poqi_ensembles.kinds.match_key import find_id_column
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import about_labels
from poqi_ensembles.reading.names import names_samples
from poqi_ensembles.reading.paths import path_of
from poqi_runner.errors import setting

_MARKS = {"0": 0.0, "1": 1.0, "false": 0.0, "true": 1.0}

_SHOWN = 10
"""Maximum number of columns that a warning names."""


def select_true_tags(
    aligned: AlignedAnswers, table: Table, tags: Sequence[Hashable]
) -> TrueAnswers | None:
    """Select the true tags like the answers of a model; None, with a warning, if no column fits.

    Raises:
        DataError: the table lacks a column that the models have, or does not fit their samples.
    """
    search, last, names = aligned.search, table.columns[-1], [*map(text_of, tags)]
    if search.schema.truth or len(last.shape) > 1:
        return aligned.truth_as_model(table, "tags")
    key = find_id_column(table, search.request.match_by) if search.request.match_by else None
    columns = [one for one in table.columns if one is not key and not _is_id(one, aligned)]
    spelled = spell_like([*names, *aligned.job.classes], (one.name for one in columns))
    column_of = {tag: name for name, tag in spelled.items()}
    own = tuple(column_of.get(tag, tag) for tag in map(text_of, search.models[0].classes))
    if own and table.scalars.keys() >= {*own}:
        return aligned.truth_as_model(table, "tags", own)
    marks = {one.name: one for one in map(_as_marks, columns) if one}
    if _has_lists(last, aligned, names):
        return aligned.truth_as_model(table, "tags")
    if tag_of := _match_columns([spelled[name] for name in marks], aligned, names):
        tag_of = {column_of[name]: tag for name, tag in tag_of.items()}
        return _select_marks(aligned, table, marks, tag_of)
    if own or all(one is last for one in columns):
        return aligned.truth_as_model(table, "tags", own)
    return _select_last_column(aligned, table, columns, marks, names)


def spell_like(tags: Iterable[Hashable], true_tags: Iterable[Hashable]) -> dict[str, str]:
    """Return each true tag -> the same tag in the letter case of the models' ``tags``.

    Two tags of one side that differ only in case are different tags, and keep their spelling.
    """
    ours, theirs = {*map(text_of, tags)}, {*map(text_of, true_tags)}
    spellings = Counter(map(str.casefold, ours)) | Counter(map(str.casefold, theirs))
    tag_of = {tag.casefold(): tag for tag in ours if spellings[tag.casefold()] == 1}
    return {name: tag_of.get(name.casefold(), name) for name in theirs}


def _has_any(tags: Sequence[str], cells: Iterable[Hashable]) -> bool:
    return not {*tags}.isdisjoint(spell_like(tags, cells).values())


def _is_id(column: Column, aligned: AlignedAnswers) -> bool:
    """Return whether a column names the samples; a tag can be called ``image`` too, but repeats."""
    is_called = path_of(column.name) in aligned.search.schema.sample
    return is_called or (names_samples(column.name) and column.is_distinct)


def _as_marks(column: Column) -> Column | None:
    """Return a column of 0 and 1 as numbers, with NaN for a gap; None for any other column."""
    if len(column.shape) == 1 and not column.is_nested:
        values, codes = column.texts
        with suppress(KeyError):
            marks = [np.nan if is_missing(one) else _MARKS[one.lower()] for one in map(str, values)]
            return None if np.isnan(marks).all() else Column(column.name, np.array(marks)[codes])
    return None


def _has_lists(column: Column, aligned: AlignedAnswers, tags: Sequence[str]) -> bool:
    """Return whether the cells are lists, or texts in which the schema's mark separates tags."""
    mark = aligned.search.schema.split
    if column.is_nested or not mark:
        return column.is_nested
    lists = (text.split(mark) for text in map(str, column.texts.values) if mark in text)
    return _has_any(tags, (part.strip() for parts in lists for part in parts))


def _match_columns(
    columns: Sequence[str], aligned: AlignedAnswers, tags: Sequence[str]
) -> dict[str, str]:
    """Return column of marks -> its tag, by name or else by position; empty if neither fits."""
    job, models = aligned.job, aligned.search.models
    are_sets = most(isinstance(model.values, Coded) for model in models)
    are_numbered = {*tags} == {*map(str, range(len(tags)))}
    is_named = are_sets or job.classes or any(model.classes for model in models)
    shared = [name for name in columns if name in tags]
    # Models that list their tags can miss a true one altogether, and can invent others.
    if are_sets and 2 * len(shared) > min(len(columns), len(tags)):
        wanted = {*map(text_of, job.classes), *tags} if job.classes else {*columns}
        if missed := [name for name in columns if name not in tags and not job.classes]:
            job.complaints.warn(
                about_labels(
                    f"no model gives the true tags {first_of(missed, _SHOWN)}; if these columns "
                    f"are not tags, name all tags with {setting('classes')}"
                )
            )
        return {name: name for name in columns if name in wanted}
    if is_named and len(shared) == len(tags):
        return {name: name for name in shared}
    if len(columns) != len(tags):
        return {}
    if are_sets:  # Their tags are in alphabetical order, which means nothing.
        order = job.classes or (range(len(tags)) if are_numbered else ())
        tags = [*map(text_of, order)] if len(order) == len(columns) else []
    is_by_position = are_numbered or all(map(is_unnamed, columns))
    return dict(zip(columns, tags, strict=False)) if is_by_position else {}


def _select_marks(
    aligned: AlignedAnswers, table: Table, marks: Mapping[str, Column], tag_of: Mapping[str, str]
) -> TrueAnswers:
    """Select the columns in ``tag_of``, each under the name of its tag."""
    table = table._replace(columns=tuple(marks.get(one.name, one) for one in table.columns))
    true = aligned.truth_as_model(table, "tags", tuple(map(path_of, tag_of)))
    named = replace(true.job.models[0], classes=(*tag_of.values(),))
    return true._replace(job=true.job._replace(models=[named]))


def _select_last_column(
    aligned: AlignedAnswers,
    table: Table,
    columns: Sequence[Column],
    marks: Mapping[str, Column],
    tags: Sequence[str],
) -> TrueAnswers | None:
    """Select the last column if it has a tag in each cell, and doubt the unused ``columns``."""
    last = table.columns[-1]
    with_tags = [one for one in columns if _has_any(tags, one.texts.values)]
    is_one_of_marks = last.name in marks and len(marks) > 1
    is_used = last in with_tags and not is_one_of_marks
    if not is_used or len(with_tags) > 1 or len(marks) > 1:
        unused = [path_of(one.name) for one in columns if not (is_used and one is last)]
        aligned.job.complaints.warn(
            about_labels(
                f"these columns of {table.path} are not used: {first_of(unused, _SHOWN)}; the "
                f"models have {counted(len(tags), 'tag')}, called {first_of(tags, 5)}; give a "
                "column of 0 and 1 for each, and name them in the models' order with "
                f"{setting('classes')}, or name one column of lists with {setting('truth')}"
            )
        )
    return aligned.truth_as_model(table, "tags") if is_used else None
