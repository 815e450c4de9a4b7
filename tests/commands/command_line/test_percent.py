"""A measured share is rounded to the nearest, and a bound in the direction that keeps it true."""

from fractions import Fraction

import pytest

from poqi_common.words import percent, percent_at_least, percent_at_most


@pytest.mark.parametrize("decimals", [0, 1, 2])
def test_each_share_of_few_samples(decimals: int) -> None:
    step = Fraction(1, 10**decimals)
    for whole in 7, 32, 100, 160:
        for part in range(2, whole - 1):
            exact, share = Fraction(100 * part, whole), part / whole
            assert Fraction(percent(share, decimals)) == round(exact, decimals)
            assert 0 <= exact - Fraction(percent_at_least(share, decimals)) < step
            assert 0 <= Fraction(percent_at_most(share, decimals)) - exact < step


def test_the_way_in_which_a_share_was_computed_changes_no_figure() -> None:
    share = 1 / 32  # Exactly between two figures.
    assert len({percent(share + error, 2) for error in (-1e-16, 0, 1e-16)}) == 1


def test_only_all_is_100_and_only_none_is_0() -> None:
    shares = 0, 1e-5, 1 - 1e-5, 1
    assert [*map(percent, shares)] == ["0.0", "<0.1", ">99.9", "100.0"]
    assert [*map(percent_at_least, shares)] == ["0.0", "<0.1", "99.9", "100.0"]
    assert [*map(percent_at_most, shares)] == ["0.0", "0.1", ">99.9", "100.0"]


@pytest.mark.parametrize("spell", [percent, percent_at_least, percent_at_most])
def test_a_share_of_nothing_is_a_dash(spell) -> None:
    assert spell(float("nan")) == "–"
