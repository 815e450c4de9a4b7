"""Tests of ``participation``: honest nodes answer an honest primary before they leave its view.

To answer, a node sends its own prediction to the primary, or votes against the primary.
"""

from fractions import Fraction

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.messages.message_types import Commit, Message, NodePrediction, PrePrepare, ViewChange
from poqi_core.properties import PARTICIPATION

ONE = Fraction(1)
PROPOSAL = PrePrepare(0, 0, 0, ONE)


@pytest.mark.parametrize(
    ("own", "heedless"),
    [
        ([], False),
        ([NodePrediction(1, 0, 0)], False),
        ([NodePrediction(1, 0, 0), NodePrediction(1, 0, 1)], False),
        ([ViewChange(1, 1, True, ONE), NodePrediction(1, 0, 1)], False),
        ([ViewChange(1, 1, False, ONE), NodePrediction(1, 0, 1)], True),
        ([NodePrediction(1, 0, 1)], True),
        ([Commit(1, 0, 0, 0, ONE)], False),
        ([Commit(1, 0, 0, 1, ONE)], True),
    ],
)
def test_a_node_that_leaves_a_view_must_have_acted_on_the_proposal(
    own: list[Message], heedless: bool
) -> None:
    assert PARTICIPATION.of_signed is not None
    found = PARTICIPATION.of_signed(Config(4, 1), {0: [PROPOSAL], 1: own})
    assert (found is not None) == heedless
    assert found is None or found.nodes == (1,)


def test_votes_that_overtake_the_proposal_break_participation() -> None:
    """Two votes against the primary reach a node before the primary's proposal does.

    So the node rejects the primary without having seen the proposal.  All nodes are honest.
    """
    asked = Question(
        4,
        1,
        predictions=parse_patterns("AABB"),
        properties=(PARTICIPATION,),
        network="asynchronous",
    )
    (result,) = answer(asked).results
    assert (result.verdict.value, result.steps) == ("violated", 8)


@pytest.mark.slow  # Runs a search.
def test_participation_holds_where_all_nodes_agree() -> None:
    asked = Question(
        4,
        1,
        predictions=parse_patterns("AAAA"),
        properties=(PARTICIPATION,),
        network="asynchronous",
    )
    assert answer(asked).results[0].verdict.value == "holds"
