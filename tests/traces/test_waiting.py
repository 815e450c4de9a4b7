"""What an undecided node is said to wait for, and to refuse."""

from dataclasses import replace

import pytest

from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidencePrepare,
    Proposal,
)
from poqi_core.node.counted_messages import Tally
from poqi_core.node.state import BallotLog, Candidate, ViewLog, initial
from poqi_core.readings import HARDENED, LITERAL, PAPER, SYNCHRONOUS
from poqi_traces.text.waiting import refusal, waits_for
from tests.traces.helpers.trace_runs import evidence

TALLIES = Tally(0, 0, 0b1, 0), Tally(1, 1, 0b110, 1)
PREPARED = ViewLog(heard=True, prepared=((0, 0),), prepares=TALLIES, commits=TALLIES[:1])
COMMITTED = PREPARED._replace(committed=(0,))
VALID = evidence("AAA-")
CANDIDATE = Candidate(VALID, prepares=0b11, commits=0b1)


def working(config: Config, node: int, log: ViewLog | BallotLog):
    field = "log" if isinstance(log, ViewLog) else "ballots"
    return initial(config, node)._replace(prediction=0, **{field: log})


@pytest.mark.parametrize(
    ("readings", "node", "log", "words"),
    [
        (PAPER, 1, ViewLog(), "a proposal"),
        (PAPER, 1, ViewLog(objected=True, objectors=0b10), "votes against (has 1 of 2)"),
        (PAPER, 0, ViewLog(heard=True, collected=(0,)), "predictions (has 1 of 3)"),
        (replace(PAPER, collect="round"), 0, ViewLog(heard=True), "predictions (has 0 of 4)"),
        (PAPER, 1, ViewLog(heard=True), "the primary's prepare"),
        (PAPER, 0, PREPARED, "prepares (has 2 of 3)"),
        (PAPER, 1, COMMITTED, "commits (has 1 of 3)"),
        (LITERAL, 1, PREPARED, "prepares (has 2 of 3)"),
        (LITERAL, 0, PREPARED, "commits (has 1 of 3)"),
        (LITERAL, 0, COMMITTED, "commits (has 1 of 3)"),
        (LITERAL, 1, COMMITTED, "a decision"),
        (SYNCHRONOUS, 1, BallotLog(), "the end of the round"),
        (HARDENED, 1, BallotLog(), "a proposal"),
        (HARDENED, 0, BallotLog(collected=VALID[:2]), "evidence to propose (has 2 predictions)"),
        (
            HARDENED,
            1,
            BallotLog(1, changes=(BallotChange(1, 0, 1, None),)),
            "ballot changes (has 1 of 3)",
        ),
        (HARDENED, 1, BallotLog(candidate=CANDIDATE), "prepares (has 2 of 3)"),
        (
            HARDENED,
            1,
            BallotLog(candidate=CANDIDATE._replace(committed=True)),
            "commits (has 1 of 3)",
        ),
    ],
)
def test_a_node_waits_for_what_its_next_step_needs(readings, node, log, words) -> None:
    config = Config(4, 1, readings)
    assert waits_for(config, working(config, node, log)) == words
    assert waits_for(config, initial(config, node)) == "its input"


@pytest.mark.parametrize(
    ("candidate", "message", "words"),
    [
        (
            None,
            Proposal(0, 0, 0, VALID[:1], None),
            "the proposal, as its evidence is invalid, or from too few nodes",
        ),
        (
            None,
            DecisionProof(0, 0, 5, VALID, 0b1),
            "the decision proof, as its lock or proof is invalid",
        ),
        (None, Proposal(0, 0, 0, VALID, None), ""),
        (None, Proposal(0, 0, 4, VALID, None), ""),
        (None, DecisionProof(0, 1, 0, VALID, 0b1), ""),
        (CANDIDATE, EvidencePrepare(0, 0, 0, VALID), ""),  # The node has counted it.
    ],
)
def test_only_a_message_that_a_node_needs_now_counts_as_refused(candidate, message, words) -> None:
    config = Config(4, 1, HARDENED)
    state = working(config, 1, BallotLog(candidate=candidate))
    assert refusal(config, state, [Received(0, message)]) == words
