"""The default check proves termination last (``planner.postponed``).  The proofs are made up."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi.checking import default_check, search
from poqi.checking.requests import CheckRequest, QuestionRequest, SearchSettings
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner import termination
from poqi_checker.poqi_protocol.results.verdicts import Obstacle
from poqi_checker.progress import OPEN, Progress, SearchProgress
from poqi_checker.verdict import Verdict
from tests.checker.helpers.partial_answers import STEP, found, holding

OBSTACLES = (Obstacle("a proof", "it is large"),)


@pytest.fixture
def script(monkeypatch) -> SimpleNamespace:
    script = SimpleNamespace(order=[], stops={}, told=[], verdict=Verdict.HOLDS, step=None)

    def answer(question, limits, tell):
        names = [entry.name for entry in question.properties]
        script.order.append((question.samples, "termination" in names))
        script.seconds = limits.seconds
        tell(Progress(0, 1, 0, 0, 0, 0, verdicts=(("agreement", "holds"),)))
        results = tuple(
            replace(holding(name, obstacles=OBSTACLES), verdict=script.verdict) for name in names
        )
        stop = script.stops.get(question.samples)
        counts = {"states": 9, "shared_states": 4, "seconds": 50.0}
        return found(question, stop, results=results, forbidden_step=script.step, **counts)

    def prove(question, limits, *_, is_brief):
        script.order.append("brief proof" if is_brief else "proof")
        assert limits.seconds < script.seconds
        answered = found(question, results=(holding("termination"),), missed_duty=STEP)
        return SimpleNamespace(answer=lambda: answered)

    for module in search, default_check:
        monkeypatch.setattr(module, "answer", answer)
    monkeypatch.setattr(termination, "_Termination", prove)
    monkeypatch.setattr(SearchProgress, "report", lambda _, now: script.told.append(now))
    return script


def check(profile="hardened", **options):
    question = QuestionRequest(4, 1, profile=profile, **options)
    return search.search(CheckRequest(question, SearchSettings(max_seconds=600)), print)


def test_the_proof_follows_the_four_and_joins_the_answer_for_one_sample(script) -> None:
    report = check()
    assert script.order == [(2, False), (1, False), "proof"]
    assert report.describe_verdicts()["termination"] == "holds under partial synchrony"
    assert report.notes[0].startswith("the proof of termination fails")
    whole = report.scope.answer
    assert whole.results[-1].name == "termination"
    assert whole.results[0].obstacles == OBSTACLES
    assert (whole.states, whole.shared_states) == (9, 4)
    assert whole.seconds > 50


def test_the_verdicts_so_far_list_termination_as_open(script) -> None:
    check()
    assert {("agreement", "holds"), ("termination", OPEN)} <= {*script.told[1].verdicts}


def test_other_checks_keep_their_order(script) -> None:
    check("synchronous")
    check(labels=3)
    assert script.order == [(2, False), (1, True), (1, True)]


@pytest.mark.parametrize("samples", [1, 2])
def test_ctrl_c_in_either_question_starts_no_proof(samples, script) -> None:
    script.stops[samples] = Resource.CTRL_C
    assert "Ctrl-C" in check().describe_verdicts()["termination"]
    assert "proof" not in script.order


def test_an_unsafe_edit_still_gets_only_a_brief_try(script) -> None:
    script.verdict, script.step = Verdict.VIOLATED, STEP
    check()
    assert script.order[-1] == "brief proof"


def test_what_the_first_part_leaves_undetermined_is_not_asked_again(script) -> None:
    script.verdict = Verdict.UNDETERMINED
    assert [result.name for result in check().scope.answer.results if result] == ["termination"]
