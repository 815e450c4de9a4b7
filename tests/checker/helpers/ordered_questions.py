"""Small drawn questions about the network ``ordered``."""

from random import Random

from poqi_checker.question import Question
from poqi_core.readings import PROFILES, with_changes

READINGS = {
    "name_sample": ["no", "yes"],
    "own_vote": ["sent", "returned"],
    "timeout": ["none", "vote"],
    "decide": ["commits", "obey"],
    "commit_needs_prepare": ["yes", "no"],
    "primary_commit_counts": ["yes", "no"],
    "primary_hears_view_change": ["yes", "no"],
    "quorum": ["2f+1", "majority"],
    "collect": ["round"],
}


def draw_question(random: Random, nodes: int, **options) -> Question:
    profile = PROFILES[random.choice(["paper", "paper", "literal", "experiments"])]
    changes = {name: random.choice(READINGS[name]) for name in random.sample([*READINGS], 3)}
    return Question(nodes, 1, with_changes(profile, changes), "ordered", **options)
