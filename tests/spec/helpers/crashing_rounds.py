"""The state graph of the core's lock-step rounds with crashes, in the variables of module Rounds.

The steps are those of ``RoundRules``, which replays use.  The plain explorer has other states: it
chooses the recipients of an interrupted broadcast at once.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Event, Received, RoundEnded, Sample
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules
from poqi_traces.tla.translation import of_event, of_patterns, of_record, of_state
from poqi_traces.tla.values import Value, function, record
from tests.spec.helpers.state_graph import GlobalState, StateGraph, Transition
from tests.spec.helpers.translation import list_patterns


class World(NamedTuple):
    """The labels and the nodes that run the protocol, and the records of the honest ones."""

    predicted: tuple[dict[int, int], ...]
    nodes: dict[int, NodeInRound]
    records: dict[int, Record]


class CrashingRounds:
    """An instance without losses and partitions; ``judge`` names the violated properties."""

    def __init__(self, instance: Instance, judge: Callable[..., frozenset[str]]) -> None:
        assert (instance.losses, instance.partition) == (0, None)
        self._instance, self._judge = instance, judge
        self._run = instance.run("rounds", ())
        self._rules = RoundRules(self._run)

    def explore(self) -> StateGraph:
        """Return the whole graph."""
        nodes, records = self._begin(self._rules.start), dict.fromkeys(self._run.honest, Record())
        worlds = [World(pattern, nodes, records) for pattern in list_patterns(self._instance)]
        queue = [(world, self._translate(world)) for world in worlds]
        broken = {state: self._broken(world) for world, state in queue}
        initial, transitions = frozenset(broken), Counter[Transition]()
        for world, state in queue:
            for action, after in self._steps(world):
                reached = self._translate(after)
                if reached != state:
                    transitions[Transition(action, state, reached)] += 1
                if reached not in broken:
                    broken[reached] = self._broken(after)
                    queue.append((after, reached))
        return StateGraph(initial, broken, transitions)

    def _begin(self, nodes: Iterable[NodeInRound]) -> dict[int, NodeInRound]:
        begun = self._rules.begin(0, [self._rules.end(here) for here in nodes])
        return dict(zip(self._run.running, begun, strict=True))

    def _runs(self, here: NodeInRound) -> bool:
        return not here.crashed and self._rules.is_within_limits(here.state)

    def _steps(self, world: World) -> Iterator[tuple[str, World]]:
        rules = self._rules
        for node, here in world.nodes.items():
            if node in self._run.faulty and not here.crashed:
                # TLA+ keeps what the core forgets, here and at the end of a round.
                down = rules.crash(here)._replace(state=here.state, round_over=here.round_over)
                yield "Crash", world._replace(nodes=world.nodes | {node: down})
            if here.round_over or not self._runs(here):
                continue
            for number in here.due | here.uncertain:
                event = self._event(world, node, number)
                if isinstance(event, RoundEnded):
                    if rules.pending(here, 0) == [number]:
                        yield "Tell", self._apply(world, node, event)
                elif not rules.effect(here.state, number).waits:
                    yield "Arrive", self._apply(world, node, event)
        if not any(rules.pending(here, 0) for here in world.nodes.values()):
            yield "EndRound", world._replace(nodes=self._begin(world.nodes.values()))

    def _event(self, world: World, node: int, number: int) -> Event:
        event = self._rules.events.values[number]
        if isinstance(event, Sample):
            return Sample(event.index, world.predicted[event.index][node])
        return event

    def _apply(self, world: World, node: int, event: Event) -> World:
        rules, here, records = self._rules, world.nodes[node], world.records
        number = rules.events.number(event)
        after = rules.apply(here, number)
        if after.round_over:
            after = after._replace(due=here.due, uncertain=here.uncertain)
        if node in records:
            outputs = rules.effect(here.state, number).outputs
            state = rules.states.values[after.state]
            records = records | {node: extend_record(records[node], outputs, state, EVERY_FACET)}
        return World(world.predicted, world.nodes | {node: after}, records)

    def _deliveries(self, packets: Iterable[int]) -> Iterator[tuple[int, Value]]:
        for packet in packets:
            sender, send = self._rules.packets.values[packet]
            event = of_event(Received(sender, send.message))
            yield from ((recipient, event) for recipient in send.recipients)

    def _under_way(self, world: World) -> set[tuple[int, Value]]:
        nodes = world.nodes.values()
        return {one for here in nodes for one in self._deliveries(here.sent | here.latest)}

    def _broken(self, world: World) -> frozenset[str]:
        nodes = world.nodes
        is_stuck = (
            all(self._runs(nodes[node]) for node in self._run.honest)
            and not any(self._runs(nodes[node]) for node, _ in self._under_way(world))
            and not self._rules.are_busy(nodes.values())
            and not self._rules.are_busy(self._begin(nodes.values()).values())
        )
        return self._judge(world.records.values(), stuck=is_stuck)

    def _translate(self, world: World) -> GlobalState:
        nodes, under_way = world.nodes.items(), self._under_way(world)

        def events(node: int, numbers: Iterable[int]) -> Value:
            found = (self._event(world, node, number) for number in numbers)
            return frozenset(of_event(one) for one in found if not isinstance(one, RoundEnded))

        def arriving(node: int) -> Value:
            return frozenset(event for to, event in under_way if to == node)

        def latest(here: NodeInRound) -> Value:
            added = set(self._deliveries(here.latest)) - set(self._deliveries(here.sent))
            return frozenset(record(to=to, event=event) for to, event in added)

        states = self._rules.states.values
        return (
            of_patterns(world.predicted),
            function({node: of_state(states[here.state]) for node, here in nodes}),
            function({node: of_record(shown) for node, shown in world.records.items()}),
            function({node: events(node, here.due | here.uncertain) for node, here in nodes}),
            function({node: arriving(node) for node in world.nodes}),
            frozenset(node for node, here in nodes if here.round_over),
            frozenset(),  # Without liars, no signature is on record.
            frozenset(),
            frozenset(node for node, here in nodes if here.crashed),
            function({node: latest(world.nodes[node]) for node in self._run.faulty}),
            function({node: events(node, here.uncertain) for node, here in nodes}),
        )
