"""One run of an experiment: a method faces some liars on all samples."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.experiments.lying import Conspiracy, RunSetting
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    BaselineMethod,
    Ensemble,
    InsideMethod,
    LocalMethod,
    ProtocolMethod,
    UsersMethod,
)
from poqi_runner.simulation.attacks import Attack
from poqi_runner.simulation.costs import CostMeter, Costs, cost_of_broadcast
from poqi_runner.simulation.evidence import EvidenceLog
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import SimulatedRun, Simulation, decide_without_messages
from poqi_runner.voting.accuracy import nodes_differ
from poqi_runner.voting.decisions import UNDECIDED, count_decisions, find_invented
from poqi_runner.voting.tally import Integers, find_unanswered
from poqi_runner.voting.weights import Floats


class Measurement(NamedTuple):
    """The result of one run.  An undecided sample counts as wrong.

    Attributes:
        right: for each sample, the number of honest nodes that have its true label.
        by_node: the accuracy of each honest node.
        differ: the share of the samples for which two honest nodes have different labels.
        decided_by: for a protocol, each way to decide -> its share of the samples.
        has_large_lies: True if a liar has sent two scores for a sample that differ by more than
            probabilities can.
        no_label: the share of the samples without a label that all honest nodes have.
        stuck: the share of the samples that a simulation gave up, because a node was stuck.
        costs: None unless they were asked for.
    """

    right: Integers
    by_node: Sequence[float]
    differ: float
    decided_by: Mapping[str, float]
    has_large_lies: bool
    no_label: float | None = None
    stuck: float | None = None
    costs: Costs | None = None

    @property
    def accuracy(self) -> float:
        """The mean accuracy of the honest nodes."""
        return int(self.right.sum()) / (len(self.right) * len(self.by_node))


class _Decisions(NamedTuple):
    """What the honest nodes have decided; ``labels`` has the shape (honest nodes, samples)."""

    labels: Integers
    decided_by: Sequence[str] = ()
    has_large_lies: bool = False
    given_up: int = 0
    costs: Costs | None = None


def measure(
    ensemble: Ensemble, setting: RunSetting, methods: Sequence[AnyMethod]
) -> Iterator[Measurement]:
    """Yield the result of each method in a setting.

    Raises:
        ExperimentError: a user's method or attack raises an exception, or breaks its contract.
    """
    conspiracy = Conspiracy(ensemble, setting)
    for method in methods:
        run = partial(_measure_one, ensemble, method, setting.liars)
        first = run(conspiracy)
        further = map(run, conspiracy.list_further_tries(method, first.right))
        yield min([first, *further], key=lambda result: result.accuracy)


def _measure_one(
    ensemble: Ensemble, method: AnyMethod, liars: tuple[int, ...], conspiracy: Conspiracy
) -> Measurement:
    outputs = ensemble.outputs
    honest = [node for node in range(outputs.nodes) if node not in liars]
    truth = outputs.truth
    if isinstance(method, InsideMethod):
        decisions = _run_inside(ensemble, conspiracy, method, honest)
        truth = outputs.classes_at(truth)
    else:
        if isinstance(method, ProtocolMethod):
            decisions = _run_protocol(ensemble, conspiracy, method, liars)
            if method.readings.agree_on == "label":
                decisions.labels[find_invented(decisions.labels, outputs.votes)] = UNDECIDED
        else:
            decisions = _run_locally(ensemble, conspiracy, method, honest)
        # Equal scores give the first class, but that is no answer.
        decisions.labels[:, find_unanswered(outputs.votes)] = UNDECIDED
    is_right = decisions.labels == truth
    ways = count_decisions(decisions.decided_by) if decisions.decided_by else {}
    differ = nodes_differ(decisions.labels)
    return Measurement(
        is_right.sum(axis=0),
        is_right.mean(axis=1).tolist(),
        float(differ.mean()),
        {way: count / outputs.samples for way, count in ways.items()},
        decisions.has_large_lies,
        float((differ | (decisions.labels < 0).any(axis=0)).mean()),
        decisions.given_up / outputs.samples,
        decisions.costs,
    )


def _run_protocol(
    ensemble: Ensemble, conspiracy: Conspiracy, method: ProtocolMethod, liars: tuple[int, ...]
) -> _Decisions:
    config, vectors = method.make_config(ensemble), ensemble.outputs.vectors
    # An edit can change what the nodes agree on, or let them differ.
    if method.is_counted(ensemble, liars) and not method.edits:
        labels, decided_by = decide_without_messages(config, vectors)
        return _Decisions(np.tile(labels, (config.nodes, 1)), decided_by)
    _, run, costs = _simulate(ensemble, config, vectors, conspiracy.against_protocol(config))
    given_up = len(run.interventions)
    return _Decisions(run.labels, run.agreed.decided_by, given_up=given_up, costs=costs)


def _simulate(
    ensemble: Ensemble,
    config: Config,
    vectors: Floats,
    attack: Attack,
    log: EvidenceLog | None = None,
) -> tuple[Simulation, SimulatedRun, Costs | None]:
    meter = CostMeter(config, _count_scores(ensemble)) if ensemble.costs else None
    simulation = Simulation(
        config, vectors, attack, SendingOrder(), log, is_plain=ensemble.simulate, meter=meter
    )
    run = simulation.run()
    return simulation, run, meter.costs if meter else None


def _run_inside(
    ensemble: Ensemble, conspiracy: Conspiracy, method: InsideMethod, honest: list[int]
) -> _Decisions:
    """Simulate the protocol, and apply the rule to the evidence; the labels are class numbers."""
    config = method.protocol.make_config(ensemble)
    scores, attack = conspiracy.against_inside(method, config)
    log = EvidenceLog()
    simulation, run, costs = _simulate(ensemble, config, scores.vectors, attack, log)

    def decide(node: int) -> Integers:
        positions, is_agreed = log.read_votes(honest.index(node), simulation.signed)
        votes = scores.classes_at(positions)
        votes[votes >= ensemble.outputs.classes] = ABSTAINS  # A liar can sign any number.
        return np.where(is_agreed, method.decide(ensemble, votes), UNDECIDED)

    labels = _decide_at_each_node(method, decide, honest, have_same_input=log.is_common)
    return _Decisions(labels, given_up=len(run.interventions), costs=costs)


def _run_locally(
    ensemble: Ensemble, conspiracy: Conspiracy, method: LocalMethod, honest: list[int]
) -> _Decisions:
    lies = conspiracy.against(method)

    def decide(node: int) -> Integers:
        return method.decide(ensemble, conspiracy.received(method, lies, node))

    labels = _decide_at_each_node(method, decide, honest, have_same_input=lies.shape[1] == 1)
    outputs, costs = ensemble.outputs, None
    if ensemble.costs:
        is_vote = isinstance(method, BaselineMethod) and method.name == "majority"
        scores = 0 if is_vote else _count_scores(ensemble)
        costs = cost_of_broadcast(len(honest), outputs.nodes, outputs.samples, scores)
    return _Decisions(labels, has_large_lies=_are_large(lies), costs=costs)


def _count_scores(ensemble: Ensemble) -> int:
    """Return how many scores a model has for a sample.  No node has to send a one-hot row."""
    return 0 if ensemble.outputs.are_votes else ensemble.outputs.classes


def _decide_at_each_node(
    method: AnyMethod,
    decide: Callable[[int], Integers],
    honest: list[int],
    *,
    have_same_input: bool,
) -> Integers:
    """Return the labels of each honest node, of shape (honest nodes, samples)."""
    each = map(decide, honest)
    first = next(each)
    if not have_same_input:
        return np.stack([first, *each])
    # A second node shows whether a user's rule draws lots.
    second = next(each, first) if isinstance(method, UsersMethod) else first
    if np.array_equal(first, second):
        return np.tile(first, (len(honest), 1))
    return np.stack([first, second, *each])


def _are_large(lies: Floats) -> bool:
    is_like_probabilities = lies.min(initial=0) >= 0 and lies.max(initial=0) <= 1
    # Unlike their difference, this comparison of two huge scores cannot overflow.
    return not is_like_probabilities and bool((lies.max(axis=-1) - 1 > lies.min(axis=-1)).any())
