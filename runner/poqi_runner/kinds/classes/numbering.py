"""Number the classes of all models alike, whether they give votes or scores.

Whatever is decided here for all models, such as the order or the spelling of the classes, follows
most of them, so that no single model can change it.
"""

import re
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from difflib import get_close_matches
from itertools import chain
from typing import NamedTuple, TypeAlias, cast

import numpy as np

from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_runner.errors import DataError, setting
from poqi_runner.formats.coded import Coded, Indices, text_of
from poqi_runner.reading.answers import Complaints, ModelAnswers, most, usual
from poqi_runner.reading.spelling import are_consecutive_in_any_order, classes_of_labels

GivenClasses: TypeAlias = Iterable[Hashable] | Mapping[int, str] | Mapping[str, int]
"""Class names in order, or a model's ``id2label`` or ``label2id``."""

_Said: TypeAlias = dict[str, Hashable]
"""The distinct answers of one model: the text of each -> its value."""

_MOST_WORDS = 3
"""Number of words above which a vote is treated as a sentence rather than a class name."""

_MANY_CLASSES = 1 << 16
"""Class number above which a vote needs a second model that uses numbers as large."""

_MOST_COMPARED = 200
"""Maximum number of models, and of names, that are compared with each other for a warning."""

_BESIDE = re.compile(r"^(?:the )?answer(?: is|:) |^[*_`\"'(]+|(?<=\w)[.,;:!?*_`\"']+$")
"""Words, quotation marks and punctuation around an answer that do not change its meaning."""


def class_names(given: GivenClasses) -> tuple[Hashable, ...]:
    """Return the names of the classes in the order of their numbers.

    Raises:
        DataError: ``given`` is a text, or a dict that maps neither from nor to class numbers.
    """
    if isinstance(given, str):
        raise DataError(f"{setting('classes')} takes a list of names, not the text {given!r}")
    if not isinstance(given, Mapping):
        return tuple(name.item() if isinstance(name, np.generic) else name for name in given)
    items = cast("Mapping[Hashable, Hashable]", given).items()
    for pairs in ([*items], [(number, name) for name, number in items]):
        if all(text_of(number).isdecimal() for number, _ in pairs):
            names = {int(text_of(number)): name for number, name in pairs}
            if len(names) == len(pairs) and max(names, default=0) < len(pairs) + _MANY_CLASSES:
                return tuple(names.get(n, n) for n in range(max(names, default=-1) + 1))
    raise DataError(f"{setting('classes')} takes a list of names, id2label or label2id")


def is_sentence(text: str) -> bool:
    """Return whether a vote is too long for a class name, and so might be a refusal."""
    return len(text.split()) > _MOST_WORDS


def _some(names: Iterable[Hashable]) -> str:
    shown = [repr(name)[:40] for _, name in zip(range(6), names, strict=False)]
    return ", ".join(shown[:5]) + " ..." * (len(shown) > 5)


def numbered_votes(
    models: Sequence[ModelAnswers],
    classes: Sequence[Hashable],
    complaints: Complaints,
    *,
    is_described: bool = False,
) -> tuple[dict[str, Indices], tuple[Hashable, ...]]:
    """Encode votes as class numbers, with -1 for a missing one.

    Non-negative integers keep their value.  ``1``, ``1.0`` and ``"1"`` are the same class, and so
    are ``"Cat"`` and ``"cat"``.  ``is_described`` is True if a schema says what is missing.

    Returns:
        ``(votes of each usable model, class names)``; the names are empty if votes are numbers.

    Raises:
        DataError: too many models are unusable, or -1 could mean a class or a missing vote.
    """
    coded = {one.name: cast("Coded", one.values) for one in models}
    vocabularies = {id(one.values): one.values for one in coded.values()}
    texts = {key: [*map(text_of, values)] for key, values in vocabularies.items()}
    said = {
        name: {own[n]: one.values[n] for n in one.used if own[n]}
        for name, one in coded.items()
        for own in [texts[id(one.values)]]
    }
    if classes:
        numbers, names = _in_given_classes(models, said, classes, complaints), tuple(classes)
    else:
        if not is_described:
            _drop_minus_one(models, said, complaints)
        numbers, names = _in_own_classes(models, said, complaints)
    lookups = {
        key: np.array([numbers.get(text, ABSTAINS) for text in own], np.int64)
        for key, own in texts.items()
    }
    usable = [one.name for one in complaints.usable(models)]
    return {name: lookups[id(coded[name].values)][coded[name].codes] for name in usable}, names


def _in_given_classes(
    models: Sequence[ModelAnswers],
    said: Mapping[str, _Said],
    classes: Sequence[Hashable],
    complaints: Complaints,
) -> dict[str, int]:
    """Map each vote to its index in ``classes``.  A vote is a class's name, or else its index."""
    exact = {text_of(name): number for number, name in reversed([*enumerate(classes)])}
    folded = {text.casefold(): number for text, number in exact.items()}
    numbers = {}
    for text in {*chain(*said.values())}:
        if (number := exact.get(text, folded.get(text.casefold()))) is not None:
            numbers[text] = number
    # If the names are numbers themselves, an index could be mistaken for a name.
    if not any(map(str.isdecimal, exact)) or not most(
        numbers.keys() & own for own in said.values()
    ):
        for text in {*chain(*said.values())} - numbers.keys():
            if (index := _index_in(text, len(classes))) is not None:
                numbers[text] = index
    unknown = {
        name: [own[t] for t in own if t not in numbers and t != "-1"] for name, own in said.items()
    }
    is_common = most(unknown.values())
    for one in models:
        if unknown[one.name]:
            what = (
                f"answers {unknown[one.name][0]!r}, which is not one of the {len(classes)} "
                f"classes, {_some(classes)}"
            )
            if is_common or len(unknown[one.name]) == len(said[one.name]):
                complaints.fault(
                    one, f"{what}; to look for them in texts, use {setting('options')}"
                )
            else:
                complaints.problem(one, what)
    return numbers


def _index_in(text: str, classes: int) -> int | None:
    """Return the class number in a name such as ``3`` or ``LABEL_3``; None for other names."""
    match = re.fullmatch(r"(?:LABEL_)?([0-9]{1,9})", text)
    return int(match[1]) if match and int(match[1]) < classes else None


def _drop_minus_one(
    models: Sequence[ModelAnswers], said: Mapping[str, _Said], complaints: Complaints
) -> None:
    """Take -1 for a missing vote if few models give it among class numbers.

    Raises:
        DataError: half of the models give it, so that it may well be a class.
    """
    users = [one for one in models if "-1" in said[one.name]]
    if not users or not most(all(t.isdigit() or t == "-1" for t in own) for own in said.values()):
        return
    if 2 * len(users) >= len(models):
        names = sorted({int(t) for own in said.values() for t in own if t.isdecimal()})
        raise DataError(
            f"-1 can mean a class or a missing answer; use {setting('missing', -1)}, or name the "
            f"classes with {setting('classes', [-1, *names] if len(names) < 9 else None)}"
        )
    for one in users:
        del said[one.name]["-1"]
        complaints.problem(
            one, f"answers -1; if that is a class, name all with {setting('classes')}"
        )


def _is_class_number(text: str, value: Hashable) -> bool:
    return type(value) in (int, float) and text.isdigit() and int(text) <= LARGEST_LABEL


def _in_own_classes(
    models: Sequence[ModelAnswers], said: Mapping[str, _Said], complaints: Complaints
) -> tuple[dict[str, int], tuple[Hashable, ...]]:
    """Number the classes that occur in the votes; return text -> number, and the names."""
    answering = [own for own in said.values() if own]
    if most(all(map(_is_class_number, own, own.values())) for own in answering):
        return _as_numbers(models, said, complaints), ()
    _check_common_names(models, said, complaints)
    usable = {one.name: said[one.name] for one in complaints.usable(models)}
    keys, warnings = _keys(usable)
    spellings: dict[str, Counter[tuple[str, Hashable]]] = {}
    for own in usable.values():
        for pair in own.items():
            spellings.setdefault(keys[pair[0]], Counter())[pair] += 1
    order = sorted(spellings, key=_numbers_first)
    names = tuple(_usual_spelling(spellings[key]) for key in order)
    if len(models) > 1 and all(counts.total() == 1 for counts in spellings.values()):
        if len(names) > max(len(models), sum(one.rows for one in models) / 2):
            warnings += (
                "no two models ever give the same answer; if they answer in free text, use "
                f"{setting('kind', 'texts')}, or list the possible answers with "
                f"{setting('options')}",
            )
    complaints.warn(*(warnings or _like_free_texts([*map(str, names)])))
    numbers = {key: number for number, key in enumerate(order)}
    return {text: numbers[key] for text, key in keys.items()}, names


def _usual_spelling(users: Counter[tuple[str, Hashable]]) -> Hashable:
    """Return the value of the ``(text, value)`` with most users, in any order of models."""
    return min(users, key=lambda pair: (-users[pair], pair[0], isinstance(pair[1], str)))[1]


def _as_numbers(
    models: Sequence[ModelAnswers], said: Mapping[str, _Said], complaints: Complaints
) -> dict[str, int]:
    """Let each vote be its own class number, as most models mean it; other votes are invalid."""
    numbers = {"False": 0, "True": 1}
    numbers |= {
        t: int(t) for t in chain(*said.values()) if t.isascii() and t.isdigit() and len(t) < 12
    }
    tops = sorted(max((numbers.get(text, 0) for text in own), default=0) for own in said.values())
    limit = LARGEST_LABEL
    if most_faults(len(models)):  # The largest number sets the size of every table of classes.
        limit = min(limit, max(_MANY_CLASSES, 1000 * tops[-2]))
    numbers = {text: number for text, number in numbers.items() if number <= limit}
    for one in models:
        if odd := [value for text, value in said[one.name].items() if text not in numbers]:
            complaints.problem(one, f"answers {_some(odd)}, but the others give class numbers")
    return numbers


def _keys(said: Mapping[str, _Said]) -> tuple[dict[str, str], tuple[str, ...]]:
    """Merge votes that differ only in case, unless more models use both spellings than may lie.

    Returns:
        ``(keys, warnings)``: a dict from each vote to its canonical spelling, and a warning if two
        spellings stay apart.
    """
    keys = {text: text.casefold() for text in chain(*said.values())}
    if any(type(value) is bool for own in said.values() for value in own.values()):
        keys |= {text: key for text, key in (("0", "false"), ("1", "true")) if text in keys}
    both: dict[str, list[tuple[str, str, str]]] = {}
    for name, own in said.items() if len({*keys.values()}) < len(keys) else ():
        first: dict[str, str] = {}
        twice = {keys[text]: text for text in own if first.setdefault(keys[text], text) != text}
        for key, text in twice.items():
            both.setdefault(key, []).append((name, first[key], text))
    apart = {key: users[0] for key, users in both.items() if len(users) > most_faults(len(said))}
    warnings = [
        f"{name} answers {one!r} and {other!r}, which count as different answers; to ignore the "
        f"spelling, use {setting('kind', 'texts')}"
        for name, one, other in apart.values()
    ]
    return {text: text if key in apart else key for text, key in keys.items()}, (*warnings[:1],)


def _check_common_names(
    models: Sequence[ModelAnswers], said: Mapping[str, _Said], complaints: Complaints
) -> None:
    """Find models that call the classes by other names than most do, such as ``LABEL_0``.

    Such a model is not wrong, and must not look like a liar.

    Raises:
        DataError: no names are common to most models.
    """
    camps: list[tuple[set[str], list[ModelAnswers]]] = []
    for one in models if len(models) <= _MOST_COMPARED else ():
        own = {text.casefold() for text in said[one.name]}
        if 1 < len(own) <= np.count_nonzero(np.bincount(one.array.ravel().astype(int)) > 2):
            near = [camp for camp in camps if camp[0] & own]
            camps = [camp for camp in camps if not camp[0] & own]
            camps.append((own.union(*(c[0] for c in near)), [*chain(*(c[1] for c in near)), one]))
    if not 1 < len(camps) < sum(len(members) for _, members in camps):
        return
    _, members = max(camps, key=lambda camp: len(camp[1]))
    for one in [one for camp in camps if camp[1] is not members for one in camp[1]]:
        complaints.fault(
            one,
            f"answers {_some(sorted(said[one.name]))}, but {members[0].name} answers "
            f"{_some(sorted(said[members[0].name]))}; use the same names for all models",
        )


def _like_free_texts(answers: Sequence[str]) -> tuple[str, ...]:
    """Return a warning if one vote is another with punctuation or a sentence around it."""
    known: dict[str, str] = {}
    for answer in answers:
        other = known.setdefault(_BESIDE.sub("", answer.casefold()), answer)
        if other.casefold() != answer.casefold():
            return (
                f"{other!r} and {answer!r} count as different answers; if models answer in free "
                f"text, use {setting('kind', 'texts')}",
            )
    every = {*answers}
    for text in answers:
        if is_sentence(text) and {*re.findall(r"\w+", text)} & every - {text}:
            return (
                f"{text[:60]!r} counts as an answer of its own; if it means one of the other "
                f"answers, list the possible answers with {setting('options')}",
            )
    return ()


def _numbers_first(text: str) -> tuple[bool, float, str]:
    """Return a sort key that puts numbers first, in ascending order, and then words."""
    try:
        return (False, number, text) if (number := float(text)) == number else (True, 0.0, text)
    except ValueError:
        return True, 0.0, text


class ClassAxis(NamedTuple):
    """Common order of the classes of models that give scores.

    Attributes:
        names: the names in the common order; empty if they are only the numbers from 0.
        columns: name of each usable model -> the position of each of its columns in the common
            order; None if it has that order already.
        ordered: True if class numbers have a meaning, because most models share one order.
    """

    size: int
    names: tuple[Hashable, ...]
    columns: Mapping[str, Indices | None]
    ordered: bool = True


def common_classes(
    models: Sequence[ModelAnswers], given: Sequence[Hashable], complaints: Complaints
) -> ClassAxis:
    """Match the columns of scores by their names, or by position where they have none.

    ``given`` has the user's names in order.

    Raises:
        DataError: too many models do not fit the others, or ``given`` does not fit the models.
    """
    width = usual(max(one.array.shape[-1], 2) for one in models)
    unnamed = [one for one in models if len(one.classes) < 2]
    are_positions = 2 * len(unnamed) > len(models)
    for one in models:
        size = max(one.array.shape[-1], 2)
        is_positional = one in unnamed or are_positions
        if size > max(20 * width, 1000) or (
            size != width and is_positional and 2 * len(unnamed) >= len(models)
        ):
            complaints.fault(one, _other_width(size, width))
    named = [one for one in complaints.usable(models) if one not in unnamed]
    spellings: dict[str, Counter[tuple[str, Hashable]]] = {}
    for name, users in Counter(chain(*(one.classes for one in named))).items():
        spellings.setdefault(text_of(name), Counter())[text_of(name), name] += users
    own = _named_columns(named, tuple(map(text_of, given)), complaints)
    _drop_other_names(complaints.usable(named), own, given, complaints, len(models))
    named = complaints.usable(named)
    lists = [own[one.name] for one in named]
    followers = Counter(lists)
    longest = min(lists, key=lambda names: (-followers[names], -len(names), names), default=())
    texts = (*longest, *sorted({*chain(*lists)} - {*longest}, key=_numbers_first))
    ordered = not lists or most(names == longest for names in lists)
    by_index = {_index_in(text, len(texts)): text for text in texts}
    are_indices = by_index.keys() == {*range(len(texts))}
    if are_positions and are_indices:
        # Most models number their columns from 0, and so a few cannot renumber them.
        texts, ordered = tuple(by_index[index] for index in range(len(texts))), True
    elif most(not one.complete for one in named):
        texts = tuple(sorted(texts, key=_numbers_first))
    if not ordered and are_consecutive_in_any_order(texts):
        texts, ordered = tuple(sorted(texts, key=int)), True
    are_given = {*texts} <= {*map(text_of, given)}
    if are_positions and not are_given and (len(texts) > width or not ordered):
        for one in named:
            complaints.fault(
                one,
                "names its classes in an order of its own, but most models do not name them; "
                f"name them for all models, or with {setting('classes')}",
            )
        texts, ordered = (), True
    elif are_positions and not given and not are_indices:
        complaints.warn_of_names(named, "classes", texts)
    names = tuple(_usual_spelling(spellings[text]) if text in spellings else text for text in texts)
    if given and texts and {*map(text_of, given)} >= {*texts}:
        texts, ordered = tuple(map(text_of, given)), True
    elif given and (len(given) != (len(texts) or width) or {*map(text_of, given)} & {*texts}):
        raise DataError(
            f"class names: {len(given)} given, such as {given[0]}, but the outputs have "
            f"{len(texts) or width}{f', such as {texts[0]}' if texts else ''}; name each of them "
            f"with {setting('classes')}"
        )
    size, order = len(texts) or width, {text: index for index, text in enumerate(texts)}
    columns: dict[str, Indices | None] = {}
    for one in complaints.usable(models):
        if one not in unnamed:
            is_moved = own[one.name] != texts
            columns[one.name] = np.array([order[t] for t in own[one.name]]) if is_moved else None
            if one.complete and (lacking := [t for t in texts if t not in {*own[one.name]}]):
                complaints.warn(
                    f"{one.title}: it has no class {_some(lacking)}, which counts as probability 0"
                )
        elif max(one.array.shape[-1], 2) != size:
            complaints.fault(one, _other_width(max(one.array.shape[-1], 2), size))
        elif not ordered:
            complaints.fault(
                one,
                "does not say which class is which, but other models have them in different "
                f"orders, such as {', '.join(texts[:3])}; name them for all models",
            )
        else:
            columns[one.name] = None
    is_counted = not given and texts == tuple(map(str, range(size)))
    return ClassAxis(size, () if is_counted else tuple(given) or names, columns, ordered)


def _drop_other_names(
    named: Sequence[ModelAnswers],
    own: Mapping[str, tuple[str, ...]],
    given: Sequence[Hashable],
    complaints: Complaints,
    models: int,
) -> None:
    """Let the few of all ``models`` whose classes do not fit the user's names have no vote."""
    known = {*map(text_of, given)}
    unknown = {one.name: frozenset(own[one.name]) - known for one in named}
    # The user's names replace those of most models if they have none in common.
    usual_names = usual([*[frozenset[str]()] * (models - len(named)), *unknown.values()])
    odd = [one for one in named if unknown[one.name] - usual_names]
    if len({*unknown.values()}) == 1 and all(known.isdisjoint(own[one.name]) for one in odd):
        return
    for one in odd if given and 2 * len(odd) < models else ():
        complaints.fault(
            one,
            f"has the class {min(unknown[one.name] - usual_names)!r}, which is not one of "
            f"{_some(given)}; use the same names for all models",
        )


def _other_width(own: int, others: int) -> str:
    return (
        f"has scores for {own} classes, and other models for {others}; name the columns, such as "
        "with pandas.DataFrame(scores, columns=model.classes_)"
    )


def _named_columns(
    models: Sequence[ModelAnswers], given: tuple[str, ...], complaints: Complaints
) -> dict[str, tuple[str, ...]]:
    """Spell the classes of each model as most models do, and find those whose names do not fit."""
    own = {one.name: tuple(map(text_of, one.classes)) for one in models}
    for one in models:
        indices = [_index_in(text, len(given)) for text in own[one.name]]
        if None not in indices and {*own[one.name]}.isdisjoint(given):
            own[one.name] = tuple(given[index or 0] for index in indices)
        elif (found := classes_of_labels(own[one.name], given)) and len({*found.values()}) == len(
            found
        ):
            own[one.name] = tuple(given[found[text]] for text in own[one.name])
    sets = Counter(map(frozenset, own.values()))
    if len(sets) < 2:
        return own
    known = max(own.values(), key=lambda t: (sets[frozenset(t)], len(t), -sum(map(len, t)), t))
    folded = {name.casefold(): name for name in known}
    for one in models:
        names = own[one.name]
        found = classes_of_labels(names, known) if one.complete else None
        spelled = tuple(known[found[t]] if found else folded.get(t.casefold(), t) for t in names)
        if len({*spelled}) == len(names) and (found or len(folded) == len(known)):
            own[one.name] = spelled
    counts = Counter(chain(*own.values()))
    for one in sorted(models, key=lambda one: own[one.name] != known, reverse=True):
        names = own[one.name]
        alone = [name for name in names if 2 * counts[name] <= len(models) and name not in known]
        lacking = [name for name in known if name not in {*names}]
        near = [
            name
            for text in alone[:_MOST_COMPARED]
            for name in get_close_matches(text, lacking[:_MOST_COMPARED], 1)
        ]
        if len(alone) == len(names) and (one.complete or len(names) < one.rows):
            complaints.fault(
                one,
                f"has the classes {_some(names)}, but other models have {_some(known)}; use the "
                "same names for all models",
            )
        elif one.complete and lacking and alone and (near or not given):
            complaints.fault(
                one,
                f"has no class {(near or lacking)[0]!r}, which another model has, but "
                f"{alone[0]!r}; use the same names for all models",
            )
        elif one.complete and lacking and not given and names == tuple(map(str, range(len(names)))):
            complaints.fault(
                one,
                f"has {len(names)} columns called 0, 1 and so on, but another model has "
                f"{len(known)}, so it is unclear which class is missing; call them by their "
                "classes, "
                f"or use {setting('classes', sorted(known, key=_numbers_first))} if the names are "
                "right",
            )
    return own
