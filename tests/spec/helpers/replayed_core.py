"""Nodes that run the protocol's code, to replay a run of the TLA+ specification step by step."""

from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import IgnoredEvent
from poqi_core.step import step
from poqi_traces.tla.translation import of_event, of_record, of_state
from poqi_traces.tla.values import Value
from tests.spec.helpers.translation import batches, of_fact, of_packet


class Taken(NamedTuple):
    """The effect of an event on a node, as TLA+ values.

    Attributes:
        state: the node's state after the event.
        shown: the node's record after the event.
        sends: the messages that the node has sent.
        facts: other outputs of the step, such as decisions.
        remark: the reason why the node has ignored the event, or ``none`` if the event counted.
    """

    state: Value
    shown: Value
    sends: frozenset[Value]
    facts: tuple[Value, ...]
    remark: str


class Core:
    """The honest nodes of an instance in an asynchronous network."""

    def __init__(self, instance: Instance, inputs: int = 0) -> None:
        """Start the honest nodes of ``instance``.

        ``inputs`` is the number of inputs in a batch, or 0 if inputs are not batched.
        """
        self._instance = instance
        self._batches = [
            {
                of_event(sample): PossibleEvent(sample, None)
                for sample in batches(instance, node, inputs)
            }
            if inputs
            else {}
            for node in range(instance.config.nodes)
        ]
        self._system = PoqiSystem(instance)
        self.states: dict[int, NodeState] = {
            node: self._system.initial(node)[0] for node in instance.honest
        }
        self._records = {node: Record() for node in instance.honest}
        self._sent: dict[HonestMessage, None] = {}
        self._events: dict[int, dict[Value, PossibleEvent]] = {node: {} for node in instance.honest}
        self._learned = -1

    def happenings(self, node: int) -> dict[Value, PossibleEvent]:
        """Map the TLA+ value of each event that is enabled at ``node`` to the event."""
        if self._learned != len(self._sent):
            self._learned = len(self._sent)
            for one, known in self._events.items():
                for happening in self._system.events(one, tuple(self._sent)):
                    known.setdefault(of_event(happening.event), happening)
        return self._batches[node] | {
            value: happening
            for value, happening in self._events[node].items()
            if all(needed in self._sent for needed in self._system.needs(happening))
        }

    def take(self, node: int, event: Event) -> Taken:
        """Apply ``event`` to ``node``, and return its effect."""
        before = self.states[node]
        after, outputs = step(self._instance.config, before, event)
        outcome = self._system.step(node, before, PossibleEvent(event, None))
        sends = outcome.sends if isinstance(outcome, tuple) else ()
        self._sent.update(dict.fromkeys(sends))
        self.states[node] = after
        self._records[node] = extend_record(self._records[node], outputs, after, EVERY_FACET)
        facts = [of_fact(output) for output in outputs]
        remarks = [output.reason.name for output in outputs if isinstance(output, IgnoredEvent)]
        return Taken(
            of_state(after),
            of_record(self._records[node]),
            frozenset(of_packet(packet) for packet in sends),
            tuple(fact for fact in facts if fact is not None),
            remarks[0] if remarks else "none",
        )
