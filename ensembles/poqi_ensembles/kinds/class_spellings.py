"""Doubt classes that may be one class in several spellings.  They are never merged."""

import re
from collections.abc import Iterator, Sequence
from unicodedata import category, normalize

import numpy as np

from poqi_common.words import counted, joined
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_runner.errors import setting
from poqi_runner.voting.tally import excerpt_of

_BESIDE = re.compile(r"^(?:the )?answer(?: is|:) |^[*_`\"'(]+|(?<=\w)[.,;:!?*_`\"']+$")
"""Words, quotation marks and punctuation around an answer that do not change its meaning."""

_BETWEEN = re.compile(r"(?<=[^\W\d_])[-_\s]+(?=[^\W_])|(?<=\d)[-_\s]+(?=[^\W\d_])")
"""Marks between the words of a name.  Between digits they have a meaning: ``1-2`` is not ``12``."""

_MOST_VOTES = 100_000
"""About so many votes show who uses which spelling."""

_SHOWN = 5
"""Maximum number of classes, and of spellings of each, that the warning names."""


def doubts_about_spellings(
    reading: LoadedAnswers, models: Sequence[ModelAnswers], given: Sequence[object]
) -> Iterator[str]:
    """Doubt classes or tags such as ``Sea Lake``, ``SeaLake`` and ``sea_lake.``.

    Those that the user has ``given``, or that most models list side by side, differ on purpose.
    """
    alike: dict[str, list[str]] = {}
    for name in reading.answers.labels_of_sets or reading.answers.classes:
        if isinstance(name, str):
            alike.setdefault(_BETWEEN.sub("", _bare(name)), []).append(name)
    groups = [names for names in alike.values() if len({*map(str.casefold, names)}) > 1]
    if not groups:
        return
    named = {*map(text_of, given)}
    listed = [{*map(text_of, model.classes)} for model in models if model.classes]
    groups = [
        names
        for names in groups
        if not named.issuperset(names) and not most(own.issuperset(names) for own in listed)
    ]
    if not groups:
        return
    first, *others = (joined([*map(repr, names[:_SHOWN])]) for names in groups[:_SHOWN])
    if groups[_SHOWN:]:
        others.append(f"the spellings of {counted(len(groups) - _SHOWN, 'more answer')}")
    advice = "if they mean the same, spell them alike"
    if len({*map(_bare, groups[0])}) == 1 and reading.has_classes:
        advice = f"if models answer in free text, use {setting('kind', 'texts')}"
    rest = f", and so do {'; '.join(others)}" if others else ""
    topic = topic_for(_count_deviants(reading, groups), len(reading.sources))
    advice += f"; if they differ, name all with {setting('classes')}"
    yield Doubt(f"{first} count as different answers{rest}; {advice}", topic=topic)


def _count_deviants(reading: LoadedAnswers, groups: Sequence[Sequence[str]]) -> int:
    """Return how many voters use another spelling than the true labels, or else than most votes."""
    if not reading.has_classes:
        return 0
    votes, classes = excerpt_of(reading.answers.votes, _MOST_VOTES), reading.answers.classes
    true = reading.truth.values if reading.truth else votes.label[:0]
    deviants: set[int] = set()
    for names in groups[:_SHOWN]:
        numbers = [*map(classes.index, names)]
        usual = max(numbers, key=lambda one: ((true == one).sum(), (votes.label == one).sum()))
        deviants.update(
            votes.model[np.isin(votes.label, numbers) & (votes.label != usual)].tolist()
        )
    return len(deviants)


def _bare(name: str) -> str:
    visible = "".join(one for one in normalize("NFKC", name) if category(one) != "Cf")
    return _BESIDE.sub("", visible.casefold())
