"""The invariant, and the obligations of a first state, on both sides of each boundary."""

import pytest

from poqi_checker.poqi_protocol.conformance import first_state
from poqi_checker.poqi_protocol.conformance.invariant import Signatures, invariant
from poqi_core import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import BallotChange, DecisionProof, SignedPrediction
from poqi_core.messages.message_types import PreparedCertificate as Lock
from poqi_core.node.state import Answered, BallotLog, BroadcastLog, Candidate, initial
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.boundary_cases import Flip, case, check_boundaries

SAID = tuple(SignedPrediction(node, 0, 1) for node in range(4))
TRUE, FORGED = SAID[:3], SAID[1:]  # Node 3 has signed nothing.
PROOF = DecisionProof(0, 0, 0, TRUE, 0b111)


def either(field: str, make, keeps, breaks) -> dict:
    return {field: Flip(make(keeps), make(breaks))}


def with_change(node=1, lock=None) -> BallotLog:
    return BallotLog(changes=(BallotChange(node, 0, 1, lock),))


IN_BALLOTS = [
    case(prediction=None, sample=Flip(0, -1)),
    case(decided=Flip(False, True)),
    case(node=Flip(2, 3)),
    either("answered", lambda n: (Answered(0, 0, 0), Answered(1, 0, 0), Answered(n, 0, 0)), 2, 1),
    either("answered", lambda node: (Answered(0, 0, 0), Answered(node, 0, 0)), 3, 4),
    case(proofs=Flip((PROOF,), (PROOF, PROOF))),
    either("proofs", lambda signers: (DecisionProof(0, 0, 0, TRUE, signers),), 0b111, 0b1110),
    either("ballots", lambda collected: BallotLog(0, collected), TRUE, FORGED),
    either("ballots", lambda ballot: BallotLog(1, lock=Lock(ballot, TRUE, 0b111)), 0, 1),
    either("ballots", with_change, 2, 3),
    either("ballots", lambda ballot: with_change(lock=Lock(ballot, TRUE, 0b111)), 0, 1),
    either("ballots", lambda evidence: BallotLog(candidate=Candidate(evidence)), TRUE, FORGED),
    either("ballots", lambda mask: BallotLog(candidate=Candidate(TRUE, commits=mask)), 1, 0b1001),
    either(
        "early", lambda said: (Received(1, BallotChange(1, 0, 1, Lock(0, said, 1))),), TRUE, SAID
    ),
]
IN_ROUNDS = [
    case(broadcast=BroadcastLog(1), prediction=Flip(1, None)),
    either("broadcast", BroadcastLog, 2, 3),
    either("broadcast", lambda caught: BroadcastLog(0, (), caught), 0b1000, 0b10000),
    either("broadcast", lambda caught: BroadcastLog(0, TRUE, caught), 0b1000, 0b100),
]


@pytest.mark.parametrize(("readings", "cases"), [(HARDENED, IN_BALLOTS), (SYNCHRONOUS, IN_ROUNDS)])
def test_the_invariant_holds_up_to_each_boundary(readings, cases):
    config = Config(4, 1, readings, keep_early=True, proofs=1)
    signatures = Signatures(config, lambda statement: statement.node != 3, True)

    def keeps_invariant(fields):
        state = initial(config, 0)._replace(**case(case(prediction=1), fields))
        return all(holds for _, holds in invariant(signatures, state))

    check_boundaries(keeps_invariant, cases)


BALLOTS = Signatures(Config(4, 1, HARDENED), lambda statement: True, True)
FRESH = first_state.StartValues(node=1, view=0, sample=0, ballot=0, lock=None)


def test_a_node_begins_with_numbers_that_exist_and_an_earlier_lock():
    cases = [case(view=Flip(0, -1)), case(ballot=Flip(2, 1), lock=Lock(1, TRUE, 0b111))]
    check_boundaries(lambda given: first_state.is_possible(BALLOTS, FRESH._replace(**given)), cases)


@pytest.mark.parametrize(
    ("fields", "failures"),
    [
        (case(view=1), ["has another number, view or sample than it was given"]),
        (case(rewards=(2,) * 4), ["has other rewards than it was given", "than node 0"]),
        (case(rewards=(1,) * 3), ["than it was given", "than node 0", "the reward of a node"]),
        (case(ballots=BallotLog(1)), ["has another ballot than it was given"]),
        (case(ballots=BallotLog(lock=Lock(0, TRUE, 0b111))), ["its lock", "an invalid lock"]),
    ],
)
def test_a_first_state_is_the_one_that_was_asked_for(fields, failures):
    state = first_state.first_state(BALLOTS.config, FRESH, (1,) * 4)._replace(**fields)
    due = first_state.of_first_state(BALLOTS, FRESH, (1,) * 4, state)
    found = [failure for failure, holds in due if not holds]
    assert all(words.endswith(end) for words, end in zip(found, failures, strict=True))
