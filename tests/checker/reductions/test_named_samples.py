"""With ``name_sample=yes``, the shortcuts for several samples agree with a plainer search."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import PAPER
from tests.checker.helpers.single_methods import holding_in_all_cases

NAMED = replace(PAPER, name_sample="yes")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("patterns", "violated"),
    [
        ("A?B,B?B", {"agreement"}),
        ("?AA,?BB", set()),
    ],
)
def test_composed_views_keep_the_samples_apart(patterns: str, violated: set[str]) -> None:
    properties = tuple(map(property_named, ("agreement", "unanimity", "total-order")))
    question = Question(
        3,
        0,
        replace(NAMED, quorum="majority", conflict_after=2),
        samples=2,
        predictions=parse_patterns(patterns),
        properties=properties,
        network="asynchronous",
    )
    composed, plain = (
        {
            one.name: one.verdict
            for one in answer(replace(question, engine=engine), Limits()).results
        }
        for engine in ("views", "reduced")
    )
    assert composed == plain
    assert {name for name in plain if plain[name].value == "violated"} >= violated
    assert plain["unanimity"].value == "holds"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("nodes", "readings", "is_settled"),
    [
        (5, NAMED, False),
        (4, PAPER, False),
        (4, NAMED, True),
    ],
)
def test_total_order_needs_names_and_quorums_that_share_an_honest_node(
    nodes: int, readings, is_settled: bool
) -> None:
    properties = (property_named("total-order"),)
    question = Question(
        nodes, 1, readings, samples=2, properties=properties, network="asynchronous"
    )
    assert bool(holding_in_all_cases(question)) == is_settled
