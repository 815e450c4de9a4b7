"""A violation of safety is played out: tests of ``safety``, ``playout`` and ``other_rules``."""

import gzip
import random
from collections import Counter
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

import poqi
import poqi_traces
from poqi.replaying.fate import RunFate, find_fate
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_core.messages.events import CollectionClosed
from poqi_core.properties import property_named
from poqi_core.readings import PROFILES
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Excerpt
from poqi_traces import Trace
from poqi_traces.playout import Timing
from tests.core.helpers.core_runs import execution
from tests.soaking import seed_range
from tests.traces.helpers.goal_runs import played, reaching
from tests.traces.helpers.trace_runs import question
from tests.traces.test_deadlocks_under_other_rules import lies_of
from tests.traces.test_every_reading import VARIED, stored
from tests.traces.test_tested_reasons import play_conflict

TIMER = {"collect": "round"}
SAFETY = "agreement", "view-consistency", "decided-validity", "reward-consistency"
NEEDS_TIMING = {
    Timing.LAST: ("last", {"decide": "obey"}),
    Timing.ON_DEMAND: ("on-demand", TIMER),
    Timing.PATIENT: ("patient", {"primary_commit_counts": "no"}),
}


def unpack(name: str, folder: Path) -> Trace:
    """Read a rare random run, which is stored because a seed would not survive a new adversary."""
    packed = Path(__file__).with_name("rare_runs") / f"{name}.itf.json.gz"
    (file := folder / packed.stem).write_bytes(gzip.decompress(packed.read_bytes()))
    return poqi_traces.read(file)


def without_rounds(trace: Trace, network: str = "asynchronous") -> Trace:
    steps = tuple(one._replace(round=0) for one in trace.run.deliveries)
    run = replace(trace.run, network=network, deliveries=steps)
    return poqi_traces.record(run, trace.violated_property)


def draw_readings(draw: random.Random) -> dict[str, str]:
    return {name: draw.choice(VARIED[name]) for name in draw.sample([*VARIED], 2)}


def draw_violation(seed: int, names: tuple[str, ...] = SAFETY[:3]) -> Trace | None:
    draw = random.Random(seed)
    name = draw.choice(names)
    rules = PROFILES[draw.choice(("paper", "paper", "literal", "experiments"))]
    asked = question(rules, draw.choice(("?AABB", "A?AB,B?BB", "AAB?,BBB?")), "rounds", name)
    for drawn in (random_run(asked, seed, number) for number in range(5)):
        if drawn.violated:
            return poqi_traces.record(up_to_violation(drawn.run, property_named(name)), name)
    return None


def assert_has_ended(fate: RunFate) -> None:
    """Play the run behind a "no longer" on the core, and look for a further step."""
    run, made = fate.run, Execution(fate.run)
    taken = [made.perform(step.delivery).delivery for step in fate.departure.steps]
    assert made.violation(property_named(fate.name)) is None
    assert not any(run.is_within_limits(made.states[one.node]) for one in made.honest_steps())
    assert lies_of(run, taken) <= lies_of(run, run.deliveries)


def has_empty_round(trace: Trace) -> bool:
    rounds = {step.round for step in trace.run.deliveries}
    return len(rounds) <= max(rounds)


def check_no_longer(trace: Trace, readings: dict[str, str]) -> int:
    """Compare a "no longer" without rounds with the replay in rounds; return its status."""
    fate = find_fate(without_rounds(trace), None, readings=readings)
    if fate.status == 1:
        assert_has_ended(fate)
        if find_fate(trace, None, readings=readings).status == 0:
            assert has_empty_round(trace)
    return fate.status


@pytest.mark.slow
def test_an_example_is_not_fixed_by_an_asynchronous_network() -> None:
    assert check_no_longer(stored("split"), TIMER) == 0
    assert check_no_longer(stored("split"), {"name_sample": "yes"}) == 1


@pytest.mark.slow
def test_what_still_violates_in_rounds_is_not_fixed_by_an_asynchronous_network() -> None:
    seeds, met = seed_range(ci=60, soak=600), set()
    draw = random.Random(seeds.start)
    for trace in filter(None, (draw_violation(seed, SAFETY) for seed in seeds)):
        for readings in TIMER, {"name_sample": "yes"}, draw_readings(draw), draw_readings(draw):
            status = check_no_longer(trace, readings)
            if not has_empty_round(trace):
                met.add((trace.breach.property, status))
    assert met == {(name, status) for name in SAFETY for status in (0, 1)}


@pytest.mark.slow
def test_a_run_with_an_empty_round_can_violate_only_in_rounds(tmp_path) -> None:
    """The known exception to the law above: "no longer" is about the schedules that were played."""
    trace, readings = unpack("empty-round", tmp_path), {"primary_commit_counts": "no"}
    assert find_fate(trace, None, readings=readings).status == 0
    assert check_no_longer(trace, readings) == 1


@pytest.mark.slow
@pytest.mark.parametrize("timing", Timing)
def test_each_timing_finds_a_violation_that_the_others_miss(timing, tmp_path, monkeypatch) -> None:
    name, readings = NEEDS_TIMING[timing]
    trace = unpack(name, tmp_path)
    assert find_fate(trace, None, readings=readings).status == 0
    monkeypatch.setattr("poqi_traces.safety.Timing", [one for one in Timing if one is not timing])
    assert find_fate(trace, None, readings=readings).status == 1


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(4), pytest.param(range(4, 30), marks=pytest.mark.slow)])
def test_a_timer_for_the_collection_ends_no_short_asynchronous_attack(seeds) -> None:
    """Such a run withholds messages, which must not arrive while the primary waits."""
    for trace in stored("five-nodes"), *filter(None, map(draw_violation, seeds)):
        short = poqi_traces.shrink(without_rounds(trace))
        assert find_fate(short, None, readings=TIMER).status == 0


@pytest.mark.slow
def test_no_longer_is_not_said_of_a_disagreement_that_a_new_evaluation_has(tmp_path) -> None:
    options, statuses = {"samples": 145, "faulty_nodes": [1, 2], "seed": 3}, Counter()
    before, traces = poqi.evaluate(**options), {}
    for sample in before.violations["agreement"]:
        before.explain(sample).save(file := tmp_path / f"{sample}.itf.json")
        traces[sample] = poqi_traces.read(file)
        assert find_fate(traces[sample], None, "hardened").status == 1
    drawn = (draw_readings(random.Random(seed)) for seed in seed_range(ci=1, soak=40))
    for readings in TIMER, {"primary_commit_counts": "no"}, *drawn:
        after = poqi.evaluate(**options, readings=readings).violations.get("agreement", ())
        for sample in traces.keys() & after:
            statuses[find_fate(traces[sample], None, readings=readings).status] += 1
    assert statuses.keys() == {0, 3}


@pytest.mark.slow
@pytest.mark.parametrize("network", ["asynchronous", "partially-synchronous"])
@pytest.mark.parametrize("name", ["split", "same-order"])
def test_a_disagreement_that_waits_for_a_timer_stays(name: str, network: str) -> None:
    trace = without_rounds(stored(name), network)
    fate = find_fate(trace, None, readings=TIMER)
    assert fate.again.breach == trace.breach
    assert any(isinstance(one.event, CollectionClosed) for one in fate.again.run.deliveries)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "readings", "ending"),
    [
        ("lock-none", {"lock": "highest"}, "all honest nodes finish after 20 steps"),
        ("split", {"name_sample": "yes"}, "step is left and sample 0 is undecided at node 2"),
        ("quorum-2fp1", {"quorum": "intersecting"}, "than the trace's 1 ballot for a sample"),
    ],
)
def test_no_longer_says_how_the_run_ends(name: str, readings: dict, ending: str) -> None:
    fate = find_fate(stored(name), None, readings=readings)
    assert_has_ended(fate)
    assert [*fate.describe()][2].endswith(ending)


def test_a_run_that_does_not_end_is_unknown(monkeypatch) -> None:
    monkeypatch.setattr("poqi_traces.playout.limit_steps", lambda run: 19)
    fate = find_fate(stored("lock-none"), None, readings={"lock": "highest"})
    assert (fate.status, fate.undetermined) == (3, "it has not ended after 19 steps")


def test_without_a_difference_only_the_recorded_property_is_played_out() -> None:
    trace, later = played(execution("AAAA"), reaching(0)), reaching(3)
    assert len(poqi_traces.replay(trace, property=later)) > trace.steps
    unbroken = poqi_traces.record(trace.run, None)
    with pytest.raises(poqi_traces.DepartureError, match="decide the same as in the trace"):
        poqi_traces.replay(unbroken, property=later)
    assert poqi_traces.replay(unbroken, property=later, readings=TIMER)[-1].delivery.node == 3


@pytest.mark.parametrize("change", [{}, {"rewards": (Fraction(2),) * 4}, {"view": 1, "opened": 1}])
def test_a_repair_is_not_played_from_a_start_that_it_cannot_reach(change: dict) -> None:
    run = execution("AAAA").run
    *others, last = map(run.initial_state, run.honest)
    run = replace(run, excerpt=Excerpt(0, (*others, last._replace(**change))))
    trace = played(Execution(run), reaching(0))
    assert poqi_traces.replay(trace, readings=TIMER)
    if change:
        with pytest.raises(poqi_traces.DepartureError):
            poqi_traces.replay(trace, profile="hardened")
    else:
        assert poqi_traces.replay(trace, profile="hardened")


@pytest.mark.slow
def test_a_conflict_that_waits_for_a_sample_outside_the_trace_is_unknown() -> None:
    run, _ = play_conflict("threshold", [3, 3, 4], [tuple(map(Fraction, (1, 1, 1, 30)))] * 3)
    trace = poqi_traces.record(up_to_violation(run, property_named("agreement")), "agreement")
    fate = find_fate(trace, None, readings={"primary_commit_counts": "no"})
    assert fate.undetermined == "sample 0 waits for a decision that lies outside the trace"


@pytest.mark.slow
@pytest.mark.parametrize(("sample", "error"), [(0, "DepartureError"), (1, "UndeterminedError")])
def test_a_node_that_is_stuck_before_the_sample_leaves_it_unknown(sample: int, error: str) -> None:
    run = execution("BAAA", "AAAA", network="rounds").run
    run = replace(run, excerpt=Excerpt(sample, (*map(run.initial_state, run.honest),)))
    trace = played(Execution(run), reaching(0))
    with pytest.raises(getattr(poqi_traces, error)):
        poqi_traces.replay(trace, readings={"primary_hears_view_change": "no"})
