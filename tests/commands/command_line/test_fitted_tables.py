"""Tables fit their width, and lose no character of a cell."""

import random
from collections import Counter

import pytest

from poqi_common.fitted_tables import fitted_table, split_columns, table_of_first_models
from poqi_common.terminal import table


def draw_rows(seed: int, most_columns: int) -> list[list[str]]:
    draw = random.Random(seed)
    longest = [draw.choice([3, 6, 20, 120]) for _ in range(draw.randint(2, most_columns))]
    return [
        ["".join(draw.choices("abcdef_ ", k=draw.randint(0, most))) for most in longest]
        for _ in range(4)
    ]


def test_long_cells_are_wrapped_and_not_cut() -> None:
    for seed in range(50):
        rows = draw_rows(seed, 7)
        text = fitted_table(rows, 80)
        assert max(map(len, text.splitlines())) <= 80
        assert Counter("".join(text.split())) == Counter("".join(table(rows).split()))


def test_a_table_that_fits_stays_as_it_is() -> None:
    rows = [["model", "share"], ["a", " 1.00"]]
    assert fitted_table(rows, 12) == "model  share\na       1.00"


def test_columns_are_spread_over_tables_that_repeat_the_first() -> None:
    for seed in range(50):
        rows = draw_rows(seed, 40)
        parts = [*split_columns(rows, 1, 80)]
        for number, row in enumerate(rows):
            assert {part[number][0] for part in parts} == {row[0]}
            assert [cell for part in parts for cell in part[number][1:]] == row[1:]
        for part in parts:
            assert len(" ".join(cell[:16] for cell in part[0])) <= 80


def test_models_that_do_not_fit_are_counted() -> None:
    rows = [["sample", *(f"model_{number}" for number in range(10))], ["0", *"abcdefghij"]]
    header, row = table_of_first_models(rows, 1, 30, 40).splitlines()
    assert header.split() == ["sample", "model_0", "model_1", "28", "more"]
    assert row.split() == ["0", "a", "b", "..."]


def test_no_model_is_left_out_if_all_fit_exactly() -> None:
    rows = [["sample", "first", "the_second_one"], ["0", "a", "b"]]
    assert (
        table_of_first_models(rows, 1, 2, 29) == "sample  first  the_second_one\n0       a      b"
    )
    assert table_of_first_models(rows, 1, 2, 28) == "sample  first  1 more\n0       a      ..."


def test_a_column_keeps_one_character_however_narrow_the_terminal_is() -> None:
    assert fitted_table([["ab", "cd", "e"]], 2) == "a c e\nb d"


def test_gaps_shrink_before_a_cell_is_wrapped() -> None:
    assert fitted_table([["abcd", "efgh"]], 9) == "abcd efgh"
    assert fitted_table([["abcd", "efgh"]], 8) == "abc efg\nd   h"


@pytest.mark.parametrize(
    ("last", "width", "tables"),
    [("bob", 14, 1), ("bob", 13, 2), ("bob", 1, 2), ("b" * 40, 27, 1), ("b" * 40, 26, 2)],
)
def test_columns_are_split_only_if_they_need_more_room(last, width, tables) -> None:
    """Columns are one space apart, and a long cell needs 16 characters, as it can be wrapped."""
    assert len([*split_columns([["sample", "ann", last]], 1, width)]) == tables
