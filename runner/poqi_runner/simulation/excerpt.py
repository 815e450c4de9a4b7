"""Cut the run of one sample out of a simulation.

The caches take the nodes to shortly before the sample.  From there on, the core takes every step,
in the same order, and the steps of the honest nodes are noted.

The excerpt begins with the last sample before which no honest node has run ahead.  That is nearly
always the sample itself.  It ends with the last sample during which a node concludes something
about it, for a conflict sample waits for a later decision.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.core_edits import edited_rules
from poqi_core import Config, Label, NodeState, initial
from poqi_core.messages.events import NextSample, RoundEnded
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.state import Conflict, awaited_sample
from poqi_core.node.step_outputs import Conflicted, Decided, Undecided
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.runs.faults_and_networks import BYZANTINE, SILENCE
from poqi_core.runs.run import Delivery, Excerpt, Run
from poqi_runner.simulation.network import NodeCopy, SendingOrder
from poqi_runner.simulation.plain import PlainExchange, TakenStep
from poqi_runner.simulation.run import Simulation
from poqi_runner.simulation.step_cache import forget_proofs

_LEAD = 4
"""How many samples before the wanted one the caches are left, at the first attempt."""

type ClassesOf = Callable[[int], Sequence[Label]]
"""Sample -> the class for which each of its scores stands."""


class SampleInput(NamedTuple):
    """What the nodes are given for a sample.

    Attributes:
        labels: the label of each node's own model.
        told: faulty node -> the label that it tells each receiver.
    """

    labels: Sequence[Label]
    told: Mapping[int, Sequence[Label]]


class SampleRun(NamedTuple):
    """The run of one sample, and the input of each sample in that run.

    Attributes:
        interventions: the samples that the simulation has given up before or during the run, and
            the sample itself if it was given up.
    """

    run: Run
    inputs: Sequence[SampleInput]
    interventions: tuple[int, ...] = ()


class _Part(NamedTuple):
    """What happens between the arrival of a sample and that of the next."""

    sample: int
    given: SampleInput
    before: tuple[NodeState, ...]
    steps: Sequence[TakenStep]
    after: tuple[NodeState, ...]
    is_given_up: bool


def cut_from_simulation(
    create: Callable[[], Simulation],
    sample: int,
    classes_of: ClassesOf | None = None,
    progress: Callable[[int], object] = lambda done: None,
) -> SampleRun:
    """Return the run of ``sample`` in the simulation that ``create`` returns anew at each call.

    With ``classes_of``, the nodes of the run exchange these classes, and not indices of scores.
    """
    lead = _LEAD
    while True:
        simulation = create()
        begin, copies = simulation.run_until(max(sample - lead, 0), sample, progress)
        if copies is not None:
            parts = _resumed(simulation, begin, copies, classes_of, progress)
            # The first states have the caches' numbers for labels, so they must not be the start.
            if found := _cut(simulation.config, parts, sample, earliest=begin and begin + 1):
                earlier = (one for one in simulation.interventions if one < begin)
                return found._replace(interventions=(*earlier, *found.interventions))
        lead *= 8


def cut_from_count(config: Config, votes: NDArray[np.int64], sample: int) -> SampleRun:
    """Return the run of ``sample`` among honest nodes of a protocol that agrees on evidence.

    ``votes`` has the shape (nodes, samples).  Earlier samples are counted, not simulated.
    """
    begin = 0 if edited_rules(config.readings.agree_on) else sample
    view, rewards = 0, initial(config, 0).rewards
    if begin:
        own = enumerate(votes[:, :begin].tolist())
        evidence = tuple(SignedPrediction(node, 0, Batch(0, (*labels,))) for node, labels in own)
        _, rewards, view = compute_outcome(config, view, rewards, 0, evidence)
    states = (initial(config, node, view, begin, rewards) for node in range(config.nodes))
    exchange = PlainExchange(config, [NodeCopy(state, None) for state in states], SendingOrder())
    parts = (
        _simulate(exchange, number, SampleInput(votes[:, number].tolist(), {}))
        for number in range(begin, votes.shape[1])
    )
    found = _cut(config, parts, sample, earliest=begin)
    assert found is not None, "all nodes wait for the first sample"
    return found


def _resumed(
    simulation: Simulation,
    begin: int,
    copies: Sequence[NodeCopy],
    classes_of: ClassesOf | None,
    progress: Callable[[int], object],
) -> Iterator[_Part]:
    """Simulate the samples from ``begin`` on without the caches, for as long as the caller asks."""

    def as_class(sample: int, label: Label) -> Label:
        return label if classes_of is None or label == ABSTAINS else classes_of(sample)[label]

    def with_classes(conflict: Conflict) -> Conflict:
        sample, labels = conflict
        return Conflict(
            sample, (*(one if one is None else as_class(sample, one) for one in labels),)
        )

    nodes = [
        NodeCopy(state._replace(conflicts=(*map(with_classes, state.conflicts),)), receiver)
        for state, receiver in copies
    ]
    exchange = PlainExchange(simulation.config, nodes, simulation.network)
    for sample in range(begin, simulation.predictions.shape[1]):
        claimed = simulation.draw_claims(sample, lambda: exchange.honest[0].state.rewards)
        given = SampleInput(
            [as_class(sample, label) for label in simulation.predictions[:, sample].tolist()],
            {node: [as_class(sample, label) for label in told] for node, told in claimed.items()},
        )
        yield _simulate(exchange, sample, given)
        progress(sample + 1)


def _simulate(exchange: PlainExchange, sample: int, given: SampleInput) -> _Part:
    before = tuple(node.state for node in exchange.honest)
    steps = exchange.steps = []
    exchange.simulate_sample(sample, given.labels, given.told)
    after = tuple(node.state for node in exchange.honest)
    return _Part(sample, given, before, steps, after, sample in exchange.interventions[-1:])


def _cut(config: Config, parts: Iterator[_Part], sample: int, earliest: int) -> SampleRun | None:
    """Return the run of ``sample``; None if it would have to begin before ``earliest``."""
    kept: list[_Part] = []
    given_up = []
    for part in parts:
        if part.is_given_up:
            given_up.append(part.sample)
        is_start = all(awaited_sample(state) == part.sample for state in part.before)
        if is_start and earliest <= part.sample <= sample:
            kept = [part]
        elif kept:
            kept.append(part)
        if part.sample >= sample and not (kept and _is_open(part.after, sample)):
            break
    while kept and kept[-1].sample > sample and not _concludes(kept[-1], sample):
        kept.pop()
    if not kept:
        return None
    # The run ends before its last sample is given up.
    interventions = tuple(one for one in given_up if one < kept[-1].sample or one == sample)
    return _as_run(config, kept, sample)._replace(interventions=interventions)


def _is_open(states: Sequence[NodeState], sample: int) -> bool:
    """Return whether one of these nodes can still decide ``sample``."""
    return any(
        state.sample <= sample or any(conflict.sample == sample for conflict in state.conflicts)
        for state in states
    )


def _concludes(part: _Part, sample: int) -> bool:
    return any(
        isinstance(output, Decided | Conflicted | Undecided) and output.sample == sample
        for step in part.steps
        for output in step.outputs
    )


def _as_run(config: Config, parts: Sequence[_Part], sample: int) -> SampleRun:
    steps = [step for part in parts for step in part.steps]
    # The run ends where nodes are stuck, before the simulation tells them to go on.
    while steps and isinstance(steps[-1].event, NextSample):
        steps.pop()
    deliveries, rounds = [], Counter[int]()
    for node, event, _ in steps:
        deliveries.append(Delivery(node, event, rounds[node]))
        rounds[node] += isinstance(event, RoundEnded)
    states = parts[0].before
    if not edited_rules(config.readings.agree_on):  # The caches and the count keep no old proofs.
        states = tuple(map(forget_proofs, states))
    honest = tuple(state.node for state in states)
    # A run has one kind of fault, so beside a liar, a crashed node is Byzantine.
    has_only_crashes = len(honest) < config.nodes and not parts[0].given.told
    run = Run(
        config,
        # A simulation delivers in the order of sending, which the checker's rounds do not allow.
        "rounds" if config.has_broadcast else "asynchronous",
        max(state.view + state.decided for state in states),
        honest,
        tuple({node: part.given.labels[node] for node in honest} for part in parts),
        tuple(deliveries),
        fault=SILENCE if has_only_crashes else BYZANTINE,
        start_sample=parts[0].sample,
        excerpt=Excerpt(sample, states),
    )
    return SampleRun(run, [part.given for part in parts])
