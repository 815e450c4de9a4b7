"""Match true labels from Python to the samples, by the keys of a dict or the index of a Series.

The keys of a dict always name samples.  An index of texts counts if it has the name of every
sample.  An index of integers can have ids, or only number the former rows of a table, so the
models' answers may have to decide.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from numbers import Real
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted, inflected
from poqi_ensembles.formats.coded import Indices, text_of
from poqi_ensembles.formats.table import cleaned
from poqi_ensembles.reading.doubts import about_order
from poqi_ensembles.reading.spelling import same_samples, samples_in_common
from poqi_runner.errors import DataError

MATCH_BY_INDEX = "to match the labels by their index, give truth.to_dict()"
"""Advice for a Series whose index does not count."""

_CLEAR_LEAD = 2
"""Number of standard deviations above which one order of the labels fits clearly better."""

_SURE_LEAD = 3
"""The same, for an index that can only be the numbers of the samples, as they have no names."""


class TruthKeys(NamedTuple):
    """The keys of true labels.

    Attributes:
        texts: the key of each label.
        is_index: False for the keys of a dict.
        name: the name of the index; empty if it has none.
        are_integers: True for an index of integers.
        is_shared: True if the answers are a frame with an equal index of the same name.
    """

    texts: tuple[str, ...]
    is_index: bool
    name: str = ""
    are_integers: bool = False
    is_shared: bool = False

    @classmethod
    def of_dict(cls, keys: Iterable[Hashable]) -> TruthKeys:
        """Take the keys of a dict."""
        return cls(tuple(map(_spell_name, keys)), is_index=False)

    @classmethod
    def of_index(cls, index: Iterable[Hashable], *, is_shared: bool) -> TruthKeys | None:
        """Take the index of a Series; return None if it has texts that only count the rows."""
        texts, name = tuple(map(_spell_name, index)), cleaned(text_of(getattr(index, "name", None)))
        are_numbers = all(issubclass(kind, Real) for kind in {*map(type, index)})
        are_integers = are_numbers and all(text.removeprefix("-").isdecimal() for text in texts)
        if not are_integers and _are_row_numbers(texts):
            return None
        return cls(texts, True, name, are_integers, is_shared)


class SampleNames(NamedTuple):
    """The samples to which an index of integers is matched.

    Attributes:
        names: their names; empty if these are only the numbers from 0.
        total: their number, of which ``names`` may have only the first.
        columns: what the user's columns or indexes with these names are called.
    """

    names: Sequence[Hashable]
    total: int
    columns: Collection[str]


def match_integers(
    keys: TruthKeys,
    labels: Sequence[str],
    samples: SampleNames,
    lead_of: Callable[[Indices, Indices], float],
    warnings: list[str],
) -> Indices | None:
    """Return the position of each sample's label; None if the labels are read like a list.

    ``lead_of(samples, rows)`` says by how many standard deviations the labels in ``rows`` fit the
    answers to these samples better than the labels at the samples' own positions.

    Raises:
        DataError: there are more labels than samples, and a sample has two different ones.
    """
    names = [*map(_spell_name, samples.names or range(samples.total))]
    is_key = bool(keys.name) and keys.name in samples.columns
    rows = _find_rows(keys, names)
    if is_key and rows.min() >= 0 and not _has_conflict(keys.texts, labels, rows):
        return rows
    if len(labels) != samples.total:
        if _are_row_numbers(keys.texts):
            return None
        return match_keys(keys, labels, names, [], has_key_column=False)
    are_distinct = bool(samples.names or samples.columns) and len({*names}) == len(names)
    has_all = are_distinct and {*names} <= {*keys.texts}
    cells = np.array(labels, np.object_)
    differing = np.flatnonzero((rows >= 0) & (cells[rows] != cells[: len(rows)]))
    if len(differing):
        lead = lead_of(differing, rows[differing])
        is_open = has_all and not keys.is_shared
        numbers_all = not (samples.names or keys.is_shared) and {*names} == {*keys.texts}
        if (is_open and lead > _CLEAR_LEAD) or (numbers_all and lead > _SURE_LEAD):
            return rows
        if lead > _CLEAR_LEAD or ((is_open or is_key) and lead >= -_CLEAR_LEAD):
            doubt = (
                f"the true labels of {counted(len(differing), 'sample')} depend on whether they go "
                "by position or by their index; give truth.to_numpy() to match by position, or "
                "truth.to_dict() to match by index"
            )
            warnings.append(about_order(doubt))
    # Unlike a list, a Series that has the names of all samples can have gaps.
    may_have_gaps = has_all and not _are_row_numbers(names) and not _are_row_numbers(keys.texts)
    return np.arange(samples.total) if may_have_gaps else None


def _find_rows(keys: TruthKeys, names: Sequence[str]) -> Indices:
    """Return a row of the index that has each name, or -1; a sample's own row comes first."""
    row_of = {key: row for row, key in enumerate(keys.texts)}
    is_default = not keys.name and _are_row_numbers(keys.texts)
    if not is_default and not row_of.keys() >= {*names}:  # pandas reads the id 007 as 7.
        row_of |= {name: row_of[key] for key, name in _find_samples([*row_of], names).items()}
    rows = np.array([row_of.get(name, -1) for name in names])
    own = np.flatnonzero([key == name for key, name in zip(keys.texts, names, strict=False)])
    rows[own] = own
    return rows


def _has_conflict(keys: Sequence[str], labels: Sequence[str], rows: Indices) -> bool:
    """Return whether the key in one of the ``rows`` has another label elsewhere."""
    label_of = {keys[row]: labels[row] for row in rows.tolist()}
    return any(label_of.get(key, label) != label for key, label in zip(keys, labels, strict=True))


def match_keys(
    keys: TruthKeys,
    labels: Sequence[str],
    samples: Sequence[Hashable],
    warnings: list[str],
    *,
    has_key_column: bool,
) -> Indices | None:
    """Return the position of each sample's label, or -1; None if the labels go by position.

    ``samples`` has the names of the samples, or else their numbers.  ``has_key_column`` is True if
    they come from a column of the user's, in which 0, 1, 2, ... may be meant as names.

    Raises:
        DataError: the keys of a dict are not these samples, or a sample has two different labels.
    """
    names = [*map(_spell_name, samples)]
    if keys.is_index:
        are_numbers = _are_row_numbers(names)
        if are_numbers or len({*names}) < len(names) or not {*names} <= {*keys.texts}:
            if has_key_column or not are_numbers:
                warnings += _doubts_about_order(keys.texts, names)
            return None
        sample_of = {name: name for name in names}
    else:
        sample_of = _find_samples(keys.texts, names)
        _check_strangers(keys.texts, names, sample_of, warnings)
    rows: dict[str, int] = {}
    for row, (key, label) in enumerate(zip(keys.texts, labels, strict=True)):
        if key in sample_of and labels[rows.setdefault(sample_of[key], row)] != label:
            raise DataError(f"truth has two different labels for the sample {key!r}; give one")
    return np.array([rows.get(name, -1) for name in names])


def _spell_name(name: Hashable) -> str:
    """Return a name as text; a tuple is spelled like a sample that several columns name."""
    return ", ".join(map(text_of, name)) if isinstance(name, tuple) else text_of(name)


def _are_row_numbers(names: Sequence[str]) -> bool:
    return all(name == str(row) for row, name in enumerate(names))


def _find_samples(keys: Sequence[str], names: Sequence[str]) -> dict[str, str]:
    """Return key -> the name of its sample, with the tolerance that a file of labels gets."""
    if key_of := same_samples([*dict.fromkeys(names)], keys):
        return {key: name for name, key in key_of.items()}
    return samples_in_common(names, keys)


def _check_strangers(
    keys: Sequence[str], names: Sequence[str], sample_of: dict[str, str], warnings: list[str]
) -> None:
    """Warn if a dict lacks samples, and also has keys that are no samples.

    Raises:
        DataError: too few keys are samples, or these meet only the numbers of rows.
    """
    strangers = [key for key in keys if key not in sample_of]
    lacking = len({*names}) - len(sample_of)
    if not sample_of or (strangers and lacking and _are_row_numbers(names)):
        raise DataError(
            f"a dict of true labels is matched by its keys, here {[*keys[:3]]}, but the "
            f"{counted(len(names), 'sample')} {inflected(len(names), 'is', 'are')} called "
            f"{names[0]!r} to {names[-1]!r}; use these names, or give a list of the labels in the "
            "order of the samples"
        )
    if strangers and lacking:
        warnings.append(
            f"truth has keys that are none of these samples, such as {strangers[0]!r}, and no "
            f"label for {lacking:,} of the samples"
        )


def _doubts_about_order(index: Sequence[str], names: Sequence[str]) -> list[str]:
    """Return a doubt if an index that does not count still shows another order."""
    sample_of = _find_samples([*dict.fromkeys(index)], names)
    for key, name in zip(index, names, strict=False):
        if sample_of.get(key, name) != name:
            return [
                about_order(
                    f"the true labels go by position, so the sample {name!r} gets the true label "
                    f"that has the index {key!r}; {MATCH_BY_INDEX}"
                )
            ]
    return []
