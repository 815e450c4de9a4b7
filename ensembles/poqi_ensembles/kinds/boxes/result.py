"""Class ``AgreedBoxes``, the result of :func:`poqi.agree` for bounding boxes."""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.fitted_tables import fitted_table
from poqi_common.output import KnowsInputs
from poqi_common.words import counted, inflected
from poqi_ensembles.agreement.export import Results, save
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.findings.strays import without_strays
from poqi_ensembles.kinds.boxes.detections import Detected
from poqi_ensembles.report.page import Report
from poqi_ensembles.report.vote import vote_report

_SHOWN = 10
"""Maximum number of boxes in the printed table."""

type Detections = dict[str, NDArray[np.float64] | list[Hashable] | list[int] | list[bool]]
"""Boxes in one image, in torchvision's format.

- ``boxes``: the left, top, right and bottom edges; shape (boxes, 4).
- ``labels``: the class of each box.
- ``scores`` (optional): the confidence of each box, from 0 to 1.
"""


@dataclass(frozen=True, eq=False, repr=False)
class AgreedBoxes(KnowsInputs):
    """Boxes on which models agree.  ``repr`` prints the first ten.

    Attributes:
        answers: one dict per image.  Each key below maps to a list or array with one entry per
            agreed box:

            - ``boxes``: the median of each edge; shape (boxes, 4).
            - ``labels``: the class.
            - ``support``: the number of models that detected the box with this class.
            - ``holds_if_one_lies``: true if, whatever one model answers, the others' boxes still
              give an agreed box of this class.  It is false if a box of another object is so near
              that a liar could regroup the two.  It assumes that one machine counts all boxes.
            - ``scores``, if most models give any: the highest score that at least half of the
              models reach.
        vote: the vote on the groups of overlapping boxes.  Each group is a sample named
            ``(image index, group number)``.  Its ``liars_withstood`` is at most 1.
        samples: the names of the images; empty if they have none.
    """

    answers: tuple[Detections, ...]
    vote: Agreement
    samples: tuple[Hashable, ...] = ()

    @property
    def detected(self) -> list[Detected]:
        """The agreed boxes of each image, as arrays; their scores are NaN if there are none."""
        return [
            Detected(
                np.asarray(picture["boxes"]),
                [*picture["labels"]],
                np.asarray(picture.get("scores", np.full(len(picture["labels"]), np.nan))),
            )
            for picture in self.answers
        ]

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write the report to an ``.html`` file; each group of overlapping boxes is an object.

        Raises:
            ValueError: the file has another extension.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        save(Path(path), Results(report=self.report), self._inputs, overwrite=overwrite)

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        objects: Counter[int] = Counter()
        names = []
        for picture, _ in cast("Sequence[tuple[int, int]]", self.vote.samples):
            objects[picture] += 1
            name = self.samples[picture] if self.samples else f"image {picture}"
            names.append(f"{name}, object {objects[picture]}")
        rest, note = without_strays(replace(self.vote, samples=tuple(names)), are_boxes=True)
        report = vote_report(rest, "object")
        return report._replace(notes=(*report.notes, *note))

    def _repr_html_(self) -> str:
        return self.report().fragment()

    def __repr__(self) -> str:
        return "\n\n".join(self._list_paragraphs())

    def _list_paragraphs(self) -> list[str]:
        """Return the sentences and the table, which ``poqi evaluate`` prints too."""
        rows = [["sample", "box", "agreed", "votes"]]
        for index, picture in enumerate(self.answers):
            for box, label, support in zip(
                picture["boxes"], picture["labels"], picture["support"], strict=True
            ):
                edges = " ".join(f"{edge:g}" for edge in np.asarray(box).tolist())
                votes = f"{support} of {len(self.vote.predictions)}"
                name = self.samples[index] if self.samples else index
                rows.append([str(name), edges, str(label), votes])
        boxes, pictures = len(rows) - 1, len(self.answers)
        summary = (
            f"{counted(len(self.vote.predictions), 'node')} "
            f"{inflected(len(self.vote.predictions), 'agrees', 'agree')} on "
            f"{counted(boxes, 'box')} in {counted(pictures, 'image')}."
        )
        summary += "".join(f" Warning: {caveat}." for caveat in self.vote.caveats)
        return [
            "\n".join([summary, *map(str, self.vote.suspects)]),
            fitted_table(rows[: _SHOWN + 1]),
        ]
