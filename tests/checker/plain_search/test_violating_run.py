"""A run can be rebuilt to each combination of records, and replays to them."""

from itertools import islice

from poqi_checker.poqi_protocol.plain_search_in_rounds.violating_run import list_paths
from tests.checker.plain_search.table_rules import (
    build_search,
    follow,
    list_decisions,
    node_in,
    phase_of,
)
from tests.checker.reductions.test_plain_search_in_rounds import assert_as_plain


def test_a_run_is_rebuilt_through_a_state_that_a_member_stands_for(monkeypatch) -> None:
    """A round in which nodes only resend begins in each such state; phase 2 is nearest to ``b``."""
    resends = "0 sample -> 1; 1 x -> 2; 1 long -> 1 send a; 2 long -> 2 send a; 2 y -> 3 send b"
    case = follow(monkeypatch, "AA?", resends, "0 a -> 1; 1 b -> 2 decide 7")
    assert list_decisions(assert_as_plain(case)) == {(), (7,)}


def test_each_state_gets_one_shortest_path_also_in_a_cycle(monkeypatch) -> None:
    table = "0 x -> 1; 1 x -> 2; 0 y -> 2; 2 x -> 3; 3 x -> 1"
    nodes = build_search(follow(monkeypatch, "A?", table)).nodes
    rules = nodes.events.rules
    start = nodes.locals.number((node_in(rules, 0), 0))
    found = [
        (phase_of(rules.states.values[nodes.locals.values[path.last][0].state]), len(path.events))
        for path in islice(list_paths(nodes, frozenset([start])), 10)
    ]
    assert found == [(0, 0), (1, 1), (2, 1), (3, 2)]
