"""Test that a run in lock-step rounds has a common order, as ``--network ordered`` promises.

A trace has the network ``rounds``, so neither its replay nor TLC looks at that order.  This test
shares no code with the checker's ordered network.  It takes the order in which the run lists its
steps as the common one, and so demands that the deliveries of one message stand together.
"""

from collections import defaultdict
from enum import Enum

from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import IgnoredEvent, Output, Send
from poqi_core.runs.lock_step_rounds import waits
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run

COMMON_ORDER = "in a common order"
"""The words by which the scope of a trace names the network ``ordered``."""

MAY_HAVE_LOST_ORDER = "The shorter run may have lost the common order."
"""What shrinking adds to such a scope in releases up to 0.17, which do not test the order."""


class Order(Enum):
    """What a trace promises about the order in which its nodes handle a round's messages."""

    ANY = "any"
    """Nothing: the run was not found in the network ``ordered``."""
    COMMON = "common"
    """The run is one of the network ``ordered``."""
    LOST = "lost"
    """The run was found in that network, but after shrinking it is only a run in ``rounds``."""


def find_disorder(run: Run, *, is_deadlock: bool = False) -> str | None:
    """Return the first step at which ``run`` has no common order, in words; None if it has one.

    In an ordered run:

    - samples and timers come before the messages of their round;
    - a message reaches all its recipients before the next one arrives, and a lie is for all nodes;
    - the messages of an honest sender arrive in the next round, in the order of sending;
    - a node handles the messages that were too early as soon as it can, oldest first.

    The run may leave out an honest message that all recipients would ignore.  A node beyond the
    run's bounds gets nothing.  The run may end within its last message.  With ``is_deadlock``, no
    node may then have a message left to act on: rounds could drop a lie, but this network cannot.

    Raises:
        DepartureError: the run is not possible in rounds.
    """
    if run.network != "rounds":
        return f"the network is {run.network}"
    audit = _Audit(run)
    for number, delivery in enumerate(run.deliveries, 1):
        if (reason := audit.check(delivery)) is not None:
            return f"step {number}: {reason}"
        audit.perform(delivery)
    if is_deadlock and (node := audit.find_active_node()) is not None:
        return f"after the last step, node {node} still has a message to handle"
    return None


class _Copy(Send):
    """A message that its sender has already sent to these recipients in the same round."""


class _Audit:
    """A replay that follows which message must arrive where."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._execution = Execution(run)
        self._round = 0
        self._arriving: Received | None = None
        """The latest message of this round."""
        self._lacking: set[int] = set()
        """Its recipients that have not got it yet."""
        self._mail: dict[tuple[int, int], list[Send]] = defaultdict(list)
        """``(round, honest sender)`` -> the messages that are still to arrive in that round."""
        self._held: dict[int, list[Received]] = {node: [] for node in run.running}
        """For each node, the messages that were too early, oldest first."""

    def check(self, delivery: Delivery) -> str | None:
        """Return why ``delivery`` cannot be the next step; None if it can."""
        node, event, number = delivery
        if number != self._round:
            if reason := self._find_unfinished() or self._find_undelivered(number):
                return reason
            self._round, self._arriving = number, None
        if event == self._arriving and node in self._lacking:
            self._lacking.remove(node)
            return None
        if event == self._find_freed(node):
            return None
        if not isinstance(event, Received):
            return None if self._arriving is None else "a sample or timer comes after a message"
        return self._find_unfinished() or self._begin_message(node, event)

    def perform(self, delivery: Delivery) -> None:
        """Take the step, and note what it sends and what must wait."""
        node, event, number = delivery
        outputs = self._execution.perform(delivery).outputs
        mail = self._mail[number + 1, node]
        for send in (one for one in outputs if isinstance(one, Send)):
            served = {to for one in mail if one.message == send.message for to in one.recipients}
            if left := tuple(to for to in send.recipients if to not in served):
                mail.append(Send(left, send.message))
            if again := tuple(to for to in send.recipients if to in served):
                mail.append(_Copy(again, send.message))
        held = self._held[node]
        if not waits(outputs):
            if isinstance(event, Received) and event in held:
                held.remove(event)
            held[:] = [one for one in held if not self._ignores(node, one)]
        elif isinstance(event, Received) and (event not in held or event.sender in self._held):
            held.append(event)

    def find_active_node(self) -> int | None:
        """Return a node that would act on the latest message, or on one that has waited."""
        for node in filter(self._takes_steps, self._held):
            latest = [self._arriving] if self._arriving and node in self._lacking else []
            for event in *latest, *self._held[node]:
                if not isinstance(self._try(node, event)[0], IgnoredEvent):
                    return node
        return None

    def _begin_message(self, node: int, event: Received) -> str | None:
        recipients = self._run.honest
        if event.sender in self._run.honest:
            mail = self._mail[self._round, event.sender]
            while mail and mail[0].message != event.message:
                if self._matters(event.sender, mail.pop(0)):
                    return f"a message of node {event.sender} overtakes an earlier one"
            if not mail:
                return f"this message of node {event.sender} is not the one that is due"
            recipients = mail.pop(0).recipients
        self._arriving = event
        self._lacking = set(filter(self._takes_steps, recipients)) - {node}
        return None

    def _find_unfinished(self) -> str | None:
        """Say what must happen before the next message or round."""
        if self._lacking:
            return f"the previous message has not reached node {min(self._lacking)}"
        for node in self._held:
            if self._find_freed(node) is not None:
                return f"node {node} has not handled its oldest waiting message"
        return None

    def _find_undelivered(self, next_round: int) -> str | None:
        for number, sender in [key for key in self._mail if key[0] < next_round]:
            if any(self._matters(sender, send) for send in self._mail.pop((number, sender))):
                return f"a message of node {sender} has not arrived in round {number}"
        return None

    def _find_freed(self, node: int) -> Received | None:
        """Return the oldest waiting message that ``node`` can handle now."""
        held = self._held[node] if self._takes_steps(node) else []
        return next((event for event in held if not waits(self._try(node, event))), None)

    def _matters(self, sender: int, send: Send) -> bool:
        if isinstance(send, _Copy):
            return False  # The replay in rounds demands a copy that has an effect.
        event, recipients = Received(sender, send.message), send.recipients
        return not all(self._ignores(node, event) for node in filter(self._takes_steps, recipients))

    def _takes_steps(self, node: int) -> bool:
        states = self._execution.states
        return node in states and self._run.is_within_limits(states[node])

    def _ignores(self, node: int, event: Received) -> bool:
        outputs = self._try(node, event)
        return isinstance(outputs[0], IgnoredEvent) and not waits(outputs)

    def _try(self, node: int, event: Received) -> tuple[Output, ...]:
        return self._execution.effect(Delivery(node, event))[1]
