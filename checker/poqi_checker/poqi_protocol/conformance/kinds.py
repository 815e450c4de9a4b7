"""The kinds of steps, each of which is one formula for z3 and one entry of the cache."""

import typing
from collections.abc import Iterator
from enum import Enum
from functools import reduce
from operator import or_ as union
from types import UnionType
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.ballots import ACTIONS
from poqi_checker.symbolic.fingerprint import ReadSet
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


class Way(Enum):
    """How an event reaches the protocol's rules; the value ends the sentence of a refutation."""

    DIRECT = ""
    RETRIED = " as it retries a kept message"


class StepKind(NamedTuple):
    """All steps on one type of event.

    Attributes:
        config: N, f and the readings.  With ``keep_early``, a node may have any buffer, or none.
        agrees: that of :class:`.Signatures`.
        form: the type of the event or, for ``Received``, of its message.
    """

    config: Config
    agrees: bool
    form: object
    way: Way = Way.DIRECT

    @property
    def is_slow(self) -> bool:
        """True if a leader can propose after such an event, which makes the hardest formulas."""
        return self.config.has_ballots and self.form in (SignedPrediction, BallotChange, Sample)


class MoveKind(NamedTuple):
    """The duties of the rules on one type of event."""

    steps: StepKind

    @property
    def config(self) -> Config:
        """N, f and the readings."""
        return self.steps.config


class BufferKind(NamedTuple):
    """The duties of the buffer: with or without its retries, on a message or on another event."""

    config: Config
    retries: bool
    on_message: bool


class LeaderKind(NamedTuple):
    """The duty of the leaders to take turns."""

    config: Config


class Proved(NamedTuple):
    """The result of a formula whose obligations all hold.

    Attributes:
        reads: the code on which the proof depends; None if it cannot be named for the cache.
        actions: some actions that the steps can take.
    """

    reads: ReadSet | None
    actions: frozenset[str] = frozenset()


def alternatives(hint: object) -> tuple[object, ...]:
    """Return the members of a union, or else the one type."""
    if typing.get_origin(hint) in (typing.Union, UnionType):
        return typing.get_args(hint)
    return (hint,)


def actions_of(config: Config) -> tuple[str, ...]:
    """Return what must be possible, or else all obligations could hold because nothing happens."""
    return ACTIONS if config.has_ballots else ("relay", "decide")


def direct_kinds(config: Config, agrees: bool) -> Iterator[StepKind]:
    """Yield a kind for each event that ``step`` can get.

    ``NextSample`` is left out: it gives up a sample on purpose, and only simulations have it.
    """
    others = [form for form in alternatives(Event) if form not in (Received, NextSample)]
    for form in (*_message_forms(config), *others):
        yield StepKind(config, agrees, form)


def move_kinds(config: Config) -> Iterator[MoveKind]:
    """Yield a kind for each message, for the input, and for the two timers of a ballot."""
    for form in (BallotTimeOut, BallotCollectionClosed, *_message_forms(config), Sample):
        yield MoveKind(StepKind(config, True, form))


def retried_kinds(config: Config, agrees: bool) -> Iterator[StepKind]:
    """Yield a kind for each message that a buffer can hold."""
    for form in _message_forms(config):
        yield StepKind(config, agrees, form, Way.RETRIED)


def _message_forms(config: Config) -> tuple[object, ...]:
    """Return each message of the protocol, and the union of all that it has to ignore."""
    own = EVIDENCE_MESSAGES if config.has_ballots else (Relay,)
    foreign = [form for form in alternatives(Message) if form not in own]
    return *own, reduce(union, foreign)
