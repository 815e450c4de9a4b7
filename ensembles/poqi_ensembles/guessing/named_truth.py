"""Guess a schema if the models have a column of the name that the user gives for the true labels.

If all models share that column, it is a copy of the true labels.  So it is if half of them do, and
a field that is called like their answers predicts it: the other copies are outdated.  Otherwise it
may have their answers to the task that the user has named, and no other task may take its place.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np

from poqi_common.words import first_of
from poqi_ensembles.formats.cells import as_numbers
from poqi_ensembles.formats.coded import Coded, objects_of
from poqi_ensembles.formats.table import Column, Table, some_rows
from poqi_ensembles.guessing.keyed_records import select_record_field
from poqi_ensembles.guessing.layout import LayoutError, TableLayout, paths_of
from poqi_ensembles.guessing.proposal import propose
from poqi_ensembles.guessing.repeated_votes import (
    is_copied,
    list_voters,
    predict_column,
    repeats_votes,
)
from poqi_ensembles.guessing.statistics import argmax_of, constant_sum, kind_of_cells, pooled_votes
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import kappa
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.column_copies import find_differing
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.fields import place_in
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    KINDS_OF_NUMBERS,
    SCORES,
    ColumnRole,
    has_answers,
    is_prediction,
    is_the_prediction,
    is_variant,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.paths import fields_at, path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import ROLES, Schema
from poqi_ensembles.reading.spelling import classes_of_labels
from poqi_runner.errors import DataError


def propose_for_task(
    files: GivenFiles, hints: ReadRequest, choice: tuple[Table, TableLayout] | None
) -> Found:
    """Propose schemas, as :func:`.propose` does, whose answers are about the named true column.

    Raises:
        DataError: no layout fits, or only the user can settle it.
    """
    if (column := _find_namesake(files, hints)) is None:
        return propose(files, hints, choice)
    try:
        guess = _propose_any(files, hints, choice)
    except DataError:
        own = None if hints.usecols else _propose_column(column, files, hints)
        if own is None or not _differs(own, column, hints):
            raise
        return _settle(column, own, None, files, hints)
    if hints.usecols or not _passes_over(guess, column):
        return guess
    own = _propose_column(column, files, hints)
    # The guess knows better which rows are one sample, unless it has not found the models.
    is_compared = sum(one.field(path_of(column.name)) is not None for one in guess.models) > 1
    is_compared = is_compared and (own is None or own.schemas[0].model == guess.schemas[0].model)
    compared = guess if is_compared else own
    rivals = [Rival(f"if {column.name} has the answers", own.schemas)] if own else []
    if compared is None or not _differs(compared, column, hints):
        if variants := [*filter(is_variant, _list_answer_fields(guess))]:
            doubt = f"{variants[0]} would vote, since all models have the same {column.name}"
            guess.files.warnings.append(Doubt(doubt, rivals))
        return guess
    if _is_outdated_copy(guess, column, hints):
        doubt = f"the models' own {column.name} differs between them, and would not vote"
        guess.files.warnings.append(Doubt(doubt, [Rival("as guessed", guess.schemas), *rivals]))
        return guess
    return _settle(column, own, guess, files, hints)


def is_rival_task(rival: Rival, found: Found, request: ReadRequest) -> bool:
    """Return whether a rival takes another true column's namesake in place of the named one's."""
    if request.label_col is None or found.schemas[0].values != (path_of(request.label_col),):
        return False
    paths = {*paths_of(*rival.usecols), *(path for one in rival.schemas for path in one.values)}
    others = _list_true_columns(found.files) - {request.label_col}
    return not paths.isdisjoint(paths_of(*others))


def has_other_task(found: Found, request: ReadRequest) -> bool:
    """Return whether a reading would compare the named true column with another task's answers."""
    column = _find_namesake(found.files, request)
    if column is None or request.usecols or not _passes_over(found, column):
        return False
    return _differs(found, column, request) and not _may_be_same_task(found, column, request)


def _get_name_apart(files: GivenFiles, request: ReadRequest) -> str | None:
    """Return the name of the true column, if the true labels are not beside the answers."""
    name, true = request.label_col, files.truth
    is_in_file = name is not None and true is not None and fields_at(true, name, Schema())
    return name if is_in_file or isinstance(request.truth, Sequence) else None


def check_records_for_task(files: GivenFiles, request: ReadRequest) -> None:
    """Check that the name of the true column is no field of records, which would be a class.

    Raises:
        LayoutError: it is, and differs between the models.
    """
    name = _get_name_apart(files, request)
    if (
        name is None
        or request.usecols
        or (found := select_record_field(name, files, request)) is None
    ):
        return
    if find_differing([*map(_with_values_as_field, found.models)], name):
        rival = Rival(f"if {name} has the answers", found.schemas)
        table = next(one for one in files.tables if one.columns)
        raise LayoutError(_describe_doubt(name), table, [rival])


def _find_namesake(files: GivenFiles, request: ReadRequest) -> Column | None:
    """Return a model's column that is called like the true one, if the true labels are apart."""
    if (name := _get_name_apart(files, request)) is None:
        return None
    tables = (table for table in files.tables if table.place not in files.failed)
    columns = (one for table in tables for one in table.columns)
    return next((one for one in columns if name in (one.name, path_of(one.name))), None)


def _propose_any(
    files: GivenFiles, hints: ReadRequest, choice: tuple[Table, TableLayout] | None
) -> Found:
    """Propose schemas; the answers are in the named column only if nothing else has them."""
    try:
        return propose(files, hints, choice)
    except DataError as error:
        if isinstance(error, LayoutError) and error.rivals:
            raise
    # Beside numbers, a name such as "target" would mark the true ones.
    named = (str(hints.label_col),) if hints.kind == "numbers" else ()
    return _propose_without_truth(files, hints._replace(usecols=hints.usecols or named), choice)


def _propose_without_truth(
    files: GivenFiles, hints: ReadRequest, choice: tuple[Table, TableLayout] | None = None
) -> Found:
    others = hints._replace(
        settings=hints.settings._replace(truth=None),
        schemas=tuple(schema._replace(truth=None) for schema in hints.schemas),
    )
    found = propose(files, others, choice)
    schemas = tuple(one._replace(truth=hints.label_col) for one in found.schemas)
    return found._replace(schemas=schemas)


def _propose_column(column: Column, files: GivenFiles, hints: ReadRequest) -> Found | None:
    """Propose the schemas in which the column has the answers; None if it cannot have them."""
    hints = hints._replace(usecols=(column.name,))
    as_votes = hints._replace(settings=hints.settings.over(Schema(kind="votes")))
    for own in (hints,) if hints.kind else (hints, as_votes):
        with suppress(DataError):
            return _propose_without_truth(files, own)
    return None


def _passes_over(found: Found, column: Column) -> bool:
    """Return whether some models have the column, but their answers are others."""
    path = path_of(column.name)
    tables = [t for t in found.files.tables if any(one.name == column.name for one in t.columns)]
    schemas = [one for one in found.schemas if any(place_in(one, t) is not None for t in tables)]
    if all((path,) in (one.values, one.answer) for one in schemas):
        return False
    columns = [(cells, one) for one in found.models if (cells := one.field(path)) is not None]
    if _has_fractions(column):
        columns = [(_decide(cells), one) for cells, one in columns]
    return not columns or not all(repeats_votes(cells, one) for cells, one in columns)


def _has_fractions(column: Column) -> bool:
    return len(column.shape) == 1 and kind_of_cells([column]) == "fraction"


def _decide(scores: Coded) -> Coded:
    """Return the class that each score of the second of two classes gives."""
    return Coded.of(argmax_of(as_numbers(objects_of(scores.values))[scores.codes, np.newaxis]))


def _differs(found: Found, column: Column, request: ReadRequest) -> bool:
    """Return whether the column differs between the models, or a lone model has scores in it."""
    models, path = found.models, path_of(column.name)
    if len(models) == 1:
        return not _may_be_copy(column, request)
    if len(column.shape) > 1 and found.used.get(column.name):
        models = [*map(_with_values_as_field, models)]
    return bool(find_differing(models, path))


def _with_values_as_field(model: ModelAnswers) -> ModelAnswers:
    """Offer the answers as a field; the place and size of the greatest score stand for a row."""
    if model.fault or not model.array.size:
        return model
    if isinstance(model.values, Coded):
        cells = model.values
    else:
        rows = model.array.reshape(model.rows, -1)
        cells = Coded.of(np.asarray(rows.argmax(axis=1) + rows.max(axis=1)))
    return replace(model, field=lambda _: cells if cells.codes.ndim == 1 else None)


def _list_answer_fields(found: Found) -> list[str]:
    return [name for name, key in found.used.items() if key in ROLES]


def _list_true_columns(files: GivenFiles) -> set[str]:
    return {one.name for one in files.truth.columns} if files.truth else set()


def _may_be_copy(column: Column, request: ReadRequest) -> bool:
    """Return whether a column can have true labels; fractions are no classes."""
    return request.kind == "numbers" or not _has_fractions(column)


def _may_be_same_task(found: Found, column: Column, request: ReadRequest) -> bool:
    """Return whether the answers of a reading may be about the column, of which copies differ."""
    fields = _list_answer_fields(found)
    if column.name in fields:
        return False
    if not _list_true_columns(found.files).isdisjoint(fields):
        # The file of true labels can have another task, or the answers of an earlier model.
        path = path_of(column.name)
        return _looks_like_copy(found, column, request) and (
            _has_answers_by_name(found, column)
            or (
                is_copied(found.models, path) and predict_column(found.models, path, is_strict=True)
            )
        )
    if all(map(_is_called_output, fields)):
        return True
    if _may_be_copy(column, request) and most(_scores_classes(one, column) for one in found.models):
        return True
    differing = find_differing(found.models, path_of(column.name))
    return bool(differing) and most(one not in differing for one in found.models)


def _is_outdated_copy(found: Found, column: Column, request: ReadRequest) -> bool:
    """Return whether a column has true labels for sure, and the reading is of no other task."""
    return (
        column.name not in _list_answer_fields(found)
        and _has_main_answers(found, column)
        and is_copied(found.models, path_of(column.name))
        and _looks_like_copy(found, column, request)
    )


def _has_main_answers(found: Found, column: Column) -> bool:
    """Return whether a reading has scores or ``pred``, and not a variant like ``pred_ema``."""
    if found.schemas[0].role == "scores":
        is_task = not _list_true_columns(found.files).isdisjoint(_list_answer_fields(found))
        return not is_task or _has_answers_by_name(found, column)
    return all(is_the_prediction(name, column.name) for name in _list_answer_fields(found))


def _has_answers_by_name(found: Found, column: Column) -> bool:
    """Return whether a reading's fields are called like answers or classes, and not like a task."""
    fields = _list_answer_fields(found)
    return all(_is_called_output(name) or has_answers(name) for name in fields) or most(
        _scores_classes(one, column) for one in found.models
    )


def _looks_like_copy(found: Found, column: Column, request: ReadRequest) -> bool:
    """Return whether a reading's answers predict a column, in which the models agree better."""
    models, path = found.models, path_of(column.name)
    if not _may_be_copy(column, request):
        return False
    is_called = all(map(is_prediction, _list_answer_fields(found)))
    if request.kind in ("numbers", "texts", "multilabel"):
        return is_called or (_has_answers_by_name(found, column) and is_copied(models, path))
    if not (is_called or predict_column(models, path)):
        return False
    agreed = kappa(*pooled_votes(list_voters(models, path)))
    return agreed > kappa(*pooled_votes(models)) or is_copied(models, path)


def _scores_classes(model: ModelAnswers, column: Column) -> bool:
    """Return whether a model's scores add up, or are called like the labels in a column."""
    if model.role != "scores" or model.array.ndim != 2 or len(column.shape) > 1:
        return False
    labels, classes = [*map(str, column.texts.values)], [*map(str, model.classes)]
    return bool(constant_sum(some_rows(model.array)) or classes_of_labels(labels, classes))


def _is_called_output(name: str) -> bool:
    words = words_of(name)
    is_scores = SCORES.search(words) or KINDS_OF_NUMBERS.fullmatch(words)
    return bool(is_scores) or role_by_name(name) is ColumnRole.PREDICTION


def _settle(
    column: Column, own: Found | None, guess: Found | None, files: GivenFiles, hints: ReadRequest
) -> Found:
    """Return the reading ``own``, by the column, unless the answers may be in other fields.

    Raises:
        LayoutError: they may, as the column can be a copy of the true labels that has changed.
    """
    rivals = [Rival(f"if {column.name} has the answers", own.schemas)] if own else []
    if guess is not None and _may_be_same_task(guess, column, hints):
        fields = first_of(_list_answer_fields(guess), 3)
        is_likelier = _has_main_answers(guess, column) and _looks_like_copy(guess, column, hints)
        place = 0 if is_likelier else len(rivals)
        rivals.insert(place, Rival(f"if the answers are in {fields}", guess.schemas))
    elif own is not None:
        tasks = _list_true_columns(own.files)
        others = [name for name, key in own.used.items() if not key and name not in tasks]
        others = [name for name in others if role_by_name(name) is not ColumnRole.SAMPLE]
        if not (others and _may_be_copy(column, hints)):
            return own
        are_copies = is_copied(own.models, path_of(column.name))
        for name in filter(_is_called_output, others):
            is_likelier = are_copies and is_the_prediction(name, column.name)
            rival = Rival(f"if the answers are in {name}", usecols=(name,))
            rivals.insert(0 if is_likelier else len(rivals), rival)
    table = next(one for one in files.tables if column in one.columns)
    raise LayoutError(_describe_doubt(column.name), table, rivals)


def _describe_doubt(name: str) -> str:
    return (
        f"{name} names the true labels, but the models' own {name} differs between them, so it has "
        "their answers, or copies of the true labels that do not match"
    )
