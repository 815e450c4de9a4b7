"""A node's vote: the argmax class, or an abstention if all scores are equal."""

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS


def argmax_labels(vectors: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the class with the highest output.  On a tie, the lowest class number wins."""
    return np.asarray(vectors.argmax(axis=-1), dtype=np.int64)


def labels_or_abstentions(vectors: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the class with the highest output, or -1 if all classes have the same output."""
    labels = argmax_labels(vectors)
    # Fast path: only rows whose first and last class are equal need the full check.
    tied = vectors[..., 0] == vectors[..., -1]
    if tied.any() and vectors.shape[-1] > 1:
        tied[tied] = (vectors[tied] == vectors[tied][:, :1]).all(axis=1)
        labels[tied] = ABSTAINS
    return labels


def votes_in_protocol(config: Config, outputs: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the class for which each network votes by the rules of the protocol.

    If all classes have the same output, the network votes for class 0 in the paper (eq. 2, 3).  In
    the repaired protocols it does not vote, and the result is -1.

    ``outputs`` has the shape (..., classes).
    """
    return labels_or_abstentions(outputs) if config.uses_evidence else argmax_labels(outputs)
