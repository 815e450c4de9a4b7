"""The views, messages and rewards of each sample in a simulation of the published protocol."""

from collections.abc import Sequence
from fractions import Fraction

import numpy as np
from numpy.typing import NDArray


class SampleLog:
    """Figures that a run notes after each sample; a run that starts over replaces them.

    Attributes:
        views: how many views the first honest node has ended or was stuck in; shape (samples,).
        rewards: that node's table of rewards after the sample; shape (samples, nodes).
    """

    def __init__(self, nodes: int, samples: int) -> None:
        self.views = np.zeros(samples, dtype=np.int64)
        self.rewards = np.zeros((samples, nodes))
        self._sent_so_far = np.zeros(samples, dtype=np.int64)

    def record(self, sample: int, views: int, sent: int, rewards: Sequence[Fraction]) -> None:
        """Note the figures of a sample; ``sent`` counts all messages since the run began."""
        self.views[sample] = views
        self.rewards[sample] = rewards
        self._sent_so_far[sample] = sent

    @property
    def messages(self) -> NDArray[np.int64]:
        """How many messages all nodes have sent during each sample, the liars included."""
        return np.diff(self._sent_so_far, prepend=0)
