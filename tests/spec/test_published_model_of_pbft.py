"""The checker's example PBFT has as many states as a published TLA+ model.

TLC counts the states of the published model, which is not part of this project.  The environment
variable ``POQI_TLA_EXAMPLES`` names a copy of https://github.com/tlaplus/Examples.  If it is not
set, the test is skipped.  Only a soak runs it, as CI has no such copy.
"""

import os
import re
from pathlib import Path

import pytest

from poqi_custom.examples import pbft
from tests.soaking import in_soak
from tests.spec.helpers.tlc import check, missing

PUBLISHED = Path(os.environ.get("POQI_TLA_EXAMPLES", "")) / "specifications"

pytestmark = [
    pytest.mark.skipif(bool(missing()), reason=missing() or "TLC is there"),
    pytest.mark.skipif(
        "POQI_TLA_EXAMPLES" not in os.environ,
        reason="POQI_TLA_EXAMPLES names no copy of https://github.com/tlaplus/Examples",
    ),
]

BYZANTINE_PAXOS = r"""
---- MODULE Run ----
EXTENDS Integers, FiniteSets
CONSTANTS Value, Acceptor, FakeAcceptor, ByzQuorum, WeakQuorum, NoValue, Views
VARIABLES maxBal, maxVBal, maxVVal, 2avSent, bmsgs
Upon1b == INSTANCE BPConProof WITH
  knowsSent <- [a \in Acceptor |-> {m \in bmsgs : m.type = "1b"}]
Others == INSTANCE BPConProof WITH knowsSent <- {}
Given_None == NoValue
Lies == [type : {"1b"}, bal : Views, mbal : {-1}, mval : {NoValue},
         m2av : {[val : Value, bal : Views]}, acc : FakeAcceptor]
  \cup [type : {"2av", "2b"}, bal : Views, val : Value, acc : FakeAcceptor]
Init ==
  /\ maxBal = [a \in Acceptor |-> 0]
  /\ maxVBal = [a \in Acceptor |-> -1]
  /\ maxVVal = [a \in Acceptor |-> NoValue]
  /\ 2avSent = [a \in Acceptor |-> {}]
  /\ bmsgs = Lies \cup [type : {"1a"}, bal : Views] \cup [type : {"1c"}, bal : Views, val : Value]
       \cup [type : {"1b"}, bal : {0}, mbal : {-1}, mval : {NoValue}, m2av : {{}}, acc : Acceptor]
Next == \E a \in Acceptor, b \in Views :
  Others!Phase1b(a, b) \/ Upon1b!Phase2av(a, b) \/ Others!Phase2b(a, b)
====
"""
"""The root module with which TLC counts the states of the published model.

Honest acceptors act as in the published module BPConProof.  At the beginning, leaders and faulty
("fake") acceptors have already sent all their messages.

A faulty acceptor sends a single 1b message in each ballot.  The message says that the acceptor has
not voted, but has sent 2av messages for all values.  Such a 1b message satisfies every condition of
KnowsSafeAt, so other 1b messages would add nothing.

In the initial state, phase 1 of ballot 0 is already over.  At all times, an acceptor knows every 1b
message that has been sent, because 1b messages are signed and come with the 1c message.
"""

BYZANTINE_PAXOS_CONFIGURATION = """
CONSTANTS
  Value = {{v1, v2}}
  Acceptor = {{a1, a2, a3}}
  FakeAcceptor = {{fa1}}
  ByzQuorum = {{{{a1, a2, fa1}}, {{a1, a3, fa1}}, {{a2, a3, fa1}}, {{a1, a2, a3}}}}
  WeakQuorum = {{{{a1, fa1}}, {{a2, fa1}}, {{a3, fa1}}, {{a1, a2}}, {{a1, a3}}, {{a2, a3}}}}
  Views = {{{views}}}
  NoValue = NoValue
  None <- [BPConProof] Given_None
INIT Init
NEXT Next
"""


@pytest.mark.parametrize(("views", "states"), in_soak((1, 125), (2, 35_588)))
def test_pbft(views: int, states: int, tmp_path: Path) -> None:
    published = (PUBLISHED / "byzpaxos" / "BPConProof.tla").read_text(encoding="utf-8")
    # TLC's parser cannot read the proofs, which begin with the first lemma about Next.
    actions = published[: published.index("LEMMA NextDef")] + "\n====\n"
    actions = re.sub(r"LEMMA BMessageLemma.*?(?=\n-----)", "", actions, flags=re.DOTALL)
    actions = actions.replace(", FiniteSetTheorems, TLAPS", "")
    (tmp_path / "BPConProof.tla").write_text(actions, encoding="utf-8")
    (tmp_path / "Run.tla").write_text(BYZANTINE_PAXOS, encoding="utf-8")
    text = BYZANTINE_PAXOS_CONFIGURATION.format(views=", ".join(map(str, range(views))))
    (tmp_path / "Run.cfg").write_text(text, encoding="utf-8")
    counted = check("Run.tla", "Run.cfg", tmp_path, tmp_path, spec=tmp_path)
    found = pbft.model(views=views).check("plain")
    assert (counted.states, counted.depth) == (found.states, found.depth + 1)
    assert counted.states == states
