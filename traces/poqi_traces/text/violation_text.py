"""One-sentence summary of a violation: ``Node 0 lied, so node 1 decided A``."""

import re
from collections.abc import Sequence

from poqi_core.messages.events import Received
from poqi_core.properties import property_named
from poqi_traces.text.letters import letter
from poqi_traces.text.lists_in_words import counted, joined, node_names
from poqi_traces.text.message_text import message_in_short
from poqi_traces.text.step_text import Step
from poqi_traces.trace import Trace

_NUMBER = re.compile(r"-?\d+")
_LABELS = re.compile(r"(?:\blabels? |\bpredicted |: )-?\d+(?: and -?\d+)*")
"""A regular expression for the labels in a sentence about a violation: ``label 0``, ``labels 0 and
1``, or ``(node: label, ...)``."""


def headline(trace: Trace) -> str:
    """Return a one-line summary of ``trace``."""
    steps = counted(trace.steps, "step")
    if trace.breach is None:
        return f"a walk of {steps}"
    if "loop" in trace.unknown_settings:
        loop = f"the steps {trace.unknown_settings['loop']} to {trace.steps} repeat forever"
        return f"{trace.breach.property} is violated: {loop}"
    return f"{trace.breach.property} is violated after {steps}"


def violation_summary(trace: Trace, steps: Sequence[Step]) -> str:
    """Describe the violation in one sentence: what faulty nodes did, and what followed.

    The result is empty if the trace shows no violation.
    """
    run = trace.run
    if trace.breach is None:
        return ""
    if not run.faulty:
        return f"No node lied, yet {reason(trace)}."
    if run.fault.forges:
        did = "; ".join(_lies_in_words(node, trace, steps) for node in run.faulty)
    else:
        did = f"{node_names(run.faulty)} {'was' if len(run.faulty) == 1 else 'were'} "
        did += run.fault.adjective
    return f"{did[0].upper()}{did[1:]}, so {reason(trace)}."


def _lies_in_words(node: int, trace: Trace, steps: Sequence[Step]) -> str:
    """Describe what a Byzantine node told which nodes, in the steps that led to the violation."""
    heard: dict[int, set[str]] = {}
    for step, delivery in zip(steps, trace.run.deliveries, strict=True):
        if step.needed and step.byzantine == node and isinstance(delivery.event, Received):
            heard.setdefault(delivery.node, set()).update(message_in_short(delivery.event.message))
    receivers: dict[str, list[int]] = {}
    for receiver, claims in sorted(heard.items()):
        clauses = [
            one
            for one in sorted(claims)
            if not any(other.startswith(f"{one} with ") for other in claims)
        ]
        receivers.setdefault(joined(clauses), []).append(receiver)
    parts = [f"{what} to {node_names(nodes)}" for what, nodes in receivers.items()]
    sent = ("; " if any(" and " in what for what in receivers) else " and ").join(parts)
    return f"node {node} lied: it sent {sent}" if sent else f"node {node} sent nothing"


def meaning(trace: Trace) -> str:
    """Return what the violated property promises."""
    if "property" in trace.unknown_settings:
        return "a property of another version of PoQI"
    return property_named(trace.violation.property).meaning


def reason(trace: Trace) -> str:
    """Return the sentence that describes the violation, with letters for the labels.

    Raises:
        TraceError: the trace shows no violation.
    """
    return with_letters(trace.violation.conjunct)


def with_letters(sentence: str) -> str:
    """Replace label numbers by letters in a violation's text: ``label 0`` becomes ``label A``."""
    return _LABELS.sub(
        lambda found: _NUMBER.sub(lambda number: letter(int(number[0])), found[0]), sentence
    )
