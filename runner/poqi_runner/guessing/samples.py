"""Check that the key which a guess has chosen does not split samples.

A text can differ from model to model, such as by their preprocessing.  As a key, it would make
several samples of one, each with a part of the votes.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from poqi_runner.formats.coded import are_distinct, texts_of
from poqi_runner.guessing.layout import Objection
from poqi_runner.guessing.statistics import agreement_of_models, scores_of
from poqi_runner.kinds.assembly import Found
from poqi_runner.kinds.checks import SIGNIFICANT
from poqi_runner.reading.answers import ModelAnswers
from poqi_runner.reading.names import ColumnRole, role_by_name

_EXAMINED = 7
"""Number of models, those with the most rows, that are compared."""

_ROWS = 2000
"""Number of leading rows that are compared."""

_POSITION = "the order of the rows"


def split_samples(found: Found, samples: int) -> Objection | None:
    """Look for rows that are one sample by their order or by another field, but not by the key.

    ``samples`` is the number of samples that the key gives.
    """
    models = [model for model in found.models if model.samples and not model.fault]
    models = sorted(models, key=lambda model: -model.rows)[:_EXAMINED]
    key = found.schemas[0].sample
    if not key or len(models) < 2 or samples <= models[0].rows:
        return None
    # An id, or any key in a long table, is meant to differ: annotators get different tasks.
    is_meant = bool(found.schemas[0].model) or all(
        role_by_name(name) is ColumnRole.SAMPLE for name in key
    )
    unsure = None
    for rival, names in _rival_keys(found, models):
        pairs = _rows_apart(models, names)
        if not pairs:
            continue
        doubt = (
            f"{', '.join(key)} differs between the models in rows that may be the same sample by "
            f"{rival}, so there would be {samples:,} samples in place of {models[0].rows:,}"
        )
        # One pair of many can agree by chance, so the bar is higher than for one test.
        if max(_agreement(*pair) for pair in pairs) > 1.5 * SIGNIFICANT:
            return Objection(doubt)
        if not is_meant:
            unsure = unsure or Objection(
                f"{doubt}; if they are, give a schema without this key", False
            )
    return unsure


def _rival_keys(
    found: Found, models: Sequence[ModelAnswers]
) -> Iterator[tuple[str, list[list[str]]]]:
    """Yield other ways to name the samples, each with the names of each model's first rows."""
    for name in [name for name, use in found.used.items() if not use][:50]:
        columns = [cells for model in models if (cells := model.field(name))]
        if len(columns) == len(models) and all(are_distinct(cells.codes) for cells in columns):
            yield name, [texts_of(cells, _ROWS) for cells in columns]
    if len({model.rows for model in models}) == 1:
        yield _POSITION, [[*map(str, range(min(model.rows, _ROWS)))] for model in models]


class _RowsApart(NamedTuple):
    """Rows of two models that the rival key pairs, and the chosen key does not."""

    one: ModelAnswers
    other: ModelAnswers
    rows: list[tuple[int, int]]


def _rows_apart(models: Sequence[ModelAnswers], rival: Sequence[Sequence[str]]) -> list[_RowsApart]:
    """Compare the keys for all pairs of models; the result is empty if the rival is refuted."""
    chosen = [texts_of(model.samples, _ROWS) if model.samples else [] for model in models]
    found = []
    for one, other in combinations(range(len(models)), 2):
        by_chosen = {name: row for row, name in enumerate(chosen[other])}
        by_rival = {name: row for row, name in enumerate(rival[other])}
        rows = []
        for row, (name, rival_name) in enumerate(zip(chosen[one], rival[one], strict=True)):
            if name in by_chosen and by_chosen[name] != by_rival.get(rival_name):
                return []  # Rows with the same name are one sample, whatever the rival says.
            if name not in by_chosen and rival_name in by_rival:
                rows.append((row, by_rival[rival_name]))
        if rows:
            found.append(_RowsApart(models[one], models[other], rows))
    return found


def _agreement(one: ModelAnswers, other: ModelAnswers, rows: Sequence[tuple[int, int]]) -> float:
    """Return how well two models agree in pairs of rows, in standard deviations above chance."""
    if one.role != other.role:
        return 0.0
    first, second = scores_of([one, other])
    own, theirs = np.array(rows).T
    return agreement_of_models([first[own], second[theirs]])
