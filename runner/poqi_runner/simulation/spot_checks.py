"""Compare the caches with the plain simulation, on some samples of a run.

The caches assume that rewards do not change which messages a node sends, and that nodes treat all
samples, views and labels alike.  Tests show that for some readings, but not for all.  A difference
may show only with a rare vote or a rare reward, so the samples are chosen by these two.
"""

from collections import Counter
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from poqi_core import Label
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Decided
from poqi_runner.simulation.books import Books
from poqi_runner.simulation.network import MessageExchange, SentCounts
from poqi_runner.simulation.plain import PlainExchange


class CacheDiffersError(Exception):
    """The caches gave another result for a sample than the plain simulation."""


class SampleChoice:
    """The choice of the samples to compare: about a hundred of 10,000."""

    def __init__(self) -> None:
        self._votes: Counter[int] = Counter()
        self._rewards: set[tuple[int, bool]] = set()

    def includes(self, labels: Sequence[Label], primary: int, reward: Fraction) -> bool:
        """Return whether to compare the next sample, whose first primary has ``reward``.

        Of the samples in which equally many nodes share the primary's label, the first, second,
        fourth, eighth and so on are chosen.  So is the first unanimous sample, and the first other
        one, for each power of two that a primary's reward reaches.
        """
        agreeing = labels.count(labels[primary])
        self._votes[agreeing] += 1
        magnitude = reward.numerator.bit_length() - reward.denominator.bit_length()
        situation = magnitude, agreeing == len(labels)
        is_new = situation not in self._rewards
        self._rewards.add(situation)
        return is_new or self._votes[agreeing].bit_count() == 1


class _NodeResult(NamedTuple):
    """What an honest node has decided in one sample, and where it stands afterwards."""

    decided: Sequence[Decided]
    rewards: Sequence[Fraction]
    conflicts: Sequence[Conflict]
    view: int


class SpotCheck:
    """The comparison of one sample."""

    def __init__(self, cached: MessageExchange, plain: PlainExchange, sent: SentCounts) -> None:
        """Begin before ``cached`` decides the sample.

        ``plain`` has begun in the same states, and has simulated the sample already.  ``sent`` has
        the message counts of the run so far.
        """
        self._cached = cached
        self._plain = plain
        self._sent_before = sent
        self._decided_before = [len(books.decided) for books in cached.books]

    def compare(self, sent: SentCounts) -> None:
        """Compare the results, now that the run has the message counts ``sent``.

        Raises:
            CacheDiffersError: decisions, rewards, views or message counts differ.
        """
        expected = [
            _NodeResult(node.decided, node.state.rewards, node.state.conflicts, node.state.view)
            for node in self._plain.honest
        ]
        cached = self._cached
        found = [*map(_result_of, cached.books, self._decided_before, cached.views(), strict=False)]
        if found != expected or sent - self._sent_before != self._plain.sent:
            raise CacheDiffersError


def _result_of(books: Books, decided_before: int, view: int) -> _NodeResult:
    return _NodeResult(books.decided[decided_before:], (*books.rewards,), books.conflicts, view)
