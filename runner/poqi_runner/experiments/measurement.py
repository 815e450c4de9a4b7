"""One run of an experiment: a method faces some liars on all samples."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from poqi_runner.experiments.lying import Conspiracy, RunSetting
from poqi_runner.experiments.methods import (
    AnyMethod,
    Ensemble,
    FunctionMethod,
    LocalMethod,
    ProtocolMethod,
)
from poqi_runner.simulation.attacks import NOBODY
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import Simulation
from poqi_runner.voting.accuracy import nodes_differ
from poqi_runner.voting.decisions import count_decisions
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats


class Measurement(NamedTuple):
    """The result of one run.  An undecided sample counts as wrong.

    Attributes:
        right: for each sample, the number of honest nodes that have its true label.
        by_node: the accuracy of each honest node.
        differ: the share of the samples for which two honest nodes have different labels.
        decided_by: for a protocol, each way to decide -> its share of the samples.
        has_large_lies: True if a liar has sent two scores for a sample that differ by more than
            probabilities can.
    """

    right: Integers
    by_node: Sequence[float]
    differ: float
    decided_by: Mapping[str, float]
    has_large_lies: bool

    @property
    def accuracy(self) -> float:
        """The mean accuracy of the honest nodes."""
        return int(self.right.sum()) / (len(self.right) * len(self.by_node))


def measure(
    ensemble: Ensemble, setting: RunSetting, methods: Sequence[AnyMethod]
) -> Iterator[Measurement]:
    """Yield the result of each method in a setting.

    Raises:
        ExperimentError: a user's method or attack raises an exception, or breaks its contract.
    """
    outputs, conspiracy = ensemble.outputs, Conspiracy(ensemble, setting)
    honest = [node for node in range(outputs.nodes) if node not in setting.liars]
    for method in methods:
        decided_by: dict[str, float] = {}
        has_large_lies = False
        if isinstance(method, ProtocolMethod):
            attack = conspiracy.against_protocol() if setting.liars else NOBODY
            config = ensemble.config(method.readings)
            run = Simulation(config, outputs.vectors, attack, SendingOrder()).run()
            labels = run.labels
            ways = count_decisions(run.agreed.decided_by)
            decided_by = {way: count / outputs.samples for way, count in ways.items()}
        else:
            no_lies = np.empty((0, 1, *outputs.vectors.shape[1:]))
            lies = conspiracy.against(method) if setting.liars else no_lies
            labels = _labels_of_nodes(ensemble, conspiracy, method, lies, honest)
            has_large_lies = _are_large(lies)
        is_right = labels == outputs.truth
        yield Measurement(
            is_right.sum(axis=0),
            is_right.mean(axis=1).tolist(),
            float(nodes_differ(labels).mean()),
            decided_by,
            has_large_lies,
        )


def _labels_of_nodes(
    ensemble: Ensemble, conspiracy: Conspiracy, method: LocalMethod, lies: Floats, honest: list[int]
) -> Integers:
    """Let each honest node apply ``method``; the result has the shape (honest nodes, samples)."""
    each = (method.labels(conspiracy.received(lies, node), ensemble) for node in honest)
    first = next(each)
    if lies.shape[1] > 1:
        return np.stack([first, *each])
    # All nodes have received the same.  A second node shows whether a function draws lots.
    second = next(each, first) if isinstance(method, FunctionMethod) else first
    if np.array_equal(first, second):
        return np.tile(first, (len(honest), 1))
    return np.stack([first, second, *each])


def _are_large(lies: Floats) -> bool:
    is_like_probabilities = lies.min(initial=0) >= 0 and lies.max(initial=0) <= 1
    return not is_like_probabilities and bool((np.ptp(lies, axis=-1) > 1).any())
