"""The rules of a round, as the searches need them: ``step`` on each state and each event."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from copy import copy
from typing import Self

from poqi_checker.budget import count_work
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import Output
from poqi_core.protocols.running_timers import sort_timers
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules
from poqi_core.runs.run import Run
from poqi_traces.effects import has_effect, results_in

WORK_OF_AN_EVENT = 10
"""The work of trying one event at a node."""

type TriedLies = tuple[list[int], dict[int, int]]
"""The lies that count in a state: those with results, and each *noted* one with its next state."""


class SharedRules(RoundRules):
    """The rules of a round, whose cached steps can serve other predictions too."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._within_limits: dict[int, bool] = {}
        self._without_timer: set[int] = set()
        self._counting: dict[int, set[int]] = {}

    def try_lies(self, state: int, lies: Sequence[int]) -> TriedLies:
        """Return the ``lies`` that count in ``state``."""
        return self.try_each(state, lies)[0]

    def try_each(self, state: int, lies: Sequence[int]) -> tuple[TriedLies, list[Output]]:
        """Return :meth:`try_lies` by a step for each lie, and the first output of each step."""
        before, loud, noted, firsts = self.states.values[state], [], {}, []
        # A node ignores most lies, which would fill the cache of ``effect``.  So a lie goes through
        # that cache at once only if it has counted in the state before this one.
        likely = self._counting.get(self.came_from.get(state, state), ())
        for lie in lies:
            if lie in likely:
                effect = self.effect(state, lie)
                after, outputs = self.states.values[effect.state], effect.outputs
            else:
                after, outputs = self.step(before, self.events.values[lie])
            if has_effect(before, after, outputs):
                reached = self.effect(state, lie).state
                if results_in(outputs):
                    loud.append(lie)
                else:
                    noted[lie] = reached
            firsts.append(outputs[0])
        count_work(WORK_OF_AN_EVENT * len(lies))
        self._counting[state] = {*loud, *noted}
        return (loud, noted), firsts

    def note_due(self, state: int, event: int) -> None:
        """Learn that a timer can expire in ``state``; a search asks for its effect much earlier."""

    def list_results(
        self, event: int, states: Iterable[int]
    ) -> Iterator[tuple[int, int, tuple[Output, ...]]]:
        """Yield each of ``states``, with the next state and the outputs after ``event``."""
        for state in states:
            effect = self.effect(state, event)
            yield state, effect.state, effect.outputs

    def find_awaited(self, state: int) -> Hashable:
        """Return all that the rules of a round read of a state, besides the effects of events."""
        return self._read_awaited(self.states.values[state])

    def _read_awaited(self, state: NodeState) -> Hashable:
        run = self._run
        return awaited_sample(state), sort_timers(run.config, state), run.is_within_limits(state)

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether ``message`` is known to have no effect in ``state`` or later."""
        return False

    def is_within_limits(self, state: int) -> bool:
        """Return whether a node in ``state`` is within the limits; a search asks that often."""
        if state not in self._within_limits:
            self._within_limits[state] = super().is_within_limits(state)
        return self._within_limits[state]

    def due_without_mail(self, here: NodeInRound) -> frozenset[int]:
        """Return what ``begin`` makes due besides mail and timers: early messages, and a sample."""
        return here.due.union(self._events_without_message(here))

    def has_met_timer(self) -> bool:
        """Return whether a timer has an effect in one of the known states."""
        for state in range(len(self.states)):
            if state not in self._without_timer and self.is_within_limits(state):
                timers = self.running_timers(state)
                if self.effective(NodeInRound(state), timers.known + timers.added):
                    return True
                self._without_timer.add(state)
        return False

    def are_runs_finite(self) -> bool:
        """Return whether the known steps allow no endless run.

        That is so if no node sends without a change of its state, and no state leads to itself.
        """
        if any(one.sent and one.state == state for (state, _), one in self._effects.items()):
            return False
        later: list[list[int]] = [[] for _ in self.states.values]
        earlier = [0] * len(later)
        for state, after in self.transitions():
            later[state].append(after)
            earlier[after] += 1
        # A topological order; ``graphlib`` would take several times the time and the memory.
        order = [state for state, count in enumerate(earlier) if not count]
        for state in order:
            for after in later[state]:
                earlier[after] -= 1
                if not earlier[after]:
                    order.append(after)
        return len(order) == len(later)

    def close(self) -> None:
        """Free the caches, after which these rules cannot be used.

        They form cycles, which the garbage collector would take much longer to find.
        """
        vars(self).clear()

    def with_predictions_of(self, run: Run) -> Self:
        """Return the rules for ``run``, which has other predictions, with the same caches."""
        other = copy(self)
        other._run = run
        return other
