"""Doubt a vote in which the replies that mention one class are lost, unlike those of another.

The zero in ``Negative: 0`` is read as a denial, so ``Positive: 1`` would win every vote.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache

from poqi_ensembles.kinds.texts.options import mentioned_option
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_runner.errors import setting

_FEWEST_LOST, _LEAST_SHARE = 2, 0.25
"""A class is lost if this many of the replies that mention it have no vote, and this share."""


def doubts_about_lost_classes(
    names: Sequence[str],
    texts: Sequence[Sequence[str | None]],
    votes: Sequence[Sequence[str | None]],
    options: Sequence[tuple[str, ...]],
) -> Iterator[str]:
    """Yield a doubt if all models together, or else one of them, lose a class.

    ``texts`` and ``votes`` have a row for each model, and ``options`` an entry for each question.
    """
    mentioned = cache(mentioned_option)
    examples: dict[tuple[str, str], str] = {}
    counts: dict[str, tuple[Counter[str], Counter[str]]] = {}
    all_lost, all_kept = Counter[str](), Counter[str]()
    for name, own_texts, own_votes in zip(names, texts, votes, strict=True):
        lost, kept = counts[f" of {name}"] = Counter[str](), Counter(filter(None, own_votes))
        for text, vote, among in zip(own_texts, own_votes, options, strict=True):
            if text and vote is None and (option := mentioned(text, among)):
                lost[option] += 1
                examples.setdefault((f" of {name}", option), text)
                examples.setdefault(("", option), text)
        all_lost += lost
        all_kept += kept
    for whose, (lost, kept) in ({"": (all_lost, all_kept)} | counts).items():
        if (option := _lost_class(lost, kept)) is not None:
            losers = 1 if whose else sum(option in own for own, _ in counts.values())
            yield (
                Doubt(
                    f"{lost[option]:,} of the {lost[option] + kept[option]:,} replies{whose} that "
                    f"mention {option!r} have no vote, such as {examples[whose, option][-200:]!r}, "
                    f"which tilts the vote; {setting('extract', 'REGEX')} says where a verdict is",
                    topic=topic_for(losers, len(names)),
                )
            )
            return


def _lost_class(lost: Counter[str], kept: Counter[str]) -> str | None:
    """Return the class that has lost most replies, unless all classes with votes fare alike."""
    affected = {
        name for name, count in lost.items() if count >= _LEAST_SHARE * (count + kept[name])
    }
    option = next((name for name, _ in lost.most_common() if name in affected), None)
    if option is None or lost[option] < _FEWEST_LOST:
        return None
    # "Safe: True" has a vote and "Safe: False" has none, so only one class is ever mentioned.
    return option if kept.keys() - affected or kept.keys() == {option} else None
