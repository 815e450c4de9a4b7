"""The network ``ordered``: lock-step rounds in which all nodes get the messages in one order.

A round begins with the samples and timers that :class:`.RoundRules` makes due, and with any added
timers that may expire.  Then the adversary has three kinds of moves:

- deliver the next message of an honest sender to all its recipients;
- broadcast a lie to all honest nodes;
- begin the next round, once all honest messages of this one have arrived.

A message that is too early for a node waits there, also a lie.  The node handles it as soon as it
can, oldest first.  Every such run is also a run of the network ``rounds``.

Random runs (:mod:`.ordered_runs`) and the search (:mod:`..ordered_search`) choose the
moves.  States and events are their numbers in the rules.  A *place* is an index into the honest
nodes.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations, permutations, product
from operator import attrgetter
from typing import NamedTuple

from poqi_core.messages.events import Event, Received, RoundEnded
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import IgnoredEvent, Send
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules


class OrderedNode(NamedTuple):
    """A node's state, and the messages that were too early for it, oldest first."""

    state: int
    held: tuple[int, ...] = ()


class Packet(NamedTuple):
    """An honest message on its way to ``places``; ``number`` is that in ``RoundRules.packets``."""

    sender: int
    event: int
    places: tuple[int, ...]
    number: int


class World(NamedTuple):
    """The global state between two moves.

    Attributes:
        due: the messages that must still arrive in this round, by sender and then oldest first.
        sent: likewise, those of the next round.
    """

    nodes: tuple[OrderedNode, ...]
    due: tuple[Packet, ...] = ()
    sent: tuple[Packet, ...] = ()


class Step(NamedTuple):
    """An event, and the state of the node before it."""

    place: int
    state: int
    event: int


class Move(NamedTuple):
    """The steps of one move, and the world after them."""

    world: World
    steps: Sequence[Step]
    begins_round: bool = False


class _Reaction(NamedTuple):
    """What a node does with an event, and then with the waiting messages that this frees."""

    node: OrderedNode
    steps: list[Step]
    sent: list[Packet]


class OrderedRounds:
    """The moves of the ordered network, for one choice of the ``honest`` nodes.

    Attributes:
        start: the world before the first round; its only move is :meth:`begin_round`.
        has_met_round_end: True if ``RoundEnded`` had an effect, for which there is no move.
    """

    def __init__(
        self, rules: RoundRules, honest: Sequence[int], *, keeps_copies: bool = False
    ) -> None:
        """Without ``keeps_copies``, equal messages arrive once, and ``rules.doubled`` has them."""
        self.has_met_round_end = False
        self._keeps_copies = keeps_copies
        self.rules = rules
        self.start = World(tuple(OrderedNode(here.state) for here in rules.start))
        self._honest = honest
        self._reactions: dict[tuple[OrderedNode, int], _Reaction] = {}

    def begin_round(self, world: World, rules: RoundRules) -> Move:
        """Begin the next round, with the predictions of ``rules``, which have the same numbers.

        No added timer expires.
        """
        return next(self.list_beginnings(world, rules))

    def list_beginnings(self, world: World, rules: RoundRules) -> Iterator[Move]:
        """Yield :meth:`begin_round`, and then each way to begin the round with added timers."""
        ended = [
            NodeInRound(
                here.state, sent=frozenset(p.number for p in world.sent if p.sender == node)
            )
            for node, here in zip(self._honest, world.nodes, strict=True)
        ]
        begun = rules.begin(0, ended)
        for nodes in filter(None, (begun, rules.with_timers_postponed(begun))):
            for orders in product(*map(self._list_orders, nodes)):
                arrivals = [(place, event) for place, order in enumerate(orders) for event in order]
                after, steps, _ = self._hand_out(World(world.nodes, due=world.sent), arrivals)
                if all(self._is_running(step, nodes[step.place]) for step in steps):
                    yield Move(after, steps, begins_round=True)

    def _list_orders(self, here: NodeInRound) -> Iterator[Sequence[int]]:
        """Yield the sample and timers of a node, with each choice and order of its added timers."""
        rules, events = self.rules, self.rules.events.values
        due = [event for event in sorted(here.due) if not isinstance(events[event], Received)]
        if ends := [event for event in due if isinstance(events[event], RoundEnded)]:
            self.has_met_round_end |= bool(rules.effective(here, ends))
            due = [event for event in due if event not in ends]
        yield due
        added = sorted(here.uncertain)
        for count in range(len(added)):
            for chosen in combinations(added, count + 1):
                yield from permutations((*due, *chosen))

    def _is_running(self, step: Step, begun: NodeInRound) -> bool:
        """Return False for an added timer that the node has stopped, or ignores."""
        if step.event not in begun.uncertain:
            return True
        is_ignored = isinstance(self.rules.effect(step.state, step.event).outputs[0], IgnoredEvent)
        return not (is_ignored or self.rules.is_cancelled(NodeInRound(step.state), step.event))

    def list_deliverable(self, world: World) -> list[int]:
        """Return the index in ``world.due`` of each sender's oldest message."""
        due = world.due
        return [at for at in range(len(due)) if at == 0 or due[at].sender != due[at - 1].sender]

    def deliver(self, world: World, index: int) -> Move:
        """Deliver the honest message ``world.due[index]``."""
        packet = world.due[index]
        rest = World(world.nodes, world.due[:index] + world.due[index + 1 :], world.sent)
        return self._hand_out(rest, [(place, packet.event) for place in packet.places])

    def broadcast(self, world: World, lie: int) -> Move:
        """Deliver ``lie`` to all honest nodes."""
        return self._hand_out(world, [(place, lie) for place in range(len(world.nodes))])

    def state_of(self, node: OrderedNode) -> NodeState:
        """Return the protocol's state of ``node``."""
        return self.rules.states.values[node.state]

    def is_within_limits(self, world: World) -> bool:
        """Return whether no node has stopped at the bound on views."""
        return all(self.rules.is_within_limits(node.state) for node in world.nodes)

    def ignores(self, state: int, event: int) -> bool:
        """Return whether a node in ``state`` neither acts on ``event`` nor lets it wait."""
        if not self.rules.is_within_limits(state):
            return True
        effect = self.rules.effect(state, event)
        return isinstance(effect.outputs[0], IgnoredEvent) and not effect.waits

    def list_events(self, move: Move) -> list[tuple[int, Event]]:
        """Return the steps of ``move`` as ``(node, event)``."""
        events = self.rules.events.values
        return [(self._honest[step.place], events[step.event]) for step in move.steps]

    def _hand_out(self, world: World, arrivals: Iterable[tuple[int, int]]) -> Move:
        """Give each place its event.  The steps of waiting messages are listed after all these."""
        nodes, sent = list(world.nodes), list(world.sent)
        first: list[Step] = []
        later: list[Step] = []
        for place, event in arrivals:
            key = nodes[place], event
            reaction = self._reactions.get(key)
            if reaction is None:
                reaction = self._reactions[key] = self._react(place, *key)
            nodes[place] = reaction.node
            first += reaction.steps[:1]
            later += reaction.steps[1:]
            for packet in reaction.sent:
                sent += self._list_packets(packet, sent)
        sent.sort(key=attrgetter("sender"))
        return Move(World(tuple(nodes), world.due, tuple(sent)), first + later)

    def _react(self, place: int, node: OrderedNode, arrived: int) -> _Reaction:
        rules, (state, held) = self.rules, node
        steps: list[Step] = []
        sent: list[Packet] = []
        event = arrived if rules.is_within_limits(state) else None
        while event is not None:
            steps.append(Step(place, state, event))
            effect = rules.effect(state, event)
            state = effect.state
            sent += [self._address(place, one) for one in effect.outputs if isinstance(one, Send)]
            if not effect.waits:
                left = list(held)
                if event in left:
                    left.remove(event)
                held = tuple(one for one in left if not self.ignores(state, one))
            elif self._must_hold(event, held):
                held = *held, event
            event = next((one for one in held if not rules.effect(state, one).waits), None)
        return _Reaction(OrderedNode(state, held), steps, sent)

    def _must_hold(self, event: int, held: Sequence[int]) -> bool:
        """Return whether an early ``event`` waits beside the ``held`` ones; a liar can repeat."""
        received = self.rules.events.values[event]
        if not isinstance(received, Received):
            return False
        if event not in held:
            return True
        if received.sender in self._honest:
            self.rules.doubled.add(event)
        return self._keeps_copies and received.sender in self._honest

    def _list_packets(self, packet: Packet, sent: Sequence[Packet]) -> list[Packet]:
        """Return ``packet`` for the places that no equal one is ``sent`` to, and then its copy."""
        equal = [one for one in sent if one.event == packet.event]
        if not equal:
            return [packet]
        served = tuple(at for at in packet.places if any(at in one.places for one in equal))
        new = tuple(at for at in packet.places if at not in served)
        if served:
            self.rules.doubled.add(packet.event)
        parts = (new, served) if self._keeps_copies else (new,)
        return [packet._replace(places=places) for places in parts if places]

    def _address(self, place: int, send: Send) -> Packet:
        sender, rules = self._honest[place], self.rules
        event = rules.events.number(Received(sender, send.message))
        places = tuple(at for at, node in enumerate(self._honest) if node in send.recipients)
        return Packet(sender, event, places, rules.packets.number((sender, send)))
