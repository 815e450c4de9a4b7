"""The events that a search of a repaired protocol in rounds may skip.

The rules say that they ignore them:

- A lie that a node has ignored, as a duplicate for example, stays ignored within that view.
- A lie about another view than the node's has no effect.
- A message has no effect once its view is over, or once the node has finished.

:mod:`.premises` tests this.
"""

from collections.abc import Collection, Hashable, Sequence
from functools import cache
from typing import cast

from poqi_checker.budget import count_work
from poqi_checker.poqi_protocol.all_nodes.shared_rules import WORK_OF_AN_EVENT, TriedLies
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem, PossibleEvent
from poqi_core.messages.events import Received
from poqi_core.node.early_messages import can_affect
from poqi_core.runs.lock_step_rounds import RoundRules
from poqi_traces.effects import has_effect, results_in


class SkippedEvents:
    """The :class:`.Premise` of ``system``; states and events are their numbers in ``rules``."""

    def __init__(self, system: PoqiSystem, rules: RoundRules) -> None:
        self._system, self._rules = system, rules
        self._slot = cache(self._find_slot)
        self._counting: dict[int, set[int]] = {}
        self._left: dict[int, list[int]] = {}
        """Node state -> the lies that may still have an effect in its current view or ballot."""

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether the view or the sample of ``message`` is over."""
        received = cast("Received", self._rules.events.values[message])
        node = self._rules.states.values[state]
        return not can_affect(self._system.instance.config, node, received.message)

    def try_lies(self, state: int, lies: Sequence[int]) -> TriedLies:
        """Return the ``lies`` that count in ``state``; keep those that may count in the next."""
        rules, left = self._rules, self._list_lies_to_try(state, lies)
        before, loud, noted = rules.states.values[state], [], {}
        for lie in left:
            # A node ignores most lies, which would fill the cache of ``effect``.
            if lie in self._counting.get(rules.came_from.get(state, state), ()):
                effect = rules.effect(state, lie)
                after, outputs = rules.states.values[effect.state], effect.outputs
            else:
                after, outputs = rules.step(before, rules.events.values[lie])
            if has_effect(before, after, outputs):
                reached = rules.effect(state, lie).state
                if results_in(outputs):
                    loud.append(lie)
                else:
                    noted[lie] = reached
            if not self._system.ignores_until_next_stage(outputs[0]):
                self._left[state].append(lie)
        count_work(WORK_OF_AN_EVENT * len(left))
        self._counting[state] = {*loud, *noted}
        return loud, noted

    def _list_lies_to_try(self, state: int, lies: Collection[int]) -> Collection[int]:
        """Return ``lies``, except those about other views, and those ignored for this view."""
        system, states = self._system, self._rules.states.values
        before, slots = self._rules.came_from.get(state), system.slots(0, states[state])
        self._left[state] = []
        # Slots can open within a stage, as those of the votes for a proposal that has arrived.
        if before in self._left and system.slots(0, states[before]) == slots:
            if system.stage(0, states[before]) == system.stage(0, states[state]):
                return self._left[before]
        return [lie for lie in lies if slots is None or self._slot(lie) in slots]

    def _find_slot(self, lie: int) -> Hashable:
        return self._system.slot(PossibleEvent(self._rules.events.values[lie], None))


def premise_of(system: PoqiSystem, rules: RoundRules) -> SkippedEvents | None:
    """Return what a search of ``system`` may skip; None if it tries everything."""
    may_skip = system.instance.config.uses_evidence and not system.tries_everything
    return SkippedEvents(system, rules) if may_skip else None
