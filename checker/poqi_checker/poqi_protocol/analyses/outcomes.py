"""Compute which labels the same evidence can yield under different rewards."""

from fractions import Fraction
from itertools import product
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Pattern
from poqi_checker.poqi_protocol.assumptions.sampling import LABELS
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.node.step_outputs import Conflicted, Decided
from poqi_core.protocols.outcome_from_evidence import compute_outcome

_ALMOST_ALL = Fraction(10**6)
"""A reward that outweighs all other nodes' rewards of 1, even if it is halved in every view."""


class PossibleOutcomes(NamedTuple):
    """The results that one piece of evidence can yield under different rewards.

    Attributes:
        labels: the labels that can be decided.
        conflict: True if the sample can be a conflict sample: every primary is rejected, or no
            label wins the plurality without a tie.
    """

    labels: frozenset[Label]
    conflict: bool


def possible_outcomes(config: Config, said: Pattern) -> PossibleOutcomes:
    """Return the possible results of one piece of evidence, over all start views and rewards.

    ``said`` gives the label that each node signed, or None if the node is missing from the
    evidence.
    """
    evidence = tuple(
        SignedPrediction(node, 0, label) for node, label in enumerate(said) if label is not None
    )
    decided: set[Label] = set()
    conflict = False
    # Try every first view, and let each node in turn have nearly all the reward.
    for view, highest in product(range(config.nodes), repeat=2):
        rewards = tuple(
            _ALMOST_ALL if node == highest else Fraction(1) for node in range(config.nodes)
        )
        facts = compute_outcome(config, view, rewards, 0, evidence).facts
        last = facts[-1]
        if isinstance(last, Decided):
            decided.add(last.label)
        conflict |= any(isinstance(fact, Conflicted) for fact in facts)
    return PossibleOutcomes(frozenset(decided), conflict)


@cached_on_disk
def counts_answers(config: Config) -> bool:
    """Return whether permuting the nodes' predictions leaves the possible outcomes unchanged.

    The test tries 20 random patterns.
    """
    random = Random(0)
    for _ in range(20):
        labels, absent = random.choice((2, 3, LABELS)), config.nodes - config.evidence_size
        said: list[Label | None] = [None] * random.randint(0, absent)
        said += (random.randrange(ABSTAINS, labels) for _ in range(config.nodes - len(said)))
        exchanged = random.sample(said, len(said))
        if possible_outcomes(config, tuple(said)) != possible_outcomes(config, tuple(exchanged)):
            return False
    return True
