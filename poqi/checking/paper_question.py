"""The question about the paper's four properties, for the plain check and ``compare --paper``."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner.timely_liars import predictions_that_split
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.progress import Progress
from poqi_checker.question import Question, properties_named
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import Readings

SAMPLES = 2
"""The fewest samples that have an order."""

_STATES_FOR_A_SPLIT = 10_000
"""The work in which a check must find a violation in the predictions that split the nodes."""


def network_of_the_paper(readings: Readings) -> str:
    """Return the lock-step rounds that the paper assumes, unless the protocol needs none."""
    return "asynchronous" if readings.agree_on == "evidence" else "rounds"


def question_of_the_paper(
    nodes: int, faults: int, readings: Readings, names: Iterable[str] = OF_THE_PAPER
) -> Question:
    """Return the question about the properties with these ``names``, as the paper poses it.

    Raises:
        QuestionError: the question is too large.
        ConfigError: there is no such protocol.
    """
    network = network_of_the_paper(readings)
    properties = properties_named(names)
    return Question(nodes, faults, readings, network, samples=SAMPLES, properties=properties)


def find_split_run(
    question: Question,
    result: PropertyResult,
    limits: Limits,
    tell: Callable[[Progress], None] | None,
) -> PropertyResult | None:
    """Return the violation ``result`` with a run in which timely liars leave a node behind.

    Commands point to that run, since it rests on no reading that the authors could deny.  The
    result is None if there is no such run.
    """
    if result.predictions is None or result.name not in OF_THE_PAPER:
        return None
    splitting = predictions_that_split(question.config)
    if splitting is None:
        return None
    asked = replace(question, predictions=splitting, properties=properties_named([result.name]))
    (split,) = answer(asked, replace(limits, states=_STATES_FOR_A_SPLIT), tell).results
    if split.run is None:
        return None
    return replace(result, run=split.run, predictions=split.predictions, byzantine=split.byzantine)
