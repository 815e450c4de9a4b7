"""The labels of asked models as values, such as 7 or True; their files have them as texts."""

from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from contextlib import suppress
from typing import cast

import numpy as np

from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.models.cache.outputs import about_in, note_in
from poqi_ensembles.reading.answers import usual
from poqi_runner.arrays import AnyArray
from poqi_runner.provenance import Note

type Arrays = Mapping[str, AnyArray]

_TRUTH_VALUES = {"false": False, "true": True, "0": False, "1": True}


def fitted_classes(about: Note) -> list[Hashable]:
    """Return the ``classes_`` of an estimator from the note about it; none for other models."""
    labels = about.get("labels")
    return [*cast("list[Hashable]", labels.get("classes", ()))] if isinstance(labels, dict) else []


def in_type_of_answers(
    truth: Sequence[str], files: Collection[Arrays], classes: Sequence[str]
) -> list[Hashable]:
    """Convert true labels to the type in which most models answer, if all of them fit it.

    ``files`` has the arrays of each model, and ``classes`` the names that the user has given.
    """
    types = [_type_of(arrays, truth, classes) for arrays in files]
    parsers: dict[type, Callable[[str], Hashable]] = {
        bool: lambda text: _TRUTH_VALUES[text.casefold()],
        int: _whole_number,
        float: float,
    }
    with suppress(KeyError, ValueError):
        parse = parsers[usual(types or [str])]
        return [*map({text: parse(text) for text in {*truth}}.__getitem__, truth)]
    return [*truth]


def _whole_number(text: str) -> int:
    """Parse a class number, or a truth value, which equals 0 or 1."""
    if text.casefold() in ("false", "true"):
        return _TRUTH_VALUES[text.casefold()]
    return int(text_of(text))


def _type_of(arrays: Arrays, truth: Sequence[str], classes: Sequence[str]) -> type:
    """Return the type that the agreed answers have if all models are like this one."""
    about = about_in(note_in(arrays))
    if fitted := fitted_classes(about):
        is_renamed = bool(classes) and {*map(text_of, fitted)}.isdisjoint(classes)
        return str if is_renamed else type(fitted[0])
    if about.get("kind") == "numbers":
        return float
    if "scores" not in arrays:
        said = arrays.get("answers", np.array([""]))
        if said.dtype.kind not in "biuf":
            return str
        if classes and {*map(text_of, np.unique(said).tolist())}.isdisjoint(classes):
            return str
        return bool if said.dtype.kind == "b" else int
    if classes:
        return str
    if arrays["scores"].ndim == 1:
        return int if are_two_classes(truth, arrays["scores"]) else float
    names = arrays["classes"].tolist() if "classes" in arrays else []
    return int if names == [*map(str, range(len(names)))] else str


def are_two_classes(truth: Collection[str], scores: AnyArray) -> bool:
    """Return whether true labels are two classes, of which one number can score the second."""
    labels = {*map(text_of, truth)} - {""}
    if labels and labels <= {"0", "1"}:
        return True
    if len(labels) != 2:
        return False
    try:
        numbers = [*map(float, labels)]
    except ValueError:
        return True
    # The true values of a regression on two rows are two numbers as well.
    are_shares = not ((scores < 0) | (scores > 1)).any()
    return are_shares and all(number.is_integer() for number in numbers)
