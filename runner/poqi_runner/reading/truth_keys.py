"""Match true labels from Python to the samples, by the keys of a dict or the index of a Series.

The keys of a dict always name samples.  An index often only numbers the rows of some larger table,
so it counts only if it has the name of every sample.
"""

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

import numpy as np

from poqi_runner.errors import DataError
from poqi_runner.formats.coded import Indices, text_of
from poqi_runner.reading.spelling import same_samples, samples_in_common

MATCH_BY_INDEX = "to match the labels by their index, give truth.to_dict()"
"""Advice for a Series whose index does not count."""


class TruthKeys(NamedTuple):
    """The key of each true label, as text.  ``is_index`` is False for the keys of a dict."""

    texts: tuple[str, ...]
    is_index: bool

    @classmethod
    def of_dict(cls, keys: Iterable[Hashable]) -> "TruthKeys":
        """Take the keys of a dict."""
        return cls(tuple(map(_spell_name, keys)), is_index=False)

    @classmethod
    def of_index(cls, index: Iterable[Hashable]) -> "TruthKeys | None":
        """Take the index of a Series; return None if it only counts the rows."""
        texts = tuple(map(_spell_name, index))
        return None if _are_row_numbers(texts) else cls(texts, is_index=True)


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
                warnings += _warnings_about_order(keys.texts, names)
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
            f"{len(names):,} samples are called {names[0]!r} to {names[-1]!r}; use these names, or "
            "give a list of the labels in the order of the samples"
        )
    if strangers and lacking:
        warnings.append(
            f"truth has keys that are none of these samples, such as {strangers[0]!r}, and no "
            f"label for {lacking:,} of the samples"
        )


def _warnings_about_order(index: Sequence[str], names: Sequence[str]) -> list[str]:
    """Return a warning if an index that does not count still shows another order."""
    sample_of = _find_samples([*dict.fromkeys(index)], names)
    for key, name in zip(index, names, strict=False):
        if sample_of.get(key, name) != name:
            return [
                f"the true labels go by position, so the sample {name!r} gets the true label that "
                f"has the index {key!r}; {MATCH_BY_INDEX}"
            ]
    return []
