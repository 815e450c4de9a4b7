"""What a counterexample calls its cause is needed: each cause is taken away by a plain replay."""

import re
from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction
from functools import cache

import pytest
from soaking import scaled
from trace_runs import by_name, two_words

import poqi_traces
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question, properties_named
from poqi_core.config import Config
from poqi_core.messages.events import Crash, Received, Sample
from poqi_core.messages.message_types import Decision, PrePrepare, ViewChange
from poqi_core.properties import property_named
from poqi_core.readings import LITERAL, PROFILES, with_changes
from poqi_core.runs.faults_and_networks import CRASH, SILENCE, parse_partition
from poqi_core.runs.run import Delivery, Names, Run
from poqi_traces.counterfactuals.missing_messages import Absence
from poqi_traces.counterfactuals.needed_faults import cause_of
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.poqi_run import PoqiRun

NOTHING, ONE = Fraction(0), Fraction(1)


def asked(profile: str, network: str, names: str, readings: dict | None = None, **more) -> tuple:
    if "predictions" in more:
        more["predictions"] = parse_patterns(more["predictions"])
        more["samples"] = len(more["predictions"])
    rules = with_changes(PROFILES[profile], readings or {})
    entries = properties_named([names])
    question = Question(4, 1, rules, network=network, properties=entries, drawn=True, **more)
    return pytest.param(question, id=f"{profile}-{network}-{names}")


QUESTIONS = [
    asked("paper", "asynchronous", "view-consistency"),
    asked("paper", "asynchronous", "participation", byzantine=(), samples=2),
    asked("paper", "asynchronous", "termination", fault=SILENCE),
    asked("paper", "rounds", "agreement", predictions="A?AB,B?BB"),
    asked("paper", "rounds", "termination", fault=CRASH),
    asked("paper", "lossy", "termination", predictions="AAAB", losses=2),
    asked("paper", "lossy", "participation", predictions="ABBB", losses=2),
    asked("paper", "lossy", "termination", byzantine=(), partition=parse_partition("0,1/2,3")),
    asked("literal", "asynchronous", "agreement"),
    asked("literal", "rounds", "decided-validity"),
    asked("literal", "lossy", "agreement", losses=1),
    asked("experiments", "asynchronous", "view-consistency"),
    asked("experiments", "rounds", "termination"),
    asked("experiments", "lossy", "termination", losses=1),
    asked("hardened", "asynchronous", "evidence-agreement", {"lock": "none"}),
    asked("hardened", "rounds", "evidence-agreement", predictions="??AB"),
    asked("hardened", "lossy", "termination", {"timeout": "none"}, byzantine=(), losses=3),
    asked("synchronous", "rounds", "decided-validity", byzantine=(0, 1, 2)),
    asked("synchronous", "lossy", "evidence-agreement", losses=4),
]


@cache
def counterexamples(question: Question, count: int) -> list[poqi_traces.Trace]:
    """Return the first violating random runs, which are not shrunk and so have needless faults."""
    (entry,), found = question.properties, []
    for number in range(100 * count):
        drawn = random_run(question, 1, number)
        if drawn.violated:
            found.append(poqi_traces.record(up_to_violation(drawn.run, entry), entry.name))
        if len(found) == count:
            break
    return found


def violates(trace: poqi_traces.Trace, deliveries: Iterable[Delivery], **changes) -> bool:
    """Take those of the events that are possible, and nothing else."""
    run = PoqiRun(replace(trace.run, **changes), [property_named(trace.violation.property)])
    return any(run.take(one) and run.violated() for one in deliveries)


def opening(trace: poqi_traces.Trace) -> str:
    return " ".join(
        poqi_traces.show(trace).partition("\n\n")[0].partition("\n- ")[0].split("\n")[1:]
    )


def numbers(words: str) -> set[int]:
    return {int(one) for one in re.findall(r"\d+", words)}


def refute(trace: poqi_traces.Trace) -> None:
    cause, said, steps = cause_of(recorded_steps(trace)), opening(trace), trace.run.deliveries
    assert cause.is_complete

    def without(indexes) -> list[Delivery]:
        return [one for index, one in enumerate(steps) if index not in indexes]

    if liars := re.match(r"Nodes? ([\d, and]+) lied", said):
        assert numbers(liars[1]) == {*cause.liars} <= {*trace.run.faulty}
        truthful = [one for one in steps if getattr(one.event, "sender", -1) not in cause.liars]
        assert not violates(trace, truthful)
    for lie in cause.lies:
        assert not violates(trace, without(lie.steps))
        for message in lie.messages if lie.misbehaviour else ():
            direct = {at for at in lie.steps if steps[at].event == Received(lie.node, message)}
            is_quoted = any(steps[at].event.message not in lie.messages for at in lie.steps)
            assert is_quoted or not direct or not violates(trace, without(direct))
    for label in range(3) if "proposed two different labels" in said else ():
        assert not violates(trace, (with_proposal(one, label, trace) for one in steps))
    for group in cause.missing:
        assert re.search(r"never got|did not get|withheld", said)
        whole = list(steps)
        for one in sorted(group, key=lambda one: one.places, reverse=True):
            arrival = Delivery(one.receiver, Received(one.sender, one.message), one.round)
            assert one.absence is Absence.LATE or arrival not in steps
            whole.insert(one.places[0], arrival)
        least = next(k for k in range(trace.run.losses + 1) if violates(trace, steps, losses=k))
        restored = sum(one.absence is Absence.LOST for one in group)
        assert not violates(trace, whole, losses=max(0, least - restored))
    if "crashed" in said:
        assert not violates(trace, (one for one in steps if one.event != Crash()))
    if re.search(r"lost|too early", said):
        assert not violates(trace, steps, losses=0, partition=None)
    if re.search(r"No fault(y node)? is needed", said):
        assert cause.honest_run.faulty == ()
        assert poqi_traces.record(cause.honest_run, trace.violation.property).breach
    else:
        assert ", so " in said or said.startswith("No node lied, yet")


def with_proposal(delivery: Delivery, label: int, trace: poqi_traces.Trace) -> Delivery:
    message = getattr(delivery.event, "message", None)
    if not isinstance(message, PrePrepare) or delivery.event.sender in trace.run.honest:
        return delivery
    return delivery._replace(event=Received(delivery.event.sender, replace(message, label=label)))


@pytest.mark.parametrize("question", QUESTIONS)
def test_each_stated_cause_is_needed(question: Question) -> None:
    traces = counterexamples(question, scaled(ci=1, soak=30))
    assert traces
    for trace in traces:
        refute(trace)


def in_view_0(*deliveries: Delivery, labels=(0, 0, 0), **more) -> Run:
    config, predicted = Config(4, 1, LITERAL, samples=1), (dict(enumerate(labels, 1)),)
    return Run(config, "asynchronous", 0, (1, 2, 3), predicted, deliveries, **more)


def test_a_proved_lie_that_the_violation_does_not_need_is_not_named() -> None:
    proposals = [
        one
        for node in (1, 2)
        for one in (
            Delivery(node, Sample(0, 0)),
            Delivery(node, Received(0, PrePrepare(0, node, 0, NOTHING))),
        )
    ]
    trace = poqi_traces.record(in_view_0(*proposals, *two_words().deliveries), "agreement")
    assert "double-proposal" in {one.misbehaviour.name for one in poqi_traces.blame(trace)}
    assert opening(trace).startswith("Node 0 lied: it sent A to node 1 and B to node 2, so")
    slide = poqi_traces.svg(trace)
    assert "two different labels" not in slide
    assert len(re.findall(r'class="arrow ink\d byzantine lie"', slide)) == 2


def test_a_node_that_acts_as_an_honest_one_has_not_lied() -> None:
    run = Run(
        Config(4, 1, samples=2),
        "asynchronous",
        0,
        (0, 1, 2),
        ({0: 0, 1: 1, 2: 0},) * 2,
        (
            *(Delivery(node, Sample(0, label)) for node, label in enumerate((0, 1, 0))),
            Delivery(1, Received(0, PrePrepare(0, 0, 0, ONE))),
            Delivery(1, Received(3, ViewChange(3, 1, True, NOTHING))),
            Delivery(2, Received(3, ViewChange(3, 1, True, NOTHING))),
            Delivery(2, Received(1, ViewChange(1, 1, True, ONE))),
            Delivery(2, Received(1, PrePrepare(1, 1, 1, ONE))),
        ),
    )
    assert opening(poqi_traces.record(run, "participation")) == (
        "Node 2 did not get the pre-prepare of node 0 in view 0 in time, so node 2 went on from "
        "view 0 without acting on the prediction that node 0, its primary, had broadcast. No faulty"
        " node is needed: the run also violates participation if node 3 is honest and predicts B, "
        "then A."
    )


def test_a_lost_message_is_named_and_drawn() -> None:
    (trace,) = counterexamples(QUESTIONS[5].values[0], 1)
    assert re.match(r"Node \d never got the [\w -]+ of node \d in view 0 \(lost in", opening(trace))
    assert "never gets the" in poqi_traces.svg(trace)


def test_a_run_that_cannot_be_tested_has_no_cause() -> None:
    trace = replace(by_name()["two words"].trace(), unknown_settings={"gone": "yes"})
    assert opening(trace).startswith("Node 0 is Byzantine, and node 1 decided")


def test_a_run_on_real_data_is_told_in_its_names() -> None:
    names = Names(("a", "B", "c", "d"), ("36",), ((0, "bird"), (1, "A <b>")))
    run = in_view_0(Delivery(1, Received(0, Decision(0, 1, 0))), names=names)
    trace = poqi_traces.record(run, "unanimity")
    assert "it sent A <b> to node 1 (B), so node 1 decided A <b> for sample 36" in opening(trace)
    assert "DECIDES A <b> for sample 36" in poqi_traces.show(trace)
    assert ">decides A &lt;b&gt;<" in poqi_traces.svg(trace)


def test_a_commit_stands_before_the_decision_that_counts_it_for_another_sample() -> None:
    text = poqi_traces.show(counterexamples(QUESTIONS[3].values[0], 1)[0])
    places = [(int(view), int(at)) for at, view in re.findall(r"- Sample (\d), view (\d)", text)]
    assert [view for view, _ in places] == sorted(view for view, _ in places)
    sent_for, counted_for = re.search(r"sample\s(\d)\stowards\ssample\s(\d)", text).groups()
    last = [sample for view, sample in places if view == places[-1][0]]
    assert last == [int(sent_for), int(counted_for)]
