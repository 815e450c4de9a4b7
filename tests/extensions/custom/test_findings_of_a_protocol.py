"""Beside its verdicts, a check says what it has assumed and covered, and no more."""

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from tests.extensions.custom.helpers.timed_machines import GOAL, machine


class Counter(Process):
    def start(self):
        self.count = 0

    @timer
    def counts(self):
        self.count = min(self.count + 1, 20)

    def restart(self):
        self.count = 0


NEGATIVE = {"negative": lambda all: all[0].count < 0}


def searched(protocol: Protocol, **limits: int):
    shares = Shares(afterwards=1_000).only("searches")
    return protocol.check("plain", Budget(shares=shares, **limits))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("table", "properties", "notes"),
    [
        ("a:tz", {}, ["waited"]),
        ("a:rz", {}, ["waited", "only because"]),
        ("a:tb", {}, []),
        ("a:tb", {"in_the_end": None}, ["waited"]),
        ("a:rz", {"in_the_end": None, "sometimes": GOAL}, []),
    ],
)
def test_only_a_statement_on_all_runs_names_its_assumptions(table, properties, notes) -> None:
    found = searched(machine(table, **properties))
    assert [word for word in ("waited", "only because") if word in " ".join(found.notes)] == notes
    assert "a request comes at any time" in found.scope
    assert len(found.results) == (properties != {"in_the_end": None})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("never", "unreached"),
    [(NEGATIVE, ()), ({}, ()), ({"begun": lambda all: all[0].count > 0}, None)],
    ids=["holds", "no property", "violated"],
)
def test_lines_are_judged_only_by_a_search_of_all_runs(never, unreached) -> None:
    coverage = searched(Protocol([Counter], never=never)).coverage
    assert (coverage.settled, coverage.depths) == (("no faults",), ())
    assert coverage.unreached == unreached


def test_a_restart_that_cannot_happen_is_not_called_unreached() -> None:
    found = searched(Protocol([Counter], never=NEGATIVE, crashes=1, restarts=False))
    assert found.coverage.unreached == ()


@pytest.mark.slow  # Runs a search.
def test_a_search_that_is_stopped_claims_no_more_steps_than_it_has_states_for() -> None:
    found = searched(Protocol([Counter], never=NEGATIVE), states=5)
    coverage = found.coverage
    assert (coverage.settled, coverage.has_all_lies, coverage.unreached) == ((), True, ())
    assert coverage.depth == 4  # The five states are the first one, and one for each step.
