"""The obligations by which peers can verify what an honest node sends.

A caller drops a message unless each signature that the core's ``quoted`` lists in it exists.  The
steps are shown to send only messages whose evidence, locks and signers are true.  So ``quoted``
must list no more than these, and ``statements`` must have a node sign its predictions and votes.
The executor reads this module.
"""

from poqi_checker.poqi_protocol.conformance.ballots import of_message
from poqi_checker.poqi_protocol.conformance.invariant import Obligations, Signatures, members
from poqi_core.messages.message_types import (
    Endorsement,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Relay,
    SignedPrediction,
)
from poqi_core.messages.quoted_signatures import quoted, statements


def is_sendable(signatures: Signatures, node: int, sample: int, message: Message) -> bool:
    """Return whether the obligations of a step let ``node`` send ``message``."""
    if not isinstance(message, Relay):
        return all(holds for _, holds in of_message(signatures, node, sample, message))
    # A relay has the signatures that the node has verified, and its own.
    config = signatures.config
    prediction = message.prediction
    endorsers = [signer for signer in members(config, message.signers) if signer != prediction.node]
    return (
        message.signers >> config.nodes == 0
        and signatures.signed(prediction)
        and all(signatures.signed(Endorsement(signer, prediction)) for signer in endorsers)
    )


def of_quotes(signatures: Signatures, message: Message) -> Obligations:
    """Yield what must be true of a message that an honest node may send."""
    exist = all(signatures.signed(statement) for statement in quoted(message))
    yield "quotes a signature that need not exist, so that its peers would drop the message", exist
    if isinstance(message, SignedPrediction | EvidencePrepare | EvidenceCommit):
        is_signed = any(statement is message for statement in statements(message))
        yield "does not sign what it sends, so that its peers cannot quote it", is_signed
