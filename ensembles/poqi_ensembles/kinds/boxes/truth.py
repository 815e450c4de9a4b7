"""Compare boxes with the true ones, by COCO's average precision."""

import io
import json
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path

import numpy as np

from poqi_common.output import protect
from poqi_common.utf8 import decode_utf8
from poqi_ensembles.kinds.boxes.detections import Detected
from poqi_ensembles.kinds.boxes.tables import from_corners
from poqi_ensembles.reading.label_match import LabelMatch
from poqi_runner.errors import DataError, naming_errors
from poqi_runner.provenance import Json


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
        protect(path)
        with naming_errors(path, "file of COCO annotations"), redirect_stdout(io.StringIO()):
            self._coco = COCO()
            text = decode_utf8(path.read_bytes())
            self._coco.dataset = content = {"info": {}, **json.loads(text)}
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
                    ("image", picture, self._pictures),
                    ("class", label, self._classes),
                ):
                    if str(name) not in known:
                        return (
                            f"{self._path} has no {kind} {name}; it has {', '.join([*known][:5])}"
                        )
        return ""

    def match_images(self, pictures: Sequence[Hashable]) -> LabelMatch:
        """Return how the annotations meet ``pictures``."""
        met = sum(str(name) in self._pictures for name in pictures)
        return LabelMatch.of_images(self._path, met, len(pictures))

    def count_other_images(self, pictures: Iterable[Hashable]) -> int:
        """Count the images that have a true box, and are not among ``pictures``."""
        with_boxes = {box["image_id"] for box in self._coco.dataset["annotations"]}
        return len(with_boxes - {self._pictures.get(str(name)) for name in pictures})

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
