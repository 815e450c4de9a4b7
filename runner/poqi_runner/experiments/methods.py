"""The methods of an experiment: protocols, and rules that each honest node applies by itself."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple, TypeAlias

import numpy as np

from poqi_core import Config
from poqi_core.readings import Readings
from poqi_runner.arrays import row_slices
from poqi_runner.experiments.user_code import call_on_copy, checked_labels
from poqi_runner.kinds.outputs import LabelledScores
from poqi_runner.voting.baselines import labels_of_baseline
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats


@dataclass(frozen=True, eq=False)
class Ensemble:
    """The models of an experiment: their scores, the true labels, and the f of their quorums."""

    outputs: LabelledScores
    faults: int

    @cached_property
    def accuracies(self) -> Floats:
        """The accuracy of each model, which is its weight in the weighted average."""
        return np.asarray((self.outputs.votes == self.outputs.truth).mean(axis=1))

    def config(self, readings: Readings) -> Config:
        """Return the settings of simulated nodes.

        Raises:
            ConfigError: the readings do not fit each other, or this number of nodes.
        """
        return Rules(faults=self.faults, changed_readings=readings).config(self.outputs.nodes)


class ProtocolMethod(NamedTuple):
    """A protocol, whose messages are simulated."""

    title: str
    readings: Readings


class BaselineMethod(NamedTuple):
    """A rule that comes with PoQI; ``name`` is one of :data:`.BASELINES`."""

    title: str
    name: str

    def labels(self, scores: Floats, ensemble: Ensemble) -> Integers:
        """Return the labels of a node that has received ``scores``."""
        _, samples, classes = scores.shape
        pieces = (scores[:, here] for here in row_slices(samples, classes))
        weights, faults = ensemble.accuracies, ensemble.faults
        return np.hstack([labels_of_baseline(self.name, part, weights, faults) for part in pieces])


class FunctionMethod(NamedTuple):
    """A user's rule.  It gets all samples at once, so that it can learn from them."""

    title: str
    function: Callable[[Floats], object]

    def labels(self, scores: Floats, ensemble: Ensemble) -> Integers:
        """Return the labels of a node that has received ``scores``.

        Raises:
            ExperimentError: the function raises an exception, or breaks its contract.
        """
        who = f"the method {self.title}"
        return checked_labels(who, call_on_copy(who, self.function, scores), *scores.shape[1:])


LocalMethod: TypeAlias = BaselineMethod | FunctionMethod
"""A method that needs no messages but the scores."""

AnyMethod: TypeAlias = ProtocolMethod | LocalMethod
