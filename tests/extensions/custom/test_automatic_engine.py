"""If the user names no engine, the checker chooses the fastest engine for the protocol.

``test_engines_on_random_systems.py`` tests that all engines give the same answers.
"""

import pytest

from poqi import Process, Protocol, timer
from poqi_checker import budget
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_custom.search import engines

pytestmark = pytest.mark.slow  # Runs a search.


@pytest.fixture(params=["with numba", "without numba"])
def numba(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "without numba":
        monkeypatch.setattr(engines, "find_spec", lambda name: None)


class Link(Process):
    def start(self):
        self.count = self.me

    @timer
    def begins(self):
        if self.me == self.count == 0:
            self.receive(1, 1)

    def receive(self, sender, number):
        if sender < 2 and number == self.count + 1 and number < 200:
            self.count += 2
            self.send(sender, self.count)


class Clock(Process):
    def start(self):
        self.hour = 0

    @timer
    def ticks(self):
        self.hour = (self.hour + 1) % 12


class Item(Process):
    """A server that lends an item to one client at a time, at most five times in all."""

    def start(self):
        self.holder, self.round = None, 0

    def receive(self, client, message):
        kind, number = message
        if kind == "ask" and self.holder is None and self.round < 5:
            self.holder, self.round = client, self.round + 1
            self.send(client, ("yours", self.round))
        elif kind == "back" and (client, number) == (self.holder, self.round):
            self.holder = None


class Client(Process):
    def start(self):
        self.has, self.last = False, 0

    @timer
    def asks(self):
        self.send(0, ("ask", 0))

    @timer
    def returns(self):
        if self.has:
            self.has = False
            self.send(0, ("back", self.last))

    def receive(self, item, message):
        if message[1] > self.last:
            self.last, self.has = message[1], True


@pytest.mark.usefixtures("numba")
def test_the_engine_reduced_answers_if_it_saves_many_states() -> None:
    # The clocks can be reduced away: they send no messages, and the property does not read them.
    protocol = Protocol([Link] * 2 + [Clock] * 4, never={"late": lambda all: all[0].count > 999})
    found = protocol.check()
    assert found.verdict.value == "holds"
    assert found.states == protocol.check("reduced").states


@pytest.mark.usefixtures("numba")
def test_every_interleaving_is_explored_where_macro_steps_save_little() -> None:
    def are_two(processes: list[Process]) -> bool:
        return sum(isinstance(one, Client) and one.has for one in processes) > 1

    protocol = Protocol([Item] + [Client] * 4, never={"two have it": are_two})
    found = protocol.check()
    assert found.verdict.value == "holds"
    assert found.states == protocol.check("plain").states


@pytest.mark.usefixtures("numba")
def test_a_budget_of_states_suffices_if_it_does_for_macro_steps() -> None:
    protocol = Protocol([Link] * 2 + [Clock], never={"late": lambda all: all[0].count > 999})
    assert protocol.check("plain", Budget(states=500)).exhausted.value == "states"
    assert protocol.check("auto", Budget(states=500)).verdict.value == "holds"


@pytest.mark.parametrize("looks", range(2, 20, 3))
def test_no_step_is_lost_wherever_the_engine_reduced_is_interrupted(
    looks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The tries of that engine share their tables, which an interruption must leave whole."""
    protocol = Protocol([Item, Client, Client], never={"late": lambda all: all[0].round > 5})
    expected = protocol.check("reduced").states
    monkeypatch.setattr(budget, "_WORK_BETWEEN_CHECKS", 0)
    shares = Shares(first_turn=300 * looks)
    assert protocol.check("reduced", Budget(shares=shares)).states == expected
