"""A search drops a message only if the message can never have an effect again."""

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares


def at_once() -> Budget:
    return Budget(shares=Shares(dropping_after=0))


class Witness(Process):
    def start(self):
        self.has_spoken = False

    @timer
    def speaks(self):
        if not self.has_spoken:
            self.has_spoken = True
            self.send(0, self.choose("yes", "no"))


class Judge(Process):
    """A process that believes the first witness."""

    def start(self):
        self.believes = None

    def receive(self, witness, word):
        if self.believes is None:
            self.believes = word
            self.record(word)


class Doubter(Judge):
    """A judge that can open the case again, so that the other words matter after all."""

    @timer
    def doubts(self):
        self.believes = None


class Counting(Judge):
    """A judge that has no last state if messages can arrive any number of times."""

    def receive(self, witness, word):
        self.words = getattr(self, "words", 0) + 1
        super().receive(witness, word)


class OneVerdict:
    verdict = None

    def record(self, judge, word):
        assert self.verdict in (None, word)
        self.verdict = word


def court(judge: type[Judge], network: str) -> Protocol:
    return Protocol([judge, *[Witness] * 3], history={"one": OneVerdict}, network=network)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("network", ["repeats", "once", "fifo"])
def test_messages_without_a_future_are_dropped(network: str) -> None:
    reduced, whole = (
        court(Judge, network).check(engine, at_once()) for engine in ("fast", "plain")
    )
    assert reduced.verdict.value == whole.verdict.value == "holds"
    # Before the verdict each witness is silent or has one of two words on the way; after it, all
    # that is left of a witness is whether it has spoken, which one has.
    assert reduced.states == 3**3 + 2 * (2**3 - 1) < whole.states


@pytest.mark.slow_after_first
@pytest.mark.parametrize("network", ["repeats", "once", "fifo"])
def test_a_message_that_is_ignored_only_for_now_stays(network: str) -> None:
    (result,) = court(Doubter, network).check("fast", at_once()).results
    assert result.length == 5


@pytest.mark.slow  # Runs a search.
def test_nothing_is_dropped_if_the_future_is_not_known() -> None:
    protocol = court(Counting, "once")
    budget = Budget(shares=Shares(dropping_after=20, search_patience=10_000))
    assert protocol.check("fast", budget).states == protocol.check("plain").states


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("gain", "states"), [(1, 3**3 + 2 * (2**3 - 1)), (16, 3**3 + 2 * 19)])
def test_a_search_without_channels_gets_them_only_for_a_gain(gain: int, states: int) -> None:
    protocol = Protocol([Judge, *[Witness] * 3], never={"maybe": lambda all: all[0].believes == 1})
    budget = Budget(shares=Shares(channels_after=50, channels_gain=gain))
    assert protocol.check("fast", budget).states == states


class StopAndWait(Process):
    """One of two processes that take turns.  Old messages double the states with every step."""

    def start(self):
        self.number = self.me
        if self.me == 0:
            self.receive(1, (0, "a"))

    def receive(self, sender, message):
        if message[0] == self.number < 30:
            self.send(self.others, (self.number + 1, self.choose("a", "b")))
            self.number += 2


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("first_turn", [100])
def test_messages_are_dropped_although_every_level_outlasts_a_turn(first_turn: int) -> None:
    never = {"apart": lambda all: abs(all[0].number - all[1].number) > 2}
    budget = Budget(states=100_000, shares=Shares(first_turn=first_turn, channels_after=5_000))
    found = Protocol([StopAndWait] * 2, never=never).check("fast", budget)
    assert found.verdict.value == "holds"
    assert found.states < 200
