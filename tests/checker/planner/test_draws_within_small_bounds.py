"""Which runs are drawn for a shorter attack, and which of them replaces the known one.

A step of these runs is only the number of its view or ballot.
"""

from dataclasses import replace
from itertools import chain, repeat
from types import SimpleNamespace as Fields

import pytest

from poqi_checker.budget import Budget, Resource
from poqi_checker.poqi_protocol.planner import small_bounds
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED, PAPER
from tests.checker.helpers.partial_answers import asked, found


@pytest.fixture(autouse=True)
def draws(monkeypatch) -> Fields:
    """Draw runs with the ``lengths``, which ``violate`` some properties; note their ``cases``."""
    script = Fields(lengths=repeat(100), violate=(), cases=[])

    def run_of(question, instance, properties, random):
        script.cases.append(instance)
        run = instance.run("asynchronous", (0,) * next(script.lengths))
        return Fields(run=run, violated=script.violate)

    def execution(run):
        def perform(phase):
            view, ballot = (0, phase) if run.config.has_ballots else (phase, 0)
            return Fields(before=Fields(view=view, ballots=Fields(ballot=ballot)))

        return Fields(perform=perform)

    def followed(plan, *_):
        return Fields(executed_steps=[Fields(delivery=step) for step in plan.deliveries])

    stand_ins = {
        "run_of": run_of,
        "followed": followed,
        "Execution": execution,
        "PoqiRun": lambda *_: None,
        "up_to_violation": lambda run, entry: run,
        "needed_events": lambda run, *_: run.executed_steps,
        "shrunk": lambda question, result, budget: result,
    }
    for name, stand_in in stand_ins.items():
        monkeypatch.setattr(small_bounds, name, stand_in)
    return script


def steps_after(question, *lengths, phases=2, shortest=False, budget=None) -> list[int]:
    """Return the steps of each property's run, which had the ``lengths`` over ``phases`` before."""
    empty = next(question.instances()).run("asynchronous", ())
    results = []
    for entry, length in zip(question.properties, lengths, strict=True):
        run = replace(empty, deliveries=(0,) * (length - 1) + (phases - 1,))
        results.append(PropertyResult(entry.name, Verdict.VIOLATED, run=run, shortest=shortest))
    known = found(question, results=tuple(results))
    shortened = small_bounds.within_small_bounds(question, known, budget or Budget())
    return [result.steps for result in shortened.results]


@pytest.mark.parametrize(("readings", "bound"), [(PAPER, "views"), (HARDENED, "ballots")])
@pytest.mark.parametrize(("phases", "bounds"), [(1, []), (2, [1] * 6), (3, [1] * 6 + [2] * 34)])
def test_runs_are_drawn_below_the_bounds_of_the_known_one(readings, bound, phases, bounds, draws):
    assert steps_after(asked(readings=readings), 40, phases=phases) == [40]
    assert [getattr(case, bound) for case in draws.cases] == bounds


@pytest.mark.parametrize(("lengths", "count"), [((20, 40), 6), ((20, 500), 18)])
def test_the_work_grows_with_the_longest_known_run_up_to_a_limit(lengths, count, draws) -> None:
    steps_after(asked("agreement,integrity"), *lengths)
    assert len(draws.cases) == count


def test_nothing_is_drawn_for_a_shortest_or_a_stuck_run_or_without_time(draws) -> None:
    steps_after(asked(), 40, shortest=True)
    steps_after(asked("termination"), 40)
    steps_after(asked(), 40, budget=Budget(seconds=-1))
    assert not draws.cases


@pytest.mark.parametrize(
    ("lengths", "steps", "count"),
    [([30, 21, 20, 5], 20, 3), ([30, 25, 45], 25, 8), ([], 40, 6)],
)
def test_the_shortest_run_is_kept_until_the_known_one_is_halved(lengths, steps, count, draws):
    vars(draws).update(lengths=chain(lengths, repeat(100)), violate=["agreement"])
    assert (steps_after(asked(), 40), len(draws.cases)) == ([steps], count)


def test_every_third_run_has_the_predictions_of_an_attack_that_was_found(draws) -> None:
    vars(draws).update(lengths=chain([20], repeat(100)), violate=["agreement"])
    assert steps_after(asked("agreement,integrity"), 40, 40) == [20, 40]
    assert [case is draws.cases[0] for case in draws.cases] == [True, False, False] * 2 + [True]


def test_the_liar_mostly_leads_the_last_view(draws) -> None:
    steps_after(asked(), 120, phases=3)
    for views in 1, 2:
        leads = [case.byzantine == (views - 1,) for case in draws.cases if case.views == views]
        assert 0.6 < sum(leads) / len(leads) < 1


def test_a_run_that_the_question_does_not_allow_is_dropped(draws, monkeypatch) -> None:
    vars(draws).update(lengths=repeat(10), violate=["agreement"])
    monkeypatch.setattr(small_bounds, "followed", lambda *_: None)
    assert steps_after(asked(), 12) == [12]


def test_ctrl_c_keeps_the_known_run(monkeypatch) -> None:
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(small_bounds, "run_of", interrupt)
    budget = Budget()
    assert (steps_after(asked(), 40, budget=budget), budget.exhausted) == ([40], Resource.CTRL_C)
