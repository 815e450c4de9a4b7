"""Reference implementation for the checker: a plain search of a custom protocol.

A custom protocol consists of classes with methods (:class:`poqi.Process`).  This search calls
the methods directly, has no optimisations, and shares no code with the checker's engines.  It
follows these rules:

- The *network* can deliver a message at any time, and more than once.
- A process that *crashes* restarts at once: ``start`` runs, the persistent attributes are restored,
  and then ``restart`` runs.
- A *liar* can send messages to any process at any time (``plain_lies.py``).  A message
  with the signature of an honest process needs that signature to have been sent in this run.
- Runs are *fair*: neither a timer nor a delivery can be postponed forever while it could change the
  state.
- The method ``choose`` returns any of its options.  It may return the same option every time.
- Processes restart only finitely often.
"""

from _thread import LockType
from array import array
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from copy import deepcopy
from functools import lru_cache
from itertools import product
from types import MappingProxyType, MethodType
from typing import Any, ClassVar, NamedTuple

import networkx as nx

from poqi import Signed
from tests.extensions.custom.helpers import plain_lies
from tests.extensions.custom.helpers.ordinary_objects import Base, Token

ERROR = "ends in an error"
"""The state of a process in which an assertion has failed."""

MOST = 400
"""The maximum number of states that a search visits; tests skip protocols with more states."""


class ShortestRun(NamedTuple):
    """The result of a search for a run that violates a liveness property.

    Attributes:
        steps: the number of steps in the shortest run that violates the property; None if no run
            does.
        leaves_bounds: whether some run leaves the bounds of the search.  The search cannot tell
            whether such a run violates the property.
    """

    steps: int | None
    leaves_bounds: bool


class TooManyStatesError(Exception):
    """A protocol has more than :data:`MOST` states."""


class UndecidedError(Exception):
    """Raised by ``choose`` to make the search call the process's method again for each option.

    The argument is the number of options.
    """


class Actor:
    """The object that a method of a process gets as ``self`` during the search.

    Property functions receive such objects, too.

    Attributes:
        kinds: the class of each process.
        me: the number of the process.
        options: the indices of the options that the next calls of :meth:`choose` return.
        effects: the messages sent and the values recorded by the method, in order.
        before: the index of a message in ``effects`` -> the attributes and the number of choices
            when it was sent.
    """

    __slots__ = ("__dict__", "before", "chosen", "effects", "kinds", "me", "options")
    messages: ClassVar[dict[str, Any]] = {}
    """Text (``repr``) -> message, for every message sent so far.

    The search compares messages by their text, because ``Ask(1)`` equals ``Vote(1)`` in Python if
    both classes are a ``NamedTuple``.
    """

    def __init__(self, kinds, me, attributes, options=()):
        self.kinds, self.me, self.options, self.effects = kinds, me, list(options), []
        self.before, self.chosen, Actor.newest = {}, 0, self
        vars(self).update(deepcopy(attributes))

    def __deepcopy__(self, memo):
        """Let what refers to a process refer to the one that gets the copy."""
        return Actor.newest

    def __getattr__(self, name):
        found = getattr(self.kinds[self.me], name)
        return found.__get__(self) if callable(found) else found

    everybody = property(lambda self: tuple(range(len(self.kinds))))
    others = property(lambda self: tuple(one for one in self.everybody if one != self.me))

    def send(self, to, message):
        to = (to,) if isinstance(to, int) else tuple(sorted(to))
        self.before[len(self.effects)] = deepcopy(vars(self)), self.chosen
        self.effects.append(Packet(self.me, to, repr(message)))
        self.messages[repr(message)] = message

    def record(self, value):
        self.effects.append(value)

    def sign(self, value):
        return Signed(self.me, value)

    def choose(self, *options):
        if not self.options:
            raise UndecidedError(len(options))
        self.chosen += 1
        return options[self.options.pop(0)]


class Packet(NamedTuple):
    """A message as text (``words``), with the numbers of its sender and its recipients."""

    sender: int
    to: tuple[int, ...]
    words: str


class Local(NamedTuple):
    """The part of a global state that belongs to one process.

    Attributes:
        memory: the attributes of the process, as text.
        sent: the messages that the process has sent so far.
        unsent: the messages that the process will send when it starts.
        log: the messages sent and the values recorded in the last step, in order.
    """

    memory: str
    sent: frozenset[Any] = frozenset()
    unsent: frozenset[Any] = frozenset()
    log: tuple[Any, ...] = ()


type World = tuple[Local, ...]
"""A global state: the state of each process that does not lie."""
type Step = tuple[Any, bool, Local]
"""A possible step: ``(event, fair, state of the process after the event)``.

A *fair* event cannot be postponed forever while it could change the state.
"""


def written(value: Any, known: dict[int, int]) -> str:
    """Serialise a value to the text by which the search compares states.

    A repeated reference to an object is written as the object's number, such as ``#2``.

    Args:
        value: the value.
        known: ``id`` -> number of each object seen so far; updated in place.
    """
    if value is None or isinstance(value, int | str):
        return repr(value)
    if isinstance(value, Actor | LockType):
        return type(value).__name__
    if isinstance(value, MethodType):
        return f"{value.__name__} of {written(value.__self__, known)}"
    if isinstance(value, set | frozenset):
        if any(isinstance(part, Token) for part in value):
            return f"{len(value)} blank tokens"
        return f"{type(value).__name__}{sorted(value)}"
    if type(value) is tuple:
        return f"tuple{[written(part, known) for part in value]}"
    if id(value) in known:
        return f"#{known[id(value)]}"
    known[id(value)] = len(known)
    if isinstance(value, dict):
        pairs = [(written(key, known), written(part, known)) for key, part in value.items()]
        return f"{type(value).__name__}{pairs}"
    if isinstance(value, list | deque | bytearray | array):
        return f"{type(value).__name__}{[written(part, known) for part in value]}"
    if isinstance(value, Base):
        return f"{type(value).__name__}{value.__getstate__()}"
    return type(value).__name__ + written(vars(value), known)


def signatures(words: str) -> list[Signed]:
    """Return the signatures in a message, which is given as text."""
    return plain_lies.signatures(Actor.messages[words])


@lru_cache
def lies_from(sent: frozenset[str], lying: tuple[int, ...], *, assembles: bool) -> dict[str, bool]:
    """Return, as text, what liars can make of the messages that are ``sent`` in some run.

    Each is mapped to whether it is *unusual*, so that an error on it counts as ignoring it.
    """
    lies = plain_lies.PlainLies([Actor.messages[words] for words in sent if lying], lying)
    told = {repr(lie): lie for lie in (*lies.whole, *(lies.assembled() if assembles else ()))}
    built = {repr(lie): lie for lie in (lies.built() if assembles else ())}
    Actor.messages.update(built | told)
    return dict.fromkeys(built, True) | dict.fromkeys(told, False)


def happens_finitely_often(event: tuple[int, Any]) -> bool:
    """Return whether ``event`` is a crash, restart or loss, which no run repeats forever."""
    return event[1] in ("restarts", "crashes") or event[1][0] in ("lost", "cut")


class PlainSearch:
    """A search of all global states of a protocol, for fixed sets of crashing and lying processes.

    Attributes:
        depths: for each global state, the length of the shortest run that leads there.
        steps: global state -> its steps, each as ``(event, fair, successor)``; see :data:`Step`.
    """

    def __init__(
        self,
        kinds: list[type],
        crashing: Collection[int] = (),
        lying: Collection[int] = (),
        lies: Mapping[str, bool] = MappingProxyType({}),
        within: Callable[[Any], object] = lambda one: True,
    ) -> None:
        self.prepare(kinds, crashing, lying, lies, within)
        self.depths: dict[World, int] = dict.fromkeys(product(*map(self.begins, self.honest)), 0)
        self.steps: dict[World, list[tuple[Any, bool, World]]] = {}
        queue = list(self.depths)
        for world in queue:
            packets = frozenset().union(*(local.sent for local in world))
            self.steps[world] = [
                (event, fair, (*world[:index], after, *world[index + 1 :]))
                for index, one in enumerate(self.honest)
                for event, fair, after in self.moves(one, world[index], packets)
            ]
            if len(self.depths) > MOST:
                raise TooManyStatesError
            for _, _, after in self.steps[world]:
                if after not in self.depths:
                    self.depths[after] = self.depths[world] + 1
                    queue.append(after)

    def prepare(
        self,
        kinds: list[type],
        crashing: Collection[int],
        lying: Collection[int],
        lies: Mapping[str, bool],
        within: Callable[[Any], object],
    ) -> None:
        """Store the arguments of the search.

        Args:
            kinds: the class of each process.
            crashing: the processes that can crash.
            lying: the processes that lie.
            lies: the messages that liars can send, as :func:`lies_from` returns them.
            within: returns whether a process is within the bounds of the search.
        """
        self.kinds, self.crashing, self.lying, self.within = kinds, crashing, lying, within
        self.attributes: dict[str, dict[str, Any]] = {"": {}}
        self.lies = lies
        self.results: dict[Any, list[Local]] = {}
        self.moments: dict[Any, list[tuple[tuple[int, str, int], ...]]] = {}
        """A call and its result -> for each way there: ``(index, memory, choices)`` of sends."""
        self.possible: dict[frozenset[str], list[str]] = {}
        self.honest = [one for one in range(len(kinds)) if one not in lying]

    def honest_signatures(self, messages: Iterable[str]) -> frozenset[str]:
        """Return, as text, the signatures in ``messages`` that no liar can make."""
        signed = (one for words in messages for one in signatures(words))
        return frozenset(repr(one) for one in signed if self.lying and one.signer not in self.lying)

    def run(
        self, me: int, memory: str, method: Callable[[Any], object], *, tolerates: bool = False
    ) -> Iterator[Local]:
        """Call ``method`` for the process ``me``, and yield the state after it.

        If the method calls ``choose``, there is a state for each option.  ``memory`` holds the
        serialised attributes of the process before the call.  With ``tolerates``, an error leaves
        the process as it was.
        """
        undecided: list[tuple[int, ...]] = [()]
        while undecided:
            options = undecided.pop()
            one = Actor(self.kinds, me, self.attributes[memory], options)
            try:
                method(one)
            except UndecidedError as error:
                undecided += [(*options, option) for option in range(error.args[0])]
            except AssertionError:
                yield Local(memory if tolerates else ERROR)
            else:
                sent = frozenset(packet for packet in one.effects if isinstance(packet, Packet))
                moments = tuple(
                    (index, self.stored(attributes), chosen)
                    for index, (attributes, chosen) in one.before.items()
                )
                local = Local(self.stored(vars(one)), sent, log=tuple(one.effects))
                self.moments.setdefault(
                    (me, memory, method, local.memory, repr(local.log)), []
                ).append(moments)
                yield local

    def stored(self, attributes: dict[str, Any]) -> str:
        """Return the text under which the attributes of a process are stored."""
        memory = written(dict(sorted(attributes.items())), {})
        self.attributes.setdefault(memory, attributes)
        return memory

    def after(
        self, me: int, memory: str, event: Any, method: Callable[[Any], object]
    ) -> list[Local]:
        """Return the results of :meth:`run` for the ``method`` that handles ``event``."""
        if (me, memory, event) not in self.results:
            is_unusual = event[0] in self.lying and self.lies[event[1]]
            results = self.run(me, memory, method, tolerates=is_unusual)
            self.results[me, memory, event] = list(results)
        return self.results[me, memory, event]

    def begins(self, one: int) -> list[Local]:
        """Return the initial states of the process ``one``."""
        started = self.run(one, "", lambda it: it.start())
        return [Local(memory, frozenset(), sent, log) for memory, sent, _, log in started]

    def restart(self, me: int, memory: str) -> Callable[[Any], None]:
        disk = {
            name: value
            for name, value in self.attributes[memory].items()
            if name in self.kinds[me].keeps
        }

        def restarts(one: Any) -> None:
            one.start()
            vars(one).update(deepcopy(disk))
            one.restart()

        return restarts

    def moves(self, one: int, local: Local, packets: Collection[Any]) -> Iterator[Step]:
        """Yield the possible next steps of a process.

        Args:
            one: the number of the process.
            local: the state of the process.
            packets: all messages that were sent so far.
        """
        memory, sent, unsent, _ = local
        if memory == ERROR or not self.within(self.actor(one, local)):
            return
        if unsent:
            yield (one, "starts"), True, Local(memory, sent | unsent)
            return
        public = self.honest_signatures(packet.words for packet in packets)
        for event, fair, method in self.events(one, local, packets, public):
            for after, new, _, _ in self.after(one, memory, event, method):
                yield (one, event), fair, Local(after, sent | new)

    def events(
        self, one: int, local: Local, packets: Collection[Any], public: frozenset[str]
    ) -> list[tuple[Any, bool, Callable[[Any], object]]]:
        """Return the events that can happen at a process that has started.

        The arguments are those of :meth:`moves`; ``public`` has the signatures that were sent.

        Returns:
            A list of ``(event, fair, function that applies the event to the process)``; see
            :data:`Step`.
        """
        kind = self.kinds[one]
        timers = [name for name in dir(kind) if hasattr(getattr(kind, name), "is_timer")]
        heard = {(sender, message): True for sender, to, message in packets if one in to}
        if public not in self.possible:
            self.possible[public] = [
                lie for lie in self.lies if self.honest_signatures([lie]) <= public
            ]
        lies = {(liar, lie): False for liar in self.lying for lie in self.possible[public]}
        events: list[tuple[Any, bool, Callable[[Any], object]]] = [
            *((name, True, lambda it, name=name: getattr(it, name)()) for name in timers),
            *((it, fair, self.handling(*it)) for it, fair in (heard | lies).items()),
        ]
        if one in self.crashing:
            events.append(("restarts", False, self.restart(one, local.memory)))
        return events

    @staticmethod
    def handling(sender: int, words: str) -> Callable[[Any], object]:
        return lambda one: one.receive(sender, deepcopy(one.messages[words]))

    def actor(self, one: int, local: Local) -> Actor:
        return Actor(self.kinds, one, self.attributes[local.memory])

    def look(self, world: World) -> list[Any]:
        """Return the processes in the global state ``world``, as objects with their attributes."""
        return [self.actor(one, local) for one, local in zip(self.honest, world, strict=False)]

    def messages_sent(self) -> set[str]:
        """Return the text of every message that some process sends in some run."""
        return {packet.words for world in self.depths for local in world for packet in local.sent}

    def failed(self, world: World) -> bool:
        return any(local.memory == ERROR for local in world[: len(self.honest)])

    def is_out_of_bounds(self, world: World) -> bool:
        """Return whether ``world`` is outside the bounds, so that the search does not expand it."""
        return not self.failed(world) and not all(map(self.within, self.look(world)))

    def shortest_error(self) -> int | None:
        """Return the fewest steps after which an assertion in a method fails; None if none does."""
        return min(
            (self.depths[world] for world in self.depths if self.failed(world)), default=None
        )

    def shortest_violation(self, forbidden: Callable[[list[Any]], object]) -> int | None:
        """Return the fewest steps to a state in which ``forbidden`` is true, or None."""
        found = (
            depth
            for world, depth in self.depths.items()
            if not self.failed(world) and forbidden(self.look(world))
        )
        return min(found, default=None)

    def shortest_without_effect(
        self,
        cause: Callable[[list[Any]], object] | None,
        effect: Callable[[list[Any]], object],
    ) -> ShortestRun:
        """Find the shortest run in which ``effect`` stays false after ``cause``.

        If ``cause`` is None, ``effect`` must stay false from the start.
        """
        unkept = {
            world for world in self.depths if not (self.failed(world) or effect(self.look(world)))
        }
        waiting = nx.DiGraph()
        waiting.add_nodes_from(unkept)
        for world in unkept:
            waiting.add_edges_from((world, it) for _, _, it in self.steps[world] if it in unkept)
        costs: dict[World, int] = {}
        for world in unkept:
            given = not self.depths[world] if cause is None else cause(self.look(world))
            if given:
                for other, more in nx.single_source_shortest_path_length(waiting, world).items():
                    cost = self.depths[world] + more
                    costs[other] = min(cost, costs.get(other, cost))
        return self.shortest_to_end_or_cycle(waiting.subgraph(costs).copy(), costs)

    def shortest_unsettled(self, holds: Callable[[list[Any]], object]) -> ShortestRun:
        """Find the shortest run in which ``holds`` never becomes permanently true.

        Such a run either ends with ``holds`` false, or is infinite with ``holds`` false infinitely
        often.
        """
        graph = nx.DiGraph()
        graph.add_nodes_from(self.depths)
        for world in self.depths:
            graph.add_edges_from((world, it) for _, _, it in self.steps[world])
        unsettled = {
            world for world in self.depths if not (self.failed(world) or holds(self.look(world)))
        }
        return self.shortest_to_end_or_cycle(graph, self.depths, unsettled)

    def shortest_to_end_or_cycle(
        self, graph: Any, costs: dict[World, int], targets: Collection[World] | None = None
    ) -> ShortestRun:
        """Find the shortest run that reaches a state where it can stop or start looping forever.

        Stopping or looping must be fair: no fair event (see :data:`Step`) is postponed forever.

        Args:
            graph: a graph of the global states that the run may visit.
            costs: for each of these states, the number of steps needed to reach it.
            targets: the states in which the run may stop or start its loop; None for all.
        """
        outside = set(filter(self.is_out_of_bounds, costs))
        for world in costs:
            steps = [(happens_finitely_often(event), it) for event, _, it in self.steps[world]]
            once, others = (
                {it for finite, it in steps if finite is wanted} for wanted in (True, False)
            )
            # Crashes, restarts and losses happen only finitely often, so they cannot form a cycle.
            graph.remove_edges_from([(world, it) for it in once - others if it in costs])
        found = []
        # Weak fairness: a run cannot stay in a component if some fair event is enabled in all of
        # its states and always leads out of it.
        for component in nx.strongly_connected_components(graph):
            owed = set.intersection(
                *(
                    {event for event, fair, it in self.steps[world] if fair and it != world}
                    for world in component
                )
            )
            made = {
                event
                for world in component
                for event, _, it in self.steps[world]
                if it in component
            }
            if owed <= made and component.isdisjoint(outside):
                found += [
                    costs[world] for world in component if targets is None or world in targets
                ]
        return ShortestRun(min(found, default=None), bool(outside))
