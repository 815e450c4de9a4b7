"""Traces survive writing and reading, replay correctly, and reveal every edit."""

from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Commit, Decision, PrePrepare
from poqi_core.properties import property_named
from poqi_core.runs.faults_and_networks import CRASH, SILENCE, parse_partition
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from tests.traces.helpers.trace_runs import Found, at_random, by_name, forged_final, two_words


def survives(trace: poqi_traces.Trace, folder: Path) -> None:
    path = folder / "trace.itf.json"
    path.write_text(poqi_traces.write(trace), encoding="utf-8")
    again = poqi_traces.read(path)
    assert again == trace
    assert [step.delivery for step in poqi_traces.replay(again)] == list(trace.run.deliveries)


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize(
    "found", [*by_name().values(), *at_random().values()], ids=lambda one: one.name
)
def test_a_recorded_run_survives_its_file_and_replays(found: Found, tmp_path: Path) -> None:
    """The run and its first half can be written to a file, read again and replayed."""
    survives(found.trace(), tmp_path)
    half = replace(found.run, deliveries=found.run.deliveries[: len(found.run.deliveries) // 2])
    survives(poqi_traces.record(half, None, profile=found.profile), tmp_path)


FAULTS = {
    "fault silence: ": Question(
        4, 1, fault=SILENCE, predictions=parse_patterns("?AAB"), network="asynchronous"
    ),
    "fault crash: ": Question(
        4, 1, network="rounds", fault=CRASH, predictions=parse_patterns("?AAA")
    ),
    "lossy (at most 2 messages lost)": Question(
        4, 1, network="lossy", losses=2, predictions=parse_patterns("AAAA")
    ),
    "partition 0,1/2,3@rounds=2-3)": Question(
        4,
        1,
        network="lossy",
        partition=parse_partition("0,1/2,3@rounds=2-3"),
        predictions=parse_patterns("AAAA"),
    ),
}


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("told", FAULTS)
def test_a_counterexample_of_each_fault_and_network_survives_and_is_told(
    told: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    question = replace(FAULTS[told], views=1, properties=(property_named("termination"),))
    (result,) = answer(question).results
    assert result.run is not None
    trace = poqi_traces.record(result.run, "termination")
    survives(trace, tmp_path)
    assert told in " ".join(poqi_traces.show(trace).split())
    assert poqi_traces.blame(trace) == ()
    assert poqi_traces.shrink(trace).steps == trace.steps
    assert main(["explore", str(tmp_path / "trace.itf.json")]) == 2
    assert "can be explored, not" in capsys.readouterr().err
    if result.run.losses or result.run.partition:
        run = replace(result.run, losses=0, partition=None)
        with pytest.raises(DepartureError):
            poqi_traces.replay(replace(trace, run=run))


def test_where_a_trace_comes_from_is_kept_in_one_line(tmp_path: Path) -> None:
    command = "poqi --trace 'a\nb\udcffé'"
    trace = poqi_traces.record(forged_final(), "decided-validity", scope="All.", command=command)
    assert trace.origin.command == r"poqi --trace 'a\nb\udcffé'"
    survives(trace, tmp_path)


def test_a_run_that_begins_in_the_middle_is_told_but_fits_into_no_file() -> None:
    run = replace(two_words(), deliveries=(), start_sample=3)
    trace = poqi_traces.record(run, None)
    assert poqi_traces.show(trace).startswith("a run of 0 steps\n")
    with pytest.raises(poqi_traces.TraceError, match="begins in the middle"):
        poqi_traces.write(trace)


@pytest.mark.parametrize(
    ("run", "name", "complaint"),
    [
        (forged_final(), "agreement", "the run does not violate agreement"),
        (replace(forged_final(), deliveries=()), "termination", "does not violate termination"),
        (
            replace(two_words(), deliveries=(*two_words().deliveries, Delivery(3, Sample(0, 0)))),
            "agreement",
            "agreement is already violated after 2 steps",
        ),
        (
            replace(two_words(), deliveries=(Delivery(1, Received(3, Decision(3, 0, 3))),)),
            None,
            "the honest node 3 did not send this",
        ),
    ],
)
def test_only_a_run_that_is_what_it_claims_to_be_becomes_a_trace(
    run: Run, name: str | None, complaint: str
) -> None:
    with pytest.raises((poqi_traces.TraceError, DepartureError), match=complaint):
        poqi_traces.record(run, name, profile="literal")


def test_a_trace_without_a_property_shows_no_violation_before_there_is_one() -> None:
    run = two_words()
    walk = poqi_traces.record(replace(run, deliveries=run.deliveries[:1]), None, profile="literal")
    shown = poqi_traces.show(walk)
    assert shown.startswith("a run of 1 step\n  nodes       N = 4")
    assert "violated" not in shown
    for ask in (poqi_traces.reason, poqi_traces.shrink):
        with pytest.raises(poqi_traces.TraceError, match="the trace shows no violation"):
            ask(walk)


Edit = Callable[[poqi_traces.Trace], poqi_traces.Trace]


def put(step: int, delivery: Delivery) -> Edit:
    """Return a function that replaces the event at ``step`` in a trace."""

    def edit(trace: poqi_traces.Trace) -> poqi_traces.Trace:
        shots = list(trace.snapshots)
        shots[step] = shots[step]._replace(delivery=delivery)
        deliveries = tuple(shot.delivery for shot in shots if shot.delivery is not None)
        run = replace(trace.run, deliveries=deliveries)
        return replace(trace, run=run, snapshots=tuple(shots))

    return edit


def with_two_events_swapped(trace: poqi_traces.Trace) -> poqi_traces.Trace:
    """Edit the events of the run, but not those in its states."""
    first, second, *later = trace.run.deliveries
    return replace(trace, run=replace(trace.run, deliveries=(second, first, *later)))


def claim(property_name: str, conjunct: str, *nodes: int) -> Edit:
    return lambda trace: replace(trace, breach=poqi_traces.Breach(property_name, conjunct, nodes))


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("edit", "step", "reason"),
    [
        (
            put(9, Delivery(2, Received(1, Commit(1, 0, 2, 0, Fraction(7))))),
            9,
            "the honest node 1 did not send this to node 2",
        ),
        (
            put(3, Delivery(1, Received(0, PrePrepare(0, 1, 0, Fraction(0))))),
            3,
            "the field log.agreed in the state of node 1 is True in the file and False in the "
            "replay",
        ),
        (put(10, Delivery(3, Sample(0, 0))), 10, "node 3 predicts 1 for sample 0"),
        (with_two_events_swapped, 1, "delivery.node is 1 in the file and 2 in the replay"),
        (claim("agreement", "", 2), 11, "in the replay agreement is not violated here"),
        (
            claim("decided-validity", "node 3", 3),
            11,
            "in the replay decided-validity is violated: no",
        ),
    ],
)
def test_an_edited_trace_departs_at_its_step(edit: Edit, step: int, reason: str) -> None:
    edited = edit(by_name()["forged final"].trace())
    for run_again in (poqi_traces.replay, poqi_traces.shrink):
        with pytest.raises(DepartureError) as caught:
            run_again(edited)
        assert caught.value.step == step
        assert caught.value.reason.startswith(reason)
    shown = " ".join(poqi_traces.show(edited).split())
    assert f"This version of PoQI acts differently from step {step} on: {reason}" in shown
    assert "version of PoQI acts differently" in poqi_traces.svg(edited)


def test_the_warning_on_a_run_without_a_violation_ends_its_paragraph() -> None:
    edited = replace(with_two_events_swapped(by_name()["forged final"].trace()), breach=None)
    opening = poqi_traces.show(edited, brief=True)
    assert "acts differently" in " ".join(opening.split())
    assert poqi_traces.show(edited).startswith(f"{opening}\n")


def test_a_round_in_the_far_future_is_not_waited_for() -> None:
    run = replace(two_words(), network="rounds")
    first, last = run.deliveries
    execution = Execution(run)
    before = [execution.perform(first).delivery]
    while (delivery := next(execution.honest_steps(), None)) is not None:
        before.append(execution.perform(delivery).delivery)
    late = replace(run, deliveries=(*before, last._replace(round=10**18)))
    assert poqi_traces.shrink(poqi_traces.record(late, "agreement")).steps <= len(before) + 1
