"""The real rewards, conflict samples and decisions of a simulated node.

Messages are simulated with blank books (:mod:`.step_cache`).  If a step ends a view, changes a
reward or concerns a conflict sample, the core takes it again with the real books.  So no rule for
rewards stands here.  Nodes that hold the same rewards, and whose steps had the same effect on blank
ones, share the result.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

from poqi_core import Config, Label, initial, step
from poqi_core.messages.message_types import Evidence
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Conflicted, Decided, Output, Undecided
from poqi_runner.simulation.step_cache import BookEntry, Renumbering


class _RewardChange(NamedTuple):
    """What a step with a certain :attr:`.BookEntry.reward_effect` has done to real books."""

    effect: object
    before: list[Fraction]
    after: list[Fraction]
    decided: list[Decided]


type RewardChanges = list[_RewardChange]
"""The changes that the core has computed for the current sample."""


@dataclass
class Disputes:
    """The samples on which a node has found no consensus, oldest first.

    Attributes:
        conflicts: those that it has declared conflict samples.
        undecided: those that the nodes have agreed to leave without a label.
    """

    conflicts: list[int] = field(default_factory=list)
    undecided: list[int] = field(default_factory=list)

    def extend(self, outputs: Iterable[Output], first_sample: int = 0) -> None:
        """Add the samples that ``outputs`` name, in which ``first_sample`` has the number 0."""
        for output in outputs:
            if isinstance(output, Conflicted):
                self.conflicts.append(first_sample + output.sample)
            elif isinstance(output, Undecided) and output.agreed:
                self.undecided.append(first_sample + output.sample)


class Books:
    """What an honest node has recorded so far.

    Attributes:
        node: its number.
        rewards: the rewards of all nodes, as this node counts them.
        decided: its decisions in order.
        disputes: its conflict samples so far, and the samples without a label.
        conflicts: the conflict samples that wait for their decision.
        settled: the evidence agreed for the latest sample, or empty.  Its labels are indices in
            :attr:`Renumbering.labels`.
    """

    def __init__(self, config: Config, node: int) -> None:
        self._config = config
        self.node = node
        self.rewards = list(initial(config, node).rewards)
        self.decided: list[Decided] = []
        self.disputes = Disputes()
        self.settled: Evidence = ()
        self.conflicts: tuple[Conflict, ...] = ()

    def record(
        self, entries: Sequence[BookEntry], numbers: Renumbering, changes: RewardChanges
    ) -> None:
        """Record what the node did for one sample, which ``numbers`` translates.

        All nodes share ``changes``, which is empty when the sample begins.
        """
        heard: dict[int, Label | None] = {}
        self.settled = ()
        for entry in entries:
            if entry.ends_in_conflict or (entry.decided and self.conflicts):
                self._take_again(entry, heard, numbers)
            else:
                if entry.reward_effect is not None:
                    self._change_rewards(entry, heard, numbers, changes)
                heard.update(entry.heard)
            self.settled = entry.settled or self.settled

    def _change_rewards(
        self,
        entry: BookEntry,
        heard: dict[int, Label | None],
        numbers: Renumbering,
        changes: RewardChanges,
    ) -> None:
        """Take over the result of another node's step, or else let the core take this one."""
        for change in changes:
            if change.effect is entry.reward_effect and change.before == self.rewards:
                self.rewards = change.after
                self.decided += change.decided
                return
        before, known = self.rewards, len(self.decided)
        self._take_again(entry, heard, numbers)
        changes.append(
            _RewardChange(entry.reward_effect, before, self.rewards, self.decided[known:])
        )

    def _take_again(
        self, entry: BookEntry, heard: dict[int, Label | None], numbers: Renumbering
    ) -> None:
        """Let the core take a step with the real books, of which ``heard`` is updated in place."""
        before = entry.before._replace(
            rewards=tuple(self.rewards),
            heard=tuple(map(heard.get, range(self._config.nodes))),
            conflicts=_translated(self.conflicts, -numbers.sample, numbers.index),
        )
        after, outputs = step(self._config, before, entry.event)
        self.rewards = list(after.rewards)
        heard.update(enumerate(after.heard))
        self.conflicts = _translated(after.conflicts, numbers.sample, numbers.label)
        self.decided += [numbers.decided(fact) for fact in outputs if isinstance(fact, Decided)]
        self.disputes.extend(outputs, numbers.sample)


def _translated(
    conflicts: tuple[Conflict, ...], samples: int, translate: Callable[[Label], Label]
) -> tuple[Conflict, ...]:
    """Return ``conflicts`` with ``samples`` added to their samples, and their labels translated."""
    return tuple(
        Conflict(
            sample + samples, tuple(None if label is None else translate(label) for label in labels)
        )
        for sample, labels in conflicts
    )
