"""Convert a model's scores or classes to labels, and decide when it abstains.

Nodes vote on labels, which are the numbers of classes.
"""

import warnings
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from poqi_cluster.models.numbers_as_labels import Labels as Labels
from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.prediction import ABSTAINS


class ModelAnswer(NamedTuple):
    """Labels that a model gave to several inputs.

    Attributes:
        labels: the label of each input; -1 if the model has no answer for it.
        problem: why some inputs unexpectedly got no label; "" if none did.
    """

    labels: Labels
    problem: str = ""


def read_answer(answer: object, inputs: int, classes: Sequence[str] = ()) -> ModelAnswer:
    """Convert a model's answer to one label per input.

    The answer for an input can be:

    - a row of scores, which gives its argmax;
    - the number of a class, or a name in ``classes``;
    - None, to abstain.

    These answers also count as abstaining (label -1): an unknown name, a row that contains NaN or
    +inf, and a row of equal scores.

    Raises:
        ValueError: the model gave neither scores nor classes, or the wrong number of answers.
    """
    given = np.asarray(answer)
    outputs = given[:, 0] if given.ndim == 2 and given.shape[1] == 1 else given
    if outputs.ndim not in (1, 2) or len(outputs) != inputs or not outputs.size:
        raise ValueError(
            f"the model gave an array of shape {given.shape} for {inputs} inputs; it must be "
            "(inputs, classes), or a label for each input"
        )
    if outputs.ndim == 1:
        said = outputs.tolist()
        # An unknown name only abstains.  An invalid number raises, as all numbers may be off.
        unknown = [one for one in said if classes and isinstance(one, str) and one not in classes]
        labels = tuple(ABSTAINS if one in unknown else _label_of(one, classes) for one in said)
        return ModelAnswer(labels, _unknown(unknown[0], classes) if unknown else "")
    if classes and outputs.shape[1] != len(classes):
        warnings.warn(
            f"the model gives {outputs.shape[1]} scores, but cluster.toml has {len(classes)} "
            "classes: its labels may mean other classes",
            stacklevel=1,
        )
    scores = outputs.astype(np.float64)
    # Minus infinity is the logarithm of 0, and so a valid score.
    is_sound = (scores < np.inf).all(axis=1) & (scores > -np.inf).any(axis=1)
    is_sound &= (scores != scores[:, :1]).any(axis=1)
    return ModelAnswer(tuple(np.where(is_sound, scores.argmax(axis=1), ABSTAINS).tolist()))


def _unknown(said: object, classes: Sequence[str]) -> str:
    known = f"the classes are {', '.join(classes)}" if classes else "cluster.toml names no classes"
    return f"the model answers {said!r}, but {known}"


def _label_of(said: object, classes: Sequence[str]) -> int:
    if said is None:
        return ABSTAINS
    if not classes and isinstance(said, str) and said.isdecimal():
        said = int(said)
    if isinstance(said, float):
        raise ValueError(
            "the model gave one number for each input, and it is unclear which class this score "
            "belongs to; return a column for each class, such as numpy.column_stack([1 - p, p]), "
            "or whole numbers as labels; if the numbers are the answers, create the cluster with "
            "--kind numbers"
        )
    if isinstance(said, int):
        name = str(int(said))
        if name in classes and classes.index(name) != said:
            raise ValueError(
                f"the model answers {name}, which is both the name of one class and the number of "
                "another; return names as strings, or scores"
            )
        if 0 <= said < (len(classes) or LARGEST_LABEL):
            return int(said)
    elif said in classes:
        return classes.index(str(said))
    raise ValueError(_unknown(said, classes))
