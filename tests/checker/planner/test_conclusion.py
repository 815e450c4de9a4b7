"""After the methods, a ``holds`` is tested or withdrawn, and a run gets the asked network."""

import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.planner import conclusion
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.verdict import Verdict
from poqi_core.history import Record
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from tests.checker.helpers.partial_answers import STEP, asked, begun, found, holding, verdicts
from tests.checker.helpers.safeguards import with_safeguards

HOLDS = holding("agreement")
VIOLATED = PropertyResult("agreement", Verdict.VIOLATED)
OPEN = PropertyResult("agreement", Verdict.UNDETERMINED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("result", "step", "counts"),
    [
        (HOLDS, None, (16, None)),
        (VIOLATED, None, (0, Resource.PROPERTIES)),
        (OPEN, None, (0, Resource.TURN)),
        (OPEN, STEP, (0, None)),
    ],
)
def test_without_a_search_only_a_holds_finishes_the_cases(result, step, counts) -> None:
    answer = begun(asked())
    answer.take([result])
    if step is not None:
        answer.give_up_proof(answer.question.properties, step)
    whole = conclude(answer)
    assert (whole.finished, whole.exhausted) == counts


@pytest.mark.parametrize(("result", "verdict"), [(OPEN, "holds"), (VIOLATED, "violated")])
def test_a_fallback_counts_only_without_another_verdict(result, verdict) -> None:
    answer = begun(asked())
    answer.take([result])
    answer.fallbacks.append(HOLDS)
    assert verdicts(conclude(answer)) == verdict


@pytest.mark.parametrize(
    ("engine", "end", "violate", "verdict", "played"),
    [
        ("auto", None, {}, "holds", 10),
        ("auto", None, {"agreement": 10}, "violated", 10),
        ("auto", Resource.CTRL_C, {}, "holds", 0),
        ("plain", None, {"agreement": 1}, "holds", 0),
    ],
)
def test_a_holds_with_reductions_must_survive_runs(engine, end, violate, verdict, played, runs):
    answer = begun(asked(case="?AAB", engine=engine))
    if end is not None:
        answer.give_up([], end)
    answer.take_untested([HOLDS])
    runs.violate = violate
    assert (verdicts(conclude(answer)), runs.played["agreement"]) == (verdict, played)


def test_a_holds_says_if_ctrl_c_has_ended_its_runs(runs) -> None:
    answer = begun(asked())
    answer.take_untested([HOLDS])
    runs.is_interrupted = True
    whole = conclude(answer)
    assert (verdicts(whole), whole.exhausted) == ("holds", Resource.CTRL_C)
    assert whole.results[0].reason == conclusion.UNTESTED


def test_nothing_holds_if_a_rule_raises_in_the_last_runs(runs) -> None:
    answer = begun(asked())
    answer.take_untested([HOLDS])
    runs.error = RuleRaisesError("a rule raises")
    with pytest.raises(RuleRaisesError):
        conclude(answer)


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        (Record(), "a run without faults decides nothing"),
        (Record(history=((0, 1),)), None),
        (Record(undecided=(0,)), None),
    ],
)
def test_safety_is_vacuous_if_no_node_finishes_without_faults(record, reason, monkeypatch) -> None:
    execution = SimpleNamespace(records={0: Record(), 1: record})
    monkeypatch.setattr(conclusion, "run_without_faults", lambda *_: execution)
    answer = begun(asked("agreement,integrity,termination", HARDENED, network="rounds"))
    answer.take([HOLDS, holding("integrity", vacuous=True, reason="own"), holding("termination")])
    said = [(result.vacuous, result.reason) for result in conclude(answer).results]
    assert said == [(reason is not None, reason), (True, "own"), (False, None)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "is_edited", "verdict"),
    [(10, True, "holds"), (11, False, "holds"), (11, True, "undetermined")],
)
def test_edited_rules_hold_by_premises_only_up_to_ten_nodes(nodes, is_edited, verdict, monkeypatch):
    with_safeguards(monkeypatch, are_rules_edited=is_edited)
    answer = begun(asked("agreement,integrity", nodes=nodes))
    answer.take([replace(HOLDS, method=CheckMethod.COMPOSED)])
    answer.take([holding("integrity", method=CheckMethod.FULL)])
    assert verdicts(conclude(answer)) == f"{verdict} holds"


def test_a_counterexample_is_shortened_and_gets_the_network_of_the_question(monkeypatch) -> None:
    question = asked("agreement,integrity", HARDENED, network=PARTIALLY_SYNCHRONOUS)
    short = next(question.instances()).run("asynchronous", ())
    long = replace(short, deliveries=(None,))
    shortened = found(question, results=(replace(VIOLATED, run=short),))
    monkeypatch.setattr(conclusion, "shorten_runs", lambda *_: shortened)
    answer = begun(question)
    answer.take([replace(VIOLATED, run=long)])
    assert conclude(answer).results[0].run == replace(short, network=PARTIALLY_SYNCHRONOUS)


def test_a_holds_is_withdrawn_if_the_time_is_up_before_its_runs() -> None:
    answer = PartialAnswer(asked(), Limits(seconds=1), None, time.monotonic() - 60)
    answer.take_untested([HOLDS])
    whole = conclude(answer)
    assert (verdicts(whole), whole.exhausted) == ("undetermined", Resource.SECONDS)


@pytest.mark.parametrize(
    ("nodes", "result", "is_left"),
    [
        (4, replace(HOLDS, method=CheckMethod.COMPOSED), True),
        (5, replace(HOLDS, method=CheckMethod.COMPOSED), False),
        (4, replace(HOLDS, method=CheckMethod.VACUOUS), False),
        (4, VIOLATED, False),
    ],
)
def test_only_a_searched_holds_of_a_listed_size_leaves_its_premises_to_ci(nodes, result, is_left):
    answer = begun(asked("validity,agreement", nodes=nodes))
    answer.take([holding("validity", method=CheckMethod.ASSUMED), result])
    assert conclude(answer).premises_left_to_ci is is_left
