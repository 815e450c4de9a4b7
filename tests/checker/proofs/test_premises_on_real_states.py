"""The states and events of random runs, and of a cluster's nodes, meet the proof's premises."""

from collections import Counter, deque
from random import Random

import pytest

from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.first_state import StartValues, first_state, is_possible
from poqi_checker.poqi_protocol.conformance.invariant import (
    Signatures,
    answer_of,
    invariant,
    is_verified,
    report_of,
)
from poqi_checker.poqi_protocol.conformance.kinds import direct_kinds
from poqi_checker.poqi_protocol.conformance.obligations import (
    direct_transition,
    first_failure,
    obligations,
)
from poqi_checker.question import Question
from poqi_checker.symbolic.executor import Executor
from poqi_cluster.node import replica
from poqi_cluster.storage.records import state_in
from poqi_common.type_hints import list_alternatives
from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Event, Received, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    EvidenceCommit,
    SignedPrediction,
)
from poqi_core.messages.prediction import Batch
from poqi_core.messages.quoted_signatures import statements
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Send
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.step import step
from tests.extensions.cluster.helpers.cluster_world import inputs
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.soaking import seed_range


class Premises:
    """Takes steps of honest nodes, and knows just the signatures that these have really made."""

    def __init__(self, honest) -> None:
        self.seen = Counter()
        self._honest, self._made, self._reached = set(honest), set(), set()
        self._executor = Executor(4)
        self._types = Arbitrary(self._executor)

    def is_signed(self, statement) -> bool:
        return statement.node not in self._honest or statement in self._made

    def step(self, config, state, event):
        signatures = Signatures(config, self.is_signed, True)
        if state not in self._reached:
            self._check_beginning(signatures, state)
        if isinstance(event, Sample):
            self._made.add(SignedPrediction(state.node, event.index, answer_of(event.prediction)))
        self._check_premises(signatures, state, event)
        taken = direct_transition(config, state, event)
        if not self.seen["restarts"]:  # A replayed step signs nothing new, and is not an action.
            assert first_failure(obligations(signatures, taken)) is None, taken
        after, outputs = step(config, state, event)
        for message in (one.message for one in outputs if isinstance(one, Send)):
            self._made.update(one for one in statements(message) if one.node == state.node)
            if isinstance(message, BallotChange):
                self._made.add(report_of(message))
        self._reached.add(after)
        self.seen["longest buffer"] = max(self.seen["longest buffer"], len(state.early))
        self.seen["batches"] += isinstance(state.prediction, Batch)
        self.seen["locks"] += state.ballots.lock is not None
        return after, outputs

    def resume(self, *given):
        """Return the state in which a node resumes; the node then sends its ballot change."""
        state = state_in(*given)
        self._made.update(map(report_of, state.ballots.changes))
        return state

    def _check_beginning(self, signatures, state) -> None:
        log = state.ballots
        given = StartValues(state.node, state.view, state.sample, log.ballot, log.lock)
        assert is_possible(signatures, given), state
        assert state == first_state(signatures.config, given, state.rewards)
        self.seen["resumed"] += log.ballot > 0
        self.seen["resumed with a lock"] += log.lock is not None

    def _check_premises(self, signatures, state, event) -> None:
        assert first_failure(invariant(signatures, state)) is None, state
        assert is_verified(self.is_signed, state, event), event
        assert self._types.fits(self._executor.lift(state), NodeState) is True, state
        assert self._types.fits(self._executor.lift(event), Event) is True, event
        kinds = direct_kinds(signatures.config, True)
        form = type(event.message if isinstance(event, Received) else event)
        assert any(form in list_alternatives(kind.event_type) for kind in kinds), event


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    "question",
    [
        Question(4, 1, HARDENED, samples=2, drawn=True),
        Question(4, 1, SYNCHRONOUS, "rounds", samples=2, drawn=True),
    ],
    ids=["hardened", "synchronous"],
)
def test_random_runs_meet_the_premises(question) -> None:
    seen = Counter()
    for seed in seed_range(ci=12, soak=200):
        random = Random(seed)
        run = run_of(question, draw_instance(question, random), [], random).run
        premises = Premises(run.honest)
        states = {node: initial(run.config, node, run.start_view) for node in run.honest}
        for node, event, *_ in run.deliveries:
            states[node] = premises.step(run.config, states[node], event)[0]
        seen |= premises.seen
    assert seen["batches"], seen
    assert seen["longest buffer"], seen


def test_a_node_with_a_full_buffer_meets_the_premises() -> None:
    """Node 3 misses the first of three batches, and so keeps the messages about the others."""
    config = Config(4, 1, HARDENED, keep_early=True, proofs=3)
    premises, states = Premises(range(4)), [initial(config, node) for node in range(4)]

    def give(first, *nodes, absent=None) -> None:
        waiting = deque((node, first) for node in nodes)
        while waiting:
            node, event = waiting.popleft()
            states[node], outputs = premises.step(config, states[node], event)
            for sent in (one for one in outputs if isinstance(one, Send)):
                peers = (peer for peer in sent.recipients if peer != absent)
                waiting.extend((peer, Received(node, sent.message)) for peer in peers)

    batches = [Sample(sample, Batch(sample, (1,))) for sample in range(3)]
    for batch in batches:
        for event in batch, BallotCollectionClosed(batch.index, 0):
            give(event, 0, 1, 2, absent=None if batch.index else 3)
    for batch in batches:
        give(batch, 3)
        give(BallotTimeOut(batch.index, 0), 3)  # Its ballot change is answered with a proof.
    assert premises.seen["longest buffer"] >= 8, premises.seen
    assert [state.sample for state in states] == [3] * 4


@pytest.mark.slow  # Runs real nodes.
def test_the_nodes_of_a_cluster_meet_the_premises(tmp_path, monkeypatch) -> None:
    premises, checksum, failures = Premises(range(4)), replica.crc32, []

    def watched(config, state, event):
        try:
            return premises.step(config, state, event)
        except AssertionError as error:
            failures.append(error)
            return step(config, state, event)

    async def restart(lab):
        await lab.kill(0, 1, 2, 3)
        premises.seen["restarts"] += 1
        lab.start(0, 1, 2, 3)

    async def scenario(lab):
        await lab.ask(1, 2, 3)
        await lab.caught_up()
        await restart(lab)
        await lab.ask(4, 5)
        await lab.caught_up()
        # An upgrade while a node is locked: the new core seems to answer old events otherwise.
        lab.nodes[0].classify(inputs(6))
        with monkeypatch.context() as patch:
            patch.setattr(replica, "step", without_commits)
            await lab.until(lambda: all(one.state.ballots.lock for one in lab.nodes.values()))
            await lab.kill(0, 1, 2, 3)
        monkeypatch.setattr(replica, "crc32", lambda *said: checksum(*said) ^ 1)
        monkeypatch.setattr(replica, "step", with_node_3_late)
        lab.start(0, 1, 2, 3)
        await lab.ask(7, 8)

    def with_node_3_late(config, state, event):
        """Withhold the labels of node 3 once it has resumed, so that it keeps all that it gets."""
        is_late = isinstance(event, Sample) and state.node == 3 and state.ballots.ballot > 0
        return (state, ()) if is_late else watched(config, state, event)

    def without_commits(config, state, event):
        is_commit = isinstance(getattr(event, "message", None), EvidenceCommit)
        return (state, ()) if is_commit else watched(config, state, event)

    monkeypatch.setattr(replica, "step", watched)
    monkeypatch.setattr(replica, "state_in", premises.resume)
    run_simulated(tmp_path, scenario)
    assert not failures
    assert premises.seen["longest buffer"] >= 6, premises.seen  # Two messages of each peer.
    assert all(premises.seen[one] for one in ("batches", "restarts", "resumed with a lock"))
