"""Which steps of a run of PoQI led to another step, or to the violation.

Drawings and texts do not shrink a trace, but omit the steps that did not lead to its violation.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from poqi_core.history import Record, extend_record
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Message
from poqi_core.messages.quoted_signatures import Statement, quoted, statements
from poqi_core.node.step_outputs import Send
from poqi_core.runs.faults_and_networks import has_rounds
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_core.sameness import are_same
from poqi_traces.trace import Trace


class Causes(NamedTuple):
    """The causes of a step: the earlier steps without which it could not have happened.

    Steps are numbered from 0.
    """

    sending: int | None
    """The step that sent the arriving message.

    None if a Byzantine node sent the message, or if no message arrives.
    """
    others: tuple[int, ...]
    """The causes of the step other than :attr:`sending`.

    One cause is the latest earlier step that changed the state of the same node.  If the arriving
    message quotes statements, the steps that signed those statements are causes too.
    """


def causes(executed_steps: Sequence[ExecutedStep], network: str) -> list[Causes]:
    """Find for each step the earlier steps without which it could not have happened.

    If a message was sent several times, only one send counts as the cause of its arrival.  In an
    asynchronous network, that is the first send.  In a lock-step network, it is the last send in a
    round before the arrival.
    """
    found: list[Causes] = []
    changed: dict[int, int] = {}
    signed: dict[Statement, int] = {}
    sent: dict[tuple[int, int, Message], list[int]] = {}
    for index, (delivery, before, after, outputs, _) in enumerate(executed_steps):
        node, event = delivery.node, delivery.event
        sendings: list[int] = []
        others = [changed[node]] if node in changed else []
        if isinstance(event, Received):
            sendings = sent.get((event.sender, node, event.message), [])
            if has_rounds(network):
                sendings = [
                    at for at in sendings if executed_steps[at].delivery.round < delivery.round
                ][-1:]
            others += [signed[quote] for quote in quoted(event.message) if quote in signed]
        found.append(Causes(sendings[0] if sendings else None, tuple(others)))
        if not are_same(after, before):
            changed[node] = index
        for output in outputs:
            if isinstance(output, Send):
                for recipient in output.recipients:
                    sent.setdefault((node, recipient, output.message), []).append(index)
                for statement in statements(output.message):
                    if statement.node == node:
                        signed.setdefault(statement, index)
    return found


def find_held_messages(run: Run, executed_steps: Sequence[ExecutedStep]) -> dict[int, int]:
    """Return the index of each step that takes a held message -> the round of its arrival.

    In rounds, a message arrives in the next round.  If it is too early for its recipient, such as
    one of a later view, it is held until the recipient can take it.
    """
    if not run.has_rounds:
        return {}
    rounds = [step.delivery.round for step in executed_steps]
    return {
        index: rounds[sending] + 1
        for index, (sending, _) in enumerate(causes(executed_steps, run.network))
        if sending is not None and rounds[sending] + 1 < rounds[index]
    }


def steps_behind_violation(trace: Trace, executed_steps: Sequence[ExecutedStep]) -> Collection[int]:
    """Return the causal past of the violation: the steps that led to it, numbered from 0.

    For example, if nodes 1 and 3 decided different labels, the result contains their two deciding
    steps and, transitively, all causes of those.

    For a stuck run, every step that changed a node is returned, since each such step may have
    helped to block the run.  All steps are returned if the trace has no violation, has settings
    unknown to this version of PoQI, or lacks the function of its property.
    """
    if trace.breach is None or trace.unknown_settings or trace.lacks_function:
        return range(len(executed_steps))
    trace, executed_steps = trace.up_to_violation(), executed_steps[: trace.violated_after]
    entry = trace.violated_property
    if trace.run.loop is not None:  # A loop may only send messages again.
        return range(len(executed_steps))
    if entry.when_stuck:
        return {
            index
            for index, step in enumerate(executed_steps)
            if not are_same(step.after, step.before)
        }
    # For each node, the last step that changed anything on which the property depends.
    last: dict[int, int] = {}
    for index, step in enumerate(executed_steps):
        shown = extend_record(Record(), step.outputs, step.after, entry.facets)
        if entry.of_signed is not None or shown != Record():
            last[step.delivery.node] = index
    past: set[int] = set()
    wanted = [last[node] for node in trace.violation.nodes if node in last]
    every = causes(executed_steps, trace.run.network)
    while wanted:
        index = wanted.pop()
        if index not in past:
            past.add(index)
            sending, others = every[index]
            wanted += others if sending is None else (sending, *others)
    return past
