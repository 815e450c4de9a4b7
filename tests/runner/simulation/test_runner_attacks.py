"""Tests of attacks, which choose the outputs that faulty nodes show to each other node."""

from fractions import Fraction

import numpy as np
import pytest
from numpy.typing import NDArray

from poqi_core.node.step_outputs import DecisionRule
from poqi_runner.simulation.attacks import (
    ATTACKS,
    AttackView,
    Colluding,
    Equivocating,
    Experts,
    RandomOutputs,
)
from tests.runner.helpers.made_up_outputs import simulate, vectors_of


def view(labels: list[int], rewards: list[int] | None = None, classes: int = 10) -> AttackView:
    vectors = vectors_of([[label] for label in labels], classes)[:, 0]
    return AttackView(0, vectors, labels, tuple(map(Fraction, rewards or [1] * len(labels))))


def drawn(attack: RandomOutputs, nodes: int, samples: int) -> NDArray[np.float64]:
    """Return the outputs of faulty nodes; shape (samples, faulty nodes, receivers, 3 classes)."""
    here = view([0] * nodes, classes=3)
    return np.stack([attack.show(here) for _ in range(samples)])


def told_by(shown: NDArray[np.float64]) -> list[list[int]]:
    """Convert output vectors to labels (their argmax), one per faulty node and receiver."""
    rows: list[list[int]] = shown.argmax(axis=-1).tolist()
    return rows


@pytest.mark.parametrize("amplitude", [1.0, 50.0])
@pytest.mark.parametrize("name", list(ATTACKS))
def test_each_vector_sums_up_to_the_amplitude_and_the_seed_repeats_it(
    name: str, amplitude: float
) -> None:
    here = view([2, 0, 2, 0, 4])
    shown, again = (ATTACKS[name]((1, 3), 3, amplitude).show(here) for _ in range(2))
    assert shown.shape == (2, 5, 10)
    assert (shown >= 0).all()
    assert np.allclose(shown.sum(axis=-1), amplitude)
    assert np.array_equal(shown, again)


def test_a_random_output_is_drawn_for_each_receiver_and_depends_on_no_other_node() -> None:
    alone = drawn(RandomOutputs((2,), 8), 5, 10)
    among = drawn(RandomOutputs((2, 4), 8), 5, 30)
    assert np.array_equal(alone[:, 0], among[:10, 0])
    assert len(np.unique(among.reshape(-1, 3), axis=0)) == 30 * 2 * 5
    assert not np.allclose(alone, drawn(RandomOutputs((2,), 9), 5, 10))


@pytest.mark.slow  # Simulates nodes.
def test_random_outputs_cover_the_simplex_uniformly() -> None:
    """Each coordinate of a uniform point on the 3-class simplex has mean 1/3 and variance 1/18."""
    points = drawn(RandomOutputs((0,), 1), 2, 50_000)
    assert points.mean(axis=(0, 1, 2)) == pytest.approx([1 / 3] * 3, abs=0.005)
    assert points.var(axis=(0, 1, 2)) == pytest.approx([1 / 18] * 3, abs=0.002)


def test_colluders_all_stand_behind_the_second_label() -> None:
    attack = Colluding((1, 4))
    assert told_by(attack.show(view([3, 0, 3, 3, 0, 8, 8]))) == [[8] * 7] * 2
    unanimous = view([3] * 7)
    unanimous.vectors[2, 6] += 0.01
    assert told_by(attack.show(unanimous)) == [[6] * 7] * 2, "the most probable other one"


def test_equivocators_tell_everybody_its_own_label_or_divide_those_who_are_of_one_mind() -> None:
    attack = Equivocating((6,))
    assert told_by(attack.show(view([3, 3, 5, 5, 5, 2, 9])))[0][:6] == [3, 3, 5, 5, 5, 2]
    splits = set()
    for _ in range(40):
        claimed = told_by(attack.show(view([3] * 7)))[0][:6]
        assert claimed.count(3) == 3
        splits.add(tuple(label == 3 for label in claimed))
    assert len(splits) > 10


def test_experts_are_model_nodes_until_they_are_trusted_and_there_is_a_conflict() -> None:
    attack = Experts((2,))
    divided = [3, 5, 0, 5]
    assert told_by(attack.show(view(divided, [4, 4, 8, 4]))) == [[5] * 4]
    assert told_by(attack.show(view([5, 5, 0, 5], [1, 1, 99, 1]))) == [[5] * 4]
    (claimed,) = told_by(attack.show(view(divided, [4, 4, 9, 4])))
    assert len(set(claimed)) == 1
    assert claimed[0] not in (3, 5), "no honest node has the label that they stand for"


@pytest.mark.slow  # Simulates nodes.
def test_a_faulty_node_with_the_highest_reward_decides_conflict_samples() -> None:
    """A faulty node earns the highest reward by giving the right label to the first 150 samples.

    Later it claims a wrong label for samples on which the honest nodes disagree.  Because of its
    high reward, this wrong label can win.
    """
    generator = np.random.default_rng(0)
    columns = []
    for sample in range(200):
        labels = np.full(7, 1)
        labels[generator.choice(6, 2, replace=False)] = (8, 9)
        divided = sample > 150 and sample % 10 == 9
        columns.append([2, 2, 3, 3, 4, 4, 2] if divided else labels.tolist())
    run = simulate(list(zip(*columns, strict=True)), 2, faulty=[6], attack="experts")
    foreign = [
        sample
        for sample, label in enumerate(run.honest[0].labels)
        if label is not None and label not in columns[sample][:6]
    ]
    assert len(foreign) >= 2
    assert all(sample % 10 == 9 for sample in foreign)
    assert DecisionRule.CONSENSUS not in {run.honest[0].rules[sample] for sample in foreign}
