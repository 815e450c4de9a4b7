"""Read the boxes that detectors return, each model by itself, and set invalid ones aside."""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted
from poqi_ensembles.formats.coded import occurrences, text_of
from poqi_ensembles.kinds.boxes.tables import as_corners
from poqi_ensembles.reading.answers import MatchedAnswers
from poqi_ensembles.reading.containers import as_cells
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_ensembles.reading.schema import FORMS
from poqi_runner.errors import DataError

MOST_BOXES = 20_000
"""Number of boxes in one picture above which a model's answer for this picture does not count."""

MOST_PILED = 100
"""Number of a model's boxes of about one size and place that count: those with the best scores."""

_FARTHEST = 1e100
"""Limit on coordinates, below which areas cannot overflow."""

_EXPECTED = "give {'boxes': [[left, top, right, bottom], ...], 'labels': [...]} for each image"


class Detected(NamedTuple):
    """Valid boxes of one model in one picture.

    Attributes:
        edges: the left, top, right and bottom edge of each box; shape (boxes, 4).
        labels: the class of each box.
        scores: the score of each box from 0 to 1; NaN if the model gives none.
        is_whole: False if the model's answer is missing or had invalid boxes.  The model then
            abstains on each object for which it has no box, instead of voting against it.
    """

    edges: NDArray[np.float64]
    labels: list[Hashable]
    scores: NDArray[np.float64]
    is_whole: bool = True


_NO_ANSWER = Detected(np.empty((0, 4)), [], np.empty(0), is_whole=False)


class BoxAnswers(NamedTuple):
    """Boxes of all models: the input of a vote.

    Attributes:
        models: model name -> its boxes in each picture.
        samples: the names of the pictures; empty if they have none.
        warnings: messages about answers that do not count, or that may have been misread.
    """

    models: dict[str, list[Detected]]
    samples: tuple[Hashable, ...]
    warnings: tuple[str, ...]


def read_boxes(matched: MatchedAnswers) -> BoxAnswers:
    """Read each model's answer for each picture; None means that it has no answer.

    An answer is a dict with ``boxes``, ``labels`` and perhaps ``scores``, as in torchvision, or a
    list of dicts with ``box``, ``label`` and ``score``, as from a pipeline of transformers.  A
    model with at least as many invalid boxes as valid ones is probably misread, and abstains
    altogether.

    Raises:
        DataError: at least half of the models are misread.
    """
    models: dict[str, list[Detected]] = {}
    warnings, misread = [], []
    for name, answers in matched.nodes.items():
        read = [*map(_detected, answers.tolist())]
        models[name] = [_without_piles(detected) for detected, _ in read]
        valid = sum(len(detected.labels) for detected, _ in read)
        if piled := valid - sum(len(detected.labels) for detected in models[name]):
            warnings.append(
                f"{name} has more than {MOST_PILED} boxes of one size in one place; {piled:,} with "
                "the lowest scores are left out"
            )
        faults = [(index, fault) for index, (_, own) in enumerate(read) for fault in own]
        if not faults:
            continue
        index, fault = faults[0]
        problem = f"{name} {fault} (image {matched.samples[index] if matched.samples else index})"
        if len(faults) >= valid:
            models[name] = [_NO_ANSWER] * len(read)
            misread.append(problem)
            warnings.append(f"{problem}; most of its answers are invalid, so none counts")
        else:
            warnings.append(f"{problem}; it abstains where it is invalid, {len(faults):,} in all")
    if 2 * len(misread) >= len(models):
        raise DataError(misread[0])
    models = _spelled_alike(models)
    remarks = [*_warnings_about_names(models)]
    topic = topic_for(len({name for name, _ in remarks}) * (len(models) > 2), len(models))
    strangers = (Doubt(f"{name} {remark}", topic=topic) for name, remark in remarks)
    return BoxAnswers(models, matched.samples, (*warnings, *strangers))


def _spelled_alike(models: Mapping[str, list[Detected]]) -> dict[str, list[Detected]]:
    """Make 1 and "1" one class, which is spelled as most models spell it."""
    users = Counter(
        label
        for own in models.values()
        for label in {c for detected in own for c in detected.labels}
    )
    ranked = sorted(users, key=lambda label: (users[label], not isinstance(label, str), str(label)))
    usual = {text_of(label): label for label in ranked}
    spelled = {label: usual[text_of(label)] for label in users}
    return {
        name: [
            detected._replace(labels=[*map(spelled.__getitem__, detected.labels)])
            for detected in own
        ]
        for name, own in models.items()
    }


def tiles_of(edges: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return for each box its width and height as powers of two, and its centre in such steps."""
    sizes = np.floor(np.log2((edges[:, 2:] - edges[:, :2]).clip(1 / _FARTHEST)))
    return np.hstack([sizes, np.floor((edges[:, 2:] + edges[:, :2]) / 2 / 2**sizes)])


def _without_piles(detected: Detected) -> Detected:
    """Keep the best boxes of each tile, as the pairs of two large piles would fill the memory."""
    if len(detected.labels) <= MOST_PILED:
        return detected
    best_first = np.argsort(-detected.scores, kind="stable")
    _, tiles = np.unique(tiles_of(detected.edges[best_first]), axis=0, return_inverse=True)
    kept = np.sort(best_first[occurrences(tiles.ravel()) < MOST_PILED])
    labels = [detected.labels[box] for box in kept]
    return detected._replace(
        edges=detected.edges[kept], labels=labels, scores=detected.scores[kept]
    )


def _detected(answer: object) -> tuple[Detected, list[str]]:
    """Return the valid boxes of one answer, and what is wrong with each of the others."""
    if answer is None:
        return _NO_ANSWER, []
    try:
        edges, labels, scores = _parts_of(answer)
    except ValueError as error:
        return _NO_ANSWER, [str(error)]
    wrong = {
        "has a box whose edges are not all numbers": ~(abs(edges) < _FARTHEST).all(axis=1),
        "has a box with its right or bottom edge before the left or top one; give left, top, "
        "right and bottom edge, not width and height": (edges[:, 2:] < edges[:, :2]).any(axis=1),
        "has a box without a class": np.array([label is None for label in labels], dtype=np.bool_),
    }
    if scores is None:
        scores = np.full(len(edges), np.nan)
    else:
        wrong["needs a score from 0 to 1 for each of its boxes"] = ~((scores >= 0) & (scores <= 1))
    reasons, marks = [*wrong], np.array([*wrong.values()])
    is_invalid = marks.any(axis=0)
    kept = np.flatnonzero(~is_invalid)
    detected = Detected(
        edges[kept], [labels[box] for box in kept], scores[kept], not is_invalid.any()
    )
    return detected, [reasons[first] for first in marks.argmax(axis=0)[is_invalid]]


def _parts_of(
    answer: object,
) -> tuple[NDArray[np.float64], list[Hashable], NDArray[np.float64] | None]:
    """Return the corners, classes and scores in one answer; the scores are None if it has none.

    Raises:
        ValueError: the answer has no boxes, or too many, or its parts differ in length.
    """
    if isinstance(answer, list | tuple) and all(isinstance(row, Mapping) for row in answer):
        answer = _from_pipeline(answer)
    if not isinstance(answer, Mapping) or not {"boxes", "labels"} <= {*answer}:
        raise ValueError(f"has an answer without boxes; {_EXPECTED}")
    # The BoundingBoxes of torchvision name their format.
    form = getattr(getattr(answer["boxes"], "format", None), "name", "xyxy").lower()
    if form not in FORMS:
        raise ValueError(f"has boxes in the format {form.upper()}; convert them to XYXY")
    try:
        edges = as_cells(answer["boxes"]).astype(np.float64)
        labels = [_class(label) for label in np.atleast_1d(as_cells(answer["labels"])).tolist()]
        stated = answer.get("scores")
        scores = None if stated is None else np.atleast_1d(as_cells(stated).astype(np.float64))
    except ValueError, TypeError, OverflowError:
        raise ValueError(f"has boxes or scores that are not numbers; {_EXPECTED}") from None
    if edges.size != 4 * len(labels) or (edges.size and edges.shape[-1] != 4):
        raise ValueError(
            f"has boxes of shape {edges.shape} for {counted(len(labels), 'label')}; {_EXPECTED}"
        )
    if scores is not None and scores.shape != (len(labels),):
        raise ValueError("needs a score from 0 to 1 for each of its boxes")
    if len(labels) > MOST_BOXES:
        raise ValueError(f"has {len(labels):,} boxes, and the limit is {MOST_BOXES:,}")
    return as_corners(edges.reshape(-1, 4), form), labels, scores


def _from_pipeline(objects: Sequence[Mapping[str, object]]) -> dict[str, object]:
    """Convert a list with a dict for each object to a dict of lists."""
    boxes = [row.get("box") for row in objects]
    edges = ("xmin", "ymin", "xmax", "ymax")
    scores = [row.get("score") for row in objects]
    return {
        "boxes": [
            [box.get(edge) if isinstance(box, Mapping) else None for edge in edges] for box in boxes
        ],
        "labels": [row.get("label") for row in objects],
        "scores": None if all(score is None for score in scores) else scores,
    }


def _class(label: object) -> Hashable:
    """Return a class as a text or a number, whole if it can be; None for anything else."""
    if isinstance(label, np.generic):
        label = label.item()
    if not isinstance(label, str | int | float) or not text_of(label):
        return None
    is_whole = isinstance(label, int) or (isinstance(label, float) and label.is_integer())
    return int(label) if is_whole else label


def _warnings_about_names(models: Mapping[str, Sequence[Detected]]) -> Iterator[tuple[str, str]]:
    """Yield each model that shares no picture, or no class, with the others, and a remark."""
    pictures = {
        name: {index for index, detected in enumerate(own) if detected.labels}
        for name, own in models.items()
    }
    classes = {
        name: {str(label) for detected in own for label in detected.labels}
        for name, own in models.items()
    }
    for name, own in classes.items():
        others = [other for other in models if other != name and classes[other]]
        if not own or not others:
            continue
        if len(pictures[name]) > 1 and all(
            pictures[name].isdisjoint(pictures[other]) for other in others
        ):
            yield name, "has no image in common with the other models; name them alike"
        if all(own.isdisjoint(classes[other]) for other in others):
            yield (
                name,
                (
                    f"has no class in common with the other models: it names {min(own)}, and "
                    f"they name {min(classes[others[0]])}"
                ),
            )
