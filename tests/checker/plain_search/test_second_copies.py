"""The search notes each copy of a message that it drops, and finds out whether that would count."""

import pytest

from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.all_nodes.equal_messages import find_counted_copy
from tests.checker.plain_search.table_rules import build_search, follow

TWICE = "0 sample -> 1 send aa"

COUNTS = {
    "at once": (TWICE, "0 a -> 1; 1 a -> 2"),
    "two steps later": (TWICE, "0 a -> 1; 1 long -> 2; 2 long -> 3; 3 a -> 4"),
    "by another answer": (TWICE, "0 a -> 1 send b; 1 a -> 1 send c"),
    "by a record beside the same answer": (TWICE, "0 a -> 1 send b; 1 a -> 1 send b decide 0"),
    "after a first copy that is only recorded": (TWICE, "0 a -> 0 decide 0"),
    "by an answer that then counts twice": (f"{TWICE}; 1 b -> 2; 2 b -> 3", "0 a -> 0 send b"),
    "after waiting for a round": (
        "0 sample -> 1 send a; 1 long -> 2 send a",
        "0 a -> early; 0 x -> 1; 1 a -> 2; 2 a -> 3",
    ),
}
"""The tables of a sender and a recipient, for each way in which a second copy can count."""

IS_IDLE = {
    "ignored": (TWICE, "0 a -> 1"),
    "sent once": ("0 sample -> 1 send a", "0 a -> 1; 1 a -> 2"),
    "another message is doubled": ("0 sample -> 1 send abb", "0 a -> 1; 1 a -> 2"),
    "the first copy waits": (TWICE, "0 a -> early; 0 long -> 1; 1 a -> 2"),
    "the same answer": (f"{TWICE}; 1 b -> 2", "0 a -> 1 send b; 1 a -> 1 send b"),
    "beyond the bounds": (TWICE, "0 a -> 10; 10 a -> 11"),
    "in a cycle of states": (TWICE, "0 a -> 1; 1 long -> 2; 2 long -> 3; 3 long -> 2"),
}


def find_after_search(monkeypatch, tables: tuple[str, str]) -> str | None:
    search = build_search(follow(monkeypatch, "AA?", *tables))
    list(search.explore(Budget()))
    return find_counted_copy(search.nodes.events.rules)


@pytest.mark.parametrize("tables", COUNTS.values(), ids=COUNTS)
def test_a_copy_that_counts_is_named(tables, monkeypatch) -> None:
    assert find_after_search(monkeypatch, tables) == "Commit"


@pytest.mark.parametrize("tables", IS_IDLE.values(), ids=IS_IDLE)
def test_no_copy_is_named_that_would_change_nothing(tables, monkeypatch) -> None:
    assert find_after_search(monkeypatch, tables) is None
