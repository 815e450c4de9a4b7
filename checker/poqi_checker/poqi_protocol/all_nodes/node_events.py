"""What can happen to one node within a lock-step round, and what properties see of it.

All searches of rounds take a node's events from here, including those of :mod:`.rounds`.
States and events are their numbers in :class:`poqi_core.runs.lock_step_rounds.RoundRules`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property, partial
from typing import Protocol

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.records import REMARKS, Facts, observed_outputs
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules, TriedLies
from poqi_core.interning import Numbering
from poqi_core.messages.events import Received, RoundEnded, Sample
from poqi_core.messages.quoted_signatures import Statement
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.lock_step_rounds import NodeInRound
from poqi_core.sameness import KeyedNumbering
from poqi_traces.effects import has_effect

type Lies = Callable[[Instance], Iterable[tuple[Received, tuple[Statement, ...]]]]
"""Lists what the liars of a case can send, each with the honest statements that it quotes."""


class Premise(Protocol):
    """Which events have no effect, so that a search need not try them; as in ``SharedRules``."""

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether ``message`` has no effect in ``state``, nor in any later one."""

    def try_lies(self, state: int, lies: Sequence[int]) -> TriedLies:
        """Return the ``lies`` that count in ``state``."""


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
        """Only a ``premise`` lets an event go untried; properties see no ``hidden`` outputs."""
        self.instance, self.rules = instance, rules
        self._list_lies, self._premise, self._hidden = lies, premise or rules, hidden
        self.is_stale = cache(self._find_stale)
        """Whether a node in a state ignores a message, now and in all later states."""
        self._skips_idle = instance.config.has_broadcast and premise is not None
        """With broadcast, an event that has no effect now has none later in the round either."""
        self._signed: Numbering[Statement] = KeyedNumbering()
        self.tried = cache(self._try_lies)
        """Node state -> its lies with results, and its noted ones with their next states."""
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
            if not isinstance(event, Received | Sample):
                rules.note_due(here.state, number)
            if isinstance(event, Sample) and rules.can_crash(here.state):
                for label in range(self.instance.labels):
                    yield events.number(Sample(event.index, label))
            else:
                yield number
        if losses > 0:
            for number in rules.premature_timers(here):
                rules.note_due(here.state, number)
                yield number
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
        return not self.instance.may_go_back and self._premise.is_stale(state, event)

    def without_stale(self, here: NodeInRound) -> NodeInRound:
        """Return the node without its messages if it has left the bounds, or that are stale."""
        stale = [event for event in here.due if self.is_stale(here.state, event)]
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
            loud, noted = self.tried(state)
            self._lies[state] = sorted([*loud, *noted])
        return (lie for lie in self._lies[state] if not self.byzantine[lie] & ~signed)

    @cached_property
    def _every_lie(self) -> list[int]:
        return list(self.byzantine)

    def _try_lies(self, state: int) -> TriedLies:
        return self._premise.try_lies(state, self._every_lie)
