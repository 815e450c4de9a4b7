"""The steps of a trace, also of one that this version of PoQI cannot replay."""

from typing import NamedTuple

from poqi_core.runs.possible_events import DepartureError, ExecutedStep
from poqi_traces.itf.inferred_steps import inferred_steps
from poqi_traces.itf.migrations import with_its_quorum
from poqi_traces.recording import replay
from poqi_traces.trace import Trace


class RecordedSteps(NamedTuple):
    """The steps of a trace, and where this version of PoQI first departs from them."""

    steps: tuple[ExecutedStep, ...]
    departure: DepartureError | None
    """The first step at which this version of PoQI acts differently; None if there is none."""
    trace: Trace
    """The trace, configured with the quorum size that the recorded nodes used."""

    @property
    def remark_on_edits(self) -> str:
        """What a text without the settings says of edited rules, unless the caveat does."""
        is_needed = self.trace.edited_rules and self.departure is None
        return f"This is a run of {self.trace.profile_name}." if is_needed else ""

    @property
    def caveat(self) -> str:
        """A warning if this version of PoQI does not reproduce the trace; otherwise empty."""
        if self.departure is None:
            return ""
        step, reason = self.departure.step, self.departure.reason
        since = f" from step {step} on" if step else ""
        who = "This version of PoQI acts"
        if self.trace.edited_rules:
            who = f"It is a run of {self.trace.profile_name}, and your rules act"
        return f"This is what the file says.  {who} differently{since}: {reason}."


def recorded_steps(trace: Trace) -> RecordedSteps:
    """Return the steps of ``trace``, reconstructing them if this version cannot replay it."""
    try:
        return RecordedSteps(replay(trace), None, trace)
    except DepartureError as departure:
        return RecordedSteps(tuple(inferred_steps(trace)), departure, with_its_quorum(trace))
