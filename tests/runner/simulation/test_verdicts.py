"""The verdicts on a simulated run are those of the core's properties, on the core's own records."""

import random
from collections import defaultdict
from dataclasses import replace

import numpy as np
import pytest

import poqi
from poqi_core import EXPERIMENTS, HARDENED, LITERAL, PAPER, SYNCHRONOUS, Config, step
from poqi_core.history import EVERY_FACET, Entry, Record, extend_record
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.properties import property_named
from poqi_ensembles.report.verdicts import verdict_rows
from poqi_runner.simulation import plain
from poqi_runner.simulation.attacks import ATTACKS, NOBODY
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import NodeRun, SimulatedRun, Simulation
from poqi_runner.simulation.verdicts import RunVerdicts, judge_run
from tests.runner.helpers.made_up_outputs import vectors_of
from tests.soaking import seed_range

READINGS = {
    "paper": PAPER,
    "early conflicts": replace(PAPER, conflict_after=1, quorum="majority"),
    "literal": LITERAL,
    "experiments": EXPERIMENTS,
    "hardened": HARDENED,
    "synchronous": SYNCHRONOUS,
}


def of_sample(record: Record, sample: int) -> Record:
    """Return what a node holds about one sample, as if that were sample 0."""
    history = tuple(Entry(0, label) for number, label in record.history if number == sample)
    return Record(history, undecided=(0,) * record.undecided.count(sample))


def has_total_order(records: dict[int, Record], without=()) -> bool:
    rest = {
        node: record._replace(history=tuple(e for e in record.history if e.sample not in without))
        for node, record in records.items()
    }
    return property_named("total-order").violation(rest, ()) is None


def compare(verdicts: RunVerdicts, records: dict[int, Record], samples: int) -> None:
    assert has_total_order(records, without=verdicts.out_of_order + verdicts.left_behind)
    conflicts = {sample for record in records.values() for sample in record.conflicts}
    if verdicts.left_behind and not verdicts.decided_twice:
        assert {*verdicts.out_of_order} == {*verdicts.disagreements} - conflicts
    for name, verdict in verdicts.by_property.items():
        if name != "total-order" or not verdicts.left_behind:
            violation = property_named(name).violation(records, [{}] * samples)
            assert verdict == ("holds" if violation is None else "violated"), name
    for name in "agreement", "integrity", "termination":
        failed = verdicts.failed_samples[name]
        assert failed == tuple(
            sample
            for sample in range(samples)
            if property_named(name).violation(
                {node: of_sample(record, sample) for node, record in records.items()}, [{}]
            )
        ), name


@pytest.mark.slow
@pytest.mark.parametrize("name", READINGS)
def test_the_verdicts_on_drawn_runs(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    records: dict[int, Record] = defaultdict(Record)

    def recorded_step(config, state, event):
        after, outputs = step(config, state, event)
        records[after.node] = extend_record(records[after.node], outputs, after, EVERY_FACET)
        return after, outputs

    for seed in seed_range(ci=4, soak=200):
        draw = random.Random(f"{name} {seed}")
        nodes, samples = 4, draw.randint(4, 8)
        labels = [draw.choices(range(3), (4, 2, 1), k=samples) for _ in range(nodes)]
        faulty = tuple(sorted(draw.sample(range(nodes), draw.choice([0, 1, 1, 2]))))
        attack = ATTACKS[draw.choice([*ATTACKS])](faulty, seed) if faulty else NOBODY
        network = NETWORKS["rounds" if name == "synchronous" else draw.choice([*NETWORKS])](seed)
        config = Config(nodes, 1, READINGS[name], keep_early=True)
        simulation = Simulation(config, vectors_of(labels), attack, network)
        verdicts = judge_run(simulation.run())
        records.clear()
        with monkeypatch.context() as patch:
            patch.setattr(plain, "step", recorded_step)
            simulation.run_plainly()
        honest = {
            node: record._replace(history=tuple(e for e in record.history if e.sample < samples))
            for node, record in records.items()
            if node not in faulty
        }
        compare(verdicts, honest, samples)
        for sample in verdicts.open_conflicts:
            waiting = [one for one in honest.values() if of_sample(one, sample) == Record()]
            assert waiting
            assert all(sample in record.conflicts for record in waiting)
        for sample in verdicts.without_label:
            assert all(sample in record.undecided for record in honest.values())


@pytest.mark.slow
def test_the_verdicts_on_drawn_records() -> None:
    """Edited rules can leave any record, also one that the shipped rules never do."""
    seen = set()
    for seed in seed_range(ci=300, soak=10_000):
        draw, honest = random.Random(seed), []
        for node in range(draw.randint(1, 4)):
            order = [0, 1, 2] if draw.random() < 0.7 else draw.choices(range(3), k=3)
            decided = tuple(
                Decided(sample, int(draw.random() < 0.1), 0, DecisionRule.CONSENSUS)
                for sample in order
            )
            conflicts, undecided = (tuple(draw.sample(range(3), draw.random() < 0.2)) for _ in "ab")
            honest.append(NodeRun(node, 3, decided, (), conflicts, undecided))
        verdicts = judge_run(SimulatedRun(tuple(honest), (), {}, 0))
        compare(verdicts, {node.node: node.record for node in honest}, 3)
        seen |= verdicts.by_property.items()
    assert len(seen) == 8, "each property both holds and fails"


@pytest.mark.parametrize(
    ("readings", "labels", "expected"),
    [
        # Four of seven are too many to reject the primary, and too few for a quorum of five.
        (PAPER, [0, 0, 0, 0, 1, 1, 1], RunVerdicts(unfinished=(1,), deadlocks=(1,))),
        (PAPER, [0, 1, 2, 3, 4, 5, 6], RunVerdicts(unfinished=(1,), open_conflicts=(1,))),
        (HARDENED, [0, 1, 2, 3, 4, 5, 6], RunVerdicts(without_label=(1,))),
    ],
)
def test_why_the_last_sample_has_no_label(readings, labels, expected) -> None:
    vectors = np.eye(7)[[[0, label] for label in labels]]
    config = Config(7, 2, readings, keep_early=True)
    assert judge_run(Simulation(config, vectors, NOBODY, NETWORKS["rounds"]()).run()) == expected


def ended(node: int, decided: list[tuple[int, int]], undecided: tuple[int, ...] = ()) -> NodeRun:
    """Return a node that has two samples, and has decided these ``(sample, label)``."""
    decisions = tuple(Decided(*pair, 0, DecisionRule.CONSENSUS) for pair in decided)
    return NodeRun(node, 2, decisions, (), (), undecided)


@pytest.mark.parametrize(
    ("honest", "expected"),
    [
        pytest.param(
            (ended(0, [(0, 0), (1, 0), (2, 0)]), ended(1, [(0, 0), (1, 0)], (2,))),
            RunVerdicts(),
            id="liars make up a sample after the last",
        ),
        pytest.param(
            (ended(0, [(0, 0)], (1,)), ended(1, [(0, 0)])),
            RunVerdicts(unfinished=(1,)),
            id="only one node knows that there is no label",
        ),
    ],
)
def test_only_real_samples_that_all_nodes_finish_have_an_end(honest, expected) -> None:
    assert judge_run(SimulatedRun(honest, (), {}, 0)) == expected


@pytest.mark.parametrize(
    ("verdicts", "rows"),
    [
        (RunVerdicts(), {}),
        (
            RunVerdicts(out_of_order=(2,)),
            {"total-order": ("violated", "on 1 sample, first on sample 2")},
        ),
        (
            RunVerdicts(unfinished=(2,), left_behind=(2,)),
            {
                "agreement": ("not violated", "but only among the nodes that were not left behind"),
                "total-order": ("not violated", "(the simulation's gaps do not count)"),
                "termination": ("violated", "on 1 sample, first on sample 2"),
                "": ("", "1 sample left a node behind while others decided"),
            },
        ),
        (
            RunVerdicts(disagreements=(1, 2)),
            {
                "agreement": ("violated", "on 2 samples, first on sample 1"),
                "total-order": ("not violated", "(conflicts do not count)"),
            },
        ),
        (
            RunVerdicts(unfinished=(2,), deadlocks=(2,)),
            {
                "termination": ("violated", "on 1 sample, first on sample 2"),
                "": ("", "1 sample deadlocked"),
            },
        ),
        (
            RunVerdicts(without_label=(0, 1)),
            {"": ("", "2 samples ended without a label, as all nodes agreed")},
        ),
    ],
)
def test_each_property_has_a_row_and_only_what_happened_has_details(verdicts, rows) -> None:
    vote = poqi.agree({name: [*"aba"] for name in ("ann", "bob", "eve", "joe")})
    kept = dict.fromkeys(
        ["agreement", "integrity", "total-order", "termination"], ("not violated", "")
    )
    expected = [(name, *row) for name, row in (kept | rows).items()]
    assert [*verdict_rows(vote, verdicts)] == expected


def test_a_deadlock_of_the_published_protocol_has_its_cause() -> None:
    vote = poqi.agree({name: [*"aba"] for name in ("ann", "bob", "eve", "joe")}, profile="paper")
    *_, (_, _, details) = verdict_rows(vote, RunVerdicts(unfinished=(2,), deadlocks=(2,)))
    assert details == "1 sample deadlocked: no quorum, no view change"


@pytest.mark.parametrize(
    ("histories", "given_up", "out_of_order"),
    [
        pytest.param("0a 1a 2a | 1a 2a", (0,), (), id="a gap"),
        pytest.param("0a 2a | 1a 2a", (0, 1), (), id="a gap in each"),
        pytest.param("0a 1a 2a | 1a 2a", (), (0,), id="a gap that the rules have made"),
        pytest.param("0a 1a 2a | 1a 2b", (0,), (2,), id="different labels after a gap"),
        pytest.param("0a 1a | 0b 1a | 1a", (0,), (0,), id="different labels beside a gap"),
        pytest.param("0a 0a | 0a 1a", (1,), (0,), id="a second decision before a gap"),
        pytest.param("0a 1a | 0- 1a | 1a", (0,), (0,), id="no label beside a gap"),
        pytest.param("0a 1a 2a | 0b 1a 2b", (), (0, 2), id="two violations"),
    ],
)
def test_only_the_gaps_of_the_simulation_keep_total_order(histories, given_up, out_of_order):
    honest = []
    for node, history in enumerate(map(str.split, histories.split("|"))):
        decided = [(int(sample), ord(label)) for sample, label in history if label != "-"]
        undecided = tuple(int(sample) for sample, label in history if label == "-")
        honest.append(replace(ended(node, decided, undecided), samples=3))
    for nodes in honest, honest[::-1]:
        verdicts = judge_run(SimulatedRun(tuple(nodes), given_up, {}, 0))
        assert verdicts.out_of_order == out_of_order
        assert (verdicts.left_behind, verdicts.deadlocks) == (given_up, ())
