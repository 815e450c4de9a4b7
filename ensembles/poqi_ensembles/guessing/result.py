"""The result of a guess: the answers by a proposed and checked schema, or else a question."""

from dataclasses import replace

from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.axes import with_doubt_about_models
from poqi_ensembles.guessing.evidence import checked, question_about
from poqi_ensembles.guessing.guess import understood
from poqi_ensembles.guessing.label_studio import proposed_for_exports
from poqi_ensembles.guessing.layout import CountsError, LayoutError, TableLayout
from poqi_ensembles.guessing.named_truth import (
    check_records_for_task,
    propose_for_task,
)
from poqi_ensembles.guessing.plain import plain_schemas
from poqi_ensembles.guessing.predictions import rivals_by_predictions
from poqi_ensembles.guessing.questions import QuestionError, as_question
from poqi_ensembles.guessing.rivals import crowd_in, other_fields
from poqi_ensembles.guessing.voters import ranked_models
from poqi_ensembles.guessing.votes import have_votes
from poqi_ensembles.guessing.votes_in_ids import check_records_for_votes, votes_without_guess
from poqi_ensembles.kinds.assembly import Found, assembled
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.containers import value_column
from poqi_ensembles.reading.doubts import Doubt, Rival, Topic, doubts_among
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.arrays import TooLargeError
from poqi_runner.errors import DataError, RequestError

_MOST_OFFERS = 8
"""Maximum number of readings that are tried for a question."""

_MOST_COLUMNS = 50
"""Maximum number of columns of a table that are examined for an offer."""

_LONGEST_LINE = 500
"""Number of fields in a single row above which a question offers no readings.

Each reading would take seconds to try, and have only one sample.
"""


def guessed(files: GivenFiles, request: ReadRequest, unread: int = 0) -> LoadedAnswers:
    """Read tables by an inferred schema; ``unread`` rows were skipped at the end of each.

    Raises:
        QuestionError: only the user can choose a schema.
        DataError: no schema fits.
    """
    if (export := proposed_for_exports(files, request)) is not None:
        # The fields of a known tool are documented, so no check is needed.
        return _with_guess(assembled(export, request))
    found, reading = None, None
    try:
        check_records_for_task(files, request)
        check_records_for_votes(files, request)
        found, is_open = inferred(files, request)
        found = found._replace(unread=unread if found.is_guess else 0)
        reading = checked(found, request) if is_open else assembled(found, request)
        first, *others = files.tables
        if first.is_file:  # The caller has the objects behind other tables.
            reading = with_doubt_about_models(reading, request, None if others else first.document)
        if not is_open and (doubt := ranked_models(found, reading)):
            reading = reading.with_warning(doubt)
        if found.is_guess and (doubts := doubts_among(reading.answers.warnings, Topic.GUESS)):
            raise question_about(max(doubts, key=lambda one: bool(one.rivals)), found)
    except DataError as error:
        stop = _as_stop(error, found, files, request)
        if isinstance(stop, QuestionError) and found and reading:
            stop.guess = found, reading
        raise stop from None
    return _with_guess(reading) if found.is_guess else reading


def _as_stop(
    error: DataError, found: Found | None, files: GivenFiles, request: ReadRequest
) -> DataError:
    """Turn the error of a guess into a question with all readings that may be right, if any."""
    if isinstance(error, CountsError):
        return QuestionError(str(error), error.table, (), files, request)
    stop, refusal = as_question(error, files, request.kind), None
    if found is None and not isinstance(stop, RequestError | TooLargeError):
        if doubt := votes_without_guess(files, request):
            stop = _with_further_votes(stop, doubt, files)
        elif not isinstance(stop, LayoutError) and _spare_rivals(files, request):
            table = next(table for table in files.tables if table.columns)
            stop, refusal = LayoutError(str(stop), table), stop
    if not isinstance(stop, LayoutError):
        return stop
    if stop.table.rows == 1 and len(stop.table.columns) > _LONGEST_LINE:
        return QuestionError(str(stop), stop.table, (), files, request, refusal=refusal)
    rivals, guess = [*stop.rivals], found.schemas if found else ()
    if found and guess and not (rivals and stop is error):
        rivals += other_fields(found)
    columns, keys = stop.table.scalars, set[str]()
    if not any(part.model for part in guess) and (crowd := crowd_in(columns)):
        keys = crowd.bookkeeping(columns)
        rivals = [*rivals, *crowd.rivals(files)] if found else [*crowd.rivals(files), *rivals]
    spare = [one for one in _spare_rivals(files, request) if one not in rivals]
    return QuestionError(
        str(stop), stop.table, rivals[:_MOST_OFFERS], files, request, spare, keys, refusal
    )


def _with_further_votes(error: DataError, doubt: Doubt, files: GivenFiles) -> LayoutError:
    """Add to a refusal the ``doubt`` that a column which is called like ids can vote."""
    if isinstance(error, LayoutError) and error.rivals:
        return LayoutError(str(error), error.table, [*doubt.rivals, *error.rivals])
    table = next(table for table in files.tables if table.columns)
    return LayoutError(f"{error}; {doubt}", table, doubt.rivals)


def _spare_rivals(files: GivenFiles, request: ReadRequest) -> list[Rival]:
    """Return the readings by the columns that are called predictions, or that look like votes."""
    spare = [*rivals_by_predictions(files, request)]
    # A list of numbers, such as an embedding, makes the guess look for scores.
    columns = [*files.tables[0].scalars.values()][:_MOST_COLUMNS]
    if request.kind is None and len(files.tables) == 1 and have_votes(columns, 3):
        spare.append(Rival("if the columns have votes", keys=Schema(kind="votes")))
    return spare


def _with_guess(reading: LoadedAnswers) -> LoadedAnswers:
    return replace(reading, answers=reading.answers._replace(guess=understood(reading)))


def inferred(
    files: GivenFiles, request: ReadRequest, choice: tuple[Table, TableLayout] | None = None
) -> tuple[Found, bool]:
    """Select the answers by inferred schemas; also return whether the guess needs a check.

    Raises:
        LayoutError: only the user can settle the layout.
    """
    settings, kind = request.parts[0], request.kind
    # One list or array for each model leaves nothing to infer but its kind.
    plain = [
        table
        for table in files.tables
        if (kind == "masks" or not table.is_file)
        and (len(files.models) > 1 or not table.given_names)
        and value_column(table)
    ]
    own = {
        table.place: select([settings._replace(sample=()).over(schema)], [table]).models
        for table, schema in zip(plain, plain_schemas(plain, kind), strict=True)
    }
    rest = {name: tables for name, tables in files.models.items() if tables[0].place not in own}
    if all(tables[0].place in files.failed for tables in rest.values()):
        own |= {
            place: [ModelAnswers(place, fault=str(error))] for place, error in files.failed.items()
        }
        models = [model for table in files.tables for model in own[table.place]]
        return Found(models, {}, files), False
    hints = request._replace(models_in=request.models_in or next(iter(settings.model), None))
    try:
        found = propose_for_task(replace(files, models=rest), hints, choice)
    except DataError as error:
        if len(own) <= len(rest):
            raise
        # The few tables among the lists of most models cannot stop the vote.
        return inferred(replace(files, failed=dict.fromkeys(rest, error) | files.failed), request)
    if own:
        own |= {model.name: [model] for model in found.models}
        for place in rest.keys() - own.keys():
            own[place] = [ModelAnswers(place, fault=f"{place} has several answers for each sample")]
        found = found._replace(models=[m for one in files.tables for m in own.get(one.place, ())])
    return found, len(own) <= len(rest)
