"""In rounds, a node gets a sample only if it waited for that sample when the round began.

PoQI's own runs keep this rule of the specification.  A user's run that breaks it still replays.
"""

import json
import pickle
from dataclasses import replace
from pathlib import Path

import pytest

import poqi
import poqi_traces
from poqi.explorer.poqi_protocol import scenario_of_trace
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_core import Config, Sample, awaited_sample
from poqi_core.messages.prediction import Batch
from poqi_core.readings import HARDENED, PROFILES
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces import Trace
from tests.soaking import seed_range
from tests.traces.test_examples import FOLDER

OLD_SPLIT = Path(__file__).parents[1] / "released" / "23ead492" / "split.itf.json"
NEW_SPLIT = FOLDER / "split.itf.json"
EARLY_STEP = 19
NOTE = "so the run is outside the specification, and refutes no 'holds'"


@pytest.fixture(scope="module")
def old() -> Trace:
    return poqi_traces.read(OLD_SPLIT)


def list_later_samples(run: Run) -> list[bool]:
    """Return for each sample but the first whether its node awaited it when the round began."""
    execution, starts, awaited = Execution(run), {}, []
    for delivery in run.deliveries:
        states = starts.setdefault(delivery.round, dict(execution.states))
        if isinstance(delivery.event, Sample) and delivery.event.index:
            awaited.append(awaited_sample(states[delivery.node]) == delivery.event.index)
        execution.perform(delivery)
    return awaited


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profile", "network"),
    [("paper", "rounds"), ("paper", "lossy"), ("experiments", "rounds"), ("hardened", "rounds")],
)
def test_a_random_run_gets_only_samples_that_are_due(profile: str, network: str) -> None:
    question = Question(4, 1, PROFILES[profile], network, samples=2, losses=int(network == "lossy"))
    runs = (random_run(question, seed, 0).run for seed in seed_range(ci=8, soak=300))
    awaited = [one for run in runs for one in list_later_samples(run)]
    assert awaited, "some node gets a second sample"
    assert all(awaited)


@pytest.mark.slow
def test_no_example_has_an_early_sample() -> None:
    traces = map(poqi_traces.read, FOLDER.glob("*.itf.json"))
    assert {trace.early_sample_step for trace in traces} == {None}


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:with other_view=vote")
@pytest.mark.parametrize("engine", ["auto", "plain"])
def test_random_runs_and_the_search_give_one_verdict(engine: str) -> None:
    result = poqi.check(
        2,
        0,
        "view-consistency",
        network="rounds",
        predictions="AA,BB,BB",
        views=2,
        readings={"timeout": "vote", "other_view": "vote"},
        engine=engine,
        workers=1,
    )
    assert result.verdicts["view-consistency"] == "holds"


def test_an_early_sample_is_impossible_unless_the_run_allows_it(old: Trace) -> None:
    assert not all(list_later_samples(old.run))
    with pytest.raises(DepartureError, match=f"step {EARLY_STEP}: node . did not wait for this"):
        list_later_samples(replace(old.run, allows_early_samples=False))


def test_another_batch_for_the_present_sample_is_not_early() -> None:
    run = Run(Config(2, 0, HARDENED, 1), "rounds", 0, (0, 1), ({0: 0, 1: 0},), ())
    execution = Execution(run)
    for node in run.honest:
        execution.perform(Delivery(node, Sample(0, 0)))
    execution.advance_to(1)
    assert execution.why_impossible(Delivery(0, Sample(0, Batch(7, (0,))), 1)) is None


def test_a_file_with_an_early_sample_replays(old: Trace) -> None:
    assert old.early_sample_step == EARLY_STEP
    assert len(poqi_traces.replay(old)) == old.steps


def test_an_old_pickle_with_an_early_sample_replays() -> None:
    trace = poqi_traces.read(OLD_SPLIT)
    del vars(trace.run)["allows_early_samples"]
    assert len(poqi_traces.replay(pickle.loads(pickle.dumps(trace)))) == trace.steps


@pytest.mark.slow
@pytest.mark.parametrize("file", [OLD_SPLIT, NEW_SPLIT], ids=["early", "due"])
@pytest.mark.parametrize("allows", [False, True])
def test_a_recorded_run_has_the_rule_of_its_file(file: Path, allows: bool) -> None:
    run = poqi_traces.read(file).run
    assert run.allows_early_samples == (file == OLD_SPLIT)
    assert poqi_traces.record(replace(run, allows_early_samples=allows), "agreement").run == run


def test_no_sample_is_early_without_rounds(old: Trace) -> None:
    deliveries = tuple(one._replace(round=0) for one in old.run.deliveries)
    run = replace(old.run, network="asynchronous", deliveries=deliveries)
    assert poqi_traces.record(run, "agreement").early_sample_step is None


@pytest.mark.slow
@pytest.mark.parametrize("file", [OLD_SPLIT, NEW_SPLIT], ids=["early", "due"])
def test_a_shrunk_run_keeps_its_rule(file: Path) -> None:
    shrunk = poqi_traces.shrink(poqi_traces.read(file))
    assert all(list_later_samples(shrunk.run)) == (file == NEW_SPLIT)


@pytest.mark.parametrize("file", [OLD_SPLIT, NEW_SPLIT], ids=["early", "due"])
@pytest.mark.slow
def test_the_explorer_offers_an_early_sample_only_after_a_file_with_one(old, file: Path) -> None:
    run = scenario_of_trace(poqi_traces.read(file)).before_steps.fork()
    *before, early = old.run.deliveries[:EARLY_STEP]
    assert all(map(run.take, before))
    assert (early in run.next_steps()) == (file == OLD_SPLIT)


def test_other_rules_keep_the_early_sample(old: Trace) -> None:
    steps = poqi_traces.replay(old, readings={"timeout": "vote"})
    assert tuple(step.delivery for step in steps) == old.run.deliveries


@pytest.mark.parametrize(
    ("words", "status"), [([], 0), (["--reading", "name_sample=yes"], 1), ([str(NEW_SPLIT)], 0)]
)
@pytest.mark.slow
def test_the_replay_has_one_note(words: list[str], status: int, capsys) -> None:
    assert main(["trace", "replay", str(OLD_SPLIT), *words]) == status
    said = " ".join(capsys.readouterr().out.split())
    assert said.count(NOTE) == 1
    assert f"a sample comes early in step {EARLY_STEP} " in said


@pytest.mark.slow
def test_json_names_the_step_only_if_there_is_one(capsys) -> None:
    main(["trace", "replay", str(OLD_SPLIT), str(NEW_SPLIT), "--json"])
    early, due = map(json.loads, capsys.readouterr().out.splitlines())
    assert early["early_sample_step"] == EARLY_STEP
    assert "early_sample_step" not in due


@pytest.mark.slow
def test_a_run_with_an_early_sample_is_written_and_read_again(old: Trace, tmp_path: Path) -> None:
    (copy := tmp_path / "copy.itf.json").write_text(poqi_traces.write(old), encoding="utf-8")
    assert poqi_traces.read(copy) == old
