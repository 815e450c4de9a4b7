"""A result of another type leaves a check undetermined, and stops any other command."""

from functools import partial
from pathlib import Path
from random import Random

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_checker import answer
from poqi_checker.poqi_protocol.conformance.check import partial_outcome, wrong_outcome
from poqi_checker.poqi_protocol.planner import edited_outcome
from poqi_core.config import Config
from poqi_core.protocols import outcome_from_evidence
from poqi_core.readings import HARDENED
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.edited_outcomes import in_place_of_the_median, take_steps_as_proved

RESULT = "SampleOutcome(tuple(facts), tuple(after), view)"
AS_LIST = RESULT.replace("tuple(after)", "list(after)")


def with_fact(fact: str) -> str:
    return RESULT.replace("tuple(facts)", f"({fact},)")


WRONG = {
    AS_LIST: "rewards as a tuple",
    RESULT.replace("tuple(after)", "dict(enumerate(after))"): "rewards as a tuple",
    RESULT.replace("tuple(after)", "after"): "rewards as a tuple",
    RESULT.replace("tuple(after)", "tuple(map(float, after))"): "no Fraction",
    RESULT.replace("tuple(after)", "tuple(after)[1:]"): "loses the reward",
    RESULT.replace("tuple(facts)", "facts"): "facts as a tuple",
    RESULT.replace("view", "view / 1"): "view that is no",
    RESULT.replace("view", "-1"): "view that is no",
    RESULT.removeprefix("SampleOutcome"): "no SampleOutcome",
    "None": "no SampleOutcome",
    with_fact("Settled(sample, ())"): "something else than facts",
    with_fact("Conflicted(sample, [view])"): "something else than facts",
    with_fact("Decided(sample, 0, view, 'consensus')"): "something else than facts",
    with_fact("Undecided(sample + 20, True)"): "a later sample",
    **{
        with_fact(f"Decided(sample, {label}, view, DecisionRule.MEDIAN)"): "label that is no int"
        for label in ("Fraction(1, 2)", "'A'", "None", "[0]", "True")
    },
}
SOME_WRONG = [*WRONG][::9]
"""The wrong results for the other commands and functions, which share one test of the types."""

QUESTIONS = (
    {"profile": "hardened"},
    {"profile": "synchronous"},
    {"profile": "synchronous", "fault": "crash", "readings": {"outcome": "vote"}},
)
WITH_STATED_SAMPLES = (
    {"profile": "hardened", "network": "lossy", "losses": 1, "samples": 1},
    {"profile": "hardened", "engine": "reduced", "predictions": "AAB?"},
)
LATE = "sample > 2"


def return_instead(monkeypatch, result: str, condition: str = "True") -> None:
    new = f"{result} if {condition} else {RESULT}"
    edit(monkeypatch, outcome_from_evidence, "compute_outcome", RESULT, new)


def assert_is_undetermined(found, cause: str) -> None:
    assert [*found.verdicts.values()] == ["undetermined"]
    assert cause in " ".join(str(found).split())


@pytest.mark.slow
@pytest.mark.parametrize("result", WRONG)
def test_any_wrong_part_is_named(result, monkeypatch):
    random = Random(result)
    condition = random.choice(["True", LATE, "len(nodes) == 4"])
    return_instead(monkeypatch, result, condition)
    name = random.choice(["agreement", "decided-validity", "reward-consistency", "termination"])
    question = random.choice(QUESTIONS if condition == LATE else QUESTIONS + WITH_STATED_SAMPLES)
    assert_is_undetermined(poqi.check(4, 1, name, workers=1, **question), WRONG[result])


@pytest.mark.slow
def test_no_wrong_result_is_sought_beyond_the_stated_samples(monkeypatch):
    take_steps_as_proved(monkeypatch)
    return_instead(monkeypatch, AS_LIST, LATE)
    ask = partial(poqi.check, 4, 1, "decided-validity", profile="hardened", workers=1)
    assert ask(samples=1).holds
    assert_is_undetermined(ask(), WRONG[AS_LIST])


@pytest.mark.slow
def test_an_unrounded_mean_is_no_label(monkeypatch):
    in_place_of_the_median(monkeypatch, "sum(labels) / len(labels)")
    found = poqi.check(4, 1, "range-validity", profile="hardened", readings={"outcome": "median"})
    assert_is_undetermined(found, "label that is no int")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [{}, {"engine": "plain", "network": "rounds", "fault": "none", "predictions": "AAAA"}],
)
def test_a_search_meets_what_random_evidence_has_missed(options, monkeypatch):
    take_steps_as_proved(monkeypatch)
    monkeypatch.setattr(answer, "try_outcome_types", lambda _: None)
    monkeypatch.setattr(edited_outcome, "draw_walks", lambda *_: ())
    return_instead(monkeypatch, AS_LIST, "[one.label for one in evidence] == [0] * 4")
    found = poqi.check(4, 1, "agreement", profile="hardened", samples=1, workers=1, **options)
    assert_is_undetermined(found, "rewards as a tuple")


@pytest.mark.slow
@pytest.mark.parametrize("result", [AS_LIST, with_fact("Conflicted(sample, [view])")])
def test_runs_in_rounds_name_what_they_cannot_hash(result, monkeypatch):
    monkeypatch.setattr(answer, "try_outcome_types", lambda _: None)
    return_instead(monkeypatch, result)
    found = poqi.check(4, 1, "agreement", profile="synchronous", fault="crash", workers=1)
    assert_is_undetermined(found, WRONG[result])


@pytest.mark.slow
def test_random_runs_name_a_wrong_result_for_a_batch(monkeypatch, capsys):
    return_instead(monkeypatch, AS_LIST, "number_of_inputs(evidence) > 1")
    found = poqi.check(4, 1, "agreement", profile="hardened", samples=3, workers=1)
    assert_is_undetermined(found, "rewards as a tuple")
    command = "simulate -n 4 -f 1 --profile hardened --samples 3 --workers 1"
    assert main(command.split()) == 2
    assert "rewards as a tuple" in " ".join(capsys.readouterr().err.split())


@pytest.mark.slow  # Proves the outcome.
def test_no_proof_of_an_outcome_passes_with_a_rare_wrong_type(monkeypatch):
    return_instead(monkeypatch, RESULT.replace("tuple(after)", "list(rewards)"), "view == 77")
    for prove in wrong_outcome, partial_outcome:
        assert "rewards as a tuple" in prove(Config(4, 1, HARDENED)).reason


CRASH = Path(__file__).parents[3] / "traces/examples/crash-conflict.itf.json"
OTHER_COMMANDS = (
    "evaluate --profile hardened --samples 6",
    "evaluate --profile synchronous --samples 6 --faulty-nodes 6",
    "experiment --methods hardened --attacks colluding --liars 0 1 --samples 6 --workers 1",
    f"trace replay {CRASH} --profile hardened",
    f"trace replay {CRASH} --profile synchronous",
    "simulate -n 4 -f 1 --profile synchronous --samples 4 --workers 1",
)


@pytest.mark.slow
@pytest.mark.parametrize("result", SOME_WRONG)
def test_no_other_command_goes_on_with_a_wrong_result(result, monkeypatch, capsys):
    return_instead(monkeypatch, result, Random(result).choice(["True", LATE]))
    for command in OTHER_COMMANDS:
        assert main(command.split()) == 2, command
        assert WRONG[result] in " ".join(capsys.readouterr().err.split()), command


@pytest.mark.slow
@pytest.mark.parametrize("result", SOME_WRONG)
def test_a_function_names_the_wrong_result_as_its_command_does(result, monkeypatch):
    return_instead(monkeypatch, result)
    votes = [[0, 1], [0, 1], [1, 1], [1, 1]]
    for call in (
        partial(poqi.evaluate, votes, [0, 1], profile="hardened"),
        partial(poqi.agree, votes),
        partial(poqi_traces.replay, poqi_traces.read(CRASH), profile="hardened"),
    ):
        with pytest.raises(ValueError, match=WRONG[result]):
            call()


def test_a_vote_does_not_round_a_fraction_to_a_label(monkeypatch):
    return_instead(
        monkeypatch, with_fact("Decided(sample, Fraction(1, 2), 0, DecisionRule.MEDIAN)")
    )
    with pytest.raises(ValueError, match="no int"):
        poqi.agree([[0, 1], [0, 1], [1, 1], [1, 1]])
