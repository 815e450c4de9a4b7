"""Common representation of votes, scores, texts and masks: the input of a vote."""

from collections.abc import Hashable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray


class NodeAnswers(NamedTuple):
    """Answers of all models to the same samples, encoded as class numbers.

    Attributes:
        labels: each model's class number, or -1 if it abstains; int64, shape (models, samples).
            Masks have additional axes for the pixels.
        nodes: the names of the models; empty if the user gave none.
        classes: the class names, indexed by class number; empty if the classes are unnamed.
        samples: the names of the samples; empty if the user gave none.
        warnings: messages about answers that may have been misinterpreted.
        vectors: the class scores; shape (models, samples or pixels, classes).  None if the user
            gave no scores, or the caller did not ask for them.
        labels_of_sets: the label names of a multi-label task; otherwise empty.  In such a task,
            ``labels`` has an extra last axis with a 0 or 1 for each label.
    """

    labels: NDArray[np.int64]
    nodes: tuple[str, ...]
    classes: tuple[Hashable, ...]
    samples: tuple[Hashable, ...]
    warnings: tuple[str, ...] = ()
    vectors: NDArray[np.float64] | None = None
    labels_of_sets: tuple[Hashable, ...] = ()
