"""The kinds of steps, each of which is one formula for z3 and one entry of the cache."""

from collections.abc import Iterator
from functools import reduce
from operator import or_ as union
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.ballots import ACTIONS
from poqi_checker.symbolic.read_sets import ReadSet
from poqi_common.type_hints import list_alternatives
from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    Event,
    NextSample,
    Received,
    Sample,
)
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    Message,
    Relay,
    SignedPrediction,
)


class StepKind(NamedTuple):
    """All steps on one type of event.

    Attributes:
        config: N, f and the readings.  With ``keep_early``, a node may have any buffer, or none.
        agrees: that of :class:`.Signatures`.
        event_type: the type of the event or, for ``Received``, of its message.
        is_retry: True if the message comes from the buffer.
    """

    config: Config
    agrees: bool
    event_type: object
    is_retry: bool = False

    @property
    def is_slow(self) -> bool:
        """True if a leader can propose after such an event, which makes the hardest formulas."""
        return self.config.has_ballots and self.event_type in (
            SignedPrediction,
            BallotChange,
            Sample,
        )


class MoveKind(NamedTuple):
    """The duties of the rules on one type of event."""

    steps: StepKind

    @property
    def config(self) -> Config:
        """N, f and the readings."""
        return self.steps.config


class BufferKind(NamedTuple):
    """The duties of ``step`` around its rules, on one type of event, up to the retries."""

    config: Config
    event_type: object


class RetryKind(NamedTuple):
    """The duties of the function that retries kept messages."""

    config: Config


class QuoteKind(NamedTuple):
    """The signatures that are quoted in the messages of one type."""

    config: Config
    message_type: type


class LeaderKind(NamedTuple):
    """The duty of the leaders to take turns."""

    config: Config


type DutyKind = LeaderKind | QuoteKind | RetryKind | BufferKind | MoveKind


class Proved(NamedTuple):
    """The result of a formula whose obligations all hold.

    Attributes:
        reads: the code on which the proof depends; None if it cannot be named for the cache.
        actions: some actions that the steps can take, and all their :mod:`.liberties`.
    """

    reads: ReadSet | None
    actions: frozenset[str] = frozenset()


def actions_of(config: Config) -> tuple[str, ...]:
    """Return what must be possible, or else all obligations could hold because nothing happens."""
    return ACTIONS if config.has_ballots else ("relay", "decide")


def direct_kinds(config: Config, agrees: bool) -> Iterator[StepKind]:
    """Yield a kind for each event that ``step`` can get.

    ``NextSample`` is left out: it gives up a sample on purpose, and only simulations have it.
    """
    others = [
        event_type
        for event_type in list_alternatives(Event)
        if event_type not in (Received, NextSample)
    ]
    for event_type in (*_message_types(config), *others):
        yield StepKind(config, agrees, event_type)


def quote_kinds(config: Config) -> list[QuoteKind]:
    """Return a kind for each message that an honest node sends."""
    return [QuoteKind(config, message_type) for message_type in _own_messages(config)]


def duty_kinds(config: Config) -> list[DutyKind]:
    """Return all that the proof of termination needs of the code, the quickest formulas first."""
    event_types = BallotTimeOut, BallotCollectionClosed, *_message_types(config), Sample
    return [
        LeaderKind(config),
        *quote_kinds(config),
        RetryKind(config),
        *(BufferKind(config, event_type) for event_type in event_types),
        *(MoveKind(StepKind(config, True, event_type)) for event_type in event_types),
    ]


def retried_kinds(config: Config, agrees: bool) -> Iterator[StepKind]:
    """Yield a kind for each message that a buffer can hold."""
    for event_type in _message_types(config):
        yield StepKind(config, agrees, event_type, is_retry=True)


def _own_messages(config: Config) -> tuple[type, ...]:
    return EVIDENCE_MESSAGES if config.has_ballots else (Relay,)


def _message_types(config: Config) -> tuple[object, ...]:
    """Return each message of the protocol, and the union of all that it has to ignore."""
    own = _own_messages(config)
    foreign = [event_type for event_type in list_alternatives(Message) if event_type not in own]
    return *own, reduce(union, foreign)
