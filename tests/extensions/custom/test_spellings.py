"""One protocol has one verdict, however its messages, values and certificates are written."""

import json
import pickle
from collections import namedtuple
from dataclasses import dataclass, field
from functools import cached_property

import pytest

from poqi import Process, Protocol
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_custom.network import byzantine
from tests.extensions.custom.helpers.spellings import (
    WITH_OBJECTS,
    chain,
    digest_of,
    register,
    voting,
)
from tests.soaking import in_soak, scaled

VARIANTS = [
    *((voting, it) for it in ("", "small quorum", "empty passes", "any value", "votes twice")),
    *((chain, it) for it in ("", "votes twice")),
    *((register, it) for it in ("", "same time", "higher time")),
]
"""A protocol with its mistake, which is empty for the correct one."""
IN_CI = [
    (voting, "empty passes", 3),
    (register, "higher time", 0),
    (register, "same time", 2),
    (register, "same time", WITH_OBJECTS + 3),
    *((*it, 1) for it in VARIANTS if it != (chain, "")),
]
IN_SOAK = [
    (*it, seed)
    for it in VARIANTS
    for seed in (*range(8), *range(WITH_OBJECTS, WITH_OBJECTS + 4))
    if it != (chain, "") or seed in (0, 1, WITH_OBJECTS + 3)
]


def searches() -> Budget:
    """Return a budget without random runs, which could make up for the search."""
    return Budget(shares=Shares(shorter_runs=0).only("searches"))


def without_random_runs() -> Budget:
    return Budget(first=True, shares=Shares(("searches", "proof"), shorter_runs=0))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("make", "mistake", "seed"), scaled(IN_CI, IN_SOAK))
def test_every_spelling_has_the_same_verdict(make, mistake: str, seed: int) -> None:
    spelling, protocol = make(seed, mistake)
    (result,) = protocol.check(budget=without_random_runs()).results
    assert result.name != "no error", str(spelling)
    assert result.verdict.value == ("violated" if mistake else "holds"), str(spelling)
    if mistake:
        make(seed, mistake)[1].replay(result.run, result.name)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [10, *in_soak(13, 15, WITH_OBJECTS + 3)])
def test_random_runs_alone_have_these_verdicts_too(seed: int) -> None:
    for make, mistake in VARIANTS:
        spelling, protocol = make(seed, mistake)
        if make is chain and mistake and spelling.certificates == "signers beside":
            # Random runs miss this fork, so the search has to find it.
            assert protocol.check(budget=Budget(first=True)).verdict.value == "violated"
            continue
        found, _ = protocol.simulate(40_000 if mistake else 100)
        names = found and (found.name,)
        assert names == (protocol.properties if mistake else None), f"{mistake}: {spelling}"


def heard(messages: list[object], is_bad, **options) -> Protocol:
    """Return a protocol in which a liar replaces the sender of some ``messages``."""

    class Speaker(Process):
        def start(self):
            for message in messages:
                self.send(1, message)

    class Listener(Process):
        def start(self):
            self.is_fooled = False

        def receive(self, sender, message):
            self.is_fooled |= bool(is_bad(message))

    never = {"fooled": lambda all: all[-1].is_fooled}
    return Protocol([Speaker, Listener], liars=1, may_lie=Speaker, never=never, **options)


@dataclass(frozen=True)
class Computed:
    height: int
    payload: str
    digest: str = field(init=False)

    def __post_init__(self):
        object.__setattr__(self, "digest", digest_of((self.height, self.payload)))


@dataclass
class Defaulted:
    height: int
    payload: str
    digest: str | None = None

    def __post_init__(self):
        self.digest = self.digest or digest_of((self.height, self.payload))


@dataclass
class Cached:
    height: int
    payload: str

    @cached_property
    def digest(self):
        return digest_of((self.height, self.payload))


class Lazy:
    def __init__(self, height, payload):
        self.height, self.payload, self._digest = height, payload, None

    def __eq__(self, other):
        return self.digest == other.digest

    def __hash__(self):
        return hash(self.digest)

    @property
    def digest(self):
        self._digest = self._digest or digest_of((self.height, self.payload))
        return self._digest


class Sealed(namedtuple("Sealed", "height payload digest")):
    __slots__ = ()

    def __new__(cls, height, payload):
        assert height >= 0
        return super().__new__(cls, height, payload, digest_of((height, payload)))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("kind", [Computed, Defaulted, Cached, Lazy, Sealed])
def test_a_computed_hash_is_computed_again(kind: type) -> None:
    blocks = [kind(0, "a"), kind(1, "b")]
    assert blocks[0].digest != blocks[1].digest
    forged = heard(blocks, lambda it: it.digest != digest_of((it.height, it.payload)))
    assert forged.check("plain", searches()).verdict.value == "holds"
    mixed = heard(blocks, lambda it: it.digest == digest_of((1, "a")))
    assert mixed.check("plain", searches()).verdict.value == "violated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("message", "number"),
    [
        (5, lambda it: it),
        ({"op": "bid", "price": [5.0, "EUR"]}, lambda it: it["price"][0]),
        (Computed(5, "a"), lambda it: it.height),
        (frozenset({5}), max),
    ],
)
def test_the_search_tries_numbers_above_and_below(message: object, number) -> None:
    for is_bad in (lambda it: number(it) > 5), (lambda it: number(it) < 5):
        assert heard([message], is_bad).check("plain", searches()).verdict.value == "violated"
    found = heard([message], lambda it: {5: False}[number(it)]).check("plain", searches())
    assert found.verdict.value == "holds"
    assert "or with a number above or below" in found.scope


@pytest.mark.slow_after_first
@pytest.mark.parametrize("pair", [tuple, list, lambda it: tuple(reversed(it))])
def test_a_text_that_messages_carry_around_is_no_kind(pair) -> None:
    old, new = pair(("old", "monday")), pair(("new", "tuesday"))
    protocol = heard([old, new, ("write", new)], lambda it: it == pair(("old", "tuesday")))
    assert protocol.check("plain", searches()).verdict.value == "violated"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("write", "read"),
    [
        (lambda kind, *body: {"head": [kind], "body": body}, lambda it: (*it["head"], *it["body"])),
        (lambda kind, *body: (len(kind), *body), lambda it: ("x" * it[0], *it[1:])),
    ],
)
def test_a_kind_in_a_header_or_as_a_number_causes_no_error(write, read) -> None:
    def is_bad(message):
        kind, value, proof = read(message)
        if kind == "xxx":
            return proof + value == 3
        return value.upper() == "B" if kind == "x" else value + 1 == 0.5

    messages = [write("x", "a", None), write("xx", 0, None), write("xxx", 0, 0), write("xxx", 5, 5)]
    found = heard(messages, is_bad).check("plain", searches())
    assert [(result.name, result.verdict.value) for result in found.results] == [
        ("fooled", "holds")
    ]


class Bundler(Process):
    def start(self):
        self.send(self.others, ("proof", (self.sign("a"),)))

    def receive(self, sender, message):
        assert message[1][0].value == "a"


@pytest.mark.slow  # Runs a search.
def test_an_error_on_an_empty_certificate_is_a_note() -> None:
    found = Protocol([Bundler] * 2, liars=1, never={"it": lambda all: False}).check("plain")
    assert found.verdict.value == "holds"
    assert any("Bundler.receive can raise IndexError" in note for note in found.notes)
    assert "empty or built from single signatures, but forging" in found.scope


@pytest.mark.slow  # Runs a search.
def test_the_scope_names_the_lies_that_were_left_to_random_runs(monkeypatch) -> None:
    monkeypatch.setattr(byzantine, "_MOST_BUILT", 0)
    scope = heard([("bid", 5)], lambda it: False).check("plain").scope
    assert "number" not in scope.partition("only random runs")[0]
    assert scope.endswith("or with a number above or below all honest ones")

    scope = Protocol([Bundler] * 2, liars=1, never={"it": lambda all: False}).check("plain").scope
    assert "empty" not in scope.partition("only random runs")[0]
    assert scope.endswith("or with a certificate that is empty or built from single signatures")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("encode", [json.dumps, pickle.dumps, lambda it: json.dumps(it).encode()])
def test_encoded_messages_get_the_verdict_for_whole_messages(encode) -> None:
    message = encode({"type": "vote", "term": 1})
    found = heard([message], lambda it: it != message).check()
    assert found.verdict.value == "holds"
    assert "only whole messages" in found.scope
    assert "replaced" not in found.scope
    assert [note for note in found.notes if "only as a whole" in note] != []
    assert heard([message], lambda it: it == message).check().verdict.value == "violated"

    inside = heard([("vote", message)], lambda it: it[1] != message).check()
    assert inside.verdict.value == "holds"
    assert any("an encoded message" in note for note in inside.notes)


@pytest.mark.slow
def test_a_number_inside_a_text_gets_a_note() -> None:
    notes = heard(["vote 1"], lambda it: False).check("plain").notes
    assert any("'vote 1' only as a whole" in note for note in notes)
