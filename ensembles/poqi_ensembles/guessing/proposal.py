"""Propose a schema for tables whose meaning the user has not said, or ask her."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import cast

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.cells import POSSIBLE_LABELS
from poqi_ensembles.formats.coded import Coded, texts_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Table, some_rows, thinned
from poqi_ensembles.guessing.infer import chosen_layout
from poqi_ensembles.guessing.keys import (
    key_columns,
    possible_samples,
    sample_columns,
    with_model_column,
)
from poqi_ensembles.guessing.layout import LayoutError, SharedColumns, TableLayout
from poqi_ensembles.guessing.parts import (
    answer_same_samples,
    are_classes,
    reason_to_leave_out,
    sample_names,
    shards,
    unlike_the_others,
)
from poqi_ensembles.guessing.statistics import argmax_of
from poqi_ensembles.guessing.truth import find_truth
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.boxes.tables import has_boxes, not_for_boxes
from poqi_ensembles.kinds.checks import SAME_LABELS
from poqi_ensembles.kinds.classes.numbering import is_sentence
from poqi_ensembles.kinds.texts.statements import is_refusal
from poqi_ensembles.reading.answers import ModelAnswers, most, usual
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.file_patterns import pattern_of, with_ignored
from poqi_ensembles.reading.files import GivenFiles, no_true_column
from poqi_ensembles.reading.names import (
    is_the_prediction,
    mentions_labels,
    names_a_prediction,
    names_samples,
    true_columns,
    words_of,
)
from poqi_ensembles.reading.paths import fields_at
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import series_of
from poqi_runner.errors import DataError, setting

_Choice = tuple[Table, TableLayout]

_MANY_FILES = 10
"""Number of files with one sample each from which they are the samples of one model."""


@dataclass(eq=False)
class _Group:
    """Tables with the same columns, and so with the same layout."""

    tables: list[Table]
    layout: TableLayout

    @property
    def has_models(self) -> bool:
        """True if each table names its own models, and so can have several."""
        first, *others = self.layout.schemas
        is_turned = first.role != "scores" and "{sample}" in "".join(first.values)
        is_listed = first.role in ("answer", "number") and len(first.values) > 1
        return bool(
            others or first.model or "{model}" in "".join(first.values) or is_listed or is_turned
        )


def propose(given: GivenFiles, hints: ReadRequest, choice: _Choice | None = None) -> Found:
    """Infer where models, samples and answers are; the keys that the user has given stay.

    ``choice`` settles the layout of some tables, to complete one of the readings in a question.

    Raises:
        LayoutError: only the user can settle the layout.
        DataError: no layout fits.
    """
    files, settings = given.copy(), hints.parts[0]
    for table in files.tables:
        if not table.rows and not table.is_file:
            files.failed.setdefault(table.place, DataError(f"{table.path} has no answers"))
        elif has_boxes(table):  # Their edges would pass for the scores of classes.
            files.failed[table.place] = not_for_boxes(table.path)
    tables = [table for table in files.tables if table.place not in files.failed]
    if not tables:
        raise next(iter(files.failed.values()))
    _check_true_column(files, tables, hints)
    _check_named_columns([*tables, *filter(None, [files.truth])], hints)
    for table in [*tables]:
        if table.is_file and (reason := reason_to_leave_out(table, files)):
            files.leave_out(table.path, reason)
            tables = [one for one in tables if one is not table]
    if not tables:
        raise DataError(f"{files.warnings[-1]}; save the outputs of models")
    groups = _groups(tables, files, hints, choice)
    files.warnings += filter(None, (group.layout.warning for group in groups))
    if tables[0].is_file:
        _sort_out_files(groups, files)
    _fail_those_with_several(groups, files)
    groups = [group for group in groups if group.tables]
    _add_failed(groups, files)
    schemas = [*_with_files(groups, files, hints)]
    schemas = [(group, _with_settings(settings, schema, files)) for group, schema in schemas]
    found = _with_samples(schemas, files, hints, is_decided=choice is not None)
    layouts = tuple(dict.fromkeys(group.layout.description for group in groups))
    parts = tuple(_with_missing(one, group, files, hints) for group, one in found)
    return Found(*select(parts, files.tables, files.failed), files, parts, layouts, find_truth)


def _with_settings(settings: Schema, schema: Schema, files: GivenFiles) -> Schema:
    labels = None if files.truth is None else files.place_of(files.truth.path)
    known = settings._replace(ignore=(*settings.ignore, *schema.ignore)).over(schema)
    # Beside a row for each class, the samples can be named by more columns than the user's one.
    known = known._replace(sample=schema.sample or settings.sample)
    return known.over(Schema(labels=labels, classes=files.classes))


def _check_true_column(files: GivenFiles, tables: Sequence[Table], hints: ReadRequest) -> None:
    """Check that a file of true labels has the column that the user names.

    Raises:
        DataError: it has not.
    """
    name, true = hints.label_col, files.truth
    if not name or true is None or hints.truth is False or fields_at(true, name, Schema()):
        return
    # The header of a file may show only later, by the column that names the samples.
    is_settled = true.has_names and name not in true.other_arrays and files.find_named_truth(hints)
    if is_settled or not any(fields_at(table, name, Schema()) for table in tables):
        raise no_true_column(true, name)


def _check_named_columns(tables: Sequence[Table], hints: ReadRequest) -> None:
    """Check that every column that the user names exists.

    Raises:
        DataError: a column does not exist.
    """
    for key, wanted in (
        ("sample", (hints.index_col,)),
        ("truth", (hints.label_col,)),
        ("usecols", hints.usecols),
        ("models_in", (hints.model_col,)),
    ):
        for name in filter(None, wanted):
            if not any(fields_at(table, name, Schema()) for table in tables):
                raise DataError(
                    f"{setting(key, name)}: no such column; the columns of {tables[0].path} are "
                    f"{', '.join(one.name for one in tables[0].columns[:20])}"
                )


def _groups(
    tables: Sequence[Table], files: GivenFiles, hints: ReadRequest, choice: _Choice | None
) -> list[_Group]:
    """Find the layout of each table.  One without any is left out, or becomes a failed model.

    Raises:
        DataError: half of the tables have no layout.
    """
    shared = SharedColumns(hints, (), len(tables), *_labels_in(files.truth), _equal_columns(tables))
    groups, failed = [], []
    for own in _with_same_columns(tables):
        try:
            groups.append(_Group(own, _layout_of(replace(shared, group=own), choice)))
        except DataError as error:
            failed += [(table, error) for table in own]
    for group in _legends(groups):
        groups.remove(group)
        failed += [(table, DataError("it has no scores")) for table in group.tables]
    _sort_out_failed(failed, [table for group in groups for table in group.tables], files, shared)
    return groups


def _with_same_columns(tables: Sequence[Table]) -> Iterable[list[Table]]:
    alike: dict[tuple[object, ...], list[Table]] = {}
    for table in tables:
        names = tuple((one.name, len(one.shape), one.is_nested) for one in table.columns)
        # Lone arrays have no names, so only their type tells scores from labels.
        is_float = len(names) == 1 and table.columns[0].cells.dtype.kind == "f"
        alike.setdefault((names, is_float), []).append(table)
    return alike.values()


def _layout_of(shared: SharedColumns, choice: _Choice | None) -> TableLayout:
    """Return the layout of the tables ``shared.group``, with the column that names the models."""
    if choice is not None and any(choice[0] is table for table in shared.group):
        layout = choice[1]
    else:
        layout = chosen_layout(shared)
    if shared.options.parts[0].model or layout.schemas[0].model:
        return layout
    return _with_model_column(layout, shared.group, shared.options, is_alone=shared.tables < 2)


def _legends(groups: Sequence[_Group]) -> list[_Group]:
    """Return the sheets that have only labels, in workbooks whose other sheets have scores."""
    scored = {
        one.path for group in groups if group.layout.schemas[0].scores for one in group.tables
    }
    return [
        group
        for group in groups
        if group.layout.schemas[0].role == "answer"
        and all(one.sheet and one.path in scored for one in group.tables)
    ]


def _sort_out_failed(
    failed: Sequence[tuple[Table, DataError]],
    read: Sequence[Table],
    files: GivenFiles,
    shared: SharedColumns,
) -> None:
    """Leave out the tables without a layout, unless they look like models, which then fail.

    Raises:
        DataError: half of the models have failed.
    """
    faults, left_out = [], []
    for table, fault in failed:
        if table.sheet and any(table.path == one.path for one in read):
            files.warnings.append(f"{table.path}: the sheet {table.sheet} is left out")
        elif read and files.in_folder and not _is_like(table, read):
            left_out.append((table, fault))  # A folder also has logs and settings.
        else:
            faults.append((table, fault))
            files.failed[table.place] = fault
    if faults and len(files.failed) >= len({table.place for table in read}):
        raise faults[0][1]
    for table, fault in left_out:
        files.leave_out(table.path, str(_own_fault(table, fault, shared)))
    files.failed |= {table.place: _own_fault(table, fault, shared) for table, fault in faults}


def _own_fault(table: Table, fault: DataError, shared: SharedColumns) -> DataError:
    """Return why one table has no layout; ``fault`` can be about another one with its columns."""
    if str(table.path) in str(fault):
        return fault
    try:
        _layout_of(replace(shared, group=[table]), None)
    except DataError as error:
        return error
    return DataError(f"{table.path} has the columns of other files, and no layout fits them all")


def _with_model_column(
    layout: TableLayout, tables: Sequence[Table], hints: ReadRequest, *, is_alone: bool
) -> TableLayout:
    """Add the column that names the models, if most of the first tables have one."""
    found: list[TableLayout | DataError] = []
    for table in tables[:3]:
        try:
            found.append(with_model_column(layout, table, hints, is_alone=is_alone))
        except DataError as error:
            found.append(error)
    layouts = [one for one in found if isinstance(one, TableLayout)]
    if 2 * len(layouts) <= len(found):
        raise next(one for one in found if isinstance(one, DataError))
    return usual(layouts)


def _labels_in(truth: Table | None) -> tuple[tuple[str, ...], int]:
    """Return ``(class names, number of classes)`` for a table of true labels.

    If the labels are numbers, such as ``3``, the tuple of class names is empty.
    """
    columns = [] if truth is None else [one.texts for one in truth.scalars.values()]
    texts = [values for values, codes in columns if 1 < len(values) < max(len(codes), 3)]
    labels = sorted({*map(str, next(iter(sorted(texts, key=lambda one: len(one))), ()))} - {""})
    return () if any(one[:1].isdigit() for one in labels) else tuple(labels), len(labels)


def _equal_columns(tables: Sequence[Table]) -> frozenset[str]:
    """Return the names of the non-constant columns that are identical in all tables.

    Such columns describe the samples, because the answers of different models would differ
    somewhere.  The result is empty if all columns are identical, or if there is only one table.
    """
    if len(tables) < 2:
        return frozenset()
    keys = [
        name
        for name, one in tables[0].scalars.items()
        if names_samples(name) and not is_unnamed(name)
    ]
    keys = [
        k
        for k in keys
        if all(k in t.scalars and len(t.scalars[k].coded.values) == t.rows for t in tables)
    ]
    columns = []
    for table in tables:
        rows = np.argsort(table.scalars[keys[0]].cells) if keys else np.arange(table.rows)
        rows = rows[:: max(1, len(rows) // 500)]
        columns.append(
            {
                one.name: one.cells[rows]
                for one in table.columns
                if one.shape[0] == table.rows and not one.is_nested
            }
        )
    first, *others = columns
    same = {
        name
        for name, cells in first.items()
        if all(name in one and np.array_equal(one[name], cells) for one in others)
        and (cells != cells[:1]).any()
    }
    return frozenset(same if len(same) < len(tables[0].columns) else ())


def _is_like(table: Table, others: Sequence[Table]) -> bool:
    """Return whether a table has the suffix of another, and its rows or one of its columns."""
    names = {one.name for one in table.columns if not is_unnamed(one.name)}
    return any(
        table.path.suffix == other.path.suffix
        and (table.rows == other.rows or not names or names & {one.name for one in other.columns})
        for other in others
    )


def _tried(group: _Group, table: Table) -> list[ModelAnswers]:
    """Return the models in one table."""
    return select(group.layout.schemas, [table]).models


def _single_models(
    groups: Sequence[_Group], files: GivenFiles
) -> dict[str, tuple[ModelAnswers, Table]]:
    """Return name of a file -> its model and table, for the files with one of each."""
    names = {id(own[0]): name for name, own in files.models.items() if len(own) == 1}
    found = {
        names[id(table)]: (_tried(group, table)[0], table)
        for group in groups
        if not group.has_models and len(files.models) > 1
        for table in group.tables
        if id(table) in names and table.place not in files.failed
    }
    return {name: one for name, one in found.items() if not one[0].fault}


def _sort_out_files(groups: Sequence[_Group], files: GivenFiles) -> None:
    """Take out of ``groups`` the files that are not models, such as true labels or a mean."""
    singles = _single_models(groups, files)
    reasons = (
        unlike_the_others({name: one for name, (one, _) in singles.items()})
        if files.in_folder
        else {}
    )
    scores = {name: one for name, (one, _) in singles.items() if one.role == "scores"}
    votes = {name: one for name, (one, _) in singles.items() if one.role == "answer"}
    has_scores = bool(scores) or any(g.has_models and g.layout.schemas[0].scores for g in groups)
    series = {series_of(name) for name in scores if re.search("[0-9]", name)}
    lengths = {one.rows for one in scores.values()}
    dropped = [singles[name][1] for name in reasons]
    for name, reason in reasons.items():
        files.leave_out(singles[name][1].path, reason)
    for name, one in votes.items():
        table = singles[name][1]
        is_alone = (
            any(len(g.tables) == 1 and g.tables[0] is table for g in groups) and len(votes) > 2
        )
        is_called = is_alone and {"labels", "truth", "gold"} & {*words_of(name).split()}
        is_odd = has_scores and len(votes) == 1 and series_of(name) not in series
        # The labels of another split cannot be the votes of a model.
        is_split = scores and one.samples is None and one.rows not in lengths
        if is_split and files.truth is not None and mentions_labels(name):
            files.left_out.append(table.place)
        elif is_odd and (files.truth is not None or _repeats_a_model(one, [*scores.values()])):
            files.leave_out(table.path, "it has only labels")
        elif (is_odd or is_called) and files.truth is None:
            files.truth, files.is_truth_sure = table, False
        else:
            continue
        dropped.append(table)
    for group in groups:
        group.tables = [table for table in group.tables if all(table is not one for one in dropped)]


def _fail_those_with_several(groups: Sequence[_Group], files: GivenFiles) -> None:
    """Keep a table from giving itself more votes than the others have."""
    singles = sum(len(group.tables) for group in groups if not group.has_models)
    for group in groups:
        are_scores = group.layout.width > 1 or group.layout.schemas[0].scores
        if group.has_models and singles > max(len(group.tables), 2):
            for table in group.tables:
                if not (are_scores and table.is_file) and (count := len(_tried(group, table))) > 1:
                    files.failed[table.place] = DataError(
                        f"{table.path} has {counted(count, 'model')}, but the others have one each"
                    )
            group.tables = [one for one in group.tables if one.place not in files.failed]


def _repeats_a_model(votes: ModelAnswers, others: Sequence[ModelAnswers]) -> bool:
    """Return whether votes are a copy, or nearly so, of the best classes of one of ``others``."""
    texts = thinned(np.array(texts_of(cast("Coded", votes.values))))
    labels = np.unique(texts, return_inverse=True)[1]
    answers = [argmax_of(some_rows(one.array)) for one in others if one.rows == votes.rows]
    return any((one == labels).mean() > SAME_LABELS for one in answers)


def _add_failed(groups: Sequence[_Group], files: GivenFiles) -> None:
    """Count the files that could not be read as models with the most common layout."""
    failed = {table.place: table for table in files.tables if table.place in files.failed}
    if failed:
        single = [group for group in groups if not group.has_models]
        if not single:
            raise next(iter(files.failed.values()))
        max(single, key=lambda group: len(group.tables)).tables += failed.values()


def _with_files(
    groups: Sequence[_Group], files: GivenFiles, hints: ReadRequest
) -> Iterator[tuple[_Group, Schema]]:
    """Yield the schemas of each group, with the patterns of its files and sheets.

    Raises:
        LayoutError: it is unclear whether the files are models, or parts of the same models.
    """
    if not groups[0].tables[0].is_file:
        yield from _with_places_of_objects(groups, files)
        return
    inner, model_of = _roles_of_files(groups, files, hints)
    for group in groups:
        keys = _keys_of_files(group, files, hints, inner, model_of)
        keys = keys._replace(sheet=_sheets(group, groups))
        for schema in group.layout.schemas:
            yield group, keys.over(schema)._replace(ignore=(*schema.ignore, *keys.ignore))


def _with_places_of_objects(
    groups: Sequence[_Group], files: GivenFiles
) -> Iterator[tuple[_Group, Schema]]:
    """Yield the schemas of tables from Python, where ``files`` has the names of the models."""
    for group in groups:
        if group.has_models and len(files.models) > 1:
            raise _several_in_each(group)
        own = tuple(table.place for table in group.tables) if len(groups) > 1 else ()
        yield from ((group, one._replace(files=own)) for one in group.layout.schemas)


def _roles_of_files(
    groups: Sequence[_Group], files: GivenFiles, hints: ReadRequest
) -> tuple[str, dict[int, str]]:
    """Decide whether files are models, or parts of one.

    Returns:
        What a file's stem stands for within a model, ``*`` or ``{class}``; and the name of the
        model by the ``id`` of each table, which is "" if all files are one model.
    """
    singles = _single_models(groups, files) if hints.models_in in (None, "folder") else {}
    inner, joined = "*", shards(singles)
    if len(singles) == len(files.models) and are_classes([one for one, _ in singles.values()]):
        inner = "{class}"
    elif hints.models_in == "folder":
        joined = dict.fromkeys(files.models, "")
    return inner, {
        id(table): joined.get(name, name) for name, own in files.models.items() for table in own
    }


def _keys_of_files(
    group: _Group, files: GivenFiles, hints: ReadRequest, inner: str, model_of: Mapping[int, str]
) -> Schema:
    """Return the keys that select a group's files; see :func:`_roles_of_files` for the last two."""
    tables, keys = group.tables, Schema()
    if group.layout.is_one_sample and _are_samples(tables, files, hints):
        inner = "{sample}"
    elif group.layout.is_one_sample:
        keys = Schema(width=tables[0].rows)
    called = [model_of[id(table)] for table in tables]
    if group.has_models and hints.models_in == "columns":
        called = [""] * len(tables)  # The columns alone name the models, so the files are parts.
    elif group.has_models and len({table.place for table in tables} - files.folders) > 1:
        _check_names_in_files(group, hints)
    elif (inner != "*" or "" in called) and tables[0].place not in files.folders:
        keys = keys._replace(name=files.root.absolute().name)  # All files are one model.
    paths, ignore = with_ignored(_patterns(group, called, files, inner), tables, files)
    return keys._replace(files=paths, ignore=ignore)


def _are_samples(tables: Sequence[Table], files: GivenFiles, hints: ReadRequest) -> bool:
    """Return whether files with a row for each class are the samples of a model, and not models.

    Raises:
        LayoutError: there are a few such files, which can be either.
    """
    if tables[0].place in files.folders or hints.models_in == "folder":
        return True
    if hints.models_in is not None or len(tables) == 1:
        return False
    if len(tables) >= _MANY_FILES:
        return True
    raise LayoutError(
        f"{tables[0].path} and the other files have a row for each class, but no samples; if each "
        f"file is one sample, add {setting('models_in', 'folder')}",
        tables[0],
        [
            Rival("if each file is a sample", models_in="folder"),
            Rival("if each file is a model", models_in="files"),
        ],
    )


def _check_names_in_files(group: _Group, hints: ReadRequest) -> None:
    """Check that files with several models each do not all have the same.

    Raises:
        LayoutError: they do, so these may be tags or questions, or the files may be parts.
    """
    names = {tuple(one.name for one in _tried(group, table)) for table in group.tables[:3]}
    if len(names) == 1 and len(names.pop()) > 1 and not hints.usecols:
        raise _several_in_each(group)


def _patterns(
    group: _Group, called: Sequence[str], files: GivenFiles, inner: str
) -> tuple[str, ...]:
    """Return the patterns of a group's files; ``called`` has the model of each table."""
    tables = group.tables
    is_alone = len(files.models) == 1 and inner == "*"
    if is_alone and not files.folders:
        patterns = [table.place for table in tables]
    elif is_alone and group.has_models:
        patterns = [f"*/*{table.path.suffix}" for table in tables]
    else:
        pairs = zip(tables, called, strict=True)
        patterns = [pattern_of(table, name, files, inner) for table, name in pairs]
    return tuple(dict.fromkeys(patterns))


def _several_in_each(group: _Group) -> LayoutError:
    """Return the question for files that all have several answers to each sample."""
    table = group.tables[0]
    names = [one.name for one in _tried(group, table)]
    alone = {name: Rival(f"if {name} has the votes", usecols=(name,)) for name in names}
    plain = [name for name in names if is_the_prediction(name) and names_a_prediction(name)][:1]
    return LayoutError(
        f"{table.path} has several answers for each sample, called {', '.join(names[:5])}, and so "
        "have the other files",
        table,
        [
            *map(alone.pop, plain),
            Rival("if they are tags", keys=Schema(kind="multilabel")),
            Rival("if the files are parts of one table", models_in="columns"),
            Rival("if each column of each file is a model", usecols=(*names,)),
            *[*alone.values()][:3],
        ],
    )


def _sheets(group: _Group, groups: Sequence[_Group]) -> tuple[str, ...]:
    """Return ``{model}`` if each sheet of a workbook is a model, and nothing if they are parts.

    Raises:
        DataError: the sheets have several models each, and it is unclear how to combine them.
    """
    path = group.tables[0].path
    sheets = [
        (each, table)
        for each in groups
        for table in each.tables
        if table.path == path and table.sheet
    ]
    if len(sheets) < 2:
        return ()
    models = [_tried(*sheet) for sheet in sheets]
    names = [{*sample_names(own[0], table)} for own, (_, table) in zip(models, sheets, strict=True)]
    are_same = all(one == names[0] for one in names) or answer_same_samples(
        [own[0] for own in models]
    )
    called = [
        tuple(one.name for one in own)
        for own, (each, _) in zip(models, sheets, strict=True)
        if each.has_models
    ]
    if not called:
        return ("{model}",) if are_same else ()
    if len({name for own in called for name in own}) == sum(map(len, called)):
        return () if group.has_models else ("{model}",)
    if are_same or len({*called}) > 1:
        raise DataError(
            f"{path} has models with the same name in several sheets; if these are different "
            "models, rename their columns, and if the sheets contain different samples, put all "
            "rows into one sheet"
        )
    return ()


def _with_samples(
    schemas: Sequence[tuple[_Group, Schema]],
    files: GivenFiles,
    hints: ReadRequest,
    *,
    is_decided: bool,
) -> list[tuple[_Group, Schema]]:
    """Add to each schema the columns that name the samples."""
    tried: dict[_Group, tuple[list[ModelAnswers], list[str]]] = {}
    for group, _ in schemas:
        own = [schema for each, schema in schemas if each is group]
        is_named = (
            own[0].sample or own[0].width or "{sample}" in "".join((*own[0].values, *own[0].files))
        )
        if group not in tried and not is_named:
            tables = [table for table in group.tables if table.place not in files.failed]
            selected = select(own, tables)
            used = {**selected.columns, **dict.fromkeys(filter(None, [hints.label_col]), "truth")}
            tried[group] = selected.models, key_columns(tables[0], used)
    samples = {}
    for group, (models, names) in tried.items():
        others = [
            possible_samples(own[0], keys)
            for each, (own, keys) in tried.items()
            if each is not group and not own[0].fault
        ]
        try:
            samples[group] = sample_columns(models, names, others)
        except DataError:
            if not is_decided and most(
                each is group for each, (own, _) in tried.items() for _ in own
            ):
                raise
    found = [(group, one._replace(sample=samples.get(group, one.sample))) for group, one in schemas]
    # A pattern skips the columns of other keys anyway.
    return [
        (group, one._replace(ignore=tuple(path for path in one.ignore if path not in one.keys)))
        for group, one in found
    ]


def _with_missing(schema: Schema, group: _Group, files: GivenFiles, hints: ReadRequest) -> Schema:
    """Add the texts with which language models refuse to answer, and doubt possible labels."""
    if schema.role != "answer" or hints.named_answers or hints.kind == "texts":
        return schema
    said: set[str] = set()
    true = {
        text
        for one in (files.truth.scalars if files.truth else {}).values()
        for text in one.texts.values
    }
    for table in group.tables:
        own = {
            str(text)
            for path in schema.answer
            for one in fields_at(table, path, schema)
            for text in one.column.texts.values
        }
        true.update(*(table.scalars[name].texts.values for name in true_columns([*table.scalars])))
        said |= own
    refusals = sorted(text for text in said - true if is_sentence(text) and is_refusal(text))
    blanks = sorted(said & POSSIBLE_LABELS) if group.tables[0].is_file else []
    for text in (*blanks, *refusals[:1]):
        remark = f"{text[:60]!r} counts as no answer"
        if text in true or not true:  # Else the true labels show that it is none of them.
            remark = Doubt(f"{remark}; if it is a label, name all with {setting('classes')}")
        files.warnings.append(remark)
    return schema._replace(missing=(*schema.missing, *refusals))
