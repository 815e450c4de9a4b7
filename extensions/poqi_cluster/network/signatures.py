"""Sign and verify protocol messages, and limit the signatures accepted per peer.

Many messages quote statements of other nodes, and carry the signature of each quoted statement.
Each signature covers the cluster's identity, so it is invalid in other clusters.  A node accepts
only a limited number of new signatures from each peer per batch.

Prepare and commit messages contain only a hash of their evidence.  The receiver must already have
the evidence itself.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache

from msgspec import json
from nacl.exceptions import BadSignatureError
from nacl.signing import SigningKey, VerifyKey

from poqi_cluster.config import ClusterDescription
from poqi_cluster.network.wire import (
    MALFORMED,
    BatchPart,
    MessageFrame,
    SignedStatement,
    WireError,
    hashed,
)
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    Evidence,
    EvidenceCommit,
    EvidenceMessage,
    EvidencePrepare,
)
from poqi_core.messages.quoted_signatures import Statement, statements

_MOST_SIGNATURES = 5_000
"""Maximum number of new signatures accepted from one peer per batch.  Honest nodes send fewer."""


class UnknownEvidenceError(WireError):
    """Error for a message that arrives before the evidence that it refers to."""


_WITH_EVIDENCE_HASH = (EvidencePrepare, EvidenceCommit)
"""Messages that contain a hash in place of their evidence."""

_MESSAGE_DECODERS: dict[str, json.Decoder[EvidenceMessage]] = {
    kind.__name__: json.Decoder(kind) for kind in EVIDENCE_MESSAGES
}

SIGNED_KINDS = {kind.__name__ for kind in EVIDENCE_MESSAGES if issubclass(kind, Statement)}
"""Names of the message types that their sender signs.  The others only quote signatures."""


@lru_cache(maxsize=16)
def _evidence_hash(evidence: Evidence) -> bytes:
    return hashed(json.encode(evidence))


def _split(message: EvidenceMessage | Statement) -> tuple[bytes, bytes]:
    """Encode a message as ``(evidence hash, JSON)``.

    In prepare and commit messages, the hash replaces the evidence.  For all other messages the hash
    is empty, and the JSON is complete.
    """
    if isinstance(message, _WITH_EVIDENCE_HASH):
        fields = {"node": message.node, "sample": message.sample, "ballot": message.ballot}
        return _evidence_hash(message.evidence), json.encode(fields | {"evidence": ()})
    return b"", json.encode(message)


def canonical(
    frame: MessageFrame, message: EvidenceMessage, parts: tuple[BatchPart, ...]
) -> MessageFrame:
    """Encode the decoded ``message`` of a frame again, with its signatures and these ``parts``."""
    evidence, fields = _split(message)
    return MessageFrame(frame.kind, frame.sample, fields, evidence, frame.signatures, parts)


def _signed_statements(message: EvidenceMessage) -> Iterable[Statement]:
    """Return all signed statements in a message: the message itself, and what it quotes."""
    return (message,) if isinstance(message, _WITH_EVIDENCE_HASH) else statements(message)


@lru_cache(maxsize=64)
def has_signed(key: bytes, signed: bytes, signature: bytes) -> bool:
    """Return whether ``signature`` is valid for the bytes ``signed`` and the public ``key``."""
    try:
        VerifyKey(key).verify(signed, signature)
    except BadSignatureError, ValueError:
        return False
    return True


def statement_hash(identity: bytes, statement: Statement) -> bytes:
    """Return the hash that a node signs for a message in the cluster with this ``identity``."""
    return hashed(identity, type(statement).__name__.encode(), *_split(statement))


class WireFormat:
    """One node's encoder and decoder of signed protocol messages."""

    def __init__(self, cluster: ClusterDescription, key: bytes | None = None) -> None:
        """Prepare for a cluster; without the node's private ``key``, only decoding works."""
        self._identity = cluster.identity
        self._key = None if key is None else SigningKey(key)
        self._keys = [member.key for member in cluster.members]
        self._sample = -1
        self._signatures: dict[bytes, bytes] = {}
        """Hash of a statement -> its valid signature.  Covers the statements of all nodes, but only
        for the current batch."""
        self._received: Counter[int] = Counter()
        """Peer number -> number of new signatures that it has sent for the current batch."""

    def frame(self, message: EvidenceMessage, parts: tuple[BatchPart, ...] = ()) -> MessageFrame:
        """Sign a message, and encode it as a frame.

        For a decision proof, ``parts`` lists the requests in the decided batch.  For all other
        messages it is empty.
        """
        self._begin_batch(message.sample)
        evidence, fields = _split(message)
        signatures = tuple(map(self._signature, _signed_statements(message)))
        kind = type(message).__name__
        return MessageFrame(kind, message.sample, fields, evidence, signatures, parts)

    def message(
        self, sender: int, frame: MessageFrame, prepared: Iterable[Evidence]
    ) -> EvidenceMessage:
        """Decode the message in a frame, and verify all its signatures.

        If the frame contains only a hash of its evidence, the evidence is looked up in
        ``prepared``.

        Raises:
            WireError: the frame has no valid message, or a wrong signature.
            UnknownEvidenceError: the hash matches no evidence in ``prepared``.
        """
        try:
            message = _MESSAGE_DECODERS[frame.kind].decode(frame.message)
        except (*MALFORMED, KeyError) as error:
            raise WireError(f"it is not a valid message: {error}") from None
        if message.sample != frame.sample:
            raise WireError("its message is about another sample")
        self._begin_batch(frame.sample)
        if isinstance(message, _WITH_EVIDENCE_HASH):
            known = [one for one in prepared if _evidence_hash(one) == frame.evidence]
            if not known:
                raise UnknownEvidenceError
            message = replace(message, evidence=known[0])
        try:
            for statement, signature in zip(
                _signed_statements(message), frame.signatures, strict=True
            ):
                self._verify(sender, statement, signature)
        except ValueError:
            raise WireError(
                "its number of signatures differs from its number of statements"
            ) from None
        return message

    def _begin_batch(self, sample: int) -> None:
        """Clear the signature cache if ``sample`` belongs to a different batch."""
        if sample != self._sample:
            self._sample = sample
            self._signatures.clear()
            self._received.clear()

    def _signature(self, statement: Statement) -> bytes:
        """Return the cached signature of a statement, or else sign it with this node's key."""
        signed = statement_hash(self._identity, statement)
        if signed not in self._signatures:
            assert self._key is not None
            self._signatures[signed] = self._key.sign(signed).signature
        return self._signatures[signed]

    def signature_of_sender(self, frame: MessageFrame) -> SignedStatement:
        """Return the sender's own signature in a frame, with what the signature covers."""
        signed, signature = self._hash_of(frame), b"".join(frame.signatures[:1])
        return SignedStatement(
            frame.sample, signed, signature, frame.kind, frame.message, frame.evidence
        )

    def _hash_of(self, shown: MessageFrame | SignedStatement) -> bytes:
        return hashed(self._identity, shown.kind.encode(), shown.evidence, shown.message)

    def proves(self, statement: SignedStatement, node: int) -> bool:
        """Return whether ``statement`` proves that ``node`` has signed a message about its sample.

        A valid signature alone does not: it may be about another sample or epoch, or an answer.
        """
        if statement.kind not in SIGNED_KINDS or statement.signed != self._hash_of(statement):
            return False
        try:
            message = _MESSAGE_DECODERS[statement.kind].decode(statement.message)
        except MALFORMED:
            return False
        is_signed = has_signed(self._keys[node], statement.signed, statement.signature)
        return is_signed and message.sample == statement.sample

    def lacks_signature(self, statement: SignedStatement) -> bool:
        """Return whether this node has made a signature, but knows it of no current message."""
        assert self._key is not None
        is_own = has_signed(bytes(self._key.verify_key), statement.signed, statement.signature)
        return is_own and statement.signed not in self._signatures

    def _verify(self, sender: int, statement: Statement, signature: bytes) -> None:
        """Check a signature that ``sender`` has sent, and remember it.

        Raises:
            WireError: the signature is wrong, or ``sender`` has sent too many signatures.
        """
        signed, node = statement_hash(self._identity, statement), statement.node
        if self._signatures.get(signed) == signature:
            return
        if not 0 <= node < len(self._keys):
            raise WireError(f"it quotes node {node}, which does not exist")
        if not has_signed(self._keys[node], signed, signature):
            raise WireError(f"it has an invalid signature of node {node}")
        self._received[sender] += 1
        if self._received[sender] > _MOST_SIGNATURES:
            raise WireError(
                "its sender has signed more statements about one sample than an honest node would"
            )
        self._signatures[signed] = signature
