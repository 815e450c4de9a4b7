"""Random questions about PoQI, small enough for a search without reductions."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from random import Random

from poqi_checker.instance import Pattern, QuestionError
from poqi_checker.question import Question
from poqi_core.config import ConfigError
from poqi_core.readings import PROFILES, REGISTER, Reading, Readings, with_changes
from poqi_core.runs.faults_and_networks import FAULTS, Fault, Partition

COUNTS = ("1", "2", "3")
"""Values for readings that accept a number."""


def random_readings(random: Random, *, most_changes: int) -> Readings:
    """Return a random profile with up to ``most_changes`` of its readings changed."""
    base = PROFILES[random.choice(sorted(PROFILES))]
    chosen = random.sample(REGISTER, random.randint(0, most_changes))
    return with_changes(base, {entry.name: random.choice(_values(entry)) for entry in chosen})


def _values(reading: Reading) -> tuple[str, ...]:
    return (*reading.answers, *(COUNTS if reading.takes_numbers else ()))


def random_question(
    random: Random, network: str = "asynchronous", *, most_nodes: int = 4
) -> Question:
    """Return a random question with two to four nodes, at most one faulty, and one or two samples.

    Most questions have two or three nodes and one sample, because larger questions often have too
    many states for a search without reductions.
    """
    while True:
        nodes = min(most_nodes, random.choice((2, 3, 3, 3, 4)))
        faulty = random.randrange(nodes) if random.random() < (1.4 - nodes / 4) else None
        most_views = 1 if nodes == 4 or (nodes == 3 and random.random() < 0.5) else 2
        most_samples = 2 if nodes == 2 or (nodes == 3 and faulty is None) else 1
        samples = random.randint(1, most_samples)
        readings = random_readings(random, most_changes=4)
        if readings.agree_on == "broadcast":
            continue  # The broadcast needs lock-step rounds.
        try:
            return Question(
                nodes=nodes,
                faults=random.choice((0, 1)),
                readings=readings,
                network=network,
                predictions=tuple(random_pattern(random, nodes, faulty) for _ in range(samples)),
                samples=samples,
                views=most_views,
                start_view=random.choice((0, 0, 1, 2)),
            )
        except ConfigError:
            continue


def random_pattern(random: Random, nodes: int, faulty: int | None) -> Pattern:
    """Return a random pattern in which honest nodes predict at most two different labels."""
    return tuple(None if node == faulty else random.choice((0, 0, 1)) for node in range(nodes))


def questions_in_small_rounds(first_seed: int) -> Iterator[Question]:
    """Yield random questions about lock-step networks, small enough to search every state."""
    for seed in count(first_seed):
        question = random_question(Random(seed), "rounds", most_nodes=3)
        assert question.predictions is not None
        faulty = None in question.predictions[0]
        labels = {label for pattern in question.predictions for label in pattern}
        if faulty and question.samples > 1:
            continue
        if faulty and question.nodes == 3:
            if question.readings.stop_after_decision == "no" or len(labels) == 3:
                continue
            question = replace(question, views=1)
        yield question


def questions_about_faults(
    first_seed: int, faults: tuple[Fault, ...] = tuple(FAULTS.values()), *, lossy: bool = False
) -> Iterator[Question]:
    """Yield random questions about lock-step networks, with two or three nodes.

    One node can have a fault, which is one of ``faults``.  If ``lossy`` is True, messages can be
    lost, and a partition can separate the nodes.
    """
    for seed in count(first_seed):
        random = Random(seed)
        nodes, fault = random.choice((2, 3, 3)), random.choice(faults)
        faulty = random.randrange(nodes) if fault.name != "none" else None
        readings = random_readings(random, most_changes=4)
        on_label = readings.agree_on == "label"
        losses, partition = 0, None
        if lossy:
            losses = random.choice((0, 1, 1, 2))
            groups = tuple(range(0, nodes, 2)), tuple(range(1, nodes, 2))
            first = random.choice((None, 1, 2, 3))
            partition = Partition(groups, first, first or 0) if random.random() < 0.5 else None
        most = 1 if fault.forges and not on_label else None
        try:
            yield Question(
                nodes=nodes,
                faults=random.choice((0, 1)),
                readings=readings,
                network="lossy" if lossy else "rounds",
                predictions=(random_pattern(random, nodes, faulty),),
                views=random.choice((1, 1, 2)) if on_label else 1,
                ballots=1,
                start_view=random.choice((0, 0, 1, 2)),
                adversary_labels=most,
                adversary_evidence=most,
                fault=fault,
                losses=losses,
                partition=partition,
            )
        except ConfigError, QuestionError:
            continue
