"""Tables fit their width, and lose no character of a cell."""

import random
from collections import Counter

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
