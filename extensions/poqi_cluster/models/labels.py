"""Convert a model's answers to the labels on which nodes vote, and decide when it abstains.

A label is the number of a class, or a number in fixed point: with two decimals, 3.14 is encoded as
:data:`~poqi_core.messages.prediction.ZERO` + 314.  That preserves order, so the median label
encodes the median number.  The answers are read as :func:`poqi.agree` reads those of one model.
"""

import warnings
from collections.abc import Sequence
from decimal import Decimal
from math import isfinite
from numbers import Real
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted, listed
from poqi_core.messages.message_limits import LARGEST_LABEL, LARGEST_NUMBER
from poqi_core.messages.prediction import ABSTAINS, ZERO, Label
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.frames import without_tensors
from poqi_ensembles.kinds.classes.scores import ScoreKind, best_classes
from poqi_ensembles.reading.containers import answers_of

type Labels = tuple[Label, ...]

type Numbers = NDArray[np.float64]

DECIMALS = 6
"""Default number of decimals to which the answers of models are rounded."""
MOST_DECIMALS = 15


def number_of(label: Label, decimals: int) -> float:
    """Return the number for which a label stands."""
    return float((label - ZERO) / 10**decimals)


def number_text(label: Label, decimals: int) -> str:
    """Format the number for which a label stands, such as "3.14"."""
    return f"{Decimal(label - ZERO).scaleb(-decimals).normalize():f}"


def labels_from_numbers(answer: object, inputs: int, decimals: int) -> tuple[Labels, str]:
    """Convert a model's answer, one number for each input, to labels.

    ``answer`` has the shape (inputs,) or (inputs, 1).  Its numbers are rounded to ``decimals``
    decimals.  An input gets no label if its number is None, NaN, infinite or too large.

    Returns:
        ``(labels, problem)``: each input's label (-1 for none), and a text that says why some
        numbers got no label.  The text is empty if every entry either got a label or was None.

    Raises:
        ValueError: the answer is not one number for each input.
    """
    given = np.asarray(without_tensors(answer))
    if given.shape not in ((inputs,), (inputs, 1)):
        raise ValueError(
            f"the model gave an array of shape {given.shape} for {counted(inputs, 'input')}; this "
            "cluster needs one number for each input"
        )
    said = given.ravel().tolist()
    for one in said:
        if one is not None and (isinstance(one, bool) or not isinstance(one, Real)):
            raise ValueError(f"the model returned {one!r}, but this cluster needs numbers")
    numbers = np.array([np.nan if one is None else float(one) for one in said])
    steps = np.rint(numbers * 10.0**decimals)
    _warn_of_lost_digits(numbers, steps, decimals)
    # The comparisons are false for NaN.  A median of LARGEST_LABEL would end the epoch.
    has_label = (steps > LARGEST_LABEL - ZERO) & (steps <= ZERO)
    labels = np.where(has_label, steps, ABSTAINS - ZERO) + ZERO
    odd = [one for one, known in zip(said, has_label, strict=True) if one is not None and not known]
    return tuple(map(int, labels.tolist())), _reason_without_label(odd, decimals) if odd else ""


def _warn_of_lost_digits(numbers: Numbers, steps: Numbers, decimals: int) -> None:
    """Warn if all ``numbers`` are rounded to 0, although some of them are not 0."""
    lost = numbers[(steps == 0) & (numbers != 0)]
    if len(lost) and not np.nan_to_num(steps).any():
        warnings.warn(
            f"the model gives {lost[0]:g}, which is 0 with {counted(decimals, 'decimal')}; create "
            "the cluster with more --decimals",
            stacklevel=1,
        )


def _reason_without_label(without: Sequence[float], decimals: int) -> str:
    """Explain why the numbers ``without`` cannot be encoded as labels."""
    too_large = next((number for number in without if isfinite(number)), None)
    if too_large is None:
        return f"it gave NaN or infinity for {counted(len(without), 'input')}"
    limit = f"largest possible number is {number_of(LARGEST_NUMBER, decimals):g}"
    if too_large < 0:
        limit = f"smallest possible number is {number_text(LARGEST_LABEL + 1, decimals)}"
    return (
        f"it gave {too_large:g}, but with {counted(decimals, 'decimal')} the {limit}; create the "
        "cluster with fewer --decimals"
    )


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
    - with two ``classes``, the probability of the second;
    - names with scores, as a pipeline of ``transformers`` returns them;
    - None, to abstain.

    These answers also count as abstaining (label -1): an unknown name, a row that contains NaN or
    +inf, and a row of equal scores.

    Raises:
        ValueError: the model gave neither scores nor classes, the wrong number of answers, or
            unnamed scores for another number of classes.
    """
    if type(answer) is np.ndarray and answer.dtype.kind == "f" and answer.ndim == 2:
        # Fast path for ordinary scores: the general reader would slow each small decision by 5 %.
        if (
            len(answer) == inputs > 0
            and answer.shape[1] > 1
            and len(classes) in (0, answer.shape[1])
        ):
            best = answer.max(axis=1)
            if ((answer.min(axis=1) < best) & (best < np.inf)).all():
                return ModelAnswer(tuple(answer.argmax(axis=1).tolist()), "")
    model = answers_of("the model", answer)
    shape = model.array.shape
    if len(shape) != 1 + (model.role == "scores") or shape[0] != inputs or 0 in shape:
        raise ValueError(
            f"the model gave an array of shape {shape} for {counted(inputs, 'input')}; it must be "
            "(inputs, classes), or a label for each input"
        )
    if isinstance(model.values, Coded):
        said, codes = model.values
    else:
        codes = best_classes(model.values, ScoreKind("logits")).labels
        are_named = any(isinstance(one, str) or text_of(one) in classes for one in model.classes)
        if classes and shape[1] != len(classes) and not are_named:
            raise ValueError(
                f"the model gives {counted(shape[1], 'score')}, but the {len(classes)} classes are "
                f"{listed(classes)}, so its labels would mean other classes; use a model with "
                "these classes, or create the cluster with those of the model"
            )
        if not model.classes:
            return ModelAnswer(
                tuple(codes.tolist()), model.problem and f"the model {model.problem}"
            )
        said = (
            *(text_of(name) if text_of(name) in classes else name for name in model.classes),
            None,
        )
    # An unknown name only abstains.  An invalid number raises, as all numbers may be off.
    used = {code: said[code] for code in codes.tolist()}
    unknown = [
        one for one in used.values() if classes and isinstance(one, str) and one not in classes
    ]
    labels = {n: ABSTAINS if one in unknown else _label_of(one, classes) for n, one in used.items()}
    problem = (
        _unknown(unknown[0], classes) if unknown else model.problem and f"the model {model.problem}"
    )
    return ModelAnswer(tuple(map(labels.__getitem__, codes.tolist())), problem)


def _unknown(said: object, classes: Sequence[str]) -> str:
    known = f"the classes are {', '.join(classes)}" if classes else "cluster.toml names no classes"
    return f"the model answers {said!r}, but {known}"


def _label_of(said: object, classes: Sequence[str]) -> int:
    if said is None:
        return ABSTAINS
    if not classes and isinstance(said, str) and said.isdecimal():
        said = int(said)
    if isinstance(said, float) and len(classes) == 2 and 0 < said < 1:
        return ABSTAINS if said == 0.5 else round(said)
    if isinstance(said, float) and said.is_integer() and said < len(classes):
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
