"""Reconstruct what nodes did and sent in a trace that was recorded under other rules.

This is needed for a trace of another version, or after an edit of the core.  A file has events and
states, but not the messages that each step sent.  To recover the messages, each step is executed
again.  If the resulting state differs from the recorded state, the messages are instead inferred
from what the nodes decided and received.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

from poqi_core.config import Config
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Message
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    IgnoredEvent,
    Output,
    Passed,
    Rejected,
    Send,
    Settled,
    Undecided,
)
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery
from poqi_core.step import step as core_step
from poqi_traces.itf.migrations import NOT_READINGS
from poqi_traces.trace import Trace


def inferred_steps(trace: Trace) -> list[ExecutedStep]:
    """Reconstruct the steps of a trace that this version of PoQI cannot replay."""
    steps: list[ExecutedStep] = []
    guessed: set[int] = set()
    """The indexes of the steps whose outputs are guessed."""
    for last, (delivery, nodes, records) in pairwise(trace.snapshots):
        assert delivery is not None, "all but the initial state have one"
        node = delivery.node
        before, after = last.nodes[node], nodes[node]
        shown, record = last.records.get(node, Record()), records.get(node, Record())
        outputs = _outputs_today(trace.run.config, delivery, before, after)
        has_record = node in trace.run.honest  # A node that can crash runs the rules without one.
        if outputs is None or (
            has_record and extend_record(shown, outputs, after, EVERY_FACET) != record
        ):
            outputs = tuple(outputs_from_records(shown, record))
            guessed.add(len(steps))
        steps.append(ExecutedStep(delivery, before, after, outputs, record))
    if trace.unknown_settings.keys() - NOT_READINGS:
        steps = _without_doubtful_outputs(steps)
    for index, message in _missing_messages(steps, guessed):
        steps[index] = steps[index]._replace(outputs=(*steps[index].outputs, message))
    return steps


def _without_doubtful_outputs(steps: list[ExecutedStep]) -> list[ExecutedStep]:
    """Remove from the steps' outputs every ``IgnoredEvent``, and every message that never arrives.

    These outputs are doubtful because this version of PoQI computed them.  The version that
    recorded the trace may have sent other messages or ignored other events.
    """
    arrived = {
        (event.sender, event.message)
        for event in (step.delivery.event for step in steps)
        if isinstance(event, Received)
    }
    return [
        step._replace(
            outputs=tuple(
                output
                for output in step.outputs
                if not isinstance(output, IgnoredEvent)
                and (
                    not isinstance(output, Send) or (step.delivery.node, output.message) in arrived
                )
            )
        )
        for step in steps
    ]


def _missing_messages(
    steps: Sequence[ExecutedStep], guessed: Collection[int]
) -> Iterator[tuple[int, Send]]:
    """Find the messages that a node receives although no earlier step's outputs contain them.

    ``guessed`` contains the indexes of the steps whose outputs are guessed.

    Yields:
        ``(index of the step that probably sent the message, message)``.
    """
    sent: set[tuple[int, int, Message]] = set()
    last: dict[int, int] = {}
    for index, (delivery, _, _, outputs, _) in enumerate(steps):
        node, event = delivery.node, delivery.event
        if isinstance(event, Received) and event.sender in last:
            arrived = event.sender, node, event.message
            if arrived not in sent:
                sent.add(arrived)
                yield last[event.sender], Send((node,), event.message)
        for output in outputs:
            if isinstance(output, Send):
                sent.update((node, recipient, output.message) for recipient in output.recipients)
        if index in guessed:
            last[node] = index


def _outputs_today(
    config: Config, delivery: Delivery, before: NodeState, after: NodeState
) -> tuple[Output, ...] | None:
    """Re-execute a recorded step, and return its outputs; None if it does not reach ``after``."""
    try:
        reached, outputs = core_step(config, before, delivery.event)
    except ArithmeticError, AssertionError, LookupError, TypeError, ValueError:
        return None  # Nodes of this version are never in such a state.
    return outputs if reached == after else None


def outputs_from_records(before: Record, after: Record) -> Iterator[Output]:
    """Yield outputs that explain how the record of a node changed."""
    for basis in after.evidence[len(before.evidence) :]:
        yield Settled(*basis)
    decided = {}
    for view, label, passed in after.outcomes[len(before.outcomes) :]:
        if label is None:
            yield Passed(-1, view) if passed else Rejected(-1, view)
        decided[label] = view
    for sample in after.conflicts[len(before.conflicts) :]:
        yield Conflicted(sample, -1)
    for sample, label in after.history[len(before.history) :]:
        yield Decided(sample, label, decided.get(label, -1), DecisionRule.CONSENSUS)
    for sample in after.undecided[len(before.undecided) :]:
        yield Undecided(sample, agreed=True)
