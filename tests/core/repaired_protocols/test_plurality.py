"""Tests of the plurality rule, and of the number of liars that its winner withstands."""

from collections import Counter
from fractions import Fraction
from itertools import combinations_with_replacement, product

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from poqi_core import HARDENED, Config, ConfigError, Readings
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.step_outputs import Decided
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.plurality import (
    Winner,
    liars_withstood,
    liars_withstood_with_weights,
    plurality,
)
from poqi_core.protocols.rules import is_tie

LABELS = st.integers(ABSTAINS, 3)


@pytest.mark.slow  # Tries many drawn inputs.
@given(st.lists(st.tuples(LABELS, st.integers(1, 3)), max_size=9), st.integers(0, 4), st.data())
def test_most_votes_win_whatever_the_order_of_the_voters(
    voters: list[tuple[int, int]], support: int, data: st.DataObject
) -> None:
    winner, again = (
        plurality([label for label, _ in order], support, [reward for _, reward in order])
        for order in (voters, data.draw(st.permutations(voters)))
    )
    assert winner == again
    votes = Counter(label for label, _ in voters if label != ABSTAINS)
    most = max(votes.values(), default=0)
    assert (winner is None) == (most < max(1, support))
    if winner is not None:
        assert winner.votes == votes.pop(winner.label) == most
        assert winner.rival_votes == max(votes.values(), default=0)


def test_scores_then_rewards_then_the_lowest_label_break_a_tie() -> None:
    labels = [2, 2, 1, 1, 0]
    assert plurality(labels, 2, [1, 1, 1, 1, 99]) == Winner(1, 2, 2)
    assert plurality(labels, 2, [3, 3, 4, 1, 99]) == Winner(2, 2, 2)
    assert plurality(labels, 2, [3, 3, 4, 1, 99], {0: 9.0, 1: 0.6, 2: 0.5}) == Winner(1, 2, 2)
    assert plurality(labels, 2, [3, 3, 4, 1, 99], {0: 9.0, 1: 0.5, 2: 0.5}) == Winner(2, 2, 2)


@pytest.mark.slow  # Tries many drawn inputs.
@given(st.lists(st.tuples(*[LABELS] * 5), min_size=1, max_size=12))
def test_nodes_earn_a_reward_for_each_clear_winner_that_they_gave(
    rows: list[tuple[int, ...]],
) -> None:
    present = (0, 2, 3, 4, 5)
    evidence = tuple(
        SignedPrediction(node, 0, Batch(0, labels))
        for node, labels in zip(present, zip(*rows, strict=True), strict=True)
    )
    outcome = compute_outcome(Config(6, 1, HARDENED), 7, (Fraction(1),) * 6, 0, evidence)
    rewards, decided = [1] * 5, {}
    for sample, row in enumerate(rows):
        if winner := plurality(row, 2, rewards):
            decided[sample] = winner.label
            for place, label in enumerate(row):
                rewards[place] += label == winner.label and not winner.is_tie
    assert {one.sample: one.label for one in outcome.facts if isinstance(one, Decided)} == decided
    assert outcome.rewards == (rewards[0], 1, *rewards[1:])
    assert outcome.view == 7 + len(rows)


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.parametrize("voters", range(1, 7))
def test_the_liars_withstood_are_exactly_those_that_no_lie_and_no_reward_can_help(
    voters: int,
) -> None:
    """All rows are compared with all rows that liars can make of them."""
    rows = [Counter(row) for row in combinations_with_replacement((ABSTAINS, 0, 1, 2), voters)]
    for support, row in product((1, 2, 3), rows):
        fewest = {liars_withstood: voters, liars_withstood_with_weights: voters}
        for told in rows:
            liars = (row - told).total()
            favours_rivals = [int(label != 0) for label in told.elements()]
            winner = plurality(list(told.elements()), support, favours_rivals)
            if winner is None or winner.label != 0:
                fewest[liars_withstood] = min(fewest[liars_withstood], liars)
            if [label for label in range(3) if told[label] >= support] != [0]:
                with_weights = fewest[liars_withstood_with_weights]
                fewest[liars_withstood_with_weights] = min(with_weights, liars)
        for formula, liars in fewest.items():
            assert formula(row[0], max(row[1], row[2]), support) == max(0, liars - 1)


def test_arrays_withstand_as_many_liars_as_their_elements() -> None:
    counts = np.random.default_rng(0).integers(0, 12, (3, 200))
    for formula in (liars_withstood, liars_withstood_with_weights):
        assert formula(*counts).tolist() == [formula(*one) for one in counts.T.tolist()]


def test_a_rival_with_enough_support_but_too_few_votes_makes_no_close_vote() -> None:
    config = Config(6, 1, HARDENED)
    assert not is_tie(config, [0, 0, 0, 0, 1, 1], 0)
    assert is_tie(config, [0, 0, 0, 1, 1, 2], 0)
    assert is_tie(config, [0, 0, 0, 1, 2], 0)


def test_the_published_protocol_cannot_count_votes() -> None:
    with pytest.raises(ConfigError, match="outcome=plurality needs nodes that agree on evidence"):
        Config(4, 1, Readings(outcome="plurality"))
