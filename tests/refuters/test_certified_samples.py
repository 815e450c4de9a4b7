"""The checker's adversarial runs, across samples, refute no certificate on a table of votes."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations, product
from random import Random
from typing import NamedTuple

import numpy as np
import pytest

import poqi
from poqi.certifying.certification import AttackScenario, certify_aggregations
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.question import Question
from poqi_core.history import Record
from poqi_core.readings import HARDENED, PAPER, Readings
from poqi_core.runs.possible_events import Execution
from poqi_ensembles.experiments.methods import BaselineMethod, Ensemble
from poqi_ensembles.kinds.outputs import LabelledScores
from tests.selection import as_slow
from tests.soaking import in_soak

SIZES = pytest.mark.parametrize(
    ("nodes", "faults"),
    [
        (4, 1),
        *as_slow((5, 1)),  # Plays many more runs.
        *in_soak((7, 2)),
    ],
)

CLASSES = 3


class Table(NamedTuple):
    """The votes of each model, of shape (models, samples), and the true labels."""

    votes: np.ndarray
    truth: np.ndarray
    faults: int

    def records(self, readings: Readings, liars: tuple[int, ...], runs: int) -> Iterator[Record]:
        """Yield what each honest node has done in some of the checker's random runs."""
        rows = tuple(
            tuple(None if node in liars else label for node, label in enumerate(row))
            for row in self.votes.T.tolist()
        )
        question = Question(
            len(self.votes),
            self.faults,
            readings,
            samples=len(rows),
            predictions=rows,
            network="asynchronous",
        )
        for number in range(runs):
            random = Random(f"{rows} {number}")
            run = run_of(question, question.instance(rows), (), random).run
            if not run.config.keep_early:  # Nodes of a cluster may classify other inputs.
                execution = Execution(run)
                for delivery in run.deliveries:
                    execution.perform(delivery)
                yield from execution.records.values()

    def spoiled(self, records: list[Record]) -> np.ndarray:
        """Return which samples have ended with a wrong label, with none, or as a conflict."""
        found = np.zeros(len(self.truth), dtype=bool)
        for record in records:
            wrong = [sample for sample, label in record.history if label != self.truth[sample]]
            found[[*wrong, *record.undecided, *record.conflicts]] = True
        return found

    def placements(self, random: np.random.Generator) -> list[tuple[int, ...]]:
        every = [*combinations(range(len(self.votes)), self.faults)]
        return [every[index] for index in random.permutation(len(every))[:3]]


def drawn(random: np.random.Generator, nodes: int, faults: int) -> Table:
    """Draw three samples, on most of which no model is wrong, or just f of them."""
    truth = random.permutation(CLASSES)
    votes = np.tile(truth, (nodes, 1))
    for sample, count in enumerate(random.permutation([0, faults, random.integers(nodes)])):
        wrong = random.choice(nodes, count, replace=False)
        votes[wrong, sample] = (truth[sample] + random.integers(1, CLASSES, count)) % CLASSES
    return Table(votes, truth, faults)


@pytest.mark.slow  # Computes certificates.
@SIZES
@pytest.mark.parametrize("row", ["certified", "certified_if_named"])
def test_no_run_of_the_published_protocol_spoils_a_certified_sample(
    row: str, nodes: int, faults: int, trials
) -> None:
    readings = PAPER if row == "certified" else replace(PAPER, name_sample="yes")
    seen = Counter[str]()
    for random in trials(5):
        table = drawn(random, nodes, faults)
        result = poqi.certify(table.votes.tolist(), table.truth, faults, profile="paper")
        certified = getattr(result, row)
        for liars in table.placements(random) if certified.any() or row == "certified" else ():
            spoiled = table.spoiled([*table.records(readings, liars, 4)])
            assert not (spoiled & certified).any(), (table, liars)
            seen.update(certified=certified.sum(), spoiled=spoiled.sum())
    assert seen["spoiled"] or nodes > 4, "the liars can do damage"
    assert seen["certified"] or nodes > 4


@SIZES
def test_no_run_of_hardened_refutes_certify_robustness_or_liars_withstood(
    nodes: int, faults: int, trials
) -> None:
    for random in trials(3):
        table = drawn(random, nodes, faults)
        votes = table.votes.tolist()
        certified = poqi.certify(votes, table.truth, faults).certified
        agreed, robust = poqi.agree(votes, faults=faults), poqi.robustness(votes, table.truth)
        guaranteed = {row.liars: row.guaranteed for row in robust.rows if row.guaranteed}
        for liars in table.placements(random):
            records = [*table.records(HARDENED, liars, 4)]
            spoiled = table.spoiled(records)
            assert not (spoiled & certified).any(), (table, liars)
            assert guaranteed.get(liars, 0) <= (~spoiled).mean(), (table, liars)
            for record in records:
                for sample, evidence in record.evidence:
                    same = sum(one.label == votes[one.node][sample] for one in evidence)
                    if 0 < nodes - same <= agreed.liars_withstood[sample]:
                        assert dict(record.history)[sample] == agreed.answers[sample], table


@SIZES
def test_no_lie_spoils_a_sample_that_a_baseline_certifies(nodes: int, faults: int, trials) -> None:
    """A baseline sends one round of messages and keeps no state, so all its runs can be listed."""
    for random in trials(10):
        votes, truth, _ = drawn(random, nodes, faults)
        outputs = LabelledScores(tuple("abcdefg"[:nodes]), np.eye(CLASSES)[votes], truth, votes)
        methods = certify_aggregations(AttackScenario(outputs, faults, faults, 1))
        weights = np.ones(nodes), (votes == truth).sum(axis=1)
        for method, own in zip(methods.values(), weights, strict=True):
            certified = method(faults).certified
            for liars, label in product(combinations(range(nodes), faults), range(CLASSES)):
                seen = outputs.vectors.copy()
                seen[[*liars]] = np.eye(CLASSES)[label]
                totals = np.tensordot(own, seen, 1)
                winners = totals == totals.max(axis=1, keepdims=True)
                assert (winners == np.eye(CLASSES)[truth])[certified].all()


@pytest.mark.parametrize("gaps", [0.2, 0.7])
def test_the_certified_average_is_the_one_that_runs_on_a_table_with_gaps(gaps, trials) -> None:
    """If most answers are missing, a model's weight is its accuracy on those that it gives."""
    for random in trials(3):
        truth = random.integers(CLASSES, size=100)
        is_right = random.random((8, 100)) < random.uniform(0.3, 0.9, (8, 1))
        votes = np.where(is_right, truth, random.integers(CLASSES, size=(8, 100)))
        votes[random.random(votes.shape) < gaps + random.uniform(-0.2, 0.2, (8, 1))] = -1
        vectors = np.where(votes[..., None] < 0, 1 / CLASSES, np.eye(CLASSES)[votes])
        outputs = LabelledScores(tuple("abcdefgh"), vectors, truth, votes, are_votes=True)
        certify = certify_aggregations(AttackScenario(outputs, 1, 1, 1))["weighted average"]
        average, ensemble = BaselineMethod("", "weighted_average"), Ensemble(outputs, 1)
        for liars, label in product([(), (0,), (7,)], range(CLASSES)):
            seen = vectors.copy()
            seen[[*liars]] = np.eye(CLASSES)[label]
            certified = certify(liars).certified
            assert certified.any()
            assert (average.decide(ensemble, seen) == truth)[certified].all()
