"""Class ``AgreedMasks``, the result of :func:`poqi.agree` for images that differ in size."""

from collections.abc import Hashable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_common.output import KnowsInputs
from poqi_ensembles.agreement.export import Results, arrays_of, save
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.findings.answer_array import AgreedAnswers
from poqi_ensembles.kinds.masks.pixels import Shape, split_pixels
from poqi_ensembles.report.masks import MaskPictures
from poqi_ensembles.report.page import Report
from poqi_ensembles.report.vote import vote_report
from poqi_runner.arrays import AnyArray


@dataclass(frozen=True, eq=False, repr=False)
class AgreedMasks(KnowsInputs):
    """Masks on which models agree, for images that differ in size.

    Attributes:
        vote: the vote on all pixels, one image after the other.
        samples: the names of the images; empty if they have none.
        shapes: the shape of each image.
    """

    vote: Agreement
    samples: tuple[Hashable, ...]
    shapes: tuple[Shape, ...]

    @property
    def labels(self) -> tuple[NDArray[np.int64], ...]:
        """For each image, the number of each pixel's agreed class, or -1."""
        return (*split_pixels(self.vote.labels, self.shapes),)

    @property
    def answers(self) -> tuple[AgreedAnswers, ...]:
        """For each image, each pixel's agreed class, by name if classes have names, or None."""
        return (*split_pixels(self.vote.answers, self.shapes),)

    @property
    def support(self) -> tuple[NDArray[np.int64], ...]:
        """For each image, the number of models that gave each pixel its agreed class."""
        return (*split_pixels(self.vote.support, self.shapes),)

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write an ``.npz`` file with arrays such as ``NAME/labels`` and ``NAME/support``.

        A file that ends in ``.html`` gets the report.

        Raises:
            ValueError: the file has an unsupported extension.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        save(
            Path(path),
            Results(arrays=self.arrays, report=self.report),
            self._inputs,
            overwrite=overwrite,
        )

    def arrays(self) -> dict[str, AnyArray]:
        """Return the arrays that :meth:`save` writes, by name."""
        names = self.samples or range(len(self.shapes))
        return {
            f"{name}/{meaning}": part
            for meaning, pixels in arrays_of(self.vote).items()
            for name, part in zip(names, split_pixels(pixels, self.shapes), strict=True)
        }

    def __repr__(self) -> str:
        return repr(self.vote)

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        return vote_report(self.vote, pictures=MaskPictures(self.samples, self.shapes))

    def _repr_html_(self) -> str:
        return self.report().fragment()
