"""The shipped rules meet the premises of the ``composed`` engine, under any supported readings.

``tests/test_edited_rules.py`` has edits that break them.
"""

from random import Random

import pytest

from poqi_checker.poqi_protocol.compositional.premises import broken_premise
from poqi_core.config import Config
from poqi_core.readings import PAPER, with_changes
from tests.checker.helpers.random_questions_for_views import VARIED, random_values
from tests.soaking import scaled, seed_range


@pytest.mark.slow  # Runs a search.
def test_no_reading_breaks_a_premise() -> None:
    for random in map(Random, seed_range(ci=4, soak=60)):
        changes = random_values(random, random.sample(VARIED, random.randrange(len(VARIED))))
        nodes = random.randint(2, scaled(ci=3, soak=6))
        readings = with_changes(PAPER, changes)
        config = Config(nodes, random.randrange(1, nodes), readings, samples=random.randint(1, 3))
        assert broken_premise(config) is None, config
