"""The aim of steered runs: a step of one node that the proof does not allow.

Such a step is not a violation yet, as its node may have been told anything.  But it shows where
the rules are weak: in which ballot, with which lock, and on which event.
"""

from typing import NamedTuple, Self

from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Message
from poqi_core.node.state import NodeState
from poqi_core.step import step

_LAST_BALLOT = 2_000
"""Nodes enter ballots one by one, so no run is steered further than this."""


class Aim(NamedTuple):
    """An event, with the state of its node before and after it, among so many ``nodes``."""

    state: NodeState
    event: Event
    after: NodeState
    nodes: int

    @classmethod
    def of(cls, forbidden: ForbiddenStep) -> Self | None:
        """Return the last step of ``forbidden``; None if it has none that a run can take."""
        if not forbidden.events:
            return None
        state = after = forbidden.start
        for event in forbidden.events:
            state = after
            try:
                after = step(forbidden.config, state, event)[0]
            except Exception:  # A run is given up at such a step, so it could violate nothing.
                return None
        aim = cls(state, forbidden.events[-1], after, forbidden.config.nodes)
        return aim if max(aim.ballots) <= _LAST_BALLOT else None

    def steers(self, number: int, nodes: int) -> bool:
        """Return whether the run ``number`` is steered; such runs get about half of the time."""
        return number % (2 + max(self.ballots) // (2 * nodes)) == 0

    def delay(self, nodes: int) -> int:
        """Return how many ballots later the step comes among more ``nodes``, if it scales."""
        return (max(self.ballots) + 1) * max(nodes - self.nodes, 0) // self.nodes

    @property
    def message(self) -> Message | None:
        """The message that the node gets; None if the event is a timer or an input."""
        return self.event.message if isinstance(self.event, Received) else None

    @property
    def lead(self) -> tuple[int, int]:
        """By how many samples, or else ballots, the message is ahead of the node."""
        state, message = self.state, self.message
        if samples := getattr(message, "sample", state.sample) - state.sample:
            return samples, 0
        return 0, getattr(message, "ballot", state.ballots.ballot) - state.ballots.ballot

    @property
    def ballots(self) -> set[int]:
        """The ballots of the node before and after, of the message, and of their locks."""
        log = self.state.ballots
        locks = filter(None, (log.lock, getattr(self.message, "lock", None)))
        named = [log.ballot, log.ballot + self.lead[1], *(lock.ballot for lock in locks)]
        if self.after.sample == self.state.sample:
            named.append(self.after.ballots.ballot)
        return {max(ballot, 0) for ballot in named}
