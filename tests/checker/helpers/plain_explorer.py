"""Reference implementation for the engines: a plain breadth-first search of a :class:`.System`.

The search has no optimisations, so it is easy to see that it is correct.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from poqi_checker.system import Ignored, Observer, ProcessDelivery, System


class Process[State: Hashable, Message: Hashable, Seen: Hashable](NamedTuple):
    """The part of a global state that belongs to one process.

    Attributes:
        state: the state of the process.
        sent: the messages that the process has sent so far.
        seen: what the observer remembers of the process to check the properties.
    """

    state: State
    sent: frozenset[Message]
    seen: Seen


type World[State: Hashable, Message: Hashable, Seen: Hashable] = tuple[
    Process[State, Message, Seen], ...
]
"""A global state: the state of each process."""

type Visible = tuple[Hashable, ...]
"""What the observer remembers of each process to check the properties."""


class PlainExplorer[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """A search of all reachable global states of a system.

    Attributes:
        system: the system.
        depths: for each reachable state, the length of the shortest run that leads there.
        transitions: the number of possible steps, summed over all reachable states.
        stuck: the states in which a run can end, because no progress event is enabled
            (:meth:`.System.is_progress`).  States beyond the bounds of the search are excluded.
    """

    def __init__(
        self,
        system: System[State, Event, Message, Shown],
        observer: Observer[Shown, Seen],
    ) -> None:
        self.system = system
        self._observer = observer
        self.depths: dict[World[State, Message, Seen], int] = dict.fromkeys(self._initial(), 0)
        self.transitions = 0
        self.stuck: set[World[State, Message, Seen]] = set()
        queue = list(self.depths)
        for world in queue:
            progressed = False
            for delivery, following in self.successors(world):
                self.transitions += 1
                progressed = progressed or system.is_progress(delivery.event)
                if following not in self.depths:
                    self.depths[following] = self.depths[world] + 1
                    queue.append(following)
            covered = all(
                system.in_scope(process, local.state)
                for process, local in zip(system.processes, world, strict=True)
            )
            if covered and not progressed:
                self.stuck.add(world)

    def _initial(self) -> list[World[State, Message, Seen]]:
        nothing = self._observer.start()
        choices = [
            [Process(state, frozenset[Message](), nothing) for state in self.system.initial(one)]
            for one in self.system.processes
        ]
        return list(product(*choices))

    def successors(
        self, world: World[State, Message, Seen]
    ) -> Iterator[tuple[ProcessDelivery[Event], World[State, Message, Seen]]]:
        """Yield ``(event, successor)`` for every event that is enabled in ``world``."""
        system = self.system
        sent = frozenset[Message]().union(*(local.sent for local in world))
        for index, process in enumerate(system.processes):
            local = world[index]
            if not system.in_scope(process, local.state):
                continue
            for event in dict.fromkeys(system.events(process, sent)):
                if not sent.issuperset(system.needs(event)):
                    continue
                outcome = system.step(process, local.state, event)
                if outcome is None or isinstance(outcome, Ignored):
                    continue
                seen = local.seen
                if outcome.shown is not None:
                    seen = self._observer.observe(seen, outcome.shown)
                after = Process(outcome.state, local.sent.union(outcome.sends), seen)
                yield ProcessDelivery(process, event), (*world[:index], after, *world[index + 1 :])

    def visible(self) -> dict[Visible, int]:
        """Map each reachable observation to the length of the shortest run that produces it.

        An observation is a tuple of what the observer remembers of each process.
        """
        least: dict[Visible, int] = {}
        for world, depth in self.depths.items():
            least.setdefault(tuple(local.seen for local in world), depth)
        return least

    def shortest(self) -> dict[str, int]:
        """Map each violated property to the length of its shortest counterexample."""
        least: dict[str, int] = {}
        for world, depth in self.depths.items():
            seen = [local.seen for local in world]
            broken = list(self._observer.broken(seen, stuck=False))
            if world in self.stuck:
                broken += self._observer.broken(seen, stuck=True)
            for name in broken:
                least.setdefault(name, depth)
        return least

    def violates(self, name: str, deliveries: Sequence[ProcessDelivery[Event]]) -> bool:
        """Return whether ``deliveries`` is a possible run that violates the property ``name``."""
        worlds = set(self._initial())
        for delivery in deliveries:
            worlds = {
                following
                for world in worlds
                for possible, following in self.successors(world)
                if possible == delivery
            }
        for world in worlds:
            seen = [local.seen for local in world]
            if name in self._observer.broken(seen, stuck=False):
                return True
            if world in self.stuck and name in self._observer.broken(seen, stuck=True):
                return True
        return False
