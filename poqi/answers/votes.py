"""Encode votes as class numbers, merging "Cat" and "cat"; reject unknown classes.

A missing vote becomes -1.
"""

import re
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple, TypeAlias, cast

import numpy as np
from numpy.typing import NDArray

from poqi.answers.refusals_and_thoughts import is_sentence
from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.file_formats.number_parsing import without_zero_decimals
from poqi_runner.large_arrays import AnyArray

Answers: TypeAlias = AnyArray
"""Array of one model's votes: strings, numbers or Python objects."""


_BESIDE = re.compile(r"^(?:the )?answer(?: is|:) |^[*_`\"'(]+|(?<=\w)[.,;:!?*_`\"']+$")
"""Words, quotation marks and punctuation around an answer that do not change its meaning."""


class Votes(NamedTuple):
    """Votes of all models, encoded as class numbers.

    Attributes:
        labels: each model's class number, or -1 for a missing vote; int64, shape (models, samples).
            Masks have additional axes for the pixels.
        classes: the class names, indexed by class number; empty if the classes are unnamed.
        warnings: messages about votes that may have been misinterpreted.
    """

    labels: NDArray[np.int64]
    classes: tuple[Hashable, ...] = ()
    warnings: tuple[str, ...] = ()


class _Distinct(NamedTuple):
    """Distinct votes of one model, like the result of ``numpy.unique``.

    Attributes:
        values: the distinct votes.
        indexes: for each sample or pixel, the index of its vote in ``values``.
        texts: the string form of each entry of ``values``; None for a missing vote.
    """

    values: list[Hashable]
    indexes: NDArray[np.int64]
    texts: list[str | None]


def numbered_votes(nodes: Mapping[str, Answers], classes: Sequence[Hashable] = ()) -> Votes:
    """Encode the votes of all models as class numbers.

    Non-negative integer votes keep their value.  ``1``, ``1.0`` and ``"1"`` are the same class.  So
    are ``"Cat"`` and ``"cat"``, unless a single model uses both spellings.  All arrays must have
    the same shape.

    Raises:
        ValueError: a vote is neither a string nor a number, a vote is not in ``classes``, or -1
            could mean either a class or a missing vote.
    """
    if not classes and all(answers.dtype.kind in "iu" for answers in nodes.values()):
        labels = np.stack([*nodes.values()])
        if labels.min(initial=0) >= 0 and labels.max(initial=0) <= LARGEST_LABEL:
            return Votes(labels.astype(np.int64))
    if any(answers.dtype.kind in "iuf" for answers in nodes.values()):
        # If one model votes True and another one 1, they vote for the same class.
        nodes = {
            name: one.astype(int) if one.dtype.kind == "b" else one for name, one in nodes.items()
        }
    distinct = {name: _distinct(name, answers) for name, answers in nodes.items()}
    texts = {name: one.texts for name, one in distinct.items()}
    keys, warnings = _spelled_alike(texts | {"classes": [*map(answer_text, classes)]})
    given = {
        keys[text]: value
        for one in reversed(distinct.values())  # So that the spelling of the first model is kept.
        for value, text in zip(one.values, one.texts, strict=True)
        if text is not None
    }
    numbers, names = _numbered(given, classes)
    answered = sum(
        int(np.isin(one.indexes, [index for index, text in enumerate(one.texts) if text]).sum())
        for one in distinct.values()
    )
    if len(given) == answered > len(nodes) > 1 and not classes:
        warnings += (
            "no two models ever give the same answer; if they answer in free text, use "
            "kind='texts', or list the possible answers with options=[...]",
        )
    if not warnings:
        answers = [*map(str, reversed(given.values()))]
        warnings = _alike_as_texts(answers) or _around_others(answers)
    labels = np.stack(
        [
            np.array([ABSTAINS if text is None else numbers[keys[text]] for text in one.texts])[
                one.indexes
            ].reshape(nodes[name].shape)
            for name, one in distinct.items()
        ]
    )
    return Votes(labels.astype(np.int64), names, () if classes else warnings)


def _around_others(answers: Sequence[str]) -> tuple[str, ...]:
    """Return a warning if one vote is a sentence that contains another vote as a word."""
    for text in answers:
        if is_sentence(text) and {*re.findall(r"\w+", text)} & {*answers} - {text}:
            return (
                f"{text[:60]!r} counts as an answer of its own; if it means one of the other "
                "answers, list the possible answers with options=[...]",
            )
    return ()


def _distinct(name: str, answers: Answers) -> _Distinct:
    """Find the distinct votes of the model ``name``.

    Raises:
        ValueError: a vote is neither a string nor a number.
    """
    if answers.dtype.kind in "biuf":
        found, indexes = np.unique(answers, return_inverse=True)
        values = found.tolist()
    else:
        cells = answers.ravel().tolist()
        try:
            order = {value: index for index, value in enumerate(dict.fromkeys(cells))}
        except TypeError:
            kind = next(type(cell).__name__ for cell in cells if not isinstance(cell, Hashable))
            raise ValueError(
                f"{name} has answers of type {kind}; an answer must be a string, a number or "
                "None; for bounding boxes, use kind='boxes'"
            ) from None
        values, indexes = [*order], np.fromiter(map(order.__getitem__, cells), np.int64, len(cells))
    return _Distinct(values, indexes.reshape(-1), [*map(answer_text, values)])


def answer_text(value: Hashable) -> str | None:
    """Normalize a vote to a string for comparison; return None for a missing vote."""
    try:
        if value is None or value != value:
            return None
    except TypeError:  # A comparison with pandas.NA has no truth value.
        return None
    return without_zero_decimals(str(value).strip()) or None


def _spelled_alike(
    nodes: Mapping[str, Iterable[str | None]],
) -> tuple[dict[str, str], tuple[str, ...]]:
    """Merge votes that differ only in case, unless a single model uses both spellings.

    Returns:
        ``(keys, warnings)``: a dict from each vote to its canonical spelling, and a warning if a
        model uses two spellings.
    """
    keys: dict[str, str] = {}
    apart: dict[str, tuple[str, str, str]] = {}
    for name, texts in nodes.items():
        own: dict[str, str] = {}
        for text in texts:
            if text is not None:
                folded = keys[text] = text.casefold()
                if own.setdefault(folded, text) != text:
                    apart.setdefault(folded, (name, own[folded], text))
    if not apart:
        return keys, ()
    keys = {text: text if key in apart else key for text, key in keys.items()}
    name, one, other = next(iter(apart.values()))
    warning = (
        f"{name} answers {one!r} and {other!r}, which count as different answers; to ignore the "
        "spelling, use kind='texts'"
    )
    return keys, (warning,)


def _alike_as_texts(answers: Iterable[str]) -> tuple[str, ...]:
    """Return a warning if two votes differ only in punctuation or words like "the answer is"."""
    known: dict[str, str] = {}
    for answer in answers:
        other = known.setdefault(_BESIDE.sub("", answer.casefold()), answer)
        if other.casefold() != answer.casefold():
            return (
                f"{other!r} and {answer!r} count as different answers; if models answer in free "
                "text, use kind='texts'",
            )
    return ()


def _numbered(
    given: Mapping[str, Hashable], classes: Sequence[Hashable]
) -> tuple[dict[str, int], tuple[Hashable, ...]]:
    """Assign a number to each class.

    ``given`` maps the string form of each distinct vote to its original value.

    Returns:
        ``(numbers, names)``: a dict from each key of ``given`` to its class number, and the class
        names, indexed by number.

    Raises:
        ValueError: a vote is not in ``classes``, or -1 could mean either a class or a missing vote.
    """
    if classes:
        return _named(given, classes), tuple(classes)
    if "-1" in given and all(text.removeprefix("-").isdigit() for text in given):
        names = sorted(map(int, given))
        raise ValueError(
            "-1 can mean a class or a missing answer: name the classes, such as "
            f"classes={names if len(names) < 5 else [*names[:3], ...]}, or write None where there "
            "is no answer"
        )
    if all(text.isdigit() and type(value) in (int, float) for text, value in given.items()):
        if max(map(int, given), default=0) <= LARGEST_LABEL:
            return {text: int(text) for text in given}, ()
    order = sorted(given, key=_numbers_first)
    return {text: number for number, text in enumerate(order)}, tuple(given[one] for one in order)


def _named(given: Mapping[str, Hashable], classes: Sequence[Hashable]) -> dict[str, int]:
    """Map each vote in ``given`` to the index of its class in ``classes``.

    Votes can be class names, such as "cat", or class indexes, such as 0.

    Raises:
        ValueError: a vote is neither a name nor an index of a class.
    """
    texts = {cast("str", answer_text(one)): number for number, one in enumerate(classes)}
    folded = {text.casefold(): number for text, number in texts.items()}
    numbers = {text: texts.get(text, folded.get(text.casefold())) for text in given}
    unknown = [text for text, number in numbers.items() if number is None and text != "-1"]
    if len(unknown) == len(given) - ("-1" in given):
        if all(text.isdigit() and int(text) < len(classes) for text in unknown):
            numbers, unknown = {text: int(text) for text in unknown}, []
    if unknown:
        raise ValueError(
            f"{given[unknown[0]]!r} is not one of the {len(classes)} classes, such as "
            f"{classes[0]!r}; to count other answers as missing, use options= instead of classes="
        )
    return {text: ABSTAINS if number is None else number for text, number in numbers.items()} | (
        {"-1": ABSTAINS} if "-1" in given and numbers.get("-1") is None else {}
    )


def _numbers_first(text: str) -> tuple[bool, float, str]:
    """Return a sort key that puts numbers first, in ascending order, and then words."""
    try:
        return False, float(text), text
    except ValueError:
        return True, 0.0, text
