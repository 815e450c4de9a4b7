"""Numbers among the true labels that may mean "no label", such as torch's -100, or 255."""

import re
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from pathlib import Path

from poqi_common.arguments import spell_either
from poqi_common.words import first_of, inflected
from poqi_ensembles.reading.doubts import about_labels
from poqi_runner.errors import DataError, setting

_NUMBER = re.compile(r"-?\d{1,20}(\.\d+)?")

_LEAST_GAP, _TIMES_WIDER = 5, 3
"""A label is far beyond the classes after a gap of this size, and so many times their widest."""

_SHOWN = 3


class MarkedLabelsError(DataError):
    """Error for true labels that would fit if some of them counted as missing."""


def find_marks(labels: Collection[str], classes: Iterable[str]) -> list[str]:
    """Return the true ``labels`` that are none of the ``classes``, and negative or far beyond.

    Classes that are words stand for their places, from 0.
    """
    known = [*classes]
    given = {float(name) for name in known if _NUMBER.fullmatch(name)}
    true = {label: float(label) for label in labels if _NUMBER.fullmatch(label)}
    given = given or {*map(float, range(len(known)))}
    new = {label: value for label, value in true.items() if value not in given}
    highest = max(given, default=0)
    lower = sorted(given | {value for value in new.values() if 0 <= value < highest})
    gap = max(_LEAST_GAP, _TIMES_WIDER * max((b - a for a, b in pairwise(lower)), default=0))
    # Rare classes that no model gives follow the others closely.
    higher = pairwise([highest, *sorted(value for value in new.values() if value > highest)])
    far = next((value for before, value in higher if value - before >= gap), float("inf"))
    return sorted((label for label in new if not 0 <= new[label] < far), key=new.__getitem__)


def advise_on_marks(marks: Sequence[str]) -> str:
    """Return the end of a message, with the setting by which some labels count as missing."""
    shown = marks[:_SHOWN]
    more = "".join(f" missing={mark}" for mark in shown[1:])
    # Unlike poqi.agree, the functions that measure models take the key only in a schema.
    values = f"[{', '.join(shown)}]" if more else shown[0]
    option = spell_either(
        command=setting("missing", shown[0]) + more, call=f"schema=dict(missing={values})"
    )
    means = inflected(len(marks), "means", "mean")
    return (
        f"if {first_of(marks, _SHOWN)} {means} that a sample has no label, add {option}, and "
        f"otherwise name all classes with {setting('classes')}"
    )


def doubts_about_marks(path: Path, marks: Sequence[str]) -> list[str]:
    """Return a doubt if there are ``marks``, which count as classes."""
    if not marks:
        return []
    return [
        about_labels(
            f"{path} has the {inflected(len(marks), 'label', 'labels')} {first_of(marks, _SHOWN)}, "
            f"which no model gives, so all models count as wrong there; {advise_on_marks(marks)}"
        )
    ]


def doubts_about_unused_labels(errors: Iterable[DataError]) -> list[str]:
    """Return a doubt for guessed true labels that are passed over only for their marks."""
    return [
        about_labels(f"no true labels are used: {one}")
        for one in errors
        if type(one) is MarkedLabelsError
    ]
