"""Tests of the ``Protocol`` options network, loses, capacity, restarts and history."""

import re
from pathlib import Path

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.model import EngineError, ModelError
from tests.traces.helpers.served_explorer import exploring, words


class Counter(Process):
    def start(self):
        self.heard, self.knows_two = [], False

    def receive(self, sender, message):
        self.knows_two = self.knows_two or message == 2
        if len(self.heard) < 3:
            self.heard = [*self.heard, message]


class Speaker(Process):
    """A process that sends 1 and then 2 to process 0, each of them once."""

    def start(self):
        self.said = 0

    @timer
    def speaks(self):
        if self.said < 2:
            self.said += 1
            self.send(0, self.said)


class Insistent(Speaker):
    """A speaker that can resend its earlier messages at any time."""

    @timer
    def speaks_again(self):
        for word in range(1, self.said + 1):
            self.send(0, word)


def heard(*words):
    return lambda processes: processes[0].heard == list(words)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("network", "late", "twice"),
    [("repeats", True, True), ("once", True, False), ("fifo", False, False)],
)
def test_a_network_keeps_the_order_or_repeats_messages(network, late, twice) -> None:
    never = {"late": heard(2, 1), "twice": heard(1, 1)}
    found = Protocol([Counter, Speaker], never=never, network=network).check()
    expected = ["violated" if it else "holds" for it in (late, twice)]
    assert [result.verdict.value for result in found.results] == expected


@pytest.mark.slow  # Runs a search.
def test_a_lost_message_never_arrives_unless_it_is_sent_again() -> None:
    wanted = {"two is heard": lambda all: all[0].knows_two}
    assert Protocol([Counter, Speaker], in_the_end=wanted).check().verdict.value == "holds"

    protocol = Protocol([Counter, Speaker], in_the_end=wanted, loses=True)
    (result,) = protocol.check().results
    assert result.run is not None
    assert "counter 0 never gets 2 from speaker 1" in str(result.run)
    assert str(protocol.shrink(result.run, "two is heard")) == str(result.run)

    insistent = Protocol([Counter, Insistent], in_the_end=wanted, loses=True)
    assert insistent.check().verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
def test_whoever_crashes_for_good_does_nothing_more() -> None:
    wanted = {"two is heard": lambda all: all[0].knows_two or all[1].crashed}
    crashes = {"crashes": 1, "restarts": False}
    protocol = Protocol([Counter, Speaker], in_the_end=wanted, **crashes)
    (result,) = protocol.check().results
    assert result.run is not None
    assert "crashes for good" in [step.event for step in result.run.steps]
    assert "up to 1 crashes for good" in protocol.check().scope

    wanted = {"two is heard": lambda all: all[0].knows_two or any(one.crashed for one in all)}
    assert (
        Protocol([Counter, Speaker], in_the_end=wanted, **crashes).check().verdict.value == "holds"
    )


class Chatterbox(Process):
    @timer
    def chatters(self):
        self.send(0, "hello")


@pytest.mark.slow  # Runs a search.
def test_more_messages_than_there_is_room_for_are_beyond_the_bounds() -> None:
    found = Protocol(
        [Counter, Chatterbox], in_the_end={"quiet": lambda all: False}, network="fifo", capacity=2
    ).check()
    assert found.verdict.value == "violated"
    hello = {"hello": lambda all: all[0].heard}
    found = Protocol([Counter, Chatterbox], in_the_end=hello, network="fifo", capacity=4).check()
    assert [result.verdict.value for result in found.results] == ["undetermined"]
    assert any("5 messages are in transit" in note for note in found.notes)


class BitSender(Process):
    """The sender of the alternating bit protocol, with three values to send."""

    def start(self):
        self.done = 0

    @timer
    def repeats(self):
        if self.done < 3:
            self.send(1, (self.done % 2, self.done))

    def receive(self, receiver, bit):
        self.done += bit == self.done % 2 and self.done < 3


class BitReceiver(Process):
    def start(self):
        self.values = []

    def receive(self, sender, message):
        bit, value = message
        if bit == len(self.values) % 2 and len(self.values) < 4:
            self.values.append(value)
        self.send(sender, bit)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("network", "verdict"), [("fifo", "holds"), ("once", "violated")])
def test_a_process_may_repeat_itself_over_a_lossy_network(network: str, verdict: str) -> None:
    protocol = Protocol(
        [BitSender, BitReceiver],
        network=network,
        loses=True,
        capacity=3,
        settles={"all in order": lambda all: all[1].values == [0, 1, 2]},
    )
    assert protocol.check("plain").verdict.value == verdict


@pytest.mark.slow
def test_a_run_that_was_found_beside_a_history_replays() -> None:
    class Hermit(Clock):
        @timer
        def ticks(self):
            self.send(self.others, "anybody?")

    protocol = Protocol([Hermit], history={"rises": Rising}, in_the_end={"late": lambda all: False})
    run = protocol.check().results[1].run
    assert not run.steps
    protocol.replay(run, "late")


CHATTER = """
from poqi import Protocol
from tests.extensions.custom.test_network_and_history import Chatterbox, Counter

protocol = Protocol([Counter, Chatterbox, Counter], network="once", capacity=3)
"""


def test_a_message_to_several_or_sent_twice_can_arrive_in_one_way(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("chatter.py").write_text(CHATTER)
    with exploring("chatter.py") as explorer:
        _, page = explorer.get(f"/?walk={explorer.choose('chatters', 'chatters')}")
    events = sorted(map(words, re.findall("<b>(.*?)</b><br>", page)))
    assert events == ["chatters", 'receives "hello" from chatterbox 1']


class Clock(Process):
    def start(self):
        self.time = 0

    @timer
    def ticks(self):
        self.time = self.choose(1, 2)
        self.record(self.time)


class Rising:
    latest = 0

    def record(self, process, time):
        assert time >= self.latest, f"process {process} goes back to {time}"
        self.latest = time


def only_rises(history):
    return [time for _, time in history] == sorted(time for _, time in history)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("rule", [Rising, only_rises])
def test_a_rule_about_the_history_sees_the_events_of_all_in_order(rule: object) -> None:
    protocol = Protocol([Clock, Clock], history={"time rises": rule})
    (result,) = protocol.check().results
    assert result.run is not None
    assert [step.changes[0] for step in result.run.steps] == ["records 2", "records 1"]


def test_what_makes_no_protocol_is_refused() -> None:
    with pytest.raises(ModelError, match="choose repeats or once or fifo"):
        Protocol([Clock], network="tcp")
    with pytest.raises(ModelError, match="add crashes=1"):
        Protocol([Clock], restarts=False)
    with pytest.raises(ModelError, match="a class with a method record"):
        Protocol([Clock], history={"time rises": Clock})
    with pytest.raises(EngineError, match="use the engine fast or plain"):
        Protocol([Clock], network="fifo").check("reduced")
