"""Liveness properties: what must happen (``in_the_end``, ``leads_to``, ``settles``).

Such a property requires a condition to become true, such as "some process leads".  In a
counterexample, the condition is still false when the run ends, or stays false in an endless loop
(:mod:`poqi_checker.engine.state_graph`).
"""

import math
from collections.abc import Callable, Hashable, Mapping, Sequence
from copy import copy
from typing import TYPE_CHECKING, NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.transition_table import Vector
from poqi_checker.system import Exploration, Observer, ViolatingRun
from poqi_custom.engine.hybrid import FastSearch

if TYPE_CHECKING:
    from poqi_checker.engine.state_graph import LivenessResult


class LivenessProperty[Seen: Hashable](NamedTuple):
    """A liveness property of a user's protocol, such as "every request gets an answer".

    Users define such properties with the arguments ``in_the_end``, ``leads_to`` and ``settles`` of
    :class:`.Protocol`.

    Attributes:
        cause: whenever this condition is true, ``effect`` must be true then or later.  If None,
            ``effect`` must be true at least once in every run.
        effect: the condition that must become true.
        settles: whether ``effect`` must eventually stay true forever; requires ``cause=None``.
    """

    cause: Callable[[Sequence[Seen]], bool] | None
    effect: Callable[[Sequence[Seen]], bool]
    settles: bool = False

    def of(self, read: Callable[[Sequence[int]], Sequence[Seen]]) -> LivenessProperty[int]:
        """Return a copy of the property whose conditions take IDs instead of observations.

        A search stores what it observes of each process as an integer ID.  ``read`` converts a list
        of IDs, one per process, back to the observations.
        """
        cause, effect, settles = self
        return LivenessProperty(
            cause and (lambda seen: cause(read(seen))), lambda seen: effect(read(seen)), settles
        )


class PendingProperties[Seen: Hashable]:
    """The liveness properties that a run has yet to satisfy.

    For example, "every request gets an answer" is pending while a request is unanswered.
    """

    def __init__(
        self, liveness: Mapping[str, LivenessProperty[Seen]], seen: Sequence[Seen]
    ) -> None:
        """Find the liveness properties that a run has yet to satisfy in its initial state.

        ``seen`` contains what the properties observe of each process in that state.
        """
        self._liveness = liveness
        self.names = {name: None for name, one in liveness.items() if one.cause is None}
        self.see(seen)

    def copied(self) -> PendingProperties[Seen]:
        """Return an independent copy."""
        further = copy(self)
        further.names = dict(self.names)
        return further

    def after(self, seen: Sequence[Seen]) -> PendingProperties[Seen]:
        """Return the properties that are pending after a step, without modifying this object.

        ``seen`` contains what is observed of each process after the step.
        """
        further = self.copied()
        further.see(seen)
        return further if further.names != self.names else self

    def see(self, seen: Sequence[Seen]) -> None:
        """Update the pending properties in place after a step.

        ``seen`` contains what is observed of each process after the step.
        """
        for name, (cause, effect, settles) in self._liveness.items():
            if settles or name in self.names or (cause is not None and cause(seen)):
                self.names[name] = None
                if effect(seen):
                    del self.names[name]

    def must_settle(self, name: str) -> bool:
        """Return whether ``name`` is a ``settles`` property: eventually true forever.

        Only this kind of property is violated by a cycle in which its condition is sometimes true
        and sometimes false.
        """
        return name in self._liveness and self._liveness[name].settles


class AllLivenessResults[Event: Hashable](NamedTuple):
    """The result of a search for runs that violate liveness properties.

    Attributes:
        unknown: the names of the properties that only a run beyond the bounds could violate.
        idle: the names of the ``leads_to`` properties that hold vacuously, because their cause is
            never true.
        locked: the names of the properties that are pending in a time lock
            (:mod:`.waiting_events`).
    """

    exploration: Exploration[Event]
    unknown: frozenset[str]
    idle: frozenset[str]
    locked: frozenset[str] = frozenset()


_CAUSE, _EFFECT = "cause of ", "effect of "
"""Prefixes that tell apart the two conditions of a liveness property when states are labelled.

For ``leads_to={"an answer": (asked, answered)}``, the search labels each state in which ``asked``
is true with "cause of an answer", and each in which ``answered`` is true with "effect of an
answer".
"""


def effect_label(name: str) -> str:
    """Return the label of the states in which the effect of the property ``name`` is true."""
    return _EFFECT + name


class LabellingObserver[Shown: Hashable, Seen: Hashable]:
    """An observer wrapper that also reports which liveness conditions are true in a state.

    The conditions are reported as if they were violated properties: :meth:`broken` appends their
    names to the real violations.  For example, it appends "cause of X" if the cause of the
    ``leads_to`` property X is true.
    """

    def __init__(
        self,
        observer: Observer[Shown, Seen],
        liveness: Mapping[str, LivenessProperty[Seen]],
        others: Sequence[str],
    ) -> None:
        """Wrap ``observer``; ``others`` names the properties that cells check."""
        self._others = others
        self.in_the_end = getattr(observer, "in_the_end", True)
        self.start, self.observe, self._observer = observer.start, observer.observe, observer
        self._conditions = {_EFFECT + name: one.effect for name, one in liveness.items()}
        for name, one in liveness.items():
            if one.cause is not None:
                self._conditions[_CAUSE + name] = one.cause

    @property
    def properties(self) -> Sequence[str]:
        """The names of the safety properties."""
        # A search ends early once every property is violated, but liveness checking needs all
        # states.  An extra empty name, which no state violates, keeps the search going.
        names = [name for name in self._observer.properties if name] + [*self._others]
        return [*names, ""] if self._conditions or not names else names

    def broken(self, seen: Sequence[Seen], *, stuck: bool) -> Sequence[str]:
        """Return the violated properties, and the liveness conditions that are true."""
        broken = self._observer.broken(seen, stuck=stuck)
        if stuck:
            return broken
        # Evaluate the conditions during the search, not afterwards: one that reads a new attribute
        # forces a restart.
        return [*broken, *(name for name, one in self._conditions.items() if one(seen))]


def check_liveness[
    Event: Hashable,
    State: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
    found: Exploration[Event],
    search: FastSearch[State, Event, Message, Shown, Seen],
    liveness: Mapping[str, LivenessProperty[Seen]],
    ends: Callable[[Event], bool],
    budget: Budget,
    on_violation: Callable[[ViolatingRun[Event]], object],
) -> AllLivenessResults[Event]:
    """Find the violated liveness properties, and pass a counterexample of each to ``on_violation``.

    Args:
        found: the result of ``search``.
        search: a search with a :class:`LabellingObserver`.
        liveness: the liveness properties by name.
        ends: returns whether an event can happen only finitely often, as a crash does.
        budget: the limits of the search.
        on_violation: called with each counterexample as soon as it is found.
    """
    if not (found.complete and liveness):
        return AllLivenessResults(found, frozenset(), frozenset())
    graph = search.processes

    def condition(name: str) -> Callable[[Vector], bool]:
        return lambda world: name in graph.broken(world).always

    def examined(name: str) -> LivenessResult:
        wanted, effect = liveness[name], condition(_EFFECT + name)
        if wanted.settles:
            return states.find_unsettled(effect)
        cause = None if wanted.cause is None else condition(_CAUSE + name)
        return states.find_missing_effect(cause, effect)

    unknown, idle, locked = set[str](), set[str](), set[str]()
    # The work of a large search would depend on the engine, and its states are counted already.
    budget.counts_work = not search.is_large
    try:
        budget.extend_turn(math.inf)  # This could not go on after a pause.
        with bounded_by(budget):
            states = search.liveness_search(ends, budget)
            for name in liveness:
                result = examined(name)
                if result.violation is not None and search.is_large:
                    states.sort()
                    result = examined(name)
                if not result.cause_occurs:
                    idle.add(name)
                if result.violation is not None:
                    path, cycle = result.violation
                    run = ViolatingRun(
                        name,
                        tuple(graph.run(path)),
                        tuple(graph.states(path[0])),
                        tuple(graph.delivery(place, event) for place, event in cycle),
                    )
                    on_violation(run)
                elif result.beyond:
                    unknown.add(name)
                elif result.is_locked:
                    locked.add(name)
    except ExhaustedError:
        found = found._replace(complete=False)
    finally:
        budget.counts_work = True
    return AllLivenessResults(found, frozenset(unknown), frozenset(idle), frozenset(locked))
