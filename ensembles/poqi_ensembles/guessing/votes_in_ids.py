"""Find votes in a column that is called like ids, as in timm's ``filename,index,prob``.

Ids are the same for all models.  Votes repeat, and differ between the models.  So do the folds of
several splits and the rows within them, but these are dealt out evenly, and two splits hardly
agree.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

import numpy as np

from poqi_ensembles.formats.cells import as_numbers
from poqi_ensembles.formats.coded import Coded, are_distinct, objects_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Table, some_rows
from poqi_ensembles.guessing.keyed_records import select_record_field
from poqi_ensembles.guessing.layout import LayoutError
from poqi_ensembles.guessing.proposal import propose
from poqi_ensembles.guessing.repeated_votes import group_copies, list_voters, repeats_votes
from poqi_ensembles.guessing.statistics import constant_sum, kind_of_cells, pooled_votes
from poqi_ensembles.guessing.unanimous import has_confidence
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import kappa
from poqi_ensembles.reading.answers import ModelAnswers, most, usual
from poqi_ensembles.reading.column_copies import find_differing
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    ANSWERS,
    PLAIN_IDS,
    ColumnRole,
    names_classes_or_steps,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError

_MOST_COLUMNS, _MOST_MODELS, _ROWS = 10, 7, 20_000
"""Maximum numbers of columns, models and leading rows that are examined."""

_FEW_CLASSES = 7
"""Number of classes up to which a model's votes can be spread evenly by chance."""

_WEAK = 0.5
"""Kappa that the row numbers of two splits into folds do not reach, even in sorted rows."""


def votes_beside_guess(found: Found, table: Table, request: ReadRequest) -> Doubt | None:
    """Doubt a guess that leaves such a column unused."""
    models = sorted((one for one in found.models if not one.fault), key=lambda one: -one.rows)
    models, paths = models[:_MOST_MODELS], " ".join(found.schemas[0].values)
    if len(models) < 2 or models[0].role not in ("answer", "scores"):
        return None
    if models[0].role == "scores" and most(map(_adds_up, models)):
        return None
    is_lone_score = models[0].role == "scores" and models[0].array.shape[1:] in ((), (1,))
    for name in _list_candidates(table, request):
        voters = [] if found.used.get(name) else list_voters(models, path_of(name))
        if not _can_be_votes(voters):
            continue
        pairs = ((one.field(path_of(name)), one) for one in models)
        if most(cells is not None and repeats_votes(cells, one) for cells, one in pairs):
            continue
        differing = find_differing(voters, path_of(name))
        agreed = kappa(*pooled_votes([group[0] for group in group_copies(voters)]))
        are_folds = agreed < _WEAK and all(map(_is_dealt_evenly, voters))
        # The votes of weak models for a few balanced classes look like that too.
        if are_folds and not (is_lone_score and _can_be_confidence(models[0], voters[0])):
            continue
        if words_of(name) in PLAIN_IDS:
            # A lone score is a weak guess, and a thousand classes need not repeat often.
            signs = (agreed, is_lone_score, _are_few(voters))
            is_likely = bool(differing) and sum(map(bool, signs)) > 1
        else:  # The number of a fold or a patient can differ in a model or two.
            is_called = ANSWERS.search(words_of(paths))
            is_likely = agreed > 0 and not is_called and 2 * len(differing) >= len(voters)
        if is_likely:
            doubt = _object_to(name)
            is_unsure = are_folds and not has_confidence(table.scalars[name], models, request)
            guess = [Rival("as guessed", found.schemas)] if is_unsure else []
            return Doubt(doubt, [*guess, *doubt.rivals])
    return None


def votes_without_guess(files: GivenFiles, request: ReadRequest) -> Doubt | None:
    """Offer such a column for tables in which the guess has found no answers."""
    tables = [table for table in files.tables if table.columns]
    if not tables or request.usecols or request.kind not in (None, "votes"):
        return None
    doubts = (_try_as_votes(name, files, request) for name in _list_candidates(tables[0], request))
    return next(filter(None, doubts), None)


def _list_candidates(table: Table, request: ReadRequest) -> Iterator[str]:
    """Yield the columns that are called like ids, although their values repeat."""
    said = (*request.parts[0].keys, request.models_in)
    names = [name for name in table.scalars if role_by_name(name) is ColumnRole.SAMPLE]
    for name in names[:_MOST_COLUMNS]:
        column = table.scalars[name]
        if is_unnamed(name) or path_of(name) in said or column.is_distinct:
            continue
        if kind_of_cells([column]) not in ("fraction", "nothing"):
            yield name


def _try_as_votes(name: str, files: GivenFiles, request: ReadRequest) -> Doubt | None:
    """Let a column vote, and offer that if the models then agree."""
    settings = request.settings._replace(kind="votes")
    with suppress(DataError):
        found = propose(files, request._replace(settings=settings, usecols=(name,)))
        if not names_classes_or_steps(name) and _vote_alike(found.models):
            return _object_to(name)
    return None


def check_records_for_votes(files: GivenFiles, request: ReadRequest) -> None:
    """Check that no such field of records has votes; ``id`` can also be a class, with fractions.

    Raises:
        LayoutError: one has.
    """
    for name in PLAIN_IDS if request.kind in (None, "votes") and not request.usecols else ():
        found = select_record_field(name, files, request)
        if not found or found.schemas[0].role != "answer" or not _vote_alike(found.models):
            continue
        # Models that are sure and right give the class "id" the scores 0 and 1.
        is_class = name == "id" and len(np.unique(found.models[0].array)) <= 2
        if not (is_class and kappa(*pooled_votes(found.models)) == 1):
            doubt, table = _object_to(name, found.schemas), files.tables[0]
            raise LayoutError(doubt, table, doubt.rivals)


def _vote_alike(models: Sequence[ModelAnswers]) -> bool:
    """Return whether models have few, repeated votes, on which they agree beyond chance."""
    voters = [one for one in models if not one.fault][:_MOST_MODELS]
    return len(voters) > 1 and _are_few(voters) and kappa(*pooled_votes(voters)) > 0


def _adds_up(model: ModelAnswers) -> bool:
    return model.array.ndim == 2 and bool(constant_sum(some_rows(model.array)))


def _can_be_confidence(model: ModelAnswers, voter: ModelAnswers) -> bool:
    """Return whether a lone score can be that of the best of a few classes: 1/K or more."""
    classes = len(np.unique(voter.array))
    is_too_low = (model.array >= 0) & (model.array < 1 / (classes + 2))
    return bool(classes <= _FEW_CLASSES and is_too_low.mean() < 0.02)


def _is_dealt_evenly(voter: ModelAnswers) -> bool:
    """Return whether most values are equally frequent, as folds and the rows within them are."""
    counts = np.unique(voter.array, return_counts=True)[1]
    # The counts of a weak model's votes vary about as much as chance lets them, by their mean.
    are_close = 4 * counts.var() < counts.mean() or most(counts == usual(counts.tolist()))
    return bool(counts.mean() >= 2 and are_close)


def _can_be_votes(voters: Sequence[ModelAnswers]) -> bool:
    columns = [one.values for one in voters if isinstance(one.values, Coded)]
    return len(columns) > 1 and most(
        not (are_distinct(one.codes) or _counts_up(one)) for one in columns
    )


def _are_few(voters: Sequence[ModelAnswers]) -> bool:
    return most(2 * len(np.unique(one.array)) <= one.rows for one in voters)


def _counts_up(cells: Coded) -> bool:
    """Return whether cells number the batches, or the rows within each; or never change."""
    numbers = as_numbers(objects_of(cells.values))[cells.codes[:_ROWS]]
    steps = np.diff(numbers)
    starts_again = numbers[1:] == numbers[0]
    # A rare class among zeros starts again after each step too.
    are_rows = (starts_again | (steps == 1)).all() and np.count_nonzero(steps == 0) < 2
    return bool(are_rows or np.isin(steps, (0, 1)).all() or len(cells.used) == 1)


def _object_to(name: str, schemas: tuple[Schema, ...] = ()) -> Doubt:
    rival = Rival(f"if {name} has the votes", schemas, keys=Schema(kind="votes"), usecols=(name,))
    doubt = f"{name} is called like ids, but its values repeat, as the classes of votes do"
    return Doubt(doubt, [rival])
