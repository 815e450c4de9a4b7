"""Liveness properties: what must happen (``in_the_end``, ``leads_to``, ``settles``).

This module defines what each property requires, and tracks whether a run has satisfied it yet.
"""

from collections.abc import Callable, Mapping, Sequence
from copy import copy
from typing import Generic, NamedTuple

from poqi_checker.system import Seen


class LivenessProperty(NamedTuple, Generic[Seen]):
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

    def of(self, read: Callable[[Sequence[int]], Sequence[Seen]]) -> "LivenessProperty[int]":
        """Return a copy of the property whose conditions take IDs instead of observations.

        A search stores what it observes of each process as an integer ID.  ``read`` converts a list
        of IDs, one per process, back to the observations.
        """
        cause, effect, settles = self
        return LivenessProperty(
            cause and (lambda seen: cause(read(seen))), lambda seen: effect(read(seen)), settles
        )


class PendingProperties(Generic[Seen]):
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

    def copied(self) -> "PendingProperties[Seen]":
        """Return an independent copy."""
        further = copy(self)
        further.names = dict(self.names)
        return further

    def after(self, seen: Sequence[Seen]) -> "PendingProperties[Seen]":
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
