"""A trial on the first inputs, which may be too few to show the classes."""

from dataclasses import replace

import numpy as np

from poqi_runner.models.answering import Job
from poqi_runner.models.cache import note_in
from poqi_runner.models.result import AskedModels
from poqi_runner.reading.spelling import classes_of_labels


def with_classes_of_full_run(asked: AskedModels, job: Job) -> AskedModels:
    """Name the classes as a run on all inputs would, if neither the user nor a model has.

    The first ten images of a folder are usually all of one class.  From those alone, nobody can
    tell which true label a number means, or whether two models that differ share any class.
    """
    files = [*asked.arrays.values()]
    abouts = [note_in(arrays).get("about") for arrays in files]
    kinds = {about.get("kind", "") for about in abouts if isinstance(about, dict)}
    is_named = asked.classes or any("classes" in arrays for arrays in files)
    if is_named or not job.has_classes or not kinds <= {"", "classes"}:
        return asked
    given = job.labels or [*asked.inputs.truth, *asked.inputs.later]
    labels = sorted({*given} - {""})
    answers = [arrays.get("answers", np.zeros(0)) for arrays in files]
    if all(one.dtype.kind == "U" for one in answers):
        return replace(
            asked,
            classes=_with_names_in(labels, sorted({*np.concatenate(answers).tolist()} - {""})),
        )
    if any(one.dtype.kind == "U" for one in answers) or not _are_words(labels):
        return asked
    # A full run takes words for the classes in the order of the alphabet, if their number fits.
    widths = {(*arrays["scores"].shape, 2)[1] for arrays in files if "scores" in arrays}
    fit = widths <= {len(labels)} and not any((one >= len(labels)).any() for one in answers)
    return replace(asked, classes=(*labels,)) if fit else asked


def _with_names_in(labels: list[str], answers: list[str]) -> tuple[str, ...]:
    """Return the true labels and all other answers as classes; none if the labels are numbers."""
    if labels and not _are_words(labels):
        return ()
    classes = {label.casefold(): label for label in labels}
    for answer in answers:
        if classes_of_labels([answer], labels) is None:
            classes.setdefault(answer.casefold(), answer)
    return (*classes.values(),) if len(classes) > 1 else ()


def _are_words(labels: list[str]) -> bool:
    are_truth_values = {label.casefold() for label in labels} <= {"true", "false"}
    return not are_truth_values and not any(label.lstrip("-").isdecimal() for label in labels)
