"""Agreed answers as an array that works wherever a model's own predictions work."""

from collections.abc import Hashable, Sequence
from typing import TYPE_CHECKING, cast

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.coded import objects_of
from poqi_runner.voting.decisions import UNDECIDED

type AgreedAnswers = NDArray[np.int64 | np.bool_ | np.object_]
"""Whole numbers, booleans, or any other answers as Python objects."""


class AnswerArray(np.ndarray[tuple[int, ...], np.dtype[np.int64 | np.bool_]]):
    """Array with a dtype such as int64, whose elements come out as Python's own, such as ``int``.

    Programs that use ``answers`` rely on that: ``json`` refuses
    NumPy's scalars, ``sqlite3`` stores them as bytes, and ``answers[0] is True`` would be false.
    Arithmetic and comparisons give plain arrays.
    """

    if not TYPE_CHECKING:  # A type checker keeps NumPy's own signatures.

        def __getitem__(self, index):
            found = super().__getitem__(index)
            return found.item() if isinstance(found, np.generic) else found

        def __iter__(self):
            return iter(self.tolist()) if self.ndim == 1 else super().__iter__()

        def __setitem__(self, index, value):
            # NumPy would silently store None as False, "unsure" as True, and 0.5 as 0.
            if self.dtype.kind in "biu" and not _can_store(self.dtype, value):
                raise TypeError(
                    f"the answers are {self.dtype}, as all samples are decided; to store other "
                    "values among them, take result.answers.astype(object)"
                )
            super().__setitem__(index, value)

        def __array_wrap__(self, array, context=None, return_scalar=False):
            plain = np.asarray(array)
            # The result of any() stays NumPy's boolean, which ~ negates.
            return plain.item() if plain.ndim == 0 and plain.dtype != np.bool_ else plain[()]

        def __reduce_ex__(self, protocol):
            return np.asarray(self).__reduce_ex__(protocol)  # Loading it must not need PoQI.

        def __repr__(self):
            return repr(np.asarray(self))

        def astype(self, *arguments, **keywords):
            """Return the answers as a plain array of another type."""
            return np.asarray(self).astype(*arguments, **keywords)


def answers_of(labels: NDArray[np.int64], classes: Sequence[Hashable]) -> AgreedAnswers:
    """Return the class of each label, or None; ``classes`` is empty if they are numbers.

    Only the agreed classes decide the type, so an outvoted answer cannot change it.
    """
    is_open = labels == UNDECIDED
    if not classes:
        if not is_open.any():
            return labels.copy().view(AnswerArray)
        answers = labels.astype(np.object_)
        answers[is_open] = None
        return answers
    names = objects_of([*classes, None])  # The label -1 is the index of None.
    is_agreed = np.zeros(len(names), np.bool_)
    is_agreed[labels] = True
    for dtype, fits in (np.bool_, _is_boolean), (np.int64, _is_whole):
        if all(map(fits, names[is_agreed])):
            return np.where(is_agreed, names, 0).astype(dtype)[labels].view(AnswerArray)
    return np.asarray(names[labels], np.object_)


def in_type[Array: (AgreedAnswers, NDArray[np.float64])](answers: Array, dtype: str) -> Array:
    """Return the answers in an estimator's ``dtype``, unless that is empty or would change one.

    Texts stay objects, since an array of texts would silently cut a longer one that is stored.
    """
    if not dtype or np.dtype(dtype).kind == "U":
        return answers
    if answers.dtype == dtype or not _can_store(np.dtype(dtype), answers):
        return answers
    typed = np.asarray(answers).astype(dtype)
    return cast("Array", typed if typed.dtype.hasobject else typed.view(AnswerArray))


def _can_store(dtype: np.dtype[np.int64 | np.bool_], value: object) -> bool:
    given = np.asarray(value, np.object_)
    try:
        return bool((given.astype(dtype) == given).all())
    except TypeError, ValueError, OverflowError:
        return False


def _is_boolean(name: Hashable) -> bool:
    return isinstance(name, bool | np.bool_)


def _is_whole(name: Hashable) -> bool:
    # Subclasses of int, such as bool and IntEnum, say more than their number.
    return (type(name) is int or isinstance(name, np.integer)) and abs(int(name)) < 1 << 63
