"""Turn sets of tags, marks of 0 and 1, and scores into a vote on each tag."""

from collections import Counter
from collections.abc import Hashable, Sequence
from typing import cast

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.formats.coded import Coded, Indices, text_of
from poqi_runner.reading.answers import Complaints, ModelAnswers, most, usual

_MOST_OWN_TAGS = 100
"""Number of tags that a model may give although no other does.  If it has more, none counts."""


def tag_votes(
    models: Sequence[ModelAnswers], given: Sequence[Hashable], complaints: Complaints
) -> tuple[dict[str, Indices], tuple[Hashable, ...]]:
    """Convert sets of tags, marks of 0 and 1, probabilities or logits to votes.

    ``given`` has the user's names of the tags.

    Returns:
        ``(votes, tags)``.  The votes of a model have a last axis with 1 for each tag that it gives,
        0 for one that it does not, and -1 where it abstains.  ``tags`` can be empty.
    """
    tags = _tag_names(models, given, complaints)
    columns = {text_of(tag): index for index, tag in enumerate(tags)}
    arrays = [one for one in models if not isinstance(one.values, Coded)]
    width = len(tags) or usual(one.array.shape[-1] for one in arrays or models)
    are_logits = most(_share_outside(one.array) > 1 / 3 for one in arrays)
    votes = {}
    for one in models:
        if isinstance(one.values, Coded):
            marks = np.zeros((len(one.values.values), len(tags)), np.int64)
            for row, own in zip(marks, one.values.values, strict=True):
                texts = map(text_of, cast("frozenset[Hashable]", own or ()))
                row[[columns[text] for text in texts if text in columns]] = 1
                row -= own is None
            votes[one.name] = marks[one.values.codes]
        elif not one.classes and one.array.shape[-1] != width:
            complaints.fault(one, f"has {one.array.shape[-1]} tags, but there are {width}")
        elif (marks := _marks(one, are_logits, complaints)).size and not one.classes:
            votes[one.name] = marks
        elif marks.size:
            places = {text_of(tag): index for index, tag in enumerate(one.classes)}
            if lacking := [text for text in columns if text not in places and one.complete]:
                complaints.problem(one, f"has no column for the tag {lacking[0]!r}")
            rest = np.full((len(marks), 1), ABSTAINS if one.complete else 0)
            order = np.array([places.get(text, -1) for text in columns], np.int64)
            votes[one.name] = np.hstack([marks, rest])[:, order]
    return votes, tags


def _tag_names(
    models: Sequence[ModelAnswers], given: Sequence[Hashable], complaints: Complaints
) -> tuple[Hashable, ...]:
    """Return all tags: in the order that most tables have, and else in alphabetic order."""
    named = {}
    for one in models:
        sets = (
            [one.values.values[n] for n in one.values.used] if isinstance(one.values, Coded) else []
        )
        tags = {tag for own in sets for tag in cast("frozenset[Hashable]", own or ())}
        named[one.name] = one.classes or tuple(sorted(tags, key=str))
    if not most(one.classes or isinstance(one.values, Coded) for one in models):
        widths = [one.array.shape[-1] for one in models if not isinstance(one.values, Coded)]
        fitting = [names for names in named.values() if len(names) == usual(widths)]
        if fitting and not given:
            naming = [one for one in models if named[one.name] == usual(fitting)]
            complaints.warn_of_names(naming, "tags", usual(fitting))
        return tuple(given) or (usual(fitting) if fitting else ())
    counts = Counter(text for names in named.values() for text in {*map(text_of, names)})
    found: dict[str, Hashable] = {}
    for one in models:
        own = [tag for tag in named[one.name] if counts[text_of(tag)] == 1]
        # Where a liar is tolerated, a tag of only one model cannot win.
        if most_faults(len(models)) and len(own) > (
            0 if one.classes and one.complete else _MOST_OWN_TAGS
        ):
            complaints.warn(f"only {one.name} has the tag {own[0]!r}, which is left out")
            named[one.name] = tuple(tag for tag in named[one.name] if counts[text_of(tag)] > 1)
        found |= {text_of(tag): tag for tag in named[one.name] if text_of(tag) not in found}
    first = [*map(text_of, usual(one.classes for one in models))]
    return tuple(found[text] for text in dict.fromkeys([*first, *sorted(found)]) if text in found)


def _share_outside(numbers: AnyArray) -> float:
    return float(((numbers < 0) | (numbers > 1)).mean())


def _marks(model: ModelAnswers, are_logits: bool, complaints: Complaints) -> Indices:
    """Apply the threshold that fits a model's own numbers; the result is empty after a fault.

    ``are_logits`` says what most models give, and settles it if a few numbers are outside 0 to 1.
    """
    numbers = model.array.astype(np.float64)
    outside = _share_outside(numbers)
    is_marks = np.isin(numbers[~np.isnan(numbers)], (0, 1)).all()
    is_logits = outside > 1 / 3 or (are_logits and not is_marks and (outside or numbers.size < 8))
    if is_logits and numbers.size >= 20 and np.nanmin(numbers) >= 0:
        complaints.fault(
            model,
            f"has numbers from 0 to {np.nanmax(numbers):g}, by which every tag would be true; give "
            f"probabilities or logits, or use {setting('kind', 'numbers')}",
        )
        return np.empty(0, np.int64)
    middle = 0.0 if is_logits else 0.5
    invalid = np.isnan(numbers) if is_logits else ~((numbers >= 0) & (numbers <= 1))
    if invalid.any():
        first = tuple(np.argwhere(invalid)[0])
        what = f"has {numbers[first]:g} for a tag in row {first[0]}, which is not from 0 to 1"
        complaints.problem(model, what, is_gap=bool(np.isnan(numbers[invalid]).all()))
    return np.where(invalid | (numbers == middle), ABSTAINS, numbers > middle)
