"""State graphs of the protocol's code, which tests compare with those of the TLA+ specification.

The checker explores the code here without its usual reductions, so that no state is left out.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, product
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_core.history import Record
from poqi_core.messages.events import BallotTimeOut, Event, Received, RoundEnded, Sample, TimeOut
from poqi_core.messages.quoted_signatures import Statement
from poqi_traces.tla.translation import of_event, of_patterns, of_record, of_state
from poqi_traces.tla.values import Value, function
from tests.checker.helpers.plain_rounds import PlainRounds, properties_of
from tests.checker.helpers.plain_rounds import World as Rounds
from tests.checker.helpers.silent_observer import SilentObserver
from tests.spec.helpers.crashing_rounds import CrashingRounds
from tests.spec.helpers.state_graph import GlobalState, StateGraph, Transition
from tests.spec.helpers.translation import batches, of_packet

_OF_ROUNDS = ("predicted", "state", "shown", "due", "next_round", "told", "on_record", "signing")

VARIABLES = {
    "asynchronous": ("predicted", "state", "sent", "shown"),
    "rounds": _OF_ROUNDS,
    "lossy": (*_OF_ROUNDS, "losses", "round"),
    "crashes": (*_OF_ROUNDS, "crashed", "latest", "uncertain"),
}
"""For each network, and for rounds with crashes, the TLA+ variables that can change.

A ``GlobalState`` has the values of these variables in the same order.
"""


class Explored(NamedTuple):
    """The result of exploring an instance completely with the checker.

    Attributes:
        graph: the state graph, with states as in the TLA+ specification.
        states: the number of states that the checker has counted.
        transitions: the number of transitions that the checker has counted; None for a lock-step
            network.
        depth: the maximum distance of a state from the initial states; None for a lock-step
            network.
        shortest: for each violated property the fewest steps to a violation.
    """

    graph: StateGraph
    states: int
    transitions: int | None
    depth: int | None
    shortest: dict[str, int]


def explored(instance: Instance, network: str, most: int, inputs: int = 0) -> Explored | None:
    """Explore an instance completely; return None if it has more than ``most`` states.

    ``inputs`` is the number of inputs in a batch, or 0 if inputs are not batched.
    """
    if network == "asynchronous":
        # A node that keeps an early message changes its state.  Usually, early messages have no
        # effect, and the system leaves them out.
        keeps = instance.config.keep_early
        system = (
            _Batches(instance, inputs, tries_everything=keeps)
            if inputs
            else PoqiSystem(instance, tries_everything=keeps)
        )
        return _asynchronous(system, most)
    if instance.fault.crashes:
        return _rounds_with_crashes(instance, most)
    return _rounds(instance, most, lossy=network == "lossy")


def _rounds_with_crashes(instance: Instance, most: int) -> Explored | None:
    """Take the graph from the core's rounds, and the shortest violations from the plain search."""
    plain = PlainRounds(instance, most)
    if not plain.complete:
        return None
    graph = CrashingRounds(instance, partial(broken, instance)).explore()
    return Explored(graph, len(graph.broken), None, None, plain.shortest)


def _action(happening: PossibleEvent) -> str:
    """Return the name of the TLA+ action for an event, such as ``Deliver``."""
    match happening.event:
        case Received():
            return "DeliverByzantine" if happening.packet is None else "Deliver"
        case Sample():
            return "Classify"
    return "RunOut"


class _Batches(PoqiSystem):
    """Honest nodes that sign an answer for several inputs at once."""

    def __init__(self, instance: Instance, inputs: int, *, tries_everything: bool) -> None:
        super().__init__(instance, tries_everything=tries_everything)
        self._inputs = inputs

    def _by_itself(self, node: int) -> Iterator[PossibleEvent]:
        yield from (
            PossibleEvent(event, None) for event in batches(self.instance, node, self._inputs)
        )
        yield from (PossibleEvent(timer, None) for timer in self._list_shipped_timers())


def _asynchronous(system: PoqiSystem, most: int) -> Explored | None:
    instance = system.instance
    watched = RecordObserver(instance, properties_of(instance.config))
    tables = Tables(system)
    network = Interleavings(tables, SilentObserver(watched))
    search, processes = Search(network), network.processes
    exploration = search.explore(Budget(states=most), {})
    if not exploration.complete:
        return None
    automata = list(enumerate(processes.automata))
    predicted = of_patterns(instance.predicted_by_honest)
    messages = [of_packet(packet) for packet in tables.messages.values]
    shown = [[of_record(seen) for seen in automaton.seen.values] for _, automaton in automata]
    states = [[of_state(state) for state in table.states.values] for table in tables.processes]
    actions = [[_action(event) for event in table.events.values] for table in tables.processes]

    def world(locals_: Sequence[int], sent: int) -> GlobalState:
        places = list(zip(instance.honest, automata, locals_, strict=True))
        return (
            predicted,
            function(
                {
                    node: states[place][automaton.locals.values[local].state]
                    for node, (place, automaton), local in places
                }
            ),
            frozenset(message for bit, message in enumerate(messages) if sent >> bit & 1),
            function(
                {
                    node: shown[place][automaton.seen_number[local]]
                    for node, (place, automaton), local in places
                }
            ),
        )

    global_states = {locals_: world(locals_, processes.sent(locals_)) for locals_ in search.costs}
    broken: dict[GlobalState, frozenset[str]] = {}
    transitions: Counter[Transition] = Counter()
    for locals_ in search.costs:
        missing = ~processes.sent(locals_)
        progressed, in_scope = False, True
        for place, automaton in automata:
            in_scope = in_scope and automaton.in_scope[locals_[place]]
            for edge in automaton.edges(locals_[place], ~missing):
                if not edge.needs & missing:
                    target = (*locals_[:place], edge.target, *locals_[place + 1 :])
                    action = actions[place][edge.event]
                    transitions[
                        Transition(action, global_states[locals_], global_states[target])
                    ] += 1
                    progressed = progressed or edge.progress
        seen = processes.seen(locals_)
        names = watched.broken(seen, stuck=False)
        if in_scope and not progressed:
            names = (*names, *watched.broken(seen, stuck=True))
        broken[global_states[locals_]] = frozenset(names)
    initial = frozenset(
        global_states[locals_]
        for locals_ in product(*(automaton.initial() for _, automaton in automata))
    )
    judged = Search(Interleavings(tables, watched)).explore(Budget(), {})
    return Explored(
        StateGraph(initial, broken, transitions),
        exploration.states,
        exploration.transitions,
        exploration.depth,
        {name: len(found.deliveries) for name, found in judged.counterexamples.items()},
    )


class _Steps(PlainRounds):
    """A plain lock-step search that stores every state, and can list the steps from each state."""

    def __init__(self, instance: Instance, most: int) -> None:
        self.reached: dict[Rounds, None] = {}
        self._event: tuple[Event, bool] | None = None
        super().__init__(instance, most)

    def _judge(self, world: Rounds, cost: int) -> None:
        self.reached[world] = None
        super()._judge(world, cost)

    def _happen(self, world: Rounds, place: int, due: Event, event: Event) -> Iterator[Rounds]:
        for after in super()._happen(world, place, due, event):
            self._event = event, due in world.nodes[place].due
            yield after

    def steps(self, world: Rounds) -> Iterator[tuple[str, Rounds]]:
        """Yield ``(name of the TLA+ action, successor)`` for every step from ``world``."""
        for after in self._successors(world):
            assert self._event is not None
            event, due = self._event
            if due:
                yield "Arrive", after
            elif isinstance(event, RoundEnded):
                yield "Tell", after
            elif isinstance(event, TimeOut | BallotTimeOut):
                yield "RunOutEarly", after
            else:
                yield "DeliverByzantine", after
        if self._round_can_end(world):
            after = self._begin_round(world)
            if after != world:
                yield "EndRound", after

    def broken(self, world: Rounds) -> frozenset[str]:
        """Return the names of the properties that are violated in ``world``."""
        return broken(
            self._instance, (node.record for node in world.nodes), stuck=self._is_stuck(world)
        )


def broken(instance: Instance, shown: Iterable[Record], *, stuck: bool) -> frozenset[str]:
    """Return the names of the properties that the honest nodes violate.

    ``shown`` holds the record of each honest node.  ``stuck`` is True if the run ends here, because
    no remaining event could change a node.
    """
    records = dict(zip(instance.honest, shown, strict=True))
    return frozenset(
        entry.name
        for entry in properties_of(instance.config)
        if (stuck or not entry.when_stuck)
        and entry.violation(records, instance.predicted_by_honest) is not None
    )


def _on_record(signed: Iterable[frozenset[Statement]]) -> Value:
    """Convert to TLA+ the signed statements that Byzantine nodes can quote."""
    packets = set[Value]()
    for said in chain.from_iterable(signed):
        packets.add(of_packet(HonestMessage(said.node, (), said)))
    return frozenset(packets)


def _rounds(instance: Instance, most: int, *, lossy: bool) -> Explored | None:
    search = _Steps(instance, most)
    if not search.complete:
        return None
    predicted = of_patterns(instance.predicted_by_honest)

    def world(rounds: Rounds) -> GlobalState:
        by_node = list(zip(instance.honest, rounds.nodes, strict=True))
        return (
            predicted,
            function({place: of_state(node.state) for place, node in by_node}),
            function({place: of_record(node.record) for place, node in by_node}),
            function({place: frozenset(map(of_event, node.due)) for place, node in by_node}),
            function({place: frozenset(map(of_event, node.next_round)) for place, node in by_node}),
            frozenset(place for place, node in by_node if node.ended),
            _on_record(node.signed for node in rounds.nodes),
            _on_record(node.signing for node in rounds.nodes),
            *((rounds.losses, rounds.round) if lossy else ()),
        )

    global_states = {point: world(point) for point in search.reached}
    return Explored(
        StateGraph(
            frozenset([next(iter(global_states.values()))]),
            {global_states[point]: search.broken(point) for point in search.reached},
            Counter(
                Transition(action, global_states[point], global_states[after])
                for point in search.reached
                for action, after in search.steps(point)
            ),
        ),
        len(search.reached),
        None,
        None,
        search.shortest,
    )
