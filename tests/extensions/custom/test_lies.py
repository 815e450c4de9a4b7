"""Take each check of a certificate out of three protocols; a liar must then break them."""

from pathlib import Path

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.model import ModelError
from poqi_checker.shares import Shares
from poqi_custom.effort.sweep import TOO_MANY_LIES
from poqi_custom.network import byzantine
from tests.soaking import in_soak, scaled

BROADCAST = """
from poqi import Process, Protocol, timer

class Node(Process):
    def start(self):
        self.asks, self.vote, self.votes, self.decided = None, None, set(), None

    @timer
    def proposes(self):
        if self.me == 0 and not self.asks:
            self.asks = self.choose("left", "right")
            self.send(self.others, ("proposal", self.asks))

    def receive(self, sender, message):
        match message:
            case "proposal", value if sender == 0 and not self.vote:
                self.vote = value
                self.send(0, self.sign(value))
            case "certificate", value, votes if self.me > 1 and not self.decided:
                if len({vote.signer for vote in votes if vote.value == value}) >= 3:
                    self.decided = value
            case int(), self.asks if len(self.votes) < 3:
                self.votes.add(message)
                if len(self.votes) == 3:
                    self.send(self.others, ("certificate", self.asks, tuple(sorted(self.votes))))

never = {"two decisions": lambda nodes: len({node.decided for node in nodes} - {None}) > 1}
protocol = Protocol([Node] * 4, liars=1, never=never)
"""

NOTARIES = """
from dataclasses import dataclass
from poqi import Process, Protocol, timer

@dataclass(frozen=True)
class Deed:
    phase: str
    view: int
    value: str

@dataclass
class Proof:
    deed: Deed
    seals: list

class Notary(Process):
    def start(self):
        self.deed = None

    @timer
    def signs(self):
        if self.deed is None:
            deeds = ("final", 2, "a"), ("final", 2, "b"), ("draft", 2, "a"), ("final", 1, "a")
            self.deed = Deed(*self.choose(*deeds))
            self.send(2, self.sign(self.deed))

class Clerk(Process):
    def start(self):
        self.first = None

    def receive(self, sender, seal):
        if sender == 0 and not self.first and not isinstance(seal, Proof):
            self.first = seal
        elif sender == 1 and self.first and seal == (1, self.first.value):
            self.send(3, Proof(seal.value, [self.first, seal]))

class Buyer(Process):
    def start(self):
        self.believes = None

    def receive(self, sender, proof):
        if isinstance(proof, Proof) and not self.believes:
            deed = proof.deed
            signers = [
                seal.signer
                for seal in proof.seals
                if seal.signer < 2
                and seal.value.phase == deed.phase
                and seal.value.view == deed.view
                and seal.value.value == deed.value
            ]
            if len(set(signers)) >= 2:
                self.believes = deed

def is_deceived(everybody):
    deeds = [one.deed for one in everybody if isinstance(one, Notary)]
    return any(one.believes not in (None, *deeds) for one in everybody if isinstance(one, Buyer))

protocol = Protocol([Notary, Notary, Clerk, Buyer], liars=1, never={"deceived": is_deceived})
"""

HOTSTUFF = (Path(__file__).parents[3] / "benchmarks/models/hotstuff.py").read_text("utf-8")
HOTSTUFF += "protocol = two_phases\n"

MISTAKES = {
    "broadcast-value": (BROADCAST, " if vote.value == value}", "}"),
    "broadcast-number": (BROADCAST, ">= 3", ">= 2"),
    "broadcast-distinct": (
        BROADCAST,
        "{vote.signer for vote in votes if vote.value == value}",
        "[vote.signer for vote in votes if vote.value == value]",
    ),
    "broadcast-only-the-first": (BROADCAST, "if vote.value ==", "if votes[0].value =="),
    "notaries-value": (NOTARIES, "and seal.value.value == deed.value", ""),
    "notaries-view": (NOTARIES, "and seal.value.view == deed.view", ""),
    "notaries-phase": (NOTARIES, "and seal.value.phase == deed.phase", ""),
    "notaries-number": (NOTARIES, ">= 2", ">= 1"),
    "notaries-distinct": (NOTARIES, "set(signers)", "signers"),
    "hotstuff-value": (HOTSTUFF, " and vote.value.value == value", ""),
    "hotstuff-view": (HOTSTUFF, "vote.value.view == view and ", ""),
    "hotstuff-phase": (HOTSTUFF, "vote.value.phase == phase and ", ""),
    "hotstuff-number": (HOTSTUFF, "len(signers) >= QUORUM", "len(signers) >= QUORUM - 1"),
    "hotstuff-lock": (HOTSTUFF, "return not self.lock or", "return True or"),
}
"""Name -> the source of a protocol, a check in it, and what is left without the check."""
IN_CI = "broadcast-value", "broadcast-only-the-first", "notaries-distinct"


def protocol_in(source: str) -> Protocol:
    names = {"__name__": __name__}
    exec(source, names)
    return names["protocol"]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", scaled(ci=IN_CI, soak=MISTAKES))
def test_a_liar_breaks_a_protocol_that_lacks_one_check(name: str) -> None:
    source, check, rest = MISTAKES[name]
    assert source.count(check) == 1
    source = source.replace(check, rest)
    (result,) = protocol_in(source).check(budget=Budget(first=True)).results
    assert result.verdict.value == "violated"
    assert any(step.liars for step in result.run.steps)
    protocol_in(source).replay(result.run, result.name)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", ["broadcast", *in_soak("notaries", "hotstuff")])
def test_the_protocol_with_all_checks_holds(name: str) -> None:
    found = protocol_in(MISTAKES[f"{name}-value"][0]).check()
    assert [(it.verdict.value, it.reason) for it in found.results] == [("holds", None)]
    assert "one part or certificate replaced" in found.scope


@pytest.mark.slow  # Runs a search.
def test_the_scope_says_if_liars_only_repeat_whole_messages() -> None:
    source = NOTARIES.replace(*MISTAKES["notaries-distinct"][1:]).replace("< 2", "== 0")
    source = source.replace("liars=1", "liars=1, lies='whole'").replace(">= 2", ">= 3")
    found = protocol_in(source).check()
    assert found.verdict.value == "holds"
    assert "only whole messages" in found.scope
    with pytest.raises(ModelError, match="no lies 'all'; choose auto"):
        Protocol([Relay], lies="all")


class Relay(Process):
    """A process that adds its signature to a chain, so that liars get ever longer ones."""

    def start(self):
        self.has_spoken = False

    @timer
    def speaks(self):
        if self.me == 0:
            self.receive(0, ())

    def receive(self, sender, chain):
        if not self.has_spoken:
            self.has_spoken = True
            self.send(self.others, (*chain, self.sign("go")))


class Spinner(Process):
    def start(self):
        self.turns, self.has_heard = 0, False

    @timer
    def spins(self):
        self.turns += 1

    def receive(self, sender, message):
        self.has_heard = True


def lies_alone(relays) -> bool:
    return [(it.me, it.has_spoken) for it in relays] == [(0, False), (1, True)]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("engine", ["plain"])
def test_a_liar_whose_lies_grow_does_not_keep_the_last_from_its_turn(engine: str) -> None:
    (result,) = (
        Protocol([Relay] * 3, liars=1, never={"it": lies_alone})
        .check(engine, Budget(first=True))
        .results
    )
    assert [step.liars for step in result.run.steps] == [("relay 2",)]


@pytest.mark.slow
def test_a_search_without_end_does_not_keep_the_last_liar_from_its_turn() -> None:
    protocol = Protocol(
        [Relay, Spinner],
        liars=1,
        never={"it": lambda all: len(all) == 1 and all[0].me == 0 and all[0].has_spoken},
    )
    shares = Shares(first_turn=20_000).only("searches")
    assert protocol.check("plain", Budget(first=True, shares=shares)).verdict.value == "violated"


@pytest.mark.slow  # Runs a search.
def test_the_answer_says_that_lies_grow() -> None:
    protocol = Protocol([Relay] * 2, liars=1, never={"it": lambda all: False}, lies="whole")
    found = protocol.check("plain", Budget(states=60))
    assert (found.verdict.value, found.exhausted.value) == ("undetermined", "states")
    assert any("messages of liars seem to grow" in it and "signer=" in it for it in found.notes)


def test_a_run_is_replayed_although_only_another_lie_brings_about_its_lie() -> None:
    class Parrot(Process):
        def start(self):
            self.heard = None
            self.send(self.others, ("word", self.me, self.me))

        def receive(self, sender, message):
            if message == ("word", 0, 1):
                self.send(self.others, "pardon?")
            elif message == "pardon?":
                self.heard = message

    def created() -> Protocol:
        return Protocol([Parrot] * 2, liars=1, never={"it": lambda all: all[0].heard})

    (result,) = created().check().results
    assert ["pardon?" in step.event for step in result.run.steps] == [False, True]
    created().replay(result.run, "it")


class Triple(Process):
    """A process that is fooled only by a message in which two parts are replaced."""

    def start(self):
        self.is_fooled = False
        self.send(self.others, (self.me,) * 3)

    def receive(self, sender, message):
        self.is_fooled |= message == (0, 1, 2)


@pytest.mark.slow  # Runs a search.
def test_random_runs_try_their_lies_before_a_short_search_ends() -> None:
    never = {"fooled": lambda all: any(one.is_fooled for one in all)}
    protocol = Protocol([Triple] * 3, liars=1, never=never)
    assert protocol.check().verdict.value == "violated"
    searched = protocol.check(budget=Budget(shares=Shares().only("searches")))
    assert searched.verdict.value == "holds"


class Adder(Process):
    """A process that counts for two rounds; a liar who resets the round can go on forever."""

    def start(self):
        self.is_done = False
        self.send(self.others, ("count", 0, 0))

    def receive(self, sender, message):
        _, round, total = message
        if round < 2 and not self.is_done:
            self.is_done = True
            self.send(self.others, ("count", round + 1, total + 1))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("lies", "work"), [(20, 20_000_000), (50_000, 50_000)])
def test_lies_without_end_leave_the_verdict_for_whole_messages(lies, work, monkeypatch) -> None:
    monkeypatch.setattr(byzantine, "_MOST_LIES", lies)
    budget = Budget(shares=Shares(whole_after=work, whole_patience=1))
    found = Protocol([Adder] * 2, liars=1, never={"it": lambda all: False}).check("plain", budget)
    assert found.verdict.value == "holds"
    assert "only whole messages" in found.scope
    assert "did not end" in found.notes[0]


@pytest.mark.slow  # Runs a search.
def test_assembled_lies_without_end_leave_no_verdict_if_they_were_asked_for(monkeypatch) -> None:
    monkeypatch.setattr(byzantine, "_MOST_LIES", 20)
    protocol = Protocol([Adder] * 2, liars=1, never={"it": lambda all: False}, lies="assembled")
    (result,) = protocol.check("plain").results
    assert (result.verdict.value, result.reason) == ("undetermined", TOO_MANY_LIES)
