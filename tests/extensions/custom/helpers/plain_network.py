"""Plain reference search of a custom protocol, for any network and for history properties.

:class:`PlainSearch` supports only the default network, which can duplicate messages.
:class:`PlainNetworkSearch` extends it with message loss, delivery without duplicates, and crashes
without a restart.  It also checks history properties: rules about the events that processes record.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import combinations, product
from typing import Any, NamedTuple

from tests.extensions.custom.helpers.plain_protocol import (
    ERROR,
    MOST,
    Local,
    Packet,
    PlainSearch,
    TooManyStatesError,
    World,
)

BROKEN = "broken"


class Environment(NamedTuple):
    """The network of a protocol, how its processes crash, and some properties to check.

    Attributes:
        network, loses, capacity, restarts: the arguments of :class:`poqi.Protocol` with these
            names.
        forbidden: property name -> pair of values.  The property is violated if a process records
            the second value right after some process has recorded the first.  To record a
            dictionary is to record its keys, one after the other.
        allowed: the steps of the abstract protocol (``refines``), each as ``(before, after)``; None
            if refinement is not checked.
        mid_step_crashes: the argument of :class:`poqi.Protocol`.
    """

    network: str = "repeats"
    loses: bool = False
    capacity: int = 4
    restarts: bool = True
    forbidden: dict[str, tuple[int, int]] = {}  # noqa: RUF012
    allowed: frozenset[tuple[int, int]] | None = None
    mid_step_crashes: bool = False

    @property
    def is_joint(self) -> bool:
        """True if global states include shared state, such as a history."""
        is_usual = self.network == "repeats" and not self.loses
        return not is_usual or bool(self.forbidden) or self.allowed is not None


class Copy(NamedTuple):
    """A message in transit to one of its recipients.

    Attributes:
        sender: the number of the sender.
        to: the number of the process to which this copy goes.
        words: the message as text.
        recipients: the numbers of all processes to which the message was sent.
    """

    sender: int
    to: int
    words: str
    recipients: tuple[int, ...]


class SharedState(NamedTuple):
    """The part of a global state that belongs to no process, such as the messages in transit.

    Attributes:
        copies: the messages in transit, with a separate copy for each recipient.
        last: an entry for each property in :attr:`Environment.forbidden`.  The entry is the latest
            value that any process has recorded, or :data:`BROKEN` once the property is violated.
        departs: True if the run has violated refinement, by taking a step that is not listed in
            :attr:`Environment.allowed`.
        public: the signatures that liars have seen, as text.
    """

    copies: tuple[Copy, ...] = ()
    last: tuple[Any, ...] = ()
    departs: bool = False
    public: frozenset[str] = frozenset()


class PlainNetworkSearch(PlainSearch):
    """A search of all global states of a protocol, with any network and kind of crashes."""

    def __init__(
        self,
        kinds: list[type],
        crashing: Collection[int],
        lying: Collection[int],
        lies: Mapping[str, bool],
        within: Callable[[Any], object],
        environment: Environment,
    ) -> None:
        self.environment = environment
        self.words = set[str]()
        self.prepare(kinds, crashing, lying, lies, within)
        shared = SharedState((), (None,) * len(environment.forbidden))
        begins = product(*map(self.begins, self.honest))
        self.depths = dict.fromkeys([(*locals_, shared) for locals_ in begins], 0)
        self.steps = {}
        queue = list(self.depths)
        for world in queue:
            self.steps[world] = [
                (event, fair, self.marked_unless_allowed(world, after))
                for event, fair, after in self.follow(world)
            ]
            if len(self.depths) > MOST:
                raise TooManyStatesError
            for _, _, after in self.steps[world]:
                if after not in self.depths:
                    self.depths[after] = self.depths[world] + 1
                    queue.append(after)

    def follow(self, world: World) -> Iterator[tuple[Any, bool, World]]:
        """Yield ``(event, fair, successor)`` for every step from ``world``.

        ``fair`` is True if weak fairness applies: the event must eventually happen if it stays
        enabled and would change the state.
        """
        *locals_, shared = world
        if self.is_full(shared):
            return
        for index, one in enumerate(self.honest):
            local = locals_[index]
            if local.memory == ERROR or not self.is_covered(one, local):
                continue

            def after(now: Local, shared: SharedState, index: int = index) -> World:
                return (*locals_[:index], now, *locals_[index + 1 :], shared)

            if local.unsent:
                yield (
                    (one, "starts"),
                    True,
                    after(Local(local.memory), self.sent(shared, one, local.log)),
                )
                for now in self.cut(one, local, None):
                    event = one, ("cut", "starts")
                    yield event, False, after(Local(now.memory), self.sent(shared, one, now.log))
                continue
            arriving = self.arriving(shared, one)
            for copy in arriving if self.environment.loses else ():
                yield (one, ("lost", copy)), False, after(local, self.without(shared, copy))
            if self.attributes[local.memory].get("crashed"):
                for copy in arriving if self.environment.network != "repeats" else ():
                    yield (
                        (one, (copy.sender, copy.words)),
                        True,
                        after(local, self.without(shared, copy)),
                    )
                continue
            events = [
                (event, fair, method, None)
                for event, fair, method in self.events(one, local, (), shared.public)
                if event != "restarts" or self.environment.restarts
            ]
            if one in self.crashing and not self.environment.restarts:
                events.append(("crashes", False, lambda it: setattr(it, "crashed", True), None))
            events += [
                ((copy.sender, copy.words), True, self.handling(copy.sender, copy.words), copy)
                for copy in arriving
            ]
            for event, fair, method, copy in events:
                uses_up = copy is not None and self.environment.network != "repeats"
                rest = self.without(shared, copy) if uses_up else shared
                for now in self.after(one, local.memory, event, method):
                    yield (
                        (one, event),
                        fair,
                        after(Local(now.memory), self.sent(rest, one, now.log)),
                    )
                if self.environment.mid_step_crashes and one in self.crashing:
                    for now in self.cuts(one, local.memory, event, method):
                        sent = self.sent(rest, one, now.log)
                        yield (one, ("cut", event)), False, after(Local(now.memory), sent)

    def cuts(self, one: int, memory: str, event: Any, method: Any) -> Iterator[Local]:
        """Yield the results of crashing while the ``method`` for an event sends."""
        for whole in list(self.run(one, memory, method, tolerates=True)):
            for moments in self.moments.pop(
                (one, memory, method, whole.memory, repr(whole.log)), ()
            ):
                yield from self.cut(one, whole, None if event == "restarts" else moments)

    def cut(self, one: int, whole: Local, moments: Any) -> Iterator[Local]:
        """Yield the results of crashing in the step that leads to ``whole``.

        ``moments`` is one of :attr:`moments`; None if all messages leave at the end of the step.
        """
        if not (self.environment.mid_step_crashes and one in self.crashing):
            return
        log, bursts = whole.log, dict[tuple[int, str, int], list[Packet]]()
        packets = [it for it in log if isinstance(it, Packet)]
        if moments is None:
            log = tuple(it for it in log if not isinstance(it, Packet))
            bursts[len(log), whole.memory, 0] = packets
        last = None
        for index, memory, choices in moments or ():
            if last != (index - 1, memory, choices):
                burst = bursts[index, memory, choices] = []
            burst.append(log[index])
            last = index, memory, choices
        for (first, memory, _), burst in bursts.items():
            for out in self.parts(burst):
                if self.environment.restarts:
                    crashed = self.after(one, memory, "restarts", self.restart(one, memory))
                else:
                    crashed = [Local(self.stored(self.attributes[memory] | {"crashed": True}))]
                yield from (Local(it.memory, log=(*log[:first], *out, *it.log)) for it in crashed)

    def parts(self, burst: list[Packet]) -> Iterator[list[Packet]]:
        """Yield what can get out of some messages that are sent in a row."""
        if not any(packet.to for packet in burst):
            return
        subsets = [
            [some for size in range(len(it.to) + 1) for some in combinations(it.to, size)]
            for it in burst
        ]
        for reached in product(*subsets):
            missed, has_gap = set[int](), False
            for packet, to in zip(burst, reached, strict=True):
                has_gap |= not missed.isdisjoint(to)
                missed |= set(packet.to) - set(to)
            if not (has_gap and self.environment.network == "fifo"):
                yield [it._replace(to=to) for it, to in zip(burst, reached, strict=True) if to]

    def messages_sent(self) -> set[str]:
        """Return the text of every message that some process sends in some run."""
        return self.words

    def is_covered(self, one: int, local: Local) -> bool:
        return bool(self.within(self.actor(one, local)))

    def is_full(self, shared: SharedState) -> bool:
        pairs = Counter((copy.sender, copy.to) for copy in shared.copies)
        most = max(pairs.values(), default=0)
        return self.environment.network != "repeats" and most > self.environment.capacity

    def is_out_of_bounds(self, world: World) -> bool:
        return self.is_full(world[-1]) or super().is_out_of_bounds(world)

    def sent(self, shared: SharedState, one: int, log: tuple[Any, ...]) -> SharedState:
        """Return the shared state after a process has sent messages and recorded values.

        Args:
            shared: the shared state before.
            one: the number of the process.
            log: the messages and values, in order.
        """
        copies, last = list(shared.copies), list(shared.last)
        words = [packet.words for packet in log if isinstance(packet, Packet)]
        for packet in (it for each in log for it in (each if isinstance(each, dict) else [each])):
            if isinstance(packet, int):
                for index, pair in enumerate(self.environment.forbidden.values()):
                    if last[index] != BROKEN:
                        last[index] = BROKEN if (last[index], packet) == pair else packet
                continue
            self.words.add(packet.words)
            # The engines for the default network also store messages that no honest process
            # receives, so do the same with the dummy recipient -1.
            nobody = () if self.environment.is_joint else (-1,)
            for to in (*packet.to, *nobody):
                copy = Copy(one, to, packet.words, packet.to)
                is_heard = to in self.honest or to < 0
                if is_heard and (self.environment.network != "repeats" or copy not in copies):
                    copies.append(copy)
        if self.environment.loses:
            # An overfull channel loses all but the first copy of each message.
            sizes = Counter((copy.sender, copy.to) for copy in copies)
            full = {pair for pair, size in sizes.items() if size > self.environment.capacity}
            copies = [
                copy
                for index, copy in enumerate(copies)
                if (copy.sender, copy.to) not in full or copy not in copies[:index]
            ]
        if self.environment.network == "fifo":
            copies.sort(key=lambda copy: (copy.sender, copy.to))
        else:
            copies.sort()
        return shared._replace(
            copies=tuple(copies),
            last=tuple(last),
            public=shared.public | self.honest_signatures(words),
        )

    def arriving(self, shared: SharedState, one: int) -> list[Copy]:
        """Return the distinct messages that the process ``one`` can receive next."""
        copies = [copy for copy in shared.copies if copy.to == one]
        if self.environment.network == "fifo":
            return list({copy.sender: copy for copy in reversed(copies)}.values())
        return sorted(set(copies))

    def without(self, shared: SharedState, copy: Copy) -> SharedState:
        copies = list(shared.copies)
        copies.remove(copy)
        return shared._replace(copies=tuple(copies))

    def shortest_broken_rule(self, name: str) -> int | None:
        """Return the length of the shortest run that violates a history property, or None.

        ``name`` is one of the properties in :attr:`Environment.forbidden`.
        """
        index = list(self.environment.forbidden).index(name)
        found = [depth for it, depth in self.depths.items() if it[-1].last[index] == BROKEN]
        return min(found, default=None)

    def marked_unless_allowed(self, world: World, after: World) -> World:
        """Return ``after``, marked if the step to it from ``world`` violates refinement.

        The mark is :attr:`SharedState.departs`; :attr:`Environment.allowed` lists the valid steps.
        """
        allowed = self.environment.allowed
        if allowed is None or self.failed(world) or self.failed(after):
            return after
        pair = self.look(world)[0].x, self.look(after)[0].x
        departs = pair[0] != pair[1] and pair not in allowed
        return (*after[:-1], after[-1]._replace(departs=departs or after[-1].departs))

    def shortest_departure(self) -> int | None:
        """Return the length of the shortest run that violates refinement, or None."""
        return min((depth for it, depth in self.depths.items() if it[-1].departs), default=None)
