"""Which lies are quiet, and which states above a state need a visit of their own."""

import pytest

from poqi_checker.poqi_protocol.plain_search_in_rounds.quiet_lies import QuietLies
from poqi_core.runs.faults_and_networks import CRASH
from tests.checker.plain_search.table_rules import (
    build_search,
    follow,
    node_in,
    phase_of,
    state_in,
)


class Lies:
    """The quiet lies of nodes that follow these ``tables``."""

    def __init__(self, monkeypatch, *tables: str, pattern: str = "A?", **options) -> None:
        nodes = build_search(follow(monkeypatch, pattern, *tables, **options)).nodes
        self.rules, self.found = nodes.events.rules, QuietLies(nodes.events, nodes.wait)

    def phases(self, states) -> list[int]:
        return [phase_of(self.rules.states.values[state]) for state in states]

    def above(self, phase: int, place: int = 0) -> list[int]:
        return self.phases(self.found.above(state_in(self.rules, phase, place)))


@pytest.mark.parametrize(
    ("table", "above"),
    [
        pytest.param("0 x -> 1; 1 y -> 2; 2 x -> 0", [0, 1, 2], id="noted"),
        pytest.param("0 x -> 1 send a", [0], id="answered"),
        pytest.param("0 x -> 1 decide 0", [0], id="recorded"),
        pytest.param("0 x -> 1; 1 added -> 2", [0], id="starts a timer"),
        pytest.param("0 x -> 10", [0], id="leaves the bounds"),
    ],
)
def test_a_lie_is_quiet_only_if_it_is_merely_noted(table, above, monkeypatch) -> None:
    assert Lies(monkeypatch, table).above(0) == above


def test_no_lie_reaches_a_node_beyond_the_bounds(monkeypatch) -> None:
    assert Lies(monkeypatch, "10 x -> 11").above(10) == [10]


def test_no_lie_is_quiet_at_a_node_that_can_crash(monkeypatch) -> None:
    """Any event makes certain what such a node has sent before."""
    lies = Lies(monkeypatch, "0 x -> 1", "0 x -> 1", pattern="A??", fault=CRASH)
    assert (lies.above(0, place=0), lies.above(0, place=1)) == ([0, 1], [0])


@pytest.mark.parametrize(
    ("rules", "stand_ins"),
    [
        pytest.param("0 a -> 2; 1 a -> 2", [], id="the same result"),
        pytest.param("0 a -> 2; 1 a -> 3; 2 x -> 3", [], id="a result above"),
        pytest.param("0 a -> 2; 1 a -> 3", [1], id="a result that is not above"),
        pytest.param("0 a -> 2; 1 a -> 2 send b", [1], id="other outputs"),
        pytest.param("0 a -> 1; 1 a -> 1", [1], id="changes only one"),
        pytest.param("0 a -> 2 decide 0; 1 a -> 2 decide 0", [], id="the same record"),
        pytest.param("0 a -> 2 decide 0; 1 a -> 3 decide 0; 2 x -> 3", [1], id="another record"),
        pytest.param("1 b -> 2", [], id="an event that is not due"),
        pytest.param("1 y -> 2 send b", [1], id="a lie that is answered above"),
        pytest.param("0 y -> 2 send b; 1 y -> 2 send b", [], id="a lie that is answered alike"),
    ],
)
def test_a_state_needs_a_stand_in_if_an_event_is_not_alike(rules, stand_ins, monkeypatch) -> None:
    lies = Lies(monkeypatch, f"0 x -> 1; {rules}")
    assert lies.phases(lies.found.list_stand_ins(node_in(lies.rules, 0, "a"))) == stand_ins


def test_a_crashed_node_needs_no_stand_in(monkeypatch) -> None:
    lies = Lies(monkeypatch, "0 x -> 1; 1 y -> 2 send b")
    here = node_in(lies.rules, 0)
    assert lies.found.list_stand_ins(here)
    assert not lies.found.list_stand_ins(lies.rules.crash(here))


def test_of_ends_above_each_other_one_is_kept(monkeypatch) -> None:
    lies = Lies(monkeypatch, "0 x -> 1; 2 x -> 3; 3 x -> 2")
    kept = lies.found.keep_lowest([state_in(lies.rules, phase) for phase in range(5)])
    assert sorted(lies.phases(kept)) in ([0, 2, 4], [0, 3, 4])


@pytest.mark.parametrize(
    ("rules", "alike"),
    [
        pytest.param("1 b -> 2", [0, 1], id="alike"),
        pytest.param("1 long -> 2", [0], id="another wait"),
        pytest.param("1 a -> early", [0], id="too early"),
    ],
)
def test_a_member_stands_for_the_states_that_begin_alike(rules, alike, monkeypatch) -> None:
    lies = Lies(monkeypatch, f"0 x -> 1; {rules}")
    end, member = node_in(lies.rules, 0), node_in(lies.rules, 0, "a")
    assert lies.phases(lies.found.list_alike(member)) == alike
    assert lies.phases(lies.found.list_unlike(end, member)) == sorted({0, 1} - {*alike})
