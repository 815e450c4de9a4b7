"""Each duty demands what its words say, and no more: summaries on both sides of its boundary."""

import pytest

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import (
    CHANGE,
    COMMIT,
    NO_MESSAGE,
    NONE,
    PREDICTION,
    PREPARE,
    PROOF,
    PROPOSAL,
)
from poqi_checker.poqi_protocol.conformance.summaries import state_summary
from poqi_core import Config
from poqi_core.node.state import initial
from poqi_core.readings import HARDENED
from tests.checker.helpers.boundary_cases import (
    MUST,
    MUST_NOT,
    Flip,
    case,
    check_boundaries,
    look_up,
)

GETS = duties.Peer._fields[2:]
FLAGS = duties.RuleMove._fields[4:]
USUAL = case(
    dict.fromkeys((*GETS, *FLAGS, *duties.KeptMessage._fields), False),
    case(sample=5, has_input=True, ballot=2, leader=1, begun=True, evidence="a", lock=NONE),
    case(prepared=False, committed=False, prediction=False, prepare=False, commit=False),
    case(held={0: 2, 1: 2, 2: 2, 3: NONE}, held_lock=NONE, answered=(NONE, NONE), sender=1),
    case(got=NO_MESSAGE, got_sample=5, got_ballot=2, got_lock=NONE, got_evidence="a"),
    case(sent=PROOF, sent_sample=5, sent_ballot=2, sent_lock=NONE, sent_evidence="a"),
    case(got_valid=True, sent_valid=True, proof=4, age=NONE, most=2, leaders=(0, 1)),
)
"""Node 0 of four, in ballot 2 of sample 5.  It holds the ballot changes of a quorum; node 1 leads,
sends, and is the peer.  A name with ``new_`` gives another value after the move."""


def state_of(*layers) -> duties.StateSummary:
    names = "held", "held_lock", "prediction", "prepare", "commit"
    known = []
    for node in range(4):
        held = [look_up(layers, name, node) for name in names]
        known.append(duties.PeerKnowledge(node, *held, *look_up(layers, "answered")))
    fields = [look_up(layers, name) for name in duties.StateSummary._fields[1:-4]]
    return duties.StateSummary(0, *fields, own=known[0], known=tuple(known), faults=1, quorum=3)


def message_of(values: dict, role: str) -> duties.MessageSummary:
    endings = "", "_sample", "_ballot", "_lock", "_evidence", "_valid"
    return duties.MessageSummary(*(values[role + ending] for ending in endings))


def missed_in(given: dict) -> set[str]:
    """Return all duties that the move with these values misses."""
    assert {name.removeprefix("new_") for name in given} <= USUAL.keys()
    values = USUAL | given
    after = {name.removeprefix("new_"): given[name] for name in given if name.startswith("new_")}
    old = state_of(given, USUAL)
    new = state_of(after, given, USUAL)
    got = message_of(values, "got")
    move = duties.RuleMove(old, new, values["sender"], got, *map(values.get, FLAGS))
    age = duties.ProofAge(values["proof"], values["age"], (values | after)["age"], values["most"])
    turns = tuple(duties.LeaderTurn(node, node in values["leaders"]) for node in range(4))
    due = [
        *duties.of_state(new),
        *duties.of_move(move),
        *duties.towards(move, duties.Peer(old.known[1], new.known[1], *map(values.get, GETS))),
        *duties.of_message(move, message_of(values, "sent")),
        *duties.of_proof(move, age),
        *duties.of_buffer(duties.KeptMessage(*map(values.get, duties.KeptMessage._fields))),
        *duties.of_turns(duties.Rotation(turns, faults=1)),
    ]
    return {duty.name for duty in due if not duty.holds}


PREPARED = case(prepared=True)
COMMITTED = case(prepared=True, committed=True)
PREPARES = case(new_prepared=True)
PROPOSES = case(new_prepared=True, leader=0)
ENTERS = case(new_ballot=3)
DECIDES = case(decides=True)
COLLECTION_ENDS = case(leader=0, is_collection=True, prediction={0: True, 1: True, 2: True})

BOUNDARIES = {
    "run its ballot's timer exactly from when a quorum has entered": [
        case(begun=MUST),
        case(held={2: Flip(2, 1)}),
        case(held=NONE, begun=MUST_NOT),
        case(held=NONE, prepared=MUST),
        case(held=NONE, ballot=Flip(0, 1)),
    ],
    "follow f+1 nodes to a later ballot": [case(held={1: 3, 2: Flip(2, 3)})],
    "count its own ballot change": [
        case(held={0: Flip(2, 1)}),
        case(held_lock={0: Flip(NONE, 0)}),
        case(PREPARED, held={0: Flip(2, 3)}),
        case(held=NONE, prepared=MUST),
        case(held=NONE, ballot=Flip(0, 1)),
    ],
    "commit on a quorum of prepares": [
        case(PREPARED, prepare={0: MUST}),
        case(PREPARED, prepare={0: True, 1: True, 2: MUST_NOT}),
        case(PREPARED, committed=MUST),
    ],
    "decide on a quorum of commits": [
        case(COMMITTED, commit={0: MUST}),
        case(COMMITTED, commit={0: True, 1: True, 2: MUST_NOT}),
        case(PREPARED, committed=MUST_NOT),
    ],
    "begin a later sample afresh": [
        case(DECIDES, new_sample=Flip(6, 5), new_ballot=0),
        case(DECIDES, new_sample=6, new_ballot=Flip(0, 1)),
    ],
    "stay in its sample until it decides, and never return to a ballot": [
        case(new_sample=6, decides=MUST),
        case(new_ballot=Flip(2, 1)),
    ],
    "take its input and keep it": [
        case(new_has_input=MUST),
        case(has_input=False, is_input=MUST_NOT),
    ],
    "decide on a valid proof": [
        case(got=PROOF, got_valid=MUST_NOT),
        case(got=PROOF, got_sample=Flip(4, 5)),
    ],
    "say that an early message waits": [
        case(got=PREDICTION, waits=MUST),
        case(got=PREDICTION, got_valid=MUST_NOT),
        case(got=PREDICTION, got_sample=Flip(4, 5)),
        case(got=PREDICTION, leader=0, leads_next=MUST_NOT),
        case(got=PROPOSAL, new_prepared=MUST),
        case(got=PROPOSAL, sender=Flip(2, 1)),
        case(got=Flip(CHANGE, PREPARE)),
        case(got=PREPARE, prepared=MUST),
        case(PREPARED, got=COMMIT, got_ballot=Flip(2, 3)),
    ],
    "leave a ballot only on its timeout, or with f+1 nodes ahead": [
        case(ENTERS, is_time_out=MUST),
        case(ENTERS, is_time_out=True, begun=MUST),
        case(is_time_out=True, new_ballot=Flip(3, 4)),
        case(ENTERS, held={0: 3, 1: 3, 2: Flip(3, 2)}),
    ],
    "begin a ballot afresh": [
        case(ENTERS, restarts=MUST),
        case(ENTERS, restarts=True, new_prepared=MUST_NOT),
    ],
    "collect its own prediction as the leader": [case(ENTERS, leader=0, prediction={0: MUST})],
    "leave a ballot on its timeout": [case(is_time_out=True, begun=MUST_NOT)],
    "restart its timers exactly when a quorum has entered its ballot": [
        case(restarts=MUST_NOT),
        case(begun=False, new_begun=True, restarts=MUST),
        case(new_begun=MUST),
    ],
    "keep what it has prepared or committed": [
        case(PREPARED, new_evidence=Flip("a", "b")),
        case(COMMITTED, new_committed=MUST),
    ],
    "keep its lock and its own prediction until it prepares": [
        case(new_lock=Flip(NONE, 1)),
        case(prediction=True, new_prediction={0: MUST}),
    ],
    "prepare only after a quorum has entered its ballot": [
        case(PREPARES, held={2: Flip(2, 1)}),
        case(PREPARES, held=NONE, ballot=Flip(0, 1)),
        case(PREPARES, held={1: NONE}, got=CHANGE, got_ballot=Flip(2, 1)),
    ],
    "prepare only what the leader has proposed": [
        case(PREPARES, got=PROPOSAL, sender=Flip(1, 2)),
        case(PREPARES, got=PROPOSAL, got_evidence=Flip("a", "b")),
    ],
    "propose only after every honest node could report its lock": [
        case(PROPOSES, held={3: Flip(2, 1)}),
        case(PROPOSES, is_collection=True, begun=MUST),
        case(PROPOSES, held=NONE, ballot=Flip(0, 1)),
    ],
    "propose when it has heard enough": [
        case(COLLECTION_ENDS, is_collection=MUST_NOT),
        case(COLLECTION_ENDS, prediction={0: True, 1: True, 2: MUST_NOT}),
        case(COLLECTION_ENDS, held={2: Flip(3, 2)}),
    ],
    "prepare a justified proposal": [
        case(got=PROPOSAL, sender=Flip(2, 1)),
        case(got=PROPOSAL, has_input=MUST_NOT),
        case(got=PROPOSAL, got_lock=0, held_lock={2: Flip(1, 0)}),
    ],
    "hold only ballot changes that it has got": [
        case(DECIDES, new_held=Flip(NONE, 2)),
        case(new_held_lock=Flip(NONE, 0)),
        case(new_held=3, got=CHANGE, got_ballot=Flip(3, 4)),
        case(new_held=3, got=CHANGE, got_ballot=3, got_sample=Flip(5, 4)),
    ],
    "keep a ballot change while it needs it": [
        case(new_held=NONE, new_prepared=MUST),
        case(new_held=NONE, new_ballot=Flip(3, 2)),
        case(new_held=Flip(2, NONE)),
        case(new_held=NONE, decides=MUST),
    ],
    "take a valid ballot change": [
        case(got=CHANGE, got_ballot=3, new_held=Flip(3, 2)),
        case(got=CHANGE, got_ballot=3, got_sample=Flip(4, 5)),
        case(got=CHANGE, got_ballot=3, has_input=MUST_NOT),
    ],
    "send its ballot change on each timeout": [case(is_time_out=True, gets_change=MUST)],
    "announce its new ballot": [case(ENTERS, gets_change=MUST), case(new_ballot=Flip(2, 3))],
    "send its prediction to the new leader": [case(ENTERS, gets_prediction=MUST)],
    "collect each prediction as the leader, and keep it": [
        case(got=PREDICTION, leader=Flip(2, 0)),
        case(prediction=True, new_prediction={1: MUST}),
    ],
    "send its prepare": [case(PREPARES, gets_prepare=MUST)],
    "send its proposal": [case(PROPOSES, gets_proposal=MUST), case(PREPARES, leader=Flip(1, 0))],
    "send its commit": [
        case(PREPARED, new_committed=True, gets_commit=MUST),
        case(PREPARED, new_committed=True, committed=MUST),
    ],
    "count each prepare until it commits": [
        case(PREPARED, got=PREPARE, got_evidence=Flip("b", "a")),
        case(PREPARED, got=Flip(COMMIT, PREPARE)),
        case(PREPARED, prepare=True, new_prepare=False, new_committed=MUST),
    ],
    "count each commit": [
        case(PREPARED, got=Flip(PREPARE, COMMIT)),
        case(PREPARED, commit=True, new_commit=MUST),
    ],
    "note only answers that it was asked for": [
        case(got=CHANGE, new_answered=Flip((5, 2), (5, 3))),
        case(got=Flip(CHANGE, PREPARE), new_answered=(5, 2)),
        case(answered=(4, 1), new_answered=Flip((4, 1), (4, 2))),
    ],
    "answer a late node with the proof": [
        case(got=CHANGE, has_proof=True, gets_proof=MUST),
        case(got=CHANGE, has_proof=True, answered=Flip((5, 3), (5, 2))),
    ],
    "send only valid messages": [case(sent_valid=MUST)],
    "send messages only about its sample and ballot": [
        case(sent=Flip(PROOF, COMMIT), sent_sample=4),
        case(sent=COMMIT, sent_ballot=Flip(2, 1)),
        case(sent=PREDICTION, sent_ballot=Flip(0, 2)),
        case(DECIDES, sent=COMMIT, sent_ballot=Flip(2, 3)),
        case(DECIDES, sent=Flip(COMMIT, CHANGE)),
    ],
    "report its own lock": [
        case(sent=CHANGE, sent_lock=Flip(NONE, 0)),
        case(sent=CHANGE, prepared=MUST_NOT),
    ],
    "vote only for what it has prepared": [
        case(PREPARED, sent=COMMIT, sent_evidence=Flip("a", "b")),
        case(sent=Flip(PREDICTION, PREPARE)),
        case(sent=COMMIT, decides=MUST),
    ],
    "propose with the latest lock that it has heard of": [
        case(sent=PROPOSAL, prepared=MUST_NOT),
        case(sent=PROPOSAL, sent_lock=0, held_lock={2: Flip(0, 1), 3: 1}),
        case(sent=PROPOSAL, sent_lock=0, got=CHANGE, got_lock=Flip(0, 1)),
    ],
    "keep the proof of its decision": [
        case(DECIDES, proof=5, new_age=Flip(0, NONE)),
        case(DECIDES, proof=Flip(4, 5)),
    ],
    "keep as many proofs as it is told to": [
        case(age=0, new_age=Flip(0, NONE)),
        case(DECIDES, age=0, new_age=Flip(1, 2)),
        case(DECIDES, age=Flip(1, 0), new_age=NONE),
    ],
    "buffer an early message": [
        case(arrives_early=True, is_kept=MUST),
        case(arrives_early=True, is_superseded=MUST),
    ],
    "keep a buffered message until it is handled": [case(was_kept=True, is_handled=MUST)],
    "retry each buffered message": [
        case(is_kept=True, ends_step=True, is_tried=MUST),
        case(is_kept=True, ends_step=MUST_NOT),
    ],
    "let f+1 nodes lead any f+1 ballots in a row": [case(leaders=Flip((2, 3), (3,)))],
}


def test_a_node_to_which_nothing_happens_misses_no_duty():
    assert missed_in({}) == set()


@pytest.mark.parametrize("duty", BOUNDARIES)
def test_a_duty_is_done_up_to_its_boundary_and_missed_beyond(duty):
    check_boundaries(lambda values: duty not in missed_in(values), BOUNDARIES[duty])


def summarized_quorum(nodes: int, faults: int) -> int:
    config = Config(nodes, faults, HARDENED)
    return state_summary(config, initial(config, 0)).quorum


@pytest.mark.parametrize(("edited", "counted"), [(4, 5), (5, 5), (6, 6), (7, 6)])
def test_the_duties_take_the_codes_quorum_only_within_the_lemmas(edited, counted, monkeypatch):
    monkeypatch.setattr(Config, "quorum", property(lambda config: edited))
    assert summarized_quorum(7, 1) == counted


@pytest.mark.parametrize(
    ("threshold", "least"),
    [(duties.more_than_f, 2), (duties.quorum, 5), (duties.all_but_f, 6), (duties.everyone, 7)],
)
def test_the_thresholds_among_seven_nodes_with_one_fault(threshold, least):
    usual = state_of(USUAL)
    known = tuple(usual.own._replace(node=node) for node in range(7))
    summary = usual._replace(known=known, quorum=summarized_quorum(7, 1))
    assert threshold(summary, lambda known: known.node < least)
    assert not threshold(summary, lambda known: known.node < least - 1)


def test_the_first_missed_duty_is_named():
    due = [duties.Duty("listen", True), duties.Duty("vote", False), duties.Duty("decide", False)]
    assert duties.first_missed(iter(due)) == "misses its duty to vote"
    assert duties.first_missed(iter(due[:1])) is None
