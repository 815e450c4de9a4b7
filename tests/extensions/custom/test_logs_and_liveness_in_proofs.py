"""Try to get a false proof from logs or about liveness; the plain search has the truth.

A proof reads the source of a method to see how it uses a log, so the protocols here are texts.
"""

import runpy
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from random import Random
from textwrap import indent

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_checker.system import ModelError
from poqi_custom.runs.result import Findings
from tests.soaking import scaled, seed_range

SETS = (
    ["self.log.add((sender, value))", "self.log.add((sender, self.x))"],
    [
        "len({s for s, v in self.log if v == value}) >= COUNT",
        "sum(1 for s, v in self.log if v != self.x) == COUNT",
        "len(self.log) == COUNT",
        "len(votes := [s for s, v in self.log if v == value]) == COUNT and 0 in votes",
        "(0, VALUE) in self.log",
        "(sender, 1 - value) not in self.log",
        "any(v > self.x for _, v in self.log)",
        "all(v == VALUE for _, v in self.log)",
        "sorted(self.log)[-1:] == [(1, VALUE)]",
        "max((v for _, v in self.log), default=1) == VALUE",
        "self.log >= {(0, value), (1, VALUE)}",
    ],
)
DICTS = (
    ["self.log.setdefault(sender, value)", "self.log[sender] = value", "self.log[value] = self.x"],
    [
        "list(self.log.values()).count(value) >= COUNT",
        "len([s for s, v in self.log.items() if v == VALUE]) == COUNT",
        "list(self.log.values())[:1] == [VALUE]",
        "list(self.log) == [1, 0]",
        "self.log.get(0) == VALUE",
        "sender in self.log and self.log[sender] != value",
        "len(set(self.log.values())) == COUNT",
        "Counter(self.log.values())[VALUE] == COUNT",
    ],
)
UNDER_KEYS = ["len(self.log[value]) >= COUNT", "0 in self.log[VALUE]"]
LOGS = {
    "set()": SETS,
    "{(1, 0)}": SETS,
    "{}": DICTS,
    "{0: 1}": DICTS,
    "defaultdict(set)": (["self.log[value].add(sender)"], UNDER_KEYS),
    "{0: set(), 1: set()}": (["self.log[value].add(sender)"], UNDER_KEYS),
    "dict()": (
        ["self.log.setdefault(value, set()).add(sender)"],
        [
            "len(self.log.get(VALUE, ())) >= COUNT",
            "len(self.log) == COUNT",
            "list(self.log) == [1]",
        ],
    ),
}
"""The initial value of a log -> its updates, and queries."""

PROCESS = """
from collections import Counter, defaultdict
from poqi import Process, Protocol, timer

class Node(Process):
    def start(self):
        self.log, self.x = {initial}, 0
        self.send(self.everybody, {first})

    @timer
    def expires(self):
        sender, value = self.me, 1
{timer}

    def receive(self, sender, value):
{receive}

def shows(me, x):
    return lambda all: any(one.me == me and one.x == x for one in all)

def both(x, y):
    return lambda all: shows(0, x)(all) and shows(1, y)(all)

protocol = Protocol([Node] * 2, {arguments})
"""


def random_source(seed: int) -> str:
    random = Random(seed)
    initial = random.choice(list(LOGS))
    updates, queries = LOGS[initial]

    def rule() -> str:
        query = random.choice(queries).replace("COUNT", random.choice("122"))
        before = random.randrange(2)
        after = random.choice((before + 1, before + 1, 2, 0))
        lines = [f"if self.x == {before} and {query}:", f"    self.x = {after}"]
        if random.random() < 0.5:
            to = random.choice(("self.everybody", "self.others"))
            lines.append(f"    self.send({to}, {random.choice(('value', 'VALUE'))})")
        return "\n".join(lines).replace("VALUE", random.choice("01"))

    update = random.choice(("", "", "", "if self.x < 2: ")) + random.choice(updates)
    receive = [rule(), rule()]
    receive.insert(random.choice((0, 0, 1)), update)
    never = {f"'never {x}{y}': both({x}, {y})" for x, y in random.sample(PAIRS, 3)}
    goal, cause = f"shows({random.randrange(2)}, {random.choice((1, 2))})", "shows(0, 1)"
    return PROCESS.format(
        initial=initial,
        first=random.choice(("0", "self.me", "self.choose(0, 1)")),
        timer=indent(random.choice((rule(), "pass", "pass")), " " * 8),
        receive=indent("\n".join(receive), " " * 8),
        arguments=(
            f"liars={seed % 3 > 0:d}, never={{{', '.join(sorted(never))}}}, "
            "in_the_end={'moves': lambda all: any(one.x for one in all)}, "
            "settles={'agree': lambda all: len({one.x for one in all}) == 1}, "
            f"leads_to={{'follows': ({cause}, lambda all: len(all) < 2 or {goal}(all))}}"
        ),
    )


PAIRS = [(x, y) for x in range(3) for y in range(3) if x or y]


def proof_alone() -> Budget:
    """Return a budget with which no other method can make up for a false proof."""
    return Budget(shares=Shares(values_of_a_log=0).only("proof"))


def loaded(source: str, file: Path) -> Protocol:
    file.write_text(source)
    return runpy.run_path(str(file))["protocol"]


def with_the_lies_of_a_proof(protocol: Protocol) -> Findings:
    """Return the verdicts of the plain search, without the values that liars invent at its end."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("poqi_custom.protocol.with_invented_numbers", lambda it, *_: (it, False))
        return protocol.check("plain", Budget(states=20_000, shares=Shares().only("searches")))


def compared(protocol: Protocol) -> Iterator[str]:
    """Check each property by a proof and by the plain search; yield what was proved, and how."""
    for plain in with_the_lies_of_a_proof(protocol).results:
        if plain.verdict.value != "undetermined" and plain.name in protocol.properties:
            name, found = plain.name, protocol.only([plain.name]).check(budget=proof_alone())
            assert found.verdict.value in (plain.verdict.value, "undetermined"), name
            if any("proved" in note for note in found.notes):
                kind = "safety" if name in protocol.never else "liveness"
                yield f"{kind} with logs" if any("as a log" in it for it in found.notes) else kind


def test_what_is_proved_holds_in_the_plain_search(tmp_path: Path) -> None:
    proved = Counter[str]()
    for seed in seed_range(ci=2, soak=8):
        print("seed", seed)
        proved.update(compared(loaded(random_source(seed), tmp_path / f"protocol_{seed}.py")))
    print(proved)
    assert proved["safety with logs"]
    assert proved["liveness with logs"]


class FirstVoteCounts(Process):
    def start(self):
        self.first = None
        self.send(self.me, 0)

    def receive(self, _sender, value):
        if self.first is None:
            self.first = value


def test_a_proof_does_not_cover_an_invented_number_and_a_check_then_tries_one() -> None:
    protocol = Protocol(
        [FirstVoteCounts] * 2, liars=1, in_the_end={"zero": lambda all: all[0].first == 0}
    )
    proved = protocol.check(budget=proof_alone())
    assert proved.verdict.value == with_the_lies_of_a_proof(protocol).verdict.value == "holds"
    assert "a number above or below" not in proved.scope

    proof_first = Shares(("searches", "proof"), first_turn=1, short_search=0)
    found = protocol.check(budget=Budget(shares=proof_first))
    assert (found.is_proved, found.verdict.value) == (True, "violated")


BROADCAST = """
from poqi import Process, Protocol

class Node(Process):
    def start(self):
        self.is_ready, self.delivered, self.votes = False, None, {{}}
        if self.me == 0:
            self.send(self.everybody, ("offer", self.choose("a", "b")))

    def count(self, kind, value):
        return len(self.votes.get((kind, value), ()))

    def receive(self, sender, message):
        kind, value = message
        if kind == "offer":
            if sender == 0 and not hasattr(self, "has_echoed"):
                self.has_echoed = True
                self.send(self.everybody, ("echo", value))
            return
        self.votes.setdefault(message, set()).add(sender)
        if not self.is_ready and (self.count("echo", value) > 2 or self.count("ready", value) > 1):
            self.is_ready = True
            self.send(self.everybody, ("ready", value))
        if self.count("ready", value) >= {readies}:
            self.delivered = self.delivered or value

protocol = Protocol(
    [Node] * 4,
    liars=1,
    never={{"two values": lambda all: len({{one.delivered for one in all}} - {{None}}) > 1}},
    leads_to={{
        "totality": (
            lambda nodes: any(one.delivered for one in nodes),
            lambda nodes: all(one.delivered for one in nodes),
        )
    }},
)
"""


def is_proved(protocol: Protocol) -> bool:
    """Return whether a check of some seconds ends with a proof by logs."""
    budget = proof_alone()
    budget.is_turn_over = lambda: budget.work.done > scaled(ci=4_000_000, soak=16_000_000)
    found = protocol.check(budget=budget)
    return found.verdict.value == "holds" and "as a log: votes" in found.notes[-1]


@pytest.mark.slow  # Runs a search.
def test_brachas_broadcast_with_four_nodes_is_proved_with_totality(tmp_path: Path) -> None:
    assert is_proved(loaded(BROADCAST.format(readies=3), tmp_path / "broadcast.py"))


@pytest.mark.slow  # Runs a search.
def test_totality_is_not_proved_if_a_node_delivers_too_early(tmp_path: Path) -> None:
    protocol = loaded(BROADCAST.format(readies=2), tmp_path / "broadcast.py")
    assert is_proved(protocol.only(["two values"]))
    assert not is_proved(protocol.only(["totality"]))


UNUSUAL = """
from collections import defaultdict
from poqi import Process, Protocol, timer

def take(votes):
    votes.add(7)
    return True

class Sender(Process):
    def start(self):
        self.send(1, 1)
        self.send(1, 2)

class Node(Process):
    def start(self):
        self.log, self.is_hit = {initial}, False

    def receive(self, sender, value):
{body}

protocol = Protocol(
    [Sender, Node], liars=1, never={{"hit": lambda all: all[-1].me == 1 and ({hit})}}
)
"""
USES = {
    "an alias": ("set()", "log = self.log\nlog.add(value)\nself.is_hit = len(self.log) > 1"),
    "a function": ("set()", "self.is_hit = take(self.log) and 7 in self.log"),
    "another method": ("set()", "self.log.update([value])\nself.is_hit = len(self.log) > 1"),
    "an operator": ("set()", "self.log |= {value}\nself.is_hit = len(self.log) > 1"),
    "setattr": ("set()", "self.is_hit = 7 in self.log\nsetattr(self, 'log', {7})"),
    "getattr": ("set()", "getattr(self, 'log').add(value)\nself.is_hit = 1 in self.log"),
    "a late view": (
        "{}",
        "keys = self.log.keys()\nself.log[value] = 0\nself.is_hit = len(keys) > 1",
    ),
    "a mutable value": (
        "{}",
        "self.log[0] = box = []\nbox.append(1)\nself.is_hit = any(self.log[0])",
    ),
    "an inner set": (
        "{0: set()}",
        "inner = self.log[0]\ninner.add(value)\nself.is_hit = len(self.log[0]) > 1",
    ),
    "a key from reading": (
        "defaultdict(set)",
        "if value == 1 and len(self.log[0]): pass\nself.is_hit = value == 2 and 0 in self.log",
    ),
    "an empty set under a key": (
        "{}",
        "self.is_hit = 0 in self.log\nself.log.setdefault(0, set())",
    ),
    "a shadowed builtin": ("set()", "len = take\nself.is_hit = len(self.log) and 7 in self.log"),
    "a bare except": (
        "set()",
        "try: take(self.log)\nexcept BaseException: pass\nself.is_hit = 7 in self.log",
    ),
    "the order of keys": ("{}", "self.log[value] = 0\nself.is_hit = list(self.log) == [2, 1]"),
    "the order before an update": (
        "{}",
        "self.is_hit = list(self.log) == [2, 1]\nself.log[value] = 0",
    ),
    "a property": ("set()", "self.log.add(value)"),
}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("use", USES)
def test_no_unusual_use_of_a_log_hides_a_violation(use: str, tmp_path: Path) -> None:
    initial, body = USES[use]
    hit = "len(all[-1].log) > 1" if use == "a property" else "all[-1].is_hit"
    source = UNUSUAL.format(initial=initial, body=indent(body, " " * 8), hit=hit)
    protocol = loaded(source, tmp_path / "unusual.py")
    searches = Budget(shares=Shares().only("searches"))
    assert protocol.check("plain", searches).verdict.value == "violated"
    assert protocol.check(budget=proof_alone()).verdict.value != "holds"


class Blinker(Process):
    def start(self):
        self.phase = 0

    @timer
    def blinks(self):
        self.phase = 1 - self.phase


@pytest.mark.slow  # Runs a search.
def test_a_run_that_goes_round_forever_is_not_proved_to_settle() -> None:
    protocol = Protocol([Blinker] * 2, settles={"dark": lambda all: not all[0].phase})
    searches = Budget(shares=Shares().only("searches"))
    assert protocol.check("plain", searches).verdict.value == "violated"
    assert protocol.check(budget=proof_alone()).verdict.value != "holds"


@pytest.mark.slow
def test_a_property_that_raises_in_a_reachable_state_is_not_proved() -> None:
    protocol = Protocol([Blinker] * 2, never={"large": lambda all: 1 / (1 - all[0].phase) > 1})
    with pytest.raises(ModelError, match="ZeroDivisionError"):
        protocol.check("plain", Budget(shares=Shares().only("searches")))
    with suppress(ModelError):
        assert protocol.check(budget=proof_alone()).verdict.value != "holds"
