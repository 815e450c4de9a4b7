"""The one reader: from files or objects in Python to the input of a vote.

Data goes down once.  Files and objects become tables; a schema, which the user gives or inference
proposes, selects each model's answers; these are aligned by name, and encoded as their kind needs.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from os import PathLike
from pathlib import Path

from numpy.typing import ArrayLike

from poqi_ensembles.errors import NoFilesError, extend_message
from poqi_ensembles.formats.csv import lines_in
from poqi_ensembles.formats.json import table_of_document
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.axes import with_doubt_about_models
from poqi_ensembles.guessing.contents import with_offers
from poqi_ensembles.guessing.entries import descriptions_among, table_of_entries, voters_called_true
from poqi_ensembles.guessing.label_studio import are_tasks
from poqi_ensembles.guessing.offers import Reader
from poqi_ensembles.guessing.tables import read_tables
from poqi_ensembles.kinds.assembly import no_vote_for
from poqi_ensembles.kinds.boxes.tables import has_boxes
from poqi_ensembles.kinds.classes.numbering import GivenClasses, class_names
from poqi_ensembles.kinds.label_fit import doubts_about_labels
from poqi_ensembles.kinds.masks.pixels import hold_pictures
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.pictures import GivenPictures
from poqi_ensembles.kinds.registry import ANSWER_KINDS
from poqi_ensembles.models.answers.tables import described, files_of, with_own_labels
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.result import AskedModels
from poqi_ensembles.reading.containers import ALL_MODELS, by_model, table_of_all, tables_of_models
from poqi_ensembles.reading.doubts import without_doubts
from poqi_ensembles.reading.file_names import doubts_about_names, files_named
from poqi_ensembles.reading.files import GivenFiles, files_in, options_for, root_of
from poqi_ensembles.reading.label_match import LabelSource
from poqi_ensembles.reading.request import ReadProgress, ReadRequest, unwatched
from poqi_ensembles.reading.schema import OF_LABELS, SCHEMA_FILE, GivenSchema, Schema, schemas_of
from poqi_runner.arrays import TooLargeError
from poqi_runner.errors import DataError, RequestError, setting

type Networks = (
    Iterable[ArrayLike | PathLike[str] | None]
    | Mapping[str, ArrayLike | PathLike[str]]
    | str
    | PathLike[str]
    | AskedModels
)
"""Answers of all models: a list or dict with those of each model or its file, a single array or
table for all models, the path of a file or folder, or the result of ``poqi.ask``."""


def paths_in(source: object, kind: str | None = None) -> tuple[Path, ...]:
    """Return the files or the folder that ``source`` names; none if it has the answers itself."""
    if isinstance(source, str | PathLike):
        return (Path(source),)
    if isinstance(source, AskedModels):
        return tuple(source.files.values())
    return files_named(source, are_masks=kind == "masks")


_NUMBERS = Schema(sample=("sample",), model=("model",), number=("number",))

_OWN_TABLES = {
    ("sample", "model", "number"): _NUMBERS,
    ("sample", "model", "number", "time", "request", "agreed_number"): _NUMBERS,
    ("sample", "model", "label", "time", "request", "agreed_label"): _NUMBERS._replace(
        number=(), answer=("label",)
    ),
}
"""Columns of a table that a cluster's history gives -> its schema."""


def python_request(
    schema: GivenSchema | None, keys: Mapping[str, object], classes: GivenClasses
) -> ReadRequest:
    """Build a request from the arguments of a function; ``keys`` are single keys of the schema.

    Raises:
        DataError: the schema, a key or the classes are invalid.
    """
    said = {key: value for key, value in keys.items() if value is not None}
    (settings,) = schemas_of(said, "the call") if said else (Schema(),)
    return ReadRequest(
        () if schema is None else schemas_of(schema), settings, classes=class_names(classes)
    )


def read(
    source: object, request: ReadRequest | None = None, progress: ReadProgress = unwatched
) -> LoadedAnswers:
    """Read the answers of all models.

    Args:
        source: a file or folder, a table, or a list or dict with the answers or the file of each
            model.
        request: what the user has said about them.
        progress: called with ``(files read, total files)``.

    Raises:
        DataError: the answers cannot be read, or the reading is in doubt.  If only the user can
            know how, the message lists the fields, and offers schemas.
    """
    request = request or ReadRequest()
    paths = paths_in(source, request.kind)
    fresh = _repeatable(source)

    def read_on_trial(files: Sequence[Path], schemas: tuple[Schema, ...]) -> LoadedAnswers:
        own = request._replace(schemas=schemas or request.schemas)
        return _read(files or fresh(), files or paths, own, unwatched, None)

    return _read(fresh(), paths, request, progress, read_on_trial)


def _repeatable(source: object) -> Callable[[], object]:
    """Return a function that gives ``source`` anew, although its iterators run only once."""
    if isinstance(source, Iterator):
        entries = [[*one] if isinstance(one, Iterator) else one for one in source]
        return partial(iter, entries)
    if isinstance(source, Mapping) and _has_iterators(source.values()):
        source = {k: [*one] if isinstance(one, Iterator) else one for k, one in source.items()}
    elif isinstance(source, list | tuple) and _has_iterators(source):
        source = [[*one] if isinstance(one, Iterator) else one for one in source]
    return lambda: source


def _has_iterators(entries: Iterable[object]) -> bool:
    return any(issubclass(kind, Iterator) for kind in {*map(type, entries)})


def _read(
    source: object,
    paths: Sequence[Path],
    request: ReadRequest,
    progress: ReadProgress,
    trial: Reader | None,
) -> LoadedAnswers:
    """Read ``source``, or its ``paths``; a stop has offers if there is a ``trial`` for them."""
    said = request.schemas[0].given.keys() if len(request.schemas) == 1 else frozenset[str]()
    if said and said <= OF_LABELS:  # The answers' own schema still counts.
        request = request._replace(schemas=(), settings=request.parts[0])
    if paths and isinstance(source, Mapping):
        request = request._replace(file_names=dict(zip(paths, map(str, source), strict=True)))
    if isinstance(source, AskedModels):
        source._protect_inputs()
        request = request._replace(classes=request.classes or source.classes)
    elif paths and not request.schemas and (beside := root_of(paths) / SCHEMA_FILE).is_file():
        request = request._replace(schemas=schemas_of(beside))
    if paths and len(names := request.parts[0].classes) == 1 and not request.classes:
        classes = lines_in(root_of(paths) / names[0], request.parts[0].dialect.encoding)
        request = request._replace(classes=tuple(classes))
    by_schema = (
        partial(_read_files, source, paths, request, progress, trial)
        if paths
        else _offering(trial, (), request)(partial(_read_objects, source, request))
    )
    if request.kind in ("boxes", "masks"):
        pictures = GivenPictures(source, paths, request, progress, by_schema)
        reading = ANSWER_KINDS[request.kind].read(pictures)
    else:
        reading = by_schema()
        if not paths and not request.parts[0].role:
            reading = with_doubt_about_models(reading, request, lambda: source)
    warnings = (*reading.answers.warnings, *doubts_about_labels(reading))
    warnings = without_doubts(warnings, request.parts[0], reading.answers.guess, request.is_vote)
    reading = replace(reading, answers=reading.answers._replace(warnings=warnings))
    return _with_inputs(reading, source.inputs) if isinstance(source, AskedModels) else reading


def _with_inputs(reading: LoadedAnswers, inputs: InputSet) -> LoadedAnswers:
    """Add the inputs of asked models, from which the true labels in their outputs are copied."""
    match = reading.label_match
    if match is not None and match.source is LabelSource.OUTPUTS:
        match = match._replace(
            source=LabelSource.SUBFOLDERS if inputs.has_folder_truth else LabelSource.INPUTS,
            path=inputs.truth_file,
            columns=(inputs.truth_column,) if inputs.truth_column else (),
        )
    return replace(reading.with_label_match(match), previews=inputs)


def _read_files(
    source: object,
    paths: Sequence[Path],
    request: ReadRequest,
    progress: ReadProgress,
    trial: Reader | None,
) -> LoadedAnswers:
    """Read answers that are in files."""
    held = source.arrays if isinstance(source, AskedModels) else {}
    if isinstance(source, AskedModels) and held:
        files = files_of(source.files, held, source.inputs, request)
    else:
        with _offering(trial, paths, request):
            files = files_in(paths, request, progress)
    tables = [table for table in files.tables if table.columns]
    may_be_boxes = tables and not request.parts[0].role and request.kind != "masks"
    if may_be_boxes and 2 * sum(map(has_boxes, tables)) >= len(tables):
        with _offering(trial, paths, request, tables):
            return ANSWER_KINDS["boxes"].read(GivenPictures(source, paths, request, progress))
    request, versions = described(files, request, held)
    columns = {tuple(column.name for column in table.columns) for table in files.tables}
    own = _OWN_TABLES.get(columns.pop()) if len(columns) == 1 else None
    if own and not request.schemas and request.kind in (None, "numbers" if own.number else "votes"):
        request = request._replace(schemas=(own,))
        files.read_literally(None)
    if unread := {table.unread for table in files.tables} - {0}:
        # The first rows are enough only if all files have the same samples in the same order.
        if len({table.unread for table in files.tables}) == 1:
            with suppress(DataError):
                return read_tables(files, request, unread.pop())
        files = files_in(paths, request._replace(first=None), progress)
    with _offering(trial, paths, request, files.tables):
        reading = read_tables(files, request)
    return replace(with_own_labels(reading, files), versions=versions)


@contextmanager
def _offering(
    trial: Reader | None, paths: Sequence[Path], request: ReadRequest, opened: Sequence[Table] = ()
) -> Iterator[None]:
    """Add the offers to the stop of a guess; ``opened`` has the tables that have been read."""
    try:
        yield
    except DataError as error:
        if trial is None or isinstance(error, RequestError | TooLargeError):
            raise
        if isinstance(error, NoFilesError) and request.kind is None and hold_pictures(paths):
            extend_message(error, f"; if these are masks, use {setting('kind', 'masks')}")
        if request.parts[0].role:
            raise
        raise with_offers(error, paths, request, opened, trial) from error.__cause__


def _read_objects(source: object, request: ReadRequest) -> LoadedAnswers:
    """Read answers that are in Python."""
    options = options_for(request.parts)
    table = table_of_all(source, request.parts[0], options)
    if table is None and are_tasks(source):
        table = table_of_document(Path(ALL_MODELS), source, options)._replace(given_names={})
    if table is not None:
        return _read_table(table, request)
    models, are_named = by_model(source)
    tables, failed = tables_of_models(
        models, options, has_batches=request.kind not in ("masks", "numbers")
    )
    files = GivenFiles(models={name: [table] for name, table in tables.items()}, failed=failed)
    files.warnings += [] if request.kind else doubts_about_names(source)
    files.open_named_truth(request, {table.rows for table in files.tables})
    if not are_named:
        reading = read_tables(files, request)
        return replace(reading, answers=reading.answers._replace(nodes=()))
    if request.parts[0].role:
        return read_tables(files, request)
    if (table := table_of_entries(tables, request)) is not None:
        return _read_table(table, request)
    is_open = request.kind in (None, "votes") and request.faults is None and not request.voters
    if is_open and (silent := descriptions_among(tables)):
        files.models = {name: own for name, own in files.models.items() if name not in silent}
        files.warnings.append(no_vote_for(silent))
    voters = {name: tables[name] for name in files.models}
    files.warnings += voters_called_true(voters, request)
    return read_tables(files, request)


def _read_table(table: Table, request: ReadRequest) -> LoadedAnswers:
    """Read one table from Python that has the answers of all models."""
    place = str(table.path)
    files = GivenFiles(models={place: [table._replace(place=place)]})
    files.open_named_truth(request, {table.rows})
    return read_tables(files, request)
