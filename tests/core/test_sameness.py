"""Two values with the same key cannot be told apart, and a value without a key is named."""

import builtins
import pickle
from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass, field, fields, is_dataclass, make_dataclass
from decimal import Decimal
from enum import Enum, Flag, IntEnum, StrEnum
from fractions import Fraction
from functools import cached_property
from itertools import combinations
from random import Random
from types import MappingProxyType
from typing import NamedTuple

import numpy as np
import pytest

from poqi_core.sameness import KeyedNumbering, NoKeyError, are_same, distinct, key_of


class Proposed(NamedTuple):
    label: object


class Announced(NamedTuple):
    label: object


@dataclass(frozen=True, slots=True)
class Noted:
    label: object
    note: object = field(default=None, compare=False, repr=False)


@dataclass(frozen=True)
class Open:
    label: object

    @cached_property
    def text(self) -> str:
        return repr(self.label)


class Tagged(int):
    pass


class Text(str):
    __slots__ = ("tag",)


class Row(tuple):
    pass


NAMESAKE = make_dataclass("Noted", ["label"], frozen=True)
Level, Word = IntEnum("Level", {"LOW": 0, "HIGH": 1}), StrEnum("Word", ["a"])
Side, Bits = Enum("Side", ["LEFT", "RIGHT"]), Flag("Bits", ["ONE", "TWO"])


def tagged(value, tag):
    value.tag = tag
    return value


def list_leaves() -> list:
    """Return values that all differ, most of them equal to others; each is a new object."""
    return [
        *(None, 0, 1, 8, False, True, 0.0, -0.0, 1.0, float("nan"), 1j, 1 + 0j),
        *(Fraction(0), Fraction(1), Decimal(1), Decimal("1.0"), np.int64(1), np.float64(1)),
        *(np.float32(1), np.True_, *Level, *Side, Bits(0), Bits(1), Bits(3), Word.a, "a", b"a"),
        *(Tagged(1), tagged(Tagged(1), 1), tagged(Tagged(1), True), Text("a")),
        *(tagged(Text("a"), 1), (), Row(), frozenset([0, 8]), frozenset([8, 0])),
    ]


WRAPPERS = [
    *(Proposed, Announced, Noted, Open, NAMESAKE),
    lambda part: Noted(1, part),
    lambda part: (part,),
    lambda part: Row([part]),
    lambda part: tagged(Row([1]), part),
    lambda part: frozenset([part]),
]
if frozen := getattr(builtins, "frozendict", None):
    WRAPPERS += [lambda part: frozen(a=part, b=1), lambda part: frozen(b=1, a=part)]


def draw(random: Random) -> object:
    value = random.choice(list_leaves())
    for _ in range(random.randrange(3)):
        value = random.choice(WRAPPERS)(value)
    return value


def observe(value: object) -> tuple:
    """Return what ``type``, ``repr``, attributes, iteration and ``match`` tell a rule."""
    match value:
        case Proposed(label) | Announced(label):
            parts = [label]
        case Mapping():
            parts = [*value.items()]
        case tuple() | frozenset():
            parts = [*value]
        case _:
            parts = (
                [getattr(value, one.name) for one in fields(value)] if is_dataclass(value) else []
            )
    parts += [value.tag] if hasattr(value, "tag") else []
    return type(value), repr(value), *map(observe, parts)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", range(3))
def test_law_values_have_the_same_key_just_if_nothing_tells_them_apart(seed: int) -> None:
    random, numbering = Random(seed), KeyedNumbering()
    values = [*list_leaves(), *(draw(random) for _ in range(120))]
    rows = [(one, observe(one), key_of(one), numbering.number(one)) for one in values]
    twins = 0
    for (one, seen, key, number), (other, its_seen, its_key, its_number) in combinations(rows, 2):
        is_same = seen == its_seen
        assert (key == its_key) == (number == its_number) == is_same, (one, other)
        assert are_same(one, other) == is_same, (one, other)
        twins += is_same
    assert twins > 20
    assert len(distinct(values)) == len(numbering) == len({seen for _, seen, _, _ in rows})


def test_a_numbering_is_not_misled_by_the_address_of_a_freed_value() -> None:
    numbering = KeyedNumbering()
    for number in [*range(50)] * 3:
        assert numbering.number((Proposed(number),)) == number
        assert (Announced(number),) not in numbering
    copied = pickle.loads(pickle.dumps(numbering))
    del numbering
    assert [copied.number((Proposed(number),)) for number in range(60)] == [*range(60)]


def test_a_cached_property_changes_no_key() -> None:
    used = Open(1)
    assert used.text == "1"
    assert key_of(used) == key_of(Open(1))


@dataclass(frozen=True)
class OwnEquality:
    def __eq__(self, other: object) -> bool:
        return True

    def __hash__(self) -> int:
        return 0


class OwnText(str):
    __slots__ = ()
    __eq__, __hash__ = object.__eq__, object.__hash__


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        ([], "a tuple"),
        (set(), "frozenset"),
        (OrderedDict(), "pairs"),
        (MappingProxyType({}), "pairs"),
        (np.zeros(1), "a tuple"),
        (object(), "NamedTuple"),
        (int, "Enum"),
        (OwnEquality(), "__eq__"),
        (OwnText(), "__eq__"),
        (make_dataclass("Changing", [], unsafe_hash=True)(), "frozen=True"),
        (make_dataclass("ByIdentity", [], frozen=True, eq=False)(), "NamedTuple"),
    ],
)
def test_any_other_value_is_refused_with_its_field(value: object, advice: str) -> None:
    with pytest.raises(NoKeyError) as raised:
        key_of(Proposed(Noted((), (1, frozenset(), value))))
    text = str(pickle.loads(pickle.dumps(raised.value)))
    assert "Noted.note" in text
    assert type(value).__name__ in text
    assert advice in text.partition(";")[2]
