"""The tests here are about the planner's choices, so stand-ins do the work that it orders."""

from collections import Counter
from types import SimpleNamespace

import pytest

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.planner import all_cases
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.search_by_views import conditions
from poqi_checker.question import Question


@pytest.fixture(autouse=True)
def runs(monkeypatch, without_runs_with_copies) -> SimpleNamespace:
    """Count the random runs of each property in ``played``, without playing them.

    ``violate`` maps a property's name to the number of the run that violates it.  ``error`` is that
    of an edited rule, and ``is_interrupted`` presses Ctrl-C.
    """
    script = SimpleNamespace(played=Counter(), violate={}, error=None, is_interrupted=False)
    instance = next(Question(4, 1, network="asynchronous", samples=1).instances())

    def play(self, count, is_enough):
        check_budget()
        if script.is_interrupted:
            raise KeyboardInterrupt
        self.error = script.error
        while self.runs < count and not is_enough():
            self.runs += 1
            self.played += 1
            for name in {entry.name for entry in self.properties} - self.violations.keys():
                script.played[name] += 1
                if script.violate.get(name) == self.runs:
                    self.violations[name] = instance, instance.run("asynchronous", ())

    monkeypatch.setattr(RandomRuns, "play", play)
    return script


@pytest.fixture(autouse=True)
def rules(monkeypatch) -> SimpleNamespace:
    """Let the tests of the rules say ``obstacle`` of searching one view at a time."""
    script = SimpleNamespace(obstacle=None)
    for module in all_cases, conditions:
        monkeypatch.setattr(module, "obstacle_in_rules", lambda *_: script.obstacle)
    return script
