"""The rules of the paper's text that a run in lock-step rounds can be held to."""

from collections.abc import Iterator

from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
    view_of,
)
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run

_AFTER_THE_PROPOSAL = {NodePrediction: 1, ViewChange: 1, Prepare: 2, Commit: 4, Decision: 5}
"""The rounds from the arrival of a proposal to that of an honest node's message of each kind."""


def mistimed_lies(run: Run) -> Iterator[Delivery]:
    """Yield the lies that arrive in another round than an honest node's message would."""
    execution, proposed = Execution(run), {}
    for delivery in run.deliveries:
        for output in execution.perform(delivery).outputs:
            if isinstance(output, Send) and isinstance(output.message, PrePrepare):
                proposed[output.message.view] = delivery.round + 1
        event = delivery.event
        if not isinstance(event, Received) or event.sender in run.honest:
            continue
        message = event.message
        if isinstance(message, PrePrepare):
            expected = proposed.setdefault(message.view, delivery.round)
        else:
            is_relay = isinstance(message, Prepare) and message.primary != event.sender
            expected = proposed[view_of(message)] + _AFTER_THE_PROPOSAL[type(message)] + is_relay
        if delivery.round != expected:
            yield delivery
