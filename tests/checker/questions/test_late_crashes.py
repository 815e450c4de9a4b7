"""Random runs with crashes reach late samples, and say so if they do not."""

import json
import shlex
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.simulation import (
    cut_at_violation,
    late_run,
    random_run,
    simulate,
)
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.question import Question, properties_named
from poqi_checker.random_runs import Series
from poqi_core.history import Facet
from poqi_core.messages.events import Crash
from poqi_core.properties import Property, Violation
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH
from tests.soaking import in_soak, seed_range

AGREEMENT = properties_named(["agreement"])
EIGHT = Question(4, 1, network="rounds", fault=CRASH, samples=8, properties=AGREEMENT, drawn=True)
OPTIONS = "-n 4 -f 1 --samples 8 --fault crash --property agreement"


def simulated(options: str, capsys) -> dict:
    main(["simulate", *shlex.split(options), "--seed", "1", "--workers", "1", "--json"])
    return json.loads(capsys.readouterr().out)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "faults", "profile"),
    [
        (4, 1, "paper"),
        (4, 1, "hardened"),
        *in_soak((3, 1, "paper"), (5, 1, "paper"), (7, 2, "paper"), (4, 1, "synchronous")),
    ],
)
def test_a_late_run_decides_all_samples_before_its_onset(nodes, faults, profile) -> None:
    question = replace(EIGHT, nodes=nodes, faults=faults, readings=PROFILES[profile], samples=5)
    crashes = 0
    for seed in seed_range(ci=6, soak=200):
        drawn = late_run(question, seed, 0)
        rows = enumerate(drawn.run.predicted)
        onset = max(sample for sample, row in rows if len({*row.values()}) > 1)
        assert 0 < onset <= drawn.decided, seed
        for step in poqi_traces.replay(poqi_traces.record(drawn.run, None)):
            if isinstance(step.delivery.event, Crash):
                assert step.before.sample >= onset, seed
                crashes += 1
    assert crashes


@pytest.mark.slow
def test_late_runs_displace_no_run() -> None:
    question = replace(EIGHT, samples=3, properties=properties_named(["termination"]))
    runs = [draw(question, 1, number) for number in range(5) for draw in (random_run, late_run)]
    found = simulate(question, Series(seed=1, runs=5))
    assert (found.runs, found.late_runs) == (5, 5)
    assert found.steps == sum(len(drawn.run.deliveries) for drawn in runs)
    assert found.results[0].violated == sum(bool(drawn.violated) for drawn in runs) > 5


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "change", [{"samples": 1}, {"samples": 2}, {"fault": BYZANTINE}, {"byzantine": ()}]
)
def test_late_runs_need_a_crash_and_three_samples(change: dict) -> None:
    question = replace(replace(EIGHT, samples=3), **change)
    found = simulate(question, Series(seed=1, runs=1))
    assert (found.late_runs, found.steps) == (0, len(random_run(question, 1, 0).run.deliveries))


@pytest.mark.slow
def test_a_check_adds_late_runs_to_its_own() -> None:
    def decides_late(records, predicted) -> Violation | None:
        is_late = any(len(record.history) > 5 for record in records.values())
        return Violation("a node has decided six samples", ()) if is_late else None

    entry = Property("late", "no node decides six samples", Facet.HISTORY, decides_late)
    runs = RandomRuns(replace(EIGHT, properties=(entry,)), [entry])
    runs.play(8, lambda: False)
    assert (runs.runs, list(runs.violations)) == (8, ["late"])


@pytest.mark.slow
def test_late_runs_of_given_predictions_find_that_one_crash_breaks_agreement() -> None:
    predictions = parse_patterns("?AAA,?BAA,?AAA,?AAA,?AAB,?AAA")
    question = replace(EIGHT, samples=6, predictions=predictions)
    drawn = next(one for number in range(200) if (one := late_run(question, 0, number)).violated)
    trace = poqi_traces.record(cut_at_violation(question, drawn.run, *AGREEMENT), "agreement")
    assert "for sample 4" in trace.violation.conjunct


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("predictions", "is_noted"),
    [
        ("AABB", False),
        ("AAAA,AABB,AAAA", False),
        ("AAAA,AABB,AAAA,AAAA", True),
        ("AAAA,AAAA,AABB,AAAA", False),
    ],
)
def test_a_note_tells_of_runs_that_end_in_the_first_half(predictions: str, is_noted: bool) -> None:
    # Among five nodes, this quorum is four.  Three votes for A neither reach it nor get rejected.
    rows = ",".join(f"A{row}" for row in predictions.split(","))
    options = {"network": "rounds", "readings": ["quorum=intersecting"], "predictions": rows}
    result = poqi.simulate(5, 1, properties=["agreement"], runs=1, seed=0, workers=1, **options)
    assert ("hardly tried" in " ".join(str(result).split())) == bool(result.notes) == is_noted


@pytest.mark.slow
def test_late_runs_reach_the_second_half_and_silent_nodes_do_not(capsys) -> None:
    crashes = simulated(f"{OPTIONS} --runs 10", capsys)
    assert (crashes["runs"], crashes["late_runs"], crashes["notes"]) == (10, 10, [])
    silent = OPTIONS.replace("crash", "silence")
    (note,) = simulated(f"{silent} --network asynchronous --runs 10", capsys)["notes"]
    assert note.endswith("of their 8 samples, so the later samples were hardly tried")


@pytest.mark.slow
def test_a_check_of_too_many_cases_prints_the_simulation_that_goes_on(capsys, monkeypatch) -> None:
    monkeypatch.setattr(Effort, "usual_runs", 1)
    options = f"{OPTIONS} --network rounds --reading name_sample=yes"
    assert main(["check", *options.split(), "--workers", "1"]) == 2
    program, command, *words = shlex.split(capsys.readouterr().err.splitlines()[-1])
    assert (program, command, sorted(words)) == ("poqi", "simulate", sorted(options.split()))
    assert simulated(f"{shlex.join(words)} --runs 1", capsys)["late_runs"] == 1
