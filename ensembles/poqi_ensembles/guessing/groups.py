"""Group score columns by model, such as ``vgg_cat`` and ``vgg_dog``.

Both values and names show which columns belong together.  For example, a model's probabilities sum
to 1 in each row.  Tables with the same columns are judged together, so that all are read in the
same way.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.cells import are_integers, decimals
from poqi_ensembles.formats.table import Rows
from poqi_ensembles.guessing.statistics import (
    FEWEST_ROWS_OF_COUNTS,
    agreement_of_models,
    agreements,
    are_counts,
    common_variance,
    constant_sum,
)
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.reading.names import MEASURES, words_of
from poqi_ensembles.reading.spelling import without_common_parts, words

type Names = tuple[str, ...]

ALL_USED = "no column of numbers is left over"
"""Entry of ``Grouping.facts`` for a grouping that uses every numeric column."""

_MANY_ROWS = 12
"""Number of rows from which a pattern, such as a column that is the others' maximum, is not chance.

For a mean, a sum or a standard deviation, each row counts once per decimal place.
"""

_MOST_ADDITIONS = 10**8
"""Maximum number of additions in the search for adjacent columns with a constant row sum."""

_MOST_COLUMNS = 2000
"""Maximum number of columns that :func:`with_common_sums` divides into groups."""


class Grouping(NamedTuple):
    """Candidate assignment of the numeric columns to models.

    Attributes:
        groups: the columns of each model.
        facts: observations that support this grouping, such as
            ``no column of numbers is left over``.
        hints: the number of clues in the column names that support this grouping.
    """

    groups: tuple[Names, ...]
    facts: frozenset[str] = frozenset()
    hints: int = 0


def groupings(
    names: Names, fractional: Names, rows: Rows, labels: int, is_alone: bool
) -> Iterator[Grouping]:
    """Yield the plausible ways to group the columns of a table by model.

    Args:
        names: the numeric columns.
        fractional: the columns among ``names`` that contain non-integers.
        rows: a subset of the rows of all tables; shape (rows, columns).
        labels: the number of distinct true labels; 0 if unknown.
        is_alone: True if there is only one table, and it has no column of model names.  Each
            numeric column can then be a separate model.
    """
    groups = with_common_sums(names, rows)
    if fractional:  # Next to fractional columns, all-integer groups are not outputs.
        groups = [group for group in groups if {*group} & {*fractional}]
    elif is_alone:
        adding_up = groups
        groups = [group for group in groups if _are_classes(group, adding_up, names, rows)]
        if adding_up == [names] and not groups:
            return
    if groups:
        is_all = sum(map(len, groups)) == len(names)
        yield Grouping(tuple(groups), frozenset({ALL_USED} if is_all else ()))
        return
    # Vote counts lack a constant sum if some votes are missing.
    if not fractional and rows.max() > 1 and np.count_nonzero(np.ptp(rows, axis=0)) > 1:
        yield Grouping((names,))
    if len(fractional) < 2:
        return
    rows = rows[:, [names.index(name) for name in fractional]]
    opposites = _facts_if_opposite(rows)
    if models := _models_by_names(fractional, rows):
        yield Grouping(tuple(models), opposites)
    elif len(fractional) < 50:
        agreed = _agreement_of_columns(rows)
        is_share = 0 <= rows.min() <= rows.max() <= 1
        least = (-SIGNIFICANT if is_alone else -1) if is_share else 1
        if agreed > least and (is_share or (is_alone and common_variance(rows) > 0.1)):
            found = {"there are two true labels": labels == 2}
            found["the columns agree"] = bool(is_share) and agreed > SIGNIFICANT and len(rows) > 7
            facts = frozenset(fact for fact, holds in found.items() if holds)
            kept = _without_summaries(fractional, rows)
            facts |= {
                f"{name} is computed from the models" for name in fractional if name not in kept
            }
            yield Grouping(tuple((name,) for name in kept), facts)
    yield Grouping((fractional,), opposites)
    if models:
        return  # Every column is already a class of some model, so none can be an outlier.
    odd = _odd_columns(fractional, rows)
    if 0 < odd.sum() < len(fractional) - 1:
        others = [name for name, is_odd in zip(fractional, odd, strict=True) if is_odd]
        kept_names = tuple(name for name in fractional if name not in others)
        hints = all(MEASURES.search(words_of(name)) for name in others)
        facts = _facts_if_computed(fractional, rows, odd) | _facts_if_opposite(rows[:, ~odd])
        yield Grouping((kept_names,), facts, hints)


def _are_classes(group: Names, groups: Sequence[Names], names: Names, rows: Rows) -> bool:
    """Return whether whole numbers that add up are a model's scores, and not votes."""
    own = rows[:, _are_in(names, group)]
    totals = {*own.sum(axis=1).tolist()}
    if len(group) == len(names):
        return totals == {1} or are_counts(own)
    return (len(groups) > 1 and len(totals) == 1) or (len(group) > 2 and are_counts(own))


def _without_summaries(names: tuple[str, ...], rows: Rows) -> tuple[str, ...]:
    """Drop columns that summarize the columns before them, such as a mean."""
    kept: list[int] = []
    for index in range(len(names)):
        # Ignore rows in which all models agree: there, any model looks like their mean.
        differing = rows[np.ptp(rows[:, kept], axis=1) > 0.01] if len(kept) > 1 else rows[:0]
        if not _is_summary(differing[:, index], differing[:, kept]):
            kept.append(index)
    return tuple(names[index] for index in kept)


def _is_summary(column: Rows, others: Rows) -> bool:
    """Return whether a column is computed from others, such as their sum, mean or maximum."""
    written = decimals(column[:, np.newaxis])
    if len(column) * written < _MANY_ROWS:
        return False
    known = [
        others.mean(axis=1),
        others.sum(axis=1),
        others.std(axis=1),
        others.std(axis=1, ddof=1),
    ]
    if len(column) >= _MANY_ROWS:
        known += [others.min(axis=1), others.max(axis=1), np.median(others, axis=1)]
    # The others can have been rounded as well, after the summary was computed.
    rounding = 0.6 * (10.0**-written + 10.0 ** -max(decimals(others), written))
    return any(np.allclose(column, summary, rtol=0, atol=rounding) for summary in known)


def _agreement_of_columns(rows: Rows) -> float:
    """Return how strongly the columns are correlated, in standard deviations above chance."""
    return agreement_of_models(np.split(rows, rows.shape[1], axis=1))


def _facts_if_opposite(rows: Rows) -> frozenset[str]:
    """Test whether columns are anticorrelated like classes: if one is high, the others are low.

    Returns:
        Entries for ``Grouping.facts``: ``one column is high where the others are low`` if the
        columns are anticorrelated, and no entry if they are not.
    """
    # The classes of one model compete with each other, whereas separate models agree.
    against = agreements(np.split(rows, rows.shape[1], axis=1)) if len(rows) >= _MANY_ROWS else [0]
    are_opposite = max(against) < -1 and _agreement_of_columns(rows) < -SIGNIFICANT
    return frozenset({"one column is high where the others are low"} if are_opposite else ())


@np.errstate(invalid="ignore")  # A model can have infinite numbers.
def with_common_sums(names: Names, rows: Rows) -> list[Names]:
    """Find groups of columns with a constant row sum, such as probabilities or vote counts.

    The columns of a group are adjacent, or share a word in their names.
    """
    if constant_sum(rows):
        return [names]
    if len(names) > _MOST_COLUMNS:
        return []
    for groups in _by_each_word(names):
        # Try names before adjacency: by its sum, an all-zero class fits either neighbouring group.
        if len(groups) > 1 and all(
            constant_sum(rows[:, _are_in(names, group)]) for group in groups
        ):
            return groups
    some = rows[:: max(1, len(rows) * len(names) ** 2 // _MOST_ADDITIONS)]
    possible = (some.min(axis=0) >= 0).tolist()  # Negative numbers are not probabilities.
    sums = np.pad(some.cumsum(axis=1), ((0, 0), (1, 0)))
    is_whole = are_integers(some)
    varies = np.ptp(rows, axis=0) > 0
    found, start = [], 0
    while start < len(names) - 1:
        until = next((n for n in range(start, len(names)) if not possible[n]), len(names))
        totals = sums[:, start + 2 : until + 1] - sums[:, [start]]
        if totals.size:
            medians = np.median(totals, axis=0)
            steady = np.ptp(totals, axis=0) <= 0.03 * abs(medians)
            # In a few rows nearly all sums are steady, and to try each would take minutes.
            if is_whole or len(rows) > 1:
                steady &= varies[start:until].cumsum()[1:] > 1
            if is_whole and len(rows) < FEWEST_ROWS_OF_COUNTS:
                steady &= medians == 1
            ends = (np.flatnonzero(steady) + start + 2).tolist()
            # For votes take the shortest group: two models together have a constant sum, too.
            # For probabilities take the longest one, as its last classes can have only zeros.
            for end in ends if is_whole else reversed(ends):
                if constant_sum(rows[:, start:end]):
                    found.append(names[start:end])
                    start = end - 1
                    break
        start += 1
    others = dict.fromkeys([*_by_word(names), _stems(names)])
    return found or [group for group in others if constant_sum(rows[:, _are_in(names, group)])]


def _are_in(names: Names, group: Names) -> NDArray[np.bool_]:
    members = {*group}
    return np.array([name in members for name in names])


def _by_word(names: Names) -> Iterator[Names]:
    """Yield groups of columns whose names have the same first or last word."""
    for groups in _by_each_word(names):
        yield from (group for group in groups if 1 < len(group) < len(names))


def _by_each_word(names: Names) -> Iterator[list[Names]]:
    """Yield two partitions of the columns: by the first word of their names, and by the last."""
    for index in (0, -1):
        groups: dict[str, list[str]] = {}
        for name in names:
            word = (words(name) or [""])[index]
            groups.setdefault(word.rstrip("0123456789") or word, []).append(name)
        yield [tuple(group) for group in groups.values()]


def _stems(names: Names) -> Names:
    """Return the names that are prefixes of other names, such as ``cat`` beside ``cat_low``."""
    stems = {one for one, after in pairwise(sorted(names)) if after.startswith(one)}
    return tuple(name for name in names if name in stems)


def _models_by_names(names: Names, rows: Rows) -> Sequence[Names]:
    """Group columns by model, given names such as ``resnet_cat`` or ``cat_resnet``."""
    found: list[tuple[float, list[Names]]] = []
    for groups in _by_each_word(names):
        classes = [dict(zip(without_common_parts(group), group, strict=True)) for group in groups]
        if len(groups) > 1 and len({frozenset(one) for one in classes}) == 1 < len(classes[0]):
            models = [tuple(one[name] for name in classes[0]) for one in classes]
            indices = [[names.index(name) for name in model] for model in models]
            found.append((agreement_of_models([rows[:, index] for index in indices]), models))
    return max(found, default=(0.0, []))[1]


def _odd_columns(names: Names, rows: Rows) -> NDArray[np.bool_]:
    """Return a mask of the columns that are probably not classes, such as an entropy or a loss.

    A column is marked if any of these holds:

    - It has fewer decimals than most columns, or much larger values.
    - It has no negative values, although most columns do.
    - It repeats the maximum of each row.
    - The table has very few rows, and the column has a name such as ``loss``.
    """
    odd = np.zeros(len(names), dtype=bool)
    if not 3 <= len(names) <= 200:
        return odd
    written = np.array([decimals(rows[:, [index]]) for index in range(len(names))])
    # A class column would lack this many digits by chance only once in 1,000 times.
    odd |= (np.median(written) - written) * len(rows) > 3
    called = np.array([MEASURES.search(words_of(name)) is not None for name in names])
    if len(rows) < 4:  # Too few rows for statistics, so the names decide.
        odd |= called
    negative = (rows < 0).mean(axis=0)
    if np.median(negative) * len(rows) > 6:
        odd |= negative == 0
    if len(rows) > 2:
        odd |= rows.min(axis=0) > 2 * np.sort(abs(rows).max(axis=0))[-2]
    rest = rows[:, ~odd]
    if len(rows) > 1 and rest.shape[1] > 2:
        # One column can repeat the highest number of the others.
        first, second = np.sort(rest, axis=1)[:, :-3:-1].T
        if np.array_equal(first, second):
            repeats = (rows == first[:, np.newaxis]).all(axis=0)
            # A class that always wins equals the maximum too, so the names break the tie.
            odd |= repeats & called if repeats.sum() > 1 else repeats
    return odd


def _facts_if_computed(names: Names, rows: Rows, odd: NDArray[np.bool_]) -> frozenset[str]:
    """Find columns that are derived from the class scores, such as an entropy.

    ``odd`` is a mask of the columns to test.  The remaining columns are taken as the class scores.

    Returns:
        One entry for ``Grouping.facts`` per derived column, such as
        ``loss is computed from the classes``.
    """
    best = np.sort(rows[:, ~odd], axis=1)[:, ::-1]
    powers = np.exp(best - best[:, :1])
    total = powers.sum(axis=1)
    share = powers / total[:, np.newaxis]
    entropy = -(share * np.log(share + 1e-300)).sum(axis=1)
    known = (best[:, 0], best[:, 0] + np.log(total), 1 / total, entropy, best[:, 0] - best[:, 1])
    return frozenset(
        f"{names[index]} is computed from the classes"
        for index in np.flatnonzero(odd & (np.ptp(rows, axis=0) > 0.1))
        if any(np.allclose(rows[:, index], values, atol=0.006) for values in known)
    )
