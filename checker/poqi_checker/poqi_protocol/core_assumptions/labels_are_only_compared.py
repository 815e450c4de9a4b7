"""Test label symmetry: nodes only compare labels, so renaming them changes nothing."""

from collections.abc import Sequence
from fractions import Fraction
from random import Random

from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.quoted_rewards_are_ignored import requoted
from poqi_checker.poqi_protocol.core_assumptions.random_events import LABELS
from poqi_checker.poqi_protocol.core_assumptions.second_node import is_alike, renamed, unchanged
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.node.state import Conflict
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.published import resolve_conflict


@cached_on_disk
def compares_labels(config: Config) -> bool:
    """Return whether nodes do nothing with labels but compare them, so labels are symmetric.

    For example, if A and B are swapped in a node's own prediction and in all messages that it
    receives, it must send and decide the same as before, with A and B swapped.
    """
    return (
        is_alike(config, requoted, names=True) or is_alike(config, unchanged, names=True)
    ) and _settles_alike(config)


def _settles_alike(config: Config) -> bool:
    """Return whether permuting the labels of the predictions permutes the decision accordingly."""
    random = Random(0)
    for _ in range(0 if config.samples == 1 and not config.uses_evidence else 200):
        names = random.sample(range(LABELS), LABELS)
        said = [random.choice((ABSTAINS, *range(LABELS))) for _ in range(config.nodes)]
        others = [label if label == ABSTAINS else names[label] for label in said]
        most = random.choice((1, 5))
        rewards = tuple(Fraction(random.randint(1, most)) for _ in said)
        view = random.randrange(config.nodes)
        if renamed(_settled(config, said, rewards, view), names) != _settled(
            config, others, rewards, view
        ):
            return False
    return True


def _settled(
    config: Config, said: Sequence[Label], rewards: tuple[Fraction, ...], view: int
) -> tuple[object, ...]:
    """Return what the protocol decides if the nodes predict the labels ``said``.

    For a repaired protocol, return the outcome that is computed from these labels, including the
    result of each view; ``view`` is the first view.  For the published protocol, treat the sample
    as a conflict sample, and return how it is resolved in ``view``.
    """
    if config.uses_evidence:
        evidence = tuple(SignedPrediction(node, 0, label) for node, label in enumerate(said))
        return compute_outcome(config, view, rewards, 0, evidence).facts
    known = tuple(None if label == ABSTAINS else label for label in said)
    return (resolve_conflict(config, Conflict(0, known), rewards, view),)
