"""Detect ties: votes so close that voting again could end differently."""

from collections.abc import Sequence

from poqi_core.config import Config
from poqi_core.messages.prediction import ABSTAINS, Label


def is_tie(config: Config, labels: Sequence[Label], decided: Label) -> bool:
    """Return whether voting again on the same input could decide another label, or none.

    A decision can be made without the predictions of up to f nodes.  Next time, different nodes
    could be missing, so the decision can change even if no prediction does.  Always False if labels
    encode numbers (``config.decides_numbers``).

    ``labels`` contains the labels counted in the first vote, and ``decided`` is the winner.
    """
    if config.decides_numbers:
        return False
    others = [label for label in labels if label not in (ABSTAINS, decided)]
    unknown = config.nodes - len(labels) + labels.count(ABSTAINS)
    rivals = max(map(others.count, others), default=0) + unknown
    needed = config.support(config.nodes)
    # A tie: a rival label could get enough support if all unknown votes went to it, or the winner
    # would lack support if f of its votes were missing.
    return rivals >= needed or labels.count(decided) - config.faults < needed
