"""Read answers that come picture by picture, boxes and masks, from files or from objects."""

import re
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import cast

import numpy as np

from poqi_core.protocols.rules import most_faults
from poqi_runner.errors import DataError
from poqi_runner.formats.table import Table, TableOptions
from poqi_runner.kinds.boxes.detections import read_boxes
from poqi_runner.kinds.boxes.tables import (
    BoxColumns,
    BoxTables,
    box_columns,
    boxes_in_tables,
    reason_to_skip,
)
from poqi_runner.kinds.masks.pixels import (
    come_by_picture,
    mask_files,
    pictures_in,
    read_masks,
    true_masks,
)
from poqi_runner.kinds.outputs import LoadedAnswers, Source
from poqi_runner.kinds.pictures import matched_pictures, pictures_by_model
from poqi_runner.kinds.truth import TrueLabels
from poqi_runner.reading.answers import MatchedAnswers
from poqi_runner.reading.containers import table_of_model
from poqi_runner.reading.files import files_in
from poqi_runner.reading.models import choose_nodes
from poqi_runner.reading.names import true_columns
from poqi_runner.reading.request import ReadProgress, ReadRequest
from poqi_runner.reading.schema import FORMS, Schema
from poqi_runner.votes import NodeAnswers


def loaded_boxes(
    source: object, paths: Sequence[Path], request: ReadRequest, progress: ReadProgress
) -> LoadedAnswers:
    """Read the boxes in the files ``paths``, or if there are none in the objects of ``source``.

    Raises:
        DataError: half of the models are unusable.
    """
    tables: BoxTables | None
    if paths:
        (tables, truth), are_named = _boxes_in_files(paths, request, progress), True
        matched = _matched(tables.models, (), request)
    else:
        models, samples, are_named = pictures_by_model(source, *request.settings.sample[:1])
        tables, truth = _boxes_in_rows(models, request), None
        matched = _matched(tables.models if tables else models, samples, request)
    boxes = read_boxes(matched)._replace(truth=truth, is_part=request.first is not None)
    if tables is not None:
        boxes = boxes._replace(columns=tables.columns, warnings=tables.warnings + boxes.warnings)
    no_votes = np.empty((len(matched.nodes), 0, 0), np.int64)
    answers = NodeAnswers(no_votes, (*matched.nodes,) * are_named, (), (), boxes.warnings)
    return LoadedAnswers(answers, _sources(matched, paths, "boxes"), boxes=boxes)


def loaded_masks(
    source: object, paths: Sequence[Path], request: ReadRequest
) -> LoadedAnswers | None:
    """Read masks, and the true ones; return None if each model has one array for all its masks.

    Raises:
        DataError: half of the models are unusable, or the true masks do not fit.
    """
    true: Mapping[str, Path] | None = None
    models: Mapping[str, object]
    if paths:
        files, samples, are_named = mask_files(paths), cast("Sequence[Hashable]", ()), True
        for name in true_columns([*files]):
            true = files.pop(name)
        if isinstance(request.truth, Path):
            true = pictures_in(request.truth)
        names = [name for name in files if files[name] != true]
        names = names and choose_nodes(names, request.wanted, request.unwanted, paths[0])
        models = {name: files[name] for name in names}
    else:
        models, samples, are_named = pictures_by_model(source, *request.settings.sample[:1])
    if not come_by_picture(models):
        return None
    matched = _matched(models, samples, request)
    masks = read_masks(matched, request.classes)
    answers, truth = masks.answers._replace(nodes=(*models,) * are_named), None
    if true is not None and request.truth is not False:
        pixels, warnings = true_masks(true, masks)
        answers = answers._replace(warnings=(*answers.warnings, *warnings))
        truth = TrueLabels(paths[0], pixels.astype(np.int64, copy=False))
    return LoadedAnswers(answers, _sources(matched, paths, "masks"), truth=truth, masks=masks)


def _matched(
    models: Mapping[str, object], samples: Sequence[Hashable], request: ReadRequest
) -> MatchedAnswers:
    faults = most_faults(len(models)) if request.faults is None else request.faults
    given = () if isinstance(request.samples, Path) else request.samples
    return matched_pictures(models, faults, samples or given, request.first)


def _sources(matched: MatchedAnswers, paths: Sequence[Path], kind: str) -> tuple[Source, ...]:
    return tuple(Source(name, paths[0] if paths else Path(name), kind) for name in matched.nodes)


def _boxes_in_files(
    paths: Sequence[Path], request: ReadRequest, progress: ReadProgress
) -> tuple[BoxTables, Path | None]:
    """Read the boxes of the chosen models; also return the file of the true ones, if there is one.

    Raises:
        DataError: the files have no boxes, or those of only one model.
    """
    named = _named_columns(request.parts)
    # With a path for the values, the other fields would not be read, and some are still inferred.
    settings, *schemas = (
        one._replace(box=(), answer=(), scores=()) for one in (request.settings, *request.schemas)
    )
    whole = request._replace(settings=settings, schemas=(*schemas,), first=None)
    files = files_in(paths, whole, progress)
    models: dict[str, Sequence[Table] | DataError] = {}
    for name, tables in files.models.items():
        if error := files.failed.get(tables[0].place):
            models[name] = () if _is_empty(tables[0].path) else error
        elif reason := reason_to_skip(tables[0]):
            files.leave_out(tables[0].path, reason)
        else:
            models[name] = tables
    chosen = choose_nodes([*models], request.wanted, request.unwanted, paths[0])
    if len(chosen) < 2:
        raise DataError(
            f"{paths[0]} contains the boxes of only one model; name a file for each model"
        )
    found = boxes_in_tables({name: models[name] for name in chosen}, _form(request), named)
    true = None if files.truth is None else files.truth.path
    return found._replace(warnings=(*files.warnings, *found.warnings)), true


def _boxes_in_rows(models: Mapping[str, object], request: ReadRequest) -> BoxTables | None:
    """Read data frames or lists with a row for each box; return None for other answers."""
    named = _named_columns(request.parts)
    tables: dict[str, Sequence[Table] | DataError] = {}
    with_boxes = 0
    for name, given in models.items():
        is_records = isinstance(given, list) and all(isinstance(one, Mapping) for one in given)
        try:
            if not is_records and not hasattr(type(given), "columns"):
                raise DataError(f"{name} does not have a row for each box")
            is_empty = isinstance(given, list) and not given
            own = [] if is_empty else [table_of_model(name, given, TableOptions())]
        except DataError as error:
            tables[name] = error
        else:
            tables[name] = own
            with_boxes += any(box_columns(table, named) for table in own)
    found_nothing = sum(own == [] for own in tables.values())
    if 2 * with_boxes <= len(models) - found_nothing:
        return None
    return boxes_in_tables(tables, _form(request), named)


def _form(request: ReadRequest) -> str | None:
    return next(
        (one.kind for one in (request.settings, *request.schemas) if one.kind in FORMS), None
    )


def _named_columns(schemas: Sequence[Schema]) -> BoxColumns:
    """Return the columns of boxes that the user names.

    Raises:
        DataError: the schemas say something that does not apply to boxes.
    """
    schema, *others = schemas
    single = (schema.sample, schema.answer, schema.scores)
    if others or schema.model or schema.extract or max(map(len, single)) > 1:
        raise DataError(
            "a schema of boxes has one part, at most one path each for sample, answer and scores, "
            "and neither model nor extract; each model needs a file of its own"
        )
    picture, label, score = map("".join, single)
    return BoxColumns(picture, label, schema.box, score or None)


def _is_empty(path: Path) -> bool:
    """Return whether a file is an empty list or only a header: its detector has found nothing."""
    with suppress(OSError), path.open("rb") as stream:
        return re.fullmatch(rb'\s*(\[\s*\]|[\w,;"\t ]+)\s*', stream.read(500)) is not None
    return False
