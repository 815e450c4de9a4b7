"""Which part of a data set's items has their true labels.  If two could have them, none does."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from poqi_common.words import joined
from poqi_ensembles.models.data_sets.items import (
    are_paths,
    text_of_label,
    why_no_classes,
    why_no_classes_of,
)
from poqi_ensembles.models.data_sets.parts import ItemPart, has_numbers
from poqi_runner.errors import setting

type LabelColumns = Mapping[ItemPart, Sequence[object]]
"""Each part that stands where a label can stand -> its value for each input."""


class LabelChoice(NamedTuple):
    """What has become of the parts that stand where a label can stand.

    Attributes:
        truth: the true label of each input; empty if no part was taken.
        parts: the parts that are dealt with: the labels and their copies, or what a warning names.
        indices: the parts that were passed over only because they differ for each input.
        has_fractions: True if one of these has fractions, as the targets of a regression do.
        varying: if ``truth`` is a constant that follows the one of the ``indices``, the labels in
            that part, which count if it turns out not to be an index.
    """

    truth: Sequence[str] = ()
    parts: Sequence[ItemPart] = ()
    indices: Sequence[ItemPart] = ()
    has_fractions: bool = False
    warnings: Sequence[str] = ()
    varying: Sequence[str] = ()


def may_be_label(part: ItemPart, named: str | None) -> bool:
    """Return whether a key of a dict is the one that the user has ``named``, or like ``label``."""
    return part.is_called_label if named is None else part.key == named


def choose_label(columns: LabelColumns, classes: Sequence[str]) -> LabelChoice:
    """Take the one part that can have the true labels.  ``classes`` are the user's."""
    reasons = {part: why_no_classes(values, classes) for part, values in columns.items()}
    texts = {part: list(map(text_of_label, columns[part])) for part in columns if not reasons[part]}
    possible = [part for part in texts if any(texts[part])] or list(texts)
    if not possible:
        return _refuse_first(columns, reasons)
    possible = _without_paths(possible, texts, classes)
    # Until the models show how many classes there are, the part with the fewest values stands in.
    count = len(classes) or min(len(set(texts[part])) for part in possible)
    indices = [part for part in possible if why_no_classes_of(texts[part], count)]
    first, *others = [part for part in possible if part not in indices] or possible
    if not _is_constant(texts[first]):
        others = [part for part in others if part.is_called_label or not _is_constant(texts[part])]
    if not all(_is_copy(columns[first], columns[part]) for part in others):
        return LabelChoice(warnings=[describe_rivals([first, *others])])
    if classes:
        return LabelChoice(texts[first], [first, *others])
    numbers = [text for part in indices if has_numbers(columns[part]) for text in texts[part]]
    choice = LabelChoice(texts[first], [first, *others], indices, "." in "".join(numbers))
    if _is_constant(texts[first]) and indices == possible[:1] and not first.is_called_label:
        return choice._replace(varying=texts[indices[0]])
    return choice


def _is_constant(texts: Sequence[str]) -> bool:
    return len(set(texts)) == 1


def _without_paths(
    parts: Sequence[ItemPart], texts: Mapping[ItemPart, Sequence[str]], classes: Sequence[str]
) -> list[ItemPart]:
    """Drop the parts with paths if another is left.  In the first, ``a/b`` can well be a class."""

    def has_paths(part: ItemPart) -> bool:
        distinct = set(texts[part])
        is_class = part.is_called_label or distinct <= set(classes)
        return not is_class and are_paths(distinct, needs_ending=part == parts[0])

    return [part for part in parts if not has_paths(part)] or list(parts)


def _refuse_first(columns: LabelColumns, reasons: Mapping[ItemPart, str]) -> LabelChoice:
    for part, values in columns.items():
        named = part if has_numbers(values) else None
        return LabelChoice(parts=[part], warnings=[describe_unused(reasons[part], named)])
    return LabelChoice()


def _is_copy(labels: Sequence[object], others: Sequence[object]) -> bool:
    """Return whether two parts are equal, or if one has a name for each number of the other."""
    pairs = set(zip(map(text_of_label, labels), map(text_of_label, others), strict=True))
    if has_numbers(labels) == has_numbers(others):
        return all(label == other for label, other in pairs)
    return all(len(set(column)) == len(pairs) < len(labels) for column in zip(*pairs, strict=True))


def describe_rivals(parts: Sequence[ItemPart]) -> str:
    """Say that each of several parts can have the true labels."""
    return (
        f"{joined([part.text for part in parts])} can each be the true label, so none is taken; "
        f"give its position or key with {setting('label_col')}"
    )


def describe_unused(reason: str, part: ItemPart | None) -> str:
    """Say why what a ``part`` has in the place of labels is not used."""
    warning = f"{reason}, so its labels are not used"
    if part is None:
        return warning
    return f"{warning}; if {part.text} is an input, name all inputs with {setting('usecols')}"
