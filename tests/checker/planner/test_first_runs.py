"""The longer a search would take, the more random runs come before it.

Up to four nodes, the usual number of runs is 375, and the largest is five times that.  Few runs
are ten for each case, and at most 126.
"""

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner import parallel, quick_searches
from poqi_checker.poqi_protocol.planner.methods import METHODS, ask_in_order
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult, Status
from poqi_core.readings import EXPERIMENTS, HARDENED
from poqi_core.runs.faults_and_networks import CRASH, NONE, SILENCE
from tests.checker.helpers.partial_answers import asked, begun, holding, still_open, verdicts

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
def test_the_runs_before_a_search_of_edited_rules(question, expected, runs, monkeypatch) -> None:
    monkeypatch.setattr(quick_searches, "edited_rules", lambda: ("step.py",))
    by_random_runs(begun(question), question)
    assert runs.played["agreement"] == expected


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, 126),
        ({"fault": NONE}, 126),
        ({"fault": CRASH}, 126),
        ({"nodes": 5}, 86),
        ({"nodes": 6, "samples": 1}, 935),
        ({"samples": 3}, 1875),
        ({"nodes": 5, "fault": CRASH}, 1285),
        ({"fault": SILENCE, "network": "lossy", "losses": 1}, 512),
        ({"readings": HARDENED, "fault": CRASH}, 1024),
        ({"readings": EXPERIMENTS}, 1875),
    ],
    ids=str,
)
def test_fewer_runs_come_only_before_a_quick_search(options, expected, runs) -> None:
    question = asked(**{"network": "rounds", "samples": 2} | options)
    by_random_runs(begun(question), question)
    assert runs.played["agreement"] == expected


def test_the_other_runs_follow_if_the_quick_search_leaves_a_property_open(runs, monkeypatch):
    cases = []

    def search_case(task, *_):
        cases.append([entry.name for entry in task.properties])
        findings = {"agreement": Status.UNFINISHED, "unanimity": Status.HOLDS}
        return InstanceResult(task.instance, findings, frozenset(), 1, 1, None, 0, 0)

    monkeypatch.setattr(parallel, "answer_instance", search_case)
    runs.violate = {"agreement": 1875}
    answer = begun(asked("agreement,unanimity", network="rounds", samples=2))
    ask_in_order(answer)
    assert (verdicts(answer.found), runs.played["unanimity"]) == ("violated holds", 126)
    assert cases == [["agreement", "unanimity"]] + 127 * [["unanimity"]]
    assert (answer.found.finished, answer.found.exhausted) == (128, None)


def test_all_runs_come_first_if_a_limit_on_states_could_end_the_quick_search(runs) -> None:
    runs.violate = {"agreement": 200}
    answer = begun(asked(network="rounds", samples=2), states=20_000)
    ask_in_order(answer)
    assert (verdicts(answer.found), answer.found.states) == ("violated", 0)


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
    assert runs.played["agreement"] == (375 if ballots else 1875)


@pytest.mark.parametrize(("composed", "shared"), [("", 10), ("agreement", 0)])
def test_a_holds_is_tested_by_the_first_runs_only_if_all_get_them(composed, shared, runs) -> None:
    answer = begun(asked("integrity,agreement,termination", case="?AAB"))
    answer.take_untested([holding("integrity")])
    others = asked("agreement,termination", case="?AAB")
    by_random_runs(answer, others, is_composed=lambda _, entry: entry.name == composed)
    assert (runs.played["integrity"], runs.played[composed]) == (shared, 0)
