"""Random runs of ``Process`` classes: their lies, their counterexamples, and their honesty."""

import hashlib
import subprocess
import sys
from collections import Counter, defaultdict, deque
from dataclasses import dataclass, field
from enum import Enum
from fractions import Fraction
from itertools import product
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.literals import Reader, UnreadableError, literal
from poqi_custom.processes.process import Signed
from poqi_traces import OwnTrace, write_own
from poqi_traces.custom.drawing import own_svg
from poqi_traces.custom.signatures import with_short_signatures
from poqi_traces.custom.trace import own_from_text
from tests.soaking import scaled

Kind = Enum("Kind", "offer vote proof")


class Named(NamedTuple):
    kind: str
    first: object
    second: object


@dataclass(frozen=True)
class Constant:
    kind: str
    first: object
    second: object


@dataclass
class Mutable:
    kind: str
    first: object
    second: object


def attributes(message):
    return message.kind, message.first, message.second


SPELLINGS = {
    "tuple": (lambda *parts: parts, tuple),
    "list": (lambda *parts: list(parts), tuple),
    "kind last": (lambda *parts: parts[::-1], lambda message: message[::-1]),
    "enum": (lambda kind, *rest: (Kind[kind], *rest), lambda it: (it[0].name, *it[1:])),
    "named tuple": (Named, attributes),
    "frozen dataclass": (Constant, attributes),
    "dataclass": (Mutable, attributes),
    "dict": (
        lambda kind, first, second: {"type": kind, "a": first, "b": second},
        lambda message: (message["type"], message["a"], message["b"]),
    ),
}
"""Name -> how to make a message of a kind and two fields, and how to take it apart."""


def offers(spelling: str, is_fooled) -> Protocol:
    """Return a protocol whose seller offers the prices 3 and 4, and may lie."""
    make, read = SPELLINGS[spelling]

    class Seller(Process):
        def start(self):
            self.send(1, make("offer", "apple", self.choose(3, 4)))

    class Buyer(Process):
        def start(self):
            self.fooled = False

        def receive(self, sender, message):
            self.fooled = is_fooled(read(message)[2])

    never = {"fooled": lambda all: all[-1].fooled}
    return Protocol([Seller, Buyer], liars=1, may_lie=Seller, never=never)


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("is_fooled", [lambda price: price > 4, lambda price: price < 3])
def test_liars_claim_numbers_beyond_the_honest_ones(spelling: str, is_fooled) -> None:
    (result,) = offers(spelling, is_fooled).check().results
    assert (result.verdict.value, result.length) == ("violated", 1)


@pytest.mark.slow
def test_an_error_on_an_invented_number_is_a_note_and_the_scope_names_such_lies() -> None:
    found = offers("tuple", lambda price: {3: False, 4: False}[price]).check()
    assert found.verdict.value == "holds"
    assert any("raises KeyError" in note and "not counted" in note for note in found.notes)
    assert "or with a number above or below all honest ones, but forging no" in found.scope
    assert found.scope.endswith("only random runs tried lies with several replaced parts")


def test_an_error_on_an_honest_message_is_a_violation_of_a_random_run() -> None:
    found, _ = offers("tuple", lambda price: {3: False}[price]).simulate(100)
    assert found is not None
    assert found.name == "no error"


CERTIFICATES = {
    "frozenset": (frozenset, list),
    "tuple": (lambda votes: tuple(sorted(votes)), list),
    "list": (sorted, list),
    "dict": (lambda votes: {it.signer: it for it in sorted(votes)}, lambda it: list(it.values())),
}
"""Name -> how to make a certificate of signatures, and how to list them."""


def voting(spelling: str, container: str, mistake: str = "") -> Protocol:
    """Return a protocol whose leader, who may lie, proves that three of four voted for a value."""
    make, read = SPELLINGS[spelling]
    bundle, listed = CERTIFICATES[container]

    class Voter(Process):
        def start(self):
            self.vote, self.decided = None, None

        def receive(self, sender, message):
            kind, value, votes = read(message)
            if kind == "offer" and (self.vote is None or mistake == "votes twice"):
                self.vote = value
                self.send(0, make("vote", self.sign(value), None))
            elif kind == "proof" and self.decided is None:
                signers = {vote.signer for vote in listed(votes) if vote.value == value}
                if len(signers) >= 3 or (mistake == "takes no votes" and not votes):
                    self.decided = value

    class Leader(Process):
        def start(self):
            self.value, self.decided = self.choose("left", "right"), None
            self.votes = {self.sign(self.value)}
            self.send(self.others, make("offer", self.value, None))

        def receive(self, sender, message):
            kind, vote, _ = read(message)
            if kind == "vote" and vote.value == self.value and len(self.votes) < 3:
                self.votes.add(vote)
                if len(self.votes) == 3:
                    self.send(self.others, make("proof", self.value, bundle(self.votes)))

    never = {"two values": lambda all: len({one.decided for one in all} - {None}) > 1}
    return Protocol([Leader, *[Voter] * 3], liars=1, may_lie=Leader, never=never)


SPELLED = scaled(
    ci=[("tuple", "frozenset"), ("dict", "dict"), ("dataclass", "list")],
    soak=list(product(SPELLINGS, CERTIFICATES)),
)
"""Pairs of a spelling and a container."""


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("spelling", "container"), SPELLED)
def test_liars_build_certificates_also_empty_ones_but_forge_none(spelling, container) -> None:
    for mistake in ("votes twice", "takes no votes"):
        assert voting(spelling, container, mistake).simulate(3_000)[0] is not None, mistake
    assert voting(spelling, container).simulate(300)[0] is None


@dataclass(frozen=True)
class Block:
    height: int
    digest: str = field(init=False)

    def __post_init__(self):
        object.__setattr__(self, "digest", digest_of(self.height))


def digest_of(height: int) -> str:
    return hashlib.sha256(bytes(height + 5)).hexdigest()[:6]


class Miner(Process):
    def start(self):
        self.send(1, ("block", Block(self.choose(1, 2))))


class Holder(Process):
    def start(self):
        self.block = Block(1)

    def receive(self, sender, message):
        self.block = message[1]


@pytest.mark.slow  # Runs a search.
def test_a_computed_field_of_a_lie_is_computed_again() -> None:
    def with_property(condition):
        never = {"it": lambda all: condition(all[-1].block)}
        return Protocol([Miner, Holder], liars=1, may_lie=Miner, never=never)

    assert with_property(lambda it: it.digest != digest_of(it.height)).simulate(300)[0] is None
    assert with_property(lambda it: it.height == 3).simulate(300)[0] is not None


@pytest.mark.slow  # Runs a search.
def test_liars_of_whole_messages_invent_nothing() -> None:
    never = {"high": lambda all: all[-1].block.height > 2}
    protocol = Protocol([Miner, Holder], liars=1, may_lie=Miner, never=never, lies="whole")
    found = protocol.check()
    assert found.verdict.value == "holds"
    assert "random runs" not in found.scope


@pytest.mark.slow
def test_the_lies_of_a_random_run_are_replayed_from_its_file(tmp_path: Path) -> None:
    (result,) = offers("dataclass", lambda price: price > 4).check().results
    file = tmp_path / "run.itf.json"
    file.write_text(write_own(OwnTrace(result.run, "fooled", "offers.py", "")))
    trace = own_from_text(file.read_text())
    assert trace.headline == "fooled: violated after 1 step; seller 0 lies"
    offers("dataclass", lambda price: price > 4).replay(trace.run, "fooled")
    with pytest.raises(AssertionError, match="still violates"):
        offers("dataclass", lambda price: price > 4).assert_fixed(file)
    offers("dataclass", lambda price: price > 9).assert_fixed(file)


@pytest.mark.parametrize(
    "message",
    [
        ("a, 'b'", -1, 2.5, float("-inf"), None, True, b"\0", (), (1,)),
        [Kind.vote, Named("x", {1: [2]}, set()), frozenset({Signed(0, "a"), Signed(1, "a")})],
        {"a": Mutable("x", Block(3), deque([1])), 2: Counter("aab")},
        (Fraction(1, 3), defaultdict(list, {1: [2]})),
    ],
)
def test_a_message_is_read_back_from_its_expression(message: object) -> None:
    reader = Reader([Miner], [freeze((Fraction(1, 3), defaultdict(list), Counter()))])
    assert Strict(reader.message(literal(freeze(message)))) == Strict(freeze(message))


@pytest.mark.parametrize("text", ["print('a')", "Path(a=1)", "Named('a')", "(1", "a.b", "1 + f()"])
def test_an_expression_is_never_evaluated(text: str) -> None:
    with pytest.raises(UnreadableError):
        Reader([Miner], []).message(text)


@pytest.mark.parametrize(
    ("text", "short"),
    [
        ("vote Signed(signer=1, value='a')", "vote <'a' signed by 1>"),
        (
            "{Signed(signer=0, value=(1, ')')), Signed(signer=2, value=(1, ')'))} to it's owner",
            "{<(1, ')') signed by 0, 2>} to it's owner",
        ),
        ("{0: Signed(signer=0, value=7), 3: Signed(signer=3, value=7)}", "{<7 signed by 0, 3>}"),
        (
            "[Signed(signer=0, value=Signed(signer=1, value=2)), Signed(signer=1, value=3)]",
            "[<<2 signed by 1> signed by 0>, <3 signed by 1>]",
        ),
        ("Signed(signer=0, value=(", "Signed(signer=0, value=("),
    ],
)
def test_a_certificate_is_printed_as_its_value_and_its_signers(text: str, short: str) -> None:
    assert with_short_signatures(text) == short


class Signer(Process):
    def start(self):
        self.send(self.choose(1, 2), ("cheque", self.sign(100)))


class Bank(Process):
    def start(self):
        self.payer = None

    def receive(self, sender, message):
        if message[1].signer == 0:
            self.payer = sender


def cheques(condition) -> Protocol:
    never = {"paid": lambda all: all[-1].me == 2 and condition(all[-1].payer)}
    return Protocol([Signer, Bank, Bank], liars=1, may_lie=Bank, never=never)


def test_a_drawing_has_no_arrow_from_the_signer_of_a_lie() -> None:
    found, _ = cheques(lambda payer: payer == 1).simulate(200)
    drawing = ElementTree.fromstring(own_svg(OwnTrace(found.run, "paid", "", "")))
    lines = [one.attrib for one in drawing.iter() if one.tag.endswith("line")]
    honest = {line["x1"] for line in lines if line.get("class") == "lane"}
    assert len(honest) == 2
    assert not [it for it in lines if it["x1"] != it["x2"] and {it["x1"], it["x2"]} == honest]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", range(8))
def test_a_shrunk_run_does_without_a_liar_that_it_does_not_need(seed: int) -> None:
    found, _ = cheques(lambda payer: payer is not None).simulate(200, seed)
    is_sent_to_the_bank = "bank 2" in found.run.steps[0].sends[0]
    assert bool(found.run.lying) is not is_sent_to_the_bank


class Spreader(Process):
    def start(self):
        self.knows = False

    @timer
    def spreads(self):
        if self.me == 0 and not self.knows:
            self.knows = True
            self.send(self.others, "news")

    def receive(self, sender, message):
        self.knows = True


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("mid_step", [False, True])
def test_a_crash_interrupts_a_broadcast_only_on_request(mid_step: bool) -> None:
    def knowing(all):
        return [one.knows for one in all if not one.crashed]

    agreement = {"agreement": (lambda it: any(knowing(it)), lambda it: all(knowing(it)))}
    protocol = Protocol(
        [Spreader] * 3, crashes=1, restarts=False, mid_step_crashes=mid_step, leads_to=agreement
    )
    assert (protocol.simulate(300)[0] is not None) is mid_step


class Collector(Process):
    def start(self):
        self.heard, self.flag = set(), False
        self.send(self.others, ("hello", self.me))

    def receive(self, sender, message):
        self.heard.add(sender)


@pytest.mark.slow  # Runs a search.
def test_an_undetermined_answer_counts_the_runs_and_names_what_has_the_most_values() -> None:
    protocol = Protocol([Collector] * 6, never={"flag": lambda all: all[0].flag})
    (note,) = [
        it
        for it in protocol.check(
            "plain", Budget(states=50, shares=Shares(first_turn=100, short_search=0))
        ).notes
        if "random" in it
    ]
    assert "random runs found no violation" in note
    assert "the attribute Collector.heard (" in note
    assert "the message hello (6)" in note


@pytest.mark.slow  # Runs a search.
def test_random_runs_do_not_depend_on_the_hash_seed() -> None:
    program = (
        "from collections import Counter; c = Counter(); "
        "from tests.extensions.custom.test_random_liars import voting; "
        "found, runs = voting('dict', 'frozenset', 'votes twice').simulate(3000, handled=c); "
        "print(found.run, runs, sorted(c.items()))"
    )
    path = ":".join(sys.path)
    outputs = {
        subprocess.check_output(
            [sys.executable, "-c", program], env={"PYTHONHASHSEED": seed, "PYTHONPATH": path}
        )
        for seed in scaled(ci="12", soak="123")
    }
    assert len(outputs) == 1
