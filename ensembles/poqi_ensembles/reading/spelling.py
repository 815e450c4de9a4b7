"""Match differently spelled sample or class names, such as ``7`` and ``007.png``."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from unicodedata import normalize

from poqi_ensembles.formats.coded import without_zero_decimals


def are_consecutive(names: Sequence[str]) -> bool:
    """Return whether names are consecutive integers in ascending order, such as 5, 6, 7."""
    return are_consecutive_in_any_order(names) and [*map(int, names)] == sorted(map(int, names))


def are_consecutive_in_any_order(cells: Sequence[str]) -> bool:
    """Return whether names are consecutive integers in any order, such as 7, 5, 6."""
    if not cells or not all(cell.isascii() and cell.isdigit() for cell in cells):
        return False
    values = sorted(map(int, cells))
    return values == list(range(values[0], values[0] + len(values)))


def words(name: str) -> list[str]:
    """Split a name into words, such as ``P`` and ``Cat`` for ``P(Cat)``."""
    return re.findall(r"[^\W_]+", name)


def series_of(name: str) -> str:
    """Return what names share that differ only in their numbers, such as ``m1`` and ``m12``."""
    return re.sub(r"\d+", "0", name)


def common_start(texts: Sequence[str]) -> str:
    """Return the longest text with which all texts begin."""
    columns = takewhile(lambda marks: len({*marks}) == 1, zip(*texts, strict=False))
    return "".join(marks[0] for marks in columns)


def _clean(name: str) -> str:
    """Strip whitespace from a name, and unwrap ``="001"``, Excel's way to keep leading zeros."""
    name = normalize("NFC", name).replace("\xa0", " ").strip()
    return re.sub(r'^="(.*)"$', r"\1", name)


def _number(name: str) -> str:
    """Normalize an integer name: both ``007`` and ``7.0`` become ``7``.

    Dates lose the time 00:00:00.  Other names stay the same.
    """
    name = without_zero_decimals(_clean(name)).removesuffix(" 00:00:00")
    with suppress(ValueError):
        return str(int(name))
    return name


def is_file_name(text: str) -> bool:
    """Return whether a text has the ending of a file, as ``7.png`` has."""
    return re.search(r"\w\.[A-Za-z][A-Za-z0-9]{1,3}$", text) is not None


def file_stem(name: str) -> str:
    """Return the lower-case stem of a file path: ``a`` for ``images/A.png``."""
    return re.sub(r"\.[A-Za-z]{2,4}$", "", re.split(r"[/\\]", _clean(name))[-1]).casefold()


def same_samples(ours: Sequence[str], theirs: Sequence[str]) -> dict[str, str] | None:
    """Match the sample names in ``ours`` to those in ``theirs``, tolerating different spellings.

    For example, ``007`` and ``images/007.png`` are the same sample.

    Returns:
        Name in ``ours`` -> name in ``theirs``; None if a sample has no match.
    """
    for spelled in (_clean, _number, file_stem):
        known = {spelled(name): name for name in theirs}
        found = {name: known.get(spelled(name), "") for name in ours}
        if len(known) == len(theirs) and len({*found.values()} - {""}) == len(ours):
            return found
    # Label Studio writes 1a2b3c4d-cat.png for cat.png.
    own = {_clean(name): name for name in ours}
    ends = {own.get(_known_end(name, own), ""): name for name in theirs}
    return {name: ends[name] for name in ours} if {*ours} <= ends.keys() else None


def samples_in_common(ours: Sequence[str], theirs: Sequence[str]) -> dict[str, str]:
    """Return those of ``theirs`` that are samples -> our name; none if too few of them meet."""
    unique = dict.fromkeys(ours)
    names = same_samples(theirs, [*unique]) or {name: name for name in theirs if name in unique}
    # One side counts from 0 and the other from 1, so that every match is off by one.
    is_shifted = len(theirs) - len(names) == 1 and are_consecutive(ours) and are_consecutive(theirs)
    is_enough = 2 * len(names) >= min(len(theirs), len(unique))
    return names if is_enough and not is_shifted else {}


def pair_samples(ours: Sequence[str], theirs: Sequence[str]) -> dict[str, str]:
    """Return each of ``ours`` that is among ``theirs`` -> its spelling there, however few meet.

    Neither side may repeat a name.
    """
    if found := same_samples(ours, theirs):
        return found
    for spelled in (_number, _clean, file_stem):
        own, known = ({spelled(name): name for name in side} for side in (ours, theirs))
        are_distinct = len(own) == len(ours) and len(known) == len(theirs)
        if are_distinct and (shared := own.keys() & known.keys()):
            return {own[name]: known[name] for name in shared}
    return {name: name for name in {*ours} & {*theirs}}


def _known_end(name: str, known: Mapping[str, str]) -> str:
    """Return the longest suffix of ``name`` that is in ``known``: ``cat`` for ``1a2b-cat``.

    The suffix must follow a hyphen, an underscore or a slash.  Return ``""`` if there is none.
    """
    ends = (name[mark.end() :] for mark in re.finditer(r"[/\\_-]", name))
    return next((end for end in ends if end in known), "")


def without_common_parts(names: Sequence[str], part: str = ".") -> tuple[str, ...]:
    """Strip the common prefix and suffix from all names; ``part`` matches what is never split.

    For example, ``P(cat)`` and ``P(dog)`` become ``cat`` and ``dog``.
    """
    if len(names) < 2:
        return tuple(names)
    parts = [re.findall(part, name, re.S) for name in names]
    least = min(map(len, parts))
    before = next((n for n in range(least) if len({own[n] for own in parts}) > 1), least)
    rest = least - before
    after = next((n for n in range(rest) if len({own[-1 - n] for own in parts}) > 1), rest)
    return tuple("".join(own[before : len(own) - after]) for own in parts)


def without_common_words(names: Sequence[str]) -> tuple[str, ...]:
    """Strip only whole words, such as ``_pred`` from ``bert_pred`` and ``vit_pred``."""
    return without_common_parts(names, r"[^\W_]+|.")


def classes_of_labels(labels: Iterable[str], classes: Sequence[str]) -> dict[str, int] | None:
    """Match labels to class names, tolerating different spellings.

    Returns:
        Label -> index in ``classes``; None if a label matches no class.
    """
    labels = [*labels]
    if not classes or not labels or not all(map(str.strip, labels)):
        return None
    folded = [_clean(name).casefold() for name in classes]
    spellings: list[Callable[[str], str]] = [str, _clean, _number]
    if len({*folded}) == len(folded):
        spellings.append(lambda name: _clean(name).casefold())
    for spelled in spellings:
        indices = {spelled(name): index for index, name in enumerate(classes)}
        found = {label: indices[name] for label in labels if (name := spelled(label)) in indices}
        if len(found) == len({*labels}):
            return found
    return (
        _classes_with_label_inside(labels, folded)
        or _classes_without_prefix(labels, classes)
        or _classes_by_synonym(labels, classes)
    )


def _classes_by_synonym(labels: Sequence[str], classes: Sequence[str]) -> dict[str, int] | None:
    """Match labels to classes that list synonyms, such as ``tench`` to ``tench, Tinca tinca``.

    Underscores count as spaces.  If several classes have the label, the right case decides, and
    then the first place in the list.

    Returns:
        Label -> index in ``classes``; None if some label has no match, or several.
    """
    ranked: dict[str, list[tuple[str, bool, bool, int]]] = {}
    for index, name in enumerate(classes):
        for place, one in enumerate(dict.fromkeys([name, *name.split(", ")])):
            text = one.replace("_", " ")
            ranked.setdefault(text.casefold(), []).append((text, place > 0, place > 1, index))
    found = {}
    for label in labels:
        text = _clean(label).replace("_", " ")
        best = sorted((own != text, *rest) for own, *rest in ranked.get(text.casefold(), ()))
        if not best or (best[1:] and best[0][:-1] == best[1][:-1]):
            return None
        found[label] = best[0][-1]
    return found


def _classes_with_label_inside(
    labels: Sequence[str], classes: Sequence[str]
) -> dict[str, int] | None:
    """Match labels to class names that contain them, such as ``cat`` to ``confidence(cat)``.

    The text around the label, here ``confidence(...)``, must be the same for all labels.

    Returns:
        Label -> index in ``classes``; None if some label has no match.
    """
    spelled = {label: _clean(label).casefold() for label in labels}
    if len(spelled) < 2:
        return None
    indices = {name: index for index, name in enumerate(classes)}
    for name in classes:
        before, inside, after = name.partition(spelled[labels[0]])
        found = {
            label: indices[whole]
            for label, text in spelled.items()
            if inside and (whole := before + text + after) in indices
        }
        if len(found) == len(spelled):
            return found
    return None


def _classes_without_prefix(labels: Sequence[str], classes: Sequence[str]) -> dict[str, int] | None:
    """Match labels to classes after stripping a common prefix, as in ``__label__cat``."""
    inner = without_common_parts([_clean(label) for label in labels])
    if inner == tuple(labels) or len({*inner}) < max(len(labels), 2) or not all(inner):
        return None
    found = classes_of_labels(inner, classes)
    return found and {label: found[core] for label, core in zip(labels, inner, strict=True)}
