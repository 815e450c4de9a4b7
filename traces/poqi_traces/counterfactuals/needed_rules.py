"""The rules of the protocol without which a counterexample does not violate its property."""

from collections.abc import Mapping, Sequence
from functools import cached_property

from poqi_core.runs.possible_events import DepartureError, ExecutedStep, Execution
from poqi_traces.other_rules import with_other_rules
from poqi_traces.playout import play_out
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.trace import Trace


class RuleTests:
    """The tests of the rules in one counterexample, whose violation follows after ``steps``."""

    def __init__(self, trace: Trace, steps: Sequence[ExecutedStep]) -> None:
        self._trace, self._steps = trace, steps

    @cached_property
    def whole_run(self) -> Sequence[ExecutedStep]:
        """All steps, as an evaluation goes on after a violation; empty if no test is possible."""
        trace = self._trace
        if trace.unknown_settings or trace.lacks_function:
            return ()
        try:
            steps = [*map(Execution(trace.run).perform, trace.run.deliveries)]
        except DepartureError:
            return ()
        return steps if steps[: len(self._steps)] == [*self._steps] else ()

    def is_ended_by(self, readings: Mapping[str, str]) -> bool:
        """Return whether the run, played out under ``readings``, is seen to keep its property."""
        if not self.whole_run:
            return False
        # The playout of an excerpt can reorder its samples, and that alone may end the violation.
        if self._trace.run.excerpt is not None and self._keeps_property({}):
            return False
        return self._keeps_property(readings)

    def _keeps_property(self, readings: Mapping[str, str]) -> bool:
        plan = with_other_rules(self._trace.run, None, readings)
        entry = self._trace.violated_property
        ongoing = PoqiRun.for_trying(plan, entry)
        return play_out(plan, ongoing, self._steps) and ongoing.violation(entry) is None
