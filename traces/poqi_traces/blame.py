"""Find which nodes provably lied in a trace, or why there is no proof.

Only two things count as proof: messages that honest nodes sent or received, and signed statements
that are quoted in these messages.  :mod:`poqi_core.misbehaviour` defines what counts as
misbehaviour.

Faulty nodes are assumed to share their signing keys.  So if the primary is faulty, any prepare that
is relayed in its name counts as signed by the primary, even if another faulty node made it up.
"""

from collections.abc import Iterator
from typing import NamedTuple

from poqi_common.public_calls import public_call
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Endorsement, Message, Prepare
from poqi_core.messages.quoted_signatures import quoted
from poqi_core.misbehaviour import (
    MISBEHAVIOURS,
    Conviction,
    Misbehaviour,
    SignedMessages,
    convictions,
)
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.itf.legacy_steps import RecordedSteps, recorded_steps
from poqi_traces.trace import Trace

_SENT_NOTHING = "Node {} sent nothing, and a slow network looks the same."


class RecordedMessage(NamedTuple):
    """A signed message in a proof, with the step in which it first appears."""

    step: int
    """The first step, counted from 1, in which an honest node sent or received ``message``,
    directly or quoted in another message."""
    message: Message


class Accusation(NamedTuple):
    """A proof that a node misbehaved in a certain way."""

    node: int
    misbehaviour: Misbehaviour
    proof: tuple[RecordedMessage, ...]
    """One message that no honest node sends, or two messages that contradict each other."""


@public_call()
def blame(trace: Trace) -> tuple[Accusation, ...]:
    """Return every accusation that the messages in ``trace`` prove, sorted by node.

    The accusations convince others only if nodes sign their messages.

    Nobody is accused if the proofs do not fit the rules (:func:`find_misfit`).

    A trace from another PoQI version can follow different rules.  If those rules make an honest
    node seem to misbehave, that kind of misbehaviour is ignored for all nodes.
    """
    executed = recorded_steps(trace)
    if find_misfit(executed) is not None:
        return ()
    signed = signed_messages(trace.run, executed.steps)
    found = list(convictions(trace.run.config, signed))
    if executed.departure is not None:
        usual = {misbehaviour.name for node, misbehaviour, _ in found if node in trace.run.honest}
        found = [conviction for conviction in found if conviction[1].name not in usual]
    return tuple(
        Accusation(
            node,
            misbehaviour,
            tuple(RecordedMessage(signed[node][message], message) for message in proof),
        )
        for node, misbehaviour, proof in found
    )


def find_misfit(executed: RecordedSteps) -> Conviction | None:
    """Return a proof against a node that ran the rules; it shows that no proof counts for them.

    The misbehaviours know the roles of the shipped protocols, and an edit can change these.
    """
    run = executed.trace.run
    if executed.departure is not None and not executed.trace.edited_rules:
        return None  # The rules are those of an earlier release, for which blame makes allowance.
    return accuse_running_node(run, signed_messages(run, executed.steps))


def accuse_running_node(run: Run, signed: SignedMessages) -> Conviction | None:
    """Return the first proof in ``signed`` against a node that ran the rules, if there is one."""
    liars = run.faulty if run.fault.forges else ()
    return next((one for one in convictions(run.config, signed) if one.node not in liars), None)


@public_call()
def unproved(trace: Trace) -> dict[int, str]:
    """Return a mapping from each unaccused faulty node to the reason why nothing is proved."""
    run, accused = trace.run, {accusation.node for accusation in blame(trace)}
    executed = recorded_steps(trace)
    signed = signed_messages(run, executed.steps)
    if run.fault.forges and find_misfit(executed) is not None:
        unjudged = "Node {} is Byzantine, but its messages cannot be judged under these rules."
        return {
            node: unjudged.format(node) if signed[node] else _SENT_NOTHING.format(node)
            for node in run.faulty
        }
    with_other_readings = [one._replace(readings={}) for one in MISBEHAVIOURS if one.readings]
    done = {
        node: misbehaviour
        for node, misbehaviour, _ in convictions(run.config, signed, with_other_readings)
    }
    return {
        node: _why_not_accused(run, node, bool(signed[node]), done.get(node))
        for node in run.faulty
        if node not in accused
    }


def _why_not_accused(run: Run, node: int, has_sent: bool, misbehaviour: Misbehaviour | None) -> str:
    """Explain why no message proves that ``node`` is faulty.

    Args:
        run: the recorded run.
        node: the number of a faulty node.
        has_sent: True if an honest node received a message that this node signed.
        misbehaviour: something the node did that would prove a fault only under other readings;
            None if there is no such thing.
    """
    if not has_sent:
        return _SENT_NOTHING.format(node)
    if not run.fault.forges:
        return f"Node {node} was {run.fault.adjective}, and every message that it sent was honest."
    if misbehaviour is not None:
        name = misbehaviour.name
        (needed,) = (one.where for one in MISBEHAVIOURS if one.readings and one.name == name)
        return (
            f"Node {node} lied: it {misbehaviour.description}.  These readings do not prove it, as "
            f"an honest node may do the same unless {needed}."
        )
    # In an evaluation, an attack can happen to send the real prediction.
    lied = "lied" if run.excerpt is None else "may have lied"
    return (
        f"Node {node} {lied}, but an honest node could have sent each of its messages: only the "
        "node itself knows what its network predicted and which messages it received."
    )


def signed_messages(
    run: Run, executed_steps: tuple[ExecutedStep, ...]
) -> dict[int, dict[Message, int]]:
    """Return ``{signer: {message: step}}`` for all messages that honest nodes sent or received.

    Quoted messages are included.  ``step`` is the first step in which the message appears, from 1.
    """
    signed: dict[int, dict[Message, int]] = {node: {} for node in range(run.config.nodes)}
    for step, executed in enumerate(executed_steps, 1):
        if executed.delivery.node not in run.honest:
            continue
        event = executed.delivery.event
        received = [(event.sender, event.message)] if isinstance(event, Received) else []
        sent = [
            (executed.delivery.node, output.message)
            for output in executed.outputs
            if isinstance(output, Send)
        ]
        for author, message in (*received, *sent):
            for signer, statement in signed_statements(run, author, message):
                if signer in signed:
                    signed[signer].setdefault(statement, step)
    return signed


def signed_statements(run: Run, author: int, message: Message) -> Iterator[tuple[int, Message]]:
    """Yield ``(signer, statement)`` for ``message`` and each signed statement in it."""
    yield author, message
    if isinstance(message, Prepare) and message.primary not in (author, *run.honest):
        yield message.primary, message
    for statement in quoted(message):
        if not isinstance(statement, Endorsement):  # An endorsement repeats a prediction.
            yield statement.node, statement
