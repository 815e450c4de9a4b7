"""Random questions that the ``views`` engine can answer, small enough for a full search.

That engine explores each view of the published protocol separately, and then joins the results.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from random import Random

from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_options
from poqi_core.config import ConfigError
from poqi_core.readings import PAPER, REGISTER, Reading, with_changes
from tests.checker.helpers.random_questions import COUNTS

# The ``views`` engine supports only one answer to the first three of these readings.  The other
# three matter only in the repaired protocols.
FIXED = {"stop_after_decision", "other_view", "agree_on", "support", "lock", "outcome"}
"""Readings that random questions leave as in the profile ``paper``."""

VARIED = tuple(entry for entry in REGISTER if entry.name not in FIXED)


def random_values(random: Random, entries: list[Reading]) -> dict[str, str]:
    """Return a random answer to each of the readings ``entries``, by name."""
    values = {}
    for entry in entries:
        words = [word for word in entry.answers if (entry.name, word) != ("timeout", "ballot")]
        values[entry.name] = random.choice([*words, *(COUNTS if entry.takes_numbers else ())])
    return values


def _drawn(random: Random, most_nodes: int) -> Question:
    """Return a random question about one sample, with two to ``most_nodes`` nodes."""
    while True:
        nodes = min(most_nodes, random.choice((2, 3, 3, 4, 4)))
        most_faulty = {2: 1, 3: 2, 4: 2}[nodes]
        faulty = random.sample(range(nodes), random.randint(0, most_faulty))
        changes = random_values(random, random.sample(VARIED, random.choice((0, 1, 2, 2, 3, 4))))
        try:
            return Question(
                nodes=nodes,
                faults=random.choice((0, 1, 1, 1, 2)),
                readings=with_changes(PAPER, changes),
                predictions=(
                    tuple(
                        None if node in faulty else random.choice((0, 0, 1, 2))
                        for node in range(nodes)
                    ),
                ),
                views=random.choice((1, 2, 2, 3)),
                start_view=random.choice((0, 0, 1, 2)),
                network="asynchronous",
            )
        except ConfigError, ValueError:
            continue


def questions_for_views_of_two_samples(first_seed: int) -> Iterator[Question]:
    """Yield random questions with two samples that the ``views`` engine can answer.

    There are two or three nodes, and enough views for every sample to become a conflict sample.
    """
    for seed in count(first_seed):
        random = Random(seed)
        question = _drawn(random, 3)
        assert question.predictions is not None
        two = replace(
            question,
            readings=replace(question.readings, conflict_after=random.choice((1, 1, 2))),
            samples=2,
            views=None,
            predictions=tuple(
                tuple(
                    None if label is None else random.choice((0, 0, 1))
                    for label in question.predictions[0]
                )
                for _ in range(2)
            ),
        )
        if obstacle_in_options(two) is None:
            yield two


def questions_for_views(first_seed: int, most_nodes: int = 4) -> Iterator[Question]:
    """Yield random questions with one sample that the ``views`` engine can answer."""
    for seed in count(first_seed):
        question = _drawn(Random(seed), most_nodes)
        if obstacle_in_options(question) is None:
            yield question
