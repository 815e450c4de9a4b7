"""An evaluation runs the rules as they are written, whatever the caches assume."""

from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction

import numpy as np
import pytest

from poqi_core import HARDENED, PAPER, Config, Readings
from poqi_core.node.node_in_step import Node
from poqi_core.protocols import outcome_from_evidence, published
from poqi_core.protocols.rules import penalised
from poqi_runner.simulation import run
from poqi_runner.simulation.attacks import ATTACKS, NOBODY
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import Simulation
from tests.checker.helpers.edited_functions import edit
from tests.runner.helpers.made_up_outputs import vectors_of
from tests.soaking import in_soak

record_reward = Node.record_reward
on_preprepare = published.on_preprepare
reject_if_outvoted = published._reject_if_outvoted


def rewarding(rule: Callable) -> tuple:
    """Return the edit by which a node records ``rule(node, reward)`` in place of ``reward``."""

    def edited(node, who, reward):
        record_reward(node, who, Fraction(rule(node, reward)))

    return Node, "record_reward", edited


def accepting(condition: Callable) -> tuple:
    """Return the edit by which a node does not object to a proposal that meets ``condition``."""

    def edited(node, message):
        if node.prediction is not None and condition(node, message):
            message = replace(message, label=node.label)
        return on_preprepare(node, message)

    return published, "on_preprepare", edited


def rejecting_the_poor_sooner(node: Node) -> None:
    if node.state.rewards[node.primary] < Fraction(3, 4):
        node.log = node.log._replace(objectors=(1 << node.config.nodes) - 1)
    reject_if_outvoted(node)


EDITS = {
    "floor": (published, "penalised", lambda reward: max(Fraction(1), penalised(reward))),
    "small rewards are lost": (published, "penalised", lambda old: penalised(old) * (old >= 3)),
    "cap": rewarding(lambda node, reward: min(reward, 2)),
    "at most twice the lowest": rewarding(lambda node, new: min(new, 2 * min(node.state.rewards))),
    "bonus in late views": rewarding(lambda node, reward: reward + (node.state.view > 30)),
    "bonus for some samples": rewarding(lambda node, reward: reward + node.state.sample % 2),
    "the rich are trusted": accepting(lambda node, _: node.state.rewards[node.primary] > 1),
    "label 2 is trusted": accepting(lambda _, message: message.label == 2),
    "the poor go sooner": (published, "_reject_if_outvoted", rejecting_the_poor_sooner),
}


def simulation(readings: Readings, seed: int) -> Simulation:
    random = np.random.default_rng(seed)
    true = random.integers(3, size=60)
    labels = np.where(random.random((4, 60)) < 0.7, true, random.integers(3, size=(4, 60)))
    attack = ATTACKS["random"]((3,), seed) if seed % 2 else NOBODY
    network = NETWORKS["asynchronous" if seed % 3 == 2 else "rounds"](seed)
    config = Config(4, 1, readings, keep_early=True)
    return Simulation(config, vectors_of(labels.tolist()), attack, network)


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.each_value
@pytest.mark.parametrize("name", EDITS)
@pytest.mark.parametrize("seed", [0, *in_soak(1, 2, 3, 4, 5)])
def test_an_edited_rule_is_followed(name: str, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    unedited = simulation(PAPER, seed).run()
    monkeypatch.setattr(*EDITS[name])
    edited = simulation(PAPER, seed).run()
    assert edited == simulation(PAPER, seed).run_plainly()
    assert edited != unedited


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", ["floor", "label 2 is trusted"])
def test_a_spot_check_finds_where_the_caches_are_wrong(name: str, monkeypatch) -> None:
    """An edit that goes unnoticed stands in for readings that break what the caches assume."""
    monkeypatch.setattr(run, "edited_rules", lambda agree_on: ())
    monkeypatch.setattr(*EDITS[name])
    checked = simulation(PAPER, 0)
    assert checked.run() == simulation(PAPER, 0).run_plainly()
    assert checked.is_cached == (name == "floor")


@pytest.mark.slow
def test_an_edit_for_one_sample_is_followed_but_keeps_other_protocols_cached(monkeypatch) -> None:
    unedited = simulation(PAPER, 0).run().labels
    edit(
        monkeypatch,
        published,
        "on_sample",
        '    """',
        '    if event.index == 57: return None\n    """',
    )
    assert (unedited[:, 57] >= 0).all()
    assert (simulation(PAPER, 0).run().labels[:, 57] == -1).all()
    repaired = simulation(HARDENED, 0)
    repaired.run()
    assert repaired.is_cached


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("seed", [0, 1])
def test_skipped_samples_follow_an_edit_of_the_repaired_protocol(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Rewards are reset when a sample begins, which the outcome of a batch does not show."""
    begin_sample = outcome_from_evidence.begin_sample

    def edited(node, sample, view):
        node.state = node.state._replace(rewards=(Fraction(1),) * 4)
        begin_sample(node, sample, view)

    monkeypatch.setattr(outcome_from_evidence, "begin_sample", edited)
    assert simulation(HARDENED, seed).run().honest[0].rewards == (1, 1, 1, 1)
