"""Runs that are steered to a step find what plain runs cannot reach, and are real runs."""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.question import Question, properties_named
from poqi_core.messages.events import BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import BallotChange
from poqi_core.node.state import initial
from poqi_core.protocols import hardened
from poqi_core.protocols.outcome_from_evidence import settle
from poqi_core.readings import HARDENED, PROFILES
from poqi_core.runs.faults_and_networks import NONE
from poqi_core.runs.possible_events import Execution

FOUR = Question(4, 1, HARDENED, properties=properties_named(["agreement"]), drawn=True, samples=1)


def time_out_in(ballot: int) -> ForbiddenStep:
    changes = (Received(peer, BallotChange(peer, 0, ballot, None)) for peer in (1, 2))
    events = Sample(0, 0), *changes, BallotTimeOut(0, ballot)
    return ForbiddenStep(FOUR.config, initial(FOUR.config, 0), events, "gives up")


def limit_retries(monkeypatch, ballots: int) -> None:
    shipped = hardened.on_time_out

    def on_time_out(node, event):
        reason = shipped(node, event)
        if node.state.ballots.ballot >= ballots:
            settle(node, ())
        return reason

    monkeypatch.setattr(hardened, "on_time_out", on_time_out)


def violations(question: Question, aim: Aim | None, count: int) -> list:
    (entry,) = question.properties
    randoms = map(Random, range(count))
    runs = (run_of(question, draw_instance(question, one), [entry], one, aim) for one in randoms)
    return [drawn.run for drawn in runs if drawn.violated]


@pytest.mark.slow  # Runs a search.
def test_steered_runs_reach_a_late_ballot_unless_the_question_forbids_it(monkeypatch) -> None:
    limit_retries(monkeypatch, 12)
    aim = Aim.of(time_out_in(11))
    found = violations(FOUR, aim, 10)
    assert found
    assert all(violates(run, FOUR.properties[0]) for run in found)
    assert not violations(FOUR, None, 10)
    assert not violations(replace(FOUR, ballots=5), aim, 10)


@pytest.mark.slow  # Runs a search.
def test_a_step_among_four_nodes_steers_the_runs_of_seven(monkeypatch) -> None:
    limit_retries(monkeypatch, 3 * 7)
    runs = RandomRuns(replace(FOUR, nodes=7, faults=2), FOUR.properties)
    runs.aim = Aim.of(time_out_in(3 * 4 - 1))
    runs.play(200, lambda: bool(runs.violations))
    assert "agreement" in runs.violations


def test_no_aim_without_a_step_that_runs_can_reach() -> None:
    assert Aim.of(time_out_in(10**6)) is None
    assert Aim.of(time_out_in(1)._replace(events=())) is None


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "question",
    [
        Question(4, 1, HARDENED, samples=2),
        Question(4, 1, HARDENED, ballots=2, adversary_evidence=3, samples=1),
        Question(4, 1, HARDENED, network="rounds", adversary_labels=1, samples=1),
        Question(4, 1, HARDENED, fault=NONE, samples=1),
        Question(2, 0, HARDENED, samples=1),
        Question(7, 2, HARDENED, samples=1),
        Question(3, 1, PROFILES["synchronous"], network="rounds", samples=2),
    ],
)
def test_no_aim_makes_a_run_violate_the_shipped_rules(question: Question) -> None:
    """The aims are any events in any states, from runs of another size and more samples."""
    question, random = replace(question, drawn=True), Random(1)
    source = Question(4, 1, question.readings, question.network, samples=3, drawn=True)
    run = run_of(source, draw_instance(source, random), [], Random(2)).run
    execution = Execution(run)
    steps = [execution.perform(delivery) for delivery in run.deliveries]
    assert len({step.before.sample for step in steps}) > 1
    for _ in range(25):
        state, event = random.choice(steps).before, random.choice(steps).delivery.event
        aim = Aim.of(ForbiddenStep(run.config, state, (event,), ""))
        instance = draw_instance(question, random)
        safety = [entry for entry in question.properties if not entry.when_stuck]
        drawn = run_of(question, instance, safety, random, aim)
        assert drawn.run.deliveries
        assert not drawn.violated
        assert question.ballots in (None, drawn.run.ballots)
