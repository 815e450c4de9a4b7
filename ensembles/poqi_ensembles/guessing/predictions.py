"""The last check of every guess: ask before a column that is called a prediction goes unused."""

import re
from collections.abc import Iterator, Sequence

from poqi_common.words import first_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.ranks import find_ranks
from poqi_ensembles.guessing.repeated_votes import (
    SELDOM,
    are_mostly_copies,
    follows_from,
    is_copied,
    list_voters,
    predict_column,
)
from poqi_ensembles.guessing.statistics import kind_of_cells, pooled_votes
from poqi_ensembles.guessing.votes import cells_of, columns_that_vote
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import kappa
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.fields import place_in, select
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    ANSWERS,
    MEASURES,
    SCORES,
    ColumnRole,
    describes_answers,
    is_model,
    is_the_prediction,
    is_variant,
    names_a_prediction,
    names_answers,
    names_own_answers,
    role_by_name,
    says,
    true_columns,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import without_common_parts

_MOST_MODELS = 30
"""Maximum number of models whose answers are compared with a column."""

_TIME = re.compile(r"\d:\d\d|\d{4}[-/]\d\d[-/]\d\d|^\d{10,}$")
"""Pattern for a time of day, a date, or the seconds since 1970."""


def prediction_passed_over(found: Found, request: ReadRequest) -> Doubt | None:
    """Doubt a guess that neither uses nor repeats a column of predicted classes."""
    parts = [part for part in found.schemas if part.role in ("answer", "scores")]
    if not parts or (request.label_col and parts[0].answer == (path_of(request.label_col),)):
        return None
    also = _list_likelier_fields(found)
    if len(found.files.models) == 1 and not any(part.model for part in parts):
        # Beside the votes of models, columns such as label and label_name are the true labels.
        also = also if parts[0].role == "scores" else []
        names = _unused_side_by_side(found, also)
    else:
        names = [name for part in parts for name in _unused_in_part(part, found, also)]
    offered = rivals_by_predictions(found.files, request, names) if names else ()
    if not (rivals := [one for one in offered if {*one.usecols} & {*names}]):
        return None
    shown = first_of([*dict.fromkeys(names)], 5)
    return Doubt(f"the answers may be in {shown}, which the guess would not use", rivals)


def rivals_by_predictions(
    files: GivenFiles, request: ReadRequest, also: Sequence[str] = ()
) -> Iterator[Rival]:
    """Yield the readings in which predictions vote, or the columns ``also``; likeliest first."""
    tables = [*{(*table.scalars,): table for table in files.tables if table.columns}.values()]
    lists = [names for table in tables if (names := _list_predictions(table, also))]
    if not lists or request.usecols or request.kind not in (None, "votes"):
        return
    groups = [[own[min(rank, len(own) - 1)] for own in lists] for rank in range(3)]
    columns = tables[0].scalars
    if len(files.models) == len(tables) == 1 and not any(map(is_model, columns)):
        true = true_columns(lists[0])
        classes = {name: {*cells_of(columns[name])} for name in lists[0] if name not in true}
        groups = columns_that_vote(classes) or groups
    for voters in dict.fromkeys((*dict.fromkeys(group),) for group in groups):
        caption = f"if {first_of(voters, 5)} {'have' if voters[1:] else 'has'} the votes"
        yield Rival(caption, keys=Schema(kind="votes"), usecols=voters)


def _list_likelier_fields(found: Found) -> list[str]:
    """Return the unused fields that are called like answers, if those that vote are doubtful."""
    unused = [name for name, key in found.used.items() if not key]
    chosen = [name for name, key in found.used.items() if key in ("answer", "scores")]
    models, are_scores = found.models, found.schemas[0].role == "scores"
    if says(ANSWERS, chosen) or says(SCORES, chosen):
        names = [name for name in unused if not are_scores and is_the_prediction(name)]
        return names if names and are_mostly_copies(models) else []
    if len(models) < 2:  # Only other models' copies tell true labels from a model's own answers.
        unused = [name for name in unused if role_by_name(name) is ColumnRole.PREDICTION]
    paths = {name: path_of(name) for name in unused if names_answers(name)}
    return [
        name
        for name, path in paths.items()
        if (cells := models[0].field(path)) and not follows_from(cells, models[0], SELDOM)
        # Copies of the true labels can differ, if some are outdated.
        if not (are_scores and is_copied(models, path) and predict_column(models, path))
    ]


def _list_predictions(table: Table, also: Sequence[str]) -> list[str]:
    """Return the columns that are called predictions and can hold classes, the plainest first."""
    names = [
        name
        for name, column in table.scalars.items()
        if (name in also or names_a_prediction(name)) and not column.is_distinct
        if kind_of_cells([column]) not in ("fraction", "nothing")
        if not most(map(_TIME.search, cells_of(column)))
    ]
    lower = find_ranks(table.scalars).lower if names else ()
    names = [name for name in names if name not in lower]
    names = [name for name in names if not is_variant(name)] or names
    # Numbers come before names, so that all files offer the same.
    names.sort(key=lambda name: kind_of_cells([table.scalars[name]]) == "text")
    return sorted(names, key=lambda name: not is_the_prediction(name))


def _unused_in_part(part: Schema, found: Found, also: Sequence[str]) -> list[str]:
    """Return the predictions that most models of a schema pass over, each in rows of its own."""
    tables = [one for one in found.files.tables if one.columns and place_in(part, one) is not None]
    if not tables or any(map(names_own_answers, part.answer)):
        return []
    names = [name for name in _list_predictions(tables[0], also) if path_of(name) not in part.keys]
    names = [name for name in names if says(MEASURES, part.values) or not is_variant(name)]
    models = select([part], tables).models if names and found.schemas[1:] else found.models
    models = [one for one in models if not one.fault][:_MOST_MODELS]
    if found.schemas[1:] and any(len(tables[0].scalars[name].texts.values) < 2 for name in names):
        return names  # A failed model has misled the guess: anything constant repeats its class.
    repeated = [n for n in names if most(_explains(one, part.scores, n) for one in models)]
    # Beside a prediction that repeats the answers, any other is a second one.
    if any(map(names_a_prediction, repeated)):
        return []
    return [name for name in names if name not in repeated and _can_be_votes(name, models, part)]


def _can_be_votes(name: str, models: Sequence[ModelAnswers], part: Schema) -> bool:
    """Return whether the models' cells in a column are rather their classes than a description."""
    voters = list_voters(models, path_of(name))
    if (agreed := kappa(*pooled_votes(voters))) == 1:
        # The models are perfect, unless they give other answers to a suggestion that all have seen.
        own = kappa(*pooled_votes(models))
        is_own = own < 1 and (own > 0 if part.scores else is_the_prediction(part.answer[0]))
        return names_a_prediction(name) and is_the_prediction(name) and not is_own
    # Failed models do not agree, and one with a column of its own has nobody to agree with.
    is_plain = len(voters) == 1 or is_the_prediction(words_of(name).split()[-1])
    are_few = most(2 * len({*one.array.tolist()}) <= one.rows for one in voters)
    return agreed > 0 or (are_few and is_plain and names_a_prediction(name))


def _unused_side_by_side(found: Found, also: Sequence[str]) -> list[str]:
    """Return the predictions that a table with columns for each model passes over."""
    table = next(table for table in found.files.tables if table.columns)
    models = [one for one in found.models if not one.fault][:_MOST_MODELS]
    names = [name for name in _list_predictions(table, also) if found.used.get(name) == ""]
    if not (scores := [name for name, key in found.used.items() if key == "scores"]):
        # A column that is named after a voter is its second prediction.
        voters = [f" {words_of(one)} " for one in without_common_parts([m.name for m in models])]
        names = [name for name in names if not any(one in f" {words_of(name)} " for one in voters)]
    names = [name for name in names if not any(_explains(one, scores, name) for one in models)]
    # Beside several models, a lone such column can be their ensemble, or the true labels.
    return names if len(names) > 1 or len(models) == 1 else []


def _explains(model: ModelAnswers, scores: Sequence[str], name: str) -> bool:
    # Columns are only guessed to be classes, but a list that is called so has scores.
    is_list = len(scores) == 1 and "{" not in scores[0] and model.array.shape[1:] > (1,)
    if (cells := model.field(path_of(name))) is None or (is_list and says(SCORES, scores)):
        return True
    # The greater of a probability and its threshold is the prediction too, but under a wrong name.
    classes = without_common_parts([*map(str, model.classes)])
    return follows_from(cells, model) and not (classes[1:] and all(map(describes_answers, classes)))
