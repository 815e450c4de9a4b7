"""The bytes of a message follow from its fields, also from those that an edit adds."""

import weakref
from dataclasses import dataclass, make_dataclass
from enum import Enum
from fractions import Fraction
from typing import Literal, NamedTuple

import pytest

from poqi_core import HARDENED, PAPER, Config
from poqi_core.messages.message_types import (
    BallotChange,
    Commit,
    DecisionProof,
    Evidence,
    EvidencePrepare,
    PreparedCertificate,
    PrePrepare,
    Proposal,
    Relay,
    SignedPrediction,
)
from poqi_core.messages.prediction import Label, Prediction, Softmax
from poqi_core.messages.quoted_signatures import quoted
from poqi_runner.errors import DataError
from poqi_runner.simulation import message_size
from poqi_runner.simulation.costs import CostMeter
from poqi_runner.simulation.message_size import NUMBER, SCORE, SIGNATURE, MessageSizes

CLASSES = 10
VOTES = tuple(SignedPrediction(node, 0, node % 2) for node in range(3))
LOCK = PreparedCertificate(0, VOTES, 0b1101)


def size_of(message, readings=PAPER) -> int:
    return MessageSizes(Config(4, 1, readings), CLASSES).size_of(message)


def test_a_message_of_the_paper_has_scores_and_no_signature() -> None:
    assert size_of(PrePrepare(0, 1, 0, Fraction(1, 3))) == 4 * NUMBER
    assert size_of(PrePrepare(0, 1, 0, Fraction(1), sample=7)) == 5 * NUMBER
    for final in 1, Softmax(1, (0.1,) * CLASSES):
        assert size_of(Commit(0, 1, final, 0, Fraction(1))) == 4 * NUMBER + CLASSES * SCORE


@pytest.mark.parametrize(
    "message",
    [
        VOTES[0],
        Proposal(0, 0, 0, VOTES, None),
        Proposal(0, 0, 1, VOTES, LOCK),
        EvidencePrepare(1, 0, 0, VOTES),
        BallotChange(1, 0, 1, None),
        BallotChange(1, 0, 1, LOCK),
        DecisionProof(1, 0, 0, VOTES, 0b1111),
        Relay(0, VOTES[0], 0b1),
        Relay(2, VOTES[0], 0b1101),
    ],
)
def test_a_signed_message_has_the_signatures_that_the_core_verifies(message, monkeypatch) -> None:
    monkeypatch.setattr(message_size, "NUMBER", 0)
    own = not isinstance(message, Relay)  # A relay quotes its sender's.
    assert size_of(message, HARDENED) == SIGNATURE * (own + len([*quoted(message)]))


class Colour(Enum):
    RED = "a long name"


class Heard(NamedTuple):
    node: int
    scores: Prediction


@dataclass(frozen=True)
class Lock:
    view: int
    signers: int


@pytest.mark.parametrize(
    ("hint", "value", "size"),
    [
        (bool, False, NUMBER),
        (Label | None, None, 0),
        (Label | None, 3, NUMBER),
        (Literal["early", "late"], "early", NUMBER),
        (Colour, Colour.RED, NUMBER),
        (float, 0.5, SCORE),
        (str, "née", 4),
        (bytes, bytes(32), 32),
        (int, (1, 2), 2 * NUMBER),
        (tuple[Fraction, ...], (Fraction(1),) * 4, 4 * NUMBER),
        (frozenset[int], frozenset({1, 2}), 2 * NUMBER),
        (Prediction | None, 3, CLASSES * SCORE),
        (tuple[Prediction, ...] | None, (3, 3), 2 * CLASSES * SCORE),
        (tuple[tuple[int, Prediction], ...], ((3, 3), (1, 3)), 2 * (NUMBER + CLASSES * SCORE)),
        (dict[int, Prediction], {3: 3}, NUMBER + CLASSES * SCORE),
        (Heard, Heard(3, 3), NUMBER + CLASSES * SCORE),
        (Lock, Lock(0, 0b111), 2 * NUMBER + 3 * SIGNATURE),
        (Evidence, VOTES, 3 * (3 * NUMBER + SIGNATURE)),
    ],
)
def test_an_added_field_counts_by_its_type(hint, value, size: int) -> None:
    added = make_dataclass("Added", [("node", int), ("extra", hint)], frozen=True)
    assert size_of(added(0, value)) == NUMBER + size
    assert size_of(added(0, value), HARDENED) == NUMBER + size + SIGNATURE


def test_a_meter_keeps_no_message_of_an_earlier_sample() -> None:
    meter = CostMeter(Config(4, 1, PAPER), CLASSES)
    added = make_dataclass("Added", [("node", int), ("lock", Lock)])(0, Lock(0, 1))
    meter.begin_sample(4)
    meter.note_sent(added, 3)
    lock = weakref.ref(added.lock)
    del added
    meter.begin_sample(4)
    assert lock() is None
    assert meter.costs.bytes == [(0, 1), (3 * (3 * NUMBER + SIGNATURE), 1)]


def test_a_field_of_unknown_size_is_refused() -> None:
    added = make_dataclass("Added", [("node", int), ("extra", object)])
    with pytest.raises(DataError, match="complex"):
        size_of(added(0, 1j))
