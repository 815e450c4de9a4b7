"""The question about the paper's four properties."""

from collections.abc import Iterable

from poqi_checker.question import Question, properties_named
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import Readings

SAMPLES = 2
"""The fewest samples that have an order."""


def network_of_the_paper(readings: Readings) -> str:
    """Return the lock-step rounds that the paper assumes, unless the protocol needs none."""
    return "asynchronous" if readings.agree_on == "evidence" else "rounds"


def question_of_the_paper(
    nodes: int,
    faults: int,
    readings: Readings,
    names: Iterable[str] = OF_THE_PAPER,
    *,
    is_drawn: bool = False,
) -> Question:
    """Return the question about the properties with these ``names``, as the paper poses it.

    Raises:
        QuestionError: the question is too large.
        ConfigError: there is no such protocol.
    """
    network = network_of_the_paper(readings)
    properties = properties_named(names)
    return Question(
        nodes, faults, readings, network, samples=SAMPLES, properties=properties, drawn=is_drawn
    )
