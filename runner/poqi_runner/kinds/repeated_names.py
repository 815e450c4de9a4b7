"""Warn if several samples have one name.  No row is dropped: a patient can have four images."""

from collections import Counter

from poqi_common.words import counted
from poqi_runner.formats.coded import text_of
from poqi_runner.kinds.outputs import LoadedAnswers


def warnings_about_repeated_names(reading: LoadedAnswers, *, of_groups: bool = False) -> list[str]:
    """Return a warning if names repeat, as after a sampler has padded its last batch.

    An unused column with few values, such as ``fold_id``, counts only with ``of_groups``.
    """
    names = reading.answers.samples or reading.unused_names
    if len(set(names)) == len(names):
        return []
    counts = Counter(name for name in names if text_of(name))
    are_groups = not reading.answers.samples and len(counts) ** 2 < counts.total()
    if len(counts) == counts.total() or (are_groups and not of_groups):
        return []
    ((example, _),) = counts.most_common(1)
    return [
        f"names repeat, such as {text_of(example)[:60]!r}: {counts.total():,} samples have only "
        f"{counted(len(counts), 'different one')}; each row counts as an independent sample, so "
        "intervals and p-values may be far too small; if the rows are copies, as in a padded "
        "batch, keep one row for each name"
    ]
