"""Doubt classes that may be one class in several spellings.  They are never merged."""

import re
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from unicodedata import category, normalize

import numpy as np

from poqi_common.words import counted, joined
from poqi_ensembles.formats.coded import Indices, text_of
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Topic, topic_for
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes

_BESIDE = re.compile(r"^(?:the )?answer(?: is|:) |^[*_`\"'(]+|(?<=\w)[.,;:!?*_`\"']+$")
"""Words, quotation marks and punctuation around an answer that do not change its meaning."""

_BETWEEN = re.compile(r"(?<=[^\W\d_])[-_\s]+(?=[^\W_])|(?<=\d)[-_\s]+(?=[^\W\d_])")
"""Marks between the words of a name.  Between digits they have a meaning: ``1-2`` is not ``12``."""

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
            alike.setdefault(_letters_of(name), []).append(name)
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
    topic = _find_topic(reading, groups)
    advice += f"; if they differ, name all with {setting('classes')}"
    yield Doubt(f"{first} count as different answers{rest}; {advice}", topic=topic)


def _find_topic(reading: LoadedAnswers, groups: Sequence[Sequence[str]]) -> Topic:
    """Return the topic by who uses another spelling than the true labels, or than most votes."""
    names = reading.answers.labels_of_sets or reading.answers.classes
    models = len(reading.sources)
    is_deviant = np.zeros(models, bool)
    for group in groups[:_SHOWN]:
        true, voted = zip(*(_count_uses(reading, names.index(one)) for one in group), strict=True)
        if np.count_nonzero(true) > 1:  # The true labels are no voter.
            return Topic.ANSWERS
        usual = max(range(len(group)), key=lambda one: (true[one], voted[one].sum()))
        is_deviant |= np.delete(voted, usual, axis=0).any(axis=0)
    return topic_for(int(is_deviant.sum()), models)


def _count_uses(reading: LoadedAnswers, number: int) -> tuple[int, Indices]:
    """Return how often the true labels have a class or tag, and how often each model gives it."""
    votes, true = reading.answers.votes, reading.truth and reading.truth.values
    if isinstance(votes, SparseVotes):
        voted = np.bincount(votes.model[votes.label == number], minlength=votes.shape[0])
        return int(np.count_nonzero(true == number)), voted
    if reading.answers.labels_of_sets:
        votes, true, number = votes[..., number], None if true is None else true[..., number], 1
    voted = (votes == number).reshape(len(votes), -1).sum(axis=1)
    return int(np.count_nonzero(true == number)), voted


def doubts_about_strangers(
    strangers: Mapping[str, Iterable[Hashable]], known: Iterable[Hashable], models: int
) -> Iterator[Doubt]:
    """Doubt answers that do not count, if they are other spellings of ``known`` ones.

    ``strangers`` maps the name of a voter to these answers.
    """
    usual = {_letters_of(name): name for name in known if isinstance(name, str)}
    found = {
        voter: (name, usual[_letters_of(name)])
        for voter, names in strangers.items()
        for name in names
        if isinstance(name, str) and _letters_of(name) in usual
    }
    for voter, (name, meant) in islice(found.items(), _SHOWN):
        yield Doubt(
            f"{voter} answers {name!r}, which does not count as {meant!r}; if they mean the same, "
            f"spell them alike, and otherwise name all with {setting('classes')}",
            topic=topic_for(len(found), models),
        )


def _letters_of(name: str) -> str:
    return _BETWEEN.sub("", _bare(name))


def _bare(name: str) -> str:
    visible = "".join(one for one in normalize("NFKC", name) if category(one) != "Cf")
    return _BESIDE.sub("", visible.casefold())
