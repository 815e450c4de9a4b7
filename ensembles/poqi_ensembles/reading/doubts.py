"""Doubts: reasons why data may have been misread.  No figure is given beside one.

Tables are also read on trial, such as for an offer, so a doubt is not raised where it is found.  It
goes with the warnings, and stops only the reading that the user would get.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Self

from poqi_core.protocols.rules import most_faults
from poqi_ensembles.reading.schema import Schema, as_argument
from poqi_runner.errors import DataError


@dataclass(frozen=True)
class Rival:
    """Another reading of the tables: its ``schemas``, or else what inference needs to find them."""

    caption: str
    schemas: tuple[Schema, ...] = ()
    keys: Schema = field(default_factory=Schema)
    models_in: str | None = None
    usecols: tuple[str, ...] = ()


class Topic(Enum):
    """What a doubt is about, and so what settles it."""

    GUESS = auto()
    """Any schema settles it.  Beside one, or for plain arrays, it is a finding."""
    LABELS = auto()
    """What the true labels mean.  The option that it names settles it, or ``trust_labels``."""
    ANSWERS = auto()
    """The answers, or the order of the true labels.  Only what it names settles it."""
    VOTER = auto()
    """So few voters that they may be liars.  Beside a mere vote, it is a finding."""


class Doubt(str):
    """The cause of a doubt, as a sentence.

    Attributes:
        rivals: the readings that may be right in place of the guess, the likeliest first.
        is_fatal: True if the guess leaves nothing to vote on, so that it is not offered.
    """

    rivals: Sequence[Rival]
    topic: Topic
    is_fatal: bool

    def __new__(
        cls,
        cause: str,
        rivals: Sequence[Rival] = (),
        topic: Topic = Topic.GUESS,
        *,
        is_fatal: bool = False,
    ) -> Self:
        """Attach what settles the doubt to its ``cause``."""
        doubt = super().__new__(cls, cause)
        doubt.rivals, doubt.topic, doubt.is_fatal = rivals, topic, is_fatal
        return doubt


def about_labels(cause: str) -> Doubt:
    """Return a doubt about what the true labels mean."""
    return Doubt(cause, topic=Topic.LABELS)


def about_order(cause: str) -> Doubt:
    """Return a doubt about which true label is whose; to trust the labels does not answer that."""
    return Doubt(cause, topic=Topic.ANSWERS)


def topic_for(voters: int, models: int, faults: int | None = None) -> Topic:
    """Return the topic of a doubt that so many ``voters`` cause: liars must not stop a vote."""
    tolerated = max(most_faults(models) if faults is None else faults, 1)
    return Topic.ANSWERS if voters > tolerated or voters == models else Topic.VOTER


def doubts_among(warnings: Iterable[str], *topics: Topic) -> list[Doubt]:
    """Return the doubts about ``topics``."""
    return [one for one in warnings if isinstance(one, Doubt) and one.topic in topics]


def stop_at_doubts(warnings: Iterable[str]) -> None:
    """Check the warnings about the inputs of models, for which there is no schema.

    Raises:
        DataError: one is a doubt.
    """
    without_doubts([*warnings], Schema(), "")


def without_doubts(
    warnings: Sequence[str], schema: Schema, guess: str, is_vote: bool = False
) -> tuple[str, ...]:
    """Return the warnings that may stand beside a figure; ``guess`` shows what was guessed.

    Doubts about a few voters stop a report, which judges each of them, but not what ``is_vote``.

    Raises:
        DataError: there is a doubt that the user has not settled.
    """
    about_truth = doubts_among(warnings, Topic.LABELS)
    causes: list[str] = [*doubts_among(warnings, Topic.ANSWERS)]
    if not is_vote:
        causes += doubts_among(warnings, Topic.VOTER)
    if not schema.trust_labels:
        trust = as_argument(Schema(trust_labels=True))
        causes += [f"{one}; if the true labels are meant so, add {trust}" for one in about_truth]
    if causes:
        raise DataError(f"{causes[0]}\n\n{guess}".rstrip())
    return tuple(str(one) for one in warnings if one not in about_truth)
