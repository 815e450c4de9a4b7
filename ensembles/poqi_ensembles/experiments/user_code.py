"""Call a user's method or attack, and refuse what it must not do, with an error that names it."""

import random
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from pathlib import Path
from typing import cast

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.arrays import AnyArray, zeros
from poqi_runner.errors import DataError
from poqi_runner.voting.tally import Integers

_OWN = frozenset({"poqi_ensembles", "poqi_runner"})
"""The packages through which a user's code is called."""


class ExperimentError(DataError):
    """Error for a method, an attack or a choice of liars that cannot be used."""


@contextmanager
def naming(who: str) -> Iterator[None]:
    """Convert what a user's code raises to an error about ``who``, such as "the method mine"."""
    try:
        yield
    except MemoryError:
        raise
    except (Exception, SystemExit) as error:  # It is any code, and can raise anything.
        frames = traceback.extract_tb(error.__traceback__)
        outside = [frame for frame in frames if _OWN.isdisjoint(Path(frame.filename).parts)]
        own = [frame for frame in outside if frame.filename == outside[0].filename]
        place = f" ({Path(own[-1].filename).name}, line {own[-1].lineno})" if own else ""
        raise ExperimentError(f"{who} raised {type(error).__name__}: {error}{place}") from error


def copy_state[Function](function: Function) -> Function:
    """Return a copy of an object that can be called, so that no call changes what was given.

    A plain function stays itself, with its global variables and its closure.  So does an object
    that cannot be copied, such as one with a connection.
    """
    try:
        return deepcopy(function)
    except Exception:  # It is any object, and can raise anything.
        return function


def copy_attack[Function](function: Function) -> Function:
    """Do what :func:`copy_state` does, but let the copy share the generators of random numbers.

    A copied generator would draw the same numbers in every run.
    """
    generators: list[type] = [random.Random, np.random.Generator, np.random.RandomState]
    generators += [np.random.BitGenerator, np.random.SeedSequence]
    if (torch := sys.modules.get("torch")) is not None:
        generators.append(torch.Generator)
    memo: dict[int, list[object]] = {}
    try:
        copy = deepcopy(function, memo)
        parts = memo.get(id(memo), [])  # There, deepcopy lists all that it has copied.
        shared = {id(part): part for part in parts if isinstance(part, tuple(generators))}
        return deepcopy(function, shared) if shared else copy
    except Exception:  # It is any object, and can raise anything.
        return function


def call_on_copy[Cell: np.float64 | np.int64](
    who: str, function: Callable[[NDArray[Cell]], object], table: NDArray[Cell]
) -> object:
    """Return what ``function`` makes of a table of scores or votes.

    Raises:
        ExperimentError: it raises an exception, or changes the table.
    """
    are_votes = table.dtype.kind == "i"
    # A read-only array would not do: torch writes to it all the same, and others refuse it.
    copy = cast("NDArray[Cell]", zeros(table.shape, np.int64 if are_votes else np.float64))
    copy[:] = table
    with naming(who):
        result = function(copy)
    if not np.array_equal(copy, table):
        noun = "votes" if are_votes else "scores"
        raise ExperimentError(f"{who} changes its input; let it work on {noun}.copy()")
    return result


def checked_numbers(who: str, result: object, shape: tuple[int, ...], axes: str) -> AnyArray:
    """Return a copy of ``result`` as an array of ``shape``, whose ``axes`` errors name.

    Raises:
        ExperimentError: it has another shape, or something other than finite numbers.
    """
    wanted = f"it must return numbers of shape ({axes}), here {shape}"
    try:
        numbers = np.asarray(result).copy()
    except (ValueError, TypeError, RuntimeError) as error:
        raise ExperimentError(f"{who} returns what is not an array ({error}); {wanted}") from None
    if numbers.dtype.kind not in "biuf":
        what = type(result).__name__ if numbers.ndim == 0 else f"values of type {numbers.dtype}"
        raise ExperimentError(f"{who} returns {what}; {wanted}")
    if numbers.shape != shape:
        raise ExperimentError(f"{who} returns the shape {numbers.shape}; {wanted}")
    if np.ma.is_masked(result) or not np.isfinite(numbers).all():
        raise ExperimentError(f"{who} returns NaN, infinity or masked values; {wanted}")
    return numbers


def checked_labels(
    who: str, result: object, samples: int, classes: int, *, may_abstain: bool = False
) -> Integers:
    """Return ``result`` as a class number for each sample, or with ``may_abstain`` also -1.

    Raises:
        ExperimentError: it is something else.
    """
    labels = checked_numbers(who, result, (samples,), "samples,")
    is_wrong = (labels < (ABSTAINS if may_abstain else 0)) | (labels >= classes) | (labels % 1 != 0)
    if is_wrong.any():
        sample = int(is_wrong.argmax())
        raise ExperimentError(
            f"{who} returns the label {labels[sample]} for sample {sample}; a label is a whole "
            f"number from 0 to {classes - 1}{', or -1 for none' if may_abstain else ''}"
        )
    return labels.astype(np.int64)
