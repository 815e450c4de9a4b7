"""Termination under partial synchrony: its proof, runs that never end, and their traces."""

import json
import shutil
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

import poqi_core
import poqi_traces
from poqi_checker.answer import answer
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary import timely
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.provable import obstacle_to_termination
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.config import Config
from poqi_core.messages import quoted_signatures
from poqi_core.messages.events import BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.protocols import hardened
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.endless_runs import (
    ONLY_TESTED,
    TESTED_REPETITIONS,
    confirmed_shift,
    repeats,
    steps_of_loop,
)
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, SILENCE
from poqi_core.runs.partial_synchrony import DELAY
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Loop, Run
from tests.changed_cores import run_with
from tests.checker.helpers.edited_functions import edit
from tests.soaking import scaled

TERMINATION = properties_named(["termination"])
QUESTION = Question(4, 1, HARDENED, PARTIALLY_SYNCHRONOUS, properties=TERMINATION, samples=1)
DRAWN = replace(QUESTION, drawn=True)
ZEROS = dict.fromkeys(range(4), 0)
WITHOUT_LIARS = Run(DRAWN.config, PARTIALLY_SYNCHRONOUS, 0, tuple(ZEROS), (ZEROS,), ())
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


@pytest.mark.slow  # Runs a proof.
def test_the_shipped_rules_decide():
    (result,) = answer(QUESTION).results
    assert (result.verdict, result.engine) == (Verdict.HOLDS, "proof")
    assert "in time" in result.reason


@pytest.mark.slow  # Runs a search.
def test_every_random_run_of_the_shipped_rules_ends_and_replays():
    for number in range(10):
        drawn = random_run(DRAWN, 1, number)
        assert (drawn.violated, drawn.run.loop) == (frozenset(), None)
        assert not violates(drawn.run, TERMINATION[0])


def test_termination_is_asked_of_the_default_nodes_for_any_number_of_samples():
    for samples in 1, 9:
        question = replace(QUESTION, samples=samples, predictions=((0, 0, 0, None),) * samples)
        assert question.config == Config(4, 1, HARDENED, samples)
        assert obstacle_to_termination(question) is None


@pytest.mark.parametrize("behind", [2, 3])
def test_a_late_node_catches_up_or_is_too_far_behind_to_violate_termination(behind):
    run = replace(WITHOUT_LIARS, config=Config(4, 1, HARDENED, behind), predicted=(ZEROS,) * behind)
    execution, deliveries = Execution(run), []
    while steps := [one for one in execution.honest_steps() if one.node != 3]:
        deliveries.append(min(steps, key=lambda one: isinstance(one.event, BallotTimeOut)))
        execution.perform(deliveries[-1])
    assert [state.sample for state in execution.states.values()] == [behind] * 3 + [0]
    run = replace(run, deliveries=tuple(deliveries))
    habits = timely.draw_habits(run, Random(0))
    ended = timely.TimelyRun(run, len(deliveries), habits).play().execution
    assert ended.run.loop is None
    assert ended.states[3].sample == (2 if behind == 2 else 0)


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


def test_a_message_arrives_by_the_next_time():
    execution = Execution(WITHOUT_LIARS)
    for node in range(4):
        execution.perform(Delivery(node, Sample(0, 0), 0))
    execution.perform(Delivery(2, BallotTimeOut(0, 0), 1))
    execution.advance_to(2)
    with pytest.raises(DepartureError, match="time 2 cannot end"):
        execution.advance_to(3)


def test_a_message_that_quotes_a_missing_signature_never_arrives(monkeypatch):
    def arrives():
        execution = Execution(WITHOUT_LIARS)
        execution.perform(Delivery(1, Sample(0, 0), 0))
        sent = Received(1, SignedPrediction(1, 0, 0))
        return execution.why_impossible(Delivery(0, sent, 0)) is None

    assert arrives()
    quotes = (
        "case SignedPrediction(1):\n            yield SignedPrediction(2, 0, 0)\n        case _:"
    )
    edit(monkeypatch, quoted_signatures, "quoted", "case _:", quotes)
    assert not arrives()


@pytest.mark.slow  # Runs a search.
def test_timely_runs_vary_the_delays_and_fill_buffers():
    delays = set()
    most_kept = 0
    for number in range(30):
        run = random_run(DRAWN, 0, number).run
        execution = Execution(run)
        for delivery in run.deliveries:
            execution.advance_to(delivery.round)
            for node, event, deadline in execution.clock.in_flight:
                if (node, event) == delivery[:2]:
                    delays.add(delivery.round - deadline + DELAY)
            kept = execution.perform(delivery).after.early
            lies = {type(lie.message) for lie in kept if lie.sender not in run.honest}
            most_kept = max(most_kept, len(lies) if delivery.round else 0)
    assert (delays, most_kept) == ({0, DELAY}, 5)


@pytest.mark.slow  # Runs a search.
def test_a_loop_is_tested_on_each_of_its_first_thousand_repetitions(monkeypatch):
    """The leader waits for all predictions, except in one ballot; its timer is not in the run."""
    old = "    if not is_valid_evidence("
    waits = (
        "    if len(log.collected) < config.nodes and log.ballot != HEALS:\n        return False\n"
    )
    edit(monkeypatch, hardened, "_propose_if_enough", old, waits + old)
    monkeypatch.setattr(hardened, "HEALS", -1, raising=False)
    runs = (random_run(replace(DRAWN, fault=SILENCE), 0, number).run for number in range(9))
    run = next(run for run in runs if run.loop is not None)
    shift = confirmed_shift(run)
    named = (getattr(delivery.event, "ballot", 0) for delivery in steps_of_loop(run))
    ballot = min(
        ballot for ballot in named if ballot and run.config.leader(0, ballot) in run.honest
    )
    for repetition, repetitions in (7, 7), (999, TESTED_REPETITIONS):
        repeats.cache_clear()
        monkeypatch.setattr(hardened, "HEALS", ballot + repetition * shift.ballots)
        assert confirmed_shift(run, repetitions) is None
    assert confirmed_shift(run, 7) == shift
    repeats.cache_clear()


@pytest.mark.slow  # Plays many steps of the core.
def test_a_loop_ends_where_peers_can_verify_its_messages(monkeypatch):
    """Proposals quote a signature that does not exist, but only in the low ballots."""
    quotes = (
        "case Proposal():\n            if message.ballot < HEALS:\n"
        "                yield from (EvidencePrepare(n, 9, message.ballot, ()) for n in range(4))"
    )
    edit(monkeypatch, quoted_signatures, "quoted", "case Proposal():", quotes)
    monkeypatch.setattr(quoted_signatures, "HEALS", 1 << 30, raising=False)
    monkeypatch.setattr(timely, "confirmed_shift", lambda run, *_: confirmed_shift(run, 3))
    runs = (random_run(replace(DRAWN, fault=SILENCE), 0, number).run for number in range(9))
    run = next(run for run in runs if run.loop is not None)
    assert confirmed_shift(run, 50) is not None
    repeats.cache_clear()
    monkeypatch.setattr(quoted_signatures, "HEALS", 100)
    assert confirmed_shift(run, 50) is None


@pytest.mark.slow  # Runs a search.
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


@pytest.mark.slow
def test_a_bound_on_the_ballots_is_no_deadlock():
    lossy = replace(DRAWN, network="lossy", losses=3, fault=SILENCE)
    assert not any(random_run(lossy, 1, number).violated for number in range(12))


def test_another_protocol_is_told_its_network():
    with pytest.raises(QuestionError, match="use network='rounds'"):
        Question(4, 1, PAPER, PARTIALLY_SYNCHRONOUS, samples=1)


@pytest.mark.slow  # Replays runs.
def test_an_edit_that_stalls_has_a_loop_with_higher_ballots(tmp_path):
    old = "    if not is_valid_evidence(config, state.sample, evidence):"
    new = old.replace("if not", "if len(log.collected) < config.nodes or not")
    core = with_edit(tmp_path, "protocols/hardened.py", old, new)
    file = str(tmp_path / "loop.itf.json")
    ended = run_with(core, "poqi", "check", *ASKED.split(), "--json", "--trace", file)
    (result,) = json.loads(ended.out)["results"]
    assert "each time with ballots higher by 4" in result["conjunct"]
    assert result["conjunct"].endswith("(tested on the first 1,000 repetitions)")
    shown = " ".join(run_with(core, "poqi", "show", file).out.split())
    assert "the honest leader proposes nothing" in shown
    assert "repeat forever, as far as tested" in shown
    # A trace of 0.10.0 does not say that its loop was tested.
    text = Path(file).read_text(encoding="utf-8")
    Path(file).write_text(text.replace(ONLY_TESTED, ""), encoding="utf-8")
    assert run_with(core, "poqi", "trace", "replay", file).status == 0
    with pytest.raises(DepartureError):  # The shipped rules leave the loop.
        poqi_traces.replay(poqi_traces.read(Path(file)))


@pytest.mark.slow  # Runs a proof.
def test_an_edit_that_stalls_beyond_all_runs_names_its_duty():
    with pytest.MonkeyPatch.context() as patch:
        edit(patch, hardened, "on_time_out", "if begun:", "if begun and event.ballot < 1_000_000:")
        patch.setattr(Effort, "usual_runs", scaled(ci=10, soak=400))
        found = answer(QUESTION)
        note = next(failure_notes(QUESTION, found))
    notice_edits()
    assert found.verdict is Verdict.UNDETERMINED
    assert "misses its duty to leave a ballot on its timeout" in note
