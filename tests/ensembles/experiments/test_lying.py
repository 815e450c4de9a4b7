"""What the last of four models sends to baselines and to a protocol, in each form of an attack."""

from random import Random

import numpy as np
import pytest
from numpy.testing import assert_equal

from poqi_core import HARDENED, Readings
from poqi_ensembles.experiments.lying import Attacker, Conspiracy, RunSetting
from poqi_ensembles.experiments.methods import (
    BaselineMethod,
    Ensemble,
    FunctionMethod,
    InsideMethod,
    ProtocolMethod,
)
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.simulation.attacks import Attack, AttackView, Colluding, RandomOutputs
from poqi_runner.voting.rules import Rules

CERTAIN = np.eye(3)
VOTES = np.array([[1, 0], [1, 0], [2, 1], [0, 1]])
TRUTH = np.array([1, 2])
MAJORITY = BaselineMethod("majority", "majority")
CONFIG = Rules().config(4)


class ByReceiver(Attack):
    def show(self, view):
        return CERTAIN[np.newaxis, [0, 1, 2, 0]]


class AfterRewards(Attack):
    depends_on_rewards = True

    def show(self, view):
        return CERTAIN[np.full((1, 4), 2 if len(view.rewards) == 4 else 0)]


def always_one(scores, liars):
    return CERTAIN[np.ones((1, 2), int)]


def conspiracy(**attack):
    ensemble = Ensemble(LabelledScores((*"abcd",), CERTAIN[VOTES], TRUTH, VOTES), 1)
    return Conspiracy(ensemble, RunSetting(Attacker("mine", **attack), liars=(3,), seed=5))


@pytest.mark.parametrize(
    ("attack", "is_users", "has_seeds"),
    [
        ({}, False, False),
        ({"kind": Colluding}, False, False),
        ({"kind": RandomOutputs}, False, True),
        ({"kind": ByReceiver}, True, True),
        ({"function": always_one}, True, True),
    ],
)
def test_seeds_are_for_random_attacks_and_for_the_users_own(attack, is_users, has_seeds):
    attacker = Attacker("mine", **attack)
    assert (attacker.is_users, attacker.has_seeds) == (is_users, has_seeds)


@pytest.mark.parametrize(
    ("attack", "labels"),
    [
        ({"kind": ByReceiver}, [[0, 0], [1, 1], [2, 2], [0, 0]]),
        ({"kind": AfterRewards}, [[2, 2]] * 4),
        ({"function": always_one}, [[1, 1]] * 4),
    ],
)
def test_each_receiver_gets_the_same_lies_from_a_baseline_and_a_protocol(attack, labels):
    liars = conspiracy(**attack)
    for receiver in range(4):
        scores = liars.received(MAJORITY, liars.against(MAJORITY), receiver)
        assert_equal(scores, CERTAIN[[*VOTES[:3], labels[receiver]]])
    view = AttackView(1, CERTAIN[VOTES[:, 1]], VOTES[:, 1], (0,) * 4)
    assert_equal(liars.against_protocol(CONFIG).show(view)[0], CERTAIN[labels][:, 1])


def test_only_a_users_class_is_checked_in_a_protocol():
    class Flat(Attack):
        def show(self, view):
            return view.vectors

    assert conspiracy(kind=Colluding).against_protocol(CONFIG) == Colluding((3,), 5)
    with pytest.raises(ValueError, match="the attack mine returns the shape"):
        conspiracy(kind=Flat).against_protocol(CONFIG).show(AttackView(0, np.ones((4, 3)), [], ()))


def test_adaptive_liars_send_a_label_that_misleads_or_else_the_true_one():
    steadfast = FunctionMethod("steadfast", lambda scores: TRUTH)
    gullible = FunctionMethod("gullible", lambda scores: TRUTH - (scores[3, :, 1] == 1))
    assert_equal(conspiracy().against(steadfast)[0, 0], CERTAIN[TRUTH])
    assert_equal(conspiracy().against(gullible)[0, 0], CERTAIN[[1, 1]])


def test_each_run_calls_a_copy_of_an_attack_with_state():
    class Counting:
        calls = 0

        def __call__(self, scores, liars):
            self.calls += 1
            return CERTAIN[np.full((1, 2), self.calls)]

    attack = Counting()
    for _ in range(2):
        assert_equal(conspiracy(function=attack).against(MAJORITY)[0, 0], CERTAIN[[1, 1]])


class Drawing:
    """An attack that counts its calls, and keeps its source of numbers deep inside."""

    def __init__(self, source, draw):
        self.parts = {"source": [source], "draw": draw, "calls": 0}

    def __call__(self, scores, liars):
        self.parts["calls"] += 1
        return np.full(
            (1, 2, 3), [self.parts["calls"], self.parts["draw"](*self.parts["source"]), 0]
        )


@pytest.mark.parametrize(
    ("make", "draw"),
    [
        (np.random.default_rng, lambda source: source.random()),
        (np.random.RandomState, lambda source: source.rand()),
        (Random, lambda source: source.random()),
        (lambda seed: np.random.default_rng(seed).random, lambda source: source()),
        (np.random.SeedSequence, lambda source: source.spawn(1)[0].generate_state(1)[0]),
    ],
)
def test_the_copies_of_an_attack_go_on_with_its_random_numbers(make, draw):
    attack = Drawing(make(0), draw)
    sent = [conspiracy(function=attack).against(MAJORITY)[0, 0, 0, :2].tolist() for _ in range(3)]
    source = make(0)
    assert sent == [[1, draw(source)] for _ in range(3)]


REPAIRED = ProtocolMethod("hardened", HARDENED, "hardened")
NONE_RIGHT, ONE_RIGHT = np.array([0, 0]), np.array([3, 0])
"""For each sample, the number of honest nodes that the first try has left with the true label."""


@pytest.mark.parametrize(
    ("attack", "method", "right", "tries_again"),
    [
        ({}, REPAIRED, ONE_RIGHT, True),
        ({}, REPAIRED, NONE_RIGHT, False),
        ({}, ProtocolMethod("paper", Readings(), "paper"), NONE_RIGHT, True),
        ({}, BaselineMethod("median", "geometric_median"), ONE_RIGHT, True),
        ({}, MAJORITY, ONE_RIGHT, False),
        ({"function": always_one}, REPAIRED, ONE_RIGHT, False),
    ],
)
def test_only_adaptive_liars_try_again_and_only_if_that_can_do_more_harm(
    attack, method, right, tries_again
):
    assert bool([*conspiracy(**attack).list_further_tries(method, right)]) == tries_again


def test_liars_who_have_tried_every_lie_on_a_rule_do_not_try_again():
    method, liars = InsideMethod("first", REPAIRED, lambda votes: votes[0]), conspiracy()
    assert [*liars.list_further_tries(method, ONE_RIGHT)]
    liars.against_inside(method, CONFIG)
    assert not [*liars.list_further_tries(method, ONE_RIGHT)]
