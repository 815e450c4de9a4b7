"""Test that the possible decisions depend only on how many nodes predict each label."""

from random import Random

from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.random_events import LABELS
from poqi_checker.poqi_protocol.evidence.outcomes_for_all_rewards import possible_outcomes
from poqi_core.config import Config
from poqi_core.messages.prediction import ABSTAINS, Label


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
