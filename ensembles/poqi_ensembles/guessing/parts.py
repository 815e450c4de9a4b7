"""Decide what each file is: a model, a part of one, or something else such as their mean."""

import re
from collections import Counter
from collections.abc import Mapping, Sequence

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.cells import as_text, to_numbers
from poqi_ensembles.formats.coded import texts_of
from poqi_ensembles.formats.table import Table, some_rows, thinned
from poqi_ensembles.guessing.keys import key_columns, possible_samples
from poqi_ensembles.guessing.statistics import agreement_of_models, constant_sum, scores_of
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.own_results import IS_RESULT, has_agreed_labels
from poqi_ensembles.reading.spelling import are_consecutive

_PART = re.compile(
    r"[-_. ]*(part|shard|chunk|fold|batch|rank|split)?[-_. ]*\d+([-_]of[-_]\d+)?", re.I
)
"""Pattern for the shard marker in a file name, such as ``_part2`` or ``-1-of-4``."""


def reason_to_leave_out(table: Table, files: GivenFiles) -> str:
    """Return why a table should not be read as a model's outputs, or "" if there is no reason."""
    if has_agreed_labels(table):
        return IS_RESULT
    if not files.in_folder or not table.columns:
        return ""
    first, *others = table.columns
    if len(others) > 1 and first.shape == (len(others),):
        if as_text(first.cells) == [one.name for one in others]:
            return "its rows are named like its columns"  # A confusion matrix.
    if len(files.models) > 2 and table.rows > 4:  # As in a sample_submission.csv of Kaggle.
        columns = [to_numbers(thinned(one.cells)) for one in table.scalars.values()]
        steady = [one[0] for one in columns if one is not None and np.ptp(one) == 0]
        counted = [one for one in columns if one is not None and np.ptp(one) > 0]
        if len(steady) > 1 and len({*steady}) == 1 and len(counted) < 2:
            return "all its rows are the same"
    return ""


def unlike_the_others(models: Mapping[str, ModelAnswers]) -> dict[str, str]:
    """Find the files in a folder that only look like a model's scores; return name -> reason.

    A file is left out if its scores are the mean of the scores in all other files.  A file is also
    left out if both its classes and its number of rows differ from those of most files.
    """
    scores = {
        name: one for name, one in models.items() if one.role == "scores" and one.array.ndim == 2
    }
    counts = Counter((*one.array.shape, one.classes) for one in scores.values())
    samples, width, classes = max(
        counts, key=lambda one: (counts[one], one[:2]), default=(0, 0, ())
    )
    found = {}
    for name, one in scores.items():
        is_other = one.classes and {*one.classes}.isdisjoint(classes or one.classes)
        if one.rows != samples and (one.array.shape[1] != width or is_other):
            found[name] = f"it has {counted(one.rows, 'row')}, and other files have {samples}"
    kept = {name: one.array for name, one in scores.items() if name not in found}
    if len(kept) > 3 and len({one.shape for one in kept.values()}) == 1:
        rows = np.stack([*map(some_rows, kept.values())])
        with np.errstate(all="ignore"):
            means = (rows.sum(axis=0) - rows) / (len(kept) - 1)
            # If all models agree, each looks like their mean.
            differ = np.ptp(rows, axis=0).max() > 0.01
        for name, own, mean in zip(kept, rows, means, strict=True):
            if differ and np.isfinite(own).all() and np.allclose(own, mean, rtol=0, atol=1e-5):
                found[name] = "it has the mean of the other models"
    return found


def answer_same_samples(models: Sequence[ModelAnswers]) -> bool:
    """Return whether answers agree row by row more often than by chance, as those of models do."""
    return agreement_of_models(scores_of(models)) > SIGNIFICANT


def are_classes(models: Sequence[ModelAnswers]) -> bool:
    """Return whether each file has the probabilities of one class: they sum to 1 in each row."""
    shapes = {(one.role, *one.array.shape) for one in models}
    if len(models) < 2 or shapes != {("scores", models[0].rows, 1)}:
        return False
    return constant_sum(np.hstack([some_rows(one.array) for one in models])) == 1


def sample_names(model: ModelAnswers, table: Table) -> list[str]:
    """Return the likely names of a model's samples; none if it only has row numbers."""
    columns = possible_samples(model, key_columns(table, {})).values()
    texts = map(texts_of, [model.samples] if model.samples else columns)
    return next((one for one in texts if "." not in one[0][:2] and not are_consecutive(one)), [])


def shards(models: Mapping[str, tuple[ModelAnswers, Table]]) -> dict[str, str]:
    """Find files with parts of one model's answers; return the model of each by its name."""
    series: dict[str, list[str]] = {}
    for name in models:
        series.setdefault(_PART.sub("", name), []).append(name)
    found: dict[str, str] = {}
    for whole, names in series.items():
        parts = [models[name][0] for name in names]
        if len(parts) < 2 or len({(one.role, one.classes) for one in parts}) > 1:
            continue
        samples = [sample_names(*models[name]) for name in names]
        every = [sample for own in samples for sample in own]
        is_marked = any(mark and (mark[1] or mark[2]) for mark in map(_PART.search, names))
        are_apart = len({*every}) == len(every) if all(samples) else is_marked
        if are_apart and not answer_same_samples(parts):
            found |= dict.fromkeys(names, whole)
    return found
