"""The scope of ``poqi check --members`` names the bounds of its search.

Its table is made in :mod:`poqi.checking.custom_report`.
"""

import pytest

from poqi.main import main


@pytest.mark.parametrize(("option", "bound"), [("", "1 ballot"), ("--ballots 2", "2 ballots")])
def test_the_scope_names_the_bound_on_ballots(option, bound, capsys):
    assert main(f"check --profile hardened -n 1 -f 0 --members 0 {option}".split()) == 0
    told = " ".join(capsys.readouterr().out.split())
    assert f"decides the change in up to {bound}, sample 1 follows in 1 ballot" in told


def test_a_limit_is_named_beside_each_verdict_that_it_has_left_open(capsys):
    options = "--profile hardened -n 1 -f 0 --members 0 --max-states 1"
    assert main(["check", *options.split()]) == 3
    rows = [line for line in capsys.readouterr().out.splitlines() if "  undetermined  " in line]
    assert [row.endswith("; the state limit was reached") for row in rows] == [True] * 3
