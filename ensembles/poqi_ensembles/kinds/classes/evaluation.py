"""Evaluate a vote: count or simulate it, and add its accuracy beside the baselines."""

from collections.abc import Callable
from dataclasses import replace
from time import perf_counter
from typing import NamedTuple

import numpy as np

from poqi_core.protocols.rules import most_faults
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import simulate, vote_on
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.arrays import row_slices
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.roles import Roles
from poqi_runner.simulation.sample_log import SampleLog
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.accuracy import METHODS, LabelsOfNodes, accuracy_of
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.baselines import Baselines, received
from poqi_runner.voting.crowd import is_crowd
from poqi_runner.voting.decisions import UNDECIDED, Gate, decide, find_invented
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers, VoteTable, find_unanswered
from poqi_runner.voting.weights import Floats

_BASELINES = METHODS[:-1]


class SimulatedLabels(NamedTuple):
    """A simulated vote beside the baselines.

    Attributes:
        decided: the labels of each of :data:`.METHODS`; shape (methods, honest nodes, samples).
        seconds: the time of the vote, without that of the baselines.
        log: the further figures of each sample, if they were asked for and the protocol has views.
    """

    agreement: Agreement
    decided: Integers
    seconds: float
    log: SampleLog | None = None


type KeepsSamples = Callable[[SimulatedLabels], object]
"""A function that gets the labels and figures of each sample, of which a result has only sums."""


def needs_no_messages(rules: Rules, nodes: int) -> bool:
    """Return whether a count of the votes may stand in for a simulation, which is far slower."""
    return (
        not (rules.changes or rules.faulty or rules.crashed or rules.simulate)
        and rules.readings.outcome == "plurality"
        and rules.network == Rules().network
        and (rules.faults or 0) <= most_faults(nodes)
    )


def name_what_nodes_lack(answers: NodeAnswers, rules: Rules) -> str:
    """Name what makes a counted vote one on one machine; "" if nodes could run it."""
    if rules.known is not None:
        return "known labels"
    if rules.weights is not None:
        return "weights"
    is_of_crowd = rules.faults is None and answers.may_be_crowd and is_crowd(answers.votes)
    return "an f for each sample" if is_of_crowd else ""


def evaluate_by_counting(reading: LoadedAnswers, rules: Rules) -> Agreement:
    """Count the votes, in time that grows with them, and add the accuracy.

    The labels are those of the nodes, unless :func:`name_what_nodes_lack` names something.

    Raises:
        ValueError: the rules do not fit the models.
    """
    began, answers = perf_counter(), reading.answers
    lacking = name_what_nodes_lack(answers, rules)
    signed = answers._replace(scores=None)  # Nodes sign no scores, so none break a tie.
    agreement = vote_on(answers if lacking else signed, rules)
    seconds = perf_counter() - began
    wanted, of_models = _standards(reading, rules.roles(len(reading.sources)))
    decided = label_by_counting(reading, agreement)
    by_nodes = LabelsOfNodes(agreement.labels, lacking) if lacking else None
    is_plain = answers.scores is None and rules.weights is None and rules.known is None
    if by_nodes and reading.truth is not None and not is_plain:
        labels = vote_on(signed, rules._replace(weights=None, known=None)).labels
        by_nodes = by_nodes._replace(labels=labels)
    accuracy = accuracy_of(decided, wanted, [*agreement.histories], of_models, seconds, by_nodes)
    return replace(agreement, accuracy=accuracy)


def label_by_counting(reading: LoadedAnswers, vote: VoteFindings) -> Integers:
    """Return the labels of :data:`.METHODS` in a counted vote; shape (methods, 1, samples)."""
    decided = np.tile(vote.labels, (len(METHODS), 1, 1))
    if reading.truth is not None:  # Without it, nothing is reported of the baselines.
        weights = AccuracyWeights(reading.answers.votes, reading.truth.values)
        decided[:-1, 0] = _baselines(reading.answers, weights, vote.faults)
    decided[:-1, :, find_unanswered(reading.answers.votes)] = UNDECIDED
    return decided


def evaluate_by_simulation(
    reading: LoadedAnswers,
    rules: Rules,
    progress: Callable[[int], object] = lambda done: None,
    keep: KeepsSamples | None = None,
) -> Agreement:
    """Simulate all messages, and add the accuracy; ``progress`` gets the finished samples.

    Raises:
        ValueError: the rules do not fit the models, or the scores would need too much memory.
    """
    rules.check(len(reading.sources))
    wanted, of_models = _standards(reading, rules.roles(len(reading.sources)))
    labels = label_by_simulation(reading, rules, progress, has_log=keep is not None)
    if keep is not None:
        keep(labels)
    agreement, decided, seconds, _ = labels
    accuracy = accuracy_of(decided, wanted, [*agreement.histories], of_models, seconds)
    return replace(agreement, accuracy=accuracy)


def label_by_simulation(
    reading: LoadedAnswers,
    rules: Rules,
    progress: Callable[[int], object],
    *,
    has_log: bool = False,
) -> SimulatedLabels:
    """Simulate all messages.

    For the baselines, each honest node aggregates what it has received.

    Raises:
        ValueError: the rules do not fit the models, or the scores would need too much memory.
    """
    nodes, scores = len(reading.sources), reading.scores()
    rules.check(nodes)
    are_votes = reading.answers.scores is None
    roles = rules.roles(nodes)
    running, honest = roles.running, roles.honest
    votes, has_truth = reading.answers.labels[running], reading.truth is not None
    weights = AccuracyWeights(votes, _wanted(reading), is_truth=has_truth)
    baselines = Baselines(weights, rules.config(nodes).faults, are_votes)
    rows_of_liars = [running.index(node) for node in roles.liars]
    deceives = rules.attack and ATTACKS[rules.attack].deceives
    decided = np.empty((len(METHODS), len(honest), reading.samples), dtype=np.int64)
    aggregating = 0.0

    def aggregate(here: slice[int, int, None], lies: Floats) -> None:
        nonlocal aggregating
        started, own = perf_counter(), scores.vectors[running, here].astype(np.float64, copy=False)
        if not deceives:  # All nodes have received the same outputs.
            decided[:-1, :, here] = baselines.aggregate(_BASELINES, own, here)[:, np.newaxis]
        for row, node in enumerate(honest if deceives else ()):
            if row and np.array_equal(lies[:, node], lies[:, honest[row - 1]]):
                decided[:-1, row, here] = decided[:-1, row - 1, here]  # It was told the same.
            else:
                seen = received(own, lies, rows_of_liars, node)
                decided[:-1, row, here] = baselines.aggregate(_BASELINES, seen, here)
        aggregating += perf_counter() - started

    has_views = not rules.config(nodes).uses_evidence
    log = SampleLog(nodes, reading.samples) if has_log and has_views else None
    began = perf_counter()
    agreement = simulate(reading.answers, scores, rules, aggregate, progress, log)
    seconds = perf_counter() - began - aggregating
    assert agreement.run is not None
    decided[-1] = agreement.run.labels
    decided[..., find_unanswered(reading.answers.votes)] = UNDECIDED
    if rules.readings.agree_on == "label":
        decided[-1][find_invented(decided[-1], scores.indexes_of(votes))] = UNDECIDED
    return SimulatedLabels(agreement, scores.classes_at(decided), seconds, log)


def _wanted(reading: LoadedAnswers) -> Integers:
    """Return the true labels, or else the majority's."""
    if reading.truth is not None:
        return reading.truth.values
    return decide(reading.answers.votes, Gate(0), independent=True).labels


def _standards(reading: LoadedAnswers, roles: Roles) -> tuple[Integers, Floats]:
    """Return the :func:`_wanted` labels, and each model's accuracy."""
    votes, wanted = reading.answers.votes, _wanted(reading)

    def measure(own: VoteTable) -> Floats:
        return AccuracyWeights(own, wanted, is_truth=reading.truth is not None).of_models

    if reading.answers.unsent is None:
        return wanted, measure(votes)
    # Gaps count by how full a table is, so the crashed models are measured apart.
    of_models = np.empty(roles.nodes)
    of_models[roles.running] = measure(reading.answers.labels[roles.running])
    of_models[[*roles.crashed]] = measure(reading.answers.unsent)
    return wanted, of_models


def _baselines(answers: NodeAnswers, weights: AccuracyWeights, faults: int | None) -> Integers:
    """Return the labels of the simpler rules, in the order of :data:`.METHODS`."""
    if answers.scores is None:
        return Baselines(weights, faults, are_votes=True).aggregate_votes(_BASELINES, answers.votes)
    nodes, samples = answers.votes.shape[:2]
    baselines = Baselines(weights, most_faults(nodes) if faults is None else faults, False)
    pieces = row_slices(samples, answers.scores(slice(0, 1)).size // 8)
    scores = ((answers.scores(here).astype(np.float64), here) for here in pieces)
    return np.hstack([baselines.aggregate(_BASELINES, *piece) for piece in scores])
