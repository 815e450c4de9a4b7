"""Postpone a lie that a node only notes, for as long as the steps show that it makes no difference.

Such lies, like a commit that is merely counted, give a node ten times as many states.  With this
module, :mod:`.search` visits few of these states, and still reaches the same records.

A lie is *quiet* in a state if the node sends nothing, records nothing, and waits for the same
sample and timers afterwards.  The states *above* a state are those to which quiet lies lead.

An event is *alike* in a state and one above it if it has the same outputs in both, changes both or
neither, and the upper result is above the lower result.  Then "the lies, and then the event" ends
exactly as "the event, and then some quiet lies".  A state *stands in* for one above it if all that
can happen there is alike: the due events, and the lies that are not quiet.

**Claim.**  Each state that a node can reach is above one that the search visits, with the same due
events, mail and record.  Quiet lies keep that true by definition.  For the rest:

1. *Within a round*, the search takes no quiet lie by itself, but goes straight to the states that
   it needs as stand-ins (:meth:`QuietLies.list_stand_ins`).  So each other event is taken in a
   state in which it is alike.
2. *At a round's end*, a stand-in can end too, and keeps the same early messages.  So an end that is
   above another one can be dropped (:meth:`QuietLies.keep_lowest`).
3. *At a round's beginning*, it is too late to postpone a lie on which the timers depend.  So a
   member of a set *stands for* only those states above it that begin the round alike: the node
   waits as long, and the same events are too early (:meth:`QuietLies.list_alike`).  The others get
   members of their own (:meth:`QuietLies.list_unlike`).  Before the first round nobody has lied,
   so there a member stands only for itself.

The search visits no state that a node cannot reach, since it moves upwards only by real lies.

This assumes nothing about the rules: ``step`` runs in both states, and the results are compared.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator
from functools import cache
from itertools import islice

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_core.runs.lock_step_rounds import NodeInRound
from poqi_core.sameness import are_same


class QuietLies:
    """Which states of a node a search needs.  States and events are numbers in ``RoundRules``.

    ``wait`` tells how long a node at the beginning of a round waits before it acts.

    Attributes:
        quiet: state -> each of its quiet lies -> the next state.
        above: state -> that state and all above it, nearest first.
    """

    def __init__(self, events: NodeEvents, wait: Callable[[NodeInRound], Hashable]) -> None:
        self._events = events
        self._rules = events.rules
        self._wait = wait
        self.quiet = cache(self._find_quiet)
        self.above = cache(self._find_above)
        self._awaited = cache(self._rules.find_awaited)
        self._loud = cache(self._find_loud)
        self._differing = cache(self._find_differing)
        self._differing_by_lies = cache(self._find_differing_by_lies)
        self._stand_ins = cache(self._choose_stand_ins)
        self._unlike = cache(self._find_unlike)

    def _find_quiet(self, state: int) -> dict[int, int]:
        check_budget()
        if self._rules.can_crash(state) or not self._rules.is_within_limits(state):
            return {}
        (_, noted), awaited = self._events.tried(state), self._awaited(state)
        if all(self._awaited(upper) == awaited for upper in noted.values()):
            return noted
        return {lie: upper for lie, upper in noted.items() if self._awaited(upper) == awaited}

    def _find_above(self, state: int) -> Collection[int]:
        queue, found = [state], {state: None}  # Unlike a set, a dictionary keeps the order.
        for lower in queue:
            for upper in self.quiet(lower).values():
                if upper not in found:
                    found[upper] = None
                    queue.append(upper)
        return found

    def _list_others_above(self, state: int) -> Iterable[int]:
        return islice(self.above(state), 1, None)

    def _list_timers(self, state: int) -> Iterable[int]:
        timers = self._rules.running_timers(state)
        return timers.known + timers.added

    # 1. Within a round

    def list_stand_ins(self, here: NodeInRound, timers: Iterable[int] = ()) -> list[int]:
        """Return states that, with the node's own, stand in for all above it.

        The ``timers`` count as due, and so do the added ones.
        """
        if here.crashed or not self.quiet(here.state):
            return []
        # The node's own state serves for the other events, so they need no comparing.
        events = *here.due, *here.uncertain, *timers, *self._rules.running_timers(here.state).added
        differing = [event for event in events if self._differing(here.state, event)]
        return self._stand_ins(here.state, frozenset(differing))

    def _choose_stand_ins(self, state: int, due: frozenset[int]) -> list[int]:
        chosen, served = [], set[int]()
        for lower in self.above(state):
            if lower not in served:
                chosen.append(lower)
                left = set(self.above(lower)).difference(self._differing_by_lies(lower))
                served |= left.difference(*(self._differing(lower, event) for event in due))
        return chosen[1:]

    def _find_loud(self, state: int) -> list[int]:
        (with_results, noted), quiet = self._events.tried(state), self.quiet(state)
        return with_results if quiet is noted else [*with_results, *(noted.keys() - quiet.keys())]

    def _find_differing_by_lies(self, lower: int) -> tuple[int, ...]:
        """Return the states above ``lower`` with a lie that is neither quiet nor alike."""
        uppers = defaultdict(list)
        for upper in self._list_others_above(lower):
            for lie in self._loud(upper):
                uppers[lie].append(upper)
        return tuple({one for lie in uppers for one in self._compare(lower, lie, uppers[lie])})

    def _find_differing(self, lower: int, event: int) -> tuple[int, ...]:
        return tuple(self._compare(lower, event, self._list_others_above(lower)))

    def _compare(self, lower: int, event: int, uppers: Iterable[int]) -> Iterator[int]:
        """Yield the ``uppers`` in which ``event`` is not alike."""
        low, _, _, outputs = self._rules.effect(lower, event)
        # A record can depend on the next state, so a step that shows something must have the same.
        shows = self._events.shown(lower, event) is not None
        for upper, up, others in self._rules.list_results(event, uppers):
            is_same = (low == lower) == (up == upper) and are_same(outputs, others)
            if not (is_same and (low == up or (not shows and up in self.above(low)))):
                yield upper

    # 2. At a round's end

    def keep_lowest(self, states: Collection[int]) -> set[int]:
        """Return ``states`` without those that are above another one."""
        kept = set(states)
        for state in sorted(states):
            if state in kept:  # Edited rules can have two states that are above each other.
                kept.difference_update(self._list_others_above(state))
        return kept

    # 3. At a round's beginning

    def list_alike(self, member: NodeInRound) -> list[int]:
        """Return the states that a ``member`` of a set stands for, with its own."""
        return [state for state in self.above(member.state) if self._begins_alike(member, state)]

    def list_unlike(self, end: NodeInRound, member: NodeInRound) -> list[int]:
        """Return states that stand for the ends above ``end`` for which ``member`` does not.

        ``member`` is ``end`` with the next round's mail.
        """
        if not self.quiet(member.state):
            return []
        # A state above is such an end if the messages that ``end`` keeps are too early there, too.
        kept = end.due | end.uncertain
        return [state for state in self._unlike(member) if kept <= self._list_early(end, state)]

    def _find_unlike(self, member: NodeInRound) -> list[int]:
        stand_ins = self.list_stand_ins(member, self._list_timers(member.state))
        return [state for state in stand_ins if not self._begins_alike(member, state)]

    def _begins_alike(self, member: NodeInRound, state: int) -> bool:
        if self._wait(member) != self._wait(member._replace(state=state)):
            return False
        return self._list_early(member, member.state) == self._list_early(member, state)

    def _list_early(self, here: NodeInRound, state: int) -> set[int]:
        """Return the events that are due for the node ``here``, but too early in ``state``."""
        effect = self._rules.effect
        return {event for event in here.due | here.uncertain if effect(state, event).waits}
