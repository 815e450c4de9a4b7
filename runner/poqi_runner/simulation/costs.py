"""What a sample costs: the messages and bytes of honest nodes, and the delays until they decide.

Time passes in *message delays*: each message arrives one delay after it was sent.  A timer expires
as soon as no message is in flight, so it adds nothing, but a lock-step round lasts one delay even
if it is empty.  A sample begins when the last message about the one before has arrived.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import NamedTuple

from poqi_core import Config
from poqi_core.messages.message_types import Message
from poqi_runner.simulation.message_size import MessageSizes, size_of_prediction

type Histogram = Sequence[tuple[int, int]]
"""Each value, in ascending order, with the number of samples that have it."""


class Costs(NamedTuple):
    """The costs of the samples of a run.

    Attributes:
        messages: what honest nodes have sent during a sample, counted once for each recipient.
        bytes: the size of these messages, by :mod:`.message_size`.
        delays: from the start of a sample until the last honest node has decided it, or knows that
            it has no label.  A sample that some honest node never finishes has no entry.
    """

    messages: Histogram
    bytes: Histogram
    delays: Histogram

    @property
    def unfinished(self) -> int:
        """The number of samples whose delay is infinite."""
        return sum(dict(self.messages).values()) - sum(dict(self.delays).values())


def cost_of_broadcast(honest: int, nodes: int, samples: int, scores: int) -> Costs:
    """Return the costs if each ``honest`` node sends all others its ``scores``, or else a label."""
    messages = honest * (nodes - 1)
    each = messages, messages * size_of_prediction(scores), min(messages, 1)
    return Costs(*([(value, samples)] for value in each))


def sum_up(histograms: Iterable[Histogram], infinite: int = 0) -> tuple[float | None, int | None]:
    """Return the mean of all values, and the least one that 99 % of them do not exceed.

    So many further values are ``infinite``.  They count for the percentile, which is None if it is
    one of them, but not for the mean.
    """
    counts = Counter[int]()
    for histogram in histograms:
        counts.update(dict(histogram))
    if not (total := counts.total()):
        return None, None
    values = sorted(counts)
    up_to = zip(values, accumulate(counts[value] for value in values), strict=True)
    covering = (value for value, count in up_to if 100 * count >= 99 * (total + infinite))
    return sum(value * count for value, count in counts.items()) / total, next(covering, None)


class CostMeter:
    """Follows a :class:`.PlainExchange` from its first sample, in a :class:`.SendingOrder`."""

    def __init__(self, config: Config, scores: int) -> None:
        self._sizes = MessageSizes(config, scores)
        self._now = 0
        self._arriving = 0
        """The events that still arrive at the present time."""
        self._honest = 0
        self._begun: list[int] = []
        self._messages: list[int] = []
        self._bytes: list[int] = []
        self._finished: dict[int, set[int]] = {}
        """Sample -> the honest nodes that have finished it, while some other has not."""
        self._delays: dict[int, int] = {}

    def begin_sample(self, honest: int) -> None:
        """Begin the next sample, whose inputs for the ``honest`` nodes are the first to arrive."""
        self._arriving = self._honest = honest
        self._begun.append(self._now)
        self._messages.append(0)
        self._bytes.append(0)
        self._sizes.forget()

    def note_delivery(self, still_in_flight: int) -> None:
        """Note that the oldest event in flight has arrived."""
        if self._arriving:
            self._arriving -= 1
        else:
            self._now += 1
            self._arriving = still_in_flight

    def note_empty_round(self) -> None:
        """Let a lock-step round pass in which no message arrives."""
        self._now += 1

    def note_sent(self, message: Message, recipients: int) -> None:
        """Count a message of an honest node.

        Raises:
            DataError: its size is unknown.
        """
        self._messages[-1] += recipients
        self._bytes[-1] += recipients * self._sizes.size_of(message)

    def note_finished(self, node: int, sample: int) -> None:
        """Note that an honest node has a result for a sample; only its first one counts."""
        if sample in self._delays or sample >= len(self._begun):
            return
        nodes = self._finished.setdefault(sample, set())
        nodes.add(node)
        if len(nodes) == self._honest:
            del self._finished[sample]
            self._delays[sample] = self._now - self._begun[sample]

    @property
    def costs(self) -> Costs:
        """The costs of the samples so far."""
        each = self._messages, self._bytes, self._delays.values()
        return Costs(*(sorted(Counter(values).items()) for values in each))
