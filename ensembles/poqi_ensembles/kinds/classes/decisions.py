"""Doubt that a model's scores vote, if its table also has a decision that differs from them.

For example, a model for a rare class decides at a probability of 0.2, and its scores at 0.5.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence

import numpy as np

from poqi_common.words import first_of
from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.kinds.encoding import Encoding
from poqi_ensembles.kinds.truth import TrueLabels, TruthSearch, about_other_orders
from poqi_ensembles.reading.align import column_beside
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.names import (
    ANSWERS,
    SCORES,
    ColumnRole,
    called_true,
    describes_answers,
    has_word_for_truth,
    is_variant,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import classes_of_labels
from poqi_runner.votes import NodeAnswers, SparseVotes

_MOST_FIELDS = 200
"""Maximum number of unused fields that are examined."""

_MOST_COMPARED = 100
"""Number of a model's differing samples in which its scores are searched for a clear winner."""


def warnings_about_decisions(
    job: Encoding, search: TruthSearch, answers: NodeAnswers, classes: int, truth: TrueLabels | None
) -> Iterator[str]:
    """Doubt the votes if unused fields have other decisions; ``pred_ema`` is meant to differ."""
    used = search.used
    models = [model for model in job.complaints.usable(job.models) if model.role == "scores"]
    fields = [name for name, key in used.items() if not key and _is_called_a_decision(name)]
    if not models or not fields or isinstance(answers.votes, SparseVotes):
        return
    fields = [name for name in fields[:_MOST_FIELDS] if not _may_be_the_truth(name, models, job)]
    # Models in the columns of one table all have its other fields.
    are_side_by_side = not search.schema.model and len(search.files.models) < len(job.models)
    dropped: dict[str, str] = {}
    for model in models:
        differs = {
            name: _differs(cells, model, job, answers, classes)
            for name in fields
            if not are_side_by_side or _is_named_after(name, model)
            if (cells := model.field(path_of(name))) is not None
            if len({text_of(cells.values[code]) for code in cells.used} - {""}) <= classes
        }
        # Beside a field that says the same as the scores, another may be the second choice.
        if differs and all(differs.values()):
            dropped[model.name] = next(iter(differs))
    if not dropped:
        return
    names, voters = [*dict.fromkeys(dropped.values())], first_of([*dropped], 5)
    remark = f"the decisions in {first_of(names, 5)} differ from the scores of {voters}, which vote"
    if all(map(is_variant, names)):
        yield remark
        return
    if (labels := called_true(names)) and truth is None:
        remark += f"; if {labels[0]} has the true labels, {about_other_orders(search)}"
    rival = Rival("if the decisions vote", keys=Schema(kind="votes"), usecols=(*names,))
    beside = column_beside(models, job.axis, path_of(labels[0])) if labels and truth else None
    is_outdated_copy = beside is not None and 2 * len(beside[1]) <= len(models)
    yield Doubt(remark, [Rival("as guessed"), rival] if is_outdated_copy else [rival])


def _is_called_a_decision(name: str) -> bool:
    if has_word_for_truth(name) or describes_answers(name):
        return False
    role, words = role_by_name(name), words_of(name)
    if role is ColumnRole.TRUTH:
        return False
    has_word = ANSWERS.search(words) or re.search(r"\b(class|y ?(hat|pred))\b", words)
    return role in (ColumnRole.PREDICTION, ColumnRole.LABEL) or bool(has_word)


def _may_be_the_truth(name: str, models: Sequence[ModelAnswers], job: Encoding) -> bool:
    """Return whether a field is called like ``label``, and is the same for all models."""
    if not called_true([name]):
        return False
    beside = column_beside(models, job.axis, path_of(name))
    return beside is None or not beside[1]


def _is_named_after(field: str, model: ModelAnswers) -> bool:
    """Return whether a field such as ``svm_pred`` belongs to the model of ``svm_prob``."""
    own = {*SCORES.sub("", words_of(model.name)).split()} - {"score", "scores", "y"}
    return bool(own) and own <= {*words_of(field).split()}


def _differs(
    cells: Coded, model: ModelAnswers, job: Encoding, answers: NodeAnswers, classes: int
) -> bool:
    """Return whether a model's decisions are not its votes, apart from ties of its scores."""
    number = job.models.index(model)
    texts = [*map(text_of, cells.values)]
    at = job.axis.positions[model.name]
    samples = np.arange(len(cells.codes)) if at is None else at
    is_read = (samples >= 0) & (samples < job.axis.size)
    samples, codes = samples[is_read], cells.codes[is_read]
    votes = answers.labels[number, samples]
    has_both = (votes >= 0) & np.array([*map(bool, texts)])[codes]
    samples, codes, votes = samples[has_both], codes[has_both], votes[has_both]
    pairs = np.unique(votes * len(texts) + codes)
    if 1 < len(np.unique(codes)) < len(pairs) == len(np.unique(votes)):
        return False  # The field groups the classes, as is_pet does.
    names = [*map(text_of, answers.classes or range(classes))]
    meant = classes_of_decisions(codes, texts, votes, names)
    differing = samples[meant != votes][:_MOST_COMPARED]
    if not len(differing) or answers.scores is None:
        return bool(len(differing))
    best = np.sort(answers.scores(differing)[number], axis=-1)
    return bool((best[:, -1] > best[:, -2]).any())


def classes_of_decisions(
    codes: Indices, texts: list[str], votes: Indices, names: list[str]
) -> Indices:
    """Return the class that each decision stands for; -1 if none is left for it."""
    occurring = np.unique(codes).tolist()
    classes = np.full(len(texts), -1)
    found = classes_of_labels([texts[code] for code in occurring], names)
    if found is not None:
        classes[occurring] = [found[texts[code]] for code in occurring]
        return classes[codes]
    # Decisions such as "spam" and "ham" stand for the classes with which they most often coincide.
    for (code, vote), _ in Counter(zip(codes.tolist(), votes.tolist(), strict=True)).most_common():
        if classes[code] < 0 and vote not in classes:
            classes[code] = vote
    return classes[codes]
