"""The plurality rule on a whole table, without the messages of the protocol.

This is :func:`poqi_core.protocols.plurality.plurality` in numpy, and a test compares the two.  The
messages can be skipped if no node equivocates: all nodes then hold the same signed answers.
"""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.step_outputs import DecisionRule
from poqi_core.protocols.rules import most_faults
from poqi_runner.votes import Probabilities
from poqi_runner.voting.tally import (
    Integers,
    VoteTable,
    VoteTally,
    size_of,
    tallies,
)
from poqi_runner.voting.weights import Floats, Weights

UNDECIDED = -1
"""Label of a sample on which the nodes do not agree."""

BY_WEIGHTS = "weights"
"""Name of the rule by which weights chose a label although another has more votes."""

BY_KNOWN = "known"
"""Name of the rule by which a sample got the answer that the user gave."""

_RULES = ("undecided", DecisionRule.CONSENSUS.value, DecisionRule.TIE_BREAK.value, BY_WEIGHTS)
_WAYS = ("consensus", "experts", "most honest", "undecided", "tie-break", BY_WEIGHTS, BY_KNOWN)
_CLEAR, _TIED, _OVERRULED = range(1, len(_RULES))

ROUNDING = 1e-12
"""Relative difference up to which two sums are equal, so that the order of terms never matters."""

_SCORES = 1 << 20
"""Number of probabilities that are asked for at a time."""


class Gate(NamedTuple):
    """How many votes a label needs to win.

    Attributes:
        faults: f, so that a label needs f+1 votes; None in a crowd, where f follows from the votes
            of each sample.
        min_support: the number of votes that a label needs in any case.
        is_inferred: True if the votes themselves have told whether the voters are a crowd.
    """

    faults: int | None = None
    min_support: int = 1
    is_inferred: bool = False

    def faults_among(self, cast: Integers) -> Integers:
        """Return f for samples with ``cast`` votes."""
        if self.faults is not None:
            return np.full_like(cast, self.faults)
        known = [max(0, most_faults(votes)) for votes in range(cast.max(initial=0) + 1)]
        return np.array(known)[cast]

    def support(self, cast: Integers) -> Integers:
        """Return the least number of votes with which a label wins in samples with ``cast``."""
        return np.maximum(self.faults_among(cast) + 1, self.min_support)


class Decisions(NamedTuple):
    """Labels that all honest nodes decide.

    Attributes:
        labels: the label of each sample, or -1 if there is none; shape (samples,).
        decided_by: for each sample ``consensus``, ``tie-break``, ``weights`` or ``undecided``.
    """

    labels: Integers
    decided_by: tuple[str, ...]


def decide(
    table: VoteTable,
    gate: Gate,
    *,
    scores: Probabilities | None = None,
    weights: Weights | None = None,
    independent: bool = False,
) -> Decisions:
    """Decide all samples of a table.

    Among the labels that pass the gate, ``weights`` choose first, if there are any.  Then come the
    number of votes, the sum of the probabilities, the rewards, and the lowest number.

    ``independent`` leaves out the rewards, which models earn in earlier samples.
    """
    models, samples = size_of(table)
    labels, rules = np.full(samples, UNDECIDED), np.zeros(samples, dtype=np.int8)
    earned = np.zeros(models, dtype=np.int64)
    for tally in tallies(table):
        support = gate.support(tally.cast)
        leaders = np.flatnonzero(tally.count >= np.maximum(support, tally.most)[tally.sample])
        is_clear = _stands_alone(tally.sample[leaders])
        clear = np.full(tally.samples, UNDECIDED)
        clear[tally.sample[leaders[is_clear]]] = tally.label[leaders[is_clear]]
        earns = clear[tally.votes.sample] == tally.votes.label
        allowed, is_alone = leaders, is_clear
        if weights is not None:
            allowed = np.flatnonzero(tally.count >= support[tally.sample])
            is_alone = _stands_alone(tally.sample[allowed])
        rivals = allowed[~is_alone]
        labels[tally.where] = clear
        rules[tally.where] = np.where(clear == UNDECIDED, 0, _CLEAR)
        if len(rivals):
            rewards = None if independent else _rewards(tally, rivals, earns, earned)
            winners = _best(tally, rivals, scores, weights, rewards)
            sample = tally.sample[winners]
            labels[tally.where][sample] = tally.label[winners]
            is_overruled = tally.count[winners] < tally.most[sample]
            rules[tally.where][sample] = np.select(
                [is_overruled, clear[sample] == UNDECIDED], [_OVERRULED, _TIED], _CLEAR
            )
        ends = tally.votes.model.searchsorted(np.arange(models + 1))
        earned += np.diff(np.flatnonzero(earns).searchsorted(ends))
    return Decisions(labels, tuple(np.array(_RULES, dtype=np.object_)[rules].tolist()))


def without_labels(decisions: Decisions, samples: Integers) -> Decisions:
    """Make some ``samples`` undecided."""
    labels, decided_by = decisions.labels.copy(), [*decisions.decided_by]
    for sample in samples.tolist():
        labels[sample], decided_by[sample] = UNDECIDED, "undecided"
    return Decisions(labels, tuple(decided_by))


def find_invented(labels: Integers, votes: Integers) -> NDArray[np.bool_]:
    """Return where ``labels`` of the published protocol have the first class, which no model gave.

    That protocol has no abstention, so a vote for this class stands in for each missing one.
    ``labels`` has the shape (..., samples), and ``votes`` (running models, samples).
    """
    return np.asarray((labels == 0) & (votes == ABSTAINS).any(axis=0) & (votes != 0).all(axis=0))


def count_decisions(decided_by: Iterable[str | None]) -> dict[str, int]:
    """Count the samples by the way in which they were decided; any other counts as undecided."""
    counts = dict.fromkeys(_WAYS, 0)
    for way, samples in Counter(decided_by).items():
        counts[way if way in _WAYS else "undecided"] += samples
    return {way.replace(" ", "_").replace("-", "_"): count for way, count in counts.items()}


def _stands_alone(ascending: Integers) -> NDArray[np.bool_]:
    """Return for each number whether it occurs only once."""
    changes = np.diff(ascending, prepend=-1, append=-1) != 0
    return np.asarray(changes[:-1] & changes[1:])


def _best(
    tally: VoteTally,
    rivals: Integers,
    scores: Probabilities | None,
    weights: Weights | None,
    rewards: Floats | None,
) -> Integers:
    """Return the best of the candidates ``rivals`` in each of their samples."""
    keys = []
    if weights is not None:
        keys.append(
            weights.strengths(tally, rivals)
            if scores is None
            else _pooled(tally, rivals, scores, weights)
        )
        keys.append(tally.count[rivals].astype(np.float64))
    if scores is not None:
        keys.append(_pooled(tally, rivals, scores, Weights(np.ones(tally.models))))
    if rewards is not None:
        keys.append(rewards)
    is_first = np.diff(tally.sample[rivals], prepend=-1) != 0
    firsts, group = np.flatnonzero(is_first), is_first.cumsum() - 1
    is_left = np.ones(len(rivals), dtype=np.bool_)
    for key in (*keys, -tally.label[rivals]):
        left = np.where(is_left, key, -np.inf)
        best = np.maximum.reduceat(left, firsts)[group]
        is_left &= left >= best - ROUNDING * abs(best)
    return rivals[is_left]


def _pooled(tally: VoteTally, rivals: Integers, scores: Probabilities, weights: Weights) -> Floats:
    """Pool the probabilities that the models give each of ``rivals``."""
    sums, first, step = np.empty(len(rivals)), 0, 1
    while first < len(rivals):
        some = rivals[first : first + step]
        samples, position = np.unique(tally.sample[some], return_inverse=True)
        probabilities = scores(samples + tally.where.start)
        given = probabilities[:, position, tally.label[some]].astype(np.float64)
        sums[first : first + step] = weights.pooled(given)
        first, step = first + step, max(1, _SCORES // probabilities[:, 0].size)
    return sums


def _rewards(
    tally: VoteTally, rivals: Integers, earns: NDArray[np.bool_], earned: Integers
) -> Floats:
    """Return what the voters of each of ``rivals`` have earned together before its sample.

    ``earns`` marks the votes that earn a reward, and ``earned`` has each model's rewards from
    earlier blocks.
    """
    votes = tally.votes
    is_asked = np.zeros(tally.samples, dtype=np.bool_)
    is_asked[tally.sample[rivals]] = True
    asked = np.flatnonzero(is_asked[votes.sample])
    # On this line of time, all samples of one model come before those of the next.
    times = np.sort((votes.model * tally.samples + votes.sample)[earns], kind="stable")
    model = votes.model[asked]
    begins = times.searchsorted(np.arange(tally.models) * tally.samples)
    before = times.searchsorted(model * tally.samples + votes.sample[asked]) - begins[model]
    held = np.bincount(tally.candidate_of_vote[asked], before + earned[model], len(tally.count))
    return held[rivals].astype(np.float64)
