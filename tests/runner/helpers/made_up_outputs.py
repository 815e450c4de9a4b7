"""Network outputs made from given labels, and the results that tests expect from them."""

from collections.abc import Sequence
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from tests.ensembles.helpers.read_files import report_on, vote_on


def vectors_of(labels: Sequence[Sequence[int]], classes: int = 10) -> NDArray[np.float64]:
    """Return softmax vectors whose argmax is the given label; ``labels`` has a row for each node.

    If a node abstains (-1), all classes have the same probability.
    """
    indices = np.array(labels)
    vectors = np.full((*indices.shape, classes), 0.4 / (classes - 1))
    np.put_along_axis(vectors, indices[..., None], 0.6, axis=-1)
    vectors[indices < 0] = 1 / classes
    return vectors


def simulate(
    labels: Sequence[Sequence[int]], faults: int, *, profile: str = "paper", **arguments: object
) -> Any:
    """Return the run of nodes that predict ``labels``, a row for each node, in ``poqi.agree``."""
    return vote_on([*vectors_of(labels)], faults=faults, profile=profile, **arguments).run


def evaluate(
    folder: Path, labels: Sequence[Sequence[int]], truth: Sequence[int], *options: object
) -> dict[str, Any]:
    """Return the report of ``poqi evaluate`` on nodes that predict ``labels``, a row for each."""
    np.save(folder / "outputs.npy", vectors_of(labels))
    np.save(folder / "truth.npy", truth)
    return report_on(folder / "outputs.npy", "--labels", folder / "truth.npy", *options)


class Expected(NamedTuple):
    """The expected label of a sample, and how it is decided, such as ``consensus``."""

    label: int | None
    rule: str


def expected_without_faults(
    rows: Sequence[Sequence[int]], faults: int
) -> tuple[list[Expected], list[Fraction]]:
    """Compute how each sample must be decided if all nodes are honest, by counting votes.

    The rules are those of section III of the paper, with the profile ``paper``.  The function sends
    no messages and uses no code of the protocol.

    Let k nodes predict the label of the primary, the primary included.  The other N-k nodes object.

    - If (N-k)/N >= 0.5, the primary is rejected and loses half of its reward.
    - If k >= 2f+1, its label is decided, and the primary earns a reward of 1.
    - Otherwise the sample stays undecided, because nodes wait forever.

    A sample for which N primaries were rejected is a conflict sample.  Its decision is postponed
    until the primary of a later sample gets a quorum.  Let L be the label that this later primary
    predicts for the conflict sample.  L is decided if the nodes that predict L, this primary
    included, hold at least 51 % of all reward.  Otherwise the node with the highest reward decides;
    the lowest node number wins a tie.

    Args:
        rows: for each sample, the label that each node predicts.
        faults: f.  It must satisfy 2f+1 > N/2, so that a rejected primary cannot also get a quorum.

    Returns:
        ``(expected decision of each sample, final rewards)``.
    """
    nodes = len(rows[0])
    assert 2 * (2 * faults + 1) > nodes
    reward = [Fraction(1)] * nodes
    result = [Expected(None, "undecided")] * len(rows)
    waiting: list[int] = []
    view = 0
    for sample, labels in enumerate(rows):
        for _ in range(nodes):
            primary = view % nodes
            view += 1
            agreeing = sum(label == labels[primary] for label in labels)
            if (nodes - agreeing) / nodes >= 0.5:
                reward[primary] /= 2
                continue
            if agreeing >= 2 * faults + 1:
                reward[primary] += 1
                for conflict in waiting:
                    result[conflict] = _decided_by_rewards(rows[conflict], primary, reward)
                waiting = []
                result[sample] = Expected(labels[primary], "consensus")
            break
        else:
            # If more than N conflict samples are waiting, the oldest is given up.
            waiting = [*waiting, sample][-nodes:]
    return result, reward


def _decided_by_rewards(
    labels: Sequence[int], primary: int, reward: Sequence[Fraction]
) -> Expected:
    group = [node for node, label in enumerate(labels) if label == labels[primary]]
    if sum(reward[node] for node in group) / sum(reward) >= Fraction(51, 100):
        return Expected(labels[primary], "experts")
    return Expected(labels[reward.index(max(reward))], "most honest")
