"""With ``own_vote=returned``, each search finds what a plain search finds."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.question import Question, properties_named
from poqi_core import PAPER, Config, Received
from poqi_core.protocols import published
from poqi_core.runs.faults_and_networks import FAULTS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.random_questions import questions_about_faults
from tests.checker.helpers.random_questions_for_views import (
    questions_for_views,
    questions_for_views_of_two_samples,
)
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.reductions.test_lock_step_search import compare_with_a_plain_search
from tests.checker.reductions.test_search_by_views_against_plain_search import (
    assert_same_verdicts,
    assert_shown,
    unreduced,
)
from tests.soaking import scaled

RETURNED = replace(PAPER, own_vote="returned")


def with_returns(questions: Iterable[Question]) -> Iterator[Question]:
    for question in questions:
        if not question.config.uses_evidence:
            # Two or three nodes seldom reach a larger quorum.
            rules = replace(question.readings, own_vote="returned", quorum="majority")
            yield replace(question, readings=rules)


@pytest.mark.slow
def test_composed_views_have_the_verdicts_of_a_full_search() -> None:
    number, nodes, states = scaled(ci=(10, 3, 300), soak=(150, 4, 2_000))
    flats = unreduced(with_returns(questions_for_views(200, nodes)), states)
    violated = [assert_same_verdicts(flat) for flat in islice(flats, number)]
    assert any("unanimity" in names for names in violated)
    assert any("unanimity" not in names for names in violated)


@pytest.mark.slow
def test_composed_views_have_the_records_of_two_samples() -> None:
    number, states = scaled(ci=(8, 400), soak=(50, 3_000))
    decisions = set()
    questions = with_returns(questions_for_views_of_two_samples(0))
    for flat in islice(unreduced(questions, states), number):
        assert_shown(flat.instance, flat.records, range(len(flat.instance.honest)))
        assert_same_verdicts(flat)
        decisions |= {len(record.history) for records in flat.records for record in records}
    assert 2 in decisions


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("lossy", [False, True], ids=["rounds", "lossy"])
@pytest.mark.parametrize("fault", FAULTS)
def test_rounds_have_the_shortest_runs_of_a_plain_search(fault: str, lossy: bool) -> None:
    questions = with_returns(questions_about_faults(0, (FAULTS[fault],), lossy=lossy))
    number, states = scaled(ci=(3, 300), soak=(30, 1_500))
    compare_with_a_plain_search(questions, number, states, {"termination"})


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["auto", "reduced"])
def test_each_engine_finds_a_violation_that_needs_own_votes(engine: str) -> None:
    # The second decision needs the liar's commit and the node's own.
    question = Question(
        3,
        1,
        replace(RETURNED, quorum="majority"),
        predictions=parse_patterns("?AB"),
        views=1,
        adversary_labels=2,
        properties=properties_named(["agreement"]),
        network="asynchronous",
    )
    (found,), (plain,) = (
        answer(replace(question, engine=one), Limits(shortest_work=10**9)).results
        for one in (engine, "plain")
    )
    assert found.steps == plain.steps
    arrivals = (one for one in found.run.deliveries if isinstance(one.event, Received))
    assert any(one.event.sender == one.node for one in arrivals)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "old", "new"),
    [
        ("_count_commit", "if has_quorum and", "if has_quorum and sender == node.id and"),
        ("_count_commit", "if has_quorum and", "if has_quorum and sender != node.id and"),
        ("on_view_change", "not node.log.objected", "(node.state.view or not node.log.objected)"),
        ("_vote_against_primary", "None if hears", "(node.id if view > 1 else None) if hears"),
    ],
    ids=["commit last", "commit not last", "later views ignore the vote", "later votes stay away"],
)
def test_views_are_not_composed_if_an_edit_treats_own_votes_apart(
    function: str, old: str, new: str, monkeypatch
) -> None:
    config = Config(4, 1, RETURNED, 1)
    notice_edits()
    assert obstacle_to_views(config) is None
    edit(monkeypatch, published, function, old, new)
    notice_edits()
    assert obstacle_to_views(config) is not None


@pytest.mark.slow
@pytest.mark.parametrize("network", ["asynchronous", "rounds", "lossy"])
def test_a_single_node_decides_unless_its_own_commit_is_lost(network: str) -> None:
    asked = properties_named(["termination"])
    question = Question(
        1, 0, RETURNED, network, losses=int(network == "lossy"), properties=asked, samples=1
    )
    assert answer(question).verdict.value == ("violated" if network == "lossy" else "holds")
