"""The result of a guess: the answers by a proposed and checked schema, or else a question."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, product, starmap

from poqi_common.words import counted
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.axes import with_doubt_about_models
from poqi_ensembles.guessing.evidence import checked, question_about, scores_without_sum
from poqi_ensembles.guessing.guess import understood
from poqi_ensembles.guessing.label_studio import proposed_for_exports
from poqi_ensembles.guessing.layout import LayoutError, LayoutRival, TableLayout
from poqi_ensembles.guessing.named_truth import (
    check_records_for_task,
    has_other_task,
    propose_for_task,
)
from poqi_ensembles.guessing.plain import plain_schemas
from poqi_ensembles.guessing.predictions import prediction_passed_over, rivals_by_predictions
from poqi_ensembles.guessing.questions import as_question, asked
from poqi_ensembles.guessing.rivals import crowd_in, is_turned, other_fields
from poqi_ensembles.guessing.shared_names import different_names
from poqi_ensembles.guessing.statistics import kind_of_cells
from poqi_ensembles.guessing.truth import find_truth
from poqi_ensembles.guessing.voters import ranked_models
from poqi_ensembles.guessing.votes import have_votes
from poqi_ensembles.guessing.votes_in_ids import check_records_for_votes, votes_without_guess
from poqi_ensembles.kinds.assembly import Found, assembled
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.containers import value_column
from poqi_ensembles.reading.doubts import Rival, Topic, doubts_among
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    ColumnRole,
    is_model,
    names_samples,
    role_by_name,
    true_columns,
)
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
        DataError: no schema fits, or only the user can choose one.
    """
    if (export := proposed_for_exports(files, request)) is not None:
        # The fields of a known tool are documented, so no check is needed.
        return _with_guess(assembled(export, request))
    found = None
    try:
        check_records_for_task(files, request)
        check_records_for_votes(files, request)
        found, is_open = _inferred(files, request)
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
        question = as_question(error, files, request.kind)
        if found is None and not isinstance(question, RequestError | TooLargeError):
            question = _with_further_votes(question, files, request)
        if not isinstance(question, LayoutError):
            raise question from None
        if question.table.rows == 1 and len(question.table.columns) > _LONGEST_LINE:
            raise asked(str(question), question.table, files, {}) from None
        rivals, guess = [*question.rivals], found.schemas if found else ()
        if found and guess and not (rivals and question is error):
            rivals += other_fields(found)
        columns, keys = question.table.scalars, set[str]()
        if not any(part.model for part in guess) and (crowd := crowd_in(columns)):
            keys = crowd.bookkeeping(columns)
            rivals = [*rivals, *crowd.rivals(files)] if found else [*crowd.rivals(files), *rivals]
        offers = _offers(rivals, files, request, keys)
        raise asked(str(question), question.table, files, offers) from None
    return _with_guess(reading) if found.is_guess else reading


def _with_further_votes(error: DataError, files: GivenFiles, request: ReadRequest) -> DataError:
    """Turn a refusal into a question if a prediction, or a column called like ids, can vote."""
    doubt = votes_without_guess(files, request)
    if not doubt and (isinstance(error, LayoutError) or not _offers([], files, request, set())):
        return error
    table = next(table for table in files.tables if table.columns)
    if doubt is None:
        return LayoutError(str(error), table)
    if isinstance(error, LayoutError) and error.rivals:
        return LayoutError(str(error), error.table, [*doubt.rivals, *error.rivals])
    return LayoutError(f"{error}; {doubt}", table, doubt.rivals)


def _with_guess(reading: LoadedAnswers) -> LoadedAnswers:
    return replace(reading, answers=reading.answers._replace(guess=understood(reading)))


def _offers(
    rivals: Sequence[Rival], files: GivenFiles, request: ReadRequest, keys: set[str]
) -> dict[str, tuple[Schema, ...]]:
    """Complete each reading to schemas, and return those that work; none lets the ``keys`` vote.

    If all of them are in doubt, the columns that are called predictions are offered before them.
    """
    offers: dict[str, tuple[Schema, ...]] = {}
    doubted: dict[tuple[Schema, ...], tuple[bool, ...]] = {}
    spare = [one for one in rivals_by_predictions(files, request) if one not in rivals]
    # A list of numbers, such as an embedding, makes the guess look for scores.
    columns = [*files.tables[0].scalars.values()][:_MOST_COLUMNS]
    if request.kind is None and len(files.tables) == 1 and have_votes(columns, 3):
        spare.append(Rival("if the columns have votes", keys=Schema(kind="votes")))
    waiting = [*rivals[:_MOST_OFFERS], *spare]
    for rival in waiting:
        has_no_voter = not all(one.role for one in rival.schemas)
        if has_no_voter or (rival in spare and not all(map(any, doubted.values()))):
            continue
        own = request._replace(
            settings=rival.keys.over(request.settings),
            models_in=rival.models_in or request.models_in,
            usecols=rival.usecols or request.usecols,
            first=None,
        )
        with suppress(DataError):
            if schemas := tuple(one.over(own.parts[0]) for one in rival.schemas):
                found = Found(*select(schemas, files.tables, files.failed), files, schemas)
            else:
                choice = rival.choice if isinstance(rival, LayoutRival) else None
                found, _ = _inferred(files, own, choice)
            reading = assembled(found, own)
            # A key that was guessed for this reading must pass the same test as any other.
            doubts = different_names(found, reading) if not (schemas or own.parts[0].sample) else ()
            if better := next((one.schemas for doubt in doubts for one in doubt.rivals), None):
                found = Found(*select(better, files.tables, files.failed), files, better)
                reading = assembled(found, own)
            pairs = (product(one.sample, one.model) for one in reading.schemas)
            if "answer" in map(found.used.get, keys) or any(starmap(is_turned, chain(*pairs))):
                continue
            if has_other_task(found, request):
                continue
            if reading.truth is None and own.truth is None and not found.is_guess:
                with suppress(DataError):  # A schema ends the search for true labels too.
                    reading = assembled(found._replace(find_truth=find_truth), own)
            size = f"{counted(len(reading.sources), 'model')}, {counted(reading.samples, 'sample')}"
            if reading.schemas and reading.schemas not in offers.values():
                offers[f"{rival.caption}: {size}"] = reading.schemas
                doubt = scores_without_sum(found, reading, own)
                doubted[reading.schemas] = *_list_flaws(found, reading, request), bool(doubt)
                waiting += [one for one in (doubt.rivals if doubt else ()) if one not in waiting]
    return dict(sorted(offers.items(), key=lambda offer: doubted[offer[1]]))


def _list_flaws(found: Found, reading: LoadedAnswers, request: ReadRequest) -> tuple[bool, ...]:
    """Return which flaws an offer has, the worst first."""
    keys = (path for part in reading.schemas for path in part.sample)
    is_absurd = len(reading.sources) > max(10 * reading.samples, 20) or any(map(is_model, keys))
    columns = {name: one for table in found.files.tables for name, one in table.scalars.items()}
    voters = [name for name, key in found.used.items() if key == "answer" and name in columns]
    true = true_columns(voters)
    is_no_model = any(
        (name != request.label_col and (name in true or role_by_name(name) is ColumnRole.TRUTH))
        or (names_samples(name) and columns[name].is_distinct)
        for name in voters
    )
    mixes = len({kind_of_cells([columns[name]]) == "text" for name in voters[:_MOST_COLUMNS]}) > 1
    return is_absurd, is_no_model, mixes, prediction_passed_over(found, request) is not None


def _inferred(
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
        return _inferred(replace(files, failed=dict.fromkeys(rest, error) | files.failed), request)
    if own:
        own |= {model.name: [model] for model in found.models}
        for place in rest.keys() - own.keys():
            own[place] = [ModelAnswers(place, fault=f"{place} has several answers for each sample")]
        found = found._replace(models=[m for one in files.tables for m in own.get(one.place, ())])
    return found, len(own) <= len(rest)
