"""Find the steps that a violation needs, in one pass from the last step to the first.

A node acts only on its own events.  So a step is needless if its node, without it, still sends what
others need and still concludes the same.  To test that, only this node is replayed, which is far
cheaper than a replay of all.  The result is a plan: the caller must still replay it.
"""

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Message
from poqi_core.messages.quoted_signatures import Statement, quoted, statements
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_core.step import step
from poqi_traces.poqi_run import PoqiRun


class _Duty(NamedTuple):
    """A needed step: the state before it, and what it must send and conclude."""

    before: NodeState
    event: Event
    sends: Collection[Send]
    facets: Facet
    results: Record


def needed_events(found: PoqiRun, entry: Property, spend: Callable[[], object]) -> list[Delivery]:
    """Return the events that ``found`` needs to violate ``entry``, a safety property.

    In lock-step rounds, honest events before the last round stay: the network delivers them anyway.
    """
    run, involved = found.run, found.violations()[entry.name].nodes
    duties: dict[int, list[_Duty]] = {node: [] for node in found.states}
    received: set[tuple[int, Message]] = set()
    shown: set[Statement] = set()
    kept: list[Delivery] = []
    for delivery, before, after, outputs, _ in reversed(found.executed_steps):
        node, event = delivery.node, delivery.event
        sends = [
            output
            for output in outputs
            if isinstance(output, Send)
            and (
                (node, output.message) in received
                or any(one.node == node and one in shown for one in statements(output.message))
                or (entry.of_signed is not None and node in involved)
            )
        ]
        facets = entry.facets if node in involved else Facet(0)
        results = extend_record(Record(), outputs, after, facets)
        is_lie = isinstance(event, Received) and event.sender not in run.running
        if sends or results != Record() or not _can_do(run, before, duties[node], spend):
            duties[node].append(_Duty(before, event, sends, facets, results))
            kept.append(delivery)
            if isinstance(event, Received):
                received.add((event.sender, event.message))
                shown.update(quoted(event.message) if is_lie else ())
        elif not is_lie and delivery.round < found.executed_steps[-1].delivery.round:
            kept.append(delivery)
    return kept[::-1]


def _can_do(
    run: Run, state: NodeState, duties: Sequence[_Duty], spend: Callable[[], object]
) -> bool:
    """Return whether a node in ``state`` fulfils its ``duties``, which are listed last first."""
    for duty in reversed(duties):
        if are_same(state, duty.before):
            return True
        spend()
        state, outputs = step(run.config, state, duty.event)
        if not all(send in outputs for send in duty.sends):
            return False
        if extend_record(Record(), outputs, state, duty.facets) != duty.results:
            return False
    return True
