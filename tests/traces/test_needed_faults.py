"""What a counterexample calls its cause is needed: each cause is taken away by a plain replay."""

import re
from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction
from functools import cache

import pytest

import poqi_traces
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question, properties_named
from poqi_core.config import Config
from poqi_core.messages.events import Crash, Received, Sample, TimeOut
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    PrePrepare,
    ViewChange,
)
from poqi_core.properties import property_named
from poqi_core.readings import LITERAL, PROFILES, with_changes
from poqi_core.runs.faults_and_networks import CRASH, SILENCE, parse_partition
from poqi_core.runs.run import Delivery, Names, Run
from poqi_traces.counterfactuals.missing_messages import Absence
from poqi_traces.counterfactuals.needed_faults import Cause, cause_of
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.poqi_run import PoqiRun
from tests.core.helpers.core_runs import execution, lossy
from tests.core.helpers.timely_runs import timely_run
from tests.soaking import scaled
from tests.traces.helpers.goal_runs import played, reaching
from tests.traces.helpers.trace_runs import by_name, two_words

NOTHING, ONE = Fraction(0), Fraction(1)


def asked(profile: str, network: str, names: str, readings: dict | None = None, **more) -> tuple:
    if "predictions" in more:
        more["predictions"] = parse_patterns(more["predictions"])
        more["samples"] = len(more["predictions"])
    more = {"samples": 1} | more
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
    asked("paper", "rounds", "acceptance", {"other_view": "vote"}),
    asked("paper", "asynchronous", "reward-consistency", {"other_view": "vote", "reward": "set"}),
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
        assert re.search(
            r"never got|did not get|withheld|too early \(|other messages of round", said
        )
        whole = list(steps)
        for one in sorted(group, key=lambda one: one.places, reverse=True):
            arrival = Delivery(one.receiver, Received(one.sender, one.message), one.round)
            assert one.absence.is_delay or arrival not in steps
            whole.insert(one.places[0], arrival)
        least = next(k for k in range(trace.run.losses + 1) if violates(trace, steps, losses=k))
        restored = sum(one.absence is Absence.LOST for one in group)
        assert not violates(trace, whole, losses=max(0, least - restored))
    if "crashed" in said:
        assert not violates(trace, (one for one in steps if one.event != Crash()))
    if "in time" in said:
        assert not trace.run.has_rounds
    if re.search(r"\(lost in|lost (the|a) message|expired too early", said):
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


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("question", QUESTIONS)
def test_each_stated_cause_is_needed(question: Question) -> None:
    traces = counterexamples(question, scaled(ci=1, soak=30))
    assert traces
    for trace in traces:
        refute(trace)


def in_view_0(*deliveries: Delivery, labels=(0, 0, 0), **more) -> Run:
    config, predicted = Config(4, 1, LITERAL, samples=1), (dict(enumerate(labels, 1)),)
    return Run(config, "asynchronous", 0, (1, 2, 3), predicted, deliveries, **more)


@pytest.mark.slow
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
    assert "also needs a delay: node 2 did not get the vote against the primary" in opening(trace)
    blamed = re.findall(r'class="lie needed"[^>]*>([^<]*)', slide)
    assert blamed == ["decision A to 1", "decision B to 2", "misses the view-change of 1"]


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


@pytest.mark.slow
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


@pytest.mark.slow  # Shrinks runs.
def test_a_commit_stands_before_the_decision_that_counts_it_for_another_sample() -> None:
    text = " ".join(poqi_traces.show(counterexamples(QUESTIONS[3].values[0], 1)[0]).split())
    views = [int(view) for view in re.findall(r"- Sample \d, view (\d)", text)]
    assert views == sorted({*views})
    last = text.rpartition("- Sample")[2].partition(" property ")[0]
    assert re.search(r"(was|were) (still|already) at sample \d; .*commit.*; node \d decided", last)


def first_run(profile: str, network: str, name: str, readings=None, **more) -> poqi_traces.Trace:
    question = replace(asked(profile, network, name, readings, **more).values[0], drawn=False)
    return poqi_traces.record(answer(question, Limits(shortest_work=0)).results[0].run, name)


@pytest.mark.parametrize(
    ("groups", "is_needed"), [("0,1/2,3", True), ("0,1,2/3@rounds=7-8", False)]
)
def test_a_partition_is_a_cause_only_if_the_run_needs_it(groups: str, is_needed: bool) -> None:
    # With AAB and a silent node, view 0 is stuck long before the partition begins.
    predictions = "AAAA" if is_needed else "AAB?"
    faults = {"partition": parse_partition(groups), "fault": SILENCE}
    question = asked("paper", "lossy", "termination", predictions=predictions, **faults).values[0]
    (trace,) = counterexamples(question, 1)
    assert cause_of(recorded_steps(trace)).partition == is_needed
    assert ("partition" in opening(trace)) == is_needed


def stuck_after(lost: int, *labels: int) -> poqi_traces.Trace:
    """Return the run of four honest nodes in which node ``lost`` gets no proposal in view 0."""
    start = Run(Config(4, 1, samples=1), "lossy", 0, (0, 1, 2, 3), (dict(enumerate(labels)),), ())
    run = PoqiRun(replace(start, losses=1), [])
    for number in range(8):
        run.advance_to(number)
        for node, event, _ in list(run.rounds.due()):
            if node != lost or not isinstance(getattr(event, "message", None), PrePrepare):
                if run.effect(Delivery(node, event))[0] != run.states[node]:
                    run.perform(Delivery(node, event, number))
    deliveries = tuple(step.delivery for step in run.executed_steps)
    return poqi_traces.record(replace(run.run, deliveries=deliveries), "termination")


@pytest.mark.slow
def test_a_deadlock_names_the_lost_message_that_it_waits_for_once() -> None:
    # With the message, these nodes would only get stuck later, so its loss is not the cause.
    needless, needed = stuck_after(2, 0, 0, 1, 1), stuck_after(2, 0, 0, 0, 1)
    message = "the pre-prepare of node 0 in view 0"
    stuck = "no honest node can act any more and sample 0 is undecided at nodes 0, 1, 2, 3"
    assert f"No node lied, yet {stuck}. " in opening(needless)
    assert f"Node 2 still waits for {message}, lost in round 1." in opening(needless)
    assert opening(needed).startswith(f"Node 2 never got {message} (lost in round 1), so")
    assert "still waits" not in opening(needed)
    assert "never gets the pre-prepare of 0" in poqi_traces.svg(needless)


@pytest.mark.slow  # Shrinks runs.
def test_in_rounds_a_message_is_early_or_overtaken_but_never_late() -> None:
    trace = first_run("paper", "rounds", "participation", predictions="?ABA,?BAA")
    ((missing,),) = cause_of(recorded_steps(trace)).missing
    sent_in = next(
        step.delivery.round
        for step in poqi_traces.replay(trace)
        if any(getattr(output, "message", None) == missing.message for output in step.outputs)
    )
    assert (missing.absence, missing.due) == (Absence.EARLY, sent_in + 1)
    assert f"reached node {missing.receiver} too early (in round {sent_in + 1})" in opening(trace)


@pytest.mark.slow  # Runs a search.
def test_a_label_that_all_predict_is_not_called_the_lie() -> None:
    told = [Delivery(1, Received(0, Decision(0, label, 0))) for label in (0, 1)]
    both = poqi_traces.record(in_view_0(*told), "integrity")
    assert opening(both).startswith("Node 0 lied: it sent A and B to node 1, so")
    trace = first_run("experiments", "asynchronous", "reward-consistency", predictions="?AAA")
    assert re.match(r"Node 0 lied: it sent a decision to node \d, so", opening(trace))


@pytest.mark.slow
def test_a_lie_that_some_nodes_must_hear_is_named_though_no_single_one_must() -> None:
    # Node 1 obeys any label.  Any four of the five nodes that hear B reject the view at node 6.
    others, honest = (2, 3, 4, 5, 6), (1, 2, 3, 4, 5, 6)
    deliveries = [Delivery(node, Sample(0, 0)) for node in others]
    deliveries += (Delivery(node, Received(0, PrePrepare(0, 1, 0, NOTHING))) for node in others)
    deliveries += (
        Delivery(6, Received(node, ViewChange(node, 1, True, ONE))) for node in others[:4]
    )
    deliveries += [Delivery(1, Received(0, Decision(0, 0, 0)))]
    config = Config(7, 1, with_changes(PROFILES["paper"], {"decide": "obey"}), samples=1)
    run = Run(config, "asynchronous", 0, honest, (dict.fromkeys(honest, 0),), tuple(deliveries))
    said = opening(poqi_traces.record(run, "view-consistency"))
    assert said.startswith("Node 0 lied: it sent a decision to node 1 and B to nodes 2, 3, 4, 5")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("own_label", [0, 1, 2])
def test_the_own_label_in_a_commit_changes_nothing_and_is_not_named(own_label: int) -> None:
    forged = by_name()["forged final"].trace()

    def changed(delivery: Delivery) -> Delivery:
        message = getattr(delivery.event, "message", None)
        if isinstance(message, Commit) and delivery.event.sender in forged.run.faulty:
            return delivery._replace(event=Received(0, replace(message, label=own_label)))
        return delivery

    run = replace(forged.run, deliveries=tuple(map(changed, forged.run.deliveries)))
    said = opening(poqi_traces.record(run, "decided-validity"))
    assert "a final decision that is not its label (prepare A, final C), so" in said


def test_a_second_faulty_node_that_can_be_honest_is_no_cause() -> None:
    needless = Delivery(1, Received(3, ViewChange(3, 1, True, NOTHING)))
    run = in_view_0(needless, *two_words().deliveries, labels=(0, 0))
    cause = cause_of(recorded_steps(poqi_traces.record(replace(run, honest=(1, 2)), "agreement")))
    assert (cause.faulty, cause.liars, cause.lying_steps) == ([0], [0], {1, 2})
    assert (cause.is_complete, cause.losses, cause.missing) == (True, False, [])


@pytest.mark.parametrize(("labels", "is_needed"), [("AABA", True), ("AABB", False)])
def test_an_early_timer_is_a_cause_only_if_the_run_needs_it(labels: str, is_needed: bool) -> None:
    # Node 2 rejects the primary on its own vote and a second one.
    made = lossy(execution(labels, timeout="vote", collect="quorum"), losses=1)
    inputs = [Delivery(node, Sample(0, label)) for node, label in made.run.predicted[0].items()]
    penalises = reaching(2, lambda record: record.rewards and record.rewards[0].rewards[0] < 1)
    trace = played(made, penalises, *inputs, Delivery(1, TimeOut(0)))
    cause = cause_of(recorded_steps(trace))
    assert (cause.losses, cause.early_timers) == (is_needed, [4] * is_needed)


@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
def test_two_liars_whose_messages_are_both_needed_are_both_named(network: str) -> None:
    run = execution("??AA", "??AA", network=network, profile=LITERAL, stop_after_decision="yes").run
    inputs = [Delivery(node, Sample(0, 0)) for node in (2, 3)]
    lies = [Delivery(2, Received(view, Decision(view, 1, view))) for view in (0, 1)]
    twice = reaching(2, lambda record: len(record.history) == 2)
    trace = poqi_traces.record(replace(run, deliveries=(*inputs, *lies)), twice)
    cause = cause_of(recorded_steps(trace))
    assert (cause.liars, [lie.steps for lie in cause.lies]) == ([0, 1], [{2}, {3}])
    assert cause.missing == []


def test_a_faulty_node_that_only_has_to_stay_silent_is_no_liar() -> None:
    needless = Delivery(1, Received(0, ViewChange(0, 5, True, NOTHING)))
    inputs = (Delivery(node, Sample(0, 0)) for node in (1, 2, 3))
    run = replace(execution("?AAA").run, deliveries=(needless, *inputs))
    cause = cause_of(recorded_steps(poqi_traces.record(run, "termination")))
    assert (cause.faulty, cause.liars) == ((0,), [])


def test_the_faults_of_a_timely_run_are_not_tested() -> None:
    trace = poqi_traces.record(timely_run("AA??", 15, 24), "termination")
    assert cause_of(recorded_steps(trace)) == Cause()


def test_a_violation_that_is_a_loss_has_that_as_its_cause() -> None:
    run = lossy(execution("AA??", collect="quorum"), losses=1).run
    inputs = tuple(Delivery(node, Sample(0, 0)) for node in run.honest)
    run = replace(run, deliveries=inputs)
    cause = cause_of(recorded_steps(poqi_traces.record(run, "validity")))
    assert cause == Cause(is_tested=True, is_complete=True, losses=True)
