"""Read tables by the user's schema, or else by a guess."""

from poqi_ensembles.formats.cells import markers_among
from poqi_ensembles.guessing.result import guessed
from poqi_ensembles.kinds.assembly import Found, assembled
from poqi_ensembles.kinds.checks import check_size_of_tables
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.file_patterns import pattern_of, with_ignored
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.paths import with_counted_models
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema


def read_tables(files: GivenFiles, request: ReadRequest, unread: int = 0) -> LoadedAnswers:
    """Read tables by the user's schema, or by an inferred one.

    ``unread`` is the number of rows that were skipped at the end of every table.
    """
    files.read_literally(markers_among(request.named_answers))
    if request.needs_table and not (request.first or request.wanted or request.unwanted):
        check_size_of_tables(files.models.values())
    if request.parts[0].role:
        schemas = tuple(_with_files(part, files, request) for part in request.parts)
        return assembled(
            Found(*select(schemas, files.tables, files.failed), files, schemas, unread=unread),
            request,
        )

    return guessed(files, request, unread)


def _with_files(schema: Schema, files: GivenFiles, request: ReadRequest) -> Schema:
    """Fill into a user's schema what she has left to the folder: the files, and the true labels."""
    if not schema.model and request.model_col is not None:
        schema = schema._replace(model=(request.model_col,))
    if len(files.tables) == 1:
        schema = with_counted_models(schema, files.tables[0])
    if files.truth is not None:
        schema = schema._replace(labels=files.place_of(files.truth.path))
    if schema.files or not files.folders:
        return schema
    patterns = (
        pattern_of(table, name, files) for name, own in files.models.items() for table in own
    )
    return schema._replace(
        files=with_ignored(tuple(dict.fromkeys(patterns)), files.tables, files)[0]
    )
