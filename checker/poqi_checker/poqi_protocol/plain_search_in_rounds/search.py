"""Search every run of the published protocol in reliable rounds, with a set of states per node.

This is the plain search.  The round is that of ``RoundRules``, which calls the protocol's ``step``.
A node's possible events, lies included, are those of :mod:`..all_nodes.node_events`.

**Why sets.**  Lies that a node only counts give it hundreds of ways to end a round, which no other
node can tell apart.  So a *global state* has a set of local states for each node, and stands for
every *choice* of one member from each set.  A *local state* includes the node's *record*, such as
its decisions, which is all that properties read.

**Claim.**  The choices of the global states are exactly the ways in which a round can begin, before
its timers.  That is true of the first global state, and each step below keeps it true.

1. *Start the timers.*  Timers expire only if all nodes are idle, and then only the shortest.  So
   each set is split by what its members wait for.  In a combination of such parts, the same nodes'
   timers expire for every choice.  If nodes can only resend, each choice is taken by itself.
   An added timer may expire in any such round, and the combination is also taken with the other
   timers postponed.
2. *Play the round.*  A message arrives only in the next round.  A liar can send any lie to any node
   at any time, since no message of this protocol quotes a signature.  So nodes are independent
   within a round, and each runs alone: from every member of its set, in every order of events.
3. *Deliver the mail.*  A node's ends of the round are grouped by the messages that it has sent.  In
   a combination of such groups, every choice has sent the same mail.  So delivering that mail to
   each member gives a next global state.
4. *Join.*  Global states that differ in only one node's set become one, with the union of these
   sets.  It stands for the same choices, since (A x C) | (B x C) = (A | B) x C.
   A global state is skipped if each of its choices is in one whose round has been played.

**Quiet lies.**  A member also stands for some states to which lies lead that the node only notes.
The claim counts these among the choices.  :mod:`.quiet_lies` shows that they need no round of their
own; where no lie is quiet, its methods change nothing.

**Properties.**  By the independence in step 2, any records that the nodes can each have during a
round occur together in some run.  The search yields all these combinations, and no other.

**Termination.**  Step 1 also finds the choices in which all nodes are idle and have no timer.  A
run ends there if liars stay silent.  It is *stuck*, unless it is *cut*: an honest node has left the
bounds.  No run is *endless* if a node sends only when its state changes, and cannot return to an
earlier state.

**What is trusted.**  Every lie that the caller lists, and every due message, is tried in every
state; the step may come from the caller's memory.  It counts if it changes the state, or makes the
node send or record something.  What remains is in ``docs/design/givens.md``: above all, that
``step`` is pure, and that the list has every lie that matters.  The search keeps one of several
equal messages; :mod:`..all_nodes.equal_messages` tries whether that matters.

Begin to read at :meth:`PlainSearchInRounds.explore`, the loop over the four steps.

A node stops at the bounds on samples and views, and the search ends when no global state is new.
"""

from collections import defaultdict
from collections.abc import Container, Hashable, Iterable, Iterator, Sequence
from functools import cache
from itertools import filterfalse, islice, product
from math import inf
from typing import NamedTuple, cast

from poqi_checker.budget import Budget, ExhaustedError, check_budget
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.records import Recorder
from poqi_checker.poqi_protocol.plain_search_in_rounds.quiet_lies import QuietLies
from poqi_core.history import Facet, Record
from poqi_core.interning import Numbering
from poqi_core.messages.events import Crash, Received
from poqi_core.protocols.running_timers import duration
from poqi_core.runs.lock_step_rounds import NOTHING, NodeInRound
from poqi_core.runs.run import Run
from poqi_core.sameness import KeyedNumbering

type LocalState = tuple[NodeInRound, int]
"""A node within a round, and the number of its record."""

type StateSet = frozenset[int]
"""Local states of one node, by their numbers."""

type GlobalState = tuple[StateSet, ...]
"""A set for each node of ``Run.running``.  A node's index there is its *place*."""


# How long a node waits, unless that is the ``duration`` of a timer.  The shortest wait ends first.
_BUSY = -inf  # A sample or a message has an effect.
_RESENDS = 1e9  # Its timeout would only repeat messages, which comes after all other timers.
_NEVER = inf

_ANY_ROUND = 0
"""The number of a round matters only to a partition."""

_ABSENT = NodeInRound(0, crashed=True)
"""A stand-in for another node, which does nothing."""


class Wait(NamedTuple):
    """How long a node waits before it acts, and whether an added timer can end that at any time."""

    length: float
    has_added_timer: bool = False


class Mail(NamedTuple):
    """Messages: those that arrive, and those that may, as their sender crashed while sending.

    Sent messages are numbers in ``RoundRules.packets``, and arriving ones in ``RoundRules.events``.
    """

    certain: frozenset[int] = NOTHING
    uncertain: frozenset[int] = NOTHING


class NodeRound(NamedTuple):
    """The records that a node can have during a round, and its ends, by the mail that it sends."""

    records: frozenset[int]
    ends: dict[Mail, StateSet]


class NodeRounds:
    """What a node does alone, above all step 2.  Cases with the same lies can share this object."""

    def __init__(self, events: NodeEvents, facets: Facet) -> None:
        self.events = events
        self.locals: Numbering[LocalState] = Numbering()
        self.records: Numbering[Record] = KeyedNumbering()
        self.recorder = Recorder(facets)
        self.inboxes = cache(self._find_inboxes)
        self.wait = cache(self._find_wait)
        self.lies = QuietLies(events, self.wait)
        self._lowest = cache(self._find_lowest)
        self._interned: dict[Hashable, Hashable] = {}
        self._rules = events.rules
        # The known results of ``_extend_record``, ``play``, ``steps`` and ``end``.
        self._extended: dict[tuple[int, int, int], int] = {}
        self._rounds: dict[StateSet, NodeRound] = {}
        self._successors: dict[int, tuple[int, ...]] = {}
        self._ends: dict[int, tuple[Mail, int] | None] = {}

    def close(self) -> None:
        """Free the caches, which form cycles; the rules stay."""
        for part in self.lies, self.events, self:
            vars(part).clear()

    def intern[Value: Hashable](self, value: Value) -> Value:
        """Return one object for all equal values, which then compare at once."""
        return cast("Value", self._interned.setdefault(value, value))

    def play(self, starts: StateSet) -> NodeRound:
        """Try every order of events, from every member of ``starts``."""
        if starts not in self._rounds:
            reached = self._reach(starts)
            groups = defaultdict(set)
            for mail, end in filter(None, map(self._ends.get, reached)):
                groups[mail].add(end)
            self._rounds[starts] = NodeRound(
                frozenset([self.locals.values[local][1] for local in reached]),
                {mail: self._lowest(frozenset(ends)) for mail, ends in groups.items()},
            )
        return self._rounds[starts]

    def _reach(self, starts: StateSet) -> set[int]:
        reached, frontier = set(starts), set(starts)
        while frontier:
            for local in frontier.difference(self._successors):
                self._successors[local] = tuple(self._next(local))
                self._ends[local] = self.end(local)
            frontier = {after for local in frontier for after in self._successors[local]} - reached
            reached |= frontier
        return reached

    def _next(self, local: int) -> Iterator[int]:
        """Yield the next local states; take quiet lies only where they make a difference."""
        here = self.locals.values[local][0]
        yield from (after for _, after in self.steps(local, but=self.lies.quiet(here.state)))
        yield from self.moved(local, self.lies.list_stand_ins(here))

    def moved(self, local: int, states: Iterable[int]) -> list[int]:
        """Return a local state with each of ``states`` in place of its own."""
        here, record = self.locals.values[local]
        return [self.locals.number((here._replace(state=state), record)) for state in states]

    def stands_for(self, member: int) -> list[int]:
        """Return the local states that a member of a set stands for, with itself."""
        return self.moved(member, self.lies.list_alike(self.locals.values[member][0]))

    def _find_lowest(self, ends: StateSet) -> StateSet:
        """Return ``ends`` without those to which quiet lies lead from another one."""
        groups: dict[Hashable, dict[int, int]] = defaultdict(dict)
        for end in ends:
            here, record = self.locals.values[end]
            groups[here._replace(state=0), record][here.state] = end
        lowest = [one[state] for one in groups.values() for state in self.lies.keep_lowest(one)]
        return self.intern(frozenset(lowest))

    def steps(self, local: int, but: Container[int] = ()) -> Iterator[tuple[int, int]]:
        """Yield each possible event, except those in ``but``, with the next local state."""
        check_budget()
        rules, (here, record) = self._rules, self.locals.values[local]
        for event in self.events.possible(here):
            if event not in but:
                for after in self._take(here, record, event):
                    yield event, after
        if self.events.can_crash(here):
            yield rules.events.number(Crash()), self.locals.number((rules.crash(here), record))

    def _take(self, here: NodeInRound, record: int, event: int) -> Sequence[int]:
        """Return the local states after ``event``; there is one, as ``step`` is a function."""
        after = self.events.without_stale(self._rules.apply(here, event))
        return (self.locals.number((after, self._extend_record(record, here.state, event))),)

    def _extend_record(self, record: int, state: int, event: int) -> int:
        key = record, state, event
        if key not in self._extended:
            if (facts := self.events.shown(state, event)) is not None:
                longer = self.recorder.extend(self.records.values[record], facts)
                record = self.records.number(longer)
            self._extended[key] = record
        return self._extended[key]

    def end(self, local: int) -> tuple[Mail, int] | None:
        """End the round: return the node's mail, and the node without it; None if it must go on."""
        here, record = self.locals.values[local]
        if self._rules.pending(here, losses=0):
            return None
        end = self._rules.end(here)
        rest = end._replace(sent=NOTHING, latest=NOTHING)
        return self.intern(Mail(end.sent, end.latest)), self.locals.number((rest, record))

    def _find_inboxes(self, sent: tuple[Mail, ...]) -> list[Mail]:
        """Return what arrives at each node, as events, if each has ``sent`` that mail."""
        rules = self._rules
        # Who gets a message does not depend on any state, so the first states can stand in.
        senders = [
            here._replace(sent=mail.certain, latest=mail.uncertain)
            for here, mail in zip(rules.start, sent, strict=True)
        ]
        return [
            self.intern(Mail(self._list_messages(here.due), self._list_messages(here.uncertain)))
            for here in rules.begin(_ANY_ROUND, senders)
        ]

    def _list_messages(self, events: Iterable[int]) -> frozenset[int]:
        values = self._rules.events.values
        return frozenset([event for event in events if isinstance(values[event], Received)])

    def _find_wait(self, here: NodeInRound) -> Wait:
        """Return how long a node at the beginning of a round waits before it acts."""
        check_budget()
        rules = self._rules
        if rules.are_busy([here]):
            return Wait(_BUSY)
        has_added = bool(rules.effective(here, rules.added_timers(here)))
        if timers := rules.timers(here):
            return Wait(min(duration(rules.events.values[timer]) for timer in timers), has_added)
        return Wait(_RESENDS if rules.resending_timers(here) else _NEVER, has_added)


class PlainSearchInRounds:
    """The search of one case.  ``run`` has its predictions and bounds, and no events.

    Attributes:
        came_from: global state -> the sets with which the round before it began; None for the first
            state.  The states are in the order in which they were found.
        states: the number of global states, after joining.
        transitions: how many combinations of mail were delivered.
        stuck: records with which a run is stuck -> sets of idle nodes that have them.
        is_cut: True if an honest node leaves the bounds in some run.
    """

    def __init__(self, nodes: NodeRounds, run: Run) -> None:
        self.nodes = nodes
        self.came_from: dict[GlobalState, GlobalState | None] = {}
        self.states = self.transitions = 0
        self.stuck: dict[tuple[int, ...], GlobalState] = {}
        self.is_cut = False
        self._latest_view = run.start_view
        self._rules = nodes.events.rules.with_predictions_of(run)
        self._locals = nodes.locals
        # The same sets and mail recur in many global states, so these methods keep their results.
        self._receive = cache(self._find_received)
        self._due_without_mail = cache(self._rules.due_without_mail)
        self._members = cache(self._find_members)
        self._lowest_view = cache(self._find_lowest_view)
        self._uncut = cache(self._find_uncut)
        self._idle = cache(self._find_idle)

    def explore(self, budget: Budget) -> Iterator[tuple[GlobalState, tuple[int, ...]]]:
        """Yield each reachable combination of records, with the sets that begin its round.

        A combination comes once, and once more if it is later added to :attr:`stuck`.

        Raises:
            ExhaustedError: a limit was reached, or Ctrl-C was pressed.
        """
        self.came_from |= dict.fromkeys(self.list_first_states())
        # Any order would do.  States in low views go first, so that more states wait to be joined.
        waiting = defaultdict(list, {0: list(self.came_from)})
        yielded: set[tuple[int, ...]] = set()
        played = PlayedStates()
        while waiting:
            known = len(self.stuck)
            wave = self._begin_rounds(played.add_new(waiting.pop(min(waiting))))
            yielded.difference_update(islice(self.stuck, known, None))
            self.states += len(wave)
            self._report_views(wave, budget)
            if not budget.spend(len(wave), depth=0):
                raise ExhaustedError
            for begun in wave:
                rounds = [self.nodes.play(members) for members in begun]
                for records in product(*(one.records for one in rounds)):
                    check_budget()
                    if records not in yielded:
                        yielded.add(records)
                        yield begun, records
                for groups in product(*(one.ends.items() for one in rounds)):
                    self.transitions += 1
                    after = self.deliver(groups)
                    if after not in self.came_from:
                        self.came_from[after] = begun
                        self.is_cut |= any(len(self._uncut(one)) < len(one) for one in after)
                        waiting[sum(map(self._lowest_view, after))].append(after)

    def close(self) -> None:
        """Free the caches of this case, which form cycles too."""
        vars(self).clear()

    def _report_views(self, wave: Iterable[GlobalState], budget: Budget) -> None:
        """Tell the progress line how many of the views some node has surely begun."""
        case = self.nodes.events.instance
        views = (self._lowest_view(members) for state in wave for members in state)
        self._latest_view = min(case.last_view, max([self._latest_view, *views]))
        budget.work.views = (
            self._latest_view - case.start_view + 1,
            case.last_view - case.start_view + 1,
        )

    def list_first_states(self) -> list[GlobalState]:
        """Return the global states with which runs begin."""
        empty = self.nodes.records.number(Record())
        starts = [self._locals.number((here, empty)) for here in self._rules.start]
        return [tuple(frozenset([self.with_mail(start, Mail())]) for start in starts)]

    def _find_lowest_view(self, members: StateSet) -> int:
        return min(self._rules.states.values[self._node(local).state].view for local in members)

    # Step 1: start the timers

    def _begin_rounds(self, states: Iterable[GlobalState]) -> list[GlobalState]:
        # Parts in which no timer expires are joined again at once.
        return [begun for state in states for begun in join(self._start_timers(state))]

    def _start_timers(self, state: GlobalState) -> Iterator[GlobalState]:
        """Yield global states with the choices of ``state``, and the expiring timers due."""
        for parts in product(*map(self._split_by_wait, state)):
            check_budget()
            shortest = min(wait.length for wait, _ in parts)
            if shortest == _BUSY:
                yield tuple(members for _, members in parts)
                continue
            has_added_timer = any(wait.has_added_timer for wait, _ in parts)
            if shortest == _NEVER and not has_added_timer:
                self._note_ends(tuple(members for _, members in parts))
            if shortest == _NEVER or has_added_timer:
                yield tuple(self._idle(members) for _, members in parts)
            if shortest == _RESENDS:
                # Only edited rules resend.  That depends on the recipients, so no set stays whole.
                each = (set().union(*map(self.nodes.stands_for, members)) for _, members in parts)
                for begun in map(self._begin_together, product(*each)):
                    nodes = [self._node(local) for (local,) in begun]
                    if self._rules.are_at_rest(nodes, _ANY_ROUND):
                        self._note_ends(begun)
                    yield begun
            elif shortest != _NEVER:
                yield tuple(
                    frozenset(self._begin_alone(place, local) for local in members)
                    if wait.length == shortest
                    else self._idle(members)
                    for place, (wait, members) in enumerate(parts)
                )

    def _find_idle(self, members: StateSet) -> StateSet:
        """Return ``members`` in an idle round, in which their added timers may expire."""
        if not any(self._rules.added_timers(self._node(local)) for local in members):
            return members
        opened = (self._rules.with_added_timers(self._node(local)) for local in members)
        return self.nodes.intern(frozenset(map(self._with_node, members, opened, strict=False)))

    def _note_ends(self, idle: GlobalState) -> None:
        """Note the records of nodes that are ``idle`` without a timer, unless one is cut off."""
        within = tuple(map(self._uncut, idle))
        for records in product(*({self._locals.values[one][1] for one in part} for part in within)):
            self.stuck.setdefault(records, within)

    def _find_uncut(self, members: StateSet) -> StateSet:
        return self.nodes.intern(frozenset(filterfalse(self._is_cut_off, members)))

    def _is_cut_off(self, local: int) -> bool:
        here, rules = self._node(local), self._rules
        is_faulty = here.crashed or rules.can_crash(here.state)
        return not (is_faulty or rules.is_within_limits(here.state))

    def _split_by_wait(self, members: StateSet) -> list[tuple[Wait, StateSet]]:
        parts = defaultdict(set)
        for local in members:
            parts[self.nodes.wait(self._node(local))].add(local)
        return [(wait, frozenset(part)) for wait, part in parts.items()]

    def _begin_alone(self, place: int, local: int) -> int:
        """Return a local state with the timers due that expire if no other node acts first."""
        nodes = [_ABSENT] * len(self._rules.start)
        nodes[place] = self._node(local)
        return self._with_node(local, self._rules.begin(_ANY_ROUND, nodes)[place])

    def _begin_together(self, choice: Sequence[int]) -> GlobalState:
        """Return a single choice with its timers due, as a global state."""
        check_budget()
        begun = self._rules.begin(_ANY_ROUND, [self._node(local) for local in choice])
        return tuple(
            frozenset([local]) for local in map(self._with_node, choice, begun, strict=False)
        )

    # Step 3: deliver the mail

    def deliver(self, groups: Sequence[tuple[Mail, StateSet]]) -> GlobalState:
        """Return the global state after a round that each node has ended in one of its groups."""
        check_budget()
        sent, ends = zip(*groups, strict=True)
        return tuple(map(self._receive, ends, self.nodes.inboxes(sent), strict=False))

    def _find_received(self, ends: StateSet, inbox: Mail) -> StateSet:
        return self.nodes.intern(NOTHING.union(*[self._members(end, inbox) for end in ends]))

    def _find_members(self, end: int, inbox: Mail) -> list[int]:
        """Return members that stand for ``end`` and the ends above it, with the ``inbox`` due."""
        member = self.with_mail(end, inbox)
        unlike = self.nodes.lies.list_unlike(self._node(end), self._node(member))
        return [member, *self.nodes.moved(member, unlike)]

    def with_mail(self, end: int, inbox: Mail) -> int:
        """Return ``end`` with the ``inbox`` due, and the sample that it waits for."""
        here, record = self._locals.values[end]
        if not here.crashed and self._rules.is_within_limits(here.state):
            # A message that has waited can meet an equal one.  An uncertain message cannot, since
            # its sender has crashed.
            if here.due:
                self._rules.doubled.update(here.due & (inbox.certain | inbox.uncertain))
            due = self._due_without_mail(here) | inbox.certain
            here = NodeInRound(here.state, due, (here.uncertain | inbox.uncertain) - due)
        return self._locals.number((self.nodes.events.without_stale(here), record))

    def _node(self, local: int) -> NodeInRound:
        return self._locals.values[local][0]

    def _with_node(self, local: int, node: NodeInRound) -> int:
        return self._locals.number((node, self._locals.values[local][1]))


# Step 4: join


class PlayedStates:
    """The global states whose round has been played.  A set of them is a bit mask."""

    def __init__(self) -> None:
        self._next_bit = 1
        self._having: dict[tuple[int, int], int] = defaultdict(int)
        """A place and a local state -> the global states that have this member there."""

    def add_new(self, states: Iterable[GlobalState]) -> Iterator[GlobalState]:
        """Join ``states``, and add and yield those that have a new choice."""
        new = list(filter(self._has_new_choice, states))
        # The largest go first, as they can have all choices of the others.
        for state in sorted(join(new) if new else [], key=lambda state: -sum(map(len, state))):
            if self._has_new_choice(state):
                for place, members in enumerate(state):
                    for local in members:
                        self._having[place, local] |= self._next_bit
                self._next_bit <<= 1
                yield state

    def _has_new_choice(self, state: GlobalState) -> bool:
        # For each choice from the places so far: the played states that have it.
        having = {self._next_bit - 1}
        for place, members in enumerate(state):
            check_budget()
            here = {self._having[place, local] for local in members}
            having = {one & other for one in having for other in here}
            if 0 in having:
                return True
        return False


def join(states: Iterable[GlobalState]) -> list[GlobalState]:
    """Replace global states that differ in one node's set by one that has the union."""
    joined = list(states)
    for place in range(len(joined[0])):
        alike = defaultdict(list)
        for state in joined:
            check_budget()
            alike[state[:place], state[place + 1 :]].append(state[place])
        joined = [(*left, NOTHING.union(*sets), *right) for (left, right), sets in alike.items()]
    return joined
