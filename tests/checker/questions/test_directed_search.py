"""Random runs come first, and find violations for which the search would take hours."""

from dataclasses import replace
from functools import partial

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, LITERAL

pytestmark = pytest.mark.slow  # Runs a search.

LIAR_DECIDES = Question(
    4,
    1,
    replace(HARDENED, support=1),
    properties=(property_named("decided-validity"),),
    network="asynchronous",
    samples=1,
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


TWO_LIARS = Question(
    4, 1, HARDENED, byzantine=(0, 1), properties=(property_named("agreement"),), samples=1
)
NO_LOCK = replace(TWO_LIARS, readings=replace(HARDENED, lock="none"), byzantine=None)
FIRST = Limits(shortest_work=0)


@pytest.mark.parametrize(
    "question",
    [LIAR_DECIDES, TWO_LIARS, NO_LOCK, Question(4, 1, LITERAL, "rounds", samples=1)],
    ids=["one vote decides", "two liars", "no lock", "literal"],
)
def test_a_violation_is_found_before_any_state_is_searched(question: Question) -> None:
    found = answer(question, FIRST)
    assert (found.states, found.finished, found.exhausted.value) == (0, 0, "properties")
    for entry, result in zip(question.properties, found.results, strict=True):
        assert (result.method, result.engine) == (CheckMethod.RANDOM_RUN, "directed")
        assert violates(result.run, entry)


def test_the_run_that_is_found_does_not_depend_on_how_the_series_is_divided() -> None:
    found = []
    for counts in range(300), [300]:
        runs = RandomRuns(BOUNDED, BOUNDED.properties)
        for count in counts:
            runs.play(count, partial(bool, runs.violations))
        found.append(runs.violations)
    assert found[0] == found[1] != {}


def test_no_hopeless_search_follows_once_nodes_disagree_on_the_evidence() -> None:
    question = replace(TWO_LIARS, properties=())
    found = answer(question, FIRST)
    verdicts = {result.name: result.verdict.value for result in found.results}
    assert (verdicts["agreement"], verdicts["integrity"]) == ("violated", "undetermined")
    assert (found.states, found.exhausted) == (0, Resource.VIOLATION)
    assert "--property" in next(failure_notes(question, found))
