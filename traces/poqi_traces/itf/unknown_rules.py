"""A trace whose rules this process does not have: its steps, taken from the file alone.

That is a trace of edited rules at a reader without the edit, or one that a reader's edit no longer
reproduces.  No threshold, role or cause of the present rules may explain it.
"""

from dataclasses import dataclass, fields, replace
from itertools import pairwise

from poqi_core.config import Config
from poqi_core.history import Record
from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.itf.inferred_steps import outputs_from_records
from poqi_traces.trace import Trace


@dataclass(frozen=True)
class _UnknownRules(Config):
    """The settings of such a run; its thresholds and leaders are only those of other rules."""


def knows_rules(config: Config) -> bool:
    """Return whether the thresholds and leaders of ``config`` are those of its run."""
    return not isinstance(config, _UnknownRules)


def without_rules(trace: Trace) -> Trace:
    """Return ``trace`` with settings for which :func:`knows_rules` is false."""
    config = trace.run.config
    settings = {field.name: getattr(config, field.name) for field in fields(Config) if field.init}
    return replace(trace, run=replace(trace.run, config=_UnknownRules(**settings)))


def steps_in_file(trace: Trace) -> tuple[ExecutedStep, ...]:
    """Return the steps with the decisions that the file records.

    A file has only the arrival of a message.  It goes to the latest step that can have sent it.
    """
    steps: list[ExecutedStep] = []
    taken: dict[int, list[int]] = {}
    for last, (delivery, nodes, records) in pairwise(trace.snapshots):
        assert delivery is not None, "all but the initial state have one"
        node, event, in_round = delivery
        if isinstance(event, Received):
            earlier = (
                index
                for index in reversed(taken.get(event.sender, ()))
                if steps[index].delivery.round < in_round or not trace.run.has_rounds
            )
            if (index := next(earlier, None)) is not None:
                outputs = (*steps[index].outputs, Send((node,), event.message))
                steps[index] = steps[index]._replace(outputs=outputs)
        record = records.get(node, Record())
        facts = tuple(outputs_from_records(last.records.get(node, Record()), record))
        taken.setdefault(node, []).append(len(steps))
        steps.append(ExecutedStep(delivery, last.nodes[node], nodes[node], facts, record))
    return tuple(steps)
