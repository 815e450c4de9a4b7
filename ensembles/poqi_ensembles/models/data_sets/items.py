"""The items of a data set: their parts, and which of these are inputs and true labels."""

import re
from collections.abc import Collection, Mapping, Sequence
from os import PathLike, fspath
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.models.data_sets.collation import is_array, plain, plain_with_singles
from poqi_ensembles.models.estimators.estimator import class_text
from poqi_ensembles.models.images.pictures import ENDINGS, is_picture
from poqi_runner.errors import DataError, setting

_FILE_NAME = re.compile(r".+(\.[A-Za-z][A-Za-z0-9]{1,3})")

_ENDING = re.compile(r"\.[A-Za-z]\w*$")


class Item(NamedTuple):
    """One item of a data set.

    Attributes:
        parts: the input and what follows it, without tensors and images.
        pictures: the keys of the input that had Pillow images; None if the input itself was one.
        fields: the names of the parts, if the item is a named tuple.
        later_pictures: ``(position, key)`` for the Pillow images in the other parts.
    """

    parts: tuple[object, ...]
    pictures: tuple[object, ...] = ()
    fields: tuple[str, ...] = ()
    later_pictures: tuple[tuple[int, object], ...] = ()

    def pictures_in(self, position: int) -> tuple[object, ...]:
        """Return the keys of a part that had Pillow images; None if the part itself was one."""
        later = (key for at, key in self.later_pictures if at == position)
        return tuple(later) if position else self.pictures


def item_of(given: object, *, is_named: bool = False) -> Item:
    """Take an input, or a tuple or a list that begins with one.

    If a part ``is_named`` by the user, any tuple or list has parts, in any order.

    Raises:
        DataError: it is neither, or an image has transparent parts.
    """
    own = tuple(given) if is_named and isinstance(given, list) else _parts_of(given)
    if not own:
        raise _unclear_parts(0)
    first, *others = own
    parts = (
        _plain_part(first) if isinstance(first, Mapping) else plain(first),
        *map(_plain_part, others),
    )
    if not is_named:
        check_input(parts, 0)
    later = ((at, key) for at, part in enumerate(others, 1) for key in _find_pictures(part))
    return Item(parts, _find_pictures(first), getattr(given, "_fields", ()), tuple(later))


def check_input(parts: Sequence[object], position: int) -> None:
    """Check the part that is taken for the input, although the user has not named it.

    Raises:
        DataError: it is one number among several parts, and so can be an index or a feature.
    """
    if len(parts) > 2 and isinstance(parts[position], int | float | np.floating):
        raise _unclear_parts(len(parts))


def _plain_part(part: object) -> object:
    if isinstance(part, Mapping):
        part = {
            key: fspath(cell) if isinstance(cell, PathLike) else cell for key, cell in part.items()
        }
    return plain_with_singles(part)


def _find_pictures(part: object) -> tuple[object, ...]:
    fields = part if isinstance(part, Mapping) else {None: part}
    return tuple(
        key for key, value in fields.items() if not isinstance(value, bytes) and is_picture(value)
    )


def _parts_of(item: object) -> tuple[object, ...]:
    """Take a list such as ``[tensor, label]`` for a tuple; a list of numbers is one input."""
    if isinstance(item, list) and item and not isinstance(item[0], int | float):
        return tuple(item) if len(item) == 2 or not isinstance(item[0], str) else (item,)
    return item if isinstance(item, tuple) else (item,)


def _unclear_parts(count: int) -> DataError:
    return DataError(
        f"an item of the data set has {count} parts, and it is unclear which are the input; give "
        "(input, label), with several numbers or texts in one array or list; or name the "
        f"positions with {setting('usecols')} and {setting('label_col')}"
    )


def number_of_arguments(items: Sequence[Item]) -> int:
    """Return how many parts come before the label: 2 for ``(tokens, mask, label)``.

    Raises:
        DataError: the items have several texts, or are nested lists.
    """
    width, count = min(len(item.parts) for item in items), 1
    while count < width - 1:
        column = [item.parts[count] for item in items]
        if all(map(is_single, column)) or not all(map(is_array, column)):
            break
        count += 1
    if width > 2 and count == 1 and isinstance(items[0].parts[0], str):
        texts = [item.parts[1] for item in items if isinstance(item.parts[1], str)]
        if 2 * len({*texts}) > len(items) and not _are_file_names(texts):
            raise _unclear_parts(width)
    if width > 2 and all(isinstance(part, list) for part in items[0].parts):
        raise _unclear_parts(width)
    return count


def is_single(label: object) -> bool:
    """Return whether a plain value is one number or text."""
    if isinstance(label, np.ndarray | np.generic):
        return label.size == 1
    return isinstance(label, str | int | float | PathLike | None)


def text_of_label(label: object) -> str:
    """Write a label that :func:`is_single` as a text; "" if it is missing."""
    value = label.item() if isinstance(label, np.ndarray | np.generic) else label
    return "" if value is None or value != value else class_text(value)


def why_no_classes(labels: Sequence[object], classes: Sequence[str]) -> str:
    """Say why plain values cannot be true labels; "" if they can.  ``classes`` are the user's."""
    if not all(map(is_single, labels)):
        return "the data set has not one label for each input"
    texts = [*map(text_of_label, labels)]
    distinct = {*texts}
    if distinct <= {*classes}:
        return ""
    if len(distinct) == 1 and re.fullmatch(r"-\d+", texts[0]):
        return f"the data set has the label {texts[0]} for each input"
    if isinstance(labels[0], PathLike) or _are_file_names(texts):
        return f"the data set has names of files, such as {texts[0]}, in place of labels"
    return why_no_classes_of(texts, len(classes)) if classes else ""


def why_no_classes_of(labels: Sequence[str], classes: int) -> str:
    """Say why labels cannot be among that many ``classes``, as indices cannot; "" if they can."""
    known = [label for label in labels if label != "-1"]
    if len({*known}) == len(known) > classes:
        return (
            f"the data set has another label for each of its {len(labels):,} inputs, but there are "
            f"only {counted(classes, 'class')}"
        )
    return ""


def are_paths(texts: Collection[str], *, needs_ending: bool) -> bool:
    """Return whether different texts are paths, although they repeat in the items as classes do.

    Paths have a folder, or share their endings.  Classes such as ``sci.med`` do neither.
    """
    endings = {found[0] if (found := _ENDING.search(text)) else "" for text in texts}
    if all("/" in text or "\\" in text for text in texts):
        return not (needs_ending and "" in endings)
    return "" not in endings and 2 * len(endings) <= len(texts)


def _are_file_names(texts: Sequence[str]) -> bool:
    """Return whether texts name files; classes such as ``sci.med`` look so too, but repeat."""
    endings = {found[1].lower() if (found := _FILE_NAME.fullmatch(text)) else "" for text in texts}
    are_distinct = len({*texts}) == len(texts) > len(endings)
    return "" not in endings and (endings <= ENDINGS or are_distinct)
