"""The statements on coverage claim what was searched, and no more."""

from dataclasses import replace

import pytest

from poqi_custom.processes.probes import SourceLines
from poqi_custom.runs.coverage import Coverage

NOTHING = Coverage(1, (), (), True, 2, (), None)
KNOWN = "with the lies known at the time"


@pytest.mark.parametrize(
    ("searched", "words"),
    [
        ({}, "no complete depth"),
        ({"has_all_lies": False}, "no complete depth"),
        ({"settled": ("no faults",), "has_all_lies": False}, f"the whole search, {KNOWN}"),
        (
            {"depths": (("no faults", 4),), "has_all_lies": False},
            f"every run of up to 4 steps, {KNOWN}",
        ),
        ({"choices": 2}, "0 of 2 cases"),
        ({"choices": 2, "settled": ("a", "b")}, "2 of 2 cases"),
        (
            {"choices": 2, "settled": ("a",), "depths": (("b", 1),)},
            "1 of 2 cases (a), and every run of up to 1 step in 1 open case",
        ),
    ],
)
def test_the_first_statement_says_what_was_searched(searched: dict, words: str) -> None:
    statements = replace(NOTHING, **searched).statements(is_undetermined=True)
    assert list(statements) == [f"covered: {words}; 2 random runs"]


def test_a_verdict_has_only_the_lines_beside_it() -> None:
    lines = SourceLines("/a/node.py", 3, 3, "start"), SourceLines("/a/node.py", 7, 9, "receive")
    coverage = replace(NOTHING, idle_handlers=("tick",), unreached=lines, unwatched=lines[:1])
    _, idle, *places = coverage.statements(is_undetermined=True)
    assert idle == "random runs saw no effect from 'tick'"
    assert places == list(coverage.statements(is_undetermined=False))
    assert places == [
        "never executed: node.py:3 (start), 7-9 (receive)",
        "could not be watched: node.py:3 (start)",
    ]


@pytest.mark.parametrize(("count", "end"), [(30, ", 29, 30"), (31, ", 29, 30, 1 more")])
def test_at_most_thirty_places_are_named(count: int, end: str) -> None:
    lines = tuple(SourceLines("node.py", line, line, "receive") for line in range(1, count + 1))
    (statement,) = replace(NOTHING, unreached=lines).statements(is_undetermined=False)
    assert statement.endswith(end)
