"""Validate evidence in messages, for example that no node occurs twice."""

from itertools import pairwise

from poqi_core.config import Config
from poqi_core.messages.message_limits import is_label_or_batch
from poqi_core.messages.message_types import Evidence, EvidenceMessage
from poqi_core.messages.prediction import labels_of, same_inputs


def is_valid_evidence(config: Config, sample: int, evidence: Evidence) -> bool:
    """Return whether ``evidence`` is valid for ``sample``.

    Valid evidence contains at least N-f signed predictions about the same inputs, from distinct
    nodes and sorted by node.
    """
    nodes = [signed.node for signed in evidence]
    return (
        config.evidence_size <= len(evidence) <= config.nodes
        and all(0 <= node < config.nodes for node in nodes)
        and all(one < other for one, other in pairwise(nodes))
        and all(
            signed.sample == sample and is_label_or_batch(signed.label, config.largest_label)
            for signed in evidence
        )
        and all(same_inputs(evidence[0].label, signed.label) for signed in evidence)
        and (config.samples is None or sample + number_of_inputs(evidence) <= config.samples)
    )


def number_of_inputs(evidence: Evidence) -> int:
    """Return the number of inputs that the evidence is about."""
    return len(labels_of(evidence[0].label)) if evidence else 1


def has_valid_evidence(config: Config, message: EvidenceMessage) -> bool:
    """Return whether all evidence in a message is valid, including the evidence in its lock."""
    lock = getattr(message, "lock", None)
    shown = getattr(message, "evidence", None), lock and lock.evidence
    return all(
        is_valid_evidence(config, message.sample, evidence)
        for evidence in shown
        if evidence is not None
    )


def is_quorum(config: Config, signers: int) -> bool:
    """Return whether the nodes in the bit mask ``signers`` exist and are a quorum."""
    return signers.bit_count() >= config.quorum and signers >> config.nodes == 0
