"""A trial on the first inputs, which may be too few to show the classes."""

from dataclasses import replace

import numpy as np

from poqi_ensembles.models.answers.true_labels import with_truth
from poqi_ensembles.models.asking.answering import Job
from poqi_ensembles.models.cache.outputs import note_in
from poqi_ensembles.models.result import AskedModels
from poqi_ensembles.reading.spelling import classes_of_labels
from poqi_runner.arrays import AnyArray


def classes_of_full_run(asked: AskedModels, job: Job) -> tuple[str, ...] | None:
    """Name the classes as a run on all inputs would, if neither the user nor a model has.

    The first ten images of a folder are usually all of one class.  From those alone, nobody can
    tell which true label a number means, or whether two models that differ share any class.

    Returns:
        The classes; none if the reader needs none; None if the true labels are numbers whose
        meaning only the answers to all inputs show.
    """
    files = [*asked.arrays.values()]
    abouts = [note_in(arrays).get("about") for arrays in files]
    kinds = {about.get("kind", "") for about in abouts if isinstance(about, dict)}
    is_named = asked.classes or any("classes" in arrays for arrays in files)
    if is_named or not job.has_classes or not kinds <= {"", "classes"}:
        return asked.classes
    labels = sorted({*(job.labels or [*asked.inputs.truth, *asked.inputs.later])} - {""})
    votes = [arrays["answers"] for arrays in files if "answers" in arrays]
    names = sorted({name for one in votes if one.dtype.kind == "U" for name in one.tolist()} - {""})
    numbers = np.concatenate([np.zeros(0), *(one for one in votes if one.dtype.kind != "U")])
    widths = {(*arrays["scores"].shape, 2)[1] for arrays in files if "scores" in arrays}
    if {label.casefold() for label in labels} & {"true", "false"}:
        return ()
    if any(label.lstrip("-").isdecimal() for label in labels):
        return () if _are_clear(labels, names, numbers) else None
    if names:
        return () if widths or not np.isnan(numbers).all() else _with_names_in(labels, names)
    # A full run gives the words to the scores in the order of the alphabet, if their number fits.
    return (*labels,) if widths == {len(labels)} and np.isnan(numbers).all() else ()


def without_truth(asked: AskedModels) -> AskedModels:
    """Return the answers without the true labels."""
    arrays = {name: with_truth(own, ()) for name, own in asked.arrays.items()}
    return replace(asked, arrays=arrays)


def _are_clear(labels: list[str], names: list[str], numbers: AnyArray) -> bool:
    """Return whether these votes show which classes true labels mean that are numbers."""
    if names:  # The labels count the names in the order of the alphabet.
        return len(names) >= len(labels) or classes_of_labels(names, labels) is not None
    # Labels from 1 fit votes from 0 only if the highest vote shows the number of classes.
    return "0" in labels or 0 not in numbers or len(labels) - 1 in numbers


def _with_names_in(labels: list[str], names: list[str]) -> tuple[str, ...]:
    """Return the true labels and all other answers as classes."""
    classes = {label.casefold(): label for label in labels}
    for name in names:
        if classes_of_labels([name], labels) is None:
            classes.setdefault(name.casefold(), name)
    return (*classes.values(),) if len(classes) > 1 else ()
