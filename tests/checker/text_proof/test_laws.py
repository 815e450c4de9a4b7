"""On written edits and mutants, the proof loses no real step, and proves nothing that is false."""

import ast
import inspect
from contextlib import suppress
from dataclasses import replace
from functools import cache
from importlib import import_module
from random import Random

import pytest

from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError, watching_steps
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner.all_cases import INTEGRITY
from poqi_checker.poqi_protocol.text_proof.integrity import Steps
from poqi_checker.poqi_protocol.text_proof.values import UnreadableError
from poqi_core.messages.events import Sample
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Decided
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.step import step
from tests.checker.edits.test_mutants import MUTANTS
from tests.checker.helpers.edit_trials import (
    SECONDS,
    LateError,
    cpu_limit,
    is_from_a_rule,
    list_violated,
    reach_plainly,
)
from tests.checker.helpers.edited_functions import edit as edit_function
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.unknown_values import is_instance
from tests.checker.helpers.written_edits import Edit, applied, write_edits
from tests.soaking import in_soak, scaled, seed_range

READINGS = [
    replace(PAPER, conflict_after=1),
    replace(PAPER, conflict_after=2, timeout="vote", collect="round", decide="obey"),
    replace(PAPER, conflict_after=1, name_sample="yes", other_view="vote", own_vote="returned"),
    replace(PAPER, conflict_after=1, stop_after_decision="no"),
]
DECIDING = "_decide", "_resolve_conflicts", "_declare_conflict", "_take_sample"


def question_with(readings, **options):
    return asked("integrity", readings, **{"samples": 3, "labels": 3} | options)


def play(question, runs: int, seed: int) -> tuple[list, bool]:
    """Return the steps that random runs have tried, and whether one of them violates integrity."""
    steps, random, is_violated = {}, Random(seed), False
    with watching_steps(lambda _, *taken: steps.setdefault(taken)), suppress(RuleRaisesError):
        for _ in range(runs):
            case = draw_instance(question, random)
            is_violated |= bool(run_of(question, case, [INTEGRITY], random).violated)
    return [*steps], is_violated


def list_covered_decisions(config, real_steps) -> set[tuple[int, ...]]:
    """Find each step among the interpreter's results; return what the steps have decided."""
    steps, found = Steps(config), set()
    take = cache(lambda *taken: [*steps.take(*taken)])
    states = dict.fromkeys(steps.list_starts())
    assert all(any(is_instance(initial(config, n), one) for one in states) for n in (0, 1))
    for state, event in real_steps:  # Each comes after the step that has led to its state.
        after, outputs = step(config, state, event)
        decided = sorted(one.sample for one in outputs if isinstance(one, Decided))
        befores = [one for one in states if is_instance(state, one)]
        assert befores, state
        for before in befores:
            (vague,) = (one for one in steps.list_events(before) if is_instance(event, one))
            results = take(before, vague)
            fitting = [
                one for one, its in results if sorted(its) == decided and is_instance(after, one)
            ]
            assert fitting, (state, event)
            states |= dict.fromkeys(fitting)
        found.add(tuple(decided))
    return found


@pytest.mark.slow
@pytest.mark.parametrize("readings", [READINGS[0], *in_soak(*READINGS[1:3])])
def test_each_real_step_of_the_shipped_rules_is_among_the_results(readings):
    question = question_with(readings)
    for seed in seed_range(ci=1, soak=10):
        steps, _ = play(question, scaled(ci=15, soak=50), seed)
        assert max(map(len, list_covered_decisions(question.config, steps))) > scaled(1, 0)


@pytest.mark.slow
def test_so_is_each_step_of_a_node_that_stays_with_its_sample_but_decides_only_once(monkeypatch):
    edit_function(monkeypatch, published, "_decide", "node.emit(", "state.decided or node.emit(")
    edit_function(
        monkeypatch, published, "_declare_conflict", "if not", "if not state.decided and not"
    )
    question = question_with(READINGS[-1], samples=2)
    assert Steps(question.config).explore()
    steps, is_violated = play(question, 15, 0)
    assert not is_violated
    assert any(state.decided and isinstance(event, Sample) for state, event in steps)
    assert (1,) in list_covered_decisions(question.config, steps)


def is_refuted_by_search(case) -> bool:
    """Return whether the plain search violates integrity, before a rule raises."""
    try:
        with cpu_limit(SECONDS):
            return INTEGRITY in list_violated(case, reach_plainly(case))
    except LateError:  # Some edits of the soak have no end of states.
        return False
    except Exception as error:
        if not is_from_a_rule(error):
            raise
        return False


def try_edit(edit: Edit, readings, seed: int, samples: int = 2) -> str:
    """Return whether the edit is ``proved``, ``refuted`` or ``open``; it must not be both."""
    with applied(edit):
        question = question_with(readings, samples=samples)
        steps, is_refuted = play(question, scaled(ci=5, soak=40), seed)
        (case,) = question_with(
            readings, nodes=3, case="AB?" + ",AA?" * (samples - 1), network="rounds", views=1
        ).instances()
        is_refuted = is_refuted or is_refuted_by_search(case)
        try:
            assert Steps(case.config).explore()
        except UnreadableError:
            return "refuted" if is_refuted else "open"
        assert not is_refuted, edit.name
        list_covered_decisions(question.config, [one for one in steps if not raises(question, one)])
        return "proved"


def raises(question, taken) -> bool:
    with suppress(Exception):
        return not step(question.config, *taken)
    return True


@cache
def written_edits() -> list[Edit]:
    return [*write_edits(inspect.getsource(published))]


@pytest.mark.slow
def test_written_edits_lose_no_step_and_none_is_both_proved_and_refuted():
    edits = written_edits()
    deciding = [one for one in edits if one.function in DECIDING and one.kind == "no-write"]
    deciding.sort(key=lambda one: one.function != "_resolve_conflicts")
    outcomes = [try_edit(edit, READINGS[0], 0, 3) for edit in deciding[: scaled(1, None)]]
    assert "refuted" in outcomes
    for seed in seed_range(ci=1, soak=len(READINGS)):
        drawn = Random(seed).sample(edits, scaled(ci=3, soak=len(edits)))
        for place, edit in enumerate(drawn, seed):
            readings = READINGS[place % len(READINGS)]
            outcome = try_edit(edit, readings, seed)
            assert outcome == "proved" or readings is READINGS[-1] or edit.function in DECIDING


def edit_of(mutant) -> Edit:
    module = import_module(f"poqi_core.{mutant.file.removesuffix('.py').replace('/', '.')}")
    head, mark, rest = inspect.getsource(module).partition(mutant.within)
    text = head + mark + rest.replace(mutant.before, mutant.after, 1)
    line = 1 + head.count("\n")
    function = next(one for one in ast.parse(text).body if one.lineno <= line <= one.end_lineno)
    return Edit(mutant.meaning, "mutant", function.name, line, ast.unparse(function))


@pytest.mark.slow
def test_no_mutant_is_both_proved_and_refuted():
    files = "protocols/published.py", "node/message_validity.py"
    mutants = [one for one in MUTANTS if one.file in files]
    (again,) = (one for one in mutants if "integrity" in one.question)
    assert try_edit(edit_of(again), READINGS[-1], 0) == "refuted"
    for seed in seed_range(ci=1, soak=1):
        for mutant in Random(seed).sample(mutants, scaled(ci=1, soak=len(mutants))):
            assert try_edit(edit_of(mutant), READINGS[0], seed) == "proved", mutant.meaning
