"""Timers, bounds and progress in the search with sets of states, on rules that are tables."""

import pytest

from poqi_checker.budget import Budget
from poqi_core.runs.faults_and_networks import CRASH
from tests.checker.helpers.edit_trials import reach_plainly
from tests.checker.plain_search.table_rules import build_search, follow, list_decisions, name_of
from tests.checker.reductions.test_plain_search_in_rounds import assert_as_plain, list_stuck

WAITS = "0 sample -> 1"


@pytest.mark.parametrize(
    ("tables", "decisions"),
    [
        pytest.param(
            (
                f"{WAITS}; 1 short -> 2 send a; 1 long -> 2",
                f"{WAITS}; 1 long -> 2 decide 7; 1 a -> 2",
            ),
            {()},
            id="the shortest timer expires first",
        ),
        pytest.param(
            (f"{WAITS} send a; 1 long -> 2 decide 7; 1 b -> 2", f"{WAITS}; 1 a -> 2 send b"),
            {()},
            id="no timer expires while a node is busy",
        ),
        pytest.param(
            (f"{WAITS}; 1 long -> 1 send a", f"{WAITS}; 1 a -> 2 decide 7"),
            {(), (7,)},
            id="a node resends until that is no news",
        ),
    ],
)
def test_timers_of_known_length(tables, decisions, monkeypatch) -> None:
    assert list_decisions(assert_as_plain(follow(monkeypatch, "AA?", *tables))) == decisions


def test_no_run_is_stuck_before_an_added_timer_has_expired(monkeypatch) -> None:
    case = follow(monkeypatch, "AA?", f"{WAITS}; 1 added -> 2 decide 7", "")
    assert list_decisions(list_stuck(case)) == {(7,)}


def test_the_timers_of_all_nodes_can_wait_for_an_added_one(monkeypatch) -> None:
    tables = f"{WAITS}; 1 added -> 2 send a", f"{WAITS}; 1 long -> 2 decide 7; 1 a -> 2 decide 8"
    assert list_decisions(list_stuck(follow(monkeypatch, "AA?", *tables))) == {(7,), (8,)}


def test_an_added_timer_expires_that_only_some_members_of_a_set_run(monkeypatch) -> None:
    """The timer acts only in the round of the second lie, since the reply stops it."""
    table = (
        f"{WAITS}; 1 x -> 2; 2 added -> ignored; 2 y -> 3 send a; 3 added -> 4 decide 7; 3 b -> 4"
    )
    case = follow(monkeypatch, "AA?", table, "0 a -> 1 send b")
    assert list_decisions(reach_plainly(case).records) == {(), (7,)}


@pytest.mark.parametrize(
    ("tables", "is_cut"),
    [(("0 sample -> 10", WAITS), True), ((WAITS, "0 sample -> 10"), False)],
    ids=["honest", "faulty"],
)
def test_only_an_honest_node_beyond_the_bounds_cuts_a_run(tables, is_cut, monkeypatch) -> None:
    reached = reach_plainly(follow(monkeypatch, "A?", *tables, fault=CRASH))
    assert (reached.is_cut, bool(reached.stuck)) == (is_cut, not is_cut)


def test_nothing_is_due_beyond_the_bounds(monkeypatch) -> None:
    """The node leaves them before its sample, which it would otherwise await."""
    assert len(assert_as_plain(follow(monkeypatch, "AA?", "0 x -> 10 decide 7", WAITS))) == 2


@pytest.mark.parametrize(("rule", "doubled"), [("0 a -> early", ["a"]), ("0 a -> 1", [])])
def test_a_message_is_doubled_if_an_equal_one_still_waits(rule, doubled, monkeypatch) -> None:
    search = build_search(follow(monkeypatch, "AA?", f"{WAITS} send a; 1 long -> 2 send a", rule))
    list(search.explore(Budget()))
    rules = search.nodes.events.rules
    assert [name_of(rules.events.values[event]) for event in rules.doubled] == doubled


def test_records_come_once_and_once_more_if_a_run_is_later_stuck_with_them(monkeypatch) -> None:
    case = follow(monkeypatch, "A?", f"{WAITS}; 1 long -> 2; 2 long -> 3 decide 7")
    search = build_search(case)
    yielded = [
        (*list_decisions([[search.nodes.records.values[record]]]), (record,) in search.stuck)
        for _, (record,) in search.explore(Budget())
    ]
    assert yielded == [((), False), ((7,), False), ((7,), True)]


def test_lower_views_are_searched_first(monkeypatch) -> None:
    table = f"{WAITS}; 1 x -> 10 send a; 1 long -> 2 decide 1; 2 long -> 3 decide 2; "
    search = build_search(
        follow(monkeypatch, "AA?", f"{table}10 short -> 11 decide 3", "", views=2)
    )
    records = search.nodes.records.values
    yielded = [records[numbers[0]].history for _, numbers in search.explore(Budget())]
    assert list(dict.fromkeys(one[-1].label for one in yielded if one)) == [1, 2, 3]


@pytest.mark.parametrize(
    ("table", "begun"),
    [
        pytest.param(WAITS, 1, id="stays"),
        pytest.param("0 sample -> 10", 2, id="moves on"),
        pytest.param("0 sample -> 40", 3, id="leaves the bounds"),
        pytest.param(f"{WAITS}; 1 x -> 10 decide 0", 1, id="may move on"),
    ],
)
def test_progress_counts_the_views_that_some_node_has_surely_begun(
    table, begun, monkeypatch
) -> None:
    budget = Budget()
    list(build_search(follow(monkeypatch, "AA?", table, WAITS, views=3)).explore(budget))
    assert budget.work.views == (begun, 3)
