"""Termination under partial synchrony: its proof, runs that never end, and their traces."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from changed_cores import run_with

import poqi_core
import poqi_traces
from poqi_checker.answer import answer
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.messages.events import BallotTimeOut, Received
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, SILENCE
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Loop

TERMINATION = properties_named(["termination"])
QUESTION = Question(4, 1, HARDENED, PARTIALLY_SYNCHRONOUS, properties=TERMINATION)
DRAWN = replace(QUESTION, drawn=True)
ASKED = f"-n 4 -f 1 --profile hardened --network {PARTIALLY_SYNCHRONOUS} --property termination"


def with_edit(folder, file, old, new):
    shutil.copytree(poqi_core.__path__[0], folder / "poqi_core")
    path = folder / "poqi_core" / file
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new, 1), encoding="utf-8")
    return folder


def timely_run():
    """Return a run of the shipped rules in which a timeout expires after its full length."""
    runs = (random_run(DRAWN, 0, number).run for number in range(60))
    return next(run for run in runs if any(map(is_late_time_out, run.deliveries)))


def is_late_time_out(delivery):
    return isinstance(delivery.event, BallotTimeOut) and delivery.round > 9


def play(run, deliveries):
    execution = Execution(run)
    for delivery in deliveries:
        execution.perform(delivery)


@pytest.mark.slow
def test_the_shipped_rules_decide():
    (result,) = answer(QUESTION).results
    assert (result.verdict, result.engine) == (Verdict.HOLDS, "proof")
    assert "in time" in result.reason


def test_every_random_run_of_the_shipped_rules_ends_and_replays():
    for number in range(10):
        drawn = random_run(DRAWN, 1, number)
        assert (drawn.violated, drawn.run.loop) == (frozenset(), None)
        assert not violates(drawn.run, TERMINATION[0])


def test_a_timer_cannot_expire_early_once_the_network_is_timely():
    run = timely_run()
    place = next(at for at, one in enumerate(run.deliveries) if is_late_time_out(one))
    node, event, time = run.deliveries[place]
    earlier = [one for one in run.deliveries[:place] if one.round < time]
    with pytest.raises(DepartureError, match="runs until time"):
        play(run, [*earlier, Delivery(node, event, time - 1)])


def test_no_message_is_lost_once_the_network_is_timely():
    run = timely_run()
    timers = [one for one in run.deliveries if not (one.round and isinstance(one.event, Received))]
    with pytest.raises(DepartureError, match="cannot end before"):
        play(run, timers)


def test_steps_that_do_not_repeat_are_no_loop():
    run = timely_run()
    begun = tuple(one for one in run.deliveries if one.round < 10)
    for end in range(2, 20):
        assert not violates(replace(run, deliveries=begun, loop=Loop(1, end)), TERMINATION[0])


def test_nodes_without_timeouts_end_in_a_deadlock(tmp_path):
    found = answer(replace(QUESTION, readings=replace(HARDENED, timeout="none")))
    trace = poqi_traces.record(found.results[0].run, "termination", profile="hardened")
    file = tmp_path / "deadlock.itf.json"
    file.write_text(poqi_traces.write(trace), encoding="utf-8")
    read = poqi_traces.read(file)
    poqi_traces.replay(read)
    assert read.run == trace.run
    assert "which no timeout ends" in " ".join(poqi_traces.show(read).split())


def test_a_bound_on_the_ballots_is_no_deadlock():
    lossy = replace(DRAWN, network="lossy", losses=3, fault=SILENCE)
    assert not any(random_run(lossy, 1, number).violated for number in range(12))


def test_another_protocol_is_told_its_network():
    with pytest.raises(QuestionError, match="use --network rounds"):
        Question(4, 1, PAPER, PARTIALLY_SYNCHRONOUS)


@pytest.mark.slow
def test_an_edit_that_stalls_has_a_loop_with_higher_ballots(tmp_path):
    old = "    if not is_valid_evidence(config, state.sample, evidence):"
    new = old.replace("if not", "if len(log.collected) < config.nodes or not")
    core = with_edit(tmp_path, "protocols/hardened.py", old, new)
    file = str(tmp_path / "loop.itf.json")
    ended = run_with(core, "poqi", "check", *ASKED.split(), "--json", "--trace", file)
    (result,) = json.loads(ended.out)["results"]
    assert "each time with ballots higher by 4" in result["conjunct"]
    assert run_with(core, "poqi", "trace", "replay", file).status == 0
    assert "the honest leader proposes nothing" in " ".join(
        run_with(core, "poqi", "show", file).out.split()
    )
    with pytest.raises(DepartureError):  # The shipped rules leave the loop.
        poqi_traces.replay(poqi_traces.read(Path(file)))


@pytest.mark.slow
def test_an_edit_that_stalls_beyond_all_runs_names_its_duty(tmp_path):
    new = "    if begun and event.ballot < 1_000_000:\n"
    core = with_edit(tmp_path, "protocols/hardened.py", "    if begun:\n", new)
    found = json.loads(run_with(core, "poqi", "check", *ASKED.split(), "--json").out)
    assert found["verdict"] == "undetermined"
    assert "stays in a ballot after its timeout" in found["notes"][0]
