"""If answers are numbers, nodes decide a median that lies between two honest answers.

In the checker, faulty nodes choose their lies from a small set of numbers.  A test shows that other
numbers would reveal no further violation.
"""

from collections.abc import Iterable
from dataclasses import replace
from itertools import combinations_with_replacement

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.search_of_evidence import engine as evidence_engine
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.protocols.median import middle
from poqi_core.readings import HARDENED, SYNCHRONOUS, Readings
from tests.checker.helpers.check_command import refusal
from tests.soaking import in_soak

NUMBERS = replace(HARDENED, outcome="median")
RANGE = property_named("range-validity")


def verdict(question: Question) -> tuple[str, int | None]:
    (result,) = answer(question).results
    return result.verdict.value, result.steps


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("nodes", "readings", "network"),
    [
        (3, replace(SYNCHRONOUS, outcome="median"), "rounds"),
        *in_soak((4, NUMBERS, "asynchronous")),
    ],
)
def test_a_decided_number_lies_between_honest_ones_whatever_one_node_says(
    nodes: int, readings: Readings, network: str
) -> None:
    """With numbers as answers, the checker explores every pattern of predictions.

    With classes, the checker skips patterns that differ only by a renaming of labels.  Numbers
    cannot be renamed, because the median depends on their order.
    """
    question = Question(nodes, 1, readings, network=network, properties=(RANGE,), samples=1)
    assert question.instances_count == len([*question.instances()]) == nodes * 2 ** (nodes - 1)
    assert verdict(question) == ("holds", None)


@pytest.mark.slow  # Runs a search.
def test_a_liar_decides_alone_if_one_number_is_enough(monkeypatch) -> None:
    # This would take a proof for each set of readings; test_evidence.py has tests with it.
    monkeypatch.setattr(evidence_engine, "treats_samples_alone", lambda config: True)
    alone = replace(NUMBERS, support=1)
    question = Question(
        2, 1, alone, predictions=parse_patterns("?B"), properties=(RANGE,), network="asynchronous"
    )
    assert verdict(question) == ("violated", 4)
    assert verdict(replace(question, readings=NUMBERS)) == ("holds", None)


def test_classes_have_no_range() -> None:
    assert "outcome=median" in refusal("-n 4 -f 1 --profile hardened --property range-validity")


def leaves_the_range(honest: tuple[int, ...], lies: Iterable[int], support: int) -> bool:
    found = middle(sorted([*honest, *lies]), support)
    if found is None or not found.is_supported:
        return False
    return not min(honest) <= (found.low + found.high) // 2 <= max(honest)


@pytest.mark.slow
@pytest.mark.parametrize("support", range(4))
def test_the_lies_that_the_checker_tries_find_whatever_others_find(support: int) -> None:
    """The checker tries only a few numbers as lies, but misses no way to distort the median."""

    def can_leave(numbers: range, honest: int, lies: int) -> bool:
        said = combinations_with_replacement(numbers, honest)
        return any(
            leaves_the_range(true, told, support)
            for true in said
            for told in combinations_with_replacement(range(7), lies)
        )

    broken = 0
    for honest in range(1, 5):
        for lies in range(1, 5):
            # If all honest nodes say 1, the checker only tries the lies 0 to 3.
            few = any(
                leaves_the_range((1,) * honest, told, support)
                for told in combinations_with_replacement(range(4), lies)
            )
            assert few == can_leave(range(7), honest, lies)
            broken += few
    assert 0 < broken < 16
