"""The names of subfolders as classes, for models that only number theirs."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from statistics import median

import numpy as np

from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.models.cache.outputs import about_in
from poqi_ensembles.models.model import are_unnamed
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting
from poqi_runner.provenance import Note

type Arrays = Mapping[str, AnyArray]


def classes_of_folders(
    files: Collection[Arrays], notes: Iterable[Note], later: Sequence[str]
) -> tuple[str, ...]:
    """Name the classes in the order of the subfolders' names, as ``ImageFolder`` numbers them.

    Args:
        files: the arrays of each model's outputs file.
        notes: the note in each.
        later: the true labels of the inputs that a trial has left out.

    Returns:
        The names; none if the true labels are not subfolders, or do not fit the models' classes.

    Raises:
        DataError: the names are numbers, which the models have not learned as class numbers.
    """
    if any(about_in(note).get("kind", "") not in ("", "classes") for note in notes):
        return ()
    if not all(map(_has_folders, files)) or any(map(_names_classes, files)):
        return ()
    labels = sorted({*later, *(label for arrays in files for label in arrays["truth"].tolist())})
    if len(labels) < 2 or "" in labels:
        return ()
    widths = [(*arrays["scores"].shape, 2)[1] for arrays in files if "scores" in arrays]
    if all(map(str.isdecimal, labels)):
        if 2 * sum(_fits_order(arrays, labels) for arrays in files) > len(files):
            # A vote of 2 would be taken for the class with that name.
            more = "" if len(widths) == len(files) else ", and let each model give scores or names"
            raise DataError(
                "the subfolders are read as class numbers, but the models fit clearly better in "
                "the order of torchvision's ImageFolder, which sorts their names as texts; for "
                f"that order, give {setting('classes', labels)}{more}"
            )
        # Numbers from 0 need no names.  Beside numbers as votes, such names would be ambiguous.
        labels.sort(key=int)
        is_from_one = [*map(int, labels)] == [*range(1, len(labels) + 1)]
        if not is_from_one or len(widths) < len(files):
            return ()
    if widths:
        return (*labels,) if 2 * widths.count(len(labels)) > len(widths) else ()
    return (*labels,) if _beat_chance(files, labels) else ()


def _has_folders(arrays: Arrays) -> bool:
    if "truth" not in arrays:
        return False
    pairs = zip(arrays["truth"].tolist(), arrays["samples"].tolist(), strict=True)
    return all(f"/{label}/" in f"/{sample}" for label, sample in pairs)


def _names_classes(arrays: Arrays) -> bool:
    """Return whether a model has its own names for its scores."""
    return "classes" in arrays and not are_unnamed(arrays["classes"].tolist())


def _are_right(arrays: Arrays, number_of: Mapping[str, int]) -> AnyArray:
    """Return for each input whether a model has chosen the number of its true label."""
    if "scores" in arrays:
        scores = arrays["scores"]
        best = scores.argmax(axis=1) if scores.ndim == 2 else (scores > 0.5).astype(int)
        votes = best.astype(str).tolist()
    else:
        votes = [str(one).removeprefix("LABEL_").removesuffix(".0") for one in arrays["answers"]]
    return np.asarray(np.array(votes) == [str(number_of[one]) for one in arrays["truth"]])


def _fits_order(arrays: Arrays, labels: list[str]) -> bool:
    """Return whether the places of ``labels`` fit a model clearly better than their numbers."""
    by_place = _are_right(arrays, {label: place for place, label in enumerate(labels)})
    is_from_one = sorted(map(int, labels)) == [*range(1, len(labels) + 1)]
    for first in {0, int(is_from_one)}:
        by_number = _are_right(arrays, {label: int(label) - first for label in labels})
        # McNemar's test
        if by_place.sum() - by_number.sum() <= SIGNIFICANT * (by_place != by_number).sum() ** 0.5:
            return False
    return True


def _beat_chance(files: Collection[Arrays], labels: list[str]) -> bool:
    """Return whether class numbers, which do not show how many classes there are, mean these."""
    number_of = {label: number for number, label in enumerate(labels)}
    shares = [_are_right(arrays, number_of).mean() for arrays in files]
    samples = max(len(arrays["truth"]) for arrays in files)
    return bool(median(shares) >= min(1 / len(labels) + samples**-0.5, 1))
