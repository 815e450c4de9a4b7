"""Arrays in written TOML use the width that they are given, and read back as they were."""

import tomllib

import pytest

from poqi_common.toml import toml_lines


@pytest.mark.parametrize(
    ("width", "lines"),
    [
        (None, ["ids = [10, 20, 30]"]),
        (18, ["ids = [10, 20, 30]"]),
        (17, ["ids = [", "  10, 20, 30,", "]"]),
        (13, ["ids = [", "  10, 20, 30,", "]"]),
        (12, ["ids = [", "  10, 20,", "  30,", "]"]),
        (1, ["ids = [", "  10,", "  20,", "  30,", "]"]),
    ],
)
def test_an_array_is_broken_only_where_it_exceeds_the_width(width, lines) -> None:
    assert toml_lines({"ids": [10, 20, 30]}, width) == lines


@pytest.mark.parametrize("width", [None, 5, 30])
def test_no_width_changes_a_value(width) -> None:
    table = {"a name": "longer than five", "count": 1234567, "classes": ["a, b", "c"] * 9}
    assert tomllib.loads("\n".join(toml_lines(table, width))) == table
