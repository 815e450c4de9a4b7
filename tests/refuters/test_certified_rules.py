"""Real runs of the protocols reach the evidence that a rule's certificate counts, and no other."""

import warnings
from functools import partial
from itertools import combinations, product
from random import Random

import numpy as np
import pytest

import poqi
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.question import Question
from poqi_core import Config
from poqi_core.messages.events import Received
from poqi_core.readings import profile_named
from poqi_core.runs.possible_events import Execution
from poqi_ensembles.experiments.enumeration import Enumeration, count_late_votes
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.simulation.attacks import Attack
from poqi_runner.simulation.evidence import EvidenceLog, read_signed_labels
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import Simulation
from tests.soaking import in_soak

CLASSES = 2


def is_certified_against(evidence, votes, config, liars):
    """Return whether a rule is certified that gives the true label unless it sees ``evidence``."""

    def rule(table):
        return (evidence == table.T).all(axis=1).astype(int)

    column = np.array(votes)[:, np.newaxis]
    outputs = LabelledScores(
        tuple(map(str, votes)), np.eye(CLASSES)[column], np.zeros(1, int), column
    )
    return (
        Enumeration(rule, outputs, len(liars), count_late_votes(config)).search(liars).certified[0]
    )


def list_agreed_evidence(config, votes, liars, runs):
    """Yield the evidence of honest nodes in the checker's runs, in which liars send anything."""
    rows = (tuple(None if node in liars else label for node, label in enumerate(votes)),)
    network = "rounds" if config.has_broadcast else "asynchronous"
    question = Question(
        config.nodes, config.faults, config.readings, network=network, predictions=rows, samples=1
    )
    for number in range(runs):
        run = run_of(question, question.instance(rows), (), Random(f"{rows} {number}")).run
        if run.config.keep_early:  # Nodes of a cluster may classify other inputs.
            continue
        execution = Execution(run)
        for delivery in run.deliveries:
            execution.perform(delivery)
        for record in execution.records.values():
            for _, evidence in record.evidence:
                signed = dict(read_signed_labels(evidence))
                labels = (signed.get(node, -1) for node in range(config.nodes))
                yield tuple(label if label < CLASSES else -1 for label in labels)


@pytest.mark.parametrize(
    ("profile", "nodes", "faults"),
    [
        ("hardened", 4, 1),
        ("synchronous", 3, 1),
        *in_soak(("hardened", 5, 1), ("hardened", 7, 2), ("synchronous", 5, 2)),
    ],
)
def test_no_run_agrees_on_evidence_that_the_certificate_overlooks(profile, nodes, faults, trials):
    config = Config(nodes, faults, profile_named(profile))
    reached = 0
    for random in trials(2):
        votes = random.integers(CLASSES, size=nodes).tolist()
        liars = tuple(sorted(random.choice(nodes, faults, replace=False).tolist()))
        for evidence in set(list_agreed_evidence(config, votes, liars, runs=12)):
            assert not is_certified_against(evidence, votes, config, liars), (votes, liars)
            reached += 1
    assert reached >= 3


class Delaying(SendingOrder):
    """Network in which the messages of some nodes arrive only after the sample."""

    def __init__(self, late):
        super().__init__()
        self.late = late

    def send(self, recipients, event):
        if not (isinstance(event, Received) and event.sender in self.late):
            super().send(recipients, event)

    def twin(self):
        return Delaying(self.late)


@pytest.mark.parametrize(
    ("nodes", "faults", "liars"), [(4, 1, ()), (4, 1, (1,)), *in_soak((7, 2, (3,)), (7, 2, (0, 5)))]
)
def test_hardened_can_agree_on_each_evidence_that_costs_a_certificate(nodes, faults, liars):
    config = Config(nodes, faults, profile_named("hardened"), keep_early=True)
    honest = [node for node in range(nodes) if node not in liars]
    votes = [1] * nodes
    for late, lie in product(combinations(honest, faults), (-1, 0)):
        signed = np.array([lie if node in liars else 1 for node in range(nodes)])
        vectors = np.where(signed[:, None, None] < 0, 0.5, np.eye(CLASSES)[signed, None])
        log = EvidenceLog()
        simulation = Simulation(config, vectors, Attack(liars), Delaying(late), log)
        simulation.run_plainly()
        signed[list(late)] = -1
        assert log.is_common
        assert (log.read_votes(0, simulation.signed).votes[:, 0] == signed).all()
        assert not is_certified_against(signed, votes, config, liars)
    signed[honest[: faults + 1]] = -1
    assert is_certified_against(signed, votes, config, liars), "no more than f votes are late"


def drop_unreliable(least, votes):
    """Take the majority of the voters who agree with the majority often enough."""

    def majority(votes):
        return (votes[..., np.newaxis] == np.arange(CLASSES)).sum(axis=0).argmax(axis=-1)

    shares = (votes == majority(votes)).sum(axis=1) / np.maximum((votes >= 0).sum(axis=1), 1)
    return majority(np.where(shares[:, np.newaxis] >= least, votes, -1))


def test_a_rule_that_learns_is_refused_or_right_on_each_certified_sample_alone(trials):
    for random in trials(8):
        truth = (random.random(2000) < 0.02).astype(int)
        error_rates = np.where(random.random(2000) < 0.02, 0.5, 0.001)
        votes = truth ^ (random.random((7, 2000)) < error_rates)
        rule = partial(drop_unreliable, random.uniform(0.58, 0.62))
        options = {"faulty_nodes": [6], "profile": "synchronous", "kind": "votes", "workers": 1}
        try:
            with warnings.catch_warnings(action="ignore"):
                certified = poqi.certify(votes, truth, rule=rule, **options).certified
        except ValueError as error:
            assert "does not decide each sample alone" in str(error)  # noqa: PT017 - Or certified.
            continue
        for *honest, _, label in np.unique(np.vstack([votes, truth])[:, certified], axis=1).T:
            for lie in range(-1, CLASSES):
                assert rule(np.array([[*honest, lie]]).T) == label, honest
