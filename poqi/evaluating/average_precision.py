"""Average precision of detected boxes: COCO's mAP and AP50."""

import io
from collections.abc import Mapping
from contextlib import redirect_stdout
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi.voting.boxes import Detections
from poqi_runner.data_errors import DataError, naming_errors
from poqi_runner.file_origin import Json


class Precision(NamedTuple):
    """Average precision of detected boxes over all classes, from 0 to 1.

    Attributes:
        mean: mAP, averaged over intersection-over-union (IoU) thresholds from 50 to 95 %.
        at_half: AP50, at an IoU threshold of 50 %.
    """

    mean: float
    at_half: float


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
            self._coco = COCO(str(path))
            pictures = self._coco.loadImgs(self._coco.getImgIds())
            self._pictures = {str(one.get("file_name")): one["id"] for one in pictures}
            self._pictures |= {str(one["id"]): one["id"] for one in pictures}
            classes = self._coco.loadCats(self._coco.getCatIds())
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

    def precision(self, found: Mapping[str, Detections]) -> Precision:
        """Compute the average precision of detected boxes.

        Args:
            found: picture name -> the detected boxes, with their scores.

        Raises:
            DataError: a model names a picture or class that the annotations lack.
        """
        from pycocotools.cocoeval import COCOeval

        rows = []
        for picture, boxes in found.items():
            corners = np.asarray(boxes["boxes"], dtype=np.float64)
            edges = np.hstack([corners[:, :2], corners[:, 2:] - corners[:, :2]]).tolist()
            for box, label, score in zip(edges, boxes["labels"], boxes["scores"], strict=True):
                rows.append(
                    {
                        "image_id": self._known(self._pictures, picture, "picture"),
                        "category_id": self._known(self._classes, str(label), "class"),
                        "bbox": box,
                        "score": float(str(score)),
                    }
                )
        if not rows:
            return Precision(0, 0)
        with redirect_stdout(io.StringIO()):
            run = COCOeval(self._coco, self._coco.loadRes(rows), "bbox")
            run.evaluate()
            run.accumulate()
            run.summarize()
        return Precision(*map(float, run.stats[:2]))

    def _known(self, known: Mapping[str, Json], name: str, kind: str) -> Json:
        """Return the COCO id of a picture or a class.

        ``known`` maps names to ids.  ``kind`` is "picture" or "class", for the error message.

        Raises:
            DataError: the annotations do not contain ``name``.
        """
        if name not in known:
            raise DataError(
                f"{self._path} has no {kind} {name}, which a model names; it has "
                f"{', '.join([*known][:5])}"
            )
        return known[name]
