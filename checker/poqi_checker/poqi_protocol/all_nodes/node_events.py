"""What can happen to one node within a lock-step round, and what properties see of it.

All searches of rounds take a node's events from here, including those of :mod:`.rounds`.
States and events are their numbers in :class:`poqi_core.runs.lock_step_rounds.RoundRules`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from copy import copy
from functools import cache, cached_property, partial
from typing import Protocol, Self, TypeAlias

from poqi_checker.budget import count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.records import REMARKS, Facts, observed_outputs
from poqi_core.interning import Numbering
from poqi_core.messages.events import Received, RoundEnded, Sample
from poqi_core.messages.quoted_signatures import Statement
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules
from poqi_core.runs.run import Run
from poqi_traces.effects import has_effect

WORK_OF_AN_EVENT = 10
"""The work of trying one event at a node."""

_WORK_OF_ANY_LIE = 1
"""The same if every lie is tried, since a node ignores most of them at once."""

Lies: TypeAlias = Callable[[Instance], Iterable[tuple[Received, tuple[Statement, ...]]]]
"""Lists what the liars of a case can send, each with the honest statements that it quotes."""


class Premise(Protocol):
    """Which events have no effect, so that a search need not try them."""

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether ``message`` has no effect in ``state``, nor in any later one."""

    def list_lies_to_try(self, state: int, lies: Collection[int]) -> Collection[int]:
        """Return those of ``lies`` that may have an effect in ``state``."""

    def note_lie(self, state: int, lie: int, outputs: tuple[Output, ...]) -> None:
        """Learn the ``outputs`` of one of these lies."""


class SharedRules(RoundRules):
    """The rules of a round, whose cached steps can serve other predictions too."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._within_limits: dict[int, bool] = {}
        self._without_timer: set[int] = set()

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

    def with_predictions_of(self, run: Run) -> Self:
        """Return the rules for ``run``, which has other predictions, with the same caches."""
        other = copy(self)
        other._run = run
        return other


class NodeEvents:
    """The possible events of a node: those that are due, further timers, lies and a crash.

    Two arguments recur.  ``losses`` is how many messages the network could still lose when the
    round began.  ``signed`` is a bit mask of the statements that honest nodes have signed so far,
    which liars can quote.  Both are 0 for the published protocol in reliable rounds.
    """

    def __init__(
        self,
        instance: Instance,
        rules: SharedRules,
        lies: Lies,
        premise: Premise | None = None,
        hidden: tuple[type[Output], ...] = (*REMARKS, Send),
    ) -> None:
        """Without a ``premise``, every event is tried; properties do not see ``hidden`` outputs."""
        self.instance, self.rules = instance, rules
        self._list_lies, self._premise, self._hidden = lies, premise, hidden
        self._is_stale = cache(self._find_stale)
        self._skips_idle = instance.config.has_broadcast and premise is not None
        """With broadcast, an event that has no effect now has none later in the round either."""
        self._signed: Numbering[Statement] = Numbering()
        self._lies: dict[int, list[int]] = {}
        """Node state -> the messages of faulty nodes that count in it."""

    def possible(self, here: NodeInRound, losses: int = 0, signed: int = 0) -> Iterator[int]:
        """Yield each event that can happen next to the node ``here``, except a crash."""
        rules, events = self.rules, self.rules.events
        if here.crashed or here.round_over or not rules.is_within_limits(here.state):
            return
        losses -= here.lost
        uncertain = (
            filter(partial(self._can_happen, here), here.uncertain) if here.uncertain else ()
        )
        for number in (*here.due, *uncertain):
            effect, event = rules.effect(here.state, number), events.values[number]
            if effect.waits or (self._skips_idle and not self._counts(here.state, number)):
                continue
            if isinstance(event, RoundEnded) and number in here.due:
                if rules.pending(here, losses) != [number]:
                    continue
                yield from rules.timers_before_round_end(here)
            if isinstance(event, Sample) and rules.can_crash(here.state):
                for label in range(self.instance.labels):
                    yield events.number(Sample(event.index, label))
            else:
                yield number
        if losses > 0:
            yield from rules.premature_timers(here)
        yield from self.lies(here.state, signed)

    def _can_happen(self, here: NodeInRound, event: int) -> bool:
        """Return False for an uncertain timer that the node has stopped, or would ignore."""
        if isinstance(self.rules.events.values[event], Received):
            return True
        return not self.rules.is_cancelled(here, event) and self._counts(here.state, event)

    def _counts(self, state: int, event: int) -> bool:
        effect, states = self.rules.effect(state, event), self.rules.states.values
        return has_effect(states[state], states[effect.state], effect.outputs)

    def _find_stale(self, state: int, event: int) -> bool:
        if not isinstance(self.rules.events.values[event], Received):
            return False
        if not self.rules.is_within_limits(state):
            return True
        return self._premise is not None and self._premise.is_stale(state, event)

    def without_stale(self, here: NodeInRound) -> NodeInRound:
        """Return the node without its messages if it has left the bounds, or that are stale."""
        if self._premise is None and self.rules.is_within_limits(here.state):
            return here
        stale = [event for event in here.due if self._is_stale(here.state, event)]
        return here._replace(due=here.due.difference(stale)) if stale else here

    def can_crash(self, here: NodeInRound) -> bool:
        """Return whether the node ``here`` can crash now."""
        return not (here.crashed or here.round_over) and self.rules.can_crash(here.state)

    def shown(self, state: int, event: int) -> Facts | None:
        """Return what properties need to know about ``event`` in ``state``; None if nothing."""
        if self.rules.can_crash(state):
            return None
        effect = self.rules.effect(state, event)
        facts = observed_outputs(effect.outputs, self._hidden)
        after = self.rules.states.values[effect.state]
        return Facts(facts, after, effect.state == state) if facts else None

    @cached_property
    def byzantine(self) -> Mapping[int, int]:
        """Event number of each possible lie -> bit mask of the honest statements that it quotes."""
        return {
            self.rules.events.number(received): self._signed.mask(quotes)
            for received, quotes in self._list_lies(self.instance)
        }

    def lies(self, state: int, signed: int) -> Iterator[int]:
        """Yield the messages of faulty nodes that can arrive in ``state`` and count there."""
        if state not in self._lies:
            self._try_lies(state)
        return (lie for lie in self._lies[state] if not self.byzantine[lie] & ~signed)

    def _try_lies(self, state: int) -> None:
        rules, premise = self.rules, self._premise
        lies = premise.list_lies_to_try(state, self.byzantine) if premise else self.byzantine
        before, events = rules.states.values[state], rules.events.values
        counting = []
        # A node ignores most lies, which would fill the cache of ``rules.effect``.  So a lie goes
        # through that cache at once only if it has counted in the state before this one.
        likely = set(self._lies.get(rules.came_from.get(state, state), ()))
        for lie in lies:
            if lie in likely:
                effect = rules.effect(state, lie)
                after, outputs = rules.states.values[effect.state], effect.outputs
            else:
                after, outputs = rules.step(before, events[lie])
            if has_effect(before, after, outputs):
                rules.effect(state, lie)  # The numbers of states follow the order of the lies.
                counting.append(lie)
            if premise:
                premise.note_lie(state, lie, outputs)
        count_work((WORK_OF_AN_EVENT if premise else _WORK_OF_ANY_LIE) * len(lies))
        self._lies[state] = counting
