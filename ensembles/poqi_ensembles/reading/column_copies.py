"""Tell whether the models have copies of one column, such as the true labels, or each its own."""

from collections.abc import Sequence
from contextlib import suppress
from math import isclose

import numpy as np

from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.reading.align import align, column_beside
from poqi_ensembles.reading.answers import Complaints, ModelAnswers
from poqi_runner.errors import DataError

_TRUTHS = {"true": "1", "false": "0"}


def find_differing(models: Sequence[ModelAnswers], path: str) -> list[ModelAnswers]:
    """Return the models that have other cells in a column than most have for the same samples.

    Gaps, letter case and the rounding of numbers make no difference.  The result is empty if the
    models do not have the same samples.
    """
    try:
        complaints = Complaints(models)
        axis = align(complaints.usable(models), complaints)
    except DataError:
        return []
    if (beside := column_beside(complaints.usable(models), axis, path)) is None:
        return []
    usual, others = beside

    def differs(model: ModelAnswers) -> bool:
        own, at = model.field(path) or Coded.of([]), axis.positions[model.name]
        at = np.arange(len(own.codes)) if at is None else at
        pairs = {*zip(usual.codes[at[at >= 0]].tolist(), own.codes[at >= 0].tolist(), strict=True)}
        return not all(_are_alike(usual.values[one], own.values[other]) for one, other in pairs)

    return [*filter(differs, others)]


def spell_cell(cell: object) -> str:
    """Return a cell as text, with 1 and 0 for true and false."""
    text = text_of(cell)
    return _TRUTHS.get(text.casefold(), text)


def _are_alike(one: object, other: object) -> bool:
    first, second = texts = spell_cell(one).casefold(), spell_cell(other).casefold()
    if first == second or not all(texts):
        return True
    if "." in first or "." in second:
        # This is a little over half of the last digit of the shorter number.
        rounding = 0.6 * 10.0 ** -min(len(text.partition(".")[2]) for text in texts)
        with suppress(ValueError):
            return isclose(float(first), float(second), rel_tol=1e-5, abs_tol=rounding)
    return False
