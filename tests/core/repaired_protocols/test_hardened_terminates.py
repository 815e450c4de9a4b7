"""The repaired protocol decides every sample once the network is synchronous.

Before that, messages can take any time or get lost, and timers expire early.  Timeouts do not grow
from ballot to ballot.
"""

import heapq
from collections.abc import Callable
from itertools import count, permutations
from random import Random

import pytest

from poqi_core import HARDENED, Config, NodeState, finished, initial, step
from poqi_core.messages.events import BallotTimeOut, Event, Received, Sample
from poqi_core.messages.message_types import DecisionProof
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import Decided, Send
from poqi_core.protocols.running_timers import collection_timer, time_out
from tests.core.helpers.simulated_nodes import SimulatedNodes, evidence
from tests.soaking import in_soak, seed_range

COLLECTION, TIME_OUT = 3.0, 10.0

Delay = Callable[[float], float | None]
"""A function that maps a message's send time to its delay, or to None if it is lost."""


class TimedNodes:
    """Simulated honest nodes, whose timers and messages take time.

    Each message arrives once or is lost.
    """

    def __init__(self, config: Config, honest: list[int], delay: Delay) -> None:
        self.config = config
        self.states = {node: initial(config, node) for node in honest}
        self.decided: dict[int, dict[int, int]] = {node: {} for node in honest}
        self.now = 0.0
        self._delay = delay
        self._order = count()
        self._queue: list[tuple[float, int, int, Event]] = []
        for node in honest:
            self.at(0, node, Sample(0, 0))

    def at(self, time: float, node: int, event: Event) -> None:
        heapq.heappush(self._queue, (time, next(self._order), node, event))

    def run(self, until: float) -> None:
        while self._queue and self._queue[0][0] <= until:
            self.step()

    def step(self) -> None:
        self.now, _, node, event = heapq.heappop(self._queue)
        if node not in self.states:
            return
        before = self.states[node]
        after, outputs = step(self.config, before, event)
        self.states[node] = after
        for output in outputs:
            if isinstance(output, Decided):
                self.decided[node][output.sample] = output.label
            if isinstance(output, Send):
                for recipient in output.recipients:
                    delay = self._delay(self.now)
                    if delay is not None:
                        self.at(self.now + delay, recipient, Received(node, output.message))
        self._plan(node, before, after, event)

    def _plan(self, node: int, before: NodeState, after: NodeState, event: Event) -> None:
        """Schedule the events that follow from a node's step.

        A node that has moved on to a new sample gets its prediction for that sample.  For a node
        that already has a prediction, schedule the expiry of each timer that the step has started.
        """
        if finished(self.config, after):
            return
        if after.prediction is None:
            if after.sample != before.sample:
                self.at(self.now, node, Sample(after.sample, 0))
            return
        for timer in (collection_timer, time_out):
            own = timer(self.config, after)
            if event == own or before.prediction is None or own != timer(self.config, before):
                self.at(self.now + _duration(own), node, own)


def _duration(timer: Event) -> float:
    if isinstance(timer, BallotTimeOut):
        return 2 * TIME_OUT if timer.again else TIME_OUT
    return COLLECTION


def test_one_early_time_out_delays_a_decision_and_no_more() -> None:
    """Node 3 is silent.  Node 0 enters the next ballot alone, since its timer expired too early."""
    timed = TimedNodes(
        Config(4, 1, HARDENED, samples=1, keep_early=True, proofs=0), [0, 1, 2], lambda now: 1
    )
    timed.at(0.5, 0, time_out(timed.config, timed.states[0]._replace(prediction=0)))
    timed.run(until=3 * TIME_OUT)
    assert timed.decided == {node: {0: 0} for node in range(3)}


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [4, *in_soak(7)])
@pytest.mark.parametrize("loses", [False, True])
def test_after_any_start_all_samples_are_decided(nodes: int, loses: bool) -> None:
    faults = (nodes - 1) // 3
    for seed in seed_range(ci=6, soak=40 if nodes == 4 else 12):
        random = Random(seed)
        calm = random.uniform(0, 100)

        def delay(now: float, random: Random = random, calm: float = calm) -> float | None:
            if now >= calm:
                return 1
            lost = loses and random.random() < 0.5
            return None if lost else min(random.expovariate(0.1), calm - now + 1)

        config = Config(nodes, faults, HARDENED, samples=6, keep_early=True, proofs=6)
        silent = random.sample(range(nodes), faults)
        timed = TimedNodes(config, [node for node in range(nodes) if node not in silent], delay)
        timed.run(until=calm + 100 * TIME_OUT)
        assert all(finished(config, state) for state in timed.states.values()), seed
        assert len({tuple(sorted(labels.items())) for labels in timed.decided.values()}) == 1


def test_a_node_that_was_cut_off_holds_nobody_up() -> None:
    """Node 2 misses 40 samples.  Then node 3 falls silent, and a quorum needs node 2."""
    config = Config(4, 1, HARDENED, samples=45, keep_early=True, proofs=45)
    timed = TimedNodes(config, [0, 1, 2, 3], lambda now: 1)
    behind = timed.states.pop(2)
    while timed.states[0].sample < 40:
        timed.step()
    del timed.states[3]
    timed.states[2] = behind
    timed.at(timed.now, 2, Sample(0, 0))
    timed.run(until=timed.now + 20 * TIME_OUT)
    assert [state.sample for state in timed.states.values()] == [45, 45, 45]
    assert len(timed.decided[2]) == 45


@pytest.mark.parametrize("outage", [100, 10_000])
def test_nodes_decide_soon_after_an_outage_of_any_length(outage: int) -> None:
    """Nodes 0 and 1 are down at first; node 2 cannot decide without them, as node 3 is silent."""
    timed = TimedNodes(
        Config(4, 1, HARDENED, samples=1, keep_early=True, proofs=0), [0, 1, 2], lambda now: 1
    )
    away = {node: timed.states.pop(node) for node in (0, 1)}
    timed.run(until=outage)
    timed.states |= away
    for node in away:
        timed.at(outage, node, Sample(0, 0))
    timed.run(until=outage + 3 * TIME_OUT)
    assert timed.decided == {node: {0: 0} for node in range(3)}


def test_three_nodes_that_heard_nothing_of_each_other_meet_again() -> None:
    """Messages are lost until every node has entered ballot 1; afterwards the nodes decide."""
    calm = 500
    config = Config(4, 1, HARDENED, samples=1, keep_early=True, proofs=0)
    timed = TimedNodes(config, [0, 1, 2], lambda now: 1 if now > calm else None)
    timed.run(until=calm)
    assert {state.ballots.ballot for state in timed.states.values()} == {1}
    timed.run(until=calm + 5 * TIME_OUT)
    assert timed.decided == {node: {0: 0} for node in range(3)}


@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_a_node_can_hear_decisions_in_any_order(order: tuple[int, ...]) -> None:
    """Node 3 gets the proofs that samples 0 to 2 are decided, in any order.

    Its history and rewards are the same as if the proofs had arrived in ascending order.
    """
    config = Config(4, 1, HARDENED, samples=3, keep_early=True, proofs=0)
    proofs = [
        DecisionProof(sender, sample, 0, evidence("BAAA" if sample == 0 else "AAAA", sample), 0b111)
        for sample, sender in enumerate((1, 0, 0))
    ]
    in_order, mixed = SimulatedNodes(config, [0, 1, 2]), SimulatedNodes(config, [0, 1, 2])
    for sample in range(3):
        in_order.receive(proofs[sample].node, 3, proofs[sample])
        mixed.receive(proofs[order[sample]].node, 3, proofs[order[sample]])
    assert finished(config, mixed.states[3])
    assert mixed.states == in_order.states
    assert mixed.records == in_order.records


def test_one_proof_of_a_decision_is_kept() -> None:
    """The proof of a decision can come from any sender, but a quorum must have signed it."""
    nodes = SimulatedNodes(Config(4, 1, HARDENED, keep_early=True, proofs=0), [0, 1, 2])
    for sender, signers, reason in (
        (0, 0b011, Reason.INVALID_LOCK),
        (0, 0b111, None),
        (1, 0b1110, Reason.DUPLICATE),
    ):
        proof = DecisionProof(sender, 5, 0, evidence("AAAA", 5), signers)
        assert nodes.receive(sender, 3, proof).ignored is reason
    assert len(nodes.states[3].early) == 1
