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
VOTES = "votes against (has 0 of 2)"
OR_ELSE = f"commits (has 0 of 3) or {VOTES}"
OR_LEAVE = "a decision proof, changes to a later ballot (has 0 of 2) or its timeout"
AGREED = ViewLog(heard=True, agreed=True)


def working(config: Config, node: int, log: ViewLog | BallotLog):
    field = "log" if isinstance(log, ViewLog) else "ballots"
    return initial(config, node)._replace(prediction=0, **{field: log})


@pytest.mark.parametrize(
    ("readings", "node", "log", "words"),
    [
        (PAPER, 1, ViewLog(), f"a proposal, {OR_ELSE}"),
        (
            PAPER,
            1,
            ViewLog(objected=True, objectors=0b10),
            "votes against (has 1 of 2) or commits (has 0 of 3)",
        ),
        (PAPER, 0, ViewLog(heard=True, collected=(0,)), f"predictions (has 1 of 3), {OR_ELSE}"),
        (
            replace(PAPER, collect="round"),
            0,
            ViewLog(heard=True),
            f"predictions (has 0 of 4), the end of its collection, {OR_ELSE}",
        ),
        (PAPER, 1, AGREED, f"the primary's prepare, {OR_ELSE}"),
        # Two prepares are for another label than the node has prepared.
        (PAPER, 0, PREPARED, f"prepares (has 1 of 3), commits (has 1 of 3) or {VOTES}"),
        (PAPER, 1, COMMITTED, f"commits (has 1 of 3) or {VOTES}"),
        (
            replace(PAPER, other_view="vote", timeout="vote"),
            1,
            COMMITTED,
            f"commits (has 1 of 3), {VOTES}, a proposal of another view or its timeout",
        ),
        (LITERAL, 1, PREPARED, f"prepares (has 2 of 3), a decision or {VOTES}"),
        (LITERAL, 0, PREPARED, "commits (has 1 of 3)"),
        (LITERAL, 0, COMMITTED, "commits (has 1 of 3)"),
        (LITERAL, 1, COMMITTED, f"a decision or {VOTES}"),
        (SYNCHRONOUS, 1, BallotLog(), "the end of the round"),
        (HARDENED, 1, BallotLog(), f"a proposal, {OR_LEAVE}"),
        (
            HARDENED,
            0,
            BallotLog(collected=VALID[:2]),
            f"evidence to propose (has 2 predictions), {OR_LEAVE}",
        ),
        (
            HARDENED,
            1,
            BallotLog(1, changes=(BallotChange(1, 0, 1, None),)),
            "ballot changes (has 1 of 3), a decision proof or changes to a later ballot "
            "(has 0 of 2)",
        ),
        (
            HARDENED,
            1,
            BallotLog(candidate=CANDIDATE),
            f"prepares (has 2 of 3), commits (has 1 of 3), {OR_LEAVE}",
        ),
        (
            HARDENED,
            1,
            BallotLog(candidate=CANDIDATE._replace(committed=True)),
            f"commits (has 1 of 3), {OR_LEAVE}",
        ),
    ],
)
def test_a_node_waits_for_all_that_lets_it_go_on(readings, node, log, words) -> None:
    config = Config(4, 1, readings)
    assert waits_for(config, working(config, node, log)) == words
    assert waits_for(config, initial(config, node)).startswith("its input")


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
