"""Runs are replayed step by step, and impossible events are refused."""

from collections.abc import Sequence
from fractions import Fraction

import pytest

from poqi_core import HARDENED, PAPER, SYNCHRONOUS, Config, Softmax
from poqi_core.history import Entry, Facet, Record, Rewards, ViewOutcome, extend_record
from poqi_core.messages.events import (
    BallotTimeOut,
    CollectionClosed,
    Crash,
    Event,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
)
from poqi_core.messages.message_types import (
    BallotChange,
    Commit,
    DecisionProof,
    Endorsement,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    Proposal,
    Relay,
    SignedPrediction,
    ViewChange,
)
from poqi_core.messages.prediction import Batch
from poqi_core.messages.quoted_signatures import Statement, quoted, statements
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Conflicted, Decided, DecisionRule, Rejected
from poqi_core.runs.faults_and_networks import CRASH, SILENCE
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Delivery, Run
from tests.core.helpers.core_runs import (
    PROPOSAL,
    classify,
    execute,
    execution,
    faulty,
    perform,
    refused,
)
from tests.core.helpers.simulated_nodes import ONE, A, B, evidence

PREPARE = Prepare(0, A, A, 0, ONE)


def test_a_run_shows_each_step_and_where_it_departs() -> None:
    deliveries = [Delivery(0, Sample(0, B))]
    run = Run(Config(1, 0, PAPER, 1), "asynchronous", 0, (0,), ({0: B},), (*deliveries * 2,))
    steps = execute(run)
    first = next(steps)
    assert (first.delivery, first.before) == (deliveries[0], initial(run.config, 0))
    assert first.record == Record(
        history=(Entry(0, B),), outcomes=(ViewOutcome(0, B),), rewards=(Rewards(0, (Fraction(2),)),)
    )
    assert next(steps).after == first.after
    wrong = Run(run.config, "asynchronous", 0, (0,), ({0: B},), (Delivery(0, Sample(0, A)),))
    with pytest.raises(DepartureError, match="step 1: node 0 predicts 1 for sample 0"):
        list(execute(wrong))


@pytest.mark.parametrize(
    ("node", "event", "reason"),
    [
        (0, Sample(0, A), "node 0 is not an honest node of this run"),
        (9, Sample(0, A), "node 9 is not an honest node of this run"),
        (1, Sample(1, A), "sample 1 does not exist"),
        (1, Sample(-1, A), "sample -1 does not exist"),
        (1, Sample(0, Softmax(B, (0.0, 1.0))), "node 1 predicts 0 for sample 0"),
        (1, Received(2, Commit(2, A, A, 0, ONE)), "the honest node 2 did not send this to node 1"),
        (1, RoundEnded(0, 0), "an asynchronous network has no rounds that could end"),
    ],
)
def test_events_that_could_not_have_happened_are_refused(
    node: int, event: Event, reason: str
) -> None:
    assert refused(execution("?AAA"), node, event) == reason


def test_a_message_arrives_at_any_later_time_any_number_of_times_and_lies_at_any() -> None:
    made = execution("AA?A")
    perform(made, 0, (1, Received(2, Commit(2, B, B, 0, ONE))))
    classify(made)
    perform(made, 0, *((1, Received(0, PROPOSAL)),) * 2)
    assert made.states[1].log.agreed
    assert made.states[1].log.commits


def test_a_silent_node_says_nothing_and_a_crashed_one_nothing_more() -> None:
    for network in ("asynchronous", "rounds"):
        said = refused(faulty(SILENCE, network), 1, Received(0, PROPOSAL))
        assert said == "node 0 sends nothing in this run (fault silence)"
    made = faulty(CRASH)
    assert refused(made, 1, Crash()) == "node 1 cannot crash in this run"
    classify(made)
    perform(made, 0, (0, Sample(0, A)))
    heard = made.fork()
    perform(heard, 1, (1, Received(0, PROPOSAL)))
    assert heard.states[1].log.agreed
    perform(made, 0, (0, Crash()))
    assert refused(made, 0, Received(1, PREPARE)) == "node 0 has crashed"


def test_a_batch_says_itself_what_its_inputs_are() -> None:
    made = execution("AAAA", profile=HARDENED)
    perform(made, 0, (1, Sample(0, Batch(7, (B,)))))
    assert made.states[1].prediction == Batch(7, (B,))


# Lock-step rounds


def test_in_rounds_a_message_arrives_in_the_round_after_it_was_sent() -> None:
    """In lock-step rounds, each message arrives exactly once, in the round after it was sent."""
    made = execution("AAAA", network="rounds")
    perform(made, 0, *((node, Sample(0, A)) for node in range(3)))
    lacking = refused(made, 1, Received(0, PROPOSAL), 1)
    assert lacking.startswith("round 0 cannot end before node 3 handles Sample(index=0")
    perform(made, 0, (3, Sample(0, A)))
    assert "arrives in this round" in refused(made, 1, Received(0, PROPOSAL))
    both = [(node, Received(0, sent)) for node in (1, 2, 3) for sent in (PROPOSAL, PREPARE)]
    perform(made, 1, *both[:-1])
    assert "arrives in this round" in refused(made, 1, Received(0, PROPOSAL), 1)
    lacking = refused(made, 0, Received(1, PREPARE), 2)
    assert lacking.startswith("round 1 cannot end before node 3 handles Received(sender=0")
    perform(made, 1, both[-1])
    assert refused(made, 1, Sample(0, A)) == "round 0 is over"


def test_in_rounds_a_timer_runs_out_once_and_only_where_nothing_else_happens() -> None:
    """The primary is silent, so round 1 is idle and the timers of all honest nodes expire in it."""
    made = execution("?AAA", network="rounds", timeout="vote")
    perform(made, 0, (1, Sample(0, A)))
    assert refused(made, 1, TimeOut(0)).startswith("a timer expires only once, and only in a round")
    perform(made, 0, (2, Sample(0, A)), (3, Sample(0, A)))
    with pytest.raises(DepartureError, match="handles TimeOut"):
        made.fork().advance_to(2)
    perform(made, 1, (1, TimeOut(0)))
    assert "expires only once" in refused(made, 1, TimeOut(0), 1)
    assert {delivery.node for delivery in made.pending()} == {2, 3}


def test_in_rounds_a_far_round_is_as_near_as_the_next() -> None:
    made = execution("?AAA", network="rounds")
    classify(made)
    perform(made, 10**12, (1, Received(0, PrePrepare(0, B, 0, ONE))))
    assert made.states[1].log.objected


def test_in_rounds_a_message_of_a_later_step_is_held() -> None:
    """In lock-step rounds, a message for a later view is kept until the receiver enters that view.

    Node 1's proposal for view 1 reaches node 3 in round 1.  Node 3 enters view 1 only in round 3,
    and can still handle the proposal then.
    """
    made = execution("?A?A", network="rounds")
    classify(made)
    vote = Received(2, ViewChange(2, 1, True, ONE))
    perform(made, 0, (1, Received(0, PrePrepare(0, B, 0, ONE))), (1, vote))
    perform(made, 1, (3, Received(1, ViewChange(1, 1, True, ONE))))
    perform(made, 3, (3, vote))
    proposal = Delivery(3, Received(1, PrePrepare(1, A, 1, ONE)), 3)
    assert proposal in list(made.honest_steps())
    assert made.perform(proposal).after.log.agreed


def test_a_round_that_nodes_count_is_over_once_and_after_all_that_arrives_in_it() -> None:
    made = execution("AB?", network="rounds", profile=SYNCHRONOUS)
    classify(made)
    perform(made, 0, (0, RoundEnded(0, 0)))
    shown = Received(2, Relay(2, SignedPrediction(2, 0, A), 0b100))
    assert refused(made, 0, shown) == "this round is over for node 0"
    assert "round 0 cannot end before node 1 handles RoundEnded" in refused(made, 0, shown, 1)
    perform(made, 0, (1, RoundEnded(0, 0)))
    assert "the round cannot end before node 0 handles" in refused(made, 0, RoundEnded(0, 1), 1)
    perform(made, 1, (0, shown))


# What is left to happen


def test_honest_steps_are_all_that_can_still_change_a_node() -> None:
    made = execution("AAAA")
    assert set(made.honest_steps()) == {Delivery(node, Sample(0, A)) for node in range(4)}
    classify(made)
    possible = list(made.honest_steps())
    assert possible == [Delivery(node, Received(0, PROPOSAL)) for node in (1, 2, 3)], (
        "a prepare waits for its pre-prepare"
    )
    while (delivery := next(made.honest_steps(), None)) is not None:
        made.perform(delivery)
    assert [record.history for record in made.records.values()] == [(Entry(0, A),)] * 4


def test_honest_steps_are_time_outs_and_collections_too() -> None:
    assert Delivery(1, TimeOut(0)) in list(execution("AAAA", timeout="vote").honest_steps())
    collecting = execution("AAAA", collect="round")
    classify(collecting)
    assert Delivery(0, CollectionClosed(0)) in list(collecting.honest_steps())


def test_a_node_that_has_used_up_its_views_or_ballots_is_not_followed() -> None:
    voted = execution("???A", views=1)
    assert voted.run.is_within_limits(voted.states[3])
    perform(voted, 0, *((3, Received(node, ViewChange(node, 1, True, ONE))) for node in (1, 2)))
    assert not voted.run.is_within_limits(voted.states[3])
    changed = execution("?AAB", profile=HARDENED, ballots=1)
    perform(changed, 0, (1, Sample(0, A)), (1, BallotTimeOut(0, 0)))
    assert not changed.run.is_within_limits(changed.states[1])
    assert not [delivery for delivery in changed.honest_steps() if delivery.node == 1]
    perform(changed, 0, (2, Sample(0, A)), (3, Sample(0, B)), (2, BallotTimeOut(0, 0)))
    left = {(delivery.node, type(delivery.event)) for delivery in changed.honest_steps()}
    assert left == {(3, BallotTimeOut)}, "nobody is called into a ballot that is not followed"


# What a node has shown, and what it has signed


def test_a_record_follows_only_the_facets_that_are_asked_for() -> None:
    after = initial(Config(2, 0), 0)
    outputs = (
        Rejected(0, 0),
        Conflicted(0, 0),
        Decided(0, A, 1, DecisionRule.EXPERTS),
        Decided(1, B, 1, DecisionRule.CONSENSUS),
    )
    for facet, record in {
        Facet(0): Record(),
        Facet.HISTORY: Record(history=(Entry(0, A), Entry(1, B))),
        Facet.CONFLICTS: Record(conflicts=(0,)),
        Facet.OUTCOMES: Record(outcomes=(ViewOutcome(0, None), ViewOutcome(1, B))),
        Facet.REWARDS: Record(rewards=(Rewards(0, (ONE, ONE)), Rewards(1, (ONE, ONE)))),
    }.items():
        assert extend_record(Record(), outputs, after, facet) == record


SAID = evidence("AAB")
LOCK = PreparedCertificate(0, SAID, 0b101)
LOCKED = (*SAID, EvidencePrepare(0, 0, 0, SAID), EvidencePrepare(2, 0, 0, SAID))


@pytest.mark.parametrize(
    ("message", "whose"),
    [
        (SAID[0], ()),
        (Commit(3, A, A, 0, ONE), ()),
        (Proposal(3, 0, 0, SAID, None), SAID),
        (Proposal(3, 0, 1, SAID, LOCK), (*SAID, *LOCKED)),
        (EvidencePrepare(3, 0, 0, SAID), SAID),
        (EvidenceCommit(3, 0, 0, SAID), SAID),
        (BallotChange(3, 0, 1, None), ()),
        (BallotChange(3, 0, 1, LOCK), LOCKED),
        (DecisionProof(3, 0, 2, SAID, 0b10), (*SAID, EvidenceCommit(1, 0, 2, SAID))),
        (Relay(1, SAID[0], 0b11), (SAID[0], Endorsement(1, SAID[0]))),
    ],
)
def test_what_a_message_quotes(message: Message, whose: Sequence[Statement]) -> None:
    assert tuple(quoted(message)) == tuple(whose)
    own = (message,) if isinstance(message, Statement) else ()
    assert tuple(statements(message)) == (*own, *whose)


@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
def test_a_faulty_node_quotes_only_what_honest_nodes_have_signed(network: str) -> None:
    """The faulty leader proposes evidence with the signed predictions of honest nodes.

    In lock-step rounds the honest nodes must have signed them in an earlier round.
    """
    made = execution("?AAB", network=network, profile=HARDENED)
    perform(made, 0, (1, Sample(0, A)))
    true, false = (Received(0, Proposal(0, 0, 0, evidence(said), None)) for said in ("BAA", "BAB"))
    assert "has not signed" in refused(made, 1, true)
    perform(made, 0, (2, Sample(0, A)), (3, Sample(0, B)))
    number = int(network == "rounds")
    if number:
        assert "has not signed" in refused(made, 1, true)
    assert "the honest node 2 has not signed" in refused(made, 1, false, number)
    perform(made, number, (1, true))
    assert made.states[1].ballots.candidate
