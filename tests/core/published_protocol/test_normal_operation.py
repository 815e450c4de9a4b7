"""Tests of section III.2 of the paper, from a sample to its decision, under each reading."""

import pytest

from poqi_core import LITERAL, Clause, Softmax, finished
from poqi_core.messages.events import CollectionClosed, Sample
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
)
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import Conflicted, Decided, DecisionRule, Rejected, Send
from tests.core.helpers.simulated_nodes import ONE, A, B, C, objections, start_nodes

PREPARE = Prepare(0, A, A, 0, ONE)


def test_a_sample_has_its_order_and_its_label() -> None:
    nodes = start_nodes("....", samples=2)
    assert nodes.happen(1, Sample(1, A)).ignored is Reason.EARLY
    assert nodes.happen(1, Sample(-1, A)).ignored is Reason.STALE
    assert nodes.happen(1, Sample(0, -1)).ignored is Reason.MALFORMED
    assert nodes.happen(1, Sample(0, Softmax(2, (0.5, 0.5)))).ignored is Reason.MALFORMED
    assert nodes.happen(1, Sample(0, B)).clauses == [Clause.SAMPLE]
    assert nodes.happen(1, Sample(0, A)).ignored is Reason.DUPLICATE


# Collection, eq. (5)


def test_only_matching_predictions_are_collected_and_combined() -> None:
    """The primary collects predictions with its own label, and sends their average."""
    nodes = start_nodes(".????", collect="round")
    assert nodes.receive(1, 0, NodePrediction(1, A, 0)).ignored is Reason.EARLY
    assert nodes.happen(0, CollectionClosed(0)).ignored is Reason.EARLY
    nodes.sample(0, [Softmax(A, (0.75, 0.25))])
    for prediction, reason in (
        (Softmax(B, (0.25, 0.75)), Reason.OTHER_LABEL),
        (Softmax(A, (1.0,)), Reason.MALFORMED),
        (A, Reason.MALFORMED),
        (Softmax(A, (1.0, 0.0)), None),
        (Softmax(A, (0.5, 0.5)), Reason.DUPLICATE),
    ):
        assert nodes.receive(1, 0, NodePrediction(1, prediction, 0)).ignored is reason
    done = nodes.happen(0, CollectionClosed(0))
    assert done.sent == [Prepare(0, A, Softmax(A, (0.875, 0.125)), 0, ONE)]
    assert [tally.senders for tally in nodes.states[0].log.prepares] == [1 << 0]
    assert nodes.receive(2, 0, NodePrediction(2, A, 0)).ignored is Reason.PREPARED_ALREADY


@pytest.mark.parametrize(
    ("value", "waits_for"), [("1", 0), ("2", 1), ("quorum", 2), ("round", None)]
)
def test_reading_collect(value: str, waits_for: int | None) -> None:
    nodes = start_nodes("AA???", collect=value)
    for node in range(1, 4):
        prepared = bool(nodes.states[0].log.prepared)
        assert prepared is (waits_for is not None and node > waits_for)
        nodes.receive(node, 0, NodePrediction(node, A, 0))
    closed = nodes.happen(0, CollectionClosed(0))
    assert closed.ignored is (None if value == "round" else Reason.NOT_BINDING)
    assert nodes.states[0].log.prepared == ((A, A),)
    if value == "round":
        assert nodes.happen(0, CollectionClosed(1)).ignored is Reason.EARLY
        assert nodes.happen(1, CollectionClosed(0)).ignored is Reason.NOT_FOR_THIS_NODE
        assert nodes.happen(0, CollectionClosed(0)).ignored is Reason.PREPARED_ALREADY


# Prepare


def test_only_the_primarys_own_prepare_is_passed_on_and_only_the_first() -> None:
    nodes = start_nodes("?A??", LITERAL)
    assert nodes.receive(0, 1, PREPARE).ignored is Reason.EARLY, "before the pre-prepare"
    nodes.receive(0, 1, PrePrepare(0, A, 0, ONE))
    for sender, final, relays in ((2, A, False), (0, A, True), (0, B, False)):
        done = nodes.receive(sender, 1, Prepare(0, A, final, 0, ONE))
        assert (Clause.RELAY in done.clauses) is relays


@pytest.mark.parametrize(("value", "reason"), [("yes", Reason.OTHER_FINAL), ("no", None)])
def test_reading_check_final(value: str, reason: Reason | None) -> None:
    nodes = start_nodes("?A??", check_final=value)
    nodes.receive(0, 1, PrePrepare(0, A, 0, ONE))
    assert nodes.receive(0, 1, Prepare(0, A, B, 0, ONE)).ignored is reason


def test_a_primary_counts_no_prepare_before_its_own() -> None:
    nodes = start_nodes("A???", collect="round")
    assert nodes.receive(1, 0, PREPARE).ignored is Reason.EARLY


def test_prepares_with_different_final_labels_are_counted_separately() -> None:
    nodes = start_nodes("A????", check_final="no", collect="1")
    for sender, final in ((1, B), (2, C), (1, C)):
        assert nodes.receive(sender, 0, Prepare(0, A, final, 0, ONE)).ignored is None
    tallies = nodes.states[0].log.prepares
    assert [(tally.senders, tally.final) for tally in tallies] == [(0b1, A), (0b10, B), (0b110, C)]
    assert nodes.states[0].log.committed == ()


# Commit


@pytest.mark.parametrize(("value", "needed"), [("2f+1", 3), ("majority", 4), ("intersecting", 5)])
def test_reading_quorum(value: str, needed: int) -> None:
    """With N = 7 and f = 1, a quorum has three, four or five nodes.

    The reading ``quorum`` chooses between 2f+1 nodes, a ``majority`` of more than N/2 nodes, and
    ``intersecting`` quorums of more than (N+f)/2 nodes.
    """
    nodes = start_nodes("A??????", quorum=value, collect="1")
    for supporter in range(1, needed):
        assert not nodes.states[0].log.committed
        nodes.receive(supporter, 0, PREPARE)
    assert nodes.states[0].log.committed == (A,)


def test_prepares_with_the_same_labels_are_counted_together() -> None:
    """Prepares with the same labels count together, even if their rewards and vectors differ."""
    nodes = start_nodes(".????", check_final="no", collect="1")
    nodes.sample(0, [Softmax(A, (0.75, 0.25))])
    for sender, final in ((1, B), (2, C), (3, Softmax(A, (0.5, 0.5)))):
        assert nodes.receive(sender, 0, Prepare(0, A, final, 0, ONE / 2)).sent == []
    done = nodes.receive(4, 0, Prepare(0, A, Softmax(A, (1.0, 0.0)), 0, ONE))
    # The commit has the vector of the prepare that the node has counted first.
    assert done.sent == [Commit(0, A, Softmax(A, (0.75, 0.25)), 0, ONE)]


@pytest.mark.parametrize(("value", "committed"), [("yes", ()), ("no", (A,))])
def test_reading_commit_needs_prepare(value: str, committed: tuple[int, ...]) -> None:
    """Node 3 predicts B, but with ``commit_needs_prepare=no`` it commits the others' label A."""
    nodes = start_nodes("???B", commit_needs_prepare=value)
    for node in range(3):
        done = nodes.receive(node, 3, PREPARE)
        assert done.ignored is (Reason.OTHER_LABEL if value == "yes" else None)
    assert nodes.states[3].log.committed == committed
    sent = [Commit(3, B, A, 0, ONE)] if value == "no" else []
    assert [message for done in nodes.steps for message in done.sent] == sent


def test_reading_commit_needs_prepare_no_who_has_committed_still_passes_the_prepare_on() -> None:
    nodes = start_nodes("?A???", commit_needs_prepare="no")
    nodes.receive(0, 1, PrePrepare(0, A, 0, ONE))
    for node in (2, 3, 4):
        nodes.receive(node, 1, PREPARE)
    assert nodes.states[1].log.committed == (A,)
    assert Clause.RELAY in nodes.receive(0, 1, PREPARE).clauses
    assert nodes.receive(0, 1, PREPARE).ignored is Reason.DUPLICATE


@pytest.mark.parametrize("value", ["yes", "no"])
def test_reading_primary_commit_counts(value: str) -> None:
    nodes = start_nodes("AA??", primary_commit_counts=value, collect="2")
    counts = value == "yes"
    nodes.deliver()
    assert ((0, 2, 3) in nodes.recipients(Prepare)) is counts
    done = nodes.receive(2, 0, PREPARE)
    assert done.ignored is (None if counts else Reason.NOT_FOR_THIS_NODE)
    commit = nodes.receive(0, 1, Commit(0, A, A, 0, ONE))
    assert commit.ignored is (None if counts else Reason.NOT_A_VALIDATOR)


# Decision


@pytest.mark.parametrize(("value", "committed_to"), [("commits", (0, 2, 3)), ("obey", (0,))])
def test_reading_decide(value: str, committed_to: tuple[int, ...]) -> None:
    """With ``decide=commits``, every node decides, so commits go to all nodes.

    With ``decide=obey``, commits go only to the primary, which sends its decision to the other
    nodes.
    """
    obeys = value == "obey"
    deciding = start_nodes("AAAA", decide=value)
    deciding.deliver()
    assert deciding.decided(0) == {0: A}
    assert committed_to in deciding.recipients(Commit)
    assert bool(deciding.recipients(Decision)) is obeys
    told = start_nodes("???A", decide=value).receive(0, 3, Decision(0, A, 0))
    assert told.ignored is (None if obeys else Reason.NOT_BINDING)


def test_reading_decide_obey_the_primary_counts_its_own_commit_and_sends_it_to_nobody() -> None:
    nodes = start_nodes("A???", decide="obey", collect="1")
    for kind in (PREPARE, None):
        for node in (1, 2):
            nodes.receive(node, 0, kind or Commit(node, A, A, 0, ONE))
    assert nodes.decided(0) == {0: A}
    assert nodes.recipients(Commit) == set()


def test_a_node_alone_sends_nothing() -> None:
    nodes = start_nodes("A", faults=0)
    assert nodes.decided(0) == {0: A}
    assert [message for done in nodes.steps for message in done.sent] == []


def test_a_sender_has_a_limit_of_different_messages_that_count() -> None:
    """With four nodes, at most four different commits or decisions per sender are counted.

    Without this limit, a faulty node could fill the memory of an honest one.
    """
    nodes = start_nodes("???A", decide="obey", stop_after_decision="no")
    commits = [Commit(0, label, label, 0, ONE) for label in range(5)]
    decisions = [Decision(0, label, 0) for label in range(5)]
    counted = start_nodes("???A")
    assert [counted.receive(0, 3, one).ignored for one in commits] == [None] * 4 + [Reason.TOO_MANY]
    assert [nodes.receive(0, 3, one).ignored for one in decisions] == [None] * 4 + [Reason.TOO_MANY]
    assert nodes.receive(0, 3, decisions[0]).ignored is Reason.DUPLICATE


def test_a_node_decides_without_a_prediction() -> None:
    """A node can decide a label before its own neural network has classified the sample."""
    nodes = start_nodes("??????.", faults=2, samples=2)
    for node in range(1, 5):
        assert nodes.receive(node, 6, Commit(node, A, A, 0, ONE)).clauses == [Clause.COMMIT_LOG]
        assert nodes.receive(node, 6, Commit(node, A, A, 0, ONE)).ignored is Reason.DUPLICATE
    done = nodes.receive(0, 6, Commit(0, A, A, 0, ONE))
    assert done.facts == [Decided(0, A, 0, DecisionRule.CONSENSUS)]
    assert nodes.happen(6, Sample(0, A)).ignored is Reason.STALE
    assert nodes.happen(6, Sample(1, A)).clauses == [Clause.SAMPLE]


def test_commits_of_a_view_that_the_node_has_left_do_not_count() -> None:
    nodes = start_nodes("???A")
    objections(nodes, 3, 1, 2)
    assert nodes.receive(0, 3, Commit(0, A, A, 0, ONE)).ignored is Reason.STALE


def test_the_next_sample_begins_in_the_next_view() -> None:
    nodes = start_nodes("AAAA", samples=None)
    for index in range(5):
        nodes.sample(index, "AAAA")
        nodes.deliver()
        for state in nodes.states.values():
            assert (state.sample, state.view) == (index + 1, index + 1)
    assert nodes.decided(3) == dict.fromkeys(range(5), A)


@pytest.mark.parametrize("size", range(2, 8))
def test_messages_of_an_accepted_view_are_as_many_as_the_formula_says(size: int) -> None:
    """In a view whose primary is accepted, N nodes send (N-1)(2N+2) messages.

    These are N-1 pre-prepares, N-1 predictions, N-1 + (N-1)^2 prepares and N(N-1) commits.
    """
    nodes = start_nodes("A" * size, faults=(size - 1) // 3, quorum="intersecting")
    nodes.deliver()
    sent = sum(
        len(output.recipients)
        for done in nodes.steps
        for output in done.outputs
        if isinstance(output, Send)
    )
    assert sent == (size - 1) * (2 * size + 2)
    assert all(finished(nodes.config, state) for state in nodes.states.values())


@pytest.mark.parametrize("value", ["yes", "no"])
def test_reading_stop_after_decision(value: str) -> None:
    nodes = start_nodes("???A", samples=2, stop_after_decision=value)
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 0, ONE))
    stops = value == "yes"
    assert nodes.states[3].view == (1 if stops else 0)
    proposal = nodes.receive(0, 3, PrePrepare(0, A, 0, ONE))
    assert proposal.ignored is (Reason.STALE if stops else None)
    assert nodes.receive(0, 3, Commit(0, A, A, 0, ONE)).ignored is not None
    done = nodes.happen(3, Sample(1, B))
    assert (Clause.HISTORY in done.clauses) is not stops
    assert (nodes.states[3].sample, nodes.states[3].view) == (1, 1)
    assert not nodes.states[3].decided


def test_reading_stop_after_decision_no_only_the_next_sample_ends_a_decided_one() -> None:
    nodes = start_nodes("???A", samples=3, stop_after_decision="no")
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 0, ONE))
    assert nodes.happen(3, Sample(2, B)).ignored is Reason.EARLY
    assert nodes.happen(3, Sample(0, B)).ignored is Reason.DUPLICATE
    assert nodes.happen(3, Sample(1, B)).ignored is None


def test_reading_stop_after_decision_no_a_sample_is_rewarded_once() -> None:
    """If a node decides the sample again, with another label, the primary gets no second reward."""
    nodes = start_nodes("???????A", stop_after_decision="no")
    for label in (A, B):
        for node in range(3):
            nodes.receive(node, 7, Commit(node, label, label, 0, ONE))
        assert nodes.receive(3, 7, Commit(3, label, label, 0, ONE)).ignored is Reason.DUPLICATE
    assert [entry.label for entry in nodes.records[7].history] == [A, B]
    assert nodes.states[7].rewards[0] == 2
    assert nodes.happen(7, Sample(1, B)).ignored is Reason.FINISHED


def test_reading_stop_after_decision_no_a_late_commit_does_not_decide_again() -> None:
    """Node 3 decides when it has the commits of the three other nodes.

    Later it commits, too, and must not decide the sample a second time.
    """
    nodes = start_nodes("???A", stop_after_decision="no")
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 0, ONE))
    nodes.receive(0, 3, PrePrepare(0, A, 0, ONE))
    for node in range(2):
        last = nodes.receive(node, 3, Prepare(0, A, A, 0, ONE))
    assert Clause.COMMIT in last.clauses
    assert nodes.records[3].history == ((0, A),)


def test_reading_stop_after_decision_no_a_decided_sample_can_still_become_a_conflict() -> None:
    """A node decides label A, and then counts enough votes to reject the primary.

    With ``conflict_after=1``, one rejected primary makes the sample a conflict sample.  The node
    keeps the label that it has decided.
    """
    nodes = start_nodes("???A", stop_after_decision="no", conflict_after="1")
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 0, ONE))
    nodes.receive(1, 3, ViewChange(1, 1, True, ONE))
    done = nodes.receive(2, 3, ViewChange(2, 1, True, ONE))
    assert done.facts == [Rejected(0, 0), Conflicted(0, 0)]
    assert nodes.decided(3) == {0: A}
