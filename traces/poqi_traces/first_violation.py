"""The first violation of a run that goes on after it, or whose trace states no property."""

from dataclasses import replace

from poqi_core.properties import LaterPredictions, Property, Records, Violation, property_named
from poqi_core.runs.run import Run
from poqi_traces.trace import Breach, Trace

SAFETY_OF_THE_PAPER = "agreement", "integrity", "total-order"
"""The properties that judge a trace which states none.  No later step can mend their violation."""

NO_VIOLATION = "the trace shows no violation of agreement, integrity or total order"
"""What is known of a trace without a violation, after :func:`judged`."""


def judged(trace: Trace) -> Trace:
    """Return ``trace``; if it states no property, with its first violation of the paper's safety.

    The recorded decisions tell, so the rules that made them are not needed.
    """
    if trace.breach is not None:
        return trace
    entries = [*map(property_named, SAFETY_OF_THE_PAPER)]
    before: Records = {}
    for step, (_, _, records) in enumerate(trace.snapshots):
        for entry in entries if records != before else ():
            if (violation := _find_violation(entry, trace.run, records)) is not None:
                breach = Breach(entry.name, *violation)
                return replace(trace, breach=breach, later_steps=trace.steps - step)
        before = records
    return trace


def _find_violation(entry: Property, run: Run, records: Records) -> Violation | None:
    if run.excerpt is None:
        return entry.violation(records, run.predicted_by_sample)
    sample = run.excerpt.sample
    about = {node: record.about(sample) for node, record in records.items()}
    return entry.violation(about, LaterPredictions(sample, (run.predicted_by_sample[sample],)))
