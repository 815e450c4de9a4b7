"""What a step of the profile ``synchronous`` must do: exactly that of Dolev and Strong.

The proof needs a node to act as well as to refuse:

- In round r, a node accepts a prediction with r signatures, among them those of its author and its
  sender.  It accepts at most two of one author.
- Before round f+1, it relays what it accepts to all who have not signed it, with its own signature
  added.  It may send more, but signs only what it has accepted.
- After round f+1, it settles on the predictions of the authors of whom it has accepted one.

These steps read and change only what concerns one author and one sample, and only compare labels.
So a search may split the broadcast by author and by sample.  The executor reads this module.
"""

from collections.abc import Sequence

from poqi_checker.poqi_protocol.conformance.invariant import (
    Obligations,
    Signatures,
    answer_of,
    inputs_of,
    is_answer,
    members,
)
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, RoundEnded, Sample
from poqi_core.messages.message_types import Endorsement, Evidence, Relay, SignedPrediction
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.running_timers import round_end


def due(config: Config, state: NodeState, event: Event) -> Relay | None:
    """Return what the node must accept now, with its signers so far; None if nothing."""
    me = state.node
    sample = state.sample
    log = state.broadcast
    if config.samples is not None and sample >= config.samples:
        return None
    if state.prediction is None:
        if isinstance(event, Sample) and event.index == sample:
            own = SignedPrediction(me, sample, answer_of(event.prediction))
            return Relay(me, own, 0) if is_answer(config, own.label) else None
    elif isinstance(event, Received) and isinstance(event.message, Relay):
        offered = event.message.prediction
        signers = members(config, event.message.signers)
        is_signed = event.message.signers >> config.nodes == 0 and 0 < log.round <= len(signers)
        if (
            is_signed
            and event.sender == event.message.node != me
            and event.sender in signers
            and offered.node in signers
            and offered.sample == sample
            and is_answer(config, offered.label)
            and inputs_of(offered.label) == inputs_of(answer_of(state.prediction))
            and offered not in log.accepted
            and offered.node not in members(config, log.equivocators)
        ):
            return event.message
    return None


def in_rounds(
    signatures: Signatures,
    before: NodeState,
    event: Event,
    after: NodeState,
    sends: Sequence[Send],
    settled: Sequence[Evidence],
) -> Obligations:
    """Yield the obligations of a step with these ``sends``; ``settled`` is what it decides."""
    config = signatures.config
    old = before.broadcast
    new = after.broadcast
    is_open = config.samples is None or before.sample < config.samples
    ends = (
        is_open and before.prediction is not None and event == RoundEnded(before.sample, old.round)
    )
    if ends and old.round == config.faults + 1:
        is_right = len(settled) == 1 and settled[0] == old.accepted
        yield "does not settle on the predictions that it has accepted", is_right
    else:
        yield "settles before the end of round f+1", not settled
    waits = round_end(config, after) == RoundEnded(after.sample, new.round)
    yield "does not wait for the end of its round", waits
    if after is not before:
        yield from of_input(after)
    taken = due(config, before, event)
    for send in sends:
        yield "endorses what it has not accepted", _may_send(config, before, taken, send.message)
    if not settled:
        yield "does not count the rounds one by one", new.round == old.round + ends
        for node in range(config.nodes):
            yield from _of_author(config, before, after, taken, node)
    if taken is not None:
        yield from _of_relay(signatures, before, taken, sends)


def of_input(state: NodeState) -> Obligations:
    """Yield that a node asks for its input.  Without one, its peers would take it for faulty."""
    if state.prediction is None:
        yield "does not ask for its input", awaited_sample(state) == state.sample


def _of_relay(
    signatures: Signatures, before: NodeState, taken: Relay, sends: Sequence[Send]
) -> Obligations:
    """Yield what a node owes to each signer of a prediction that it accepts, and to each other."""
    config = signatures.config
    prediction = taken.prediction
    for node in range(config.nodes):
        if node in members(config, taken.signers):
            signature = prediction if node == prediction.node else Endorsement(node, prediction)
            # The channel vouches for the sender's endorsement, which is the message itself.
            is_verified = node == taken.node != prediction.node or signatures.signed(signature)
            yield "counts a signature that `quoted` omits", is_verified
        elif node != before.node and before.broadcast.round <= config.faults:
            relay = Relay(before.node, prediction, taken.signers | 1 << before.node)
            is_sent = any(node in send.recipients and send.message == relay for send in sends)
            yield "does not relay what it accepts, with all signatures, to all who lack it", is_sent


def _of_author(
    config: Config, before: NodeState, after: NodeState, taken: Relay | None, node: int
) -> Obligations:
    """Yield what the next state must hold of the predictions of ``node``."""
    had = [signed for signed in before.broadcast.accepted if signed.node == node]
    has = [signed for signed in after.broadcast.accepted if signed.node == node]
    was_caught = node in members(config, before.broadcast.equivocators)
    is_caught = node in members(config, after.broadcast.equivocators)
    if taken is None or taken.prediction.node != node:
        is_same = has == had and is_caught == was_caught
        yield "accepts or drops a prediction without enough signatures", is_same
    elif had:
        yield "does not drop both predictions of an equivocator", is_caught and not has
    else:
        yield "does not accept a prediction that is signed enough", has == [taken.prediction]


def _may_send(config: Config, before: NodeState, taken: Relay | None, message: object) -> bool:
    if not isinstance(message, Relay) or message.node != before.node:
        return False
    held = [before.node, message.prediction.node]
    if taken is not None and message.prediction == taken.prediction:
        held += members(config, taken.signers)
    elif message.prediction not in before.broadcast.accepted:
        return False
    signers = members(config, message.signers)
    return message.signers >> config.nodes == 0 and all(node in held for node in signers)
