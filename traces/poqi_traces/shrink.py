"""Shrink a run of any protocol by delta debugging: remove the steps that a violation does not need.

A step is removed if the run still violates the same property without it.  No step is added or
changed.  Large chunks are tried first, then smaller ones, down to single steps (A. Zeller and R.
Hildebrandt, "Simplifying and isolating failure-inducing input", 2002).  In a run of PoQI, the
remaining steps are reordered to switch between nodes as rarely as possible.  Shrinking is
deterministic and idempotent.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from itertools import takewhile
from operator import is_
from typing import Generic, NamedTuple, Protocol, Self, TypeAlias, TypeVar

from poqi_core.properties import Property, property_named
from poqi_core.runs.run import Delivery, Run
from poqi_traces.ongoing import Step
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.recording import record, replay
from poqi_traces.trace import Trace, TraceError

Deliveries: TypeAlias = tuple[Delivery, ...]
Taken = TypeVar("Taken", contravariant=True)

MOST_ATTEMPTS = 20_000
"""The number of steps that :func:`with_fewest_switches` tries before it gives up reordering."""


class Shrinkable(Protocol[Taken]):
    """The part of an :class:`.OngoingRun` that shrinking needs."""

    def fork(self) -> Self:
        """Return a copy of the run."""

    def take(self, step: Taken) -> bool:
        """Take ``step``, and return whether it was possible."""

    def violated(self) -> Collection[str]:
        """Return the properties that the run violates now."""

    def violates_in_the_end(self, name: str, cycle: Sequence[Taken] = ()) -> bool:
        """Return whether the run violates ``name`` if it repeats ``cycle`` forever."""


class Shrinker(Generic[Step]):
    """A search for fewer steps that violate the same property.

    Attributes:
        steps: the shortest violating run so far, also if an exception has ended the search.
    """

    def __init__(
        self,
        start: Shrinkable[Step],
        steps: tuple[Step, ...],
        violated: str,
        cycle: Sequence[Step] = (),
        *,
        skips: bool = False,
    ) -> None:
        """Begin with ``steps``, which lead from ``start`` to a violation of ``violated``.

        ``cycle`` repeats forever after the steps, and is kept as it is.  With ``skips``, a step
        that a removal makes impossible is removed too; otherwise the attempt fails there.  That
        leaves a tenth fewer steps of a custom protocol, but takes half as long again for PoQI.
        """
        self.steps, self._violated, self._cycle, self._skips = steps, violated, cycle, skips
        self._taken: list[Step] = []
        """The steps of the last attempt that were possible."""
        self._reached = [start]
        """The initial state, and the state after each of these steps."""

    def remove_needless(
        self, after_attempt: Callable[[], object] = lambda: None, *, one_by_one: bool = False
    ) -> None:
        """Remove steps until the violation needs every remaining step.

        The last steps are tried first, so that the effects of a message go before the message.

        Args:
            after_attempt: called after each replay; it can end the search with an exception.
            one_by_one: True to try only single steps.  Faster if larger chunks can rarely go.
        """
        if self._violated in self._reached[0].violated():
            self.steps = ()
            return
        self._attempt(self.steps)
        size = 1 if one_by_one else max(len(self.steps) // 2, 1)
        while True:
            length = end = len(self.steps)
            while end > 0:
                after_attempt()
                start = max(end - size, 0)
                self._attempt((*self.steps[:start], *self.steps[end:]))
                end = min(start, len(self.steps))
            if size == 1 and len(self.steps) == length:
                return
            size = max(size // 2, 1)

    def _attempt(self, steps: tuple[Step, ...]) -> None:
        """Replay ``steps``, and keep those up to the violation, if there is one.

        The states of the last attempt are reused, up to the first step that differs.
        """
        same = sum(takewhile(bool, map(is_, steps, self._taken[:-1])))
        del self._taken[same:], self._reached[same + 1 :]
        for step in steps[same:]:
            run = self._reached[-1].fork()
            if run.take(step):
                self._taken.append(step)
                self._reached.append(run)
                if self._violated in run.violated():
                    self.steps = tuple(self._taken)
                    return
            elif not self._skips:
                return
        if self._reached[-1].violates_in_the_end(self._violated, self._cycle):
            self.steps = tuple(self._taken)


def shrink(trace: Trace) -> Trace:
    """Return ``trace`` without the steps that its violation does not need.

    Raises:
        DepartureError: the trace cannot be replayed.
        TraceError: the trace shows no violation, or the violated property is unknown.
    """
    if "property" in trace.unknown_settings:
        raise TraceError("it violates a property of another version of PoQI")
    entry, origin = (
        property_named(trace.violation.property).for_protocol(trace.run.config),
        trace.origin,
    )
    replay(trace)
    run = shortened(trace.run, entry)
    return record(
        run, entry.name, profile=origin.profile, scope=origin.scope, command=origin.command
    )


def shortened(run: Run, entry: Property) -> Run:
    """Return ``run`` with only those events that are needed to violate the property ``entry``.

    The events are also reordered to minimise switches between nodes.
    """
    deliveries: Deliveries | None = None
    left = run.deliveries
    while left != deliveries:
        deliveries = left
        shrinker = Shrinker(PoqiRun(run, [entry]), deliveries, entry.name)
        shrinker.remove_needless()
        left = with_fewest_switches(run, shrinker.steps, entry)
    return replace(run, deliveries=left)


class _Beginning(NamedTuple):
    """A prefix of a candidate reordering of the run, and the state that it reaches."""

    switches: int
    """The number of times that consecutive events happen at different nodes."""
    nodes: tuple[int, ...]
    deliveries: Deliveries
    reached: PoqiRun


def with_fewest_switches(run: Run, deliveries: Deliveries, entry: Property) -> Deliveries:
    """Reorder the events of a run to switch between nodes as rarely as possible.

    The order of each node's own events is preserved.  Among equally good orders, the one that
    begins with the lowest node numbers wins.

    Two cases end the search early.  If an order violates the property ``entry`` before its last
    event, the events up to that violation are returned.  If the search would have to execute more
    than :data:`MOST_ATTEMPTS` events, ``deliveries`` is returned unchanged.
    """
    nodes = sorted({delivery.node for delivery in deliveries})
    own = [[delivery for delivery in deliveries if delivery.node == node] for node in nodes]
    # (events done at each node, index of the node that moved last) -> the best such prefix.
    level = {((0,) * len(nodes), -1): _Beginning(0, (), (), PoqiRun(run, [entry]))}
    tried = 0
    for length in range(1, len(deliveries) + 1):
        following: dict[tuple[tuple[int, ...], int], _Beginning] = {}
        for (done, last), beginning in level.items():
            for index, node in enumerate(nodes):
                if done[index] == len(own[index]):
                    continue
                tried += 1
                if tried > MOST_ATTEMPTS:
                    return deliveries
                reached, delivery = beginning.reached.fork(), own[index][done[index]]
                if not reached.take(delivery):
                    continue
                longer = _Beginning(
                    beginning.switches + (last not in (-1, index)),
                    (*beginning.nodes, node),
                    (*beginning.deliveries, delivery),
                    reached,
                )
                if length < len(deliveries) and reached.violated():
                    return longer.deliveries
                key = (*done[:index], done[index] + 1, *done[index + 1 :]), index
                known = following.get(key)
                if known is None or longer[:2] < known[:2]:
                    following[key] = longer
        level = following
    return min(level.values(), key=lambda whole: whole[:2]).deliveries
