"""Find each detector's tables of boxes, and the columns that the user names."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.kinds.boxes.tables import (
    BoxColumns,
    BoxTables,
    box_columns,
    boxes_in_tables,
    reason_to_skip,
)
from poqi_ensembles.reading.containers import table_of_model
from poqi_ensembles.reading.files import files_in
from poqi_ensembles.reading.models import choose_nodes
from poqi_ensembles.reading.request import ReadProgress, ReadRequest
from poqi_ensembles.reading.schema import FORMS, Schema
from poqi_runner.errors import DataError


def boxes_in_files(
    paths: Sequence[Path], request: ReadRequest, progress: ReadProgress
) -> tuple[BoxTables, Path | None]:
    """Read the boxes of the chosen models; also return the file of the true ones, if there is one.

    Raises:
        DataError: the files have no boxes, or those of only one model.
    """
    named = _named_columns(request.parts)
    # With a path for the values, the other fields would not be read, and some are still inferred.
    settings, *schemas = (
        part._replace(box=(), answer=(), scores=()) for part in (request.settings, *request.schemas)
    )
    whole = request._replace(settings=settings, schemas=(*schemas,), first=None)
    files = files_in(paths, whole, progress)
    models: dict[str, Sequence[Table] | DataError] = {}
    for stem, tables in files.models.items():
        name = request.file_names.get(tables[0].path, stem)
        if error := files.failed.get(tables[0].place):
            models[name] = () if _is_empty(tables[0].path) else error
        elif reason := reason_to_skip(tables[0]):
            files.leave_out(tables[0].path, reason)
        else:
            models[name] = tables
    chosen, warnings = choose_nodes(
        [*models], request.wanted, request.unwanted, paths[0], unused=files.unused
    )
    if len(chosen) < 2:
        raise DataError(
            f"{paths[0]} contains the boxes of only one model; name a file for each model"
        )
    boxes = boxes_in_tables({name: models[name] for name in chosen}, _form(request), named)
    true = None if files.truth is None else files.truth.path
    warnings += files.doubts_about_spare_labels()
    return boxes._replace(warnings=(*files.warnings, *warnings, *boxes.warnings)), true


def boxes_in_rows(models: Mapping[str, object], request: ReadRequest) -> BoxTables | None:
    """Read data frames or lists with a row for each box; return None for other answers."""
    named = _named_columns(request.parts)
    tables: dict[str, Sequence[Table] | DataError] = {}
    with_boxes = 0
    for name, answers in models.items():
        is_records = isinstance(answers, list) and all(isinstance(row, Mapping) for row in answers)
        try:
            if not is_records and not hasattr(type(answers), "columns"):
                raise DataError(f"{name} does not have a row for each box")
            is_empty = isinstance(answers, list) and not answers
            own = [] if is_empty else [table_of_model(name, answers, TableOptions())]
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
        (part.kind for part in (request.settings, *request.schemas) if part.kind in FORMS), None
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
