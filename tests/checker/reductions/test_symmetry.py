"""Tests of symmetry reduction over the names of labels and the choice of the first primary.

The answers must be the same as when the checker explores every instance.
"""

from dataclasses import replace
from itertools import product

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.assumptions.symmetry import ignores_order_of_nodes
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from tests.soaking import scaled

AGREEMENT = (property_named("agreement"),)

PUBLISHED = Question(
    4, 0, PAPER, byzantine=(0,), views=1, properties=AGREEMENT, network="asynchronous", samples=1
)
TWO_SAMPLES = replace(PUBLISHED, nodes=3, samples=2)
REPAIRED = Question(
    3,
    1,
    replace(HARDENED, quorum="majority"),
    byzantine=(0,),
    ballots=1,
    adversary_evidence=2,
    properties=AGREEMENT,
    network="asynchronous",
    samples=1,
)
BROADCAST = Question(
    3,
    0,
    SYNCHRONOUS,
    network="rounds",
    byzantine=(0,),
    adversary_evidence=1,
    properties=(property_named("evidence-agreement"),),
    samples=1,
)
QUESTIONS = {
    "any label": PUBLISHED,
    "one label": replace(PUBLISHED, adversary_labels=1),
    "two of three labels": replace(PUBLISHED, nodes=3, adversary_labels=2, labels=3),
    "composed views": replace(PUBLISHED, faults=1, adversary_labels=1, engine="views"),
    "rounds": replace(PUBLISHED, adversary_labels=1, network="rounds"),
    "two samples": replace(TWO_SAMPLES, adversary_labels=1),
    "evidence": replace(REPAIRED, adversary_labels=1),
    "broadcast": BROADCAST,
}
IN_CI = "two of three labels", "composed views", "two samples", "broadcast"


def shortest(question: Question) -> dict[str, int | None]:
    """Return the length of the counterexample to each property; None if the property holds."""
    limits = Limits(shortest_work=10**10)  # A random run may come first, and be longer.
    return {result.name: result.steps for result in answer(question, limits).results}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "name",
    scaled(ci=IN_CI, soak=QUESTIONS),
)
def test_a_sweep_finds_the_same_as_checking_every_pattern(name: str) -> None:
    question = QUESTIONS[name]
    honest = [node for node in range(question.nodes) if node != 0]
    alone: dict[str, int | None] = dict.fromkeys(entry.name for entry in question.properties)
    for labels in product(range(question.labels), repeat=len(honest) * question.samples):
        rows = zip(*[iter(labels)] * len(honest), strict=True)
        predictions = tuple((None, *row) for row in rows)
        for wanted, steps in shortest(replace(question, predictions=predictions)).items():
            known = alone[wanted]
            if steps is not None and (known is None or steps < known):
                alone[wanted] = steps
    assert shortest(question) == alone


@pytest.mark.slow  # Runs a search.
def test_a_sweep_from_one_start_view_covers_every_other() -> None:
    question = Question(
        4,
        1,
        PAPER,
        labels=2,
        adversary_labels=1,
        engine="views",
        network="asynchronous",
        samples=1,
    )
    expected = shortest(question)
    for view in range(1, question.nodes):
        assert shortest(replace(question, start_view=view)) == expected


@pytest.mark.parametrize("nodes", [2, 4, 7])
def test_the_order_of_the_nodes_matters_only_under_the_rules_of_the_paper(nodes: int) -> None:
    for outcome in ("plurality", "median", "vote"):
        config = Config(nodes, (nodes - 1) // 3, replace(HARDENED, outcome=outcome))
        assert ignores_order_of_nodes(config) == (outcome != "vote")
