"""A lie is named only if the violation ends in each way of taking it away.

The tests decide which changed runs still violate the property.  They spell a run with a word for
each lie, which has its labels; a small letter is a label with scores.
"""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    NodePrediction,
    Prepare,
    PrePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.messages.prediction import Softmax
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.run import Delivery, Run
from poqi_traces.counterfactuals.lies import LieTests
from tests.core.helpers.core_runs import execute
from tests.traces.helpers.trace_runs import NOTHING

A, B, C = range(3)
SCORES = [Softmax(label, tuple(float(at == label) for at in range(3))) for label in range(3)]
OBEYING = replace(PAPER, decide="obey")


def spelt(message) -> str:
    if isinstance(message, Proposal):
        return "".join(map(spelt, message.evidence))
    labels = (getattr(message, name, None) for name in ("label", "prediction", "final"))
    return "".join(
        "abcd"[label.label] if isinstance(label, Softmax) else "ABCD"[label]
        for label in labels
        if label is not None
    )


def lies_in(messages, *violating: str, readings=OBEYING) -> LieTests:
    """Let node 0 send ``messages`` to nodes 1, 2, 3, 1, ..., which predict A, A and C."""
    answers = Delivery(1, Sample(0, SCORES[A])), Delivery(3, Sample(0, SCORES[C]))
    lies = [Delivery(1 + at % 3, Received(0, message)) for at, message in enumerate(messages)]
    config, predicted = Config(4, 1, readings, samples=2), ({1: A, 2: A, 3: C},)
    run = Run(config, "asynchronous", 0, (1, 2, 3), predicted, (*lies, *answers))

    def violates(deliveries) -> bool:
        *told, first, second = deliveries
        assert (first, second) == answers
        return " ".join(spelt(delivery.event.message) for delivery in told) in violating

    return LieTests(SimpleNamespace(run=run, violates=violates), list(execute(run)))


PROPOSALS = [
    *(PrePrepare(0, label, view, NOTHING) for label, view in ((A, 0), (B, 0), (B, 4))),
    Decision(0, B, 0),
]
OWN_LABELS = Prepare(0, A, A, 0, NOTHING), Commit(0, B, A, 0, NOTHING)
VECTORS = NodePrediction(0, SCORES[A], 1), NodePrediction(0, SCORES[B], 1)
SIGNED = SignedPrediction(0, 0, A), SignedPrediction(0, 0, B)
QUOTED = SIGNED[0], Proposal(0, 0, 0, SIGNED[1:], None)


@pytest.mark.parametrize(
    ("messages", "name", "repairs"),
    [
        (
            PROPOSALS,
            "double-proposal",
            ["B B B", "A B B", "A A B B", "A A A A", "C C C B", "D D B B"],
        ),
        (OWN_LABELS, "two-labels", ["AA AA"]),
        (VECTORS, "double-prediction", ["a a", "c c", "D D"]),
        (QUOTED, "double-prediction", ["A A", "B B"]),
    ],
)
def test_a_proved_lie_is_not_named_if_one_repair_leaves_the_violation(messages, name, repairs):
    readings = HARDENED if messages is QUOTED else OBEYING
    # Changing the final decision of a commit is no repair of its own label.
    lie = lies_in(messages, "AA BB", readings=readings).proved(0)
    assert (lie.misbehaviour.name, lie.steps) == (name, {0, 1})
    for repair in repairs:
        other = lies_in(messages, repair, readings=readings).proved(0)
        assert other is None or other.misbehaviour.name != name, repair


@pytest.mark.parametrize(
    ("violating", "claims"),
    [
        ([], [({0}, True), ({1}, True), ({2}, True)]),
        (["B B"], [({1}, True), ({2}, True)]),
        (["A B"], [({0}, True), ({1, 2}, True)]),
        (["A B", "A A A"], [({0}, True), ({1, 2}, False)]),
        (["A B", "A A A", "D D D"], [({0}, True), ({1, 2}, False)]),
        (["A B", "A A A", "C C C"], [({0}, False), ({1, 2}, False)]),
    ],
)
def test_a_claim_is_needed_with_or_without_its_label(violating, claims) -> None:
    found = lies_in([Decision(0, label, 0) for label in (A, B, B)], *violating).claims(0)
    assert [(lie.steps, lie.needs_label) for lie in found] == claims


@pytest.mark.parametrize(("violating", "named"), [("AA", "AA"), ("CC", "AC")])
def test_a_false_final_decision_is_named_only_if_it_is_needed(violating, named) -> None:
    (lie,) = lies_in([Prepare(0, A, C, 0, NOTHING)], violating).claims(0)
    assert spelt(*lie.messages) == named
