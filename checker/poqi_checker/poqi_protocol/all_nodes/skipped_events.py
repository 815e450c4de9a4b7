"""The events that a search of rounds may skip, as the rules say that they ignore them.

- A lie that a node has ignored, as a duplicate for example, stays ignored within that view.
- A lie about another view than the node's has no effect.
- A message has no effect once its view is over, or once the node has finished.

:mod:`.premises` tests this.  The plain search of edited rules does not rely on it.
"""

from collections.abc import Collection, Hashable
from functools import cache
from typing import cast

from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem, PossibleEvent
from poqi_core.messages.events import Received
from poqi_core.node.early_messages import can_affect
from poqi_core.node.step_outputs import Output
from poqi_core.runs.lock_step_rounds import RoundRules


class SkippedEvents:
    """The :class:`.Premise` of ``system``; states and events are their numbers in ``rules``."""

    def __init__(self, system: PoqiSystem, rules: RoundRules) -> None:
        self._system, self._rules = system, rules
        self._slot = cache(self._find_slot)
        self._left: dict[int, list[int]] = {}
        """Node state -> the lies that may still have an effect in its current view or ballot."""

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether the view or the sample of ``message`` is over."""
        received = cast("Received", self._rules.events.values[message])
        node = self._rules.states.values[state]
        return not can_affect(self._system.instance.config, node, received.message)

    def list_lies_to_try(self, state: int, lies: Collection[int]) -> Collection[int]:
        """Return ``lies``, except those about other views, and those ignored for this view."""
        system, states = self._system, self._rules.states.values
        before, slots = self._rules.came_from.get(state), system.slots(0, states[state])
        self._left[state] = []
        # Slots can open within a stage, as those of the votes for a proposal that has arrived.
        if before in self._left and system.slots(0, states[before]) == slots:
            if system.stage(0, states[before]) == system.stage(0, states[state]):
                return self._left[before]
        return [lie for lie in lies if slots is None or self._slot(lie) in slots]

    def note_lie(self, state: int, lie: int, outputs: tuple[Output, ...]) -> None:
        """Keep ``lie`` for the next states, unless the node ignores it until its next stage."""
        if not self._system.ignores_until_next_stage(outputs[0]):
            self._left[state].append(lie)

    def _find_slot(self, lie: int) -> Hashable:
        return self._system.slot(PossibleEvent(self._rules.events.values[lie], None))


def premise_of(system: PoqiSystem, rules: RoundRules) -> SkippedEvents | None:
    """Return what a search of ``system`` may skip; None if it tries everything."""
    return None if system.tries_everything else SkippedEvents(system, rules)
