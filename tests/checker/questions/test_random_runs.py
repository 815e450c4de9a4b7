"""Random runs never contradict the exhaustive search, and cover every kind of fault."""

import json
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

import pytest

from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.adversary.simulation import random_run, simulate
from poqi_checker.question import Question
from poqi_checker.random_runs import Series
from poqi_checker.verdict import Verdict
from poqi_core.messages.events import Crash, Received
from poqi_core.messages.message_types import BallotChange, Relay
from poqi_core.properties import PROPERTIES
from poqi_core.readings import HARDENED, PAPER, PROFILES
from poqi_core.runs.faults_and_networks import (
    BYZANTINE,
    CRASH,
    FAULTS,
    NETWORKS,
)
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run
from tests.checker.helpers.random_questions import (
    questions_about_faults,
    questions_in_small_rounds,
    random_question,
)
from tests.soaking import in_soak, scaled

Capture = pytest.CaptureFixture[str]


def without_signers(received: Received) -> str:
    return re.sub(r"signers=\d+", "", repr(received))


def passes_on_honest_part(message: object, evidence: int | None) -> bool:
    """Return whether the search may omit this honest prediction, or this lock beyond its bound."""
    if isinstance(message, Relay):
        return message.prediction.node != 1
    return isinstance(message, BallotChange) and message.lock is not None and evidence is not None


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize(
    ("profile", "network"),
    [
        ("literal", "asynchronous"),
        ("literal", "rounds"),
        ("hardened", "asynchronous"),
        ("hardened", "rounds"),
        ("synchronous", "rounds"),
    ],
)
@pytest.mark.parametrize("evidence", [2, *in_soak(None)])
def test_random_byzantine_messages_are_among_those_of_the_checker(
    profile: str, network: str, evidence: int | None
) -> None:
    """The checker names the fewest signers of a certificate, and random runs may name more."""
    question = Question(
        4,
        1,
        PROFILES[profile],
        network=network,
        predictions=parse_patterns("A?BB"),
        adversary_evidence=evidence,
    )
    (instance,) = question.instances()
    allowed = {without_signers(received) for received, _ in byzantine_messages(instance)}
    sent = {
        without_signers(delivery.event)
        for number in range(scaled(ci=10, soak=40))
        for delivery in random_run(question, 1, number).run.deliveries
        if isinstance(delivery.event, Received) and delivery.event.sender == 1
        if not passes_on_honest_part(delivery.event.message, evidence)
    }
    assert sent <= allowed
    assert len(sent) > (1 if profile == "synchronous" else 2)


def small_questions() -> Iterator[Question]:
    """Yield small random questions, cycling through different networks and kinds of faults."""
    asynchronous = (random_question(Random(seed), most_nodes=3) for seed in range(900, 2_000))
    sources = (
        asynchronous,
        questions_in_small_rounds(700),
        questions_about_faults(400),
        questions_about_faults(400, lossy=True),
    )
    while True:
        for source in sources:
            yield next(source)


@pytest.mark.slow  # Plays many random runs.
def test_random_runs_never_contradict_the_exhaustive_search() -> None:
    """If a random run violates a property, the exhaustive search finds a run at most as long."""
    asked = compared = violated = 0
    for question in islice(small_questions(), scaled(ci=8, soak=24)):
        asked += 1
        exhausted = answer(question, Limits(states=3_000, seconds=20))
        # Unless the ballots are stated, random runs go beyond those of the search.
        ballots = next(iter(question.instances())).ballots
        drawn = simulate(replace(question, drawn=True, ballots=ballots), Series(seed=1, runs=25))
        for whole, some in zip(exhausted.results, drawn.results, strict=True):
            if whole.verdict is Verdict.UNDETERMINED:
                continue
            compared += 1
            assert whole.vacuous or some.vacuous < 25
            if some.run is not None:
                violated += 1
                assert whole.verdict is Verdict.VIOLATED, (question, whole.name)
                assert whole.steps is not None
                assert len(some.run.deliveries) >= whole.steps
    assert compared > 3 * asked
    assert violated > asked // 2


def occurring(run: Run) -> set[str]:
    """Return the kinds of faults that occur in a run."""
    execution, occurs = Execution(run), set()
    for delivery in run.deliveries:
        execution.perform(delivery)
        if isinstance(delivery.event, Crash):
            occurs.add("crash")
        if isinstance(delivery.event, Received) and delivery.event.sender not in run.running:
            occurs.add("Byzantine message")
    if execution.rounds is not None and execution.rounds.losses < run.losses:
        occurs.add("loss")
    return occurs


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize("network", NETWORKS)
def test_everything_that_a_fault_and_a_network_can_do_occurs(network: str) -> None:
    asked = 0
    losses = 2 if network == "lossy" else 0
    readings = HARDENED if network == "partially-synchronous" else replace(PAPER, timeout="vote")
    for fault in FAULTS.values():
        try:
            question = Question(
                4, 1, readings, network=network, fault=fault, losses=losses, drawn=True, samples=1
            )
        except QuestionError:
            continue
        runs = [random_run(question, 1, number) for number in range(24)]
        expected = {"crash": {"crash"}, "byzantine": {"Byzantine message"}}.get(fault.name, set())
        occurs = set[str]().union(*(occurring(drawn.run) for drawn in runs))
        assert occurs == expected | ({"loss"} if losses else set()), fault
        assert sum(drawn.decided for drawn in runs) > 0
        asked += 1
    assert asked >= 3


def simulated(capsys: Capture, options: str, workers: int = 1) -> dict[str, Any]:
    """Return the JSON report of ``poqi simulate``, without its duration."""
    main(["simulate", *options.split(), "--workers", str(workers), "--json"])
    report = json.loads(capsys.readouterr().out)
    del report["seconds"]
    return report


@pytest.mark.slow  # Plays many random runs.
def test_five_nodes_are_split_by_a_random_run(capsys: Capture) -> None:
    options = (
        "-n 5 -f 1 --network asynchronous --property agreement --predictions ?AABB "
        "--seed 1 --runs 100"
    )
    (result,) = simulated(capsys, options)["results"]
    assert result["verdict"] == "violated"
    assert result["steps"] >= 20


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize(
    ("profile", "network"),
    [("hardened", "asynchronous"), ("hardened", "rounds"), ("synchronous", "rounds")],
)
def test_the_repairs_keep_what_they_promise_in_random_runs(
    profile: str, network: str, capsys: Capture
) -> None:
    asked = tuple(entry for entry in PROPERTIES if network == "rounds" or not entry.when_stuck)
    for fault in (BYZANTINE, CRASH) if network == "rounds" else (BYZANTINE,):
        names = [entry.name for entry in asked if fault.forges or entry.of_signed is None]
        options = f"-n 4 -f 1 --profile {profile} --network {network} --fault {fault.name}"
        options += "".join(f" --property {name}" for name in names)
        report = simulated(capsys, f"{options} --samples 2 --seed 2 --runs 30")
        violating = {result["property"]: result["violating_runs"] for result in report["results"]}
        assert violating == dict.fromkeys(names, 0)
        assert report["decided_samples"] > 10


@pytest.mark.slow
def test_a_partition_delays_messages_if_it_ends_and_loses_them_if_not(capsys: Capture) -> None:
    options = "-n 4 -f 1 --network lossy --fault none --property termination --predictions AAAA"
    for partition, verdict in (("0,1/2,3", "violated"), ("0,1/2,3@rounds=40-50", "undetermined")):
        report = simulated(capsys, f"{options} --partition {partition} --seed 1 --runs 10")
        assert report["verdict"] == verdict


@pytest.mark.slow  # Plays many random runs.
def test_the_report_does_not_depend_on_the_number_of_workers(
    capsys: Capture, tmp_path: Path
) -> None:
    trace = tmp_path / "out.itf.json"
    options = (
        "-n 4 -f 1 --network asynchronous --profile literal --samples 2 --seed 7 "
        "--first-run 11 --runs 40"
    )
    alone, *together = (
        (simulated(capsys, f"{options} --trace {trace}", workers), trace.read_bytes())
        for workers in (1, 2, 3)
    )
    assert together == [alone, alone]
    assert alone[0]["runs"] == 40


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize("network", ["lossy"])
def test_a_hundred_nodes(network: str) -> None:
    losses = 50 if network == "lossy" else 0
    question = Question(100, 33, network=network, losses=losses, drawn=True, samples=1)
    drawn = [random_run(question, 1, number).run for number in range(3, 5)]
    assert {len(run.honest) for run in drawn} == {67}
    assert max(len(run.deliveries) for run in drawn) > 1_000


def test_a_run_stops_at_its_deadline(capsys: Capture) -> None:
    report = simulated(
        capsys,
        "-n 100 -f 33 --network asynchronous --samples 50 --seed 1 --first-run 1 "
        "--max-seconds 0.02",
    )
    assert report["runs"] == 0
    assert report["verdict"] == "undetermined"
