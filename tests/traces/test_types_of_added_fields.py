"""A trace stores a field of any usual immutable type, and names the field that it cannot store."""

import json
from collections import namedtuple
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from enum import Enum, Flag, IntEnum, auto
from fractions import Fraction
from random import Random
from typing import Any, ClassVar, Literal, NamedTuple, NewType, Optional

import itf_py
import pytest

from poqi.command_line.errors import failure
from poqi.main import main
from poqi_common.errors import Exit
from poqi_core.messages.events import Event, TimeOut
from poqi_core.messages.message_types import Decision
from poqi_core.protocols import published
from poqi_traces import TraceError
from poqi_traces.itf.codec import Json, UnstorableError, decode, encode, parse
from tests.checker.helpers.edited_functions import edit
from tests.soaking import scaled


class Phase(Enum):
    FIRST = auto()
    SECOND = "1"


class Level(IntEnum):
    LOW = 0
    HIGH = 7


class Seen(Flag):
    VOTE = auto()
    COMMIT = auto()


class Pair(NamedTuple):
    phase: Phase
    voters: frozenset[int]


@dataclass(frozen=True)
class Counted:
    LIMIT: ClassVar[int] = 3
    count: int
    twice: int = field(init=False, default=0)


@dataclass(frozen=True)
class GraceOver:
    view: int


Bare = namedtuple("Bare", "left right")  # Its fields have no annotations.

LEAVES: list[tuple[Any, list[object]]] = [
    (int, [0, -3, 10**30]),
    (bool, [False, True]),
    (str, ["", "U_OF_UNIT", "two words"]),
    (bytes, [b"", b"\x00\xff"]),
    (float, [0.1, -2.0]),
    (Fraction, [Fraction(1, 3), Fraction(2)]),
    (Decimal, [Decimal("0.10")]),
    (Literal[1, 2], [1, 2]),
    (Literal["1", 1, None, False], ["1", 1, None, False]),
    (Literal[Phase.FIRST], [Phase.FIRST]),
    (Phase, [*Phase]),
    (Level, [*Level]),
    (Seen, [Seen(0), Seen.VOTE, Seen.VOTE | Seen.COMMIT]),
    (NewType("Round", int), [4]),
    (Pair, [Pair(Phase.SECOND, frozenset({8, 0}))]),
    (Counted, [Counted(1)]),
    (Bare, [Bare(1, "a")]),
    (tuple[()], [()]),
    (tuple, [(), (1, "a", None, (True,)), (Decision(0, 1, 2),)]),
    (frozenset, [frozenset({(1, 2), Fraction(1, 2)})]),
    (object, [None, 3, b"a"]),
]


def _draw(random: Random, depth: int) -> tuple[Any, list[object]]:
    """Return an annotation, and some values that have it."""
    if depth == 0:
        return random.choice(LEAVES)
    (one, ones), (other, others) = _draw(random, depth - 1), _draw(random, random.randrange(depth))
    return random.choice(
        [
            (frozenset[one], [frozenset(), frozenset(ones)]),
            (tuple[one, ...], [(), tuple(ones)]),
            (Sequence[one], [tuple(ones)]),
            (tuple[one, other], [(ones[-1], others[0])]),
            (Optional[one], [None, *ones]),  # noqa: UP045  # An edit may spell it so.
            (one | other, [*ones, *others]),
        ]
    )


def _vote(hint: object) -> type:
    return make_dataclass("Vote", [("added", hint)], frozen=True)


def test_a_field_of_any_usual_type_is_read_back_as_it_was() -> None:
    random = Random(0)
    drawn = [_draw(random, 1 + at % 3) for at in range(scaled(ci=60, soak=5000))]
    for hint, values in [*LEAVES, *drawn]:
        kind = _vote(hint)
        for value in values:
            text = json.dumps(encode(kind, kind(value)))
            assert decode(kind, parse(text), "vote") == kind(value), (hint, text)


def test_a_member_is_also_read_by_the_value_that_earlier_releases_wrote() -> None:
    mood = Enum("Mood", {"UNKNOWN": None, "CALM": "calm", "ODD": "CALM"})
    assert encode(mood, mood.CALM) == "CALM"
    assert [decode(mood, text, "") for text in ("calm", "CALM", "None")] == [mood.CALM] * 2 + [
        mood.UNKNOWN
    ]
    with pytest.raises(TraceError, match="one of UNKNOWN, CALM, ODD"):
        decode(mood, "angry", "")


def _has_marked_variant(value: Json) -> bool:
    """Return whether a variant holds a pair, a set, a mapping or a number without a record."""
    if isinstance(value, list):
        return any(map(_has_marked_variant, value))
    if not isinstance(value, dict):
        return False
    inner = value.get("value") if "tag" in value else None
    is_marked = isinstance(inner, dict) and any(name.startswith("#") for name in inner)
    return is_marked or any(map(_has_marked_variant, value.values()))


def test_itf_py_reads_every_field_but_those_that_the_manual_names() -> None:
    random = Random(1)
    drawn = [_draw(random, 1 + at % 3) for at in range(scaled(ci=60, soak=5000))]
    for hint, values in [*LEAVES, *drawn]:
        kind = _vote(hint)
        for stored in (encode(kind, kind(value)) for value in values):
            with (
                pytest.raises(ValueError, match="#")
                if _has_marked_variant(stored)
                else nullcontext()
            ):
                itf_py.value_from_json(stored)


def test_a_subclass_is_stored_only_if_it_equals_its_base() -> None:
    pair = type("NamedPair", (Pair,), {})(Phase.FIRST, frozenset())
    assert decode(Pair, encode(Pair, pair), "pair") == pair
    with pytest.raises(UnstorableError, match="of the type Longer"):
        encode(GraceOver, type("Longer", (GraceOver,), {})(0))


def test_a_set_has_one_spelling_which_another_library_reads() -> None:
    texts = [encode(frozenset[int], frozenset(order)) for order in ([0, 8], [8, 0])]
    assert texts[0] == texts[1]
    assert set(itf_py.value_from_json(texts[0])) == {0, 8}


@pytest.mark.parametrize(
    ("hint", "value", "found"),
    [
        (complex, 1j, "complex"),
        (range, range(2), "range"),
        (frozenset[complex], frozenset({1j}), "complex"),
        (tuple, (Phase.FIRST,), "Phase"),
        (int, None, "NoneType"),
        (int, Fraction(1, 2), "Fraction"),
        (bool, 2, "int"),
        (float, float("inf"), "float"),
        (Literal[1, 2], 3, "int"),
        (tuple[int, int], (1,), "tuple"),
        (tuple[int, ...], frozenset({1}), "frozenset"),
        (TimeOut, GraceOver(0), "GraceOver"),
        (Event, GraceOver(0), "GraceOver"),
    ],
)
def test_any_other_value_is_refused_with_its_field_and_type(
    hint: object, value: object, found: str
) -> None:
    kind = _vote(hint)
    with pytest.raises(UnstorableError, match=rf"store Vote\.added, .* the type {found};") as error:
        encode(tuple[kind, ...], (kind(value),))
    assert failure(error.value, []) == (str(error.value), Exit.MISUSE)


@pytest.mark.slow
def test_a_check_reports_a_violation_that_it_cannot_store(monkeypatch, capsys, tmp_path) -> None:
    edit(monkeypatch, published, "on_preprepare", "heard=True", "heard=1j")
    options = "-n 4 -f 1 --network rounds --predictions AAB? --property view-consistency --first"
    file = tmp_path / "run.itf.json"
    assert main(["check", *options.split(), "--workers", "1", "--trace", str(file)]) == 1
    printed = capsys.readouterr()
    assert "violated" in printed.out
    assert "cannot store ViewLog.heard" in " ".join(printed.err.split())
    assert not file.exists()


def test_an_annotation_that_cannot_be_resolved_declares_nothing() -> None:
    kind = _vote("Missing")
    assert decode(kind, encode(kind, kind(1)), "") == kind(1)
    with pytest.raises(UnstorableError, match="cannot store Vote"):
        encode(kind, kind(Phase.FIRST))


@pytest.mark.parametrize(
    ("hint", "text"),
    [
        (frozenset[int], {"#set": [1, 1]}),
        (frozenset[int], [1]),
        (Literal[1, 2], 3),
        (Literal[1, 2], True),
        (Phase, "THIRD"),
        (Seen, "4"),
        (bytes, "FF"),
        (Decimal, "x"),
        (complex, "1j"),
    ],
)
def test_a_damaged_value_is_refused_with_its_place(hint: object, text: Json) -> None:
    with pytest.raises(TraceError, match=r"^vote\.added: "):
        decode(_vote(hint), {"added": text}, "vote")
