"""The question about the paper's four properties, and the run that commands show for it."""

import time
from collections.abc import Callable, Iterable
from dataclasses import replace

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import Pattern, faulty_in
from poqi_checker.poqi_protocol.planner.timely_liars import predictions_that_split
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.progress import Progress
from poqi_checker.question import Question, properties_named
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import Readings

SAMPLES = 2
"""The fewest samples that have an order."""

_SPLIT = "agreement", "total-order"
"""The properties of the paper that a node violates by falling behind."""

_STATES_FOR_A_SPLIT = 10_000
"""The work in which a check must find a violation in the predictions that split the nodes."""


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


def find_splitting_predictions(question: Question) -> tuple[Pattern, ...] | None:
    """Return the case of ``question`` in which timely liars can leave a node behind, if any."""
    is_open = question.predictions is None and question.samples >= SAMPLES and question.labels > 1
    has_all_lies = question.fault.forges and not question.limits_lies
    is_as_published = question.network == "rounds" and not question.config.uses_evidence
    is_asked = any(entry.name in _SPLIT for entry in question.properties)
    if not (is_open and has_all_lies and is_as_published and is_asked) or question.named_engine:
        return None
    splitting = predictions_that_split(question.config)
    if splitting is None:
        return None
    if not question.sweeps_placements and question.placements != (faulty_in(splitting[0]),):
        return None
    return splitting + splitting[-1:] * (question.samples - len(splitting))


def prefer_split_runs(
    question: Question,
    answered: QuestionResult,
    limits: Limits,
    tell: Callable[[Progress], None] | None,
) -> QuestionResult:
    """Return ``answered`` with the runs of :func:`find_split_run`, where there are any."""
    if answered.exhausted is Resource.CTRL_C:
        return answered
    started = time.monotonic()
    results = []
    for result in answered.results:
        split = find_split_run(question, result, limits.since(started), tell)
        results.append(result if split is None else split)
    return replace(answered, results=tuple(results))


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
    if result.predictions is None or result.name not in _SPLIT:
        return None
    splitting = find_splitting_predictions(question)
    if splitting is None:
        return None
    asked = replace(question, predictions=splitting, properties=properties_named([result.name]))
    (split,) = answer(
        asked, replace(limits, states=_STATES_FOR_A_SPLIT, searches=False), tell
    ).results
    if split.run is None:
        return None
    case = replace(result, predictions=split.predictions, byzantine=split.byzantine)
    return replace(case, run=split.run, shortest=False)
