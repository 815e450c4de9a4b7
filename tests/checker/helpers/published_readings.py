"""Random readings of the published protocol."""

from dataclasses import replace
from random import Random

from poqi_core.readings import Readings
from tests.checker.helpers.random_questions import random_readings


def random_published_readings(random: Random) -> Readings:
    """Return a changed profile; timers, returning votes and early conflicts are frequent."""
    while (readings := random_readings(random, most_changes=4)).agree_on != "label":
        pass
    rare = {"timeout": "vote", "collect": "round", "own_vote": "returned", "conflict_after": 1}
    return replace(readings, **{name: rare[name] for name in rare if random.random() < 0.3})
