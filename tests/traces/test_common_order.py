"""The test of a common order accepts the checker's ordered runs, and notices each departure."""

import re
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from random import Random

import pytest

import poqi_traces
from poqi_checker.poqi_protocol.adversary.ordered_runs import fits_a_trace, up_to_ordered_violation
from poqi_checker.poqi_protocol.adversary.simulation import cut_at_violation, random_run
from poqi_core import Config, Received, Sample
from poqi_core.messages.message_types import Decision, Prepare, PrePrepare, ViewChange
from poqi_core.properties import property_named
from poqi_core.readings import EXPERIMENTS
from poqi_core.runs.run import Delivery, Run
from poqi_traces import DepartureError
from poqi_traces.common_order import find_disorder
from tests.checker.helpers.ordered_questions import draw_question
from tests.checker.helpers.partial_answers import asked
from tests.soaking import seed_range

EXAMPLES = Path(__file__).parents[2] / "traces" / "examples"

SAMPLES = [Delivery(node, Sample(0, 0)) for node in (1, 2, 3)]
PROPOSAL, OTHER = (Received(0, PrePrepare(0, label, 0, 0)) for label in (0, 1))
PREPARE = Received(0, Prepare(0, 0, 0, 0, 0))


def to(nodes: str, event, number: int = 0) -> list[Delivery]:
    return [Delivery(int(node), event, number) for node in nodes]


def vote(node: int) -> Received:
    return Received(node, ViewChange(node, 1, True, 1))


@pytest.mark.parametrize(
    ("steps", "disorder"),
    [
        (SAMPLES + to("123", PROPOSAL) + to("321", OTHER), None),
        (SAMPLES + to("123", PROPOSAL) + to("1", OTHER), None),
        (
            SAMPLES + to("12", PROPOSAL) + to("123", OTHER),
            "6: the previous message has not reached node 3",
        ),
        (SAMPLES + to("112", PROPOSAL), "5: the previous message has not reached node 2"),
        (
            SAMPLES + to("12", PROPOSAL) + to("3", PROPOSAL, 1),
            "6: the previous message has not reached node 3",
        ),
        (
            SAMPLES[:2] + to("123", PROPOSAL) + SAMPLES[2:],
            "6: a sample or timer comes after a message",
        ),
        # The prepare is too early, and waits for the proposal.
        (
            SAMPLES
            + to("123", PREPARE)
            + to("123", PROPOSAL)
            + to("123", PREPARE)
            + to("1", OTHER),
            None,
        ),
        (
            SAMPLES + to("123", PREPARE) + to("123", PROPOSAL) + to("13", PREPARE) + to("1", OTHER),
            "12: node 2 has not handled its oldest waiting message",
        ),
        (SAMPLES + to("123", OTHER) + to("23", vote(1), 1) + to("13", vote(2), 1), None),
        (
            SAMPLES + to("123", OTHER) + to("2", vote(1), 1) + to("13", vote(2), 1),
            "8: the previous message has not reached node 3",
        ),
        (
            SAMPLES + to("123", OTHER) + to("23", vote(1)),
            "7: this message of node 1 is not the one that is due",
        ),
        (
            SAMPLES + to("123", OTHER) + to("23", vote(1), 2),
            "7: a message of node 1 has not arrived in round 1",
        ),
        # The third vote would be stale at both its recipients.
        (
            SAMPLES
            + to("123", OTHER)
            + to("23", vote(1), 1)
            + to("13", vote(2), 1)
            + to("1", OTHER, 2),
            None,
        ),
    ],
)
def test_runs_with_a_lying_primary(steps, disorder) -> None:
    run = Run(Config(4, 1, samples=1), "rounds", 0, (1, 2, 3), ({1: 0, 2: 0, 3: 0},), tuple(steps))
    assert find_disorder(run) == (disorder and f"step {disorder}")
    assert find_disorder(replace(run, network="lossy")) == "the network is lossy"


@pytest.mark.parametrize(
    ("steps", "active"),
    [
        (to("12", PROPOSAL), 3),
        (to("123", PROPOSAL) + to("1", OTHER), None),
        (to("12", PREPARE), None),
        (to("123", PREPARE) + to("123", PROPOSAL), 1),
    ],
)
def test_a_deadlock_leaves_no_lie_to_handle(steps, active) -> None:
    predicted = ({1: 0, 2: 0, 3: 0},)
    run = Run(Config(4, 1, samples=1), "rounds", 0, (1, 2, 3), predicted, (*SAMPLES, *steps))
    assert find_disorder(run) is None
    expected = active and f"after the last step, node {active} still has a message to handle"
    assert find_disorder(run, is_deadlock=True) == expected


@pytest.mark.slow
def test_each_violation_of_a_drawn_run_becomes_an_ordered_trace() -> None:
    names = set()
    for seed in seed_range(ci=27, soak=800):
        random = Random(seed)
        views = random.choice([None, None, 2])
        question = draw_question(random, random.choice([3, 4, 5]), samples=2, views=views)
        drawn = random_run(question, seed, 1)
        for entry in question.properties:
            if entry.name in drawn.violated:
                trace = poqi_traces.record(cut_at_violation(question, drawn.run, entry), entry)
                assert find_disorder(trace.run, is_deadlock=entry.when_stuck) is None, seed
        names |= drawn.violated
    assert names >= {"agreement", "view-consistency", "termination"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "is_ordered"), [("common-order", True), ("split", False), ("two-proposals", False)]
)
def test_the_stored_findings(name: str, is_ordered: bool) -> None:
    run = poqi_traces.read(EXAMPLES / f"{name}.itf.json").run
    assert (find_disorder(run) is None) == is_ordered


@pytest.mark.slow
def test_drawn_runs_are_ordered_until_two_messages_of_a_sender_change_places() -> None:
    reasons = set()
    for seed in seed_range(ci=20, soak=600):
        random = Random(seed)
        views = random.choice([None, None, 2])
        question = draw_question(random, random.choice([3, 4, 5]), samples=2, views=views)
        run = random_run(question, seed, 0).run
        assert find_disorder(run) is None, seed
        groups = [list(group) for _, group in groupby(run.deliveries, lambda one: one[1:])]
        keys = [(group[0].round, getattr(group[0].event, "sender", None)) for group in groups]
        for at in range(1, len(groups)):
            if keys[at] == keys[at - 1] and keys[at][1] in run.honest:
                swapped = [*groups[: at - 1], groups[at], groups[at - 1], *groups[at + 1 :]]
                steps = tuple(one for group in swapped for one in group)
                with suppress(DepartureError):
                    reasons.add(
                        re.sub(r"\d+", "N", str(find_disorder(replace(run, deliveries=steps))))
                    )
                break
    assert "step N: a message of node N overtakes an earlier one" in reasons


def test_the_node_that_completes_a_violation_gets_the_lie_last() -> None:
    predicted = ({1: 0, 2: 0, 3: 1},)
    samples = [Delivery(node, Sample(0, label)) for node, label in predicted[0].items()]
    decision = Received(0, Decision(0, 2, 0))
    # Nodes 2 and 3 leave the view on the vote of node 1, so only node 1 obeys the decision.
    steps = samples + to("123", Received(0, PrePrepare(0, 2, 0, 0))) + to("23", vote(1), 1)
    steps += to("123", decision, 1)
    run = Run(Config(4, 1, EXPERIMENTS, 1), "rounds", 0, (1, 2, 3), predicted, tuple(steps))
    cut = up_to_ordered_violation(run, property_named("decided-validity"))
    assert list(cut.deliveries[-3:]) == to("231", decision, 1)


@pytest.mark.slow
def test_a_run_whose_first_rest_leaves_a_lie_waiting_is_no_counterexample() -> None:
    question = asked("termination", case="A?AA,B?BB", network="ordered")
    (entry,) = question.properties
    drawn = [random_run(question, 0, number) for number in range(150)]
    stuck = [one for one in drawn if one.decided < question.samples]
    assert {(fits_a_trace(one.run, entry), bool(one.violated)) for one in stuck} == {
        (True, True),
        (False, False),
    }
