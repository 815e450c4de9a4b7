"""The profile ``experiments`` decides as a plain loop does, unless a node equivocates."""

from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core import EXPERIMENTS, Config
from poqi_core.properties import property_named
from poqi_runner.simulation.attacks import NOBODY
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import Simulation
from tests.runner.helpers.made_up_outputs import vectors_of


def plain_loop(rows: Sequence[Sequence[int]], reading: str) -> list[int | None]:
    """Return the label of each sample by section III of the paper, without any messages."""
    nodes = len(rows[0])
    rewards, view = [Fraction(1)] * nodes, 0
    decided: list[int | None] = [None] * len(rows)
    waiting: list[int] = []
    for sample, row in enumerate(rows):
        for _ in range(nodes):
            primary, view = view % nodes, view + 1
            if 2 * row.count(row[primary]) > nodes:
                rewards[primary] = Fraction(1) if reading == "set" else rewards[primary] + 1
                decided[sample] = row[primary]
                break
            rewards[primary] /= 2
        else:
            waiting.append(sample)
            continue
        while waiting:
            labels = rows[conflict := waiting.pop()]
            in_order = sorted(range(nodes), key=lambda node: -rewards[node])
            groups = dict.fromkeys((labels[node] for node in in_order), Fraction(0))
            for label, reward in zip(labels, rewards, strict=True):
                groups[label] += reward
            decided[conflict] = max(groups, key=groups.__getitem__)
    return decided


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize(("nodes", "reward"), [(4, "add"), (5, "add"), (7, "add"), (5, "set")])
def test_every_node_decides_every_sample_as_the_plain_loop(nodes: int, reward: str) -> None:
    random = Random(nodes)
    rows = [
        [random.choice((0, 1, 2, 3) if sample % 3 == 0 else (0, 0, 0, 0, 1)) for _ in range(nodes)]
        for sample in range(60)
    ] + [[0] * nodes]
    labels = list(zip(*rows, strict=True))
    config = Config(nodes, (nodes - 1) // 2, replace(EXPERIMENTS, reward=reward), keep_early=True)
    run = Simulation(config, vectors_of(labels), NOBODY, SendingOrder()).run()
    assert {node.labels for node in run.honest} == {tuple(plain_loop(rows, reward))}
    assert set(run.agreed.decided_by) == {"consensus", "experts"}


def test_a_lying_primary_gives_two_nodes_different_labels_even_in_rounds() -> None:
    question = Question(
        3,
        1,
        EXPERIMENTS,
        network="rounds",
        predictions=parse_patterns("?AA"),
        views=1,
        properties=(property_named("agreement"),),
    )
    assert answer(question).results[0].steps == 2
