"""A step in ballots misses just the obligations that it breaks."""

import pytest

from poqi_checker.poqi_protocol.conformance.ballots import in_ballots, signatures_made
from poqi_checker.poqi_protocol.conformance.invariant import LockReport, Signatures
from poqi_core import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import BallotChange as Change
from poqi_core.messages.message_types import DecisionProof, Proposal, SignedPrediction
from poqi_core.messages.message_types import EvidenceCommit as Commit
from poqi_core.messages.message_types import EvidencePrepare as Prepare
from poqi_core.messages.message_types import PreparedCertificate as Lock
from poqi_core.node.state import BallotLog as Log
from poqi_core.node.state import Candidate, initial
from poqi_core.readings import HARDENED
from tests.checker.helpers.boundary_cases import case

CONFIG = Config(4, 1, HARDENED)
SAID = tuple(SignedPrediction(node, 0, 1) for node in range(4))
X, Y = SAID[:3], SAID[1:]
LOCKS = [Lock(ballot, X, 0b1110) for ballot in range(3)]
EMPTY, PREPARED = Log(), Log(candidate=Candidate(X))


def missed_in(old=EMPTY, new=None, sent=(), got=None, settled=(), own=(), absent=(), agrees=True):
    """Node 0 has signed its prediction and its ``own`` votes; others, all but what is absent."""

    def signed(statement):
        return statement not in absent and (statement.node != 0 or statement in (SAID[0], *own))

    before = initial(CONFIG, 0)._replace(ballots=old)
    after = before if new is None else before._replace(ballots=new)
    earlier = Signatures(CONFIG, signed, agrees)
    signatures = earlier._replace(made=signatures_made(earlier, before, after, sent))
    due = in_ballots(signatures, before, Received(1, got), after, sent, settled)
    return list(dict.fromkeys(words for words, holds in due if not holds))


def entered(ballot=2, lock=None) -> Log:
    """Return a log of ballot 2, with the changes of a quorum; the arguments are those of node 3."""
    return Log(
        2, changes=(Change(1, 0, 2, None), Change(2, 0, 2, None), Change(3, 0, ballot, lock))
    )


FIRST = case(new=PREPARED, sent=[Prepare(0, 0, 0, X)])
FREE = case(old=entered(), new=Log(2, candidate=Candidate(X)), sent=[Prepare(0, 0, 2, X)])
LOCKED = case(FREE, old=entered(lock=LOCKS[0]), got=Proposal(2, 0, 2, X, LOCKS[0]))
COMMITS = case(old=PREPARED, own=[Prepare(0, 0, 0, X)], sent=[Commit(0, 0, 0, X)])
COMMITS["new"] = PREPARED._replace(lock=LOCKS[0])
HOLDS_LOCK = case(old=Log(1, lock=LOCKS[0]), new=Log(2, lock=LOCKS[0]))
DECIDES = case(got=DecisionProof(1, 0, 2, X, 0b1110), settled=[X])

STEPS = [
    (case(old=PREPARED), None),
    (FIRST, None),
    (case(FIRST, sent=[Prepare(0, 0, 0, X), Prepare(0, 0, 0, Y)]), "nothing in this ballot"),
    (case(old=PREPARED, new=Log(candidate=Candidate(Y)), agrees=False), "nothing in this ballot"),
    (case(FIRST, new=EMPTY), "forgets a prepare"),
    (FREE, None),
    (case(FREE, absent=[LockReport(3, 0, 2, -1)]), "reports no lock"),
    (case(FREE, old=entered(ballot=3)), "reports no lock"),
    (case(FREE, old=entered(lock=LOCKS[0])), "reports no lock"),
    (case(FREE, old=Log(2), agrees=False), None),
    (case(FREE, sent=[Prepare(0, 0, 2, Y)], agrees=False), "nothing in this ballot"),
    (LOCKED, None),
    (case(LOCKED, old=entered(lock=LOCKS[1])), "reports no later lock"),
    (case(LOCKED, got=Proposal(2, 0, 2, X, LOCKS[2])), "reports no lock"),
    (case(LOCKED, absent=[Prepare(3, 0, 0, X)]), "in an earlier ballot"),
    (COMMITS, None),
    (case(COMMITS, absent=[Prepare(2, 0, 0, X), Prepare(3, 0, 0, X)]), "evidence in this ballot"),
    (case(COMMITS, old=Log(1), new=Log(1, lock=LOCKS[0])), "it has not left this ballot"),
    (case(COMMITS, new=PREPARED), "keeps no lock of its commit"),
    (case(COMMITS, new=PREPARED, agrees=False), None),
    (case(HOLDS_LOCK, sent=[Change(0, 0, 2, LOCKS[0])]), None),
    (case(HOLDS_LOCK, sent=[Change(0, 0, 2, None)]), "committed nothing in earlier ballots"),
    (case(HOLDS_LOCK, new=Log(2, (), (Change(0, 0, 2, None),), None, LOCKS[0])), "earlier ballots"),
    (case(old=Log(2, lock=LOCKS[1]), sent=[Change(0, 0, 2, LOCKS[0])]), "that it has committed"),
    (case(HOLDS_LOCK, sent=[Change(0, 0, 2, LOCKS[2])]), "sends an invalid lock"),
    (case(HOLDS_LOCK, sent=[Change(0, 0, 3, LOCKS[0])]), "a ballot that it has left"),
    (case(HOLDS_LOCK, new=Log(2)), "gives up its lock"),
    (case(HOLDS_LOCK, new=Log(2), agrees=False), None),
    (DECIDES, None),
    (case(DECIDES, absent=[Commit(3, 0, 2, X)]), "committed the evidence in one ballot"),
    (case(sent=[SAID[0], DecisionProof(0, 0, 0, X, 0b1110)]), None),
    (
        case(sent=[DecisionProof(0, 0, 0, X, 0b1110)], absent=[Commit(1, 0, 0, X)]),
        "signatures that it has not seen",
    ),
    # To quote a commit of its own is to sign it.
    (case(sent=[DecisionProof(0, 0, 0, X, 0b0111)]), "keeps no lock of its commit"),
    (case(sent=[SignedPrediction(0, 0, 2)]), "that its model has not given"),
]


@pytest.mark.parametrize(("step", "ending"), STEPS)
def test_a_step_misses_only_the_obligation_that_it_breaks(step, ending):
    missed = missed_in(**step)
    assert [words.endswith(ending or "?") for words in missed] == [True] * bool(ending), missed
