"""Warn of classes that may be one class in several spellings.  They are never merged."""

import re
from collections.abc import Iterator, Sequence

from poqi_common.words import counted, joined
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_runner.errors import setting

_BESIDE = re.compile(r"^(?:the )?answer(?: is|:) |^[*_`\"'(]+|(?<=\w)[.,;:!?*_`\"']+$")
"""Words, quotation marks and punctuation around an answer that do not change its meaning."""

_BETWEEN = re.compile(r"(?<=[^\W\d_])[-_\s]+(?=[^\W_])|(?<=\d)[-_\s]+(?=[^\W\d_])")
"""Marks between the words of a name.  Between digits they have a meaning: ``1-2`` is not ``12``."""

_SHOWN = 5
"""Maximum number of classes, and of spellings of each, that the warning names."""


def warnings_about_spellings(
    reading: LoadedAnswers, models: Sequence[ModelAnswers], given: Sequence[object]
) -> Iterator[str]:
    """Yield a warning for classes or tags such as ``Sea Lake``, ``SeaLake`` and ``sea_lake.``.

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
    yield f"{first} count as different answers{rest}; {advice}"


def _bare(name: str) -> str:
    return _BESIDE.sub("", name.casefold())
