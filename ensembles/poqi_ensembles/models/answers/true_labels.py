"""The true labels of asked models, in the terms of their answers."""

from collections.abc import Collection, Hashable, Mapping, Sequence
from pathlib import Path

import numpy as np

from poqi_ensembles.findings.answer_array import answers_of, in_type
from poqi_ensembles.guessing.tables import read_tables
from poqi_ensembles.models.answers.labels import Arrays, in_type_of_answers
from poqi_ensembles.models.answers.tables import described, files_of, with_own_labels
from poqi_ensembles.models.cache.outputs import about_in, note_in
from poqi_ensembles.models.data_sets.items import why_no_classes_of
from poqi_ensembles.models.data_sets.label_choice import (
    LabelChoice,
    describe_rivals,
    describe_unused,
)
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import are_unnamed
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.spelling import classes_of_labels
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError


def in_terms_of_answers(
    paths: Mapping[str, Path], held: Mapping[str, Arrays], inputs: InputSet, classes: Sequence[str]
) -> list[Hashable]:
    """Return for each input the answer that a vote or a certificate counts as right.

    A true label that is none of the models' classes only gets the type of their answers.
    """
    typed = in_type_of_answers(inputs.truth, held.values(), classes)
    if not held:  # A stored result may hold no answers.
        return typed
    request = ReadRequest(classes=(*classes,))
    files = files_of(paths, held, inputs, request)
    try:
        request, _ = described(files, request, held)
        reading = with_own_labels(read_tables(files, request), files)
    except DataError:
        return typed
    if reading.truth is None or reading.kind not in ("classes", "texts"):
        return typed
    answers, labels = reading.answers, reading.truth.values
    names = () if answers.keeps_numbers else answers.classes
    known = len(names) - len(reading.truth.never_predicted) if names else reading.classes
    rows = np.flatnonzero((labels >= 0) & (labels < known))
    values = in_type(answers_of(labels[rows], names), answers.answer_type)
    for row, value in zip(rows.tolist(), values.tolist(), strict=True):
        typed[row] = value
    return typed


def labels_of_data_set(
    inputs: InputSet, files: Collection[Arrays], classes: Sequence[str]
) -> tuple[Sequence[str], str]:
    """Return a data set's true labels as the models' ``files`` show them; or none, and a warning.

    Its numbers become its own names of classes if the models use these, perhaps in another order.
    """
    widths = [
        arrays["scores"].shape[1]
        for arrays in files
        if np.ndim(arrays.get("scores", 0)) == 2
        and about_in(note_in(arrays)).get("kind", "") in ("", "classes")
    ]
    choice = inputs.label_choice or LabelChoice()
    count = max(widths) if widths and min(widths) > 1 else 0
    if count and (reason := why_no_classes_of(inputs.truth, count)):
        return (), describe_unused(reason, next(iter(choice.parts), None))
    if choice.indices and not _are_indices(choice, count, files):
        if choice.varying:
            return choice.varying, ""
        return (), describe_rivals([*choice.parts[:1], *choice.indices])
    name_of = {str(number): name for number, name in enumerate(inputs.label_names or ())}
    if not name_of.keys() >= {*inputs.truth}:
        return inputs.truth, ""
    names = [name_of[label] for label in inputs.truth]
    named = [classes, *(arrays["classes"].tolist() for arrays in files if "classes" in arrays)]
    if any(classes_of_labels({*names}, own) for own in named if not are_unnamed(own)):
        return names, ""
    votes = [arrays["answers"] for arrays in files if "answers" in arrays]
    words = {word.casefold() for own in votes if own.dtype.kind == "U" for word in own.tolist()}
    are_said = not words.isdisjoint(map(str.casefold, name_of.values()))
    return names if are_said else inputs.truth, ""


def _are_indices(choice: LabelChoice, classes: int, files: Collection[Arrays]) -> bool:
    """Return whether parts that differ for each input outnumber what the models can answer.

    ``classes`` is the number of their scores; 0 if they have none.
    """
    if classes:
        return len(choice.truth) > classes
    answers = [len(np.unique(arrays["answers"])) for arrays in files if "answers" in arrays]
    return not choice.has_fractions and len(choice.truth) > max(answers, default=0)


def with_truth(arrays: Arrays, truth: Sequence[str]) -> dict[str, AnyArray]:
    """Return the arrays of a model with these true labels, or without any."""
    others = {name: array for name, array in arrays.items() if name != "truth"}
    return {**arrays, "truth": np.array(truth)} if truth else others
