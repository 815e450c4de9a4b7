"""Tests of ``poqi explore`` on a user's own protocol: offered events and violated properties."""

import re
from html import unescape
from pathlib import Path

import pytest

from poqi.checking.loading import load_protocol
from poqi.explorer.custom import own_pages, pages_from
from poqi.explorer.pages import Pages
from poqi.main import main
from poqi_traces import own_from_text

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

MODEL = "from poqi_checker.examples.two_phase_commit import model\nprotocol = model(2)"


def pages(tmp_path: Path, text: str = PROTOCOL) -> Pages:
    file = tmp_path / "keys.py"
    file.write_text(text)
    return own_pages(load_protocol(str(file)), str(file))


def go(explored: Pages, *choices: str) -> tuple[tuple[int, ...], str]:
    """Choose events by substrings of their text; return ``(event numbers, last page as HTML)``."""
    walk: tuple[int, ...] = (0,)
    for choice in choices:
        links = re.findall(r'<li><a href="/\?walk=([\d.]+)#[^>]*>(.*?)</a>', explored.html(walk))
        told = {to: unescape(re.sub("<.*?>", " ", words)) for to, words in links}
        found = next(to for to, words in told.items() if choice in words.replace("\xa0", " "))
        walk = tuple(map(int, found.split(".")))
    return walk, explored.html(walk)


def test_the_explorer_offers_initial_states_and_next_events(tmp_path: Path) -> None:
    explored = pages(tmp_path)
    _, page = go(explored, "server 1 can crash; server 0: key = 'one'")
    assert "Nothing is violated so far" in page
    assert page.count("crashes and restarts") == 0  # A crash would not change anything yet.
    _, page = go(explored, "server 1 can crash", "asks", "asks", "crashes and restarts")
    assert "After 3 steps" in page


def test_a_walk_that_breaks_something_becomes_a_counterexample(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    trace = tmp_path / "walk.itf.json"
    steps = ["server 1 can crash; server 0: key = 'one'", "asks", "asks", 'receives "give"']
    walk, page = go(pages(tmp_path), *steps, 'receives "key"')
    assert "<strong>two keys is violated</strong>" in page
    monkeypatch.chdir(tmp_path)
    trace.write_text(own_pages(load_protocol("keys.py"), "keys.py").file(walk))
    assert main(["trace", "shrink", trace.name, "-o", "short.itf.json"]) == 0
    assert "two keys is violated in 3 steps" in capsys.readouterr().out
    recorded = own_from_text(trace.read_text())
    assert recorded is not None
    again = pages_from(recorded, load_protocol("keys.py"), "keys.py")
    assert again.first_steps == 4
    assert "two keys is violated" in again.html((4,))
    assert "two keys is violated" not in again.html((3,))


def test_where_nothing_is_left_to_do_a_property_is_violated(tmp_path: Path) -> None:
    _, page = go(pages(tmp_path), "server 0 can crash; server 0: key = 'none'", "asks", "to the")
    assert "who asks gets it is violated" in page


def test_a_model_is_explored_as_well(tmp_path: Path) -> None:
    explored = pages(tmp_path, MODEL)
    assert "What can happen next" in explored.html((0,))
    with pytest.raises(ValueError, match="there is no choice 99"):
        explored.html((0, 99))
