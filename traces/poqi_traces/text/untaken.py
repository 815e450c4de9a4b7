"""The messages that were sent to a node, and that it takes in no step of a run.

A run need not list an arrival without an effect, and it can end while messages are on their way.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_common.words import joined
from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import IgnoredEvent, Send
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_core.step import step
from poqi_traces.text.steps import message_in_words
from poqi_traces.text.words import node_names


class UntakenMessage(NamedTuple):
    """A message that its recipient never took.

    Attributes:
        step: the number of the first step that sent it.
        ignored: why the recipient would have ignored it when it was due; None if it would have had
            an effect then or later.
    """

    message: str
    sender: int
    step: int
    ignored: str | None


def find_untaken(run: Run, steps: Sequence[ExecutedStep], node: int) -> list[UntakenMessage]:
    """Return what was sent to ``node`` and is none of its steps, in the order of sending.

    A liar's messages are left out, since only their arrival shows that they were sent.
    """
    known = {one.delivery.event for one in steps if one.delivery.node == node}
    untaken = []
    for number, ((sender, _, _), _, _, outputs, _) in enumerate(steps, 1):
        if run.fault.forges and sender not in run.honest:
            continue
        for send in outputs:
            if isinstance(send, Send) and node in send.recipients:
                if (event := Received(sender, send.message)) not in known:
                    known.add(event)
                    words = message_in_words(send.message, sender)
                    why = _why_ignored(run, steps, number, node, event)
                    untaken.append(UntakenMessage(words, sender, number, why))
    return untaken


def _why_ignored(
    run: Run, steps: Sequence[ExecutedStep], sent: int, node: int, event: Received
) -> str | None:
    """Try a message in each state that ``node`` has from the time when the message is due."""
    due = steps[sent - 1].delivery.round + int(run.has_rounds)
    own = [(number, one) for number, one in enumerate(steps, 1) if one.delivery.node == node]
    if not own:
        return None
    later = [one.before for number, one in own if number > sent and one.delivery.round >= due]
    reasons = []
    for state in (*later, own[-1][1].after):
        _, (first, *_) = step(run.config, state, event)
        if not isinstance(first, IgnoredEvent):
            return None
        reasons.append(first.reason)
    return reasons[0].value


def describe_untaken(untaken: Sequence[UntakenMessage]) -> Iterator[str]:
    """Yield a sentence for each message, with all nodes that have sent the same."""
    alike: dict[tuple[str, str | None], list[UntakenMessage]] = {}
    for one in untaken:
        alike.setdefault((one.message, one.ignored), []).append(one)
    for (message, ignored), same in alike.items():
        senders = node_names(sorted({one.sender for one in same}))
        when = f"step{'s' * (len(same) > 1)} {joined([str(one.step) for one in same])}"
        why = "" if ignored is None else f"; would be ignored: {ignored}"
        yield f"{message}: sent by {senders} ({when}){why}"
