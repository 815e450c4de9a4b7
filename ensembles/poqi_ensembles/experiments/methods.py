"""The methods of an experiment: protocols, rules of scores, and rules inside a protocol."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np

from poqi_common.core_edits import edited_rules
from poqi_core import Config
from poqi_core.readings import Readings
from poqi_ensembles.experiments.missing_votes import MEANING, fails_for_missing_votes
from poqi_ensembles.experiments.user_code import (
    ExperimentError,
    call_on_copy,
    checked_labels,
    copy_state,
)
from poqi_ensembles.kinds.classes.evaluation import needs_no_messages
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.arrays import row_slices, zeros
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.baselines import Baselines
from poqi_runner.voting.crowd import is_crowd
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats


@dataclass(frozen=True, eq=False)
class Ensemble:
    """The models of an experiment: their scores, the true labels, and the f of their quorums.

    Attributes:
        outputs: the scores as ``poqi evaluate`` has them, with rows that sum to 1.
        given_faults: the f that the user chose; None for the default.
        rounded_scores: the scores before they were rescaled; None if they were not.
        simulate: as in :class:`.Rules`, for each protocol.
        costs: True if each run measures its costs; ``simulate`` must then be True too.
    """

    outputs: LabelledScores
    given_faults: int | None
    rounded_scores: Floats | None = None
    simulate: bool = False
    costs: bool = False

    @property
    def faults(self) -> int:
        """The f of the trimmed mean, and of all profiles but ``experiments``."""
        return Rules(faults=self.given_faults).assumed_faults(self.outputs.nodes)

    @property
    def scores_for_users(self) -> Floats:
        """What a user's function gets.  Rescaling would change a rule that takes the top score."""
        return self.outputs.vectors if self.rounded_scores is None else self.rounded_scores

    def of_first(self, nodes: int) -> Ensemble:
        """Return the ensemble of the first so many models."""
        outputs, rounded = self.outputs, self.rounded_scores
        if nodes == outputs.nodes:
            return self
        outputs = outputs._replace(
            names=outputs.names[:nodes],
            vectors=outputs.vectors[:nodes],
            votes=outputs.votes[:nodes],
            is_crowd=outputs.is_crowd and is_crowd(outputs.votes[:nodes]),
        )
        rounded = None if rounded is None else rounded[:nodes]
        return replace(self, outputs=outputs, rounded_scores=rounded)

    @cached_property
    def baselines(self) -> Baselines:
        """The baselines, with the weights and the f that ``poqi evaluate`` gives them."""
        outputs = self.outputs
        weights = AccuracyWeights(outputs.votes, outputs.truth)
        faults = self.given_faults if outputs.is_crowd and outputs.are_votes else self.faults
        return Baselines(weights, faults, outputs.are_votes)


def build_ensemble(outputs: LabelledScores, faults: int | None) -> Ensemble:
    """Return the ensemble of models whose rounded probabilities were read as they are."""
    if outputs.are_votes:
        return Ensemble(outputs, faults)
    rescaled = zeros(outputs.vectors.shape, outputs.vectors.dtype)
    for model, scores in enumerate(outputs.vectors):
        for here in row_slices(*scores.shape):
            rows = scores[here].astype(np.float64)
            rescaled[model, here] = rows / rows.sum(axis=1, keepdims=True)
    return Ensemble(outputs._replace(vectors=rescaled), faults, outputs.vectors)


class ProtocolMethod(NamedTuple):
    """A protocol; its ``readings`` may differ from those of its ``profile``.

    Attributes:
        unchanged: if it runs on the unchanged rules, the profile and readings as the user has
            written them; those rules may give them another meaning.  Otherwise empty.
    """

    title: str
    readings: Readings
    profile: str
    unchanged: str = ""

    @property
    def edits(self) -> tuple[str, ...]:
        """The edits of the core that this protocol runs."""
        return edited_rules(self.readings.agree_on)

    def make_rules(self, ensemble: Ensemble, liars: tuple[int, ...] = ()) -> Rules:
        """Return the rules with which ``poqi evaluate`` would run this protocol."""
        rules = Rules(liars, ensemble.given_faults, simulate=ensemble.simulate)
        return rules._replace(profile=self.profile, changed_readings=self.readings)

    def is_counted(self, ensemble: Ensemble, liars: tuple[int, ...]) -> bool:
        """Return whether ``poqi evaluate`` would count the votes, and simulate no messages."""
        return needs_no_messages(self.make_rules(ensemble, liars), ensemble.outputs.nodes)

    def make_config(self, ensemble: Ensemble) -> Config:
        """Return the settings of simulated nodes.

        Raises:
            ConfigError: the readings do not fit each other, or this number of nodes.
        """
        return self.make_rules(ensemble).config(ensemble.outputs.nodes)


class BaselineMethod(NamedTuple):
    """A rule that comes with PoQI; ``name`` is one of :data:`.BASELINES`."""

    title: str
    name: str

    def decide(self, ensemble: Ensemble, scores: Floats) -> Integers:
        """Return the labels of a node that has received ``scores``."""
        _, samples, classes = scores.shape
        aggregate, pieces = ensemble.baselines.aggregate, row_slices(samples, classes)
        return np.hstack([aggregate([self.name], scores[:, here], here)[0] for here in pieces])


class FunctionMethod(NamedTuple):
    """A user's rule of scores.  It gets all samples at once, so that it can learn from them."""

    title: str
    function: Callable[[Floats], object]

    def decide(self, ensemble: Ensemble, scores: Floats) -> Integers:
        """Return the labels of a node that has received ``scores``.

        Raises:
            ExperimentError: the function raises an exception, or breaks its contract.
        """
        who = f"the method {self.title}"
        result = call_on_copy(who, copy_state(self.function), scores)
        return checked_labels(who, result, *scores.shape[1:])


class InsideMethod(NamedTuple):
    """A user's rule of votes, which honest nodes apply to the evidence of ``protocol``."""

    title: str
    protocol: ProtocolMethod
    function: Callable[[Integers], object]

    def decide(self, ensemble: Ensemble, votes: Integers) -> Integers:
        """Return the labels, or -1, of a node that has agreed on ``votes``.

        Raises:
            ExperimentError: the function raises an exception, or breaks its contract.
        """
        return apply_rule(
            f"the method {self.title}", self.function, ensemble.outputs.classes, votes
        )


def apply_rule(
    who: str, rule: Callable[[Integers], object], classes: int, votes: Integers
) -> Integers:
    """Return the labels, or -1, that a user's rule gives ``votes`` of shape (models, samples).

    Raises:
        ExperimentError: the rule raises an exception, or breaks its contract.
    """

    def decide(table: Integers) -> Integers:
        result = call_on_copy(who, copy_state(rule), table)
        return checked_labels(who, result, table.shape[1], classes, may_abstain=True)

    try:
        return decide(votes)
    except ExperimentError as error:
        if not fails_for_missing_votes(decide, votes):
            raise
        advice = f"it works on votes without gaps: {MEANING}"
        raise ExperimentError(f"{error}; {advice}") from error.__cause__


type LocalMethod = BaselineMethod | FunctionMethod
"""A method that needs no messages but the scores."""

UsersMethod = FunctionMethod | InsideMethod
"""A method that calls a user's code."""

type AnyMethod = ProtocolMethod | BaselineMethod | UsersMethod


def find_protocol(method: AnyMethod) -> ProtocolMethod | None:
    """Return the protocol that a method runs; None if it runs none."""
    if isinstance(method, InsideMethod):
        return method.protocol
    return method if isinstance(method, ProtocolMethod) else None


def is_unchanged(method: AnyMethod) -> bool:
    """Return whether a method runs on the unchanged rules, and not on those of this process."""
    protocol = find_protocol(method)
    return protocol is not None and bool(protocol.unchanged)
