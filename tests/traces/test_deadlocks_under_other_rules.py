"""A deadlock is played to its end: tests of ``deadlocks``, ``playout`` and ``other_rules``."""

import json
import random
from collections import Counter
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi.replaying.fate import RunFate, find_fate
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_core import HARDENED, PAPER, Config, Received, Sample
from poqi_core.config import ConfigError
from poqi_core.messages.events import Crash, Timer
from poqi_core.messages.message_types import PrePrepare
from poqi_core.properties import property_named
from poqi_core.readings import PROFILES, REGISTER, REPAIR
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, PARTIALLY_SYNCHRONOUS, SILENCE
from poqi_core.runs.run import Delivery, Run
from poqi_traces import DepartureError, Trace, UndeterminedError
from poqi_traces.playout import limit_steps, play_out
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.words import pattern
from tests.core.helpers.timely_runs import timely_run
from tests.soaking import seed_range
from tests.traces.test_examples import FOLDER

TERMINATION = property_named("termination")
NO_TIMER = replace(HARDENED, timeout="none")
NETWORKS = "asynchronous", "rounds", "lossy", PARTIALLY_SYNCHRONOUS


def draw_fate(seed: int) -> RunFate | None:
    """Draw a deadlock and other rules; None if the run ends well, or the rules contradict."""
    draw, network = random.Random(seed), NETWORKS[seed % 4]
    published = [PROFILES[name] for name in ("paper", "literal", "experiments")]
    rules = NO_TIMER if network == PARTIALLY_SYNCHRONOUS else draw.choice([*published, NO_TIMER])
    faulty, samples = draw.choice((0, 0, 1, 3, None)), draw.choice((1, 1, 2))
    rows = [
        "".join("?" if node == faulty else draw.choice("AAAB") for node in range(4))
        for _ in range(samples)
    ]
    question = Question(
        4,
        1,
        rules,
        network,
        predictions=parse_patterns(",".join(rows)),
        samples=samples,
        properties=(TERMINATION,),
        drawn=True,
        fault=draw.choice([BYZANTINE, SILENCE, CRASH][: 3 if network in NETWORKS[1:3] else 1]),
        losses=int(network == "lossy"),
    )
    drawn = random_run(question, seed, 0)
    if not drawn.violated:
        return None
    run = drawn.run if drawn.run.loop else up_to_violation(drawn.run, TERMINATION)
    changed = draw.sample([one for one in REGISTER if one.sections != REPAIR], 2)
    readings = {
        one.name: draw.choice([*one.answers, *["1"] * one.takes_numbers]) for one in changed
    }
    profile = draw.choice((None, "hardened", None if run.loop else "experiments"))
    try:
        return find_fate(poqi_traces.record(run, TERMINATION), None, profile, readings)
    except ConfigError:
        return None


def lies_of(run: Run, deliveries) -> Counter:
    events = ((one.node, one.event) for one in deliveries if isinstance(one.event, Received))
    return Counter((node, type(it.message)) for node, it in events if it.sender not in run.running)


@pytest.mark.slow
def test_after_no_longer_every_honest_node_has_finished() -> None:
    seen = set()
    for fate in filter(None, map(draw_fate, seed_range(ci=60, soak=3_000))):
        run = fate.run
        if fate.departure is not None:
            taken = tuple(step.delivery for step in fate.departure.steps)
            end = poqi_traces.record(replace(run, deliveries=taken), None).snapshots[-1]
            for record in map(end.records.get, run.honest):
                assert {*dict(record.history), *record.undecided} == {*range(len(run.predicted))}
            assert lies_of(run, taken) <= lies_of(run, run.deliveries)
        seen.add((run.network, fate.status))
    assert seen >= {(network, status) for network in NETWORKS for status in (0, 1)}


@pytest.mark.slow
def test_after_still_a_check_of_the_case_does_not_hold() -> None:
    verdicts = Counter()
    for fate in filter(None, map(draw_fate, seed_range(ci=30, soak=500))):
        if fate.again is not None:
            run = fate.again.run
            result = poqi.check(
                4,
                1,
                "termination",
                readings=dict(run.config.readings.items()),
                network=run.network,
                predictions=[pattern(row, 4) for row in run.predicted],
                fault=run.fault.name,
                losses=run.losses,
                first=True,
                max_states=20_000,
            )
            verdicts[result.verdicts["termination"]] += 1
    assert verdicts["violated"]
    assert not verdicts["holds"]


def example(name: str, **changes) -> Trace:
    run = replace(poqi_traces.read(FOLDER / f"{name}.itf.json").run, **changes)
    if not run.has_rounds:
        run = replace(run, deliveries=tuple(one._replace(round=0) for one in run.deliveries))
    return poqi_traces.record(run, TERMINATION)


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize("collect", ["1", "round"])
def test_a_deadlock_that_comes_later_still_violates_termination(network, collect) -> None:
    fate = find_fate(example("deadlock", network=network), None, readings={"collect": collect})
    assert fate.violated_after > fate.trace.steps
    assert fate.again.breach == fate.trace.breach


def test_an_asynchronous_timer_waits_for_messages_and_shorter_timers() -> None:
    trace = example("silent-primary", network="asynchronous")
    fate = find_fate(trace, None, readings={"timeout": "vote", "collect": "round"})
    events = [step.delivery.event for step in fate.departure.steps]
    timers = [type(event).__name__ for event in events if isinstance(event, Timer)]
    assert timers == [*["TimeOut"] * 3, "CollectionClosed"]
    assert f"all honest nodes finish after {len(events)} steps" in fate.describe()


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize(
    ("name", "unit", "timeout"),
    [("silent-primary", "view", "vote"), ("timeout-none", "ballot", "ballot")],
)
def test_a_run_that_leaves_its_bounds_is_unknown(name, unit, timeout, network, tmp_path, capsys):
    narrow, wide = (example(name, network=network, **{f"{unit}s": most}) for most in (1, 2))
    with pytest.raises(DepartureError):
        poqi_traces.replay(wide, readings={"timeout": timeout})
    with pytest.raises(UndeterminedError, match=f"more than the trace's 1 {unit} ") as error:
        poqi_traces.replay(narrow, readings={"timeout": timeout})
    assert not isinstance(error.value, DepartureError)
    (file := tmp_path / "run.json").write_text(poqi_traces.write(narrow))
    command = ["trace", "replay", str(file), "--reading", f"timeout={timeout}"]
    assert main(command) == 3
    said = " ".join(capsys.readouterr().out.split())
    assert f"it is unknown whether the run violates termination {error.value}" in said
    assert main([*command, "--json"]) == 3
    fields = json.loads(capsys.readouterr().out)
    assert (fields["undetermined"], fields["departure"]) == (str(error.value), None)


@pytest.mark.slow
def test_a_loop_that_still_repeats_violates_and_another_endless_run_is_unknown() -> None:
    resending = poqi_traces.record(timely_run("AA??", 15, 24), TERMINATION)
    assert find_fate(resending, None, readings={"support": "1"}).again.breach == resending.breach
    assert find_fate(resending, None, readings={"timeout": "none"}).violated_after < resending.steps
    quiet = poqi_traces.record(timely_run("AA??", 15, 24, timeout="none"), TERMINATION)
    with pytest.raises(UndeterminedError, match=f"not ended after 1,?{quiet.steps:03} steps"):
        poqi_traces.replay(quiet, readings={"timeout": "ballot"})


@pytest.mark.parametrize(
    ("nodes", "samples", "added"), [(4, 1, 1000), (7, 2, 6860), (31, 1, 50_000)]
)
def test_the_limit_grows_with_nodes_and_samples(nodes: int, samples: int, added: int) -> None:
    assert limit_steps(Run(Config(nodes, 1), "rounds", 0, (), ({},) * samples, ())) == added


def losing(is_lost) -> Trace:
    """Return a deadlock of three honest nodes, after the loss of one message."""
    honest = 0, 1, 2
    run = Run(Config(4, 1, PAPER, 1), "lossy", 0, honest, (dict.fromkeys(honest, 0),), (), losses=1)
    ongoing = PoqiRun(run, [])
    while steps := sorted(ongoing.honest_steps(), key=is_lost):
        ongoing.perform(steps[0])
    taken = tuple(step.delivery for step in ongoing.executed_steps)
    return poqi_traces.record(replace(run, deliveries=taken), TERMINATION)


@pytest.mark.parametrize("node", [1, 2])
def test_a_lost_message_stays_lost(node: int) -> None:
    def is_lost(step: Delivery) -> bool:
        return step.node == node and isinstance(getattr(step.event, "message", None), PrePrepare)

    trace = losing(is_lost)
    steps = poqi_traces.replay(trace, readings={"collect": "1", "name_sample": "yes"})
    assert len(steps) > trace.steps
    assert not any(is_lost(step.delivery) for step in steps)
    assert find_fate(trace, None, "hardened").run.config.proofs == 1
    assert find_fate(trace, None, "literal").run.config.proofs == 0


@pytest.mark.slow
def test_a_run_that_was_no_deadlock_is_judged_where_it_ends() -> None:
    run = replace(example("deadlock").run, deliveries=(Delivery(0, Sample(0, 0)),))
    with pytest.raises(DepartureError, match="not stuck where the record ends"):
        poqi_traces.replay(poqi_traces.record(run, None), property="termination")


def played(plan: Run) -> Run:
    ongoing = PoqiRun.for_trying(plan, TERMINATION)
    assert play_out(plan, ongoing, ())
    return replace(plan, deliveries=tuple(step.delivery for step in ongoing.executed_steps))


def test_a_crash_is_kept_if_new_messages_come_before_it() -> None:
    crash, predicted = Delivery(3, Crash(), 2), {0: 0, 1: 0, 2: 1}
    plan = Run(Config(4, 1, PAPER, 1), "rounds", 0, (0, 1, 2), (predicted,), (crash,), fault=CRASH)
    trace = poqi_traces.record(played(plan), TERMINATION)
    assert crash in find_fate(trace, None, readings={"collect": "1"}).again.run.deliveries


def test_a_playout_ends_at_a_deadlock_that_only_a_later_lie_would_leave() -> None:
    stuck = example("silent-primary", fault=BYZANTINE).run
    lie = Delivery(1, Received(0, PrePrepare(0, 0, 0, 0)), 2)
    assert played(replace(stuck, deliveries=(*stuck.deliveries, lie))) == stuck


@pytest.mark.slow
def test_a_lie_names_its_sample_in_a_playout_too() -> None:
    named = poqi_traces.read(FOLDER / "two-proposals.itf.json")
    unnamed = find_fate(named, None, readings={"name_sample": "no"}).again
    readings = {"name_sample": "yes", "collect": "1", "commit_needs_prepare": "no"}
    assert len(poqi_traces.replay(unnamed, readings=readings)) > unnamed.steps
