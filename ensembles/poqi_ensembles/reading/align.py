"""Bring the samples of all models into one order: by name, or by position where they have none.

The order is the one that most models have.  A model whose samples do not fit has no vote.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted, inflected
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.coded import (
    Coded,
    Indices,
    are_distinct,
    by_appearance,
    first_rows,
    text_of,
)
from poqi_ensembles.reading.answers import Complaints, ModelAnswers, most, usual
from poqi_ensembles.reading.doubts import Doubt
from poqi_ensembles.reading.spelling import are_consecutive_in_any_order, file_stem, same_samples
from poqi_runner.errors import setting


class SampleAxis(NamedTuple):
    """Common order of the samples of all models.

    Attributes:
        names: the names in the common order; empty if they are only the numbers from 0.
        positions: name of each usable model -> the position of each of its rows in the common
            order, or -1 for a row that does not count; None if it has that order already.
        ordered: True if a list without sample names can be matched to this order by position.
    """

    size: int
    names: tuple[Hashable, ...]
    positions: Mapping[str, Indices | None]
    ordered: bool = True


def align(
    models: Sequence[ModelAnswers], complaints: Complaints, *, are_named: bool = False
) -> SampleAxis:
    """Find the position of each model's rows.

    ``are_named`` is True if the user names the samples, which goes before the names of few models.

    Raises:
        DataError: too many models have other samples than the rest.
    """
    for one in models:
        if not one.rows:
            complaints.fault(one, "has no answers; give one for each sample")
    models = complaints.usable(models)
    named = [one for one in models if one.samples is not None]
    unnamed = [one for one in models if one.samples is None]
    if len(unnamed) > len(named):
        size = usual(one.rows for one in unnamed)
        for one in models:
            if one.rows != size:
                _fault_of_size(one, size, complaints)
        named = complaints.usable(named)
    axis = (
        _by_name(named, complaints)
        if named
        else SampleAxis(usual(one.rows for one in unnamed), (), {})
    )
    if (
        len(unnamed) > len(named)
        and named
        and (not axis.ordered or axis.size != usual(one.rows for one in unnamed))
    ):
        for one in complaints.usable(named):
            complaints.fault(
                one, "names its samples in an order of its own, but most models do not name them"
            )
        axis = SampleAxis(usual(one.rows for one in unnamed), (), {})
    elif len(unnamed) > len(named) and axis.names:
        if are_named:
            axis = axis._replace(names=())
        else:
            complaints.warn_of_names(complaints.usable(named), "samples", axis.names)
    positions = {**axis.positions}
    for one in complaints.usable(unnamed):
        if one.rows != axis.size:
            _fault_of_size(one, axis.size, complaints)
        elif not axis.ordered:
            complaints.fault(
                one,
                "does not say which sample is which, but other models have them in different "
                "orders; name them for all models",
            )
        else:
            positions[one.name] = None
    return axis._replace(positions=positions)


def _fault_of_size(model: ModelAnswers, size: int, complaints: Complaints) -> None:
    complaints.fault(
        model,
        f"has {counted(model.rows, 'sample')}, and other models have {size:,}; all must answer for "
        "the same samples, with a blank where one has no answer",
    )


def _numbered(
    models: Sequence[ModelAnswers], complaints: Complaints
) -> tuple[Sequence[Hashable], list[Indices]]:
    """Give each sample a number; return the names, and the number of each row of each model.

    Names may be spelled in another way than most models do, such as ``images/7.png`` for ``7``.
    """
    columns = [one.samples for one in models if one.samples is not None]
    lists = {id(one.values): one.values for one in columns}
    if len(lists) == 1:
        return columns[0].values, [one.codes for one in columns]
    texts = {key: [*map(text_of, values)] for key, values in lists.items()}
    sets = {key: frozenset(own) for key, own in texts.items()}
    followers = Counter(sets[id(one.values)] for one in columns)
    (known, often), *others = followers.most_common()
    if others and others[0][1] == often:  # Models lack different samples, and the first may lie.
        users = Counter(text for own in followers for text in own)
        known = max(followers, key=lambda own: (followers[own], sum(users[t] - 1 for t in own)))
    numbers: dict[str, int] = {}
    names: list[Hashable] = []
    lookups = {}
    are_exact = all(one.has_exact_samples for one in models)
    are_batches = min(Counter(id(one.values) for one in columns).values()) > 1
    for key in sorted(lists, key=lambda key: sets[key] != known):
        own = texts[key]
        if not are_exact and 2 * len(sets[key] & known) < len(own):
            own = _respelled(own, known, complaints, are_batches=are_batches)
        for text, value in zip(own, lists[key], strict=True):
            if text not in numbers:
                numbers[text] = len(names)
                names.append(value)
        lookups[key] = np.fromiter(map(numbers.__getitem__, own), np.int64, len(own))
    return names, [lookups[id(one.values)][one.codes] for one in columns]


def _respelled(
    own: list[str], known: frozenset[str], complaints: Complaints, *, are_batches: bool
) -> list[str]:
    """Spell names like the ``known`` ones; ``are_batches`` if each table has several models."""
    spelled = same_samples(own, [*known])
    if not are_batches:
        return [spelled[text] for text in own] if spelled else own
    # Two batches of a crowd can have files of the same name, such as day1/7.png and day2/7.png.
    if spelled and not all(map(_has_folder, (own[0], spelled[own[0]]))):
        return [spelled[text] for text in own]
    stems = {file_stem(name): name for name in sorted(known)}
    alike = [text for text in own if text not in known and file_stem(text) in stems]
    if 2 * len(alike) > min(len(own), len(known)):
        complaints.warn(
            Doubt(
                f"{alike[0]!r} and {stems[file_stem(alike[0])]!r} count as different samples, and "
                f"so {inflected(len(alike) - 1, 'does', 'do')} "
                f"{counted(len(alike) - 1, 'more such pair')}; if they are the same, spell them "
                f"alike, or choose their common part with {setting('extract')}"
            )
        )
    return own


def _has_folder(name: str) -> bool:
    return "/" in name or "\\" in name


def _by_name(models: Sequence[ModelAnswers], complaints: Complaints) -> SampleAxis:
    """Align models that name their samples.  A model need not answer all samples."""
    names, numbers = _numbered(models, complaints)
    hashes = [hash(own.tobytes()) for own in numbers]
    counts = Counter(hashes)
    leader = max(range(len(models)), key=lambda index: (counts[hashes[index]], len(numbers[index])))
    is_usual = most(one == hashes[leader] for one in hashes)
    named = _Named(models, names, numbers, numbers[leader], is_usual)
    order = _common_order(named, leader, complaints)
    positions = _positions(named, order, complaints)
    is_in_order = np.array_equal(order, np.arange(len(names)))
    found = tuple(names if is_in_order else map(names.__getitem__, order.tolist()))
    return _axis_of(named, found, positions)


class _Named(NamedTuple):
    """Models that name their samples.

    Attributes:
        names: the names of all samples.
        numbers: for each model, the index in ``names`` of each of its rows.
        leading: the most frequent of ``numbers``; of equally frequent ones, the longest.
        is_usual: True if more than half of the models have these rows.
    """

    models: Sequence[ModelAnswers]
    names: Sequence[Hashable]
    numbers: Sequence[Indices]
    leading: Indices
    is_usual: bool

    @property
    def is_one_table(self) -> bool:
        """True if ``names`` has the samples of one table, in the order of its rows."""
        return all(one.samples and one.samples.values is self.names for one in self.models)

    @property
    def has_sample_rows(self) -> bool:
        """True if that table has one row for each sample."""
        return self.is_one_table and all(one.has_sample_rows for one in self.models)


def _common_order(named: _Named, leader: int, complaints: Complaints) -> Indices:
    """Return the samples that count, as indices in ``named.names``."""
    if named.has_sample_rows:
        # No model can add such a row, so each counts, however few have answered it.
        return np.arange(len(named.names))
    if named.is_usual and not are_distinct(named.leading):
        return named.leading  # A question can be asked twice, if most models have the same rows.
    kept = _without_strays(named.models, named.numbers, named.names, complaints)
    if named.is_one_table:
        in_table = np.flatnonzero(np.bincount(np.concatenate(kept)))
        if most((np.diff(own) > 0).all() for own in kept):
            return in_table
    if named.is_one_table and not named.is_usual:
        order = in_table
    else:
        order = by_appearance(np.concatenate([kept[leader], *kept]), len(named.names))
    if named.is_usual or len(order) != len(named.leading):
        return order
    # The models have no order in common, but names such as 0, 1, 2 give one.
    texts = [text_of(named.names[number]) for number in order.tolist()]
    if are_consecutive_in_any_order(texts):
        return order[np.argsort([*map(int, texts)])]
    return order


def _positions(named: _Named, order: Indices, complaints: Complaints) -> dict[str, Indices | None]:
    """Return :attr:`SampleAxis.positions` for the samples in ``order``."""
    position = first_rows(order, len(named.names))
    position[position == len(order)] = -1
    usable = {one.name for one in complaints.usable(named.models)}
    positions: dict[str, Indices | None] = {}
    for one, own in zip(named.models, named.numbers, strict=True):
        if one.name not in usable:
            continue
        if np.array_equal(own, order):
            positions[one.name] = None
            continue
        at = position[own]
        positions[one.name] = _once_each(one, at, named.names, own, complaints)
        # A network is run on all samples, so a few gaps are a fault; many are a division of work.
        if one.role == "scores" and len(order) / 2 < np.count_nonzero(at >= 0) < len(order):
            lacking = named.names[np.setdiff1d(order, own)[0]]
            complaints.problem(one, f"has no sample {text_of(lacking)!r}, which other models have")
    return positions


def _axis_of(
    named: _Named, names: tuple[Hashable, ...], positions: Mapping[str, Indices | None]
) -> SampleAxis:
    """Decide whether ``names`` are only row numbers, and whether their order has a meaning."""
    is_whole = named.has_sample_rows or len(names) == len(named.leading)
    is_numeric = is_whole and text_of(names[0]).isdigit() and text_of(names[-1]).isdigit()
    texts = [*map(text_of, names)] if is_numeric else []
    if texts and texts == [*map(str, range(len(texts)))]:
        return SampleAxis(len(names), (), positions)
    are_rows = are_consecutive_in_any_order(texts)
    if named.is_usual or named.has_sample_rows:
        # With shuffled names 0, 1, ..., a list without names could be in that order or sorted.
        ordered = not (are_rows and "0" in texts)
    else:
        ordered = are_rows and texts == sorted(texts, key=int)
    return SampleAxis(len(names), names, positions, ordered)


def _without_strays(
    models: Sequence[ModelAnswers],
    numbers: Sequence[Indices],
    names: Sequence[Hashable],
    complaints: Complaints,
) -> list[Indices]:
    """Drop the samples of a model that has no other in common, or that only liars may add."""
    if len(models) < 2 or all(own is numbers[0] for own in numbers):
        return [*numbers]
    every = (
        np.concatenate([own if are_distinct(own) else np.unique(own) for own in numbers])
        if len(models) < 100
        else np.concatenate(numbers)
    )
    counts = np.bincount(every, minlength=len(names))
    # In one long table, two workers need not have a task in common.
    is_one_table = len({id(one.samples and one.samples.values) for one in models}) == 1
    faults = most_faults(len(models))
    # If more models have rare samples than may lie, these are the ordinary tasks of a crowd.
    are_few = sum(bool((counts[own] <= faults).any()) for own in numbers) <= faults
    few = max(faults, 1) if are_few else 1
    is_rare, is_usual = counts <= few, counts >= len(models) - few
    is_dense = bool((is_rare | is_usual).all() and is_usual.any())
    is_dense = is_dense and (are_few or most(2 * is_rare[own].sum() <= len(own) for own in numbers))
    if is_one_table and not is_dense:
        return [*numbers]
    kept = []
    for one, own in reversed([*zip(models, numbers, strict=True)]):
        is_alone = is_rare[own]
        if (counts[own] == 1).all() and not is_one_table:
            other = next(each for each in models if each is not one)
            complaints.fault(
                one,
                f"has no sample of {other.title}, but {text_of(names[own[0]])!r}; use the same "
                "names for all models",
            )
        elif is_alone.any() and is_dense and faults:
            who = f"{one.name} or a few more" if few > 1 else one.name
            complaints.warn(
                f"only {who} has the sample "
                f"{text_of(names[own[is_alone][0]])!r}, and "
                f"{counted(int(is_alone.sum()), 'such sample')} in all; "
                f"{inflected(int(is_alone.sum()), 'it is', 'they are')} left out"
            )
        else:
            is_alone[:] = False
        kept.append(own[~is_alone])
    return kept[::-1]


def _once_each(
    model: ModelAnswers,
    positions: Indices,
    names: Sequence[Hashable],
    numbers: Indices,
    complaints: Complaints,
) -> Indices:
    """Keep one of a model's equal answers to a sample, and none of different ones."""
    if are_distinct(positions[positions >= 0]):
        return positions
    _, first, groups = np.unique(positions, return_index=True, return_inverse=True)
    values = model.array.reshape(model.rows, -1)
    differs = (values != values[first[groups]]).any(axis=1) & (positions >= 0)
    if differs.any():
        name = text_of(names[numbers[differs.argmax()]])
        complaints.problem(
            model, f"has several rows with different answers for the sample {name!r}"
        )
    is_kept = (first[groups] == np.arange(len(groups))) & ~np.isin(groups, groups[differs])
    return np.where(is_kept, positions, -1)


def column_beside(
    models: Sequence[ModelAnswers], axis: SampleAxis, name: str
) -> tuple[Coded, list[ModelAnswers]] | None:
    """Return another column of the models' tables in the common order, such as the true labels.

    Each sample gets the value that most models have.  The second result lists those with another.
    The result is None if no model has the column.
    """
    found = [(one, cells) for one in models if (cells := one.field(name)) is not None]
    if not found:
        return None
    lists = {id(cells.values): cells.values for _, cells in found}
    numbers: dict[str, int] = {"": 0}
    lookups = {
        key: np.array([numbers.setdefault(text_of(value), len(numbers)) for value in values])
        for key, values in lists.items()
    }
    cells_by_model = []
    for one, cells in found:
        own, at = lookups[id(cells.values)][cells.codes], axis.positions[one.name]
        at = np.arange(len(own)) if at is None else at
        is_kept = (at >= 0) & (at < axis.size) & (own > 0)  # The axis can be cut short.
        cells_by_model.append((at[is_kept], own[is_kept]))
    pairs, counts = np.unique(
        np.concatenate([at * len(numbers) + own for at, own in cells_by_model]), return_counts=True
    )
    samples, values = np.divmod(pairs[np.argsort(counts, kind="stable")], len(numbers))
    codes = np.zeros(axis.size, np.int64)
    codes[samples] = values  # The most frequent value is written last.
    others = [
        one
        for (one, _), (at, own) in zip(found, cells_by_model, strict=True)
        if (codes[at] != own).any()
    ]
    return Coded([*numbers], codes), others
