"""States of a process, its events (messages, timers, crashes), and their fairness."""

from typing import NamedTuple

from poqi_checker.own_protocols.process import Packet
from poqi_checker.own_protocols.properties.observed_attributes import Memory

START, RESTART, CRASH = "start", "restart", "crash"
"""Names of the built-in events: a process starts, restarts after a crash, or crashes for good."""


class ProcessState(NamedTuple):
    """The state of a user's :class:`.Process`.

    Attributes:
        unsent: the messages sent by ``start``, which are held back until the process's first step.
        crashed: whether the process has crashed permanently.
    """

    memory: Memory
    unsent: tuple[Packet, ...] = ()
    crashed: bool = False


class ProcessEvent(NamedTuple):
    """An event at a process: a timer, a crash, or the arrival or loss of a message.

    Attributes:
        timer: the name of the timer, or :data:`START`, :data:`RESTART` or :data:`CRASH`; empty for
            a message.
        packet: the message that arrives or is lost; None for a timer or a crash.
        branch: which of the handler's possible results occurs, as an index.  A handler has several
            results if it calls :meth:`.Process.choose`, and each result is a separate event.
    """

    timer: str = ""
    packet: Packet | None = None
    branch: int = 0
    lie: bool = False
    lost: bool = False

    @property
    def happens_finitely(self) -> bool:
        """True if the event happens only finitely often in a run, as crashes and losses do."""
        return self.lost or self.timer in (RESTART, CRASH)

    @property
    def must_happen(self) -> bool:
        """True if the event must eventually happen if it stays enabled (weak fairness).

        Lies, crashes and message losses need not happen.
        """
        return not self.lie and not self.happens_finitely

    def follows(self, other: "ProcessEvent") -> bool:
        """Return whether this event equals ``other``, except for a higher :attr:`branch`."""
        return (
            self.packet is other.packet
            and (self.timer, self.lie, self.lost) == (other.timer, other.lie, other.lost)
            and self.branch > other.branch
        )


FAILURE = ""
"""Name of the pseudo-attribute that stores the error of a failed method in a process's state.

The empty name cannot clash with a real attribute.
"""


def has_failed(memory: Memory) -> bool:
    """Return whether a method of the process has raised an error."""
    # Attributes are sorted by name, so the empty name of the error comes first.
    return bool(memory) and memory[0][0] == FAILURE
