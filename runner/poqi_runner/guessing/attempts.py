"""Read tables without a schema: propose one, check what it reads, and else ask the user."""

from dataclasses import replace

from poqi_runner.errors import AmbiguousKindError, DataError
from poqi_runner.formats.coded import text_of
from poqi_runner.guessing.evidence import checked, with_result_checked
from poqi_runner.guessing.guess import understood
from poqi_runner.guessing.label_studio import proposed_for_exports
from poqi_runner.guessing.layout import Choice, Hints, LayoutError
from poqi_runner.guessing.plain import plain_schemas
from poqi_runner.guessing.proposal import ProposedSchemas, propose
from poqi_runner.guessing.questions import asked, asked_for_kind, with_way_forward
from poqi_runner.guessing.truth import find_truth
from poqi_runner.kinds.assembly import Found, assembled
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.answers import ModelAnswers
from poqi_runner.reading.containers import value_column
from poqi_runner.reading.fields import select
from poqi_runner.reading.files import GivenFiles
from poqi_runner.reading.request import ReadRequest


def guessed(files: GivenFiles, request: ReadRequest, unread: int = 0) -> LoadedAnswers:
    """Read tables by an inferred schema; ``unread`` rows were skipped at the end of each.

    Raises:
        DataError: no schema fits, or only the user can choose one.
    """
    if (export := proposed_for_exports(files, request)) is not None:
        return _exported(export, request)
    try:
        return _without_asking(files, request, unread)
    except LayoutError as question:
        raise asked(str(question), question.table, files) from None
    except AmbiguousKindError as question:
        raise asked_for_kind(question, files) from None
    except DataError as error:
        raise error if request.kind else with_way_forward(error, files) from None


def _exported(export: ProposedSchemas, request: ReadRequest) -> LoadedAnswers:
    """Read what a known tool has exported.  Its fields are documented, so no check is needed."""
    schemas, files, layouts = export
    found = Found(*select(schemas, files.tables), files, schemas, layouts, find_truth)
    reading = assembled(found, request)
    if len(found.models) == 1:
        path = files.tables[0].path
        reading = reading.with_warning(f"{path} has only one annotator, so nothing is voted on")
    return replace(reading, answers=reading.answers._replace(guess=understood(reading)))


def _without_asking(files: GivenFiles, request: ReadRequest, unread: int) -> LoadedAnswers:
    """Read by the likeliest layout; in a data frame, that is a model in each column."""
    try:
        return _inferred(files, request, unread)
    except LayoutError as question:
        table, layouts = question.table, question.layouts
        is_frame = not table.is_file and len(files.models) == 1
        if not (is_frame and layouts and layouts[0].models_in == "columns"):
            raise
        # The order of the columns must not choose between two groups of voters.
        if any(0 < len(layouts[0].voters) <= len(other.voters) for other in layouts[1:]):
            raise
    # By the convention of data frames each column is a variable, so the doubt is only a warning.
    others = " or ".join(layout.description for layout in layouts[1:])
    return _inferred(files, request, unread, Choice(table, layouts[0])).with_warning(
        f"each column is a model, but the table could also have {others}; if so, give a schema"
    )


def _inferred(
    files: GivenFiles, request: ReadRequest, unread: int = 0, choice: Choice | None = None
) -> LoadedAnswers:
    """Read tables by the schemas that inference proposes.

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
        return assembled(Found(models, {}, files), request)
    hints = Hints(
        next(iter(settings.sample), None),
        settings.truth,
        request.usecols,
        request.models_in or next(iter(settings.model), None),
        kind,
        tuple(map(text_of, request.classes or settings.classes)),
    )
    try:
        proposal = propose(replace(files, models=rest), settings, hints, choice)
    except DataError as error:
        if len(own) <= len(rest):
            raise
        # The few tables among the lists of most models cannot stop the vote.
        return _inferred(replace(files, failed=dict.fromkeys(rest, error) | files.failed), request)
    models, used = select(proposal.schemas, proposal.files.tables, proposal.files.failed)
    if own:
        own |= {model.name: [model] for model in models}
        for place in rest.keys() - own.keys():
            own[place] = [ModelAnswers(place, fault=f"{place} has several answers for each sample")]
        models = [model for table in files.tables for model in own.get(table.place, ())]
    found = Found(
        models, used, proposal.files, proposal.schemas, proposal.layouts, find_truth, unread
    )
    if len(own) > len(rest):
        reading = assembled(found, request)
    elif request.usecols:
        reading = with_result_checked(found, assembled(found, request), request)
    else:
        reading = checked(found, request)
    return replace(reading, answers=reading.answers._replace(guess=understood(reading)))
