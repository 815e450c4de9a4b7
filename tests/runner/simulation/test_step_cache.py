"""A simulated run has the same result with and without the caches."""

from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core import (
    EXPERIMENTS,
    HARDENED,
    LITERAL,
    PAPER,
    SYNCHRONOUS,
    Config,
    Readings,
    Received,
    initial,
)
from poqi_core.messages.message_types import PrePrepare
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols import published
from poqi_runner.simulation import network, step_cache
from poqi_runner.simulation.attacks import ATTACKS, NOBODY, Attack, Equivocating
from poqi_runner.simulation.network import NETWORKS, RandomOrder, SendingOrder
from poqi_runner.simulation.run import SimulatedRun, Simulation
from tests.checker.helpers.edited_functions import edit
from tests.runner.helpers.made_up_outputs import vectors_of

READINGS = {
    "paper": PAPER,
    "majority": replace(PAPER, quorum="majority"),
    "time-outs": replace(PAPER, timeout="vote"),
    "round": replace(PAPER, collect="round", reward_when="not_rejected"),
    "early conflict": replace(PAPER, conflict_after=1, stop_after_decision="no"),
    "literal": LITERAL,
    "literal, majority": replace(LITERAL, quorum="majority"),
    "experiments": EXPERIMENTS,
    "other views": replace(PAPER, other_view="vote", timeout="vote"),
    "as printed": replace(LITERAL, other_view="vote", reward="set"),
    "rewards are set": replace(EXPERIMENTS, reward="set"),
    "own votes": replace(PAPER, own_vote="returned"),
    "own votes, time-outs": replace(LITERAL, own_vote="returned", timeout="vote"),
    "hardened": HARDENED,
    "hardened, by views": replace(HARDENED, outcome="vote"),
    "synchronous": SYNCHRONOUS,
}


def run_of(
    readings: Readings,
    labels: list[list[int]],
    attack: Attack,
    order: SendingOrder,
    *,
    is_plain: bool = False,
) -> SimulatedRun:
    config = Config(len(labels), (len(labels) - 1) // 3, readings, keep_early=True)
    simulation = Simulation(config, vectors_of(labels), attack, order)
    if is_plain:
        return simulation.run_plainly()
    run = simulation.run()
    assert simulation.is_cached, "with today's rules, no spot check finds a difference"
    return run


@st.composite
def settings_of_runs(draw: st.DrawFn) -> tuple[list[list[int]], str, tuple[int, ...], int]:
    """Draw the labels of each node, the name of an attack, the faulty nodes and a seed."""
    nodes = draw(st.integers(3, 6))
    samples = draw(st.integers(1, 24))
    classes = draw(st.integers(2, 4))
    seed = draw(st.integers(0, 10**6))
    alike = draw(st.sampled_from([0.3, 0.6, 0.9]))
    generator = np.random.default_rng(seed)
    true = generator.integers(classes, size=samples)
    other = generator.integers(classes, size=(nodes, samples))
    labels = np.where(generator.random((nodes, samples)) < alike, true, other)
    if draw(st.booleans()):
        labels[generator.random((nodes, samples)) < 0.2] = ABSTAINS
    faulty = draw(st.sets(st.integers(0, nodes - 1), max_size=nodes - 1))
    return labels.tolist(), draw(st.sampled_from(list(ATTACKS))), tuple(sorted(faulty)), seed


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize(
    "name",
    READINGS,
)
@settings(max_examples=5)
@given(setting=settings_of_runs(), asynchronous=st.booleans())
def test_a_run_is_the_same_with_and_without_the_cache(
    name: str, setting: tuple[list[list[int]], str, tuple[int, ...], int], asynchronous: bool
) -> None:
    labels, attack, faulty, seed = setting
    order = NETWORKS["asynchronous" if asynchronous and name != "synchronous" else "rounds"]

    def run(*, is_plain: bool = False) -> SimulatedRun:
        lies = ATTACKS[attack](faulty, seed) if faulty else NOBODY
        return run_of(READINGS[name], labels, lies, order(seed), is_plain=is_plain)

    cached = run()
    assert run(is_plain=True) == cached, "the core has taken every step"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(network, "MOST_CACHED", 40)
        assert run() == cached, "a cache that is full is begun anew"


def test_a_node_that_stays_in_its_view_does_not_mistake_the_labels_of_the_next_sample() -> None:
    """A liar lets one node decide in a view in which the others then begin the next sample."""
    vectors = vectors_of([[1] * 6, [1, 0, 0, 0, 0, 1], [1, 0, 0, 1, 0, 1], [0, 0, 1, 0, 0, 0]])
    config = Config(4, 0, LITERAL, keep_early=True)
    cached, plain = (
        Simulation(config, vectors, Equivocating((3,), 7), RandomOrder(7)) for _ in range(2)
    )
    assert cached.run() == plain.run_plainly()
    assert cached.is_cached


@pytest.mark.parametrize("order", NETWORKS.values())
def test_a_proposal_that_overtakes_the_input_is_compared_with_the_old_label(order) -> None:
    readings = replace(PAPER, other_view="vote", stop_after_decision="no")
    labels = [[0, 1, 2, 2, 0, 1]] * 4
    plain = run_of(readings, labels, NOBODY, order(1), is_plain=True)
    assert ("ViewChange" in plain.sent_by_kind) == (order is RandomOrder)
    assert run_of(readings, labels, NOBODY, order(1)) == plain


def core_steps(samples: list[list[int]]) -> int:
    """Return the number of cache misses in a run: the steps that the protocol's code computes.

    Args:
        samples: a row for each sample, with the label that each node predicts.
    """
    labels = [list(node) for node in zip(*samples, strict=True)]
    taken = Mock(wraps=step_cache.step)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(step_cache, "step", taken)
        run = run_of(PAPER, labels, NOBODY, SendingOrder())
    assert run.labels[:, -1].tolist() == [0] * len(labels)
    return taken.call_count


@pytest.mark.slow  # Simulates nodes.
def test_a_sample_that_went_alike_before_causes_no_cache_miss() -> None:
    """In a repetitive run, only the first samples cause cache misses.

    Samples alternate: the nodes all disagree on one, and all agree on the next.  So rewards and
    conflict samples change all the time.
    """
    period = [[0, 1, 2, 3], [0, 0, 0, 0]] * 4
    assert core_steps(period * 3) == core_steps(period * 20)


def test_the_cache_takes_no_state_or_message_for_an_equal_one(monkeypatch) -> None:
    """The edit answers only if the state and the proposal both have a truth value."""
    config = Config(4, 1)
    told = "isinstance(node.state.answered[0], bool) and isinstance(message.reward, bool)"
    edit(monkeypatch, published, "on_preprepare", "message.label == label_of(own)", told)
    cache = step_cache.StepCache(config)
    for mark, reward in (1, 1), (True, 1), (1, True), (True, True):
        cached = cache.state(initial(config, 1)._replace(prediction=0, answered=(mark,)))
        taken = cache.compute(cached, cache.event(Received(0, PrePrepare(0, 0, 0, reward))))
        assert taken.after.state.log.agreed == (mark is reward is True)
