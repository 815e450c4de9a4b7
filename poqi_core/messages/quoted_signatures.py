"""Quoted signatures in a message, which the receiver must verify."""

from collections.abc import Iterator
from typing import TypeAlias

from poqi_core.bit_masks import nodes_of
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Endorsement,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
)

Statement: TypeAlias = SignedPrediction | EvidencePrepare | EvidenceCommit | Endorsement
"""A signed message or signature that other nodes can quote in their own messages."""


def quoted(message: Message | Statement) -> Iterator[Statement]:
    """Yield the signed statements that are quoted in ``message``."""
    match message:
        case Proposal():
            yield from message.evidence
            yield from _of_lock(message.sample, message.lock)
        case EvidencePrepare() | EvidenceCommit():
            yield from message.evidence
        case BallotChange():
            yield from _of_lock(message.sample, message.lock)
        case DecisionProof():
            yield from message.evidence
            for signer in nodes_of(message.signers):
                yield EvidenceCommit(signer, message.sample, message.ballot, message.evidence)
        case Relay(_, prediction, signers):
            for signer in nodes_of(signers):
                is_author = signer == prediction.node
                yield prediction if is_author else Endorsement(signer, prediction)
        case _:
            return


def statements(message: Message | Statement) -> Iterator[Statement]:
    """Yield ``message`` itself if it is a :data:`Statement`, then every statement it quotes."""
    if isinstance(message, Statement):
        yield message
    yield from quoted(message)


def _of_lock(sample: int, lock: PreparedCertificate | None) -> Iterator[Statement]:
    if lock is not None:
        yield from lock.evidence
        for signer in nodes_of(lock.signers):
            yield EvidencePrepare(signer, sample, lock.ballot, lock.evidence)
