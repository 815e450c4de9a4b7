"""The check in which no timer waits gets turns only where the other methods need its help."""

from dataclasses import replace

import pytest

from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_checker.verdict import Verdict
from tests.extensions.custom.helpers.timed_machines import machine

LONG_RUN = "a:tB B:mc c:tD D:me e:tF F:mg g:tz"
PATIENT = Shares(("searches", "proof"), first_turn=10, afterwards=0)
IMPATIENT = replace(PATIENT, search_patience=0)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("shares", "engine", "has_helped"),
    [
        (PATIENT, "auto", False),
        (IMPATIENT, "auto", True),
        (IMPATIENT, "plain", False),
        (PATIENT.only("proof"), "auto", True),
    ],
    ids=["a short search", "a search that has stalled", "a chosen engine", "no search"],
)
def test_it_answers_only_in_place_of_a_long_search(shares, engine, has_helped) -> None:
    protocol = machine(LONG_RUN, in_the_end=None, never={"lost": lambda all: all[0].at == "y"})
    found = protocol.check(engine, Budget(seconds=30, shares=shares))
    assert [result.verdict for result in found.results] == [Verdict.HOLDS]
    assert any("no timer waits" in note for note in found.notes) == has_helped
    assert any("waited until no message" in note for note in found.notes) != has_helped
