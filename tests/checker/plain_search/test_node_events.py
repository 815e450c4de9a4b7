"""Which events can happen to a node within a round, and what the known steps tell of all runs."""

import pytest

from poqi_checker.budget import Budget, bounded_by
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_core.messages.events import Sample
from poqi_core.readings import SYNCHRONOUS
from poqi_core.runs.faults_and_networks import CRASH, NONE
from tests.checker.plain_search.table_rules import (
    build_search,
    event_named,
    follow,
    message,
    name_of,
    node_in,
    phase_of,
    state_in,
)
from tests.checker.reductions.test_plain_search_in_rounds import case_of


class GivenPremise:
    """Calls the ``stale`` events stale, and lets only the ``loud`` lies count."""

    def __init__(self) -> None:
        self.stale, self.loud = set(), []

    def is_stale(self, state, event):
        return event in self.stale

    def try_lies(self, state, lies):
        return self.loud, {}


def build_events(case, lies: str = "", premise=None) -> NodeEvents:
    rules = SharedRules(case.run("rounds", ()))
    return NodeEvents(case, rules, lambda _: [(message(1, lie), ()) for lie in lies], premise)


def names(events: NodeEvents, numbers) -> str:
    return " ".join(sorted(name_of(events.rules.events.values[number]) for number in numbers))


@pytest.mark.parametrize(
    ("table", "node", "losses", "expected"),
    [
        pytest.param("0 a -> 1; 0 x -> 1", {"due": "a b"}, 0, "a b x", id="due and lies"),
        pytest.param("0 a -> early", {"due": "a b"}, 0, "b", id="early"),
        pytest.param("0 x -> 1", {"due": "a", "crashed": True}, 0, "", id="crashed"),
        pytest.param("0 x -> 1", {"due": "a", "round_over": True}, 0, "", id="round over"),
        pytest.param("10 x -> 11", {"due": "a", "phase": 10}, 0, "", id="beyond the bounds"),
        pytest.param("0 a -> 1", {"uncertain": "a"}, 0, "a", id="uncertain message"),
        pytest.param("", {"uncertain": "a"}, 0, "a", id="ignored uncertain message"),
        pytest.param("0 added -> 1", {"uncertain": "added"}, 0, "added", id="added timer"),
        pytest.param("0 added -> ignored", {"uncertain": "added"}, 0, "", id="ignored timer"),
        pytest.param("0 long -> 1", {}, 0, "", id="no early timeout"),
        pytest.param("0 long -> 1", {}, 1, "long", id="early timeout as a loss"),
        pytest.param("0 long -> 1", {"lost": 1}, 1, "", id="losses used up"),
        pytest.param("0 end -> 1; 0 a -> 1", {"due": "a end"}, 0, "a", id="the end comes last"),
        pytest.param("0 end -> 1; 0 a -> 1", {"due": "a end"}, 1, "a end", id="end as a loss"),
        pytest.param("0 end -> 1; 0 added -> 1", {"due": "end"}, 0, "added end", id="before end"),
        pytest.param(
            "0 added_end -> 1", {"uncertain": "added_end"}, 0, "added_end", id="added end"
        ),
    ],
)
def test_the_possible_events_of_a_node(table, node, losses, expected, monkeypatch) -> None:
    events = build_events(follow(monkeypatch, "A?", table), "xy")
    here = node_in(events.rules, **{"phase": 0} | node)
    assert names(events, events.possible(here, losses)) == expected


def test_only_a_faulty_node_chooses_its_label_crashes_and_shows_nothing(monkeypatch) -> None:
    table = "0 sample -> 1 decide 0"
    case = follow(monkeypatch, "A?", table, table, fault=CRASH)
    events = build_events(case)
    rules, sample = events.rules, event_named(events.rules, "sample")
    honest, faulty = (node_in(rules, 0, "sample", place=place) for place in (0, 1))
    assert list(events.possible(honest)) == [sample]
    chosen = [rules.events.values[event] for event in events.possible(faulty)]
    assert chosen == [Sample(0, label) for label in range(case.labels)] != [Sample(0, 0)]
    assert events.shown(honest.state, sample).outputs
    assert events.shown(faulty.state, sample) is None
    assert events.can_crash(faulty)
    for here in honest, faulty._replace(crashed=True), faulty._replace(round_over=True):
        assert not events.can_crash(here)


@pytest.mark.parametrize("premise", [None, GivenPremise()], ids=["edited", "shipped"])
def test_an_idle_message_of_a_broadcast_is_skipped_only_on_a_premise(premise) -> None:
    events = build_events(case_of("AA", SYNCHRONOUS, fault=NONE), premise=premise)
    here = events.rules.start[0]
    idle, sample = (event_named(events.rules, name) for name in ("a", "sample"))
    possible = set(events.possible(here._replace(due=frozenset([idle, sample]))))
    assert possible == ({sample} if premise else {idle, sample})


def test_a_node_drops_only_messages_that_are_stale_or_beyond_the_bounds(monkeypatch) -> None:
    case, premise = follow(monkeypatch, "A?", ""), GivenPremise()
    trusting, trying = build_events(case, premise=premise), build_events(case)
    premise.stale = {event_named(trusting.rules, name) for name in ("a", "long")}

    def list_kept(events: NodeEvents, phase: int) -> str:
        return names(events, events.without_stale(node_in(events.rules, phase, "a b long")).due)

    assert list_kept(trying, 0) == "a b long"
    assert list_kept(trusting, 0) == "b long"
    assert list_kept(trying, 10) == list_kept(trusting, 10) == "long"


def test_a_premise_chooses_the_lies_that_count(monkeypatch) -> None:
    premise = GivenPremise()
    events = build_events(follow(monkeypatch, "A?", "0 x -> 1; 0 z -> 2"), "xyz", premise)
    premise.loud = [event_named(events.rules, "x")]
    assert names(events, events.lies(state_in(events.rules, 0), signed=0)) == "x"


def test_the_step_of_each_lie_that_counts_is_known_afterwards(monkeypatch) -> None:
    events = build_events(follow(monkeypatch, "A?", "0 x -> 2; 0 z -> 1"), "xyz")
    rules = events.rules
    assert names(events, events.lies(state_in(rules, 0), signed=0)) == "x z"
    assert [phase_of(rules.states.values[after]) for _, after in rules.transitions()] == [2, 1]
    assert names(events, (event for _, event, _ in rules.list_effects())) == "x z"


def test_more_lies_count_as_more_work(monkeypatch) -> None:
    case = follow(monkeypatch, "A?", "")

    def count(lies: str) -> int:
        events, budget = build_events(case, lies), Budget()
        with bounded_by(budget):
            events.lies(state_in(events.rules, 0), signed=0)
        return budget.work.done

    assert count("xyz") > count("x") > 0


@pytest.mark.parametrize("timer", ["short", "long", "added"])
def test_a_timer_is_met_once_a_state_is_known_in_which_it_acts(timer, monkeypatch) -> None:
    rules = build_events(follow(monkeypatch, "A?", f"1 {timer} -> 2")).rules
    assert not rules.has_met_timer()
    state_in(rules, 1)
    assert rules.has_met_timer()


def test_no_timer_is_tried_beyond_the_bounds(monkeypatch) -> None:
    rules = build_events(follow(monkeypatch, "A?", "10 long -> 11")).rules
    state_in(rules, 10)
    assert not rules.has_met_timer()
    assert not list(rules.transitions())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("table", "is_finite"),
    [
        ("0 x -> 1 send a; 0 y -> 2; 1 y -> 2; 2 x -> 3", True),
        ("0 x -> 1; 1 y -> 1 send a", False),
        ("0 x -> 1; 1 x -> 2; 2 y -> 1", False),
    ],
    ids=["onwards", "sends without a change", "returns to a state"],
)
def test_runs_are_finite_if_nodes_only_move_on(table, is_finite, monkeypatch) -> None:
    search = build_search(follow(monkeypatch, "A?", table))
    list(search.explore(Budget()))
    assert search.nodes.events.rules.are_runs_finite() == is_finite
