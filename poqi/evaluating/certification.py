"""Certification: find samples where liars can force a wrong label or block a decision."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import combinations

import numpy as np
from numpy.typing import NDArray

from poqi_checker.instance import Pattern
from poqi_checker.poqi_protocol.worst_case import (
    PublishedProtocol,
    RepairedProtocol,
    WorstCase,
    by_frequency,
)
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress, TaskProgress
from poqi_core.messages.prediction import Label
from poqi_core.readings import Readings
from poqi_runner.loading.outputs import Outputs
from poqi_runner.loading.truth import TrueLabels
from poqi_runner.report.markup import percent
from poqi_runner.report.page import ShortAnswer
from poqi_runner.simulation.aggregation import (
    argmax_labels,
    labels_or_abstentions,
    possible_average_winners,
    possible_majority_winners,
)

PROFILES_TO_CERTIFY = ("paper", "hardened")
"""Profiles that ``poqi certify`` supports."""

_PIECE = 1 << 20
"""Number of scores per model that are processed in one chunk, to limit memory use."""

Placement = tuple[int, ...]
"""Numbers of the models that lie, in ascending order."""


@dataclass(frozen=True)
class CertificationRequest:
    """Input of a certification: the models' outputs, the true labels, and who may lie.

    Attributes:
        labels: the true labels of the samples.
        faults: f, the number of lying models that the protocol tolerates.
        placements: the sets of lying models to try.
    """

    outputs: Outputs
    labels: TrueLabels
    faults: int
    placements: Sequence[Placement]
    workers: int

    @cached_property
    def answers(self) -> NDArray[np.int64]:
        """The class that each model answers, -1 if it has no answer; shape (models, samples)."""
        return labels_or_abstentions(self.outputs.vectors)


@dataclass(frozen=True, eq=False)
class PossibleHarm:
    """Worst-case harm by liars, as boolean arrays of shape (placements, samples).

    The baselines, in which one machine aggregates all answers, run no protocol.  For them,
    ``blocked`` and ``conflict`` are None.

    Attributes:
        certified: the sample can only get its true label.
        breakable: the sample can get a wrong label.
        differ: honest nodes can decide different labels.
        blocked: an honest node can be prevented from ever deciding.
        conflict: every primary can be rejected, so that rewards determine the label.
    """

    certified: NDArray[np.bool_]
    breakable: NDArray[np.bool_]
    differ: NDArray[np.bool_]
    blocked: NDArray[np.bool_] | None = None
    conflict: NDArray[np.bool_] | None = None

    def with_any_placement(self) -> tuple[NDArray[np.bool_], NDArray[np.bool_]]:
        """Return the samples that are certified whoever lies, and those that some liars break."""
        return np.logical_and.reduce(self.certified), np.logical_or.reduce(self.breakable)


def certified_answer(
    liars: int, who: str, profile: str, certified: NDArray[np.bool_], breakable: NDArray[np.bool_]
) -> ShortAnswer:
    """Say for a report what a number of ``liars`` can do, such as "any 2 of 7 models"."""
    share = percent(float(certified.mean()))
    return ShortAnswer(
        f"{share} %",
        f"If {who} {'lies' if liars == 1 else 'lie'}, {certified.sum():,} of {len(certified):,} "
        f"samples can get no label but the true one, and {breakable.sum():,} can get a wrong one "
        f"(profile {profile}).",
        question="" if liars == 1 else f"What if {liars} lie?",
    )


def certify_protocol(request: CertificationRequest, readings: Readings) -> PossibleHarm:
    """Compute the worst-case harm to each sample under the protocol that ``readings`` selects.

    Raises:
        QuestionError: the checker cannot compute the result for these rules.
    """
    repaired = readings.agree_on == "evidence"
    kind = RepairedProtocol if repaired else PublishedProtocol
    protocol = kind(request.outputs.nodes, request.faults, readings)
    with TaskProgress("comparing the answers of the networks"):
        # The published protocol has no abstentions, so uniform scores count for the first class.
        answers = request.answers if repaired else argmax_labels(request.outputs.vectors)
        distinct, inverse = np.unique(answers.T, axis=0, return_inverse=True)
        where = inverse.reshape(-1)
        patterns = [
            [
                by_frequency(
                    tuple(None if node in faulty else label for node, label in enumerate(labels))
                )
                for labels in distinct.tolist()
            ]
            for faulty in request.placements
        ]
    worst = _worst_cases(
        protocol, {pattern for row in patterns for pattern, _ in row}, request.workers
    )

    def decidable(
        patterns_and_classes: Sequence[tuple[Pattern, tuple[Label, ...]]],
    ) -> NDArray[np.bool_]:
        """Find the classes that honest nodes can decide for each pattern of answers.

        Args:
            patterns_and_classes: pairs of a pattern, such as ``?AAB``, and the classes that its
                letters stand for.

        Returns:
            True for each class that nodes can decide; shape (patterns, classes).
        """
        classes = np.zeros((len(patterns_and_classes), request.outputs.classes), dtype=bool)
        for number, (pattern, names) in enumerate(patterns_and_classes):
            classes[number, [names[label] for label in worst[pattern].labels]] = True
            classes[number] |= worst[pattern].every_label
        return classes

    with TaskProgress("looking up each sample"):
        certified, breakable, _ = _compared_with_truth(
            (decidable(row)[where] for row in patterns), request.labels.values
        )
        found = [[worst[pattern] for pattern, _ in row] for row in patterns]
        differ, blocked, conflict = (
            np.array([[getattr(one, what) for one in row] for row in found])[:, where]
            for what in ("differ", "blocked", "conflict")
        )
    return PossibleHarm(certified, breakable, differ, blocked, conflict)


def _worst_cases(
    protocol: PublishedProtocol | RepairedProtocol, patterns: Collection[Pattern], workers: int
) -> dict[Pattern, WorstCase]:
    """Compute what liars can achieve for each pattern of answers.

    Patterns that are equal up to a permutation of the classes, such as ``?AAB`` and ``?BBA``, are
    computed once.
    """
    known = {}
    with StepProgress(None, "patterns") as progress:
        alike = {pattern: protocol.canonical(pattern) for pattern in patterns}
        asked = {plain for plain, _ in alike.values()}
        for plain, worst in in_processes(protocol.worst_case, asked, workers):
            known[plain] = worst
            progress.of(len(known), len(asked))
    return {pattern: known[plain].renamed(names) for pattern, (plain, names) in alike.items()}


def certify_aggregations(request: CertificationRequest) -> Iterator[tuple[str, PossibleHarm]]:
    """Compute the worst-case harm for the baselines in which one machine aggregates all answers.

    Yields:
        ``(rule name, harm)`` for majority voting and for the weighted average.
    """
    weights = (request.answers == request.labels.values).sum(axis=1).astype(np.float64)
    for name, attained in (
        ("majority voting", possible_majority_winners),
        (
            "weighted average",
            lambda vectors, faulty: possible_average_winners(vectors, weights, faulty),
        ),
    ):
        yield name, _certified_in_pieces(request, name, attained)


def _certified_in_pieces(
    request: CertificationRequest,
    name: str,
    attained: Callable[[NDArray[np.float64], Placement], NDArray[np.bool_]],
) -> PossibleHarm:
    """Compute the worst-case harm for one aggregation rule, in chunks of samples to save memory.

    ``name`` is the rule's name, such as "majority voting".  ``attained(scores, liars)`` returns
    which classes can win under the rule.
    """
    vectors, truth = request.outputs.vectors, request.labels.values
    samples = request.outputs.samples
    step = max(1, _PIECE // request.outputs.classes)
    harm = []
    with StepProgress(samples, f"samples, {name}") as progress:
        for start in range(0, samples, step):
            here = slice(start, start + step)
            found = (attained(vectors[:, here], faulty) for faulty in request.placements)
            harm.append(_compared_with_truth(found, truth[here]))
            progress(min(start + step, samples))
    return PossibleHarm(*np.concatenate(harm, axis=2))


def _compared_with_truth(
    decidable: Iterable[NDArray[np.bool_]], truth: NDArray[np.int64]
) -> NDArray[np.bool_]:
    """Compare the labels that each sample can get with its true label.

    Args:
        decidable: one boolean array (samples, classes) per placement, marking the possible labels.
        truth: the true labels.

    Returns:
        The arrays ``certified``, ``breakable`` and ``differ`` of :class:`PossibleHarm`, stacked;
        shape (3, placements, samples).
    """
    harm = []
    for classes in decidable:
        right = classes[np.arange(len(truth)), truth]
        count = classes.sum(axis=1)
        harm.append([right & (count == 1), count > right, count > 1])
    return np.array(harm).swapaxes(0, 1)


def every_placement(nodes: int, faulty: int) -> Sequence[Placement]:
    """List all ways to choose ``faulty`` liars among ``nodes`` models."""
    return list(combinations(range(nodes), faulty))
