"""A resend that keeps its process as it is counts as progress only while its message is new."""

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.system import EverShown, Outcome, System


class Pings(System):
    """Process 0 pings on each tick.  Process 1 heeds only the first ping, so searches forget it."""

    may_rest_while_resending = True
    processes = 0, 1

    def initial(self, process):
        return ("waiting",)

    def events(self, process, sent):
        return ["tick"] if process == 0 else list(sent)

    def needs(self, event):
        return () if event == "tick" else (event,)

    def step(self, process, state, event):
        if process == 0:
            return Outcome(state, ("ping",), None)
        return Outcome("pinged", (), "pinged") if state == "waiting" else None

    def heeds(self, process, state, message):
        return process == 1 and state == "waiting"


@pytest.mark.parametrize("network", [Interleavings, MacroSteps])
def test_a_run_ends_after_the_first_ping_and_not_before(network) -> None:
    ends = {"pinged": lambda seen: bool(seen[1]), "not pinged": lambda seen: not seen[1]}
    found = Search(network(Tables(Pings()), EverShown({}, ends))).explore(Budget(), {})
    (run,) = found.counterexamples.values()
    assert run.property_name == "not pinged"
    assert [delivery.event for delivery in run.deliveries] == ["tick", "ping"]
