"""Real runs with several samples overrule the induction, within the bounds of the question."""

import gc
from dataclasses import replace

import pytest

from poqi.checking.spelling import spell_violation
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary import copy_runs
from poqi_checker.poqi_protocol.adversary.liar_copies import LiarCopies
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.planner import directed
from poqi_checker.poqi_protocol.planner.several_samples import play_several_samples
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.protocols import published
from poqi_core.readings import PROFILES
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.reductions.test_any_sample import (
    READINGS,
    clock,
    decide_wrongly_if,
    in_decision,
    known_premises,
)

__all__ = ["clock", "known_premises"]


def play(**options):
    """Return the result of the runs after the induction has found that agreement holds."""
    question = asked("agreement", READINGS, network="rounds", abstract=("sample",), **options)
    partial = begun(question)
    partial.take([holding("agreement")])
    play_several_samples(partial, question)
    return partial.found.results[0]


@pytest.mark.slow
def test_a_rule_that_deceives_the_induction_is_violated(monkeypatch) -> None:
    monkeypatch.setattr(published, "is_opaque", gc.is_tracked, raising=False)
    decide_wrongly_if(monkeypatch, "not is_opaque(state.sample) and state.sample == 4")
    options = {"network": "rounds", "abstract": ("heard", "sample")}
    question = asked("agreement,termination", READINGS, 3, 0, "AAA", **options)
    agreement, termination = answer(question).results
    assert (agreement.method, bool(termination)) == (CheckMethod.RUN_AFTER_SEARCH, True)
    assert agreement.predictions == ("AAA",) * len(agreement.run.predicted)
    unshrunk = answer(question, Limits(shrinks=False)).results[0]
    assert len(agreement.run.deliveries) < len(unshrunk.run.deliveries)
    repeated = spell_violation("paper", question, agreement)
    assert "AAA,AAA,AAA,AAA,AAA" in repeated
    assert "--abstract" not in repeated


@pytest.mark.slow
@pytest.mark.parametrize(
    "condition", ["state.sample == 5", "node.config.samples == 2", "node.config.samples == 3"]
)
def test_runs_of_each_length_are_played(monkeypatch, condition: str) -> None:
    decide_wrongly_if(monkeypatch, condition)
    assert play(nodes=3, faults=0, case="AAA").method is CheckMethod.RUN_AFTER_SEARCH


@pytest.mark.slow
def test_liars_are_also_copies_of_the_rules(monkeypatch) -> None:
    monkeypatch.setattr(directed.RandomRuns, "play", lambda *_: None)
    decide_wrongly_if(monkeypatch, "state.sample == 5")
    result = play(byzantine=(3,), labels=3)
    assert (result.method, len(result.predictions)) == (CheckMethod.RUN_AFTER_SEARCH, 6)


@pytest.mark.slow
def test_a_rule_that_raises_in_a_later_sample_gets_no_holds(monkeypatch) -> None:
    edit(monkeypatch, *in_decision("assert state.sample < 5"))
    with pytest.raises(RuleRaisesError):
        play(case="AAAA")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        {"labels": 2},
        {"labels": 3, "byzantine": (1,), "start_view": 2},
        {"adversary_labels": 1},
        {"case": "AB?A"},
    ],
)
def test_each_run_is_within_the_bounds(monkeypatch, options: dict) -> None:
    cases, copied = [], []

    def note_copies(rules, case, *rest, **named):
        copied.append(case)
        return LiarCopies(rules, case, *rest, **named)

    monkeypatch.setattr(directed, "has_passed", lambda _: False)
    monkeypatch.setattr(directed, "note_passes", lambda *_: None)
    monkeypatch.setattr(directed, "run_of", lambda _, case, *rest: cases.append(case))
    monkeypatch.setattr(copy_runs, "LiarCopies", note_copies)
    monkeypatch.setattr(
        copy_runs.CopyRuns, "play", lambda runs, *_: [runs.play_next() for _ in range(4)]
    )
    assert play(**options)
    question = asked("agreement", READINGS, network="rounds", **options)
    assert {len(case.predicted) for case in cases} == {2, 3, 6}
    assert {len(case.predicted) for case in copied} == {6}
    for case in cases + copied:
        assert (case.views, case.start_view) == (4, question.start_view)
        assert case.byzantine in question.placements
        unpredicted = max(len({*range(case.labels)} - {*row}) for row in case.predicted)
        assert case.labels == 1 if question.adversary_labels else unpredicted <= 1
        assert unpredicted == 1 or case in copied or question.adversary_labels
        assert question.predictions in (None, tuple(set(case.predicted)))


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"engine": "reduced"}, "needs engine='plain', not reduced"),
        ({"engine": "views"}, "needs engine='plain', not views"),
        ({"network": "asynchronous"}, "needs network='rounds'"),
        ({"network": "lossy", "losses": 1}, "needs network='rounds'"),
        ({"network": "ordered"}, "needs network='rounds'"),
        ({"readings": PROFILES["synchronous"]}, "only to the published protocol"),
    ],
)
def test_outside_the_plain_search_only_any_number_of_samples_is_refused(options, error) -> None:
    question = asked(network="rounds", abstract=("sample",))
    assert question.engine == "plain"
    with pytest.raises(QuestionError, match=error):
        replace(question, **options)
    real = {"network": "rounds"} | options
    assert asked(**real, abstract=("rewards",)) == asked(**real)
    with pytest.raises(QuestionError, match="a state has no field 'reward'"):
        asked(**real, abstract=("reward",))
