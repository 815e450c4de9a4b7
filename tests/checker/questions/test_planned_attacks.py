"""Liars follow the plan of an attack, and its damages are those that its run shows."""

from dataclasses import replace

import pytest

from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.analyses.attacks import (
    AttackedSample,
    AttackPlan,
    ViewPlan,
    by_a_lying_primary,
    damages_of,
    damages_of_labels,
    play,
    within_the_sample,
)
from poqi_core import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Decision, NodePrediction, Prepare, ViewChange
from poqi_core.messages.prediction import Softmax
from poqi_core.readings import LITERAL, PAPER
from poqi_core.runs.run import Delivery, Run
from tests.core.helpers.core_runs import HEARD, execute
from tests.core.helpers.simulated_nodes import ONE

A, B, C = range(3)
BOTH = {"breakable", "differ"}
PUBLISHED, OBEYING = Config(4, 1, replace(PAPER, collect="quorum")), Config(4, 1, LITERAL)


def lies(run: Run, form: type) -> list[Delivery]:
    received = (step for step in run.deliveries if isinstance(step.event, Received))
    sent = (step for step in received if step.event.sender in run.faulty)
    return [step for step in sent if isinstance(step.event.message, form)]


def decisions(run: Run) -> dict[int, int]:
    histories = {step.delivery.node: dict(step.record.history) for step in execute(run)}
    return {node: history[0] for node, history in histories.items() if 0 in history}


@pytest.mark.parametrize(
    ("decided", "damages"), [([], set()), ([A, A], set()), ([B, B], {"breakable"}), ([A, B], BOTH)]
)
def test_the_damages_of_decided_labels(decided: list[int], damages: set[str]) -> None:
    assert damages_of_labels(decided, truth=A) == damages


def test_a_lying_primary_splits_only_nodes_that_obey() -> None:
    target = AttackedSample((A, A, None, A), truth=A, wrong=C)
    assert list(by_a_lying_primary(PUBLISHED, target)) == []
    (plan,) = by_a_lying_primary(OBEYING, target)
    assert decisions(play(OBEYING, plan).run) == {0: C, 1: A}
    assert damages_of(OBEYING, plan) >= BOTH


def test_two_liars_complete_the_quorums_of_two_labels() -> None:
    target = AttackedSample((None, None, A, B), truth=A, wrong=C)
    played = play(PUBLISHED, next(within_the_sample(PUBLISHED, target, "differ")))
    assert (decisions(played.run), played.damages) == ({2: A, 3: B}, BOTH)
    prepares = lies(played.run, Prepare)
    own, relayed = ([it.round for it in prepares if it.event.sender == liar] for liar in (0, 1))
    assert max(own) < min(relayed)


def test_after_a_conflict_nodes_adopt_what_a_liar_has_proposed() -> None:
    target = AttackedSample((None, A, A, B), truth=A, wrong=C, after=((None, A, A, A),))
    (plan,) = within_the_sample(PUBLISHED, target, "breakable")
    assert decisions(play(PUBLISHED, plan).run) == {1: C, 2: C, 3: C}


@pytest.mark.parametrize(
    ("deciding", "decided", "has_votes"),
    [({0: A}, {0: A}, True), ({0: A, 1: B}, {0: A}, False), ({0: A, 1: A}, {0: A, 1: A}, True)],
)
def test_liars_vote_against_a_primary_once_the_planned_nodes_have_decided(
    deciding, decided, has_votes
) -> None:
    run = play(PUBLISHED, AttackPlan(parse_patterns("AAB?"), 0, A, 0, (ViewPlan(deciding),))).run
    assert decisions(run).items() >= decided.items()
    assert bool(lies(run, ViewChange)) == has_votes
    # The primary sends its prepare in round 2.
    assert min(step.round for step in lies(run, Prepare)) > 2


def test_the_steps_of_a_search_take_the_place_of_a_plan() -> None:
    steps = tuple(Delivery(node, Received(0, Decision(0, node, 0))) for node in (B, C))
    plan = AttackPlan(parse_patterns("?AAA"), 0, A, steps=steps)
    assert plan.labels == [A, B, C]
    played = play(OBEYING, plan)
    assert (decisions(played.run), played.damages) == ({1: B, 2: C}, BOTH)


@pytest.mark.parametrize(
    ("own", "claim"),
    [(None, A), (A, A), (Softmax(A, (0.75, 0.25)), Softmax(A, (1.0, 0.0)))],
    ids=["no scores", "labels", "vectors"],
)
def test_in_such_steps_nodes_have_their_scores_and_a_liar_is_certain(own, claim) -> None:
    vote = Delivery(1, Received(3, ViewChange(3, 1, True, ONE)), 1)
    steps = [Delivery(node, Sample(0, A)) for node in range(3)]
    steps += [Delivery(1, HEARD, 1), Delivery(2, HEARD, 1), vote]
    steps += (Delivery(0, Received(node, NodePrediction(node, A, 0)), 2) for node in (3, 1))
    plan = AttackPlan(parse_patterns("AAA?"), 0, A, steps=tuple(steps))
    run = play(PUBLISHED, plan, None if own is None else lambda sample, node: own).run
    assert {step.event for step in run.deliveries[:3]} == {Sample(0, own or A)}
    assert [step.event.message.prediction for step in lies(run, NodePrediction)] == [claim]
    assert lies(run, ViewChange) == [vote]
