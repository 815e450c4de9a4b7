"""Vote on bounding boxes from object detectors, with their classes and scores.

Overlapping boxes of different models are grouped, and the models vote on the class of each group.
A model without a box in the group votes for "nothing".
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, TypeAlias, cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.output import AGREEING_MODELS
from poqi_common.terminal import table
from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.errors import DataError
from poqi_runner.kinds.box_tables import BoxColumns, from_corners
from poqi_runner.kinds.boxes import Detected
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.kinds.overlaps import Boxes, are_firm, boxes_in, grouped_boxes
from poqi_runner.kinds.true_boxes import TrueBoxes
from poqi_runner.kinds.votes import NodeAnswers
from poqi_runner.reading.names import words_of
from poqi_runner.report.charts import figure_table
from poqi_runner.report.page import Report, section
from poqi_runner.report.vote import vote_report
from poqi_runner.voting.comparison import Comparison
from poqi_runner.voting.export import Columns, Results, save
from poqi_runner.voting.numbers import medians_of
from poqi_runner.voting.result import Agreement
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.strays import without_strays
from poqi_runner.voting.vote import vote

_PRECISIONS = ("mAP", "AP50")
"""Headers of the figures that compare boxes with the true ones."""

_SHOWN = 10
"""Maximum number of boxes in the printed table."""

Detections: TypeAlias = dict[str, NDArray[np.float64] | list[Hashable] | list[int] | list[bool]]
"""Boxes in one picture, in torchvision's format.

- ``boxes``: the left, top, right and bottom edges; shape (boxes, 4).
- ``labels``: the class of each box.
- ``scores`` (optional): the confidence of each box, from 0 to 1.
"""


@dataclass(frozen=True, eq=False, repr=False)
class AgreedBoxes:
    """Boxes on which models agree.  ``repr`` prints the first ten.

    Attributes:
        answers: one dict per picture.  Each key below maps to a list or array with one entry per
            agreed box:

            - ``boxes``: the median of each edge; shape (boxes, 4).
            - ``labels``: the class.
            - ``support``: the number of models that detected the box with this class.
            - ``holds_if_one_lies``: true if, whatever one model answers, the others' boxes still
              give an agreed box of this class.  It is false if a box of another object is so near
              that a liar could regroup the two.
            - ``scores``, if most models give any: the highest score that at least half of the
              models reach.
        vote: the vote on the groups of overlapping boxes.  Each group is a sample named
            ``(picture index, group number)``.  Its ``liars_withstood`` is at most 1.
        samples: the names of the pictures; empty if they have none.
    """

    answers: tuple[Detections, ...]
    vote: Agreement
    samples: tuple[Hashable, ...] = ()

    @property
    def detected(self) -> list[Detected]:
        """The agreed boxes of each picture, as arrays; their scores are NaN if there are none."""
        return [
            Detected(
                np.asarray(found["boxes"]),
                [*found["labels"]],
                np.asarray(found.get("scores", np.full(len(found["labels"]), np.nan))),
            )
            for found in self.answers
        ]

    def save(self, path: str | Path) -> None:
        """Write the report to an ``.html`` file; each group of overlapping boxes is an object.

        Raises:
            ValueError: the file has another ending.
            OSError: the file cannot be written.
        """
        save(Path(path), Results(report=self.report))

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        objects: Counter[int] = Counter()
        names = []
        for picture, _ in cast("Sequence[tuple[int, int]]", self.vote.samples):
            objects[picture] += 1
            name = self.samples[picture] if self.samples else f"picture {picture}"
            names.append(f"{name}, object {objects[picture]}")
        counted, note = without_strays(replace(self.vote, samples=tuple(names)), are_boxes=True)
        report = vote_report(counted, "object")
        return report._replace(notes=(*report.notes, *note))

    def _repr_html_(self) -> str:
        return self.report().fragment()

    def __repr__(self) -> str:
        rows = [["sample", "box", "agreed", "votes"]]
        for index, found in enumerate(self.answers):
            for box, label, support in zip(
                found["boxes"], found["labels"], found["support"], strict=True
            ):
                edges = " ".join(f"{edge:g}" for edge in np.asarray(box).tolist())
                votes = f"{support} of {len(self.vote.predictions)}"
                name = self.samples[index] if self.samples else index
                rows.append([str(name), edges, str(label), votes])
        boxes, pictures = len(rows) - 1, len(self.answers)
        summary = (
            f"{len(self.vote.predictions)} nodes agree on {boxes:,} box{'es' * (boxes != 1)} in "
            f"{pictures:,} picture{'s' * (pictures != 1)}."
        )
        return "\n".join([summary, *map(str, self.vote.suspects), "", table(rows[: _SHOWN + 1])])


def agree_on(reading: LoadedAnswers, rules: Rules) -> AgreedBoxes:
    """Let models agree on the objects in each picture."""
    read = reading.boxes
    assert read is not None
    pictures = [*zip(*read.models.values(), strict=True)]
    boxes_by_picture = [*map(boxes_in, pictures)]
    groups = [
        (index, one) for index, boxes in enumerate(boxes_by_picture) for one in grouped_boxes(boxes)
    ]
    classes = sorted({label for boxes in boxes_by_picture for label in boxes.labels}, key=str)
    numbers = {label: number for number, label in enumerate(classes, 1)}
    without_box = np.array([[0 if one.is_whole else ABSTAINS for one in own] for own in pictures])
    votes = without_box.T[:, [index for index, _ in groups]].astype(np.int64, order="C")
    for item, (index, group) in enumerate(groups):
        boxes = boxes_by_picture[index]
        for box in group:
            votes[boxes.nodes[box], item] = numbers[boxes.labels[box]]
    answers = NodeAnswers(
        votes,
        reading.answers.nodes,
        ("nothing", *classes),
        tuple((index, number) for number, (index, _) in enumerate(groups)),
    )
    decided = _with_firm_groups(vote(answers, rules), boxes_by_picture, groups)
    found: list[list[_AgreedBox]] = [[] for _ in pictures]
    for item in np.flatnonzero(decided.labels > 0).tolist():
        index, group = groups[item]
        boxes = boxes_by_picture[index]
        own = [box for box in group if numbers[boxes.labels[box]] == decided.labels[item]]
        if own:  # Liars can make the nodes decide a class that no box of the group has.
            edges = medians_of(boxes.edges[own], 0).medians
            against = int(np.count_nonzero(votes[:, item] != ABSTAINS)) - len(own)
            found[index].append(_AgreedBox(item, edges, _score(boxes.scores[own], against)))
    bare = sum(any(np.isnan(one.scores).any() for one in own) for own in read.models.values())
    scored = sum(any(np.isfinite(one.scores).any() for one in own) for own in read.models.values())
    return AgreedBoxes(tuple(_detections(found, decided, scored >= bare)), decided, read.samples)


def _with_firm_groups(
    decided: Agreement, pictures: Sequence[Boxes], groups: Sequence[tuple[int, list[int]]]
) -> Agreement:
    """Let only those objects withstand a liar whose boxes it cannot group in another way."""
    if decided.evidence is None:
        return decided
    holding: dict[int, list[int]] = {}
    for item in np.flatnonzero(decided.holds_if_one_lies & (decided.labels > 0)).tolist():
        holding.setdefault(groups[item][0], []).append(item)
    # A lone box that "nothing" outvotes can become part of any group.
    most_liars = np.zeros(len(groups), np.int64)
    for picture, items in holding.items():
        most_liars[items] = are_firm(pictures[picture], [groups[item][1] for item in items])
    return replace(decided, evidence=decided.evidence._replace(most_liars=most_liars))


class _AgreedBox(NamedTuple):
    """One box on which the models agree.

    Attributes:
        item: the index of the box's group in the vote.
        edges: the left, top, right and bottom edge.
        score: the agreed score; NaN if the models give none.
    """

    item: int
    edges: NDArray[np.float64]
    score: float


def _score(scores: NDArray[np.float64], against: int) -> float:
    """Return the score of an agreed box: the highest score that at least half of the models reach.

    Args:
        scores: the score of each model that gave the box; NaN if a model gives no scores.
        against: the number of models that voted for something else, which count as score 0.
    """
    ascending = sorted([*scores[~np.isnan(scores)].tolist(), *[0.0] * against]) or [0.0]
    return ascending[len(ascending) // 2]


def _detections(
    found: Sequence[Sequence[_AgreedBox]], decided: Agreement, with_scores: bool
) -> Iterator[Detections]:
    """Yield the agreed boxes of each picture as a dict, in the format of torchvision."""
    answers, support, holding = decided.answers, decided.support, decided.holds_if_one_lies
    for picture in found:
        items = [one.item for one in picture]
        boxes: Detections = {
            "boxes": np.array([one.edges for one in picture]).reshape(-1, 4),
            "labels": answers[items].tolist(),
            "support": support[items].tolist(),
            "holds_if_one_lies": holding[items].tolist(),
        }
        if with_scores:
            boxes["scores"] = np.array([one.score for one in picture])
        yield boxes


def compare(result: AgreedBoxes, reading: LoadedAnswers) -> Comparison:
    """Count the boxes and, given the true ones, compute their average precision.

    Raises:
        DataError: the true boxes are invalid, or lack a picture or class of the agreed ones.
    """
    read = reading.boxes
    assert read is not None
    with_ids = "id" in words_of(read.columns.label).split()
    truth = None if read.truth is None else TrueBoxes(read.truth, with_ids=with_ids)
    rows, warnings = [["", "boxes", "pictures", *(_PRECISIONS if truth else [])]], []
    for name, pictures in (("agreed", result.detected), *read.models.items()):
        counts = [len(boxes.labels) for boxes in pictures]
        row = [name, f"{sum(counts):,}", f"{np.count_nonzero(counts):,}"]
        if truth is not None:
            by_name = dict(zip(read.samples, pictures, strict=True))
            if unknown := truth.unknown_name(by_name):
                if len(rows) == 1:
                    raise DataError(unknown)
                warnings.append(f"some boxes of {name} are not compared: {unknown}")
            row += [f"{100 * part:.1f}" for part in truth.precision(by_name, is_part=read.is_part)]
        rows.append(row)
    return Comparison(rows, warnings)


def write(result: AgreedBoxes, reading: LoadedAnswers, comparison: Comparison) -> Results:
    """Return the report, and a table in the format of the input, so that the same tools read it."""
    read = reading.boxes
    assert read is not None

    def report() -> Report:
        page = result.report()
        if read.truth is None:
            return page
        rows = [
            (name, [float(cell) / 100 for cell in cells[-len(_PRECISIONS) :]])
            for name, *cells in comparison.rows[1:]
        ]
        chart = figure_table(["", *_PRECISIONS], rows, lambda share: f"{100 * share:.1f}")
        return page.with_analysis(
            page.lies, section("Accuracy", "COCO's average precision in %.", chart)
        )

    return Results(table=lambda: _agreed_table(result, read.columns), report=report)


def _agreed_table(result: AgreedBoxes, columns: BoxColumns) -> Columns:
    """Return a row for each agreed box, with the number of models that detected it."""
    found = result.detected
    edges = from_corners(np.concatenate([one.edges for one in found]), columns.form).round(4)
    pictures = zip(result.samples, found, strict=True)
    agreed: dict[str, Sequence[object]] = {
        columns.picture: [name for name, one in pictures for _ in one.labels],
        columns.label: [label for one in found for label in one.labels],
    }
    cells = [edges.tolist()] if len(columns.edges) == 1 else edges.T.tolist()
    agreed |= zip(columns.edges, cells, strict=True)
    if columns.score is not None and "scores" in result.answers[0]:
        agreed[columns.score] = [score for one in found for score in one.scores.tolist()]
    agreed[AGREEING_MODELS] = [votes for one in result.answers for votes in one["support"]]
    return agreed
