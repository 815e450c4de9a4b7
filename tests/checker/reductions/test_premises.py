"""The shipped rules meet the premises of the ``views`` engine, under any supported readings.

``tests/checker/edits/test_edited_rules.py`` has edits that break them.
"""

from random import Random

import pytest

from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views.premises import broken_premise
from poqi_core.config import Config
from poqi_core.protocols import published
from poqi_core.readings import PAPER, with_changes
from tests.checker.helpers.edited_functions import edit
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


@pytest.mark.slow  # Tests edited rules.
def test_a_node_that_forgets_its_prediction_breaks_a_premise(monkeypatch) -> None:
    edit(monkeypatch, published, "_take_sample", "(prediction=event.prediction)", "()")
    notice_edits()
    reason = broken_premise(Config(3, 1, PAPER, samples=1))
    monkeypatch.undo()
    notice_edits()
    assert reason == "a node does not keep its model's answer"
