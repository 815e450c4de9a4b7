"""Infer whether numbers passed from Python are votes or class scores."""

from collections.abc import Hashable, Mapping, Sequence

import numpy as np

from poqi.answers.accepted_types import GivenAnswers
from poqi.answers.array_axes import axes_of_probabilities, check_number_of_nodes, with_classes_last
from poqi.answers.class_scores import (
    from_arrays,
    from_scores,
)
from poqi.answers.matching_samples import check_names, check_shapes, matched_answers
from poqi.answers.node_answers import NodeAnswers
from poqi.answers.votes import numbered_votes
from poqi_runner.file_formats.number_parsing import is_number_or_missing
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.probabilities_or_logits import sum_to

KINDS = ("votes", "probabilities", "logits")
"""Values of ``kind`` that yield one class per sample."""


_FEW = 100
"""How many rows get a quick first test when the kind of numbers in an array is inferred.

The first rows often settle the question, which saves a scan of the whole array.  For example, a 0.3
among them shows that the array is not all integers.
"""


_FEWEST_COUNTED = 12
"""The fewest samples for which integer answers are rejected because they look like counts.

Counts say how often each class was chosen, so they add up to the same total in every sample.  With
fewer samples, ordinary votes could have equal totals by chance.
"""


def read_answers(
    given: GivenAnswers,
    kind: str | None = None,
    classes: Sequence[Hashable] = (),
    samples: Sequence[Hashable] = (),
    *,
    with_vectors: bool = False,
) -> NodeAnswers:
    """Return each model's class for each sample: its vote, or the argmax of its scores.

    ``kind`` is ``votes``, ``probabilities``, ``logits``, or None to infer it.  ``classes`` and
    ``samples`` supply names that the tables lack.  With ``with_vectors``, the result also includes
    the scores, if any.

    Raises:
        ValueError: models have different samples or classes, or the answers are ambiguous.
    """
    matched = matched_answers(given)
    if matched is None:
        answers = from_scores(given, kind, classes, samples, with_vectors=with_vectors)
    else:
        nodes = {name: _without_single_axis(node) for name, node in matched.nodes.items()}
        check_number_of_nodes(nodes)
        samples = matched.samples or samples
        if kind == "votes" or (kind is None and _are_votes(nodes)):
            answers = _from_votes(nodes, classes, samples)
        else:
            nodes = with_classes_last(_with_two_classes(nodes, kind), classes)
            answers = from_arrays(nodes, kind, classes, samples, with_vectors=with_vectors)
    return answers if given.are_named else answers._replace(nodes=())


def _without_single_axis(answers: AnyArray) -> AnyArray:
    """Reshape an array of shape (samples, 1), or a scalar, to one dimension."""
    if not answers.ndim:
        return answers.reshape(1)
    return answers[:, 0] if answers.ndim == 2 and answers.shape[1] == 1 else answers


def _are_votes(nodes: Mapping[str, AnyArray]) -> bool:
    """Return whether the answers are votes rather than class scores.

    Raises:
        ValueError: the answers could be either, mix strings with floats, or are numbers stored as
            strings.
    """
    arrays = [*nodes.values()]
    if any(array.dtype.kind not in "biuf" for array in arrays):
        for name, array in nodes.items():
            if array.ndim > 1 and _are_numbers_as_text(array):
                raise ValueError(
                    f"{name} has numbers that are written as text; convert them to numbers"
                )
            if array.dtype.kind == "f" and not _is_whole(array):
                raise ValueError(
                    f"{name} has numbers such as {np.nanmax(array):g}, but other models answer in "
                    "texts; leave it out if it is the confidence of a model"
                )
        return True
    if not all(map(_is_whole, arrays)):
        return False
    if any(array.ndim < 2 for array in arrays):
        if _are_counts(arrays):
            raise ValueError(
                "the numbers of each sample add up to the same total, so they may be counts of "
                "how often each class was chosen; use kind='votes' if each column has the votes "
                "of a model"
            )
        return not _are_of_one_network(arrays)
    are_floats = all(array.dtype.kind == "f" for array in arrays)
    if not any(map(np.any, arrays)):
        return not are_floats
    rows = [array.reshape(-1, array.shape[-1]) for array in arrays]
    if any(one.min(initial=0) < 0 for one in rows) or all(map(_is_one_total, rows)):
        return False
    if arrays[0].ndim > 2 and axes_of_probabilities(arrays[0]):
        return False
    if all(one.max(initial=0) <= 1 for one in rows):
        return True
    tied = [(one == one.max(axis=1, keepdims=True)).sum(axis=1) > 1 for one in rows]
    if np.mean(tied) > 0.5:
        return True
    if are_floats:
        return False
    raise ValueError(
        f"{next(iter(nodes))} has whole numbers of shape {arrays[0].shape}: are they class "
        "numbers, or a score for each class? Use kind='votes' or kind='logits'"
    )


def _are_numbers_as_text(array: AnyArray) -> bool:
    """Return whether all cells are numeric strings, such as ``"0.3"``."""
    cells = set(array.ravel().tolist())
    return all(isinstance(cell, str) and is_number_or_missing(cell) for cell in cells)


def _are_of_one_network(arrays: Sequence[AnyArray]) -> bool:
    """Return whether the arrays look like the rows or columns of one model's probabilities."""
    if any(array.dtype.kind != "f" or array.shape != arrays[0].shape for array in arrays):
        return False
    rows = np.stack(arrays).astype(np.float64)
    if min(rows.shape) < 2 or rows.min() < 0:
        return False
    # The arrays can also be the columns of a single model's table, one for each class.
    return sum_to(1, rows) or (rows.shape[1] > 2 and sum_to(1, rows.T))


def _are_counts(arrays: Sequence[AnyArray]) -> bool:
    """Return whether the arrays look like vote counts, with one array per class.

    For example, if five people label each sample, the counts of all classes add up to 5.
    """
    if any(array.shape != arrays[0].shape for array in arrays) or len(arrays) < 3:
        return False
    for part in (slice(_FEW), slice(None)):  # The first rows usually rule out counts.
        rows = np.stack([array[part] for array in arrays], axis=-1).reshape(-1, len(arrays))
        if len(rows) < _FEWEST_COUNTED or (rows.sum(axis=1) != rows[0].sum()).any():
            return False
    # Permuted votes such as (0, 1, 2) and (2, 0, 1) also have equal totals, but are not counts.
    rows.sort(axis=1)
    return bool((rows != rows[0]).any())


def _is_whole(array: AnyArray) -> bool:
    """Return whether an array contains only integers and NaN (missing answers)."""
    if array.dtype.kind != "f":
        return True
    for part in (array[:_FEW], array):
        if not (np.isnan(part) | (part == np.floor(part))).all():
            return False
    return array.ndim < 2 or not np.isnan(array).all()


def _is_one_total(rows: AnyArray) -> bool:
    """Return whether all non-zero rows have the same sum, like the vote counts of 100 trees."""
    totals = rows.sum(axis=1)
    return bool(np.isin(totals, (0, totals.max(initial=1))).all())


def _from_votes(
    nodes: Mapping[str, AnyArray],
    classes: Sequence[Hashable],
    samples: Sequence[Hashable],
) -> NodeAnswers:
    """Convert each vote, such as ``"cat"``, to the index of its class.

    Raises:
        ValueError: models have different numbers of samples, or a vote is not valid.
    """
    check_shapes(nodes)
    votes = numbered_votes(nodes, classes)
    check_names(samples, votes.labels.shape[1])
    return NodeAnswers(
        votes.labels,
        tuple(nodes),
        votes.classes,
        tuple(samples),
        votes.warnings,
    )


def _with_two_classes(nodes: Mapping[str, AnyArray], kind: str | None) -> dict[str, AnyArray]:
    """Expand binary scores, one per sample, to scores for two classes.

    The given score is that of the positive (second) class.  Arrays that already have a class axis
    are returned unchanged.

    Raises:
        ValueError: it is unclear whether the numbers are scores.
    """
    if any(node.ndim != 1 for node in nodes.values()):
        return dict(nodes)
    check_shapes(nodes)
    if kind is None and _are_of_one_network([*nodes.values()]):
        raise ValueError(
            f"{next(iter(nodes))} has numbers that add up to 1, like the probabilities of a single "
            "sample; give an array (samples, classes) for each model, or use kind='votes'"
        )
    numbers = np.stack([*nodes.values()]).astype(np.float64)
    least, greatest = np.nanmin(numbers), np.nanmax(numbers)
    are_probabilities = least >= 0 and greatest <= 1
    if kind is None and not are_probabilities:
        raise ValueError(
            f"{next(iter(nodes))} has one number for each sample, ranging from {least:g} to "
            f"{greatest:g}; use kind='numbers' to agree on their median, or kind='logits' if they "
            "are scores of the second of two classes"
        )
    first = 1 - numbers if are_probabilities and kind != "logits" else 0 * numbers
    return dict(zip(nodes, np.stack([first, numbers], axis=-1), strict=True))
