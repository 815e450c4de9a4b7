"""Words for the messages and states at which a replay departs from its trace.

The core has no words for messages, so a refusal carries the event or signature that is lacking.
"""

import re
from collections.abc import Mapping
from dataclasses import is_dataclass

from poqi_common.words import counted
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Endorsement
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Delivery, Run
from poqi_traces.text.steps import delivery_in_words, message_in_words, name_in_words


def refusal_in_words(error: DepartureError, run: Run) -> str:
    """Return why a step of ``run`` was refused, without a repr."""
    if error.refusal is None:
        return error.reason
    lacking = error.refusal.lacking
    if isinstance(lacking, Delivery):
        words = _pending_in_words(lacking, run)
    elif isinstance(lacking, Endorsement):
        words = f"this prediction of node {lacking.prediction.node}"
    else:
        words = f"the {message_in_words(lacking, lacking.node).removeprefix('signed ')}"
    return f"{error.refusal.lead} {words}"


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
