"""Random runs lose messages in any round, and repeat a run that splits the evidence."""

from collections import Counter
from dataclasses import replace
from itertools import groupby, islice
from random import Random
from typing import NamedTuple

import pytest

import poqi
import poqi_traces
from poqi_checker.instance import Instance, parse_patterns
from poqi_checker.poqi_protocol.adversary.player import RandomRun, RuleRaisesError
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.planner import directed
from poqi_checker.poqi_protocol.planner.directed import RandomRuns, draw_cases
from poqi_checker.question import Question, properties_named
from poqi_core.readings import HARDENED, PAPER, PROFILES
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run
from tests.soaking import in_soak, seed_range

QUESTION = Question(
    5,
    1,
    PROFILES["synchronous"],
    "lossy",
    losses=1,
    properties=properties_named(["agreement"]),
    samples=1,
)


def count_losses_by_round(run: Run) -> Counter[int]:
    execution, lost = Execution(run), Counter[int]()
    for number in range(run.deliveries[-1].round + 1):
        left = execution.rounds.losses
        for delivery in run.deliveries:
            if delivery.round == number:
                execution.perform(delivery)
        execution.advance_to(number + 1)
        lost[number] = left - execution.rounds.losses
    return +lost


def draw_losses(losses: int, runs: int) -> list[Counter[int]]:
    """Return the losses of runs with four samples, each of which has one round of messages."""
    question = replace(QUESTION, nodes=4, faults=0, samples=4, losses=losses)
    seeds = seed_range(ci=runs, soak=1_000)
    return [count_losses_by_round(random_run(question, seed, 0).run) for seed in seeds]


@pytest.mark.slow
def test_one_loss_is_spread_over_all_rounds() -> None:
    lost = sum(draw_losses(1, runs=60), Counter())
    assert sorted(lost) == [1, 3, 5, 7]
    assert lost[1] < 0.55 * lost.total()


@pytest.mark.slow
def test_the_published_protocol_loses_messages_early_and_late() -> None:
    question = Question(
        4, 1, PAPER, "lossy", losses=1, samples=2, predictions=parse_patterns("AAAA,AAAA")
    )
    runs = (random_run(question, seed, 0).run for seed in seed_range(ci=60, soak=1_000))
    lost = sum(map(count_losses_by_round, runs), Counter())
    assert min(lost) == 1
    assert max(lost) > 5, "the second sample loses a message too"


@pytest.mark.slow
def test_a_round_loses_any_number_of_the_allowed_messages() -> None:
    assert {count for lost in draw_losses(3, runs=30) for count in lost.values()} == {1, 2, 3}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "faults"), [(5, 1), (7, 3), *in_soak((4, 1), (5, 2), (6, 1), (6, 2), (7, 1), (7, 2))]
)
def test_one_lost_message_breaks_agreement(nodes: int, faults: int) -> None:
    result = poqi.check(
        nodes,
        faults,
        "agreement",
        profile="synchronous",
        network="lossy",
        losses=1,
        workers=1,
        max_seconds=120,
        samples=1,
    )
    trace = result.counterexamples["agreement"].trace
    assert len(poqi_traces.replay(trace)) == trace.steps
    with pytest.raises(poqi_traces.DepartureError):
        poqi_traces.record(replace(trace.run, network="rounds", losses=0), "agreement")


class Played(NamedTuple):
    """The instance of a run, and the first number that its seed gives."""

    instance: Instance
    chance: float


@pytest.fixture
def play(monkeypatch):
    """Return a function that plays a series, in which the runs with given numbers split."""
    passes = set()
    monkeypatch.setattr(directed, "note_passes", lambda *keys: passes.update(map(repr, keys)))
    monkeypatch.setattr(directed, "has_passed", lambda key: repr(key) in passes)

    def play(question, count, splits, raises=()) -> tuple[RandomRuns, list[Played]]:
        runs, played = RandomRuns(question, question.properties), []

        def run_of(question, instance, properties, random, aim) -> RandomRun:
            played.append(Played(instance, random.random()))
            if runs.runs in raises:
                raise RuleRaisesError("planted")
            judged = {entry.name for entry in properties if runs.runs in splits}
            violated = frozenset(judged & {"evidence-agreement"})
            return RandomRun(instance.run("lossy", ()), 0, violated, frozenset())

        monkeypatch.setattr(directed, "run_of", run_of)
        runs.play(count, lambda: False)
        return runs, played

    return play


def count_runs_of_each_seed(played: list[Played]) -> list[int]:
    return [len([*group]) for _, group in groupby(one.chance for one in played)]


def test_a_split_is_repeated_with_the_same_liars_and_other_predictions(play) -> None:
    _, played = play(QUESTION, 20, splits={2})
    assert count_runs_of_each_seed(played) == [1, 1, 16, 1, 1]
    assert len({one.instance.byzantine for one in played[2:18]}) == 1
    assert len({one.instance.predicted for one in played[2:18]}) > 3


def test_repeats_count_as_runs(play) -> None:
    runs, played = play(QUESTION, 10, splits={2})
    assert len(played) == 10
    assert runs.played == 10


def test_half_of_the_runs_are_new_although_all_split(play) -> None:
    _, played = play(QUESTION, 90, splits=range(90))
    assert count_runs_of_each_seed(played) == [16, *[1] * 14] * 3


def test_a_rule_that_raises_in_a_repeat_ends_only_that_run(play) -> None:
    runs, played = play(QUESTION, 20, splits={2}, raises={1, 5})
    assert isinstance(runs.error, RuleRaisesError)
    assert count_runs_of_each_seed(played) == [1, 1, 16, 1, 1]


def test_the_series_does_not_depend_on_the_cache(play) -> None:
    _, first = play(QUESTION, 8, splits={2})
    _, second = play(QUESTION, 20, splits={2})
    assert second[:8] == first


def test_the_series_does_not_depend_on_the_properties(play) -> None:
    _, played = play(QUESTION, 40, splits=range(40))
    _, fewer = play(QUESTION.about(properties_named(["unanimity"])), 40, splits=range(40))
    assert 0 < len(fewer) < len(played), "unanimity applies only to some instances"
    assert [one for one in fewer if one not in played] == []


@pytest.mark.slow
def test_each_run_comes_again_if_only_its_instance_is_checked(play) -> None:
    _, played = play(QUESTION, 30, splits={9})
    assert max(count_runs_of_each_seed(played)) > 1, "some runs are repeats"
    for number, (instance, chance) in enumerate(played, 1):
        alone = draw_cases(replace(QUESTION, predictions=instance.predicted))
        assert chance in [Random(seed).random() for _, seed in islice(alone, number)]


@pytest.mark.parametrize(
    "change",
    [
        {"readings": PAPER},
        {"readings": HARDENED},
        {"network": "rounds", "losses": 0},
        {"predictions": parse_patterns("?AABB")},
    ],
)
def test_other_questions_have_no_repeats(play, change) -> None:
    _, played = play(replace(QUESTION, **change), 5, splits=range(5))
    assert count_runs_of_each_seed(played) == [1] * 5
