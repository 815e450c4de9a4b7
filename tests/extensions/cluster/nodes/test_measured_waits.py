"""A peer that disturbs a ballot cannot lengthen the waits from which a leader's timeouts follow."""

import time
from random import Random

import pytest

from poqi_cluster.decision import DecidedBatch
from poqi_cluster.node.peers import SpeedOfNodes
from poqi_core import Config
from poqi_core.messages.message_types import BallotChange, DecisionProof
from poqi_core.node.state import BallotLog, Candidate
from poqi_core.readings import HARDENED

LEFT_EARLY = (BallotChange(3, 0, 1, None),)


@pytest.mark.parametrize("seed", range(5))
def test_only_an_undisturbed_ballot_raises_the_usual_wait(seed, monkeypatch) -> None:
    random, now = Random(seed), [1.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    speed = SpeedOfNodes(0, Config(4, 1, HARDENED))
    decision = DecidedBatch(DecisionProof(0, 0, 0, (), 0b0111), (), (), {}, None, None)
    for _ in range(40):
        before, changes = speed.usual, random.choice(((), LEFT_EARLY))
        speed.note_ballot(BallotLog(changes=changes), leads=True, lacks_votes=True)
        now[0] += before + random.uniform(0.1, 5)
        speed.note_ballot(BallotLog(candidate=Candidate(())), leads=True, lacks_votes=False)
        now[0] += before + random.uniform(0.1, 5)
        speed.note_decision(decision)
        assert (speed.usual > before) == (not changes)
