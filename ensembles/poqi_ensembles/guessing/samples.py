"""Look for another key of the samples, by which the models agree where the guessed one fails.

A text can differ from model to model, and then makes several samples of one.  A counter of clicks
pairs the answers to different samples, so that the models agree only by chance.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.coded import Coded, texts_of
from poqi_ensembles.guessing.layout import paths_of
from poqi_ensembles.guessing.statistics import agreement_of_models, argmax_of, scores_of
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.names import ColumnRole, names_samples, role_by_name

_EXAMINED = 7
"""Number of models, those with the most rows, that are compared."""

ROWS = 20_000
"""Number of leading rows that are compared."""

POSITION = "the order of the rows"
"""What a message calls the key of samples that have none."""

SURE = 1.5 * SIGNIFICANT
"""Agreement that shows a key; it is higher than for one test, as many pairs are tried."""


def other_keys(found: Found, samples: int) -> Iterator[Doubt]:
    """Doubt the key of the samples, which gives ``samples`` of them."""
    models = [model for model in found.models if not model.fault]
    models = sorted(models, key=lambda model: -model.rows)[:_EXAMINED]
    key = found.schemas[0].sample
    if len(models) < 2 or (len(found.files.models) == 1 and not found.schemas[0].model):
        return
    may_split = bool(key) and samples > models[0].rows
    # An id, or any key in a long table, is meant to differ: annotators get different tasks.
    is_meant = found.schemas[0].model or all(role_by_name(one) is ColumnRole.SAMPLE for one in key)
    chosen = ", ".join(key) or POSITION
    # A column such as a rank can have the same values for all models, but in other samples.
    is_unsure = len(key) == 1 and not found.schemas[0].model and not names_samples(key[0])
    for name, cells in _keys(found, models, with_position=may_split or is_unsure):
        moved = {
            (one, other): _moved(models[one], models[other], cells[one], cells[other])
            for one, other in combinations(range(len(models)), 2)
        }
        paths = () if name == POSITION else paths_of(name)
        schemas = tuple(part._replace(sample=paths) for part in found.schemas)
        rivals = [Rival(f"if {name} names the samples", schemas)]
        if any(pair.contradicts for pair in moved.values()):
            is_better = any(
                most(pair.is_better for ends, pair in moved.items() if one in ends)
                for one in range(len(models))
            )
            if (
                is_better
                and (paths or is_unsure)
                and not any(map(is_sorted_by, models, cells, strict=False))
            ):
                doubt = f"the models agree far better if {name} names the samples, and not {chosen}"
                yield Doubt(doubt, rivals)
        elif may_split and any(pair.rows for pair in moved.values()):
            doubt = (
                f"{chosen} differs between the models in rows that may be the same sample by "
                f"{name}, so there would be {counted(samples, 'sample')} in place of "
                f"{models[0].rows:,}"
            )
            if any(pair.is_better for pair in moved.values()):
                yield Doubt(doubt, rivals)
            elif not is_meant:
                yield Doubt(doubt, [Rival("as guessed", found.schemas), *rivals])


def _keys(
    found: Found, models: Sequence[ModelAnswers], *, with_position: bool
) -> Iterator[tuple[str, list[list[str]]]]:
    """Yield other ways to name the samples, each with the names of each model's first rows."""
    for name in [name for name, use in found.used.items() if not use][:50]:
        heads = [cells.take(slice(ROWS)) for model in models if (cells := model.field(name))]
        if len(heads) == len(models) and all(10 * len(h.used) > 9 * len(h.codes) for h in heads):
            yield name, [*map(texts_of, heads)]
    if with_position and len({model.rows for model in models}) == 1:
        yield POSITION, [[*map(str, range(min(model.rows, ROWS)))] for model in models]


class _Moved(NamedTuple):
    """What another key changes between two models.

    Attributes:
        rows: the number of rows that it pairs otherwise than the guess does.
        contradicts: True if it parts rows that the guess pairs.
        is_better: True if these rows agree by it, and far less by the guess.
    """

    rows: int
    contradicts: bool
    is_better: bool


def _moved(one: ModelAnswers, other: ModelAnswers, ours: list[str], theirs: list[str]) -> _Moved:
    by_guess, by_rival = _partners(_names(one), _names(other)), _partners(ours, theirs)
    rows = [row for row, partner in by_rival.items() if by_guess.get(row) != partner]
    contradicts = any(by_rival.get(row) != partner for row, partner in by_guess.items())
    if not rows or one.role != other.role:
        return _Moved(len(rows), contradicts, False)
    new, old = (
        agreement_in_pairs(one, other, {row: partners[row] for row in rows if row in partners})
        for partners in (by_rival, by_guess)
    )
    return _Moved(len(rows), contradicts, new > max(SURE, 3 * old))


def _names(model: ModelAnswers) -> list[str]:
    counted = map(str, range(min(model.rows, ROWS)))
    return texts_of(model.samples, ROWS) if model.samples else [*counted]


def _partners(ours: Sequence[str], theirs: Sequence[str]) -> dict[int, int]:
    """Return row of one model -> the row of the other that has the same name."""
    rows = {name: row for row, name in enumerate(theirs)}
    return {row: rows[name] for row, name in enumerate(ours) if name in rows}


def agreement_in_pairs(one: ModelAnswers, other: ModelAnswers, partners: dict[int, int]) -> float:
    """Return how well two models agree in pairs of rows, in standard deviations above chance."""
    if not partners:
        return 0.0
    rows = np.array([*partners.items()])[:2000].T
    pair = [
        ModelAnswers("", values=m.values.take(at) if isinstance(m.values, Coded) else m.array[at])
        for m, at in zip((one, other), rows, strict=True)
    ]
    return agreement_of_models(scores_of(pair))


def is_sorted_by(model: ModelAnswers, cells: Sequence[str]) -> bool:
    """Return whether a field ranks a model's answers, by which any two models would agree."""
    order = sorted(range(len(cells)), key=lambda row: (len(cells[row]), cells[row]))
    answers = model.array[order].reshape(len(order), -1)
    if model.role == "number":
        return bool(len({*np.sign(np.diff(answers[:, 0])).tolist()} & {-1, 1}) < 2)
    labels = answers[:, 0] if isinstance(model.values, Coded) else argmax_of(answers)
    runs = 1 + int(np.count_nonzero(np.diff(labels)))
    return 1 < runs <= len(labels) / 2 and runs == len(np.unique(labels))
