"""The evidence on which each simulated honest node has agreed, as a table of votes."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Label
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch, labels_of

type SignedLabels = tuple[tuple[int, Label], ...]
"""The evidence for one sample, as ``(node, label)``.  It is empty if none was agreed."""


def read_signed_labels(evidence: Evidence) -> SignedLabels:
    """Return who has signed which label in the evidence for one input."""
    return tuple((signed.node, labels_of(signed.label)[0]) for signed in evidence)


def sign_as_batch(votes: NDArray[np.int64], nodes: Iterable[int], first_sample: int) -> Evidence:
    """Return the evidence in which ``nodes`` sign their rows of ``votes``, each as one batch."""
    return tuple(
        SignedPrediction(node, first_sample, Batch(0, tuple(votes[node].tolist())))
        for node in nodes
    )


class AgreedVotes(NamedTuple):
    """The evidence of one honest node for all samples.

    Attributes:
        votes: the label that each node has signed, or -1 if it abstains or is not in the evidence;
            shape (nodes, samples).
        is_agreed: False for the samples for which the node has no evidence at all.
    """

    votes: NDArray[np.int64]
    is_agreed: NDArray[np.bool_]


class EvidenceLog:
    """The evidence for the samples whose messages were simulated."""

    def __init__(self) -> None:
        self._by_sample: dict[int, Sequence[SignedLabels]] = {}

    def record(self, sample: int, by_node: Sequence[SignedLabels]) -> None:
        """Keep the evidence of each honest node; if all have the same, only once."""
        self._by_sample[sample] = by_node[:1] if len(set(by_node)) == 1 else by_node

    @property
    def is_common(self) -> bool:
        """True if all honest nodes have the same evidence for every sample."""
        return all(len(by_node) == 1 for by_node in self._by_sample.values())

    def read_votes(self, position: int, signed: NDArray[np.int64]) -> AgreedVotes:
        """Return the evidence of the honest node that has this ``position`` among the honest ones.

        ``signed`` is :attr:`.Simulation.signed`, which has the evidence for the skipped samples.
        """
        votes = signed.copy()
        is_agreed = np.ones(votes.shape[1], dtype=np.bool_)
        for sample, by_node in self._by_sample.items():
            evidence = by_node[position if len(by_node) > 1 else 0]
            is_agreed[sample] = bool(evidence)
            votes[:, sample] = ABSTAINS
            for node, label in evidence:
                votes[node, sample] = label
        return AgreedVotes(votes, is_agreed)
