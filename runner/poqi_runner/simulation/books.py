"""The real rewards, conflict samples and decisions of a simulated node.

Messages are simulated with blank books (:mod:`.step_cache`).  What a step did to them is then
done to the real ones.  If a conflict sample arises in a step, or waits for its decision, the core
takes this step again with the real books.
"""

from collections.abc import Callable, Sequence

from poqi_core import Config, Label, initial, step
from poqi_core.messages.message_types import Evidence
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Decided
from poqi_runner.simulation.step_cache import BookEntry, Renumbering


class Books:
    """What an honest node has recorded so far.

    Attributes:
        node: its number.
        rewards: the rewards of all nodes, as this node counts them.
        decided: its decisions in order.
        settled: the evidence agreed for the latest sample, or empty.  Its labels are indices in
            :attr:`Renumbering.labels`.
    """

    def __init__(self, config: Config, node: int) -> None:
        self._config = config
        self.node = node
        self.rewards = list(initial(config, node).rewards)
        self.decided: list[Decided] = []
        self.settled: Evidence = ()
        self._conflicts: tuple[Conflict, ...] = ()

    def record(self, entries: Sequence[BookEntry], numbers: Renumbering) -> None:
        """Record what the node did for one sample, which ``numbers`` translates."""
        heard: dict[int, Label | None] = {}
        for entry in entries:
            if entry.needs_real_books or (entry.decided and self._conflicts):
                self._take_again(entry, heard, numbers)
            else:
                for node, rule in entry.rewards:
                    self.rewards[node] = rule(self.rewards[node])
                heard.update(entry.heard)
                self.decided += map(numbers.decided, entry.decided)
            self.settled = entry.settled or self.settled

    def _take_again(
        self, entry: BookEntry, heard: dict[int, Label | None], numbers: Renumbering
    ) -> None:
        """Let the core take a step with the real books, of which ``heard`` is updated in place."""
        before = entry.before._replace(
            rewards=tuple(self.rewards),
            heard=tuple(map(heard.get, range(self._config.nodes))),
            conflicts=_translated(self._conflicts, -numbers.sample, numbers.index),
        )
        after, outputs = step(self._config, before, entry.event)
        self.rewards = list(after.rewards)
        heard.update(enumerate(after.heard))
        self._conflicts = _translated(after.conflicts, numbers.sample, numbers.label)
        self.decided += [numbers.decided(fact) for fact in outputs if isinstance(fact, Decided)]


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
