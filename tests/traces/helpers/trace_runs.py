"""Runs for the tests of traces: some written by hand, others found at random by the checker."""

from dataclasses import replace
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import poqi_traces
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.simulation import simulate
from poqi_checker.question import Question
from poqi_checker.random_runs import Series
from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Prepare,
    PrePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.messages.prediction import Softmax
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, LITERAL, PAPER, Readings
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run

NOTHING = Fraction(0)


class Found(NamedTuple):
    """A run that violates the property ``name``."""

    name: str
    profile: str
    run: Run

    def trace(self) -> poqi_traces.Trace:
        """Return the run as a trace that does not name the installed version of PoQI."""
        trace = poqi_traces.record(self.run, self.name, profile=self.profile)
        return replace(trace, origin=trace.origin._replace(version=""))


def forged_final() -> Run:
    """Return a run in which node 2 decides C, which nobody predicted.

    With the reading ``check_final=no``, nodes accept whatever final label the faulty primary puts
    in its prepare.  The violation does not depend on step 10, in which node 3 classifies the
    sample.
    """
    config = Config(4, 1, replace(PAPER, check_final="no"), samples=1)
    propose, prepare = PrePrepare(0, 0, 0, NOTHING), Prepare(0, 0, 2, 0, NOTHING)
    deliveries = (
        Delivery(1, Sample(0, 0)),
        Delivery(2, Sample(0, 0)),
        Delivery(1, Received(0, propose)),
        Delivery(2, Received(0, propose)),
        Delivery(1, Received(0, prepare)),
        Delivery(2, Received(0, prepare)),
        Delivery(2, Received(1, prepare)),
        Delivery(1, Received(2, prepare)),
        Delivery(2, Received(1, Commit(1, 0, 2, 0, Fraction(1)))),
        Delivery(3, Sample(0, 1)),
        Delivery(2, Received(0, Commit(0, 0, 2, 0, NOTHING))),
    )
    return Run(config, "asynchronous", 0, (1, 2, 3), ({1: 0, 2: 0, 3: 1},), deliveries)


def two_words() -> Run:
    """Return a run in which the faulty node 0 tells node 1 to decide A, and node 2 to decide B.

    Node 0 is the primary, and nodes obey the primary in the profile ``literal``.
    """
    deliveries = (
        Delivery(1, Received(0, Decision(0, 0, 0))),
        Delivery(2, Received(0, Decision(0, 1, 0))),
    )
    return Run(
        Config(4, 1, LITERAL, samples=1),
        "asynchronous",
        0,
        (1, 2, 3),
        ({1: 0, 2: 0, 3: 0},),
        deliveries,
    )


def dead_zone() -> Run:
    """Return a run of seven honest nodes, four of which predict A and three B.

    Too few nodes disagree with the primary to reject it, and too few agree to decide its label.  So
    the run is stuck.
    """
    labels = (0, 0, 0, 0, 1, 1, 1)
    run = Run(
        Config(7, 2, samples=1),
        "asynchronous",
        0,
        tuple(range(7)),
        (dict(enumerate(labels)),),
        (),
    )
    execution = Execution(run)
    deliveries: list[Delivery] = []
    while (delivery := next(execution.honest_steps(), None)) is not None:
        execution.perform(delivery)
        deliveries.append(delivery)
    return replace(run, deliveries=tuple(deliveries))


def softmax_run() -> Run:
    """Return a run whose messages carry softmax vectors instead of labels.

    The faulty node 0 tells node 1 to decide A, and node 2 to decide B.
    """
    run = two_words()
    vectors = (Softmax(0, (0.7, 0.1 + 0.2, 1e-300)), Softmax(0, (1 / 3, 1 / 3, 1 / 3)))
    prepare = Prepare(0, 0, vectors[1], 0, Fraction(1, 8))
    deliveries = (
        Delivery(1, Sample(0, vectors[0])),
        Delivery(2, Sample(0, vectors[1])),
        Delivery(1, Received(0, PrePrepare(0, 0, 0, NOTHING))),
        Delivery(1, Received(0, prepare)),
        *run.deliveries,
    )
    return replace(run, deliveries=deliveries)


def evidence(labels: str) -> Evidence:
    """Convert text such as ``A-BB`` to signed predictions; ``-`` stands for a node without one."""
    return tuple(
        SignedPrediction(node, 0, ord(label) - ord("A"))
        for node, label in enumerate(labels)
        if label != "-"
    )


def one_supporter(shown: str = "DAB-") -> Run:
    """Return a run in which node 1 decides D, which only the faulty node 0 predicts.

    Args:
        shown: the decided evidence, with a letter for each node.
    """
    readings = replace(HARDENED, support=1, outcome="vote")  # One vote is enough for a label.
    said = evidence(shown)
    prepares = [EvidencePrepare(node, 0, 0, said) for node in range(3)]
    commits = [EvidenceCommit(node, 0, 0, said) for node in range(3)]
    deliveries = (
        Delivery(1, Sample(0, 0)),
        Delivery(2, Sample(0, 1)),
        Delivery(3, Sample(0, 2)),  # Needed only if the evidence has a letter for node 3.
        *(Delivery(node, Received(0, Proposal(0, 0, 0, said, None))) for node in (1, 2)),
        *(Delivery(1, Received(node, prepares[node])) for node in (0, 2)),
        *(Delivery(2, Received(node, prepares[node])) for node in (0, 1)),
        *(Delivery(1, Received(node, commits[node])) for node in (0, 2)),
    )
    predicted = ({1: 0, 2: 1, 3: 2},)
    config = Config(4, 1, readings, samples=1, keep_early=False, proofs=0)
    return Run(config, "asynchronous", 0, (1, 2, 3), predicted, deliveries, views=4, ballots=1)


def no_lock() -> Run:
    """Return a run in which node 0 decides A in ballot 0, and node 2 decides B in ballot 1.

    With the reading ``lock=none``, the leader of ballot 1 can ignore what was decided in ballot 0.
    This leader is the faulty node 1, which has also helped with the quorum in ballot 0.
    """
    readings = replace(HARDENED, lock="none")
    first, second = evidence("A-AB"), evidence("AB-B")

    def prepare(sender: int, ballot: int, said: Evidence) -> Received:
        return Received(sender, EvidencePrepare(sender, 0, ballot, said))

    def commit(sender: int, ballot: int, said: Evidence) -> Received:
        return Received(sender, EvidenceCommit(sender, 0, ballot, said))

    labels = {0: 0, 2: 0, 3: 1}
    deliveries = (
        *(Delivery(node, Sample(0, label)) for node, label in labels.items()),
        *(Delivery(0, Received(node, SignedPrediction(node, 0, labels[node]))) for node in (2, 3)),
        Delivery(0, BallotCollectionClosed(0, 0)),
        Delivery(2, Received(0, Proposal(0, 0, 0, first, None))),
        *(Delivery(0, prepare(sender, 0, first)) for sender in (2, 1)),
        *(Delivery(2, prepare(sender, 0, first)) for sender in (0, 1)),
        *(Delivery(0, commit(sender, 0, first)) for sender in (2, 1)),
        *(Delivery(node, BallotTimeOut(0, 0)) for node in (2, 3)),
        *(Delivery(node, Received(1, Proposal(1, 0, 1, second, None))) for node in (2, 3)),
        *(Delivery(2, prepare(sender, 1, second)) for sender in (3, 1)),
        *(Delivery(3, prepare(sender, 1, second)) for sender in (2, 1)),
        *(Delivery(2, commit(sender, 1, second)) for sender in (3, 1)),
    )
    config = Config(4, 1, readings, samples=1, keep_early=False, proofs=0)
    return Run(config, "asynchronous", 0, (0, 2, 3), (labels,), deliveries, views=4, ballots=2)


@cache
def by_name() -> dict[str, Found]:
    """Return the handwritten runs by name, such as ``dead zone``."""
    return {
        "forged final": Found("decided-validity", "paper", forged_final()),
        "two words": Found("agreement", "literal", two_words()),
        "two words with vectors": Found("agreement", "literal", softmax_run()),
        "dead zone": Found("termination", "paper", dead_zone()),
        "one supporter": Found("decided-validity", "hardened", one_supporter()),
        "no lock": Found("agreement", "hardened", no_lock()),
    }


@cache
def at_random() -> dict[str, Found]:
    """Return random runs that violate a property, by the name of the violated property."""
    lax = replace(PAPER, check_final="no")
    return {
        name: Found(name, profile, violating(name, readings, patterns, network))
        for name, profile, readings, patterns, network in (
            ("integrity", "literal", LITERAL, "?AAB", "asynchronous"),
            ("unanimity", "paper", lax, "?AAA", "asynchronous"),
            ("total-order-strict", "literal", LITERAL, "?AAB,?ABA", "asynchronous"),
            ("reward-consistency", "literal", LITERAL, "?AAB,?ABA", "asynchronous"),
            ("total-order", "literal", LITERAL, "?AAB,?ABA", "rounds"),
            ("view-consistency", "literal", LITERAL, "?AAB", "rounds"),
            ("termination", "paper", PAPER, "ABCA", "rounds"),
        )
    }


def question(readings: Readings, patterns: str, network: str, *properties: str) -> Question:
    """Return a question with f = 1 for a search through random runs."""
    predictions = parse_patterns(patterns)
    return Question(
        len(predictions[0]),
        1,
        readings,
        network=network,
        predictions=predictions,
        samples=len(predictions),
        properties=tuple(map(property_named, properties)),
        drawn=True,
    )


def violating(name: str, readings: Readings, patterns: str, network: str) -> Run:
    """Return the first random run that violates the property ``name``, cut at the violation."""
    asked = question(readings, patterns, network, name)
    for first in range(0, 500, 10):
        (result,) = simulate(asked, Series(seed=1, first=first, runs=10)).results
        if result.run is not None:
            return result.run
    raise AssertionError(f"no run violates {name}")
