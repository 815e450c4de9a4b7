"""A ``holds`` leads to the engine ``plain``, hints keep an engine, and methods follow verdicts."""

from dataclasses import replace

import pytest

from poqi.checking import follow_ups, question_report
from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.scope import Scope
from poqi.checking.spelling import spell_violation
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED
from tests.checker.helpers.check_command import report
from tests.checker.helpers.partial_answers import asked, found, holding


@pytest.fixture(autouse=True)
def _without_notes(monkeypatch) -> None:
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.


def made_up(question, *exceptions: PropertyResult) -> QuestionReport:
    results = {entry.name: holding(entry.name) for entry in question.properties}
    results |= {result.name: result for result in exceptions}
    return build_report(Scope("paper", question, found(question, results=(*results.values(),))))


def commands_in(lines) -> list[str]:
    return [line.strip() for line in lines if line.startswith("  poqi check")]


@pytest.mark.parametrize("is_verbose", [False, True])
def test_the_command_names_the_safety_that_holds(is_verbose) -> None:
    names = "validity,agreement,integrity,unanimity,total-order,termination,participation"
    answer = made_up(
        asked(names, network="rounds", views=2),
        holding("integrity", vacuous=True),
        PropertyResult("total-order", Verdict.VIOLATED),
    )
    command = (
        "poqi check -n 4 -f 1 --views 2 --samples 1 --network rounds "
        "--property agreement,unanimity --engine plain"
    )
    assert (command in commands_in(answer.advise(is_verbose))) == is_verbose
    in_json = [one["command"] for one in answer.list_fields(None)["follow_ups"]]
    assert command not in in_json


ROUNDS = asked(network="rounds")


@pytest.mark.parametrize(
    "change",
    [
        {"engine": "plain"},
        {"network": "asynchronous"},
        {"network": "lossy", "losses": 1},
        {"readings": HARDENED},
        {"nodes": 13, "faults": 4},
        {"properties": (ROUNDS.properties[0]._replace(name="mine"),)},
    ],
    ids=lambda change: next(iter(change)),
)
def test_no_second_opinion_where_that_search_gives_none(change) -> None:
    scope = made_up(replace(ROUNDS, **change)).scope
    assert follow_ups.find_second_opinions(scope) == []


def test_the_plain_search_gives_no_second_opinion_on_its_own_verdict() -> None:
    for method, count in (CheckMethod.COMPOSED, 1), (CheckMethod.STATE_SETS, 0):
        scope = made_up(ROUNDS, holding("agreement", method=method)).scope
        assert len(follow_ups.find_second_opinions(scope)) == count


@pytest.mark.slow
def test_the_printed_command_answers(capsys) -> None:
    options = "-n 3 -f 1 --samples 1 --views 1 --network rounds --property agreement --workers 1"
    main(["check", "--verbose", *options.split()])
    *_, command = commands_in(capsys.readouterr().out.splitlines())
    (result,) = report(command.removeprefix("poqi check"))["results"]
    assert (result["verdict"], result["engine"]) == ("holds", "plain")


@pytest.mark.parametrize("engine", ["auto", "plain", "reduced", "views"])
def test_every_hint_keeps_the_engine(engine: str) -> None:
    question = asked(engine=engine)
    stopped = build_report(Scope("paper", question, found(question, Resource.STATES)))
    (without_limit,) = commands_in(stopped.advise(False))
    wider = made_up(question, holding("agreement", needs_samples=True)).follow_ups[0].command
    violation = PropertyResult("agreement", Verdict.VIOLATED, predictions=("?AAB",))
    for command in without_limit, wider, spell_violation("paper", question, violation):
        assert (f"--engine {engine}" in command) == (engine != "auto"), command
    assert "--engine" not in spell_violation("paper", replace(question, drawn=True), violation)


def test_a_hint_says_so_if_the_engine_would_refuse_it() -> None:
    question = asked(engine="views", network="rounds", samples=2)
    check = follow_ups.suggest_check("paper", question, "termination")
    assert (check.change, "--engine" in check.command) == ("without the engine views", False)
