"""Real runs with several samples, which test each ``holds`` of ``--abstract sample``.

The induction runs copies of the rules on opaque numbers.  These runs call the real ``step`` with
the real ``Config``, so they also show what it trusts in vain, such as a memo that outlasts a
sample.  They are the usual random runs, and those whose liars are copies of ``step``.  Each stays
within the bounds that were asked.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count, cycle
from math import ceil
from random import Random

from poqi_checker.instance import Instance, Pattern
from poqi_checker.poqi_protocol.adversary.copy_runs import CopyRuns
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, violated
from poqi_checker.question import Question
from poqi_core.properties import Property

_SAMPLES = 6, 2, 6, 3
"""The lengths of the runs, in turn.  A last sample is special, so long runs do not cover short."""

_WORK = 1_000
"""The runs of each kind of liar, times N squared and the views of a sample: 3 seconds in all."""

_QUICK = 3
"""So many runs without liars take the time of one with each kind of liar."""

_GRACE = 5.0
"""Seconds after the time limit by which the last of these runs must have ended."""


class _SeveralSamples(RandomRuns):
    """The runs for ``properties`` of a question about any number of samples."""

    def __init__(self, question: Question, properties: Sequence[Property]) -> None:
        super().__init__(_with_samples(question, max(_SAMPLES)), properties)
        self._draws = _draw_cases(question)


def play_several_samples(answer: PartialAnswer, question: Question) -> None:
    """Let the runs overrule the induction on the properties of ``question`` that they violate.

    Raises:
        ExhaustedError: a limit has ended the runs.
        RuleError: a rule raises an exception, or is not deterministic.
    """
    size = max(question.nodes, 4) ** 2 * max(question.views_a_sample, 4)
    some = max(len(_SAMPLES), _WORK // size)
    runs = _SeveralSamples(question, question.properties)
    answer.play(runs.question, runs, some if question.has_liars else _QUICK * some, is_last=True)
    error = runs.error
    if question.has_liars and (left := list(filter(answer.result_of, question.properties))):
        longer = runs.question
        if _has_labels_by_sample(question):  # The lowest labels are within the bound of any sample.
            longer = replace(longer, adversary_labels=2 if question.labels <= 2 else 1)
        copies = CopyRuns(longer)
        try:
            with answer.working_on("random runs", _GRACE):
                copies.play(some, left)
        finally:
            answer.untested -= copies.violations.keys()
            answer.take(
                violated(longer, name, *found, CheckMethod.RUN_AFTER_SEARCH, shortest=False)
                for name, found in copies.violations.items()
            )
        error = error or copies.error
    if error is not None:
        raise error


def _draw_cases(question: Question) -> Iterator[tuple[Instance, str]]:
    random = Random(0)
    for number, samples in enumerate(cycle(_SAMPLES)):
        rows = draw_instance(_with_samples(question, samples), random).predicted
        yield with_predictions(question, rows).instance(rows), f"several samples {number}"


def _with_samples(question: Question, samples: int) -> Question:
    rows = question.predictions and question.predictions * samples
    # Each sample begins with the first primary, so nodes may skip views after those that they use.
    views = ceil(question.views_a_sample / question.nodes) * question.nodes
    real = replace(question, abstract=(), drawn=True, views=views)
    return replace(real, samples=samples, predictions=rows)


def with_predictions(question: Question, rows: tuple[Pattern, ...]) -> Question:
    """Return the part of ``question`` in which the samples have these ``rows`` of predictions."""
    labels = question.adversary_labels
    if _has_labels_by_sample(question):
        labels = next(n for n in count() if any(len({*range(n + 1)} - {*row}) > 1 for row in rows))
    return replace(_with_samples(question, len(rows)), predictions=rows, adversary_labels=labels)


def _has_labels_by_sample(question: Question) -> bool:
    """Return whether in each sample, liars have one label that no honest node predicts there."""
    return question.has_liars and question.predictions is None and question.adversary_labels is None


def has_several_samples(question: Question, result: PropertyResult) -> bool:
    """Return whether the counterexample of ``result`` is one of these runs."""
    return question.is_for_any_sample and result.run is not None and len(result.run.predicted) > 1
