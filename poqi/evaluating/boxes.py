"""``poqi evaluate`` for bounding boxes: the vote, COCO's average precision, and the agreed table.

The agreed boxes have the columns and the format of the input, so that the same tools read them.
"""

import argparse
import io
import json
from collections.abc import Hashable, Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path

import numpy as np

from poqi.evaluating.inputs import paths_of, request_of
from poqi.evaluating.masks import rules_of
from poqi.evaluating.report import write_html
from poqi_common.errors import CommandError, Exit
from poqi_common.output import AGREEING_MODELS, print_answer
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.terminal import fitted, print_warnings, table
from poqi_runner.answers.boxes import Detected, read_boxes
from poqi_runner.answers.pictures import matched_pictures
from poqi_runner.errors import DataError, naming_errors
from poqi_runner.layouts.boxes import BoxColumns, from_corners
from poqi_runner.layouts.columns import words_of
from poqi_runner.loading.boxes import load_boxes
from poqi_runner.provenance import Json
from poqi_runner.report.charts import figure_table
from poqi_runner.report.page import Report, section
from poqi_runner.voting.boxes import AgreedBoxes, agree_on_boxes
from poqi_runner.voting.export import TABLES, Columns, Results, check_save_labels, save_labels


class TrueBoxes:
    """Ground-truth boxes from a COCO annotation file."""

    def __init__(self, path: Path, *, with_ids: bool) -> None:
        """Read the true boxes.

        Set ``with_ids`` if the models' outputs refer to classes by COCO id.  If it is False, the
        outputs can use either ids or class names.

        Raises:
            DataError: the file is not in COCO format, pycocotools is not installed, or a number is
                both the id of one class and the name of another.
        """
        try:
            from pycocotools.coco import COCO
        except ModuleNotFoundError:
            raise DataError(
                f"to compare boxes with {path}, install pycocotools: pip install pycocotools; or "
                "leave out --labels"
            ) from None
        self._path = path
        with naming_errors(path, "file of COCO annotations"), redirect_stdout(io.StringIO()):
            self._coco = COCO()
            self._coco.dataset = content = {"info": {}, **json.loads(path.read_bytes())}
            # pycocotools takes a match with the id 0 for no match.
            content["annotations"] = [
                {"area": box["bbox"][2] * box["bbox"][3], "iscrowd": 0, **box, "id": number}
                for number, box in enumerate(content["annotations"], 1)
            ]
            self._coco.createIndex()
            pictures, classes = content["images"], content["categories"]
            self._pictures = {str(one.get("file_name")): one["id"] for one in pictures}
            self._pictures |= {str(one["id"]): one["id"] for one in pictures}
            self._classes = {str(one["id"]): one["id"] for one in classes}
            names = {str(one["name"]): one["id"] for one in classes}
        if with_ids:
            return
        for name in names.keys() & self._classes.keys():
            if names[name] != self._classes[name]:
                raise DataError(
                    f"{path} has a class with the id {name}, and another one that is called "
                    f"{name}; let the models write ids, in a column category_id"
                )
        self._classes |= names

    def unknown_name(self, found: Mapping[Hashable, Detected]) -> str:
        """Return a sentence on a picture or class that the annotations lack, or else ""."""
        for picture, boxes in found.items():
            for label in boxes.labels:
                for kind, name, known in (
                    ("picture", picture, self._pictures),
                    ("class", label, self._classes),
                ):
                    if str(name) not in known:
                        return (
                            f"{self._path} has no {kind} {name}; it has {', '.join([*known][:5])}"
                        )
        return ""

    def precision(self, found: Mapping[Hashable, Detected], *, is_part: bool) -> list[float]:
        """Compute the average precision of boxes over all classes, from 0 to 1.

        Args:
            found: picture -> its boxes.  Those with an unknown name are left out, and those without
                a score count as sure.
            is_part: True to leave out the true boxes of other pictures, instead of missing them.

        Returns:
            ``[mAP, AP50]``: the mean for overlaps of 50 to 95 %, and the value for 50 %.
        """
        from pycocotools.cocoeval import COCOeval

        ids = {name: self._pictures[str(name)] for name in found if str(name) in self._pictures}
        rows: list[dict[str, Json]] = [
            {
                "image_id": known,
                "category_id": self._classes[str(label)],
                "bbox": box,
                "score": sure,
            }
            for name, known in ids.items()
            for box, label, sure in zip(
                from_corners(found[name].edges, "xywh").tolist(),
                found[name].labels,
                np.nan_to_num(found[name].scores, nan=1).tolist(),
                strict=True,
            )
            if str(label) in self._classes
        ]
        if not rows:
            return [0, 0]
        with redirect_stdout(io.StringIO()):
            run = COCOeval(self._coco, self._coco.loadRes(rows), "bbox")
            if is_part:
                run.params.imgIds = [*ids.values()]
            run.evaluate()
            run.accumulate()
            run.summarize()
        return [max(float(one), 0) for one in run.stats[:2]]  # It is -1 without true boxes.


def evaluate_boxes(arguments: argparse.Namespace) -> int:
    """Let models agree on the boxes in files, print a report, and return the exit status.

    Raises:
        CommandError: an option or a file is invalid.
    """
    path: Path | None = arguments.save_labels
    if arguments.json:
        raise CommandError("--json is not supported for boxes; write them with --save-labels")
    check_save_labels(path, TABLES)
    paths = paths_of(arguments)
    try:
        with StepProgress(None, "files read") as progress:
            files, true = load_boxes(paths, request_of(arguments), progress.of)
        with_ids = "id" in words_of(files.columns.label).split()
        truth = None if true is None else TrueBoxes(true, with_ids=with_ids)
        with TaskProgress("matching the boxes"):
            rules = rules_of(arguments, [*files.models])
            faults = rules.tolerated_faults(len(files.models))
            read = read_boxes(matched_pictures(files.models, faults, first=arguments.samples))
            result = agree_on_boxes(read, rules)
        warnings = [*files.warnings, *read.warnings]
        with TaskProgress("comparing the boxes"):
            rows = [("agreed", result.detected), *read.models.items()]
            found = [(name, dict(zip(read.samples, own, strict=True))) for name, own in rows]
            figures = _figures(found, truth, warnings, is_part=arguments.samples is not None)
    except DataError as error:
        raise CommandError(str(error)) from None
    except ValueError as error:
        raise CommandError(f"{paths[0]}: {error}") from None
    print_warnings("evaluate", warnings)
    print_answer(fitted(f"{result!r}\n\n{table(figures)}"), path)
    if path is not None:
        save_labels(path, Results(table=lambda: _agreed_table(result, files.columns)))
    write_html(arguments.html, lambda: _page(result, figures if truth else []), warnings)
    return Exit.OK


def _page(result: AgreedBoxes, figures: Sequence[Sequence[str]]) -> Report:
    """Return the report, with the average precision in ``figures`` unless they are empty."""
    report = result.report()
    if not figures:
        return report
    rows = [(name, [float(one) / 100 for one in rest[-2:]]) for name, *rest in figures[1:]]
    chart = figure_table(["", *figures[0][-2:]], rows, lambda share: f"{100 * share:.1f}")
    precision = section("Accuracy", "COCO's average precision in %.", chart)
    return report.with_analysis(report.lies, precision)


def _figures(
    found: Sequence[tuple[str, Mapping[Hashable, Detected]]],
    truth: TrueBoxes | None,
    warnings: list[str],
    *,
    is_part: bool,
) -> list[list[str]]:
    """Return a table of the number of boxes and, given ``truth``, their average precision.

    ``found`` lists the agreed boxes and then those of each model.  If a model names what the truth
    lacks, this is added to ``warnings``.

    Raises:
        DataError: the truth lacks a picture or class of the agreed boxes.
    """
    rows = [["", "boxes", "pictures", *(["mAP", "AP50"] if truth else [])]]
    for name, boxes in found:
        numbers = [len(one.labels) for one in boxes.values()]
        row = [name, f"{sum(numbers):,}", f"{np.count_nonzero(numbers):,}"]
        if truth is not None:
            if unknown := truth.unknown_name(boxes):
                if len(rows) == 1:
                    raise DataError(unknown)
                warnings.append(f"some boxes of {name} are not compared: {unknown}")
            row += [f"{100 * part:.1f}" for part in truth.precision(boxes, is_part=is_part)]
        rows.append(row)
    return rows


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
