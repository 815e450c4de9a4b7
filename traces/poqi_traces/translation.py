"""Recorded messages in the form that other rules give them.

An honest node's message quotes the reward that the node has now, and a message names a sample if
the rules want that.
"""

from dataclasses import replace

from poqi_core.messages.events import Received
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import LABEL_MESSAGES, UNNAMED, Message
from poqi_core.misbehaviour import without_reward
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery


def content_of(message: Message) -> Message:
    """Return a message without the fields that readings fill in differently."""
    if not isinstance(message, LABEL_MESSAGES):
        return message
    return with_value(without_reward(message), "sample", UNNAMED)


class Translator:
    """Translates recorded events for one ongoing run."""

    def __init__(self, ongoing: Execution) -> None:
        self._ongoing = ongoing
        self._sent: dict[tuple[int, Message], Message] = {}

    def note_messages(self, step: ExecutedStep) -> None:
        """Remember what a step of the ongoing run has sent."""
        for output in step.outputs:
            if isinstance(output, Send):
                self._sent[step.delivery.node, content_of(output.message)] = output.message

    def translate(self, recorded: Delivery) -> Delivery:
        """Return a recorded event in the form that its message has now."""
        event, run = recorded.event, self._ongoing.run
        if not isinstance(event, Received) or not isinstance(event.message, LABEL_MESSAGES):
            return recorded
        message: Message = event.message
        if event.sender in run.running:
            message = self._sent.get((event.sender, content_of(message)), message)
        elif not run.config.names_samples or getattr(message, "sample", UNNAMED) == UNNAMED:
            # A liar names the sample for which its receiver would count the message.
            sample = run.config.named(self._ongoing.states[recorded.node].sample)
            message = with_value(message, "sample", sample)
        return recorded._replace(event=replace(event, message=message))
