"""Tests of timeouts, early messages, and samples that nodes give up."""

import pytest

from poqi_core import Clause, Config, initial, step
from poqi_core.messages.events import NextSample, Received, Sample, TimeOut
from poqi_core.messages.message_types import Commit, PrePrepare, ViewChange
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import awaited_sample
from poqi_core.node.step_outputs import Undecided
from tests.core.helpers.simulated_nodes import ONE, A, B, objections, start_nodes


@pytest.mark.parametrize("value", ["none", "vote"])
def test_reading_timeout(value: str) -> None:
    """With ``timeout=vote``, a node whose timer expires votes against the primary.

    If the proposal arrives later, the node does not vote again.
    """
    nodes = start_nodes("?A??", timeout=value)
    done = nodes.happen(1, TimeOut(0))
    assert done.ignored is (Reason.NOT_BINDING if value == "none" else None)
    assert done.sent == ([] if value == "none" else [ViewChange(1, 1, True, ONE)])
    if value == "vote":
        assert nodes.happen(1, TimeOut(0)).ignored is Reason.DUPLICATE
        assert nodes.happen(1, TimeOut(1)).ignored is Reason.EARLY
        late = nodes.receive(0, 1, PrePrepare(0, B, 0, ONE))
        assert (late.clauses, late.sent) == ([Clause.OBJECT], [])
        assert (
            start_nodes("A???", timeout=value).happen(0, TimeOut(0)).ignored
            is Reason.NOT_A_VALIDATOR
        )


def test_early_messages_take_effect_in_the_order_of_the_protocol() -> None:
    """In view 0, node 3 gets the proposal of view 2, and then the votes that end view 1.

    When node 3 reaches view 1, the votes take effect first, and then the proposal.
    """
    nodes = start_nodes("???A", keep_early=True)
    nodes.receive(2, 3, PrePrepare(2, A, 2, ONE))
    nodes.receive(2, 3, ViewChange(2, 2, True, ONE))
    nodes.receive(0, 3, ViewChange(0, 2, True, ONE))
    objections(nodes, 3, 1, 2)
    assert nodes.states[3].view == 2
    assert nodes.states[3].log.agreed
    assert nodes.states[3].early == ()


def test_kept_votes_can_make_a_node_the_primary_at_once() -> None:
    nodes = start_nodes("??A?", samples=2, keep_early=True)
    assert nodes.happen(2, Sample(1, A)).ignored is Reason.EARLY
    objections(nodes, 2, 0, 3, view=1)
    objections(nodes, 2, 1, 3)
    assert nodes.states[2].view == 2
    assert Clause.ELECTION in nodes.steps[-1].clauses


def test_nothing_is_kept_that_is_too_far_ahead_or_can_never_count() -> None:
    config = Config(4, 1, samples=1, keep_early=True)
    state = initial(config, 3)
    for message in (PrePrepare(1, A, 5, ONE), ViewChange(1, 6, True, ONE)):
        assert step(config, state, Received(1, message))[0] is state
    farthest = step(config, state, Received(1, ViewChange(1, 5, True, ONE)))[0]
    assert len(farthest.early) == 1


def test_a_next_sample_gives_up_what_is_open() -> None:
    nodes = start_nodes("AAAA", samples=4)
    assert nodes.happen(1, NextSample(2, 5)).facts == [Undecided(0), Undecided(1)]
    state = nodes.states[1]
    assert (state.sample, state.view, state.opened, state.prediction) == (2, 5, 5, None)
    for event, reason in (
        (NextSample(2, 5), Reason.STALE),
        (NextSample(2, 7), None),
        (NextSample(3, 6), Reason.STALE),
        (NextSample(5, 8), Reason.MALFORMED),
        (NextSample(4, 8), None),
        (NextSample(4, 9), Reason.FINISHED),
        (Sample(3, A), Reason.FINISHED),
        (TimeOut(8), Reason.FINISHED),
        (Received(0, PrePrepare(0, A, 8, ONE)), Reason.FINISHED),
    ):
        assert nodes.happen(1, event).ignored is reason


def test_a_next_sample_cannot_undo_a_decision() -> None:
    """The event ``NextSample`` makes a node give up its sample.

    If the node has decided the sample already, the decision stays.
    """
    nodes = start_nodes("???A", samples=2, stop_after_decision="no")
    assert awaited_sample(nodes.states[3]) is None
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 0, ONE))
    assert awaited_sample(nodes.states[3]) == 1
    assert nodes.happen(3, NextSample(0, 1)).ignored is Reason.STALE
    assert nodes.happen(3, NextSample(1, 1)).facts == []
    assert nodes.decided(3) == {0: A}
    assert awaited_sample(nodes.states[3]) == 1


def test_a_node_and_a_view_that_do_not_exist_have_no_state() -> None:
    config = Config(4, 1)
    for node in (-1, 4):
        with pytest.raises(ValueError, match="does not exist"):
            initial(config, node)
    with pytest.raises(ValueError, match="views count from 0"):
        initial(config, 0, -1)
