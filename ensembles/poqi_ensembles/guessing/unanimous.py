"""Find votes that a guess passes over because the models are good.

A column that is the same for all models usually describes the samples, and one that counts up
numbers the batches.  But perfect models write such columns too.  What is left for the guess then
shows the mistake: a confidence, another task, or a second prediction.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Table, some_rows
from poqi_ensembles.guessing.repeated_votes import list_voters, predict_column, repeats_votes
from poqi_ensembles.guessing.statistics import as_probabilities, kind_of_cells, pooled_votes
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import kappa
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.names import (
    ANSWERS,
    MODEL_LABELS,
    PLAIN_IDS,
    called_true,
    is_bookkeeping,
    is_model,
    is_prediction,
    is_step,
    is_the_prediction,
    judges_answers,
    role_by_name,
    says_what_samples_are,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema

_MOST_COLUMNS, _MOST_MODELS = 20, 7
"""Maximum numbers of unused columns, and of models, that are examined."""

_FEWEST_ROWS = 20
"""Number of samples from which it is no accident if no score is low."""

_LEAST_CONFIDENCE = 0.1
"""Probability that the best class has if good models agree, however many classes there are."""


def votes_passed_over(found: Found, table: Table, request: ReadRequest) -> Doubt | None:
    """Doubt a guess with one field for all models, if an unused column is likelier to vote."""
    models = [one for one in found.models if not one.fault][:_MOST_MODELS]
    (schema, *_), is_lone = found.schemas, len(found.files.models) == 1
    if len(models) < 2 or len(schema.values) != 1 or (is_lone and not schema.model):
        return None
    field, columns = schema.values[0], _list_candidates(found, table, request)
    if schema.role == "answer":
        names = [one.name for one in columns if _outranks(one.name, field, found, request)]
        doubt = f"and not in {field}"
    elif schema.role == "scores" and all(one.array.shape[1:] == (1,) for one in models):
        names = [one.name for one in columns if has_confidence(one, models, request)]
        doubt = f"and {field} may only say how sure a model is"
    else:
        return None
    if not _is_true(field):
        names = [name for name in names if not _repeats(name, models)]
    names.sort(key=lambda name: not _is_likely(name, request))
    rivals = [
        Rival(f"if {name} has the votes", keys=Schema(kind="votes"), usecols=(name,))
        for name in names[:3]
    ]
    return Doubt(f"the answers may be in {names[0]}, {doubt}", rivals) if names else None


def _list_candidates(found: Found, table: Table, request: ReadRequest) -> Iterator[Column]:
    """Yield the unused columns that can have classes, and have no other evident purpose."""
    is_apart = found.files.truth is not None or isinstance(request.truth, Sequence)
    keys = ("", "truth") if is_apart else ("",)
    names = [name for name in table.scalars if found.used.get(name, "") in keys]
    for name in names[:_MOST_COLUMNS]:
        is_true = not is_apart if name == request.label_col else _is_true(name)
        if is_true or is_unnamed(name) or is_model(name) or is_bookkeeping(name) or is_step(name):
            continue
        column = table.scalars[name]
        if kind_of_cells([column]) in ("fraction", "nothing") or len(column.texts.values) < 2:
            continue
        if not column.is_distinct or role_by_name(name) in MODEL_LABELS:
            yield column


def _is_true(name: str) -> bool:
    return role_by_name(name) not in MODEL_LABELS and bool(called_true([name]))


def _repeats(name: str, models: Sequence[ModelAnswers]) -> bool:
    pairs = ((one.field(path_of(name)), one) for one in models)
    return most(cells is None or repeats_votes(cells, one) for cells, one in pairs)


def _is_likely(name: str, request: ReadRequest) -> bool:
    return words_of(name) in PLAIN_IDS or is_prediction(name) or name == request.label_col


def _outranks(name: str, field: str, found: Found, request: ReadRequest) -> bool:
    """Return whether a column in which the models agree is called more like their answers."""
    # Judges share the prediction that they grade.
    if is_the_prediction(field) or judges_answers(field):
        return False
    path, models = path_of(name), found.models
    if name == request.label_col:
        # Beside a field that predicts it, the column is a copy of the true labels.
        if ANSWERS.search(words_of(field)) or predict_column(models, path, is_strict=True):
            return False
        is_task = found.files.truth is not None and field in found.files.truth.scalars
        is_better = is_task or _are_unanimous(models)
    else:
        is_better = _is_true(field) and _are_unanimous(models) and predict_column(models, path)
    return is_better and kappa(*pooled_votes(list_voters(models, path))) > 0


def _are_unanimous(models: Sequence[ModelAnswers]) -> bool:
    return kappa(*pooled_votes(models[:_MOST_MODELS])) == 1


def has_confidence(column: Column, models: Sequence[ModelAnswers], request: ReadRequest) -> bool:
    """Return whether lone scores are rather those of the classes in a column than of a second one.

    The best of K classes has a probability of 1/K or more, and mostly over a half.  The second of
    two classes is often unlikely, and the models agree on where.
    """
    scores = as_probabilities(np.concatenate([some_rows(one.array).ravel() for one in models]))
    classes, is_likely = len(column.texts.values), _is_likely(column.name, request)
    if not is_likely and (models[0].rows < _FEWEST_ROWS or says_what_samples_are(column.name)):
        return False
    # A class that never wins is missing from the column.
    least = max(1 / (classes + 1 + is_likely), _LEAST_CONFIDENCE)
    if ((scores < least) | (scores > 1)).mean() > 0.02:
        return False
    unsure = (scores < 0.5).mean()
    if unsure < (1 / 3 if is_likely else 0.05):
        return True
    return bool(unsure < 0.45 and not kappa(*pooled_votes(models)))
