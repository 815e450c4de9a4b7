"""When a node has crashed, and which of its last messages the crash has cut short.

A node that crashes right after a step may crash within that step's sending.  Each recipient then
may or may not get these messages.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_core.messages.events import Crash, Received
from poqi_core.messages.message_types import LABEL_MESSAGES, Message, view_of
from poqi_core.node.state import finished
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run


class CutMessage(NamedTuple):
    """A message that a node was sending when it crashed, and that only the ``takers`` took."""

    message: Message
    takers: tuple[int, ...]


class NodeCrash(NamedTuple):
    """The crash of a node.

    Attributes:
        step: the index of its step.
        view: in the published protocol, the view of the last ``cut`` message, or else of the node;
            None if the node had finished, and in the repaired protocols.
    """

    node: int
    step: int
    view: int | None
    cut: tuple[CutMessage, ...]


def find_crashes(run: Run, executed: Sequence[ExecutedStep]) -> Iterator[NodeCrash]:
    """Yield the crashes of ``run``, given the steps of its replay."""
    for index, (delivery, state, *_) in enumerate(executed):
        if isinstance(delivery.event, Crash):
            cut = tuple(_find_cut_messages(run, executed, index))
            view = None if run.config.uses_evidence or finished(run.config, state) else state.view
            if cut and isinstance(cut[-1].message, LABEL_MESSAGES):
                view = view_of(cut[-1].message)
            yield NodeCrash(delivery.node, index, view, cut)


def _find_cut_messages(
    run: Run, executed: Sequence[ExecutedStep], index: int
) -> Iterator[CutMessage]:
    node, _, in_round = executed[index].delivery
    own = [step for step in executed[:index] if step.delivery.node == node]
    if not (run.has_rounds and own and own[-1].delivery.round == in_round):
        return
    taken = {step.delivery[:2] for step in executed}
    for send in own[-1].outputs:
        if isinstance(send, Send):
            others = [recipient for recipient in send.recipients if recipient != node]
            takers = [one for one in others if (one, Received(node, send.message)) in taken]
            if takers != others:
                yield CutMessage(send.message, tuple(takers))


def time_of_crash(run: Run, crash: NodeCrash) -> str:
    """Return such as ``in view 8``; empty for an excerpt, whose node may have crashed before it."""
    if run.excerpt is not None:
        return ""
    if crash.view is not None:
        return f"in view {crash.view}"
    return f"in round {run.deliveries[crash.step].round}" if run.has_rounds else ""
