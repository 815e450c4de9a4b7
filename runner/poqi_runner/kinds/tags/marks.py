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
    models: Sequence[ModelAnswers], chosen: Sequence[Hashable], complaints: Complaints
) -> tuple[dict[str, Indices], tuple[Hashable, ...]]:
    """Convert sets of tags, marks of 0 and 1, probabilities or logits to votes.

    ``chosen`` has the user's names of the tags.

    Returns:
        ``(votes, tags)``.  The votes of a model have a last axis with 1 for each tag that it gives,
        0 for one that it does not, and -1 where it abstains.  ``tags`` can be empty.
    """
    tags = _tag_names(models, chosen, complaints)
    columns = {text_of(tag): index for index, tag in enumerate(tags)}
    arrays = [model for model in models if not isinstance(model.values, Coded)]
    width = len(tags) or usual(model.array.shape[-1] for model in arrays or models)
    are_logits = most(_share_outside(model.array) > 1 / 3 for model in arrays)
    votes = {}
    for model in models:
        if isinstance(model.values, Coded):
            marks = np.zeros((len(model.values.values), len(tags)), np.int64)
            for row, own in zip(marks, model.values.values, strict=True):
                texts = map(text_of, cast("frozenset[Hashable]", own or ()))
                row[[columns[text] for text in texts if text in columns]] = 1
                row -= own is None
            votes[model.name] = marks[model.values.codes]
        elif not model.classes and model.array.shape[-1] != width:
            complaints.fault(model, f"has {model.array.shape[-1]} tags, but there are {width}")
        elif (marks := _marks(model, are_logits, complaints)).size and not model.classes:
            votes[model.name] = marks
        elif marks.size:
            places = {text_of(tag): index for index, tag in enumerate(model.classes)}
            if lacking := [text for text in columns if text not in places and model.complete]:
                complaints.problem(model, f"has no column for the tag {lacking[0]!r}")
            rest = np.full((len(marks), 1), ABSTAINS if model.complete else 0)
            order = np.array([places.get(text, -1) for text in columns], np.int64)
            votes[model.name] = np.hstack([marks, rest])[:, order]
    return votes, tags


def _tag_names(
    models: Sequence[ModelAnswers], chosen: Sequence[Hashable], complaints: Complaints
) -> tuple[Hashable, ...]:
    """Return all tags: in the order that most tables have, and else in alphabetic order."""
    named = {}
    for model in models:
        sets = (
            [model.values.values[n] for n in model.values.used]
            if isinstance(model.values, Coded)
            else []
        )
        tags = {tag for own in sets for tag in cast("frozenset[Hashable]", own or ())}
        named[model.name] = model.classes or tuple(sorted(tags, key=str))
    if not most(model.classes or isinstance(model.values, Coded) for model in models):
        widths = [model.array.shape[-1] for model in models if not isinstance(model.values, Coded)]
        fitting = [names for names in named.values() if len(names) == usual(widths)]
        if fitting and not chosen:
            naming = [model for model in models if named[model.name] == usual(fitting)]
            complaints.warn_of_names(naming, "tags", usual(fitting))
        return tuple(chosen) or (usual(fitting) if fitting else ())
    counts = Counter(text for names in named.values() for text in {*map(text_of, names)})
    spelled: dict[str, Hashable] = {}
    for model in models:
        own = [tag for tag in named[model.name] if counts[text_of(tag)] == 1]
        # Where a liar is tolerated, a tag of only one model cannot win.
        if most_faults(len(models)) and len(own) > (
            0 if model.classes and model.complete else _MOST_OWN_TAGS
        ):
            complaints.warn(f"only {model.name} has the tag {own[0]!r}, which is left out")
            named[model.name] = tuple(tag for tag in named[model.name] if counts[text_of(tag)] > 1)
        spelled |= {text_of(tag): tag for tag in named[model.name] if text_of(tag) not in spelled}
    first = [*map(text_of, usual(model.classes for model in models))]
    return tuple(
        spelled[text] for text in dict.fromkeys([*first, *sorted(spelled)]) if text in spelled
    )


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
