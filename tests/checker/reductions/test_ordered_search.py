"""The search of ordered runs, against the same search without each shortcut, and random runs."""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol import ordered_search
from poqi_checker.poqi_protocol.adversary.ordered_runs import play_in_order, up_to_ordered_violation
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.ordered_search import OrderedSearch
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.history import EVERY_FACET
from poqi_core.properties import Property
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import NONE, SILENCE
from tests.checker.helpers.ordered_questions import draw_question
from tests.checker.helpers.partial_answers import asked
from tests.soaking import seed_range

pytestmark = pytest.mark.slow

RETURNED = replace(PAPER, own_vote="returned")


def spies(seen: set) -> list[Property]:
    """Return properties that note what they are asked to judge, at any time and at rest."""

    def spy(name: str, when_stuck: bool) -> Property:
        def note(records, predicted) -> None:
            seen.add((name, str(predicted), *records.values()))

        return Property(name, "", EVERY_FACET, note, when_stuck)

    return [spy("moment", False), spy("rest", True)]


def reach(cases, **options) -> tuple[set, int]:
    seen, budget = set(), Budget()
    OrderedSearch(list(cases), spies(seen), **options).explore(budget)
    return seen, budget.used


@pytest.mark.parametrize(
    ("case", "readings", "options"),
    [
        ("AA?,BB?", PAPER, {}),
        ("AB?,AA?", PAPER, {}),
        ("AAB?", PAPER, {"views": 1}),
        ("AB??", PAPER, {"views": 1, "adversary_labels": 1}),
        ("?AAB", RETURNED, {"views": 1, "adversary_labels": 2}),
    ],
)
def test_the_reduction_loses_no_records(case: str, readings, options) -> None:
    nodes = len(case.split(",")[0])
    cases = list(asked(readings=readings, nodes=nodes, case=case, **options).instances())
    (reduced, fewer), (plain, more) = reach(cases), reach(cases, reduces=False)
    assert reduced == plain
    assert fewer < more
    assert any(first.outcomes for _, _, first, *_ in plain)


@pytest.mark.parametrize("seed", seed_range(ci=6, soak=40))
def test_the_reduction_under_drawn_readings(seed: int) -> None:
    random = Random(seed)
    question = draw_question(random, 3, samples=1, views=2, adversary_labels=2)
    case = random.choice([*question.instances()])
    assert reach([case])[0] == reach([case], reduces=False)[0]


def test_the_reduction_steps_aside_if_the_liars_are_a_quorum() -> None:
    question = asked("unanimity", replace(PAPER, quorum="majority"), 3, case="A??", views=1)
    search = OrderedSearch(list(question.instances()), question.properties)
    search.explore(Budget())
    assert [*search.violations] == ["unanimity"]


def test_the_memory_of_steps_loses_no_records(monkeypatch) -> None:
    cases = list(asked(case="AB?B", views=2).instances())
    usual, fewer = reach(cases)
    monkeypatch.setattr(ordered_search, "RememberedRules", SharedRules)
    plain, more = reach(cases)
    assert usual == plain
    assert fewer < more


def test_cases_that_are_searched_together_keep_their_own_records() -> None:
    question = asked(nodes=3, samples=2, byzantine=(1,), adversary_labels=3)
    cases = list(question.instances())
    alone = [reach([case]) for case in cases]
    together, states = reach(cases)
    assert together == set().union(*(seen for seen, _ in alone))
    assert states < sum(count for _, count in alone)


@pytest.mark.parametrize(("case", "readings"), [("?AB,?AA", PAPER), ("AAB?,BBB?", RETURNED)])
def test_random_runs_reach_no_other_records_though_they_leave_out_no_lie(case, readings) -> None:
    (instance,) = asked(readings=readings, nodes=case.index(","), case=case).instances()
    drawn = set()
    for seed in seed_range(ci=100, soak=1_000):
        play_in_order(instance, spies(drawn), Random(seed))
    assert len(drawn) > 10
    assert drawn <= reach([instance])[0]


def test_the_search_alone_breaks_agreement_with_named_samples() -> None:
    question = asked("agreement,termination", replace(PAPER, name_sample="yes"), case="?ABA,?AAA")
    search = OrderedSearch(list(question.instances()), question.properties)
    search.explore(Budget())
    for entry in question.properties:
        assert up_to_ordered_violation(search.violations[entry.name][1], entry).network == "rounds"


@pytest.mark.parametrize(
    ("name", "options", "status"),
    [
        ("termination", {"case": "BAAA", "fault": NONE}, Status.HOLDS),
        ("termination", {"case": "BAAA", "fault": NONE, "views": 1}, Status.BEYOND),
        ("view-consistency", {"case": "BAAA", "fault": NONE, "views": 1}, Status.HOLDS),
        ("agreement", {"case": "?AAB", "fault": SILENCE}, Status.VACUOUS),
        ("unanimity", {"case": "BAAA", "fault": NONE}, Status.VACUOUS),
    ],
)
def test_what_a_search_without_a_violation_says(name: str, options, status: Status) -> None:
    question = asked(name, **options)
    search = OrderedSearch(list(question.instances()), question.properties)
    search.explore(Budget())
    assert not search.violations
    assert [*search.list_findings(question.properties[0]).values()] == [status]
