"""What is carried over from the asynchronous network is what a plain search with losses finds."""

from collections import Counter
from dataclasses import replace
from itertools import islice
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, NONE, SILENCE, Partition
from tests.checker.helpers.partial_answers import asked, verdicts
from tests.checker.helpers.random_questions_for_views import (
    questions_for_views,
    questions_for_views_of_two_samples,
)
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.slow

MAJORITY = replace(PAPER, quorum="majority")
SAFETY = "agreement,decided-validity,unanimity"


@pytest.fixture(autouse=True)
def _without_first_runs(monkeypatch) -> None:
    """Leave the violations to the searches, too."""
    monkeypatch.setattr(Effort, "count_runs_before_search", lambda *_: 0)


def compare(question: Question, states: int | None = None) -> Counter:
    """Count the (method, verdict) of each property on which the plain search has a verdict."""
    limits = Limits(states=states, shortest_work=0, shrinks=False)
    # With liars, the search keeps its domination, which test_lock_step_search.py compares.
    has_liars = question.fault.forges and question.has_faulty_nodes
    plain = answer(replace(question, engine="reduced" if has_liars else "plain"), limits)
    compared = Counter()
    if plain.verdict is Verdict.UNDETERMINED:
        return compared
    quick = answer(question, limits)
    for entry, expected, result in zip(
        question.properties, plain.results, quick.results, strict=True
    ):
        if Verdict.UNDETERMINED in (expected.verdict, result.verdict):
            continue
        assert result.verdict is expected.verdict, (entry.name, question)
        assert result.method is not CheckMethod.RUN_AFTER_SEARCH, (entry.name, question)
        assert expected.vacuous or not result.vacuous, (entry.name, question)
        if result.run is not None:
            assert (result.run.network, result.run.losses) == ("lossy", question.losses)
            assert violates(result.run, entry)
        compared[result.method, result.verdict] += 1
    return compared


@pytest.mark.parametrize("draw", [questions_for_views, questions_for_views_of_two_samples])
def test_composed_views_agree_with_the_plain_search(draw) -> None:
    seeds, compared = seed_range(ci=3, soak=60, first=3), Counter()
    small = (one for one in draw(seeds.start) if one.nodes <= 3 and not one.config.has_timers)
    for seed, question in zip(seeds, islice(small, len(seeds)), strict=True):
        lossy = replace(question, network="lossy", losses=Random(seed).choice((1, 1, 2)))
        compared += compare(lossy, scaled(ci=300, soak=5_000))
    assert compared[CheckMethod.COMPOSED, Verdict.HOLDS]


def test_a_replayed_counterexample_is_one_of_the_plain_search() -> None:
    question = asked(SAFETY, MAJORITY, 3, case="?AB", views=1, network="lossy", losses=1)
    assert compare(question)[CheckMethod.COMPOSED, Verdict.VIOLATED]


@pytest.mark.parametrize(
    "options",
    [
        {"losses": 1, "byzantine": (1,), "fault": BYZANTINE},
        {"losses": 2, "fault": NONE, "readings": replace(MAJORITY, timeout="vote")},
        {"losses": 1, "byzantine": (0,), "fault": CRASH},
        {"losses": 1, "byzantine": (2,), "fault": SILENCE},
        {"partition": Partition(((0, 1), (2,)), 1, 2), "fault": NONE},
    ],
    ids=["liar", "early timers", "crash", "silence", "partition"],
)
def test_single_views_agree_with_the_plain_search(options) -> None:
    options = {"readings": MAJORITY, "nodes": 3, "views": 1, "network": "lossy"} | options
    assert compare(asked(SAFETY, **options))[CheckMethod.SINGLE_VIEWS, Verdict.HOLDS]


def test_termination_and_validity_do_not_carry_over() -> None:
    question = asked(
        "agreement,validity,termination", case="AAAA", readings=replace(PAPER, collect=4)
    )
    assert verdicts(answer(question)) == "holds holds holds"
    lossy = answer(replace(question, network="lossy", losses=1), Limits(shortest_work=0))
    assert verdicts(lossy) == "holds violated violated"
    assert lossy.results[0].method is CheckMethod.COMPOSED


def test_a_partition_that_stops_every_run_leaves_agreement_vacuous() -> None:
    halves = Partition(((0, 1), (2, 3)))
    (result,) = answer(asked(network="lossy", partition=halves, fault=NONE)).results
    assert result.vacuous


def test_one_lost_message_needs_no_search_of_the_cases() -> None:
    found = answer(asked(network="lossy", losses=1), Limits(states=1))
    assert (verdicts(found), found.is_at_once) == ("holds", True)
