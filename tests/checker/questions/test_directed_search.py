"""The directed search finds a violation for which the exhaustive search would take hours.

Its random runs are played before a long search, or beside it.
"""

from dataclasses import replace
from itertools import count

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.directed import DirectedSearch
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED

LIAR_DECIDES = Question(
    4, 1, replace(HARDENED, support=1), properties=(property_named("decided-validity"),)
)
"""A question in which a liar's label can be decided; too large for an exhaustive search."""

BOUNDED = replace(
    LIAR_DECIDES,
    predictions=parse_patterns("?BCD"),
    ballots=1,
    adversary_labels=1,
    adversary_evidence=2,
)
"""A question in which a liar's label can be decided; small enough for an exhaustive search."""


@pytest.mark.slow
def test_a_violation_is_found_where_no_instance_can_be_finished(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("poqi_checker.poqi_protocol.planner.effort._BEGINS", 0)
    found = answer(LIAR_DECIDES, Limits(shortest_work=0))
    (result,) = found.results
    assert (result.verdict.value, result.engine, result.shortest) == ("violated", "directed", False)
    assert (found.finished, found.exhausted.value) == (0, "properties")
    assert result.run is not None
    assert violates(result.run, *LIAR_DECIDES.properties)


def test_the_run_that_is_found_does_not_depend_on_how_work_is_divided() -> None:
    found = []
    for turn in 1_000, 10**9:
        search = DirectedSearch(BOUNDED, BOUNDED.properties)
        for work in count(turn, turn):
            search.go_on(work)
            if search.violations:
                break
        found.append(search.violations)
    assert found[0] == found[1]


def test_the_exhaustive_search_answers_small_questions_alone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    alone = answer(BOUNDED)
    assert alone.results[0].verdict.value == "violated"
    monkeypatch.setattr("poqi_checker.poqi_protocol.planner.effort._BEGINS", 0)
    beside = answer(BOUNDED, Limits(shortest_work=10**9))
    assert replace(beside, seconds=0) == replace(alone, seconds=0)
