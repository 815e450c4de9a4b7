"""Turn sets of tags, marks of 0 and 1, and scores into a vote on each tag."""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import chain
from typing import cast

import numpy as np

from poqi_common.words import counted, inflected
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.kinds.class_spellings import doubts_about_strangers
from poqi_ensembles.reading.answers import Complaints, ModelAnswers, most, usual
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting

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
            votes[model.name] = _marks_of_sets(model.values, columns, len(tags))
        elif not model.classes and model.array.shape[-1] != width:
            complaints.fault(
                model,
                f"has {counted(model.array.shape[-1], 'tag')}, but there "
                f"{inflected(width, 'is', 'are')} {width}",
            )
        elif (marks := _marks(model, are_logits, complaints)).size:
            votes[model.name] = _in_order(marks, model, columns, complaints)
    return votes, tags


def _marks_of_sets(sets: Coded, columns: Mapping[str, int], width: int) -> Indices:
    """Return 1 for each tag in a model's sets and 0 for the others; -1 for a missing set."""
    marks = np.zeros((len(sets.values), width), np.int64)
    for row, own in zip(marks, sets.values, strict=True):
        if own is None:
            row[:] = ABSTAINS
        else:
            texts = map(text_of, cast("frozenset[Hashable]", own))
            row[[columns[text] for text in texts if text in columns]] = 1
    return np.asarray(marks[sets.codes])


def _in_order(
    marks: Indices, model: ModelAnswers, columns: Mapping[str, int], complaints: Complaints
) -> Indices:
    """Put the marks of a model that names its tags in the order of ``columns``."""
    if not model.classes:
        return marks
    places = {text_of(tag): index for index, tag in enumerate(model.classes)}
    lacking = [text for text in columns if text not in places]
    if lacking and model.complete:
        complaints.problem(model, f"has no column for the tag {lacking[0]!r}")
    # A model that lists only its best tags denies the others; a full table has no opinion.
    rest = np.full((len(marks), 1), ABSTAINS if model.complete else 0)
    order = np.array([places.get(text, -1) for text in columns], np.int64)
    return np.hstack([marks, rest])[:, order]


def _tag_names(
    models: Sequence[ModelAnswers], chosen: Sequence[Hashable], complaints: Complaints
) -> tuple[Hashable, ...]:
    """Return all tags: in the order that most tables have, and else in alphabetic order."""
    named = {model.name: _own_tags(model) for model in models}
    if not most(model.classes or isinstance(model.values, Coded) for model in models):
        return tuple(chosen) or _names_from_few(models, named, complaints)
    spelled: dict[str, Hashable] = {}
    for tags in _without_lone_tags(models, named, complaints):
        spelled = {text_of(tag): tag for tag in tags} | spelled
    first = map(text_of, usual(model.classes for model in models))
    order = dict.fromkeys([*first, *sorted(spelled)])
    return tuple(spelled[text] for text in order if text in spelled)


def _own_tags(model: ModelAnswers) -> tuple[Hashable, ...]:
    """Return the names of a model's columns, or else the tags in its sets."""
    if model.classes or not isinstance(model.values, Coded):
        return model.classes
    sets = (cast("frozenset[Hashable]", model.values.values[n] or ()) for n in model.values.used)
    return tuple(sorted({*chain(*sets)}, key=str))


def _names_from_few(
    models: Sequence[ModelAnswers],
    named: Mapping[str, tuple[Hashable, ...]],
    complaints: Complaints,
) -> tuple[Hashable, ...]:
    """Return names for the unnamed columns of most models, if another model has as many tags."""
    width = usual(model.array.shape[-1] for model in models if not isinstance(model.values, Coded))
    fitting = [names for names in named.values() if len(names) == width]
    if not fitting:
        return ()
    names = usual(fitting)
    complaints.warn_of_names([one for one in models if named[one.name] == names], "tags", names)
    return names


def _without_lone_tags(
    models: Sequence[ModelAnswers],
    named: Mapping[str, tuple[Hashable, ...]],
    complaints: Complaints,
) -> Iterator[Sequence[Hashable]]:
    """Yield the tags of each model, but not those by which one alone would widen every table."""
    users = Counter(text for names in named.values() for text in {*map(text_of, names)})
    for model in models:
        tags = named[model.name]
        lone = [tag for tag in tags if users[text_of(tag)] == 1]
        # Sets have rare tags, whereas a column that no other table has is a mistake.
        allowed = 0 if model.classes and model.complete else _MOST_OWN_TAGS
        # Where a liar is tolerated, a tag of only one model cannot win.
        if most_faults(len(models)) and len(lone) > allowed:
            complaints.warn(f"only {model.name} has the tag {lone[0]!r}, which is left out")
            shared = (text for text, count in users.items() if count > 1)
            complaints.warn(*doubts_about_strangers({model.name: lone}, shared, len(models)))
            tags = tuple(tag for tag in tags if users[text_of(tag)] > 1)
        yield tags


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
