"""The longer a search would take, the more random runs come before it.

Up to four nodes, the usual number of runs is 375, and the largest is five times that.  A ``holds``
needs ten for each case, and at most 126.
"""

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.methods import METHODS
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.partial_answers import asked, begun, still_open

(by_random_runs,) = (method.settle for method in METHODS if method.name == "random runs")

TWO_HONEST = {"nodes": 3, "byzantine": (0,), "renames_labels": False}
RUNS = {
    "a short search by views": (asked(), 0),
    "100 cases": (asked(labels=10, **TWO_HONEST), 0),
    "121 cases": (asked(labels=11, **TWO_HONEST), 126),
    "64 cases of seven nodes": (asked(nodes=7, byzantine=(0,), renames_labels=False), 0),
    "two samples of three nodes": (asked(nodes=3, samples=2), 0),
    "two samples of four nodes in one case": (asked(case="?AAB,?AAB"), 30),
    "128 cases, each four times as large": (asked(samples=2), 512),
    "1,024 such cases": (asked(samples=3), 1875),
    "one case in rounds": (asked(network="rounds", case="?AAB"), 0),
    "all cases in rounds": (asked(network="rounds"), 1875),
    "few views in rounds": (asked(network="rounds", views=1), 375),
    "six cases of three nodes in rounds": (asked(network="rounds", nodes=3), 60),
    "no lies": (asked(fault=SILENCE), 126),
}


@pytest.mark.parametrize(("question", "expected"), RUNS.values(), ids=RUNS)
def test_the_runs_before_a_search(question, expected: int, runs) -> None:
    by_random_runs(begun(question), question)
    assert runs.played["agreement"] == expected


@pytest.mark.parametrize(("states", "expected"), [(None, 1875), (20_000, 200), (1, 126)])
def test_a_limit_on_states_leaves_the_runs_of_a_holds(states, expected: int, runs) -> None:
    question = asked("agreement,blame-soundness")
    by_random_runs(begun(question, states=states), question)
    assert runs.played == {"blame-soundness": expected}


@pytest.mark.parametrize(
    ("ballots", "end", "left"), [(None, Resource.VIOLATION, ""), (1, None, "agreement")]
)
def test_different_evidence_ends_only_an_unbounded_check(ballots, end, left, runs) -> None:
    question = asked("agreement,evidence-agreement", HARDENED, ballots=ballots)
    answer = begun(question)
    runs.violate = {"evidence-agreement": 1}
    by_random_runs(answer, question)
    assert (answer.found.exhausted, still_open(answer)) == (end, left)
    assert runs.played["agreement"] == 375
