"""Warn if several samples have one name.  No row is dropped: a patient can have four images.

The names of classes and the counters of a loop repeat too, but they name no samples.
"""

from collections import Counter
from collections.abc import Hashable, Sequence

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.coded import Coded, Indices, first_rows, text_of
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Doubt
from poqi_ensembles.reading.names import (
    is_step,
    names_classes_or_steps,
    says_what_samples_are,
    words_of,
)
from poqi_ensembles.reading.spelling import is_file_name
from poqi_runner.votes import SparseVotes

_ROWS = 20_000
"""Number of samples that show what a column has."""

_MOSTLY = 0.8
"""Share of the rows from which a pattern holds for a column, in spite of the models' errors."""


def warnings_about_repeated_names(reading: LoadedAnswers, *, of_groups: bool = False) -> list[str]:
    """Return a warning if names repeat, as after a sampler has padded its last batch.

    An unused column with few values, such as ``patient_id``, counts only with ``of_groups``.
    """
    names = reading.answers.samples or reading.unused_names
    if len(set(names)) == len(names):
        return []
    keys = [name for name, key in reading.used.items() if key == "sample"]
    if reading.is_guess and len(keys) == 1 and not are_names_of_samples(keys[0], names, reading):
        return []
    counts = Counter(name for name in names if text_of(name))
    are_groups = not reading.answers.samples and len(counts) ** 2 < counts.total()
    if len(counts) == counts.total() or (are_groups and not of_groups):
        return []
    ((example, _),) = counts.most_common(1)
    return [
        Doubt(
            f"names repeat, such as {text_of(example)[:60]!r}: {counts.total():,} samples have "
            f"only {counted(len(counts), 'different one')}; each row counts as an independent "
            "sample, so intervals and p-values may be far too small; if the rows are copies, as "
            "in a padded batch, keep one row for each name"
        )
    ]


def are_names_of_samples(header: str, cells: Sequence[Hashable], reading: LoadedAnswers) -> bool:
    """Return whether a column that is called like ids names the samples; its cells can repeat."""
    if names_classes_or_steps(header):
        return False
    texts, codes = Coded.of(map(text_of, cells[:_ROWS]))
    names = [str(text) for text in texts if text]
    if len(set(cells)) == len(cells) or most(map(is_file_name, names[:100])):
        return True
    labels = _list_labels(reading, len(codes))
    are_varied = len(texts) > _MOSTLY * len(codes)
    if not are_varied and any(_is_recoded(codes, own) for own in labels):
        return False
    is_said = says_what_samples_are(header)
    if not all(name.isdecimal() and len(name) < 7 and int(name) <= len(texts) for name in names):
        return is_said or 2 * len(texts) > len(codes) or words_of(header).endswith("id")
    # Small numbers can count the rows of each batch, or be the classes of another task.
    if is_said and not _starts_again(codes):
        return True
    # If the classes take turns, the second batch looks like a copy of the first.
    is_batch_size = len(texts).bit_count() == 1
    if is_batch_size and _starts_again(codes) and any(map(is_step, reading.used)):
        return False
    are_copies = bool(labels) and _share_like_first(codes, labels[0]) >= _MOSTLY
    return (are_copies or not labels) and (is_said or 2 * len(texts) > len(codes))


def _list_labels(reading: LoadedAnswers, rows: int) -> list[Indices]:
    """Return the true classes of the first samples, if they are known, and some models' votes."""
    votes, truth = reading.answers.votes, reading.truth
    if not reading.has_classes or isinstance(votes, SparseVotes):
        return []
    columns = [*([truth.values] if truth else []), *votes[:3]]
    return [Coded.of(own[:rows]).codes for own in columns if own[:rows].shape == (rows,)]


def _share_like_first(groups: Indices, cells: Indices) -> float:
    """Return how often the later rows of a group have the cell of its first row."""
    first = first_rows(groups, int(groups.max()) + 1)[groups]
    is_later = first != np.arange(len(groups))
    return float((cells == cells[first])[is_later].mean()) if is_later.any() else 1.0


def _is_recoded(codes: Indices, labels: Indices) -> bool:
    """Return whether a column has one value for each class, in most rows."""
    counts = Counter(zip(labels.tolist(), codes.tolist(), strict=True))
    usual = dict(pair for pair, _ in reversed(counts.most_common()))
    is_one_to_one = len({*usual.values()}) >= _MOSTLY * len(usual)
    return is_one_to_one and sum(map(counts.__getitem__, usual.items())) >= _MOSTLY * len(codes)


def _starts_again(codes: Indices) -> bool:
    return bool((codes == np.arange(len(codes)) % (codes.max() + 1)).all())
