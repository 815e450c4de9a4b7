"""Few random runs come before a quick search, and the others only if it leaves a property open.

Tests of ``planner.first_runs`` and ``planner.searches``.
"""

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner import parallel
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.first_runs import by_first_runs, by_further_runs
from poqi_checker.poqi_protocol.planner.methods import ask_in_order
from poqi_checker.poqi_protocol.planner.searches import by_views, by_views_alone
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult, Status
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import BYZANTINE, NONE
from tests.checker.helpers.partial_answers import asked, begun, holding, still_open, verdicts

README = {"network": "rounds", "samples": 2}


def end_each_case(monkeypatch, exhausted=None) -> None:
    """Let the search of each case have one state, and leave only unanimity unfinished."""

    def search_case(task, *_):
        findings = {entry.name: Status.HOLDS for entry in task.properties}
        if "unanimity" in findings:
            findings["unanimity"] = Status.UNFINISHED
        return InstanceResult(task.instance, findings, frozenset(), 1, 1, exhausted, 0, 0)

    monkeypatch.setattr(parallel, "answer_instance", search_case)


@pytest.mark.slow
@pytest.mark.parametrize("states", [None, 10**9])
def test_further_runs_follow_for_what_the_quick_search_leaves_open(states, runs, monkeypatch):
    end_each_case(monkeypatch)
    answer = begun(asked("unanimity,decided-validity", **README), states=states)
    effort = Effort(answer.question)
    runs.violate = {"unanimity": effort.most_runs}
    ask_in_order(answer)
    assert verdicts(answer.found) == "violated holds"
    assert runs.played == {"unanimity": effort.most_runs, "decided-validity": effort.first_runs}
    assert (answer.found.finished, answer.found.exhausted) == (128, None)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("fault", [BYZANTINE, NONE], ids=lambda fault: fault.name)
@pytest.mark.parametrize("limit", [Resource.STATES, Resource.SECONDS, Resource.MEMORY])
def test_only_the_limit_on_states_leaves_room_for_the_further_runs(limit, fault, runs, monkeypatch):
    end_each_case(monkeypatch, limit)
    answer = begun(asked("unanimity", fault=fault, **README), states=20_000)
    runs.violate = {"unanimity": Effort(answer.question).first_runs + 1}
    ask_in_order(answer)
    assert verdicts(answer.found) == ("violated" if limit is Resource.STATES else "undetermined")
    assert (still_open(answer), answer.whole().exhausted) == ("", limit)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "left", "states"), [(by_views_alone, "unanimity", 0), (by_views, "", 128)]
)
def test_only_the_last_search_goes_on_after_an_unfinished_case(method, left, states, monkeypatch):
    end_each_case(monkeypatch)
    answer = begun(asked("unanimity", **README))
    method(answer, answer.question)
    assert (still_open(answer), answer.whole().states) == (left, states)


@pytest.mark.parametrize(
    ("ballots", "end", "left"), [(None, Resource.VIOLATION, ""), (1, None, "agreement")]
)
def test_different_evidence_ends_only_an_unbounded_check(ballots, end, left, runs) -> None:
    question = asked("agreement,evidence-agreement", HARDENED, ballots=ballots)
    answer, effort = begun(question), Effort(question)
    runs.violate = {"evidence-agreement": 1}
    by_first_runs(answer, question)
    by_further_runs(answer, question)
    assert (answer.found.exhausted, still_open(answer)) == (end, left)
    assert runs.played["agreement"] == (effort.usual_runs if ballots else effort.most_runs)


@pytest.mark.parametrize(("obstacle", "is_shared"), [("views leak", True), (None, False)])
def test_a_holds_is_tested_by_the_first_runs_only_if_all_get_them(obstacle, is_shared, runs, rules):
    rules.obstacle = obstacle
    answer = begun(asked("integrity,agreement,blame-soundness", case="?AAB"))
    answer.take_untested([holding("integrity")])
    by_first_runs(answer, asked("agreement,blame-soundness", case="?AAB"))
    assert runs.played["integrity"] == is_shared * Effort(answer.question).runs_after_search
