"""Anonymise certificate signers during a search, and restore them in the result.

A certificate proves that a quorum signed the same evidence.  The protocol only counts the signers,
so the search renames them to the lowest node numbers: any three signers become nodes 0, 1 and 2.
States that differ only in their signers are thereby merged.

States and messages with renamed signers are called *anonymous*.  :func:`with_real_signers` restores
the real signers.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from poqi_checker.instance import Instance
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Message,
    PreparedCertificate,
    Proposal,
)
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.run import Delivery
from poqi_core.sameness import Key, key_of
from poqi_core.step import step


def _anonymous(certificate: PreparedCertificate | None) -> PreparedCertificate | None:
    """Return ``certificate`` with its signers renamed to nodes 0, 1, 2 and so on."""
    if certificate is None:
        return None
    return replace(certificate, signers=_first(certificate.signers))


def _first(signers: int) -> int:
    """Move the set bits of ``signers`` to the lowest positions: 0b1010 becomes 0b11."""
    return (1 << signers.bit_count()) - 1


def anonymous_state(state: NodeState) -> NodeState:
    """Return ``state`` with the signers of its certificates replaced by nodes 0, 1, 2 and so on."""
    log = state.ballots
    if log.lock is None and not log.changes and not state.proofs:
        return state
    changes = tuple(replace(change, lock=_anonymous(change.lock)) for change in log.changes)
    proofs = tuple(replace(proof, signers=_first(proof.signers)) for proof in state.proofs)
    return state._replace(
        ballots=log._replace(lock=_anonymous(log.lock), changes=changes), proofs=proofs
    )


def anonymous_message(message: Message) -> Message:
    """Return ``message`` with the signers of its certificate replaced by nodes 0, 1 and so on."""
    match message:
        case Proposal() | BallotChange() if message.lock is not None:
            return replace(message, lock=_anonymous(message.lock))
        case DecisionProof():
            return replace(message, signers=_first(message.signers))
        case _:
            return message


def anonymous_output(output: Output) -> Output:
    """Return ``output`` with the signers of certificates replaced by nodes 0, 1, 2 and so on.

    Outputs that send no message are returned unchanged.
    """
    return (
        replace(output, message=anonymous_message(output.message))
        if isinstance(output, Send)
        else output
    )


def with_real_signers(instance: Instance, deliveries: Iterable[Delivery]) -> Iterator[Delivery]:
    """Replay ``deliveries``, and yield them with the real signers restored in certificates."""
    running = instance.run("", ()).running
    states = {node: initial(instance.config, node, instance.start_view) for node in running}
    sent: dict[Key, Message] = {}
    for delivery in deliveries:
        event = delivery.event
        if isinstance(event, Received) and event.sender in states:
            event = replace(event, message=sent[key_of((event.sender, event.message))])
        yield delivery._replace(event=event)
        states[delivery.node], outputs = step(instance.config, states[delivery.node], event)
        for output in outputs:
            if isinstance(output, Send):
                anonymous = delivery.node, anonymous_message(output.message)
                sent.setdefault(key_of(anonymous), output.message)
