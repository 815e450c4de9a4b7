"""The events that a search of a repaired protocol in rounds may skip.

The rules say that they ignore them:

- A lie that a node has ignored, as a duplicate for example, stays ignored within that ballot.
- A lie about another ballot than the node's has no effect.
- A message has no effect once its sample is over, or once the node has finished.

:mod:`.premises` tests this.
"""

from collections.abc import Hashable, Sequence
from functools import cache
from typing import cast

from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules, TriedLies
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem, PossibleEvent
from poqi_core.messages.events import Received
from poqi_core.node.early_messages import can_affect


class SkippedEvents:
    """The :class:`.Premise` of ``system``; states and events are their numbers in ``rules``."""

    def __init__(self, system: PoqiSystem, rules: SharedRules) -> None:
        self._system, self._rules = system, rules
        self._slot = cache(self._find_slot)
        self._left: dict[int, list[int]] = {}
        """Node state -> the lies that may still have an effect in its current ballot."""

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether the sample of ``message`` is over."""
        received = cast("Received", self._rules.events.values[message])
        node = self._rules.states.values[state]
        return not can_affect(self._system.instance.config, node, received.message)

    def try_lies(self, state: int, lies: Sequence[int]) -> TriedLies:
        """Return the ``lies`` that count in ``state``; keep those that may count in the next."""
        left, lasts = self._list_lies_to_try(state, lies), self._system.ignores_until_next_stage
        tried, firsts = self._rules.try_each(state, left)
        self._left[state] = [lie for lie, one in zip(left, firsts, strict=True) if not lasts(one)]
        return tried

    def _list_lies_to_try(self, state: int, lies: Sequence[int]) -> Sequence[int]:
        """Return ``lies``, except those about other ballots, and those ignored for this one."""
        system, states = self._system, self._rules.states.values
        before, slots = self._rules.came_from.get(state), system.slots(0, states[state])
        # Slots can open within a stage, as those of the votes for a proposal that has arrived.
        if before in self._left and system.slots(0, states[before]) == slots:
            if system.stage(0, states[before]) == system.stage(0, states[state]):
                return self._left[before]
        return [lie for lie in lies if slots is None or self._slot(lie) in slots]

    def _find_slot(self, lie: int) -> Hashable:
        return self._system.slot(PossibleEvent(self._rules.events.values[lie], None))


def premise_of(system: PoqiSystem, rules: SharedRules) -> SkippedEvents | None:
    """Return what a search of ``system`` may skip; None if it tries everything."""
    may_skip = system.instance.config.uses_evidence and not system.tries_everything
    return SkippedEvents(system, rules) if may_skip else None
