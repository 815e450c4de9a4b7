"""Tests of a user's rule: it draws no lots, and decides each sample alone.

Only then can samples be attacked or certified one by one.  The rule decides the same *probes* in
another order, one at a time, and after other samples, and must always give them the same labels.
Most probes are close votes, which the least change of a learned weight can tip.
"""

from collections.abc import Callable, Iterator

import numpy as np
from numpy.typing import ArrayLike, NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_runner.voting.tally import Integers

_PROBES = 128
"""The number of probes, unless they would have more than ``_NUMBERS`` scores."""

_NUMBERS = 1 << 21

_SINGLE_PROBES = 16
"""The number of probes that the rule also gets one at a time."""

_COMPANY = 4
"""How many samples come before the probes for each of them, so that a rule learns from these."""

_SUSPECTS = 10
"""The most models that are made to look unreliable, one after the other."""


class NoCertificateError(ExperimentError):
    """Error for a rule whose worst case cannot be computed; the message says why."""


def check_premises[Cell: np.float64 | np.int64](
    decide: Callable[[NDArray[Cell]], Integers], table: NDArray[Cell]
) -> None:
    """Test the rule ``decide``, which has run on ``table``, of shape (models, samples, ...).

    Raises:
        NoCertificateError: it draws lots, or its label for a sample depends on more than the
            answers to that sample.
        ExperimentError: it fails on another table.
    """
    random = np.random.default_rng(0)
    count = min(_PROBES, 1 + _NUMBERS // table[:, 0].size)
    probes = _draw_probes(table, count, random)
    labels = decide(table)
    expected = decide(probes)
    _check_repetition(decide, table, labels)
    _check_repetition(decide, probes, expected)
    check_same_labels(decide, table, labels, random.permutation(len(labels)))
    check_same_labels(decide, table, labels, np.arange(len(labels) // 2, len(labels)))
    check_same_labels(decide, probes, expected, random.permutation(len(expected)))
    for probe in range(min(_SINGLE_PROBES, len(expected))):
        check_same_labels(decide, probes, expected, np.array([probe]))
    for company in _draw_companies(table, _COMPANY * count, random):
        together = decide(np.concatenate([company, probes], axis=1))
        check_alone(together[company.shape[1] :], expected)


def check_same_labels[Cell: np.float64 | np.int64](
    decide: Callable[[NDArray[Cell]], Integers],
    table: NDArray[Cell],
    labels: Integers,
    samples: Integers,
) -> None:
    """Check that some ``samples`` of a table get the ``labels`` that they got in the whole table.

    Raises:
        NoCertificateError: they do not.
    """
    labels_apart = decide(table[:, samples])
    if not np.array_equal(labels_apart, labels[samples]):
        _check_repetition(decide, table, labels)
    check_alone(labels_apart, labels[samples])


def check_alone(outcomes: ArrayLike, expected: ArrayLike) -> None:
    """Check that samples have the ``expected`` outcomes, although they stand among other samples.

    Raises:
        NoCertificateError: they do not.
    """
    if not np.array_equal(outcomes, expected):
        raise NoCertificateError(
            "the rule does not decide each sample alone: the same answers get another label among "
            "other samples"
        )


def _check_repetition[Cell: np.float64 | np.int64](
    decide: Callable[[NDArray[Cell]], Integers], table: NDArray[Cell], labels: Integers
) -> None:
    if not np.array_equal(decide(table), labels):
        raise NoCertificateError(
            "the rule draws lots, or remembers earlier calls: the same table gets other labels"
        )


def _draw_probes[Cell: np.float64 | np.int64](
    table: NDArray[Cell], count: int, random: np.random.Generator
) -> NDArray[Cell]:
    """Return samples in which the models disagree: each answers one of up to three real ones."""
    models, samples = table.shape[:2]
    sources = random.integers(samples, size=(3, count))
    choices = random.integers(2 + np.arange(count) % 2, size=(models, count))
    probes = table[np.arange(models)[:, np.newaxis], np.take_along_axis(sources, choices, axis=0)]
    if _are_votes(table):
        with_gap = np.arange(0, count, 3)
        probes[random.integers(models, size=len(with_gap)), with_gap] = ABSTAINS
    return np.concatenate([_drop_unanswered(probes), table[:, :1]], axis=1)


def _draw_companies[Cell: np.float64 | np.int64](
    table: NDArray[Cell], count: int, random: np.random.Generator
) -> Iterator[NDArray[Cell]]:
    """Yield real samples; then the same with a model that guesses, and one that is silent."""
    models, samples = table.shape[:2]
    real = table[:, random.integers(samples, size=count)]
    yield real
    for model in random.permutation(models)[:_SUSPECTS]:
        company = real.copy()
        company[model] = real[model, random.permutation(count)]
        yield _drop_unanswered(company)
        if _are_votes(table):
            company[model] = ABSTAINS
            yield _drop_unanswered(company)


def _are_votes[Cell: np.float64 | np.int64](table: NDArray[Cell]) -> bool:
    return table.ndim == 2


def _drop_unanswered[Cell: np.float64 | np.int64](table: NDArray[Cell]) -> NDArray[Cell]:
    """Leave out made-up samples without any vote, which a rule need not expect."""
    return table[:, (table != ABSTAINS).any(axis=0)] if _are_votes(table) else table
