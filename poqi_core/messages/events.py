"""Events at a node: a message arrives, a timer expires, or its model answers."""

from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from poqi_core.messages.message_types import Message
from poqi_core.messages.prediction import Batch, Prediction


@dataclass(frozen=True, slots=True)
class Received:
    """The arrival of ``message`` from ``sender``, whose identity the channel has verified."""

    sender: int
    message: Message


@dataclass(frozen=True, slots=True)
class Sample:
    """The arrival of a sample or batch, with the node's own prediction for it (eq. 2, 3).

    Attributes:
        index: the number of the sample; for a batch, the number of its first sample.
    """

    index: int
    prediction: Prediction | Batch


@dataclass(frozen=True, slots=True)
class TimeOut:
    """The expiry of a node's timer for ``view``.  The node then votes against the primary.

    This timer exists only with ``--reading timeout=vote``.
    """

    view: int


@dataclass(frozen=True, slots=True)
class CollectionClosed:
    """The end of the round in which the primary of ``view`` collects predictions.

    This event exists only with ``--reading collect=round``.
    """

    view: int


@dataclass(frozen=True, slots=True)
class BallotTimeOut:
    """The expiry of a node's timer for a ballot (``--reading timeout=ballot``).

    Attributes:
        again: True if no quorum has entered the ballot yet, so that the node only resends its
            messages instead of changing the ballot.
    """

    sample: int
    ballot: int
    again: bool = False


@dataclass(frozen=True, slots=True)
class BallotCollectionClosed:
    """The end of the round in which the leader of a ballot collects predictions."""

    sample: int
    ballot: int


@dataclass(frozen=True, slots=True)
class RoundEnded:
    """The end of a lock-step round.  For each sample, the rounds are counted from 0."""

    sample: int
    round: int


@dataclass(frozen=True, slots=True)
class NextSample:
    """The signal to give up all samples before ``index``, and to continue with sample ``index``.

    The paper does not have this event.  Runs over a data set need it when the published protocol is
    stuck, because neither a rejection of the primary nor a quorum is possible any more.

    Attributes:
        view: the view in which the sample ``index`` begins.
    """

    index: int
    view: int


@dataclass(frozen=True, slots=True)
class Crash:
    """The permanent crash of a node.

    Only simulated networks use this event; the protocol ignores it.
    """


Timer: TypeAlias = TimeOut | CollectionClosed | BallotTimeOut | BallotCollectionClosed | RoundEnded
"""An event triggered by the passage of time."""


Event: TypeAlias = Received | Sample | Timer | NextSample | Crash
"""Any event at a node: the argument of :func:`poqi_core.step.step`."""


class Timers(NamedTuple):
    """The timers of a node.  Depending on the protocol, some of them have no effect.

    Checks and simulations run each timer in any field, also in an added one.  None is no timer.
    """

    collection: Timer
    """The timer after which a primary or leader stops collecting predictions."""
    time_out: Timer
    """The timer after which the node stops waiting for its primary or leader."""
    round_end: RoundEnded | None = None
    """The event that ends the lock-step round; None in protocols that do not count rounds."""
