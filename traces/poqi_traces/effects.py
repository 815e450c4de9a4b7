"""When an event *counts*: one definition for searches, premise tests, random runs and shrinking.

An event counts if it changes the node's state, or makes the node send or record something.  It is
*only answered* if it counts and leaves the state as it is, so that it can count again and again.
"""

from collections.abc import Iterable, Sequence

from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output
from poqi_core.sameness import are_same

_REMARKS = AppliedRule, IgnoredEvent
"""The outputs that only explain a step.  Neither a node nor a property sees them."""


def results_in(outputs: Iterable[Output]) -> list[Output]:
    """Return the messages, decisions and other results among the outputs of a step."""
    return [output for output in outputs if not isinstance(output, _REMARKS)]


def has_effect(before: NodeState, after: NodeState, outputs: Sequence[Output]) -> bool:
    """Return whether an event counts that leads from ``before`` to ``after`` with ``outputs``."""
    for output in outputs:  # Searches ask millions of times, and a generator takes twice as long.
        if not isinstance(output, _REMARKS):
            return True
    return after is not before and not are_same(after, before)


def is_only_answered(before: NodeState, after: NodeState, outputs: Sequence[Output]) -> bool:
    """Return whether such an event counts, although it leaves the state as it is."""
    return are_same(after, before) and has_effect(before, after, outputs)
