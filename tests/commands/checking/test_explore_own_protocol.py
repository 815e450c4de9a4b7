"""Tests of ``poqi explore`` on a user's own protocol: offered events and violated properties."""

from pathlib import Path

import pytest

from poqi.main import main
from tests.traces.helpers.served_explorer import exploring

PROTOCOL = """
from poqi import Process, Protocol, timer

class Server(Process):
    def start(self):
        self.key = self.choose("none", "one") if self.me == 0 else "none"
        self.asked = False

    @timer
    def asks(self):
        self.asked = True
        self.send(self.others, "give")

    def receive(self, sender, message):
        if message == "give" and self.key == "one":
            self.send(sender, "key")
        if message == "key":
            self.key = "one"

protocol = Protocol(
    [Server] * 2,
    never={"two keys": lambda all: all[0].key == all[1].key == "one"},
    leads_to={"who asks gets it": (lambda all: all[1].asked, lambda all: all[1].key == "one")},
    crashes=1,
)
"""

WORDS = """
from poqi import Process, Protocol, timer

class Speaker(Process):
    @timer
    def says_a(self):
        self.send(0, "a")

    @timer
    def says_b(self):
        self.send(0, "b")

    def receive(self, sender, message):
        self.heard = message

    def start(self):
        self.heard = None

protocol = Protocol([Speaker], never={"c": lambda all: all[0].heard == "c"}, network="once")
"""

MODEL = "from poqi_custom.examples.two_phase_commit import model\nprotocol = model(2)"


@pytest.fixture(autouse=True)
def protocol_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("keys.py").write_text(PROTOCOL)
    Path("commit.py").write_text(MODEL)


def test_the_explorer_offers_initial_states_and_next_events() -> None:
    with exploring("keys.py") as explorer:
        page = explorer.page(explorer.choose("server 1 can crash; server 0: key = 'one'"))
        assert "Nothing is violated so far" in page
        assert "crashes and restarts" not in page  # A crash would not change anything yet.
        walk = explorer.choose("server 1 can crash", "asks", "asks", "crashes and restarts")
        assert "After 3 steps" in explorer.page(walk)
        assert explorer.file("0") == "there is no such run: no initial state is chosen"


@pytest.mark.slow  # Runs a search.
def test_a_walk_that_breaks_something_becomes_a_counterexample(
    capsys: pytest.CaptureFixture[str],
) -> None:
    steps = ["server 1 can crash; server 0: key = 'one'", "asks", "asks", 'receives "give"']
    with exploring("keys.py") as explorer:
        walk = explorer.choose(*steps, 'receives "key"')
        assert "<strong>two keys is violated</strong>" in explorer.get(f"/?walk={walk}")[1]
        Path("walk.itf.json").write_text(explorer.file(walk))
    named = "--protocol", "keys.py"
    assert main(["trace", "shrink", "walk.itf.json", "-o", "short.itf.json", *named]) == 0
    assert "two keys is violated in 3 steps" in capsys.readouterr().out
    with exploring("walk.itf.json", *named) as again:
        assert "After 4 steps" in again.get("/")[1]
        assert "two keys is violated" in again.page("4")
        assert "two keys is violated" not in again.page("3")


def test_where_nothing_is_left_to_do_a_property_is_violated() -> None:
    with exploring("keys.py") as explorer:
        walk = explorer.choose("server 0 can crash; server 0: key = 'none'", "asks", "to the")
        assert "who asks gets it is violated" in explorer.page(walk)


def test_messages_are_listed_as_they_were_sent_and_not_as_they_were_tried() -> None:
    Path("words.py").write_text(WORDS)
    with exploring("words.py") as explorer:
        offered = explorer.offered(explorer.choose("says b", "says a")).values()
    assert [text[:12] for text in offered if "receives" in text] == ['receives "b"', 'receives "a"']


def test_a_model_is_explored_as_well() -> None:
    with exploring("commit.py") as explorer:
        assert "What can happen next" in explorer.page("0")
        assert "there is no choice 99" in explorer.page("0.99")
