"""The options ``may_lie`` and ``mid_step_crashes``, on protocols from textbooks."""

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.model import ModelError


class BestEffort(Process):
    def start(self):
        self.delivered = False

    @timer
    def broadcasts(self):
        if self.me == 0:
            self.receive(0, "news")

    def receive(self, sender, message):
        if not self.delivered:
            self.delivered = True
            if self.me == 0:
                self.send(self.others, message)


class Eager(BestEffort):
    def receive(self, sender, message):
        if not self.delivered:
            self.delivered = True
            for other in self.others:
                self.send(other, message)


class RelaysFirst(BestEffort):
    def receive(self, sender, message):
        if not self.delivered:
            self.send(self.others, message)
            self.delivered = True


class FromStart(BestEffort):
    def start(self):
        self.delivered = self.me == 0
        self.send(self.others if self.me == 0 else (), "news")


def all_correct_have_it(nodes) -> bool:
    return all(one.delivered for one in nodes if not one.crashed)


def broadcast(kind: type[Process], *, uniform: bool = False, **options) -> Protocol:
    def somebody_has_it(nodes) -> bool:
        return any(one.delivered and (uniform or not one.crashed) for one in nodes)

    agreement = {"agreement": (somebody_has_it, all_correct_have_it)}
    return Protocol([kind] * 3, crashes=1, restarts=False, leads_to=agreement, **options)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["repeats", "once", "fifo"])
@pytest.mark.parametrize("kind", [BestEffort, FromStart])
def test_best_effort_broadcast_loses_agreement(kind: type[Process], network: str) -> None:
    protocol = broadcast(kind, network=network, mid_step_crashes=True)
    (result,) = protocol.check("plain").results
    assert result.run.steps[0].event.endswith("but crashes while sending")
    assert result.run.steps[0].faulty
    protocol.replay(result.run, "agreement")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("kind", "uniform", "verdict"),
    [(Eager, False, "holds"), (Eager, True, "violated"), (RelaysFirst, True, "holds")],
)
def test_relaying_keeps_agreement(kind: type[Process], uniform: bool, verdict: str) -> None:
    found = broadcast(kind, uniform=uniform, mid_step_crashes=True).check("plain")
    assert found.verdict.value == verdict
    assert "also while sending" in found.scope


@pytest.mark.slow  # Runs a search.
def test_without_the_option_the_scope_names_it() -> None:
    found = broadcast(BestEffort).check("plain")
    assert found.verdict.value == "holds"
    assert "never cuts a step short (see mid_step_crashes=True)" in found.scope
    assert not [note for note in found.notes if "always" in note]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("stores_first", "verdict"), [(True, "holds"), (False, "violated")])
def test_a_vote_must_be_on_disk_before_it_is_sent(stores_first: bool, verdict: str) -> None:
    class Voter(Process):
        keeps = ("has_voted",)

        def start(self):
            self.has_voted = False

        @timer
        def votes(self):
            if not self.has_voted:
                self.has_voted = stores_first
                self.send(1, self.choose("yes", "no"))
                self.has_voted = True

    class Teller(Process):
        def start(self):
            self.votes = set()

        def receive(self, sender, vote):
            self.votes.add(vote)

    never = {"two votes": lambda all: len(all[1].votes) > 1}
    protocol = Protocol([Voter, Teller], never=never, crashes=1, mid_step_crashes=True)
    assert protocol.check("plain").verdict.value == verdict


class Clock(Process):
    def start(self):
        self.now = 0

    @timer
    def ticks(self):
        if self.now < 2:
            self.now += 1
            self.send(self.others, self.now)


class Watcher(Process):
    def start(self):
        self.time, self.has_jumped = 0, False

    def receive(self, sender, now):
        if sender in self.every(Clock):
            self.has_jumped |= now > self.time + 1
            self.time = now


class NightWatcher(Watcher):
    pass


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("may_lie", "verdict"),
    [(None, "violated"), (Clock, "violated"), (Watcher, "holds"), ([NightWatcher], "holds")],
)
def test_only_the_named_classes_lie(may_lie: object, verdict: str) -> None:
    never = {"a jump": lambda all: any(getattr(one, "has_jumped", False) for one in all)}
    kinds = [Clock, Watcher, NightWatcher]
    protocol = Protocol(kinds, never=never, liars=1, may_lie=may_lie, network="fifo")
    found = protocol.check()
    assert found.verdict.value == verdict
    assert ("but no Clock" in found.scope) == (verdict == "holds")
    assert (protocol.simulate(60)[0] is None) == (verdict == "holds")


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"may_lie": Clock}, "no effect without liars"),
        ({"liars": 1, "may_lie": [0]}, "takes classes, not 0"),
        ({"liars": 1, "may_lie": "Clock"}, "takes classes, not 'Clock'"),
        ({"liars": 1, "may_lie": Eager}, "no process has that class"),
        ({"liars": 2, "may_lie": Clock}, "names 1 of the processes"),
        ({"mid_step_crashes": True}, "no effect without crashes"),
    ],
)
def test_options_without_a_meaning_are_refused(options: dict, words: str) -> None:
    with pytest.raises(ModelError, match=words):
        Protocol([Clock, Watcher], **options)


@pytest.mark.slow
def test_a_broadcast_with_too_many_parts_is_refused() -> None:
    with pytest.raises(ModelError, match="sends 11 messages at once"):
        Protocol([BestEffort] * 12, crashes=1, mid_step_crashes=True).check("plain")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("option", [{"mid_step_crashes": True}, {"may_lie": Watcher}])
def test_a_saved_search_belongs_to_its_options(option: dict, tmp_path) -> None:
    Protocol([Clock, Watcher], crashes=1, liars=1).check("plain", save=tmp_path)
    with pytest.raises(ModelError, match="another"):
        Protocol([Clock, Watcher], crashes=1, liars=1, **option).check("plain", save=tmp_path)
