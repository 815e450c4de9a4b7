"""Say which attribute and which kind of message have had the most values in random runs.

Each value multiplies the states of a search, so these are the first to simplify.
"""

from collections import Counter

from poqi_custom.fuzzing.handlers import Handlers
from poqi_custom.fuzzing.messages import LieOrigin
from poqi_custom.processes.state import message_kind_as_text


def most_values(handlers: Handlers) -> str:
    """Return a phrase that names the two; empty if nothing has had more than one value."""
    held = dict.fromkeys(
        (handlers.kinds[local.process], name, value)
        for local in handlers.states
        for name, value in zip(local.names, local.values, strict=True)
    )
    attributes = Counter(f"the attribute {kind.__name__}.{name}" for kind, name, _ in held)
    sent = dict.fromkeys(message for _, message in handlers.addressed)
    messages = Counter(
        f"the message {message_kind_as_text(message.frozen)[:40]}"
        for message in sent
        if message.origin < LieOrigin.INVENTED
    )
    leaders = [*attributes.most_common(1), *messages.most_common(1)]
    parts = [f"{name} ({count:,})" for name, count in leaders if count > 1]
    return f"in them, {' and '.join(parts)} had the most values" if parts else ""
