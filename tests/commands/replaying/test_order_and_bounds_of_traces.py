"""A trace knows its common order, and the check that its replay suggests asks the same question."""

import json
import pickle
import re
import shlex
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

import poqi_traces
from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi.options.question import read_question
from poqi.replaying.fate import find_fate
from poqi_checker.question import Question
from poqi_core import Config, Received, Sample
from poqi_core.messages.message_types import Decision
from poqi_core.readings import PROFILES, with_changes
from poqi_core.runs.faults_and_networks import FAULTS, parse_partition
from poqi_core.runs.run import Delivery, Run
from poqi_traces import Order, Trace
from poqi_traces.common_order import find_disorder
from tests.soaking import seed_range
from tests.traces.test_examples import FOLDER

OLD_SCOPE = "Scope: some runs of a network of lock-step rounds in a common order."
OLD_REMARK = "The shorter run may have lost the common order."
LOST = "The shorter run has lost the common order."
KEPT = "The run keeps the common order."


def record_lies(name: str, *lies: tuple[int, int], **options) -> Trace:
    """Return a run of ``literal`` in which node 0 announces ``(recipient, label)`` as decided."""
    steps = [Delivery(node, Sample(0, 0)) for node in (1, 2, 3)]
    steps += [Delivery(node, Received(0, Decision(0, label, 0))) for node, label in lies]
    config, predicted = Config(4, 1, PROFILES["literal"], 1), ({1: 0, 2: 0, 3: 0},)
    run = Run(config, "rounds", 0, (1, 2, 3), predicted, tuple(steps), views=4)
    return poqi_traces.record(run, name, profile="literal", **options)


def stored(trace: Trace, folder: Path) -> Path:
    (file := folder / "run.itf.json").write_text(poqi_traces.write(trace))
    return file


def read_header(file: Path) -> dict:
    return json.loads(file.read_text())["#meta"]["poqi"]


def test_the_field_decides_whatever_the_scope_says(tmp_path) -> None:
    trace = record_lies("unanimity", (1, 1), is_ordered=True)
    file = stored(trace, tmp_path)
    assert (read_header(file)["order"], read_header(file)["schema"]) == (["common"], 5)
    assert poqi_traces.read(file) == trace
    assert poqi_traces.read(file).order is Order.COMMON
    lost = replace(record_lies("unanimity", (1, 1), scope=OLD_SCOPE), recorded_order=Order.LOST)
    assert poqi_traces.read(stored(lost, tmp_path)).order is Order.LOST


@pytest.mark.parametrize(
    ("scope", "order"),
    [("", Order.ANY), (OLD_SCOPE, Order.COMMON), (f"{OLD_SCOPE} {OLD_REMARK}", Order.LOST)],
)
def test_older_files_and_pickles_tell_it_by_their_scope(scope, order, tmp_path) -> None:
    trace = record_lies("unanimity", (1, 1), scope=scope)
    file = stored(trace, tmp_path)
    assert "order" not in read_header(file)
    assert poqi_traces.read(file).order is order
    del vars(trace)["recorded_order"]
    assert pickle.loads(pickle.dumps(trace)).order is order


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "options", [{"is_ordered": True}, {"scope": f"{OLD_SCOPE} {OLD_REMARK}"}], ids=["new", "old"]
)
@pytest.mark.parametrize(
    ("name", "lies", "order", "words"),
    [
        ("unanimity", [(1, 1)], Order.COMMON, KEPT),
        ("integrity", [(1, 0), (2, 0), (3, 0), (1, 1)], Order.LOST, LOST),
    ],
)
def test_shrinking_says_whether_the_order_is_kept(
    name, lies, order, words, options, tmp_path, capsys
) -> None:
    file = stored(record_lies(name, *lies, **options), tmp_path)
    for _ in range(2):
        assert main(["trace", "shrink", str(file), "-o", str(file)]) == 0
        assert words in "".join(capsys.readouterr())
        short = poqi_traces.read(file)
        assert short.order is order
        assert (find_disorder(short.run) is None) == (order is Order.COMMON)
        assert short.origin.scope.count("lost") == (order is Order.LOST)


def test_shrinking_another_run_says_nothing_of_an_order(tmp_path, capsys) -> None:
    file = stored(record_lies("unanimity", (1, 1)), tmp_path)
    assert main(["trace", "shrink", str(file), "-o", str(file)]) == 0
    assert "common order" not in "".join(capsys.readouterr())
    assert poqi_traces.read(file).order is Order.ANY


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize(
    "command",
    [
        "check --property agreement --workers 1",
        "simulate --property agreement --seed 1 --runs 20 --workers 1",
    ],
)
@pytest.mark.parametrize("network", ["ordered", "rounds"])
def test_a_search_writes_the_field(command, network, tmp_path) -> None:
    file = tmp_path / "run.itf.json"
    question = f"-n 3 -f 1 --profile experiments --samples 2 --network {network} --trace {file}"
    assert main(shlex.split(f"{command} {question}")) == 1
    assert read_header(file).get("order") == (["common"] if network == "ordered" else None)
    assert poqi_traces.read(file).order is (Order.COMMON if network == "ordered" else Order.ANY)


def read_advice(trace: Trace, name: str | None, **rules) -> tuple[str, Question | None]:
    """Return the words before the suggested command, and the question that the command asks."""
    *_, advice = find_fate(trace, name, **rules).describe()
    words, _, command = advice.partition("\n")
    if not command:
        return words, None
    arguments = arguments_of("check", shlex.split(command)[2:])
    return words, read_question(arguments, "check").build_question()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rules", "network", "reason"),
    [
        ({"readings": {"own_vote": "returned"}}, "ordered", "to search them:"),
        ({"profile": "synchronous"}, "rounds", "--network ordered cannot check it"),
    ],
)
def test_the_replay_of_the_ordered_finding(rules, network, reason) -> None:
    words, asked = read_advice(poqi_traces.read(FOLDER / "common-order.itf.json"), None, **rules)
    assert asked.network == network
    assert reason in words


def draw_trace(random: Random) -> Trace:
    """Return a trace without steps, with a drawn protocol, network, faults and bounds."""
    profile = random.choice(
        ["paper", "paper", "experiments", "hardened", "hardened", "synchronous"]
    )
    readings = PROFILES[profile]
    if profile == "hardened" and random.random() < 0.5:
        readings = with_changes(readings, {"lock": "none"})
    networks = ["rounds", "ordered", "lossy"] + ["asynchronous"] * (profile != "synchronous")
    network = random.choice(networks)
    nodes, samples = random.choice([4, 5]), random.choice([1, 2])
    fault = FAULTS[random.choice(["byzantine", "byzantine", "silence", "crash", "none"])]
    faulty = random.sample(range(nodes), 0 if fault.name == "none" else random.choice([0, 1, 1, 2]))
    honest = tuple(node for node in range(nodes) if node not in faulty)
    is_lossy = network == "lossy"
    run = Run(
        Config(nodes, 1, readings, samples),
        "rounds" if network == "ordered" else network,
        0,
        honest,
        tuple({node: random.randrange(3) for node in honest} for _ in range(samples)),
        (),
        views=random.choice([1, 2, nodes]) if readings.agree_on == "label" else nodes,
        ballots=random.choice([1, 2, 3]) if profile == "hardened" else 2,
        fault=fault,
        losses=random.choice([1, 2]) if is_lossy else 0,
        partition=parse_partition("0/1,2,3@rounds=2") if is_lossy and nodes == 4 else None,
    )
    trace = poqi_traces.record(run, None, profile=profile, is_ordered=network == "ordered")
    is_shrunk = network == "ordered" and random.random() < 0.3
    return replace(trace, recorded_order=Order.LOST) if is_shrunk else trace


@pytest.mark.slow
def test_a_suggested_check_keeps_the_network_faults_and_bounds_or_says_why_not() -> None:
    reasons, kept = set(), set()
    for seed in seed_range(ci=75, soak=5_000):
        random = Random(seed)
        trace = draw_trace(random)
        run = trace.run
        profile = random.choice([None, None, "paper", "hardened"])
        words, asked = read_advice(
            trace, random.choice(["agreement", "termination"]), profile=profile
        )
        if asked is None:
            continue
        assert (asked.nodes, asked.faults) == (run.config.nodes, run.config.faults), seed
        assert (asked.fault, asked.faulty_count) == (run.fault, len(run.faulty)), seed
        assert asked.samples == len(run.predicted), seed
        assert asked.labels >= len({label for row in run.predicted for label in row.values()}), seed
        network = run.network if trace.order is Order.ANY else "ordered"
        is_same = (asked.network, asked.losses, asked.partition) == (
            network,
            run.losses,
            run.partition,
        )
        assert is_same != bool(re.search("(in rounds|under partial synchrony), as ", words)), seed
        if run.config.has_ballots:
            is_kept = run.ballots == (asked.ballots or 2)
        else:
            is_kept = run.views == asked.views_a_sample
        assert is_kept != ("without the trace's bound" in words), seed
        reasons |= set(re.findall(r", (?:as|which) (\S+ \S+)", words))
        kept |= {asked.network, *(name for name in ("views", "ballots") if getattr(asked, name))}
    assert reasons >= {"--network ordered", "the shrunk", "no check", "these rules", "would rule"}
    assert kept >= {"ordered", "rounds", "lossy", "asynchronous", "views", "ballots"}
