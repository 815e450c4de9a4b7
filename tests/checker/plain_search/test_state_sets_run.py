"""A run can be rebuilt to each combination of records, and replays to them."""

from tests.checker.plain_search.table_rules import follow, list_decisions
from tests.checker.reductions.test_state_sets import assert_as_plain


def test_a_run_is_rebuilt_through_a_state_that_a_member_stands_for(monkeypatch) -> None:
    """A round in which nodes only resend begins in each such state; phase 2 is nearest to ``b``."""
    resends = "0 sample -> 1; 1 x -> 2; 1 long -> 1 send a; 2 long -> 2 send a; 2 y -> 3 send b"
    case = follow(monkeypatch, "AA?", resends, "0 a -> 1; 1 b -> 2 decide 7")
    assert list_decisions(assert_as_plain(case)) == {(), (7,)}
