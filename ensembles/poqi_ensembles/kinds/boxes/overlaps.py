"""Group the boxes of several models by the object that they show, and find the firm groups.

The *overlap* of two boxes is their intersection over their union (IoU).
"""

from collections.abc import Hashable, Iterator, Sequence
from heapq import heapify, heappop, heappush
from itertools import product
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.coded import Indices, occurrences
from poqi_ensembles.kinds.boxes.detections import Detected, tiles_of

_OVERLAP = 0.5
"""Minimum overlap at which two boxes count as the same object."""

_MOST_MATCHES = 32
"""Number of another model's boxes, the best fitting ones, with which a box can be grouped."""

_AT_ONCE = 64
"""Number of boxes that are compared with their neighbours in one step, which limits the memory."""

type _Edges = NDArray[np.float64]


class Boxes(NamedTuple):
    """Boxes of all models in one picture.

    Attributes:
        edges: the left, top, right and bottom edge of each box; shape (boxes, 4).
        labels: the class of each box.
        nodes: the number of the model that found each box, in ascending order.
        scores: the score of each box from 0 to 1; NaN if the model gives none.
    """

    edges: NDArray[np.float64]
    labels: list[Hashable]
    nodes: NDArray[np.int64]
    scores: NDArray[np.float64]


def boxes_in(picture: Sequence[Detected]) -> Boxes:
    """Join the boxes of all models in one picture."""
    return Boxes(
        np.concatenate([one.edges for one in picture]),
        [label for one in picture for label in one.labels],
        np.repeat(np.arange(len(picture)), [len(one.labels) for one in picture]),
        np.concatenate([one.scores for one in picture]),
    )


def grouped_boxes(boxes: Boxes) -> list[list[int]]:
    """Group boxes that show the same object, with at most one box per model in each group.

    Grouping is greedy, starting with the box that overlaps boxes of the most models.

    Returns:
        The groups, each as a list of indexes into ``boxes``.
    """
    matches = _overlapping_boxes(boxes)
    left = [True] * len(matches)

    def group_of(box: int) -> tuple[tuple[int, float, int], list[int]]:
        """Form a candidate group from ``box`` and each other model's best ungrouped match.

        Returns:
            ``(key, group)``: a sort key, and the group as indexes into ``boxes``.  The candidate
            with the smallest key is accepted first.
        """
        best: dict[int, tuple[int, float]] = {}
        for node, other, fit in matches[box]:
            if left[other]:
                best.setdefault(node, (other, fit))
        total = sum(fit for _, fit in best.values())
        # Largest group first, or a liar could split honest boxes by placing a box between them.
        return (-len(best), -total, box), sorted([box, *(other for other, _ in best.values())])

    groups = []
    waiting = [group_of(box)[0] for box in range(len(matches))]
    heapify(waiting)
    while waiting:
        *_, box = heappop(waiting)
        if not left[box]:
            continue
        key, group = group_of(box)
        # Groups never gain boxes, so if this key is still the lowest, its group comes next.
        if waiting and key > waiting[0]:
            heappush(waiting, key)
            continue
        groups.append(group)
        for one in group:
            left[one] = False
    return groups


def _overlapping_boxes(boxes: Boxes) -> list[list[tuple[int, int, float]]]:
    """Find, for each box, the overlapping boxes of other models.

    Returns:
        One list of ``(model number, box index, fit)`` per box, each model's best fit first.
        ``fit`` is the overlap, plus 1 if the classes match.
    """
    numbers = {label: number for number, label in enumerate(dict.fromkeys(boxes.labels))}
    labels = np.array([numbers[label] for label in boxes.labels], dtype=np.int64)
    matches: list[list[tuple[int, int, float]]] = [[] for _ in boxes.labels]
    for some, near in _neighbours(boxes.edges, np.arange(len(labels))):
        overlap = _overlap(boxes.edges[some, np.newaxis], boxes.edges[near])
        is_rival = boxes.nodes[some, np.newaxis] != boxes.nodes[near]
        rows, columns = np.nonzero((overlap >= _OVERLAP) & is_rival)
        own, other = some[rows], near[columns]
        # Of two boxes of a model that overlap this one, that with the same class fits better.
        fit = overlap[rows, columns] + (labels[own] == labels[other])
        order = np.argsort(-fit, kind="stable")
        if len(near) > _MOST_MATCHES:
            lists = rows * (boxes.nodes[-1] + 1) + boxes.nodes[other]
            order = order[occurrences(lists[order]) < _MOST_MATCHES]
        parts = (part[order].tolist() for part in (own, boxes.nodes[other], other, fit))
        for box, model, match, how_well in zip(*parts, strict=True):
            matches[box].append((model, match, how_well))
    return matches


def are_firm(boxes: Boxes, groups: Sequence[Sequence[int]]) -> NDArray[np.bool_]:
    """Return for each group whether its other boxes stay together, whatever one model sends.

    They do if each overlaps all the others, and no box that a liar could invent overlaps both one
    of them and a box outside.  A group with one of them then has none from outside but the liar's,
    and the largest such group, which is formed first, has all of them.
    """
    edges, group_of = boxes.edges, np.full(len(boxes.edges), -1)
    for number, group in enumerate(groups):
        group_of[group] = number
    is_firm = np.ones(len(groups), np.bool_)
    partners = np.zeros(len(edges), np.int64)
    members = np.flatnonzero(group_of >= 0)
    for some, near in _neighbours(edges, members):
        is_inside = group_of[some, np.newaxis] == group_of[near]
        overlap = _overlap(edges[some, np.newaxis], edges[near])
        partners[some] = (is_inside & (overlap >= _OVERLAP)).sum(axis=1)
        is_firm[group_of[some[(~is_inside & (overlap >= _OVERLAP)).any(axis=1)]]] = False
        is_open = ~is_inside & is_firm[group_of[some], np.newaxis]
        rows, columns = np.nonzero(is_open & _touch(edges[some, np.newaxis], edges[near]))
        is_firm[group_of[some[rows[_can_be_bridged(edges[some[rows]], edges[near[columns]])]]]] = (
            False
        )
    sizes = np.array([*map(len, groups)], np.int64)
    is_firm[group_of[members[partners[members] < sizes[group_of[members]]]]] = False
    return is_firm


def _can_be_bridged(some: _Edges, others: _Edges) -> NDArray[np.bool_]:
    """Return False for pairs of boxes if no third box can overlap both by half.

    A bridge B overlaps A by half if 3 |A and B| >= |A| + |B|.  The sum of this for both boxes is
    linear in each edge of B between their edges, so it is enough to try theirs.
    """
    areas = _area(some), _area(others)
    best = np.full(len(some), -np.inf)
    for is_own in product((False, True), repeat=4) if len(some) else ():
        bridge = np.where(is_own, some, others)
        covered = _common(bridge, some) + _common(bridge, others)
        best = np.maximum(best, 3 * covered - 2 * _area(bridge))
    slack = 1 + 1e-9  # For rounding.
    are_alike = np.maximum(*areas) <= 4 * slack * np.minimum(*areas)
    return np.asarray(are_alike & (best * slack >= areas[0] + areas[1]))


def _neighbours(edges: _Edges, chosen: Indices) -> Iterator[tuple[Indices, Indices]]:
    """Yield a few of the ``chosen`` boxes at a time, with the boxes that a bridge could reach."""
    if len(edges) <= _AT_ONCE:
        yield chosen, np.arange(len(edges))
        return
    tiles = tiles_of(edges[chosen])
    chosen = chosen[np.lexsort((tiles[:, 2], tiles[:, 3] // 8, tiles[:, 1], tiles[:, 0]))]
    areas, by_edge = _area(edges), np.asfortranarray(edges)
    for start in range(0, len(chosen), _AT_ONCE):
        some = chosen[start : start + _AT_ONCE]
        around = np.append(edges[some, :2].min(axis=0), edges[some, 2:].max(axis=0))
        are_alike = (areas <= 5 * areas[some].max()) & (5 * areas >= areas[some].min())
        yield some, np.flatnonzero(are_alike & _touch(around, by_edge))


def _touch(some: _Edges, others: _Edges) -> NDArray[np.bool_]:
    across = (some[..., 0] <= others[..., 2]) & (others[..., 0] <= some[..., 2])
    return np.asarray(across & (some[..., 1] <= others[..., 3]) & (others[..., 1] <= some[..., 3]))


def _area(edges: _Edges) -> _Edges:
    return np.asarray((edges[..., 2] - edges[..., 0]) * (edges[..., 3] - edges[..., 1]))


def _common(some: _Edges, others: _Edges) -> _Edges:
    """Return the area of the intersection of boxes, whose arrays are broadcast."""
    width, height = (
        np.minimum(some[..., high], others[..., high])
        - np.maximum(some[..., low], others[..., low])
        for low, high in ((0, 2), (1, 3))
    )
    return np.asarray(np.maximum(width, 0) * np.maximum(height, 0))


def _overlap(some: _Edges, others: _Edges) -> _Edges:
    common = _common(some, others)
    union = _area(some) + _area(others) - common
    return np.asarray(np.divide(common, union, out=np.zeros_like(common), where=union > 0))
