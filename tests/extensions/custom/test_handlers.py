"""Tests of protocols whose processes are Python classes with handlers, such as ``receive``.

The tests cover crashes, lying processes, the checker's verdicts, and what a handler can do.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from itertools import count
from typing import NamedTuple

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.model import Findings, ModelError
from poqi_checker.shares import Shares


def verdicts(found: Findings) -> dict[str, str]:
    return {result.name: result.verdict.value for result in found.results}


# Ask(1) == Vote(1) is true in Python, but the checker must treat them as two messages.
class Ask(NamedTuple):
    term: int


class Vote(NamedTuple):
    term: int


class Server(Process):
    """A server that takes part in Raft's leader election."""

    keeps: Sequence[str] = ("term", "vote")

    def start(self):
        self.term, self.vote, self.votes, self.leads = 0, None, set(), False

    def hears_of(self, term):
        if term > self.term:
            self.term, self.vote, self.votes, self.leads = term, None, set(), False

    @timer
    def runs_for_leader(self):
        if not self.leads:
            self.hears_of(self.term + 1)
            self.vote, self.votes = self.me, {self.me}
            self.send(self.others, Ask(self.term))

    def receive(self, sender, message):
        self.hears_of(message.term)
        if isinstance(message, Ask) and message.term == self.term and self.vote in (None, sender):
            self.vote = sender
            self.send(sender, Vote(self.term))
        if isinstance(message, Vote) and message.term == self.term:
            self.votes.add(sender)
            self.leads = 2 * len(self.votes) > len(self.everybody)


class Forgetful(Server):
    keeps = ("term",)


def two_leaders(servers):
    terms = [one.term for one in servers if one.leads]
    return len(terms) > len(set(terms))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("kind", [Server, Forgetful])
def test_a_server_must_keep_its_vote_over_a_restart(kind: type[Server]) -> None:
    election = Protocol(
        [kind] * 3,
        never={"two leaders": two_leaders},
        crashes=1,
        within=lambda server: server.term < 2,
    )
    (result,) = election.check().results
    if kind is Server:
        assert result.verdict.value == "holds"
    else:
        assert result.length == 7
        assert "3* forgetful 0 crashes and restarts\n       vote = None" in str(result.run)


class Worker(Process):
    """A worker that needs the key to enter its critical section.

    Worker 0 keeps the key forever, so worker 1 waits forever.
    """

    def start(self):
        self.inside = False
        self.wants = self.me == 1
        self.has_key = self.me == 0

    @timer
    def enters(self):
        self.inside = self.has_key

    @timer
    def leaves(self):
        self.inside = False


@pytest.mark.slow  # Runs a search.
def test_a_process_that_waits_for_ever_is_found_although_another_goes_on() -> None:
    work = Protocol(
        [Worker] * 2,
        never={"two inside": lambda workers: sum(one.inside for one in workers) > 1},
        in_the_end={"somebody is inside": lambda workers: any(one.inside for one in workers)},
        leads_to={
            "who wants gets in": (
                lambda workers: workers[1].wants,
                lambda workers: workers[1].inside,
            ),
            "who is inside leaves": (
                lambda workers: workers[0].inside,
                lambda workers: not workers[0].inside,
            ),
        },
    )
    found = work.check()
    assert verdicts(found) == {
        "two inside": "holds",
        "somebody is inside": "holds",
        "who wants gets in": "violated",
        "who is inside leaves": "holds",
    }
    run = found.results[2].run
    assert run is not None
    assert {step.event for step in run.for_ever} == {"enters", "leaves"}


class Coin(Process):
    def start(self):
        self.side = self.choose("heads", "tails")
        self.stands = False

    @timer
    def flips(self):
        self.side = self.choose("heads", "tails", "edge")
        self.stands = self.side == "edge"


@pytest.mark.slow
def test_every_choice_is_tried() -> None:
    def differ(coins):
        return coins[0].side != coins[1].side

    def stands(coins):
        return coins[0].stands

    found = Protocol([Coin] * 2, never={"they differ": differ, "it stands": stands}).check()
    differing, standing = found.results
    assert differing.length == 0
    assert differing.run is not None
    assert [state for _, state in differing.run.initial] == [
        "side = 'heads', stands = False",
        "side = 'tails', stands = False",
    ]
    assert standing.run is not None
    assert standing.run.steps[0].event == "flips, choosing edge"


class Listener(Process):
    def start(self):
        self.heard = defaultdict(set)

    def receive(self, sender, message):
        self.heard[message].add(sender)


class Speaker(Process):
    def start(self):
        self.send(self.others, "yes")
        self.send(self.everybody[-1], "no")


@pytest.mark.slow  # Runs a search.
def test_a_liar_says_to_each_what_it_likes_of_what_some_process_says() -> None:
    def told_both(processes):
        return any(len(one.heard) == 2 for one in processes if isinstance(one, Listener))

    def told_no(processes):
        return any("no" in one.heard for one in processes if isinstance(one, Listener))

    honest = Protocol([Speaker, Listener, Speaker], never={"told no": told_no})
    assert honest.check().verdict.value == "holds"
    lying = Protocol([Speaker, Listener, Speaker], never={"told both": told_both}, liars=1)
    (result,) = lying.check().results
    assert result.run is not None
    assert all(step.faulty for step in result.run.steps if '"no"' in step.event)


class Entries(NamedTuple):
    log: list[int]


class Writer(Process):
    @timer
    def writes(self):
        self.send(self.others, Entries([1, 2]))


@pytest.mark.slow  # Runs a search.
def test_a_message_is_told_as_it_was_written() -> None:
    (result,) = Protocol([Writer] * 2, in_the_end={"silence": lambda all: False}).check().results
    assert result.run is not None
    assert result.run.steps[0].sends == ("Entries(log=[1, 2]) to the others",)


class Collector(Process):
    heard: set[int] = set()  # noqa: RUF012

    @timer
    def hears(self):
        self.heard.add(self.me)


@pytest.mark.slow
def test_processes_do_not_share_what_is_written_in_their_class() -> None:
    shared = {"shared": lambda all: any(len(one.heard) > 1 for one in all)}
    assert Protocol([Collector] * 2, never=shared).check().verdict.value == "holds"
    assert not Collector.heard


class Silent(Process):
    def speaks(self):
        self.send(self.others, "hello")


def test_a_method_that_sends_but_is_never_called_gets_a_note() -> None:
    (note,) = Protocol([Silent] * 2, never={"noise": lambda all: False}).check().notes
    assert "needs @timer above it" in note


class Idle(Process):
    def start(self):
        self.leads = False

    @timer
    def sleeps(self):
        pass

    @timer
    def calls(self):
        self.send(self.others, ("hello", 1))


@pytest.mark.slow  # Runs a search.
def test_a_protocol_whose_properties_never_apply_gets_a_note() -> None:
    idle = Protocol(
        [Idle] * 2,
        never={"two leaders": lambda all: sum(one.leads for one in all) > 1},
        leads_to={"a leader works": (lambda all: all[0].leads, lambda all: False)},
    )
    found = idle.check()
    assert found.results[1].reason == "its first condition is never true"
    sleeps, *notes = found.notes
    assert re.fullmatch(r"the timer Idle.sleeps \(.*, line \d+\) never has an effect", sleeps)
    assert notes == [
        "Idle has no receive(self, sender, message), but gets hello",
        "a property reads Idle.leads, which is always False",
    ]


class Broken(Process):
    def start(self):
        self.peers = [1, 2]

    @timer
    def works(self):
        self.peers.remove(3)


class Strange(Process):
    def start(self):
        self.thing = (one for one in ())


class Lost(Process):
    def start(self):
        self.send(7, "hello")


class Misled(Process):
    def start(self):
        self.send(Lost, "hello")


class Moody(Process):
    def start(self):
        self.mood = 0

    @timer
    def wakes(self):
        self.mood = next(MOODS)


MOODS = count(1)


@pytest.mark.parametrize(
    ("kind", "message"),
    [
        (Strange, r"thing \(of the class generator\), which cannot be copied"),
        (Lost, "'hello' is sent to 7, but no process has that number"),
        (Misled, r"'hello' is sent to a class; write self.every\(Lost\)"),
        (Moody, r"moody 0 wakes, and this step is not deterministic: first mood = \d"),
    ],
)
def test_a_mistake_is_named(kind: type[Process], message: str) -> None:
    with pytest.raises(ModelError, match=message):
        Protocol([kind], never={"anything": lambda all: False}).check()


def test_an_error_comes_with_the_run_that_leads_to_it() -> None:
    found = Protocol([Broken], never={"anything": lambda all: False}).check()
    assert verdicts(found) == {"no error": "violated", "anything": "holds"}
    assert found.results[0].run is not None
    (step,) = found.results[0].run.steps
    assert (step.event, step.state) == ("works", "peers = [1, 2]")
    assert re.fullmatch(r"ends in ValueError: .*handlers.py, line \d+\)", step.changes[0])


class Coordinator(Process):
    def start(self):
        self.ready = set()

    @timer
    def begins(self):
        self.send(self.others, ("prepare", 7))

    def receive(self, worker, message):
        self.ready.add(worker)
        if len(self.ready) == self.enough:
            self.send(self.others, ("commit", 7))


class Careful(Coordinator):
    enough = 2


class Hasty(Coordinator):
    enough = 1


class Participant(Process):
    def start(self):
        self.prepared, self.done = {}, False

    def receive(self, coordinator, message):
        kind, number = message
        if kind == "prepare":
            self.prepared[number] = True
            self.send(coordinator, "ready")
        else:
            self.done = self.prepared[number]


@pytest.mark.slow  # Runs a search.
def test_a_method_may_rely_on_what_its_protocol_makes_sure() -> None:
    """The checker reports an error in a method only if a run can lead to the error.

    ``Participant`` fails if "commit" arrives before "prepare".  The coordinator ``Careful``
    prevents this, but ``Hasty`` does not.
    """

    def check(kind: type[Process]) -> dict[str, str]:
        all_done = {"done": lambda all: all[1].done and all[2].done}
        return verdicts(Protocol([kind, Participant, Participant], in_the_end=all_done).check())

    assert check(Careful) == {"done": "holds"}
    assert check(Hasty)["no error"] == "violated"


def test_arguments_that_make_no_protocol_are_refused_with_the_reason() -> None:
    with pytest.raises(ModelError, match="processes must be a list"):
        Protocol(Idle)
    with pytest.raises(ModelError, match="never must have the form"):
        Protocol([Idle], never=lambda all: False)
    with pytest.raises(ModelError, match="leads_to must have the form"):
        Protocol([Idle], leads_to={"leads": lambda all: all[0].leads})
    with pytest.raises(ModelError, match="within is called for every process, and for idle 0"):
        Protocol([Idle], within=lambda one: one.term < 3).check()


@pytest.mark.slow
def test_a_property_about_the_time_beyond_the_bounds_is_undetermined() -> None:
    election = Protocol(
        [Server] * 2,
        never={"two leaders": two_leaders},
        in_the_end={"a third term": lambda servers: servers[0].term == 3},
        within=lambda server: server.term < 1,
    )
    found = election.check()
    assert verdicts(found) == {"two leaders": "holds", "a third term": "undetermined"}
    assert any("beyond" in note for note in found.notes)


class Link(Process):
    def start(self):
        self.count = self.me

    @timer
    def begins(self):
        if self.me == self.count == 0:
            self.receive(1, 1)

    def receive(self, sender, number):
        if number == self.count + 1 and number < 200:
            self.count += 2
            self.send(sender, self.count)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("first_engine_work", [10_000, 10**8])
@pytest.mark.parametrize("kind_of_property", ["never", "in_the_end"])
def test_receive_is_never_called_with_a_message_from_much_later_in_the_run(
    kind_of_property: str, first_engine_work: float
) -> None:
    early = []

    class Follower(Process):
        def start(self):
            self.last = 0

        def receive(self, sender, number):
            if number > self.last + 10:
                early.append(number)
            if number >= self.last:
                self.last = number
                self.send(sender, number + 1)

    is_late = {"late": lambda all: all[0].count > 199}
    budget = Budget(shares=Shares(first_turn=first_engine_work + 1))
    Protocol([Link, Follower], **{kind_of_property: is_late}).check(budget=budget)
    assert not early


class Misspelt(Server):
    keeps = ("term", "votte")


class Alone(Server):
    keeps = "vote"


@pytest.mark.slow  # Runs a search.
def test_an_attribute_that_is_kept_over_a_restart_must_exist():
    """``keeps`` names the attributes that survive a restart, and a misspelt name is refused.

    Otherwise a restart would delete the intended attribute, and the checker would report a
    violation in a correct protocol.
    """

    def check(kind):
        never = {"two leaders": two_leaders}
        within = {"within": lambda server: server.term <= 1}
        return Protocol([kind] * 2, never=never, crashes=1, **within).check()

    with pytest.raises(ModelError, match=r"Misspelt\.keeps names 'votte', .* is 'vote' meant"):
        check(Misspelt)
    assert verdicts(check(Alone)) == {"two leaders": "holds"}


class Hopper(Process):
    """A radio that switches between channels 0 and 1 at random until it is on channel 1."""

    options = (0, 1)

    def start(self):
        self.channel = 0

    @timer
    def hops(self):
        if self.channel != 1:
            self.channel = self.choose(*self.options)


class Backwards(Hopper):
    options = (1, 0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [Hopper, Backwards])
def test_a_choice_may_come_out_the_same_for_ever(kind: type[Hopper]) -> None:
    """The checker finds a run in which ``choose`` returns the same option forever.

    It does not matter whether this option is first or last in the list.
    """
    (result,) = (
        Protocol([kind], in_the_end={"one": lambda all: all[0].channel == 1}).check().results
    )
    assert result.run is not None
    assert [step.event for step in result.run.for_ever] == ["hops, choosing 0"]


class Primary(Process):
    @timer
    def proposes(self):
        self.send(self.others, ("value", self.choose("A", "B")))


class Backup(Process):
    def start(self):
        self.value = None

    def receive(self, sender, message):
        if sender == 0 and self.value is None:
            self.value = message[1]


@pytest.mark.slow  # Runs a search.
def test_a_liar_says_what_only_its_own_role_says() -> None:
    differ = {"differ": lambda all: len({one.value for one in all if one.me} - {None}) > 1}

    class Careful(Primary):
        def start(self):
            self.value = None

        @timer
        def proposes(self):
            self.value = self.value or self.choose("A", "B")
            self.send(self.others, ("value", self.value))

    processes = [Careful, Backup, Backup]
    assert Protocol(processes, never=differ).check().verdict.value == "holds"
    (result,) = Protocol(processes, never=differ, liars=1).check().results
    assert result.length == 2


@pytest.mark.slow
def test_a_violation_without_liars_is_one_with_them_too() -> None:
    """``liars=1`` allows one lying process, but the checker also tries runs without a liar."""
    all_have_one = {"all have one": lambda all: sum(one.value is not None for one in all) == 3}

    class Everybody(Backup):
        @timer
        def speaks(self):
            if self.me == 0:
                self.value = "A"
                self.send(self.others, ("value", "A"))

    (result,) = Protocol([Everybody] * 3, never=all_have_one, liars=1).check().results
    assert result.length == 3


class CountsOnDisk(Process):
    keeps = ("count",)

    def start(self):
        self.count = self.copy = 0

    @timer
    def counts(self):
        if self.count < 6:
            self.count = self.copy = self.count + 1


@pytest.mark.slow
@pytest.mark.parametrize("network", ["repeats", "fifo"])
@pytest.mark.parametrize("needed", [(5, 3, 1), (1, 3, 5), (3, 1, 5)])
def test_a_run_is_shortest_over_all_choices_of_who_crashes(network, needed) -> None:
    def stale(nodes):
        return any(one.copy != one.count >= needed[one.me] for one in nodes)

    found = Protocol([CountsOnDisk] * 3, crashes=1, never={"stale": stale}, network=network).check()
    assert [one.length for one in found.results] == [2]
    assert not found.notes
