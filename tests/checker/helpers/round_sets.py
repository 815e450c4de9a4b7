"""A second search of the published protocol in reliable rounds, which judges the plain search.

It shares no code with ``all_nodes/``, and does not use ``RoundRules``.  It is quick enough for
four nodes, where :class:`.PlainRounds` is not; ``test_round_sets.py`` compares the two.

Values are interned, and 0 stands for nothing.  A set of events is a bit mask.

- A *cloud* ``(core, past, logs)`` is a set of node states that differ only in ``log``.  The *past*
  is ``heard`` and ``conflicts``, and the *core* is the rest.
- A node's *set* is ``(record, {(cloud, held), ...})``, where ``held`` has the messages that came
  too early.  A global state is ``(sets, mail)``.
- A step first runs with a :class:`Seal` in each field of the log and the past, and again with the
  real value of each field that it uses.  So one step serves many states.

It trusts that ``step`` is pure, and applies neither ``is`` nor ``type`` to such a field.
"""

from collections import defaultdict
from functools import cache, reduce
from itertools import product, starmap
from operator import add, or_
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_core.history import EVERY_FACET, Facet, Record, extend_record
from poqi_core.interning import Numbering
from poqi_core.messages.events import Received, Sample
from poqi_core.node.state import ViewLog, awaited_sample
from poqi_core.node.step_outputs import IgnoredEvent, Send
from poqi_core.protocols.running_timers import collection_timer, time_out
from poqi_core.step import step
from tests.checker.helpers.typed_lies import list_widest_lies

# What an event does in a state; each of the last three may also do what those before it do.
KINDS = IGNORED, WAITS, RECORDS, SENDS, CHANGES = range(5)

# What a node would do in a round.  The least of all nodes says which timers expire.
BUSY, COLLECTS, TIMES_OUT, RESTS, HAS_HALTED = range(5)

HALTED = 0, 0, frozenset([0])
"""The cloud of a node that has crashed, or has left the bounds."""

LOGGED = len(ViewLog._fields)


class Reached(NamedTuple):
    """All that a verdict on a case rests on.

    Attributes:
        records: each combination of the honest nodes' records that some run has at some moment.
        stuck: those with which a run ends, if liars stay silent.
        is_cut: True if an honest node leaves the bounds in some run.
    """

    records: set[tuple[Record, ...]]
    stuck: set[tuple[Record, ...]]
    is_cut: bool


class TooLargeError(Exception):
    """The search has used up its work."""


class Touched(BaseException):
    """A step has used the seal with this index.  No rule catches a ``BaseException``."""


class Seal:
    """Stands for every value of a field: a step that does not use it does the same for all."""

    def refuse(self, *_):
        raise Touched(next(index for index, seal in enumerate(SEALS) if seal is self))


SEALS = [Seal() for _ in range(LOGGED + 2)]
for _name in {*vars(int), *vars(tuple), "__eq__", "__hash__"} - {"__new__", "__doc__"}:
    setattr(Seal, _name, Seal.refuse)


def bits(mask: int):
    while mask:
        yield mask & -mask
        mask &= mask - 1


def unite(masks) -> int:
    return reduce(or_, masks, 0)


def reach_by_round_sets(case: Instance, facets: Facet = EVERY_FACET, most: int = 10**9) -> Reached:
    """Search every run of ``case``, with records that have these ``facets``.

    Raises:
        TooLargeError: that takes over ``most`` units of work; about 50,000 are a second.
    """
    return RoundSets(case, facets, most).explore()


class RoundSets:
    """The search of one case."""

    def __init__(self, case: Instance, facets: Facet, most: int) -> None:
        if case.losses or case.partition or case.config.uses_evidence:
            raise NotImplementedError("only the published protocol in reliable rounds")
        self.case, self.config, self.run = case, case.config, case.run("rounds", ())
        self.facets, self.work_left = facets, most
        self.values, self.events = Numbering(), Numbering()
        self.number, self.value = self.values.number, self.values.values.__getitem__
        self.number(())
        self.mail_to = defaultdict(int)
        """Node -> all messages to it so far."""
        self.kinds = defaultdict(lambda: [0] * len(KINDS))
        """Cloud -> kind -> the events that are of this kind in some of its states."""
        self.revived = 0
        """The events that have mattered after they were ignored or handled."""
        lies = list_widest_lies(case)
        self.lies = {n: unite(self.bit(n, lie) for lie in lies) for n in self.run.running}
        cached = "effect sealed moves told closed local orders then own node_round grouped union"
        for name in (*cached.split(), "lowest_view"):
            setattr(self, name, cache(getattr(self, name)))

    def spend(self, work: int) -> None:
        self.work_left -= work
        if self.work_left < 0:
            raise TooLargeError

    # One event

    def bit(self, node, event):
        """Return the mask of an event at ``node``."""
        bit = 1 << self.events.number((node, event))
        self.mail_to[node] |= bit if isinstance(event, Received) else 0
        return bit

    def state(self, core, known):
        """Return the state with this core and the ``known`` fields; all others are sealed."""
        *log, heard, conflicts = map(known.get, range(len(SEALS)), SEALS, strict=False)
        return self.value(core)._replace(log=ViewLog(*log), heard=heard, conflicts=conflicts)

    def parts(self, state):
        """Return the core of ``state``, and its other fields that are not sealed."""
        fields = enumerate((*state.log, state.heard, state.conflicts))
        known = {index: value for index, value in fields if value is not SEALS[index]}
        hash(tuple(known.values()))  # A seal that was copied elsewhere counts as used.
        core = self.number(state._replace(log=None, heard=None, conflicts=None))
        return core if self.run.is_within_limits(state) else 0, known

    def effect(self, core, known, bit):
        """Return ``(kind, sent, news, core, fields)`` of a step, or the index of a seal it uses."""
        self.spend(2)
        before, (_, event) = self.state(core, dict(known)), self.events.values[bit.bit_length() - 1]
        try:
            after, outputs = step(self.config, before, event)
            if isinstance(outputs[0], IgnoredEvent):
                return WAITS if outputs[0].reason.waits else IGNORED, 0, 0, core, {}
            sends = [output for output in outputs if isinstance(output, Send)]
            sent = unite(
                self.bit(node, Received(before.node, send.message))
                for send in sends
                for node in set(send.recipients).intersection(self.run.running)
            )
            news = extend_record(Record(), outputs, after, self.facets)
            news = self.number(news) if any(news) and before.node in self.run.honest else 0
            kind = CHANGES if after != before else SENDS if sends else RECORDS if news else IGNORED
            return kind, sent, news, *self.parts(after)
        except Touched as touched:
            return touched.args[0]

    def sealed(self, method, core, logs, *rest):
        """Return what ``method`` finds for a cloud with any past; None if the past matters."""
        try:
            return method((core, 0, logs), *rest)
        except Touched:
            return None

    def moves(self, cloud, bit):
        """Return ``(kind, sent, news, cloud after, logs before)`` for each result of an event."""
        core, past, logs = cloud
        blind = self.effect(core, (), bit) if core else (IGNORED,)
        if type(blind) is tuple and blind[0] <= WAITS:
            return [(blind[0], 0, 0, cloud, logs)]
        if past and (shared := self.sealed(self.moves, core, logs, bit)):
            return [(*rest, (c, c and past, to), of) for *rest, (c, _, to), of in shared]
        self.spend(len(logs))
        groups = defaultdict(dict)
        for log in logs:
            fields, known, found = [*self.value(log), *self.value(past)], (), blind
            while type(found) is int and found < len(fields):  # Open the seal, and step again.
                found = self.effect(core, known := (*known, (found, fields[found])), bit)
            if type(found) is int or max(found[4], default=0) >= len(fields):
                raise Touched  # The step reads or writes the sealed past.
            fields = tuple(map(found[4].get, range(len(fields)), fields, strict=False))
            groups[found[:4], self.number(fields[LOGGED:])][log] = self.number(fields[:LOGGED])
        return [
            (*rest, (core, past, frozenset(to.values())) if core else HALTED, frozenset(to))
            for ((*rest, core), past), to in groups.items()
        ]

    def split(self, cloud, events):
        """Split ``cloud`` so that each event is of one kind: ``(kind -> events, part)``."""
        some = self.kinds[cloud]
        for bit in bits(events & ~unite(some)):
            for move in self.moves(cloud, bit):
                some[move[0]] |= bit
        met = mixed = 0
        for of_kind in some:
            mixed |= met & of_kind
            met |= events & of_kind
        if not mixed:
            return [([events & of_kind for of_kind in some], cloud)]
        parts = defaultdict(frozenset)
        for kind, *_, logs in self.moves(cloud, mixed & -mixed):
            parts[kind] |= logs
        return [one for logs in parts.values() for one in self.split((*cloud[:2], logs), events)]

    def alive(self, cloud, events):
        """Return the ``events`` that some state of ``cloud`` does not ignore."""
        return unite(events & ~kinds[IGNORED] for kinds, _ in self.split(cloud, events))

    # One node in one round

    def told(self, core):
        """Return the lies that may have an effect on a state with this ``core``."""
        lies = bits(self.lies[self.value(core).node] if core else 0)
        found = ((lie, self.effect(core, (), lie)) for lie in lies)
        return [lie for lie, blind in found if type(blind) is int or blind[0] > WAITS]

    def closed(self, cloud):
        """Return ``cloud`` with all logs that lies can reach unseen, and the other lies' moves."""
        moves = {move[1:4] for lie in self.told(cloud[0]) for move in self.moves(cloud, lie)}
        unseen = {(sent, news, to) for sent, news, to in moves if not sent and not news}
        unseen = {move for move in unseen if move[2][:2] == cloud[:2]}
        logs = cloud[2].union(*(to[2] for _, _, to in unseen))
        return (cloud, moves - unseen) if logs == cloud[2] else self.closed((*cloud[:2], logs))

    def local(self, cloud, given, node, record):
        """Return the result of :meth:`orders`, which may drop events that never matter again."""
        cloud = self.closed(cloud)[0]
        while True:
            due = given & (self.alive(cloud, given) | self.revived)
            result, left = self.orders(cloud, due, node, record, self.revived)
            again = unite(self.alive(one, given & ~rest) for one, rest in left.items())
            if not again & ~self.revived:
                return result
            self.revived |= again

    def orders(self, start, given, node, record, revived):
        """Try all orders of lies and the events ``given``.

        Return the records on the way with the ends, and the events always due in each cloud.
        """
        queue, seen, ends, left = [(start, given, 0, record)], set(), set(), {}
        for cloud, due, sent, now in queue:
            self.spend(1)
            cloud, lied = self.closed(cloud)
            due &= self.alive(cloud, due) | revived
            if (cloud, due, sent, now) in seen:
                continue
            seen.add((cloud, due, sent, now))
            left[cloud] = left.get(cloud, due) & due
            steps = [(due, *move) for move in lied]
            for bit in bits(due):
                steps += [(due ^ bit, *m[1:4]) for m in self.moves(cloud, bit) if m[0] != WAITS]
            queue += [(to, rest, sent | out, self.then(now, new)) for rest, out, new, to in steps]
            for kinds, part in self.split(cloud, due):
                if not kinds[SENDS] | kinds[CHANGES]:
                    ends.add((sent, now, part, kinds[WAITS] & self.mail_to[node]))
            if node not in self.run.honest:  # It may crash, even while it sends.
                for out in {0, *(out for _, out, _, _ in steps)}:
                    for some in product(*((0, bit) for bit in bits(out))):
                        ends.add((sent | sum(some), now, HALTED, 0))
        return self.number((frozenset(now for *_, now in seen), frozenset(ends))), left

    def then(self, record, news):
        """Return ``record`` followed by ``news``."""
        if not news:
            return record
        self.spend(sum(map(len, self.value(record))))  # Edited rules can record without end.
        return self.number(Record(*map(add, self.value(record), self.value(news), strict=False)))

    def own(self, node, core):
        """Return a node's choices of ``(sample, short timer, long timer)``."""
        if not core:
            return [(0, 0, 0)]
        state, rows = self.state(core, {}), self.case.predicted
        timers = [self.bit(node, of(self.config, state)) for of in (collection_timer, time_out)]
        index = awaited_sample(state)
        if index is None or index >= len(rows):
            return [(0, *timers)]
        labels = range(self.case.labels) if rows[index][node] is None else [rows[index][node]]
        return [(self.bit(node, Sample(index, label)), *timers) for label in labels]

    def node_round(self, node, known, mail):
        """Split a set by what its members would do: ``(activity, record, members)``.

        A member is ``(cloud, due events, timer)``.
        """
        record, members = self.value(known)
        found = defaultdict(set)
        for cloud, held in members:
            for sample, short, long in self.own(node, cloud[0]):
                due = held | mail | sample
                for kinds, part in self.split(cloud, due):
                    is_busy = kinds[SENDS] | kinds[CHANGES]
                    timed = [(BUSY, part, 0)] if is_busy else self.split_idle(part, short, long)
                    for does, some, timer in timed:
                        found[does].add((some, due, timer))
        return [(does, record, frozenset(some)) for does, some in found.items()]

    def split_idle(self, cloud, short, long):
        """Yield ``(activity, part, timer)``.  A busy node's timers, which may raise, wait."""
        for kinds, part in self.split(cloud, short | long):
            if short & kinds[CHANGES]:
                yield COLLECTS, part, short
            elif long & kinds[CHANGES]:
                yield TIMES_OUT, part, long
            else:
                yield RESTS if part[0] else HAS_HALTED, part, long & kinds[SENDS]

    def grouped(self, node, record, members, is_timed):
        """Return the records in a node's round, and its ends: one set for each (sent, record)."""
        records, groups = frozenset(), defaultdict(list)
        for cloud, due, timer in members:
            rest = due | timer if is_timed else due, node, record
            result = self.sealed(self.local, cloud[0], cloud[2], *rest) or self.local(cloud, *rest)
            on_the_way, ends = self.value(result)
            self.spend(len(ends))
            records |= on_the_way
            for sent, now, (core, past, logs), held in ends:
                groups[sent, now].append(((core, core and (past or cloud[1]), logs), held))
        ends = frozenset((sent, self.set_of(now, some)) for (sent, now), some in groups.items())
        return self.number((records, ends))

    def set_of(self, record, members):
        joined = defaultdict(frozenset)
        for (core, past, logs), held in members:
            joined[core, past, held] |= logs
        return self.number((record, frozenset(((c, p, s), h) for (c, p, h), s in joined.items())))

    def union(self, one, other):
        return self.set_of(self.value(one)[0], self.value(one)[1] | self.value(other)[1])

    # All nodes

    def list_beginnings(self, choice):
        """Yield ``(members, whether their timer expires)`` of all nodes, for parts of their sets.

        If all nodes rest, a timeout that only sends expires if a recipient would act on that.
        """
        least = min(does for does, _, _ in choice)
        if least < RESTS:
            yield [(members, BUSY < does == least) for does, _, members in choice]
            return
        timers = [(cloud, timer) for *_, members in choice for cloud, _, timer in members if timer]
        offered = unite(move[1] for timer in timers for move in self.moves(*timer))
        each = []
        for node, (*_, members) in zip(self.run.running, choice, strict=True):
            alike = defaultdict(set)
            for cloud, due, timer in members:
                for _, sent, *_, logs in self.moves(cloud, timer) if timer else [(0, 0, cloud[2])]:
                    for kinds, part in self.split((*cloud[:2], logs), offered & self.mail_to[node]):
                        alike[sent, kinds[SENDS] | kinds[CHANGES]].add((part, due, timer))
            each.append(alike.items())
        for parts in product(*each):
            heeded = unite(acting for (_, acting), _ in parts)
            yield [(frozenset(members), bool(sent & heeded)) for (sent, _), members in parts]

    def lowest_view(self, known):
        """Return the lowest view in a set.  It only orders the search, so that more sets join."""
        return min(self.value(c[0]).view if c[0] else 99 for c, _ in self.value(known)[1])

    def first_set(self, node):
        state = self.run.initial_state(node)
        past, log = self.number((state.heard, state.conflicts)), self.number(tuple(state.log))
        cloud = self.parts(state)[0], past, frozenset([log])
        return self.set_of(self.number(Record()), [(cloud, 0)])

    def join(self, wave):
        """Join the global states that differ in one set only."""
        for i in range(len(self.run.running)):
            joined = {}
            for sets, mail in wave:
                key = sets[:i], sets[i + 1 :], mail, self.value(sets[i])[0]
                joined[key] = self.union(joined[key], sets[i]) if key in joined else sets[i]
            wave = [((*a, one, *b), mail) for (a, b, mail, _), one in joined.items()]
        return wave

    def explore(self) -> Reached:
        nodes, honest = self.run.running, len(self.run.honest)
        first = tuple(map(self.first_set, nodes)), 0
        waves, reached, played = defaultdict(list, {0: [first]}), {first}, set()
        moments, stuck, is_cut = set(), set(), False
        while waves:
            for sets, mail in self.join(waves.pop(min(waves))):
                inboxes = [mail & self.mail_to[node] for node in nodes]
                for choice in product(*map(self.node_round, nodes, sets, inboxes, strict=False)):
                    doing, now, _ = zip(*choice, strict=True)
                    has_left = HAS_HALTED in doing[:honest]
                    is_cut |= has_left
                    for begun in self.list_beginnings(choice):
                        self.spend(1)
                        members, timed = zip(*begun, strict=True)
                        if min(doing) >= RESTS and not (has_left or any(timed)):
                            stuck.add(now[:honest])
                        asked = zip(nodes, now, members, timed, strict=True)
                        if (rounds := tuple(starmap(self.grouped, asked))) in played:
                            continue
                        played.add(rounds)
                        records, ends = zip(*map(self.value, rounds), strict=True)
                        moments.update(product(*records[:honest]))
                        for combination in product(*ends):
                            self.spend(1)
                            sent, after = zip(*combination, strict=True)
                            if (following := (after, unite(sent))) not in reached:
                                reached.add(following)
                                waves[sum(map(self.lowest_view, after))].append(following)
        found = ({tuple(map(self.value, one)) for one in some} for some in (moments, stuck))
        return Reached(*found, is_cut)
