"""Validate the counterexamples of ``poqi check`` by replaying them."""

from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_core.properties import property_named
from poqi_core.runs.possible_events import Execution


def assert_replays(answered: QuestionResult) -> None:
    """Assert that each counterexample violates its property when the protocol's code replays it.

    Normally the violation must first appear at the last event.  Some properties, such as
    termination, are checked only when a run is stuck.  For such a property, assert instead that no
    honest node can take another step.
    """
    for result in answered.results:
        assert (result.run is not None) == (result.verdict.value == "violated")
        if result.run is None:
            continue
        entry = property_named(result.name)
        execution = Execution(result.run)
        for delivery in result.run.deliveries:
            assert entry.when_stuck or execution.violation(entry) is None
            execution.perform(delivery)
        assert execution.violation(entry) is not None
        assert not entry.when_stuck or not list(execution.honest_steps())
