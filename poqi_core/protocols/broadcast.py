"""The repaired protocol for lock-step rounds: Dolev-Strong broadcast of signed predictions.

``--reading agree_on=broadcast`` selects this protocol, which tolerates f faulty nodes if N >= 2f+1.
Every node signs its prediction and sends it to all.  In round r after the sample arrived, a node
accepts a prediction if it has at least r signatures, including its author's.  The node adds its own
signature and relays the prediction.

After f+1 rounds all honest nodes have accepted the same predictions.  A prediction accepted in the
last round has f+1 signatures, so an honest signer has already relayed it to all.  If an author
equivocates, both of its predictions are relayed as proof, and neither counts.

This is the algorithm of Dolev and Strong (Authenticated algorithms for Byzantine agreement, SIAM J.
Comput. 12, 1983), run once for each node.  :mod:`poqi_core.protocols.outcome_from_evidence`
computes the label from the accepted predictions.
"""

from poqi_core.bit_masks import is_in_mask
from poqi_core.config import Config
from poqi_core.messages.events import (
    CollectionClosed,
    RoundEnded,
    Sample,
    TimeOut,
    Timer,
    Timers,
)
from poqi_core.messages.message_limits import is_label_or_batch
from poqi_core.messages.message_types import Evidence, Message, Relay, SignedPrediction
from poqi_core.messages.prediction import label_or_batch_of, same_inputs
from poqi_core.node.node_in_step import Node, take_sample
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import BroadcastLog, NodeState
from poqi_core.protocols.outcome_from_evidence import settle


def on_sample(node: Node, event: Sample) -> Reason | None:
    """Sign the node's own prediction (eq. 2, 3), and send it to all nodes.

    Returns:
        The reason if the node ignores the prediction, or else None.
    """
    if not is_label_or_batch(label_or_batch_of(event.prediction), node.config.largest_label):
        return Reason.MALFORMED
    reason = take_sample(node, event)
    if reason is not None:
        return reason
    node.applies(Clause.BROADCAST)
    state = node.state
    own = SignedPrediction(state.node, state.sample, label_or_batch_of(event.prediction))
    _log(node, state.broadcast._replace(accepted=(own,)))
    node.send(Relay(state.node, own, 1 << state.node))
    return None


def on_message(node: Node, sender: int, message: Message) -> Reason | None:
    """Accept a prediction that has enough signatures, countersign it, and relay it.

    Returns:
        The reason if the node ignores the message, or else None.
    """
    assert isinstance(message, Relay)
    state, prediction = node.state, message.prediction
    misplaced = _misplaced(node, prediction.sample)
    if misplaced is not None:
        return misplaced
    log, author = state.broadcast, prediction.node
    if log.round == 0:
        return Reason.EARLY
    if state.prediction is None or not same_inputs(
        prediction.label, label_or_batch_of(state.prediction)
    ):
        return Reason.OTHER_INPUT
    if not _is_signed(node, message):
        return Reason.TOO_FEW_SIGNATURES
    if is_in_mask(log.equivocators, author):
        return Reason.EQUIVOCATED
    others = tuple(known for known in log.accepted if known.node != author)
    if prediction in log.accepted:
        return Reason.DUPLICATE
    node.applies(Clause.ACCEPT)
    if len(others) < len(log.accepted):
        node.applies(Clause.EQUIVOCATION)
        equivocators = log.equivocators | 1 << author
        _log(node, log._replace(accepted=others, equivocators=equivocators))
    else:
        _log(node, log._replace(accepted=_ordered(*others, prediction)))
    if log.round < node.config.broadcast_rounds:
        node.applies(Clause.ENDORSE)
        signers = message.signers | 1 << state.node
        node.send(Relay(state.node, prediction, signers), but=author)
    return None


def on_timer(node: Node, event: Timer) -> Reason | None:
    """Begin the next round, or compute the sample's label after the last round.

    Returns:
        The reason if the node ignores the timer, or else None.
    """
    if not isinstance(event, RoundEnded):
        return Reason.NOT_BINDING
    misplaced = _misplaced(node, event.sample)
    if misplaced is not None:
        return misplaced
    log = node.state.broadcast
    if event.round != log.round:
        return Reason.STALE if event.round < log.round else Reason.EARLY
    node.applies(Clause.ROUND_OVER)
    if log.round < node.config.broadcast_rounds:
        _log(node, log._replace(round=log.round + 1))
    else:
        settle(node, log.accepted)
    return None


def timers(config: Config, state: NodeState) -> Timers:
    """Return the timers of the current round.  In this protocol only ``round_end`` matters."""
    ended = RoundEnded(state.sample, state.broadcast.round)
    return Timers(CollectionClosed(state.view), TimeOut(state.view), ended)


def _log(node: Node, log: BroadcastLog) -> None:
    node.state = node.state._replace(broadcast=log)


def _ordered(*predictions: SignedPrediction) -> Evidence:
    return tuple(sorted(predictions, key=lambda signed: signed.node))


def _misplaced(node: Node, sample: int) -> Reason | None:
    """Return why the node ignores an event about ``sample``; None if that sample is under way."""
    state = node.state
    if sample != state.sample:
        return Reason.EARLY if sample > state.sample else Reason.STALE
    return Reason.EARLY if state.prediction is None else None


def _is_signed(node: Node, message: Relay) -> bool:
    """Return whether the prediction in a message has enough signatures.

    In round r it needs at least r signatures.  The author of the prediction and the sender of the
    message must be among the signers.
    """
    signers = message.signers
    by_author = is_in_mask(signers, message.prediction.node)
    by_sender = is_in_mask(signers, message.node)
    return by_author and by_sender and signers.bit_count() >= node.state.broadcast.round
