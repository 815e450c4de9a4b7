"""Bounding boxes from object detectors, with their classes and scores.

Overlapping boxes of different models are grouped, and the models vote on the class of each group.
A model without a box in the group votes for "nothing".
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_common.file_kinds import AGREEING_MODELS
from poqi_common.terminal import fitted
from poqi_common.words import counted
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.agreement.export import Columns, Results
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import vote_on
from poqi_ensembles.findings.liars import mark_liar, note_own_figures
from poqi_ensembles.kinds.boxes.detections import BoxAnswers, read_boxes
from poqi_ensembles.kinds.boxes.files import boxes_in_files, boxes_in_rows
from poqi_ensembles.kinds.boxes.overlaps import Boxes, are_firm, boxes_in, grouped_boxes
from poqi_ensembles.kinds.boxes.result import AgreedBoxes, Detections
from poqi_ensembles.kinds.boxes.tables import BoxColumns, BoxTables, from_corners
from poqi_ensembles.kinds.boxes.truth import TrueBoxes
from poqi_ensembles.kinds.comparison import TruthComparison
from poqi_ensembles.kinds.match_key import check_kind_takes_match
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.pictures import GivenPictures
from poqi_ensembles.reading.names import words_of
from poqi_ensembles.report.charts import figure_table
from poqi_ensembles.report.page import Report, section
from poqi_runner.errors import DataError
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.medians import medians_of
from poqi_runner.voting.rules import Rules

_PRECISIONS = ("mAP", "AP50")
"""Headers of the figures that compare boxes with the true ones."""


@dataclass(frozen=True, eq=False, kw_only=True)
class LoadedBoxes(LoadedAnswers):
    """Boxes of all models.

    Attributes:
        box_columns: the columns and the format of the models' tables, if they gave any.
        true_boxes: the file with the true boxes; None if there is none.
        is_part: True if these are only the first pictures.
        named_pictures: all pictures that some model's table names, also those that are left out.
    """

    boxes: BoxAnswers
    box_columns: BoxColumns
    true_boxes: Path | None
    is_part: bool
    named_pictures: frozenset[Hashable]

    @property
    def has_truth(self) -> bool:
        """True if there is a file with the true boxes."""
        return self.true_boxes is not None


def read(given: GivenPictures) -> LoadedBoxes:
    """Read the boxes in files or in objects.

    Raises:
        DataError: half of the models are unusable.
    """
    check_kind_takes_match(given.request, "boxes")
    tables: BoxTables | None
    if given.paths:
        (tables, truth), are_named = (
            boxes_in_files(given.paths, given.request, given.progress),
            True,
        )
        matched = given.matched(tables.models, ())
    else:
        models, samples, are_named = given.by_model()
        tables, truth = boxes_in_rows(models, given.request), None
        matched = given.matched(tables.models if tables else models, samples)
    boxes = read_boxes(matched)
    warnings = (tables.warnings if tables else ()) + boxes.warnings
    no_votes = np.empty((len(matched.nodes), 0, 0), np.int64)
    return LoadedBoxes(
        NodeAnswers(no_votes, (*matched.nodes,) if are_named else (), (), (), warnings),
        given.sources(matched.nodes, "boxes"),
        kind="boxes",
        is_by_picture=True,
        boxes=boxes,
        box_columns=tables.columns if tables else BoxColumns(),
        true_boxes=truth,
        is_part=given.request.first is not None,
        named_pictures=frozenset().union(*tables.models.values()) if tables else frozenset(),
    )


def vote(reading: LoadedBoxes, rules: Rules) -> AgreedBoxes:
    """Let models agree on the objects in each picture."""
    by_picture = [*zip(*reading.boxes.models.values(), strict=True)]
    pictures = [*map(boxes_in, by_picture)]
    groups = [*map(grouped_boxes, pictures)]
    classes = sorted({label for boxes in pictures for label in boxes.labels}, key=str)
    numbers = {label: number for number, label in enumerate(classes, 1)}
    objects = [(picture, group) for picture, own in enumerate(groups) for group in own]
    without_box = np.where(
        [[own.is_whole for own in answers] for answers in by_picture], 0, ABSTAINS
    )
    votes = np.ascontiguousarray(without_box.repeat([*map(len, groups)], axis=0).T)
    for item, (picture, group) in enumerate(objects):
        for box in group:
            votes[pictures[picture].nodes[box], item] = numbers[pictures[picture].labels[box]]
    names = tuple((picture, item) for item, (picture, _) in enumerate(objects))
    decided = vote_on(
        NodeAnswers(votes, reading.answers.nodes, ("nothing", *classes), names), rules
    )
    # For each picture: the number of each agreed object -> the boxes that have its class.
    supporters: list[dict[int, list[int]]] = [{} for _ in pictures]
    for item in np.flatnonzero(decided.labels > 0).tolist():
        picture, group = objects[item]
        labels = pictures[picture].labels
        # Liars can make the nodes decide a class that no box of the group has.
        if own := [box for box in group if numbers[labels[box]] == decided.labels[item]]:
            supporters[picture][item] = own
    if decided.evidence is not None:
        # Any other object withstands no liar: a lone box can become part of any group.
        most_liars = np.zeros(len(objects), np.int64)
        for boxes, items in zip(pictures, supporters, strict=True):
            most_liars[[*items]] = are_firm(boxes, [objects[item][1] for item in items])
        most_liars = most_liars.clip(0, decided.evidence.most_liars)
        decided = replace(decided, evidence=decided.evidence._replace(most_liars=most_liars))
    scores = [
        np.concatenate([boxes.scores for boxes in own]) for own in reading.boxes.models.values()
    ]
    scored = sum(bool(np.isfinite(own).any()) for own in scores)
    with_scores = scored >= sum(bool(np.isnan(own).any()) for own in scores)
    agreed = _detections(pictures, supporters, decided, with_scores)
    return AgreedBoxes(tuple(agreed), decided, reading.boxes.samples)


def _detections(
    pictures: Sequence[Boxes],
    supporters: Sequence[Mapping[int, list[int]]],
    decided: Agreement,
    with_scores: bool,
) -> Iterator[Detections]:
    """Yield the agreed boxes of each picture as a dict, in the format of torchvision."""
    answers, support, holding = decided.answers, decided.support, decided.holds_if_one_lies
    voters = (decided.predictions != ABSTAINS).sum(axis=0)
    for boxes, objects in zip(pictures, supporters, strict=True):
        items = [*objects]
        edges = [medians_of(boxes.edges[own], 0).medians for own in objects.values()]
        agreed: Detections = {
            "boxes": np.reshape(edges, (-1, 4)),
            "labels": answers[items].tolist(),
            "support": support[items].tolist(),
            "holds_if_one_lies": holding[items].tolist(),
        }
        if with_scores:
            agreed["scores"] = np.array(
                [
                    _score(boxes.scores[own], voters[item] - len(own))
                    for item, own in objects.items()
                ]
            )
        yield agreed


def _score(scores: NDArray[np.float64], against: int) -> float:
    """Return the score of an agreed box: the highest score that at least half of the models reach.

    Args:
        scores: the score of each model that gave the box; NaN if a model gives no scores.
        against: the number of models that voted for something else, which count as score 0.
    """
    ascending = sorted([*scores[~np.isnan(scores)].tolist(), *[0.0] * against]) or [0.0]
    return ascending[len(ascending) // 2]


def compare(reading: LoadedBoxes, rules: Rules) -> TruthComparison[AgreedBoxes]:
    """Vote, count the boxes and, given the true ones, compute their average precision.

    Raises:
        DataError: the true boxes are invalid, or lack a picture or class of the agreed ones.
    """
    result = vote(reading, rules)
    with_ids = "id" in words_of(reading.box_columns.label).split()
    truth = None if reading.true_boxes is None else TrueBoxes(reading.true_boxes, with_ids=with_ids)
    rows, warnings = [["", "boxes", "images", *(_PRECISIONS if truth else [])]], []
    for name, pictures in (("agreed", result.detected), *reading.boxes.models.items()):
        counts = [len(boxes.labels) for boxes in pictures]
        row = [name, f"{sum(counts):,}", f"{np.count_nonzero(counts):,}"]
        if truth is not None:
            by_name = dict(zip(reading.boxes.samples, pictures, strict=True))
            if unknown := truth.unknown_name(by_name):
                if len(rows) == 1:
                    raise DataError(unknown)
                warnings.append(f"some boxes of {name} are not compared: {unknown}")
            row += [
                f"{100 * part:.1f}" for part in truth.precision(by_name, is_part=reading.is_part)
            ]
        rows.append(row)
    for model, row in enumerate(rows[2:]):
        row[0] = mark_liar(result.vote, model, row[0])
    paragraphs = [*result._list_paragraphs(), *note_own_figures(result.vote)]
    if truth is not None:
        match = truth.match_images(reading.boxes.samples)
        result = replace(result, vote=replace(result.vote, label_match=match))
        paragraphs.append(fitted(match.describe()))
    if truth and (count := truth.count_other_images(reading.named_pictures)):
        fate = "not used" if reading.is_part else "counted as missed"
        paragraphs.append(
            f"true boxes {fate}: those of {counted(count, 'image')} that no output has"
        )
    return TruthComparison(result, rows, warnings, paragraphs)


def write(comparison: TruthComparison[AgreedBoxes], reading: LoadedBoxes) -> Results:
    """Return the report, and a table in the format of the input, so that the same tools read it."""
    result = comparison.result

    def report() -> Report:
        page = result.report()
        if reading.true_boxes is None:
            return page
        rows = [
            (name, [float(cell) / 100 for cell in cells[-len(_PRECISIONS) :]])
            for name, *cells in comparison.rows[1:]
        ]
        chart = figure_table(["", *_PRECISIONS], rows, [_format_precision] * len(_PRECISIONS))
        return page.with_analysis(
            page.lies, section("Accuracy", "COCO's average precision in %.", chart)
        )

    return Results(table=lambda: _agreed_table(result, reading.box_columns), report=report)


def _format_precision(share: float, _: int) -> str:
    return f"{100 * share:.1f}"


def _agreed_table(result: AgreedBoxes, columns: BoxColumns) -> Columns:
    """Return a row for each agreed box, with the number of models that detected it."""
    detected = result.detected
    edges = from_corners(np.concatenate([boxes.edges for boxes in detected]), columns.form).round(4)
    pictures = zip(result.samples, detected, strict=True)
    agreed: dict[str, Sequence[object]] = {
        columns.picture: [name for name, boxes in pictures for _ in boxes.labels],
        columns.label: [label for boxes in detected for label in boxes.labels],
    }
    cells = [edges.tolist()] if len(columns.edges) == 1 else edges.T.tolist()
    agreed |= zip(columns.edges, cells, strict=True)
    if columns.score is not None and "scores" in result.answers[0]:
        agreed[columns.score] = [score for boxes in detected for score in boxes.scores.tolist()]
    agreed[AGREEING_MODELS] = [votes for boxes in result.answers for votes in boxes["support"]]
    return agreed
