"""Number the classes of all models alike, whether they give votes or scores.

Whatever is decided here for all models, such as the order or the spelling of the classes, follows
most of them, so that no single model can change it.
"""

import re
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from difflib import get_close_matches
from itertools import chain
from typing import NamedTuple, cast
from unicodedata import decomposition, normalize

import numpy as np

from poqi_common.words import counted
from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.cells import is_number_or_missing
from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.kinds.class_spellings import doubts_about_strangers
from poqi_ensembles.reading.answers import Complaints, ModelAnswers, most, usual
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_ensembles.reading.spelling import are_consecutive_in_any_order, classes_of_labels
from poqi_runner.errors import DataError, setting

type GivenClasses = Iterable[Hashable] | Mapping[int, str] | Mapping[str, int]
"""Class names in order, or a model's ``id2label`` or ``label2id``."""

type _Said = dict[str, Hashable]
"""The distinct answers of one model: the text of each -> its value."""

_MOST_WORDS = 3
"""Number of words above which a vote is treated as a sentence rather than a class name."""

_MANY_CLASSES = 1 << 16
"""Class number above which a vote needs a second model that uses numbers as large."""

_MOST_COMPARED = 200
"""Maximum number of models, and of names, that are compared with each other for a warning."""


def class_names(given: GivenClasses) -> tuple[Hashable, ...]:
    """Return the names of the classes in the order of their numbers.

    Raises:
        DataError: ``given`` is a text, or a dict that maps neither from nor to class numbers.
    """
    if isinstance(given, str):
        raise DataError(f"{setting('classes')} takes a list of names, not the text {given!r}")
    if not isinstance(given, Mapping):
        # The elements of an array or a tensor become plain values.
        return tuple(name.item() if hasattr(name, "item") else name for name in given)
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
    more = " ..." if len(shown) > 5 else ""
    return ", ".join(shown[:5]) + more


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
    complaints.warn(*doubts_about_strangers(unknown, classes, len(models)))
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
    if most(all(map(_is_class_number, own, own.values(), strict=False)) for own in answering):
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
            doubt = (
                "no two models ever give the same answer; if they answer in free text, use "
                f"{setting('kind', 'texts')}, or list the possible answers with "
                f"{setting('options')}"
            )
            warnings += (Doubt(doubt),)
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


def _fold(text: str) -> str:
    """Drop what only a keyboard chooses: case, width, and how accents are coded."""
    if text.isascii():
        return text.lower()
    # Other compatible characters have a meaning of their own, as in 2² beside 22.
    forms = ("<wide>", "<narrow>", "<noBreak>")
    plain = (
        normalize("NFKC", one) if decomposition(one).startswith(forms) else one for one in text
    )
    return normalize(
        "NFC", "".join(one for one in plain if one != "\N{ZERO WIDTH SPACE}").casefold()
    )


def _keys(said: Mapping[str, _Said]) -> tuple[dict[str, str], tuple[str, ...]]:
    """Merge votes that differ only in form, unless more models use both spellings than may lie.

    Returns:
        ``(keys, warnings)``: a dict from each vote to its canonical spelling, and a warning if two
        spellings stay apart.
    """
    keys = {text: _fold(text) for text in chain(*said.values())}
    if any(type(value) is bool for own in said.values() for value in own.values()):
        keys |= {text: key for text, key in (("0", "false"), ("1", "true")) if text in keys}
    both: dict[str, list[tuple[str, str, str]]] = {}
    for name, own in said.items() if len({*keys.values()}) < len(keys) else ():
        first: dict[str, str] = {}
        twice = {keys[text]: text for text in own if first.setdefault(keys[text], text) != text}
        for key, text in twice.items():
            both.setdefault(key, []).append((name, first[key], text))
    apart = {key: users for key, users in both.items() if len(users) > most_faults(len(said))}
    warnings = [
        Doubt(
            f"{name} answers {one!r} and {other!r}, which count as different answers; to ignore "
            f"the spelling, use {setting('kind', 'texts')}; if they differ, name all with "
            f"{setting('classes')}",
            topic=topic_for(1 + len(others), len(said)),
        )
        for (name, one, other), *others in sorted(apart.values(), key=len, reverse=True)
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
    """Return a doubt if one vote is another with a sentence around it."""
    every = {*answers}
    for text in answers:
        if is_sentence(text) and {*re.findall(r"\w+", text)} & every - {text}:
            doubt = (
                f"{text[:60]!r} counts as an answer of its own; if it means one of the other "
                f"answers, list the possible answers with {setting('options')}"
            )
            return (Doubt(doubt),)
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
    width = usual(map(_width, models))
    unnamed = [one for one in models if not _has_names(one)]
    are_positions = 2 * len(unnamed) > len(models)
    _drop_other_widths(models, width, len(unnamed), complaints)

    named = [*filter(_has_names, complaints.usable(models))]
    spellings = _usual_spellings(named)
    own = _named_columns(named, tuple(map(text_of, given)), complaints)
    _drop_other_names(complaints.usable(named), own, given, complaints, len(models))
    named = complaints.usable(named)

    order = _order_of_most([own[one.name] for one in named])
    by_index = _by_index(order.texts)
    if are_positions and by_index is not None:
        # Most models number their columns from 0, and so a few cannot renumber them.
        order = _Order(by_index, is_shared=True)
    else:
        order = _sorted_if_arbitrary(order, named)
    if are_positions and not _fits_positions(order, width, given):
        _drop_own_orders(named, complaints)
        order = _Order((), is_shared=True)
    elif are_positions and not given and by_index is None:
        complaints.warn_of_names(named, "classes", order.texts)

    names = tuple(given) or tuple(map(spellings.get, order.texts, order.texts, strict=False))
    order = _in_given_order(order, given, width)
    size = len(order.texts) or width
    columns = _columns_in_order(models, own, order, size, complaints)
    if not given and _count_from_zero(order.texts):
        names = ()
    return ClassAxis(size, names, columns, order.is_shared)


class _Order(NamedTuple):
    """Names of the classes in their common order; it ``is_shared`` if most models have it."""

    texts: tuple[str, ...]
    is_shared: bool


def _width(model: ModelAnswers) -> int:
    """Return a model's number of classes; a single column is the second of two."""
    return max(int(model.array.shape[-1]), 2)


def _has_names(model: ModelAnswers) -> bool:
    return len(model.classes) > 1


def _count_from_zero(texts: tuple[str, ...]) -> bool:
    return texts == tuple(map(str, range(len(texts))))


def _drop_other_widths(
    models: Sequence[ModelAnswers], width: int, unnamed: int, complaints: Complaints
) -> None:
    """Let models have no vote whose number of classes cannot be matched to the usual ``width``."""
    for one in models:
        # One model with countless classes must not set the size of every table.
        is_huge = _width(one) > max(20 * width, 1000)
        # Names can place a few classes among many, but only if the others have names, too.
        needs_width = 2 * unnamed > len(models) if _has_names(one) else 2 * unnamed >= len(models)
        if is_huge or (needs_width and _width(one) != width):
            complaints.fault(one, _other_width(_width(one), width))


def _usual_spellings(named: Sequence[ModelAnswers]) -> dict[str, Hashable]:
    """Return the text of each class -> its name as most models give it, such as 1 or "1"."""
    spellings: dict[str, Counter[tuple[str, Hashable]]] = {}
    for name, users in Counter(chain(*(one.classes for one in named))).items():
        spellings.setdefault(text_of(name), Counter())[text_of(name), name] += users
    return {text: _usual_spelling(users) for text, users in spellings.items()}


def _order_of_most(lists: Sequence[tuple[str, ...]]) -> _Order:
    """Return the most frequent list of classes, followed by the classes that it lacks."""
    followers = Counter(lists)
    leading = min(lists, key=lambda names: (-followers[names], -len(names), names), default=())
    lacking = sorted({*chain(*lists)} - {*leading}, key=_numbers_first)
    return _Order((*leading, *lacking), not lists or most(names == leading for names in lists))


def _by_index(texts: tuple[str, ...]) -> tuple[str, ...] | None:
    """Sort names such as ``LABEL_1`` and ``LABEL_0`` by number; None if they are other names."""
    by_index = {_index_in(text, len(texts)): text for text in texts}
    if by_index.keys() != {*range(len(texts))}:
        return None
    return tuple(by_index[index] for index in range(len(texts)))


def _sorted_if_arbitrary(order: _Order, named: Sequence[ModelAnswers]) -> _Order:
    """Sort the classes if the models' own orders mean nothing."""
    # Models that give only their best classes list them in the order of their first occurrence.
    if most(not one.complete for one in named):
        order = order._replace(texts=tuple(sorted(order.texts, key=_numbers_first)))
    # Numbers have an order of their own, however the models arrange them.
    if not order.is_shared and are_consecutive_in_any_order(order.texts):
        return _Order(tuple(sorted(order.texts, key=int)), is_shared=True)
    return order


def _fits_positions(order: _Order, width: int, given: Sequence[Hashable]) -> bool:
    """Return whether the names of a few models can be put on the unnamed columns of most."""
    are_given = {*order.texts} <= {*map(text_of, given)}
    return are_given or (order.is_shared and len(order.texts) <= width)


def _drop_own_orders(named: Sequence[ModelAnswers], complaints: Complaints) -> None:
    for one in named:
        complaints.fault(
            one,
            "names its classes in an order of its own, but most models do not name them; "
            f"name them for all models, or with {setting('classes')}",
        )


def _in_given_order(order: _Order, given: Sequence[Hashable], width: int) -> _Order:
    """Return the user's order if it has all classes; else the ``given`` names replace the others.

    Raises:
        DataError: the names are too many or too few, or only some of them are the models' own.
    """
    texts, given_texts = order.texts, tuple(map(text_of, given))
    if not given:
        return order
    if texts and {*given_texts} >= {*texts}:
        return _Order(given_texts, is_shared=True)
    size = len(texts) or width
    if len(given) != size or {*given_texts} & {*texts}:
        example = f", such as {texts[0]}" if texts else ""
        raise DataError(
            f"class names: {len(given)} given, such as {given[0]}, but the outputs have "
            f"{size}{example}; name each of them with {setting('classes')}"
        )
    return order


def _columns_in_order(
    models: Sequence[ModelAnswers],
    own: Mapping[str, tuple[str, ...]],
    order: _Order,
    size: int,
    complaints: Complaints,
) -> dict[str, Indices | None]:
    """Return :attr:`ClassAxis.columns`; a model whose columns cannot be placed has no vote."""
    columns: dict[str, Indices | None] = {}
    for one in complaints.usable(models):
        if _has_names(one):
            columns[one.name] = _places(one, own[one.name], order.texts, complaints)
        elif _width(one) != size:
            complaints.fault(one, _other_width(_width(one), size))
        elif not order.is_shared:
            complaints.fault(
                one,
                "does not say which class is which, but other models have them in different "
                f"orders, such as {', '.join(order.texts[:3])}; name them for all models",
            )
        else:
            columns[one.name] = None
    return columns


def _places(
    model: ModelAnswers, own: tuple[str, ...], texts: tuple[str, ...], complaints: Complaints
) -> Indices | None:
    """Return where a model's ``own`` classes stand among ``texts``; None if they are the same."""
    if own == texts:
        return None
    present = {*own}
    if model.complete and (lacking := [text for text in texts if text not in present]):
        complaints.warn(
            f"{model.title}: it has no class {_some(lacking)}, which counts as probability 0"
        )
    places = {text: index for index, text in enumerate(texts)}
    return np.array([places[text] for text in own])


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
        f"has scores for {counted(own, 'class')}, and other models for {others}; name the columns, "
        "such as with pandas.DataFrame(scores, columns=model.classes_)"
    )


def _named_columns(
    models: Sequence[ModelAnswers], given: tuple[str, ...], complaints: Complaints
) -> dict[str, tuple[str, ...]]:
    """Spell the classes of each model as most models do, and find those whose names do not fit."""
    own = {one.name: _as_given(tuple(map(text_of, one.classes)), given) for one in models}
    sets = Counter(map(frozenset, own.values()))
    if len(sets) < 2:
        return own

    # After the number of users, the most complete and then the plainest names win.
    known = max(own.values(), key=lambda t: (sets[frozenset(t)], len(t), -sum(map(len, t)), t))
    # Numbers have no other spelling: beside the classes 10 and 11, an estimator's 0 is not 10.
    as_they_are = {
        one.name
        for one in models
        if one.has_exact_classes and all(map(is_number_or_missing, (*own[one.name], *known)))
    }
    for one in models:
        if one.name not in as_they_are:
            own[one.name] = _as_known(own[one.name], known, is_complete=one.complete)
    counts = Counter(chain(*own.values()))
    common = {*known} | {name for name, users in counts.items() if 2 * users > len(models)}
    for one in sorted(models, key=lambda one: own[one.name] != known, reverse=True):
        if one.name in as_they_are:
            continue
        if misfit := _misfit(one, own[one.name], known, common, has_given=bool(given)):
            complaints.fault(one, misfit)
    return own


def _as_given(names: tuple[str, ...], given: tuple[str, ...]) -> tuple[str, ...]:
    """Replace a model's names by the user's, if they are their numbers or other spellings."""
    indices = [_index_in(text, len(given)) for text in names]
    if None not in indices and {*names}.isdisjoint(given):
        return tuple(given[index or 0] for index in indices)
    found = classes_of_labels(names, given)
    if found and len({*found.values()}) == len(found):
        return tuple(given[found[text]] for text in names)
    return names


def _as_known(
    names: tuple[str, ...], known: tuple[str, ...], *, is_complete: bool
) -> tuple[str, ...]:
    """Spell a model's names like the ``known`` ones, unless that would merge two classes."""
    found = classes_of_labels(names, known) if is_complete else None
    folded = {name.casefold(): name for name in known}
    if found:
        spelled = tuple(known[found[text]] for text in names)
    elif len(folded) == len(known):
        spelled = tuple(folded.get(text.casefold(), text) for text in names)
    else:
        return names  # The case tells some of the known classes apart.
    return spelled if len({*spelled}) == len(names) else names


def _misfit(
    model: ModelAnswers,
    names: tuple[str, ...],
    known: tuple[str, ...],
    common: set[str],
    *,
    has_given: bool,
) -> str:
    """Say why a model's ``names`` cannot be matched to the ``known`` ones; "" if they can."""
    alone = [name for name in names if name not in common]
    # A model that gives only its best classes may, on a few samples, name none of the others'.
    if len(alone) == len(names) and (model.complete or len(names) < model.rows):
        return (
            f"has the classes {_some(names)}, but other models have {_some(known)}; use the "
            "same names for all models"
        )
    present = {*names}
    lacking = [name for name in known if name not in present]
    if not model.complete or not lacking or model.has_exact_classes:
        return ""
    # One name too many and one too few are probably two spellings of the same class.
    near = _similar_names(alone, lacking)
    if alone and (near or not has_given):
        return (
            f"has no class {(near or lacking)[0]!r}, which another model has, but "
            f"{alone[0]!r}; use the same names for all models"
        )
    # A data frame numbers its columns from 0, whichever classes the model has seen.
    if not has_given and _count_from_zero(names):
        return (
            f"has {len(names)} columns called 0, 1 and so on, but another model has {len(known)}, "
            "so it is unclear which class is missing; call them by their classes, or use "
            f"{setting('classes', sorted(known, key=_numbers_first))} if the names are right"
        )
    return ""


def _similar_names(names: Sequence[str], among: Sequence[str]) -> list[str]:
    return [
        similar
        for name in names[:_MOST_COMPARED]
        for similar in get_close_matches(name, among[:_MOST_COMPARED], 1)
    ]
