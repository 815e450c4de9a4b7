"""Users' code may have type parameters, ``type`` aliases, and hints that nothing imports."""

import json
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Literal, NamedTuple

import numpy as np
import pytest

import poqi
from poqi_common.fingerprint import Fingerprint
from poqi_common.type_hints import expand, read_hints
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_traces.itf.codec import decode, encode
from tests.changed_cores import answered, copy_with, edit_file, run_with
from tests.checker.helpers.edited_functions import run_source
from tests.soaking import seed_range

if TYPE_CHECKING:
    from collections.abc import Hashable

type Same[T] = T
type Row[T] = tuple[T, ...]
type Maybe[T] = T | None
type Tree = tuple[Tree, ...] | int
type Unknown = Hashable


class Box[T](NamedTuple):
    value: T


@dataclass(frozen=True)
class Stored[Number: int]:
    boxes: Row[Box[Fraction]]
    tree: Tree
    number: Number
    first: Hashable
    second: Maybe[Unknown]


def draw_hint(random: Random, depth: int) -> tuple[object, object]:
    """Return a type as it is spelled with aliases, and without them."""
    if depth == 0:
        return (random.choice([int, bool, Fraction, Literal[1, "a"]]),) * 2
    spelled, plain = draw_hint(random, depth - 1)
    return random.choice(
        [
            (Same[spelled], plain),
            (Row[spelled], tuple[plain, ...]),
            (Maybe[spelled], plain | None),
            (frozenset[spelled] | str, frozenset[plain] | str),
            (tuple[spelled, Unknown], tuple[plain, object]),
        ]
    )


def test_aliases_change_no_type() -> None:
    for seed in seed_range(ci=200, soak=5_000):
        spelled, plain = draw_hint(Random(seed), seed % 5)
        assert expand(spelled) == plain, spelled


def test_a_parameter_is_its_argument_or_its_bound() -> None:
    assert read_hints(Box[Row[int]]) == {"value": tuple[int, ...]}
    assert read_hints(Box) == {"value": object}
    assert read_hints(Stored)["number"] is int
    assert read_hints(Stored)["tree"] == tuple[object, ...] | int


def test_a_trace_stores_such_fields() -> None:
    stored = Stored((Box(Fraction(1, 3)),), ((1, ()), 2), 3, "a", (4, None))
    assert repr(decode(Stored, json.loads(json.dumps(encode(Stored, stored))), "")) == repr(stored)


@pytest.mark.parametrize("use", ["class Log(NamedTuple):\n    x: Row", "def Log(): return Row"])
def test_a_fingerprint_has_the_value_of_an_alias(use: str) -> None:
    def digest(item: str) -> str:
        names = {"NamedTuple": NamedTuple, "__name__": __name__}
        run_source(f"type Row = tuple[{item}, ...]\n{use}", names)
        found = Fingerprint(lambda _: True)
        found.add(names["Log"])
        return found.digest

    assert digest("int") == digest("int") != digest("bool")


def test_a_network_may_have_such_hints() -> None:
    def forward[T](image: Hashable, mask: T | None = None) -> Hashable: ...

    assert ForwardSignature(forward).parameters == ("image", "mask")


@pytest.mark.slow
def test_a_rule_and_an_attack_may_have_such_hints() -> None:
    @dataclass(frozen=True)
    class Silent[T](poqi.Attack):
        unused: Hashable = None

    def first[T](scores: Hashable) -> T:
        return scores[0].argmax(axis=-1)

    assert Silent[int](faulty=(3,), crashed=(2,)).crashed == (2,)
    truth = np.arange(20) % 2
    scores = np.stack([np.eye(2)[truth]] * 4)
    found = poqi.experiment(scores, truth, methods=[first], attacks=["colluding"], liars=[0])
    assert found.to_frame()["accuracy"].tolist() == [1]


@pytest.mark.slow
def test_a_custom_protocol_may_have_such_hints() -> None:
    @dataclass(frozen=True)
    class Ping[T]:
        value: T
        note: Hashable = None

        def __post_init__(self) -> None:
            assert self.value

    class Peer[T](poqi.Process):
        heard: Hashable

        def start(self) -> Hashable:
            self.heard = None
            self.send(self.every(Peer), Ping[str]("hi"))

        def receive[U](self, sender: int, message: Hashable) -> None:
            type Text = str
            text: Text = message.value
            self.heard = Box(text)

    def heard(peers: Hashable) -> bool:
        return any(one.heard == ("hi",) for one in peers)

    found = poqi.Protocol([Peer] * 2, never={"heard": heard}).check()
    assert found.verdict.value == "violated"


DECLARATIONS = """
from typing import TYPE_CHECKING
if TYPE_CHECKING:
    from collections.abc import Hashable
type Pair[T] = tuple[T, T]
type Count = int
class Counter[T](NamedTuple):
    value: T
    note: Hashable = None
def first_of[T](pair: Pair[T], later: ViewLog | Hashable = None) -> T:
    type Item = T
    first: Item = pair[0]
    return first

class ViewLog"""
FIELD = "    counter: Counter[Count] = Counter(0)\n\n\n"
IMPORTS = "\nfrom poqi_core.node.state import Count, Counter, first_of\nfrom poqi_core."
URGENT = """\
    if message.urgent:
        node.log = node.log._replace(counter=Counter[Count](first_of((1, 0))))
        _decide(node, message.label)
        return None
    node.applies("""
ONE = "Counter[Count](first_of((1, 0))).value + 0 * node.state.ballots.counter.value"


@pytest.fixture(scope="module")
def core(tmp_path_factory) -> Path:
    """A core in which a flag makes ``paper`` decide, and ``synchronous`` is harmlessly edited."""
    folder = tmp_path_factory.mktemp("core")
    copy_with(
        folder,
        "node/state.py",
        ("", "\nclass ViewLog", DECLARATIONS),
        ("class ViewLog", "\n\nclass Conflict", f"{FIELD}class Conflict"),
        ("class BallotLog", "\n\nclass BroadcastLog", f"{FIELD}class BroadcastLog"),
    )
    edit_file(
        folder,
        "messages/message_types.py",
        ("class Commit", "=OPTIONAL)\n", "=OPTIONAL)\n    urgent: Flag = False\n"),
        ("", "\n@dataclass", "\ntype Flag = bool\n\n@dataclass"),
    )
    imports = "", "\nfrom poqi_core.", IMPORTS
    edit_file(
        folder, "protocols/published.py", imports, ("def on_commit", "    node.applies(", URGENT)
    )
    edit_file(
        folder, "protocols/broadcast.py", imports, ("def on_timer", "round + 1", f"round + {ONE}")
    )
    return folder


@pytest.mark.slow
def test_liars_give_such_a_field_each_value(core: Path) -> None:
    """Only a liar that sets the added flag can break agreement here."""
    question = "-n 3 -f 1 --predictions ?AA --views 1 --engine plain --property agreement"
    assert answered(core, f"{question} --trace out.itf.json")["verdict"] == "violated"
    assert '"urgent": true' in (core / "out.itf.json").read_text()
    assert run_with(core, "poqi", "trace", "replay", "out.itf.json").status == 0


@pytest.mark.slow
def test_such_an_edit_is_proved(core: Path) -> None:
    question = "-n 2 -f 0 --samples 1 --profile synchronous --property agreement"
    (result,) = answered(core, question)["results"]
    assert (result["verdict"], result["method"]) == ("holds", "proof and search")
