"""Offer only what has been tried: each schema is followed, as the user would, before it is shown.

A *trial* reads the user's data once more from the start, so an offer cannot stop where it did not.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import chain, product, starmap
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.guessing.evidence import scores_without_sum
from poqi_ensembles.guessing.layout import LayoutRival
from poqi_ensembles.guessing.named_truth import has_other_task
from poqi_ensembles.guessing.predictions import prediction_passed_over
from poqi_ensembles.guessing.questions import QuestionError
from poqi_ensembles.guessing.result import inferred
from poqi_ensembles.guessing.rivals import is_turned
from poqi_ensembles.guessing.shared_names import different_names
from poqi_ensembles.guessing.statistics import kind_of_cells
from poqi_ensembles.guessing.truth import find_truth
from poqi_ensembles.kinds.assembly import Found, assembled
from poqi_ensembles.kinds.numbers.kind import LoadedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.file_advice import FilesRival
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    ColumnRole,
    is_model,
    names_samples,
    role_by_name,
    true_columns,
)
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema, as_keys, schemas_of
from poqi_runner.errors import DataError
from poqi_runner.votes import SparseVotes

type Reader = Callable[[Sequence[Path], tuple[Schema, ...]], LoadedAnswers]
"""Repeats the user's call with other files and other schemas; () keeps those of the call."""

_MOST_CELLS = 1_000_000
"""Number of cells that the trials of a question may read together, once there is an offer."""

_FEWEST_TRIALS = 3
"""Number of trials after which even a question without an offer can end."""

_COSTLY_COLUMNS = 8
"""Number of a table's columns that count for this.  Further ones are mostly scores, and quick."""

_MOST_COLUMNS = 50
"""Maximum number of voters whose cells are compared."""


class Offers(NamedTuple):
    """What has come of the readings of a question.

    Attributes:
        schemas: caption -> the schemas of each reading that has passed its trial, the best first.
        remarks: why the guess or a likelier reading is not among them, and what was not tried.
    """

    schemas: dict[str, tuple[Schema, ...]]
    remarks: list[str]


def tried(
    read: Reader, paths: Sequence[Path], schemas: tuple[Schema, ...], crashed: Sequence[str]
) -> LoadedAnswers:
    """Read as an offer says; the user expects no answers of the ``crashed`` models.

    Raises:
        DataError: the reading stops, or a voter that is not in a crowd lacks most answers.
    """
    reading = read(paths, schemas_of(as_keys(schemas)) if schemas else ())
    if reading.kind == "boxes" or _is_crowd(reading, counts := _count_answers(reading)):
        return reading
    excused = reading.find_models(crashed)
    for name, count in zip(reading.names, counts, strict=True):
        if 2 * count <= reading.samples and name not in excused:
            raise DataError(
                f"{name} would answer {count:,} of {counted(reading.samples, 'sample')}"
            )
    return reading


def _is_crowd(reading: LoadedAnswers, counts: Sequence[int]) -> bool:
    """Return whether the voters divide the work, even if they are too few for the vote of a crowd.

    Such voters are named inside the tables, most have gaps, and they overlap.
    """
    schema, *parts = reading.schemas or (Schema(),)
    are_inside = bool(schema.model or schema.answer[1:] or "{model}" in "".join(schema.values))
    samples = reading.samples
    is_divided = most(own < 0.9 * samples for own in counts) and sum(counts) > 1.5 * samples
    return reading.is_crowd or (are_inside and not parts and is_divided and len(counts) < samples)


def _count_answers(reading: LoadedAnswers) -> list[int]:
    """Count the samples that each voter has answered."""
    votes = reading.answers.votes
    if isinstance(votes, SparseVotes):
        return [*map(int, np.bincount(votes.model, minlength=votes.shape[0]))]
    is_given = ~np.isnan(reading.numbers) if isinstance(reading, LoadedNumbers) else votes >= 0
    return [*map(int, is_given.any(axis=(*range(2, is_given.ndim),)).sum(axis=1))]


def offers_for(
    question: QuestionError, read: Reader, paths: Sequence[Path] = (), *, has_offer: bool = False
) -> Offers:
    """Try the readings of a question on ``paths``; the spare ones only if all others have flaws.

    On large tables the trials end at the first offer, which can be a list of files (``has_offer``).
    """
    request, tables = question.request, question.files.tables
    cells = sum(one.rows * min(len(one.columns), _COSTLY_COLUMNS) for one in tables)
    affordable = _MOST_CELLS // max(cells, 1)
    waiting = [one for one in question.rivals if not isinstance(one, FilesRival)]
    waiting += question.spare
    passed: dict[str, tuple[Schema, ...]] = {}
    flaws: dict[tuple[Schema, ...], tuple[bool, ...]] = {}
    seen: set[tuple[Schema, ...]] = set()
    remarks: list[str] = []
    untried: list[str] = []
    for rival in waiting:
        if rival in question.spare and not all(map(any, flaws.values())):
            continue
        is_guess = rival.caption == "as guessed"  # The user must be able to confirm the guess.
        most_trials = affordable if passed or has_offer else max(affordable, _FEWEST_TRIALS)
        if len(seen) >= most_trials and (has_offer or not is_guess):
            untried.append(rival.caption)
            continue
        own = request._replace(
            settings=rival.keys.over(request.settings),
            models_in=rival.models_in or request.models_in,
            usecols=rival.usecols or request.usecols,
            first=None,
        )
        try:
            found, draft = (is_guess and question.guess) or _completed(rival, question.files, own)
        except DataError:
            continue
        if not draft.schemas or draft.schemas in seen or _is_senseless(found, question):
            continue
        seen.add(draft.schemas)
        doubt = scores_without_sum(found, draft, own)
        waiting += [one for one in (doubt.rivals if doubt else ()) if one not in waiting]
        try:
            reading = tried(read, paths, draft.schemas, request.crashed)
        except DataError as error:
            if is_guess or not passed:  # Its cause can name the option that it lacks.
                remarks.append(f"Tried in vain, {rival.caption}: {str(error).splitlines()[0]}")
            continue
        size = f"{counted(len(reading.sources), 'model')}, {counted(reading.samples, 'sample')}"
        passed[f"{rival.caption}: {size}"] = draft.schemas
        flaws[draft.schemas] = *_list_flaws(found, draft, request), bool(doubt)
    if untried:
        remarks.append(f"Not tried, as the tables are large: {'; '.join(untried)}.")
    return Offers(dict(sorted(passed.items(), key=lambda offer: flaws[offer[1]])), remarks)


def _completed(
    rival: Rival, files: GivenFiles, request: ReadRequest
) -> tuple[Found, LoadedAnswers]:
    """Read by a rival, to learn what its schemas leave open, such as the true labels.

    Raises:
        DataError: the rival does not fit the tables.
    """
    if not all(one.role for one in rival.schemas):
        raise DataError("no voter is left")
    if not (schemas := tuple(one.over(request.parts[0]) for one in rival.schemas)):
        choice = rival.choice if isinstance(rival, LayoutRival) else None
        found, _ = inferred(files, request, choice)
        reading = assembled(found, request)
        # A key that was guessed for this reading must pass the same test as any other.
        doubts = () if request.parts[0].sample else different_names(found, reading)
        schemas = next((one.schemas for doubt in doubts for one in doubt.rivals), ())
        if not schemas:
            return found, reading
    found = Found(*select(schemas, files.tables, files.failed), files, schemas)
    if request.truth is None:
        with suppress(DataError):  # A schema ends the search for true labels too.
            return found, assembled(found._replace(find_truth=find_truth), request)
    return found, assembled(found, request)


def _is_senseless(found: Found, question: QuestionError) -> bool:
    """Return whether keys would vote, items vote on workers, or the answers have another task."""
    pairs = (product(one.sample, one.model) for one in found.schemas)
    return (
        "answer" in map(found.used.get, question.keys)
        or any(starmap(is_turned, chain(*pairs)))
        or has_other_task(found, question.request)
    )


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
