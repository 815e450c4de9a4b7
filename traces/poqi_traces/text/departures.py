"""Words for the messages and states at which a replay departs from its trace.

The core has no words for messages, so its reasons can end with the repr of an event or a signature.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import is_dataclass

from poqi_common.words import counted
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Endorsement
from poqi_core.messages.quoted_signatures import quoted
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.text.steps import delivery_in_words, message_in_words, name_in_words


def refusal_in_words(reason: str, execution: Execution, refused: Delivery) -> str:
    """Return the ``reason`` for which ``execution`` has just refused a step, without a repr."""
    for ending, words in _list_endings(execution, refused) if reason.endswith(")") else ():
        if reason.endswith(ending):
            return reason.removesuffix(ending) + words
    return reason


def _list_endings(execution: Execution, refused: Delivery) -> Iterator[tuple[str, str]]:
    """Yield each repr with which the reason can end, and its words."""
    clock, pending = execution.clock, execution.pending()
    if clock is not None:
        pending = (Delivery(*due) for due in clock.pending(execution.states))
    for step in pending:
        yield f"node {step.node} handles {step.event}", _pending_in_words(step, execution.run)
    for signed in quoted(refused.event.message) if isinstance(refused.event, Received) else ():
        if isinstance(signed, Endorsement):
            yield str(signed), f"this prediction of node {signed.prediction.node}"
        else:
            words = message_in_words(signed, signed.node).removeprefix("signed ")
            yield str(signed), f"the {words}"


def _pending_in_words(step: Delivery, run: Run) -> str:
    match step.event:
        case Received(sender, message):
            return f"node {step.node} gets the {name_in_words(type(message))} of node {sender}"
        case Sample(index):
            return f"node {step.node} classifies sample {index}"
    return f"this happens at {delivery_in_words(step, run)}"


def value_in_words(value: object) -> str:
    """Describe a part of a state: a record by its kind, and a list of records by its length."""
    if _is_record(value):
        kind = " ".join(re.findall("[A-Z][a-z]*", type(value).__name__)).lower()
        return f"of the kind '{kind}'"
    if isinstance(value, Mapping) or (isinstance(value, tuple) and any(map(_is_record, value))):
        return f"a list of {counted(len(value), 'item')}"
    if isinstance(value, tuple):
        return f"({', '.join(map(value_in_words, value))})" if value else "empty"
    return str(value)


def _is_record(value: object) -> bool:
    return is_dataclass(value) or hasattr(value, "_fields")
