"""Under edited rules, the plain search and the further random runs take turns."""

from types import SimpleNamespace

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.planner import parallel
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.first_runs import by_first_runs, by_further_runs
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, SearchResult, Status
from tests.checker.helpers.partial_answers import asked, begun, still_open, verdicts
from tests.checker.helpers.safeguards import with_safeguards

QUESTION = asked(network="rounds")
FIRST, MOST = Effort(QUESTION).first_runs, Effort(QUESTION).most_runs
TURN = 2 * 4_800
"""The work of the search for each random run."""


@pytest.fixture(autouse=True)
def search(monkeypatch, tmp_path, rules) -> SimpleNamespace:
    """Let each case take ``work``; those from number ``violated`` on violate agreement."""
    script = SimpleNamespace(work=TURN * MOST, violated=99, done=0, cases=0)

    def answer(self, case, properties, budget):
        findings = {entry.name: Status.HOLDS for entry in properties}
        for _ in range(script.work // TURN):
            script.done += TURN
            if not (budget.count(TURN) and budget.spend(1, 0)):
                return SearchResult(dict.fromkeys(findings, Status.UNFINISHED), budget.used)
        script.cases += 1
        if script.cases >= script.violated:
            findings["agreement"] = case.run("rounds", ())
        return SearchResult(findings, budget.used)

    notice_edits()  # An earlier test may have left the name of its edited rules.
    rules.obstacle = "views leak"
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    with_safeguards(monkeypatch, attacks_first=True)
    monkeypatch.setattr(PlainSearchEngine, "answer", answer)
    monkeypatch.setattr(parallel, "confirm", lambda *_: None)
    return script


def answered(question=QUESTION, **limits):
    answer = begun(question, **limits)
    for method in by_first_runs, by_further_runs:
        with answer.up_to_a_limit():
            method(answer, question)
    return answer


@pytest.mark.slow
@pytest.mark.parametrize("cases", [1, 7])
def test_the_runs_get_at_most_half_the_work_of_a_search_that_wins(cases, search, runs) -> None:
    search.work, search.violated = 100 * TURN, cases
    (result,) = answered().found.results
    assert (result.verdict.value, result.method) == ("violated", CheckMethod.STATE_SETS)
    assert 0.8 * 100 * cases <= runs.played["agreement"] <= max(FIRST, 100 * cases)


def test_a_run_that_wins_interrupts_a_long_case(search, runs) -> None:
    runs.violate = {"agreement": 500}
    answer = answered()
    assert answer.found.results[0].method is CheckMethod.RANDOM_RUN
    assert (search.cases, answer.found.exhausted) == (0, None)
    assert 500 * TURN <= search.done <= 600 * TURN


@pytest.mark.slow
def test_a_search_that_finishes_spares_the_other_runs(search, runs) -> None:
    search.work, runs.violate = 20 * TURN, {"integrity": 200}
    answer = answered(asked("agreement,integrity", network="rounds"))
    assert (verdicts(answer.found), answer.found.exhausted) == ("holds violated", None)
    assert runs.played["agreement"] <= 16 * 20


@pytest.mark.slow
def test_the_search_goes_on_alone_and_repeats_no_case(search, runs) -> None:
    search.work = 200 * TURN
    assert verdicts(answered().found) == "holds"
    assert (runs.played["agreement"], search.done) == (MOST, 16 * search.work)


@pytest.mark.slow
def test_the_search_by_views_follows_the_last_run_and_the_cache_keeps_that(search, runs, rules):
    rules.obstacle = None
    question = asked(network="rounds", samples=2)
    for work in 2 * TURN * MOST, 0:
        search.done, runs.played["agreement"] = 0, 0
        answer = answered(question)
        assert (still_open(answer), answer.found.exhausted) == ("agreement", None)
        assert (runs.played["agreement"], search.done) == (MOST, work)


def test_the_runs_go_on_if_the_search_lacks_memory(search, runs) -> None:
    runs.violate = {"agreement": MOST}
    answer = answered(mebibytes=1)
    assert (verdicts(answer.found), search.done) == ("violated", TURN)


def test_ctrl_c_in_a_turn_of_the_runs_ends_both(search, runs) -> None:
    answer = begun(QUESTION)
    by_first_runs(answer, QUESTION)
    runs.is_interrupted = True
    by_further_runs(answer, QUESTION)
    assert (answer.found.exhausted, still_open(answer)) == (Resource.CTRL_C, "")
    assert search.done < 2 * FIRST * TURN


def test_shipped_rules_play_all_runs_first(search, runs, monkeypatch) -> None:
    with_safeguards(monkeypatch, attacks_first=False)
    assert still_open(answered()) == "agreement"
    assert (runs.played["agreement"], search.done) == (MOST, 0)
