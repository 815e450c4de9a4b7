"""The steps of a trace, also of one that this version of PoQI cannot replay."""

from typing import NamedTuple

from poqi_common.core_edits import edited_rules
from poqi_core.runs.possible_events import DepartureError, ExecutedStep
from poqi_traces.first_violation import judged
from poqi_traces.itf.inferred_steps import inferred_steps
from poqi_traces.itf.migrations import with_its_quorum
from poqi_traces.itf.unknown_rules import knows_rules, steps_in_file, without_rules
from poqi_traces.recording import replay
from poqi_traces.trace import Trace

_LEFT_OUT = (
    "Thresholds, primaries, causes and the step that sent a message need the recorded rules, and "
    "are left out."
)


class RecordedSteps(NamedTuple):
    """The steps of a trace, and where this version of PoQI first departs from them."""

    steps: tuple[ExecutedStep, ...]
    departure: DepartureError | None
    """The first step at which this version of PoQI acts differently; None if there is none."""
    trace: Trace
    """The trace, configured with the quorum size that the recorded nodes used."""

    def up_to_violation(self) -> RecordedSteps:
        """Return these steps and their trace, without those that follow the violation."""
        trace = self.trace.up_to_violation()
        return self._replace(steps=self.steps[: trace.steps], trace=trace)

    @property
    def is_inferred(self) -> bool:
        """True unless the steps come from a replay on the recorded rules."""
        return self.departure is not None or not knows_rules(self.trace.run.config)

    @property
    def remark_on_edits(self) -> str:
        """What a text without the settings says of edited rules, unless the caveat does."""
        is_needed = self.trace.edited_rules and not self.is_inferred
        return f"This is a run of {self.trace.profile_name}." if is_needed else ""

    @property
    def caveat(self) -> str:
        """A warning if the steps are only inferred; otherwise empty."""
        if not self.is_inferred:
            return ""
        left_out = "" if knows_rules(self.trace.run.config) else f"  {_LEFT_OUT}"
        return f"This is what the file says.  {self._describe_difference()}.{left_out}"

    def _describe_difference(self) -> str:
        edited = f"It is a run of {self.trace.profile_name}, and your rules"
        if self.departure is None:
            return f"{edited} are not the same"
        step, reason = self.departure.step, self.departure.reason
        since = f" from step {step} on" if step else ""
        who = f"{edited} act" if self.trace.edited_rules else "This version of PoQI acts"
        return f"{who} differently{since}: {reason}"


def recorded_steps(trace: Trace) -> RecordedSteps:
    """Return the steps of ``trace``, reconstructing them if it was recorded under other rules."""
    trace, departure = judged(trace), None
    try:
        steps = replay(trace)
        if not trace.has_other_edits:
            return RecordedSteps(steps, None, trace)
    except DepartureError as error:
        departure = error
    if trace.edited_rules or edited_rules(trace.run.config.readings.agree_on):
        return RecordedSteps(steps_in_file(trace), departure, without_rules(trace))
    # The rules are those of an earlier release, and its thresholds are known.
    return RecordedSteps(tuple(inferred_steps(trace)), departure, with_its_quorum(trace))
