"""Tell whether an unused column repeats a model's votes, or is a copy of another model's column."""

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise

import numpy as np

from poqi_ensembles.formats.coded import Coded, Indices
from poqi_ensembles.guessing.statistics import argmax_of, pooled_votes
from poqi_ensembles.kinds.checks import kappa
from poqi_ensembles.kinds.classes.decisions import classes_of_decisions
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.column_copies import spell_cell

_ROWS = 20_000
"""Number of leading rows in which a column is compared with the votes."""

_MOST_MODELS = 7
"""Number of models, those with the most rows, whose columns are compared."""

_FEWEST_SAMPLES = 20
"""Number of common samples from which equal columns are copies."""

_TIES = 0.005
"""Share of the rows in which rounded scores may give another class than a model's own column."""

SELDOM = 0.05
"""Share of the rows in which a column may differ from the votes, and still be no second voter."""


def repeats_votes(cells: Coded, model: ModelAnswers) -> bool:
    """Return whether a column has the classes for which a model votes, in any spelling."""
    pairs = _pair_with_votes(cells, model)
    return pairs is not None and bool(
        np.count_nonzero(pairs[0] != pairs[1]) <= _TIES * pairs.shape[1]
    )


def follows_from(cells: Coded, model: ModelAnswers, exceptions: float = _TIES) -> bool:
    """Return whether a column has a model's votes under some naming of the classes.

    Scores that nearly tie can give either class, and a lone score the decision at any threshold.
    """
    texts, codes = cells.take(slice(_ROWS)).mapped(spell_cell)
    answers = model.array[:_ROWS]
    if len(answers) != len(codes) or answers.ndim != 1 + (model.role == "scores"):
        return True
    is_clear = np.array([*map(bool, texts)])[codes]
    if model.role == "scores":
        best = np.sort(np.nan_to_num(answers, nan=-np.inf), axis=1)[:, :-3:-1]
        is_clear &= np.isfinite(best[:, 0])
        if answers.shape[1] == 1:
            scores = [best[is_clear & (codes == code)] for code in {*codes[is_clear]}]
            ranges = sorted((own.min(), own.max()) for own in scores)
            varies = len(ranges) < 2 or ranges[0][0] < ranges[-1][1]  # A constant explains nothing.
            if varies and all(high <= low for (_, high), (low, _) in pairwise(ranges)):
                return True
        else:
            is_clear &= ~np.isclose(best[:, 0], best[:, 1], rtol=0.01)
    votes = (argmax_of(answers) if model.role == "scores" else answers)[is_clear]
    pairs = Counter(zip(votes.tolist(), codes[is_clear].tolist(), strict=True))
    usual = {vote: count for (vote, _), count in reversed(pairs.most_common())}
    is_constant = len({code for _, code in pairs}) == 1
    agreeing = max(usual.values()) if is_constant else sum(usual.values())
    return agreeing >= (1 - exceptions) * pairs.total()


def predict_column(models: Sequence[ModelAnswers], path: str, *, is_strict: bool = False) -> bool:
    """Return whether the models' votes agree with a column of their tables beyond chance.

    If ``is_strict``, they must do so as well as with each other.  The answers to a related task
    do not.
    """
    columns = ((one.field(path), one) for one in _choose_largest(models))
    found = (_pair_with_votes(cells, one) for cells, one in columns if cells is not None)
    pairs = np.hstack([np.zeros((2, 0), np.int64), *(own for own in found if own is not None)])
    labels = np.unique(pairs.ravel(), return_inverse=True)[1]
    agreed = kappa(np.tile(np.arange(pairs.shape[1]), 2), labels) if pairs.size else 0
    return agreed > 0 and not (is_strict and agreed < kappa(*pooled_votes(models)))


def _pair_with_votes(cells: Coded, model: ModelAnswers) -> Indices | None:
    """Return the class numbers of filled cells, and of the votes beside them; shape (2, rows)."""
    values = model.values
    if isinstance(values, Coded) and model.role == "answer" and values.codes.ndim == 1:
        names, votes = values.take(slice(_ROWS)).mapped(spell_cell)
    elif model.role == "scores" and model.array.ndim == 2:
        names = model.classes or range(max(model.array.shape[1], 2))
        votes = argmax_of(model.array[:_ROWS])
    else:
        return None
    texts, codes = cells.take(slice(_ROWS)).mapped(spell_cell)
    if codes.shape != votes.shape:
        return None
    is_given = np.array([*map(bool, texts)])[codes]
    codes, votes = codes[is_given], votes[is_given]
    meant = classes_of_decisions(codes, [*map(str, texts)], votes, [*map(spell_cell, names)])
    return np.stack([meant, votes])


def list_voters(models: Sequence[ModelAnswers], path: str) -> list[ModelAnswers]:
    """Return the largest models that have a column, with its cells as their votes."""
    return [
        ModelAnswers(
            one.name, "answer", cells.mapped(spell_cell), samples=one.samples, field=one.field
        )
        for one in _choose_largest(models)
        if (cells := one.field(path)) is not None
    ]


def _choose_largest(models: Sequence[ModelAnswers]) -> list[ModelAnswers]:
    return sorted((one for one in models if not one.fault), key=lambda one: -one.rows)[
        :_MOST_MODELS
    ]


def group_copies(voters: Sequence[ModelAnswers]) -> list[list[ModelAnswers]]:
    """Group the voters that have the same votes, such as the folds of one split."""
    groups: list[list[ModelAnswers]] = []
    for voter in voters:
        if (group := next((own for own in groups if _are_copies(own[0], voter)), None)) is None:
            groups.append(group := [])
        group.append(voter)
    return groups


def _are_copies(one: ModelAnswers, other: ModelAnswers) -> bool:
    samples, labels = pooled_votes([one, other])
    common = np.count_nonzero(np.bincount(samples) > 1)
    return bool(common >= _FEWEST_SAMPLES and kappa(samples, labels) == 1)


def is_copied(models: Sequence[ModelAnswers], path: str) -> bool:
    """Return whether half of the models, and at least two, have the same cells in a column.

    Copies of the true labels do so even if some are outdated, and answers only if they are perfect.
    """
    return are_mostly_copies(list_voters(models, path))


def are_mostly_copies(models: Sequence[ModelAnswers]) -> bool:
    """Return whether half of the largest models, and at least two, have the same votes."""
    voters = _choose_largest(models)
    return any(2 * len(group) >= max(len(voters), 3) for group in group_copies(voters))
