"""Example: reliable broadcast, which reaches all honest processes or none despite liars.

The model follows the TLA+ specification ``bcastByz`` by I. Konnov, T. H. Tran and J. Widder.  It
covers a single round of the protocol in T. K. Srikanth and S. Toueg, "Simulating authenticated
broadcasts to derive simple fault-tolerant algorithms", Distributed Computing 2, 1987.  In a step, a
correct process receives any of the echoes that were sent, and acts on all that it has received so
far.  Echoes of faulty processes can arrive at any time.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, combinations
from typing import NamedTuple

from poqi_checker.model import Model
from poqi_checker.system import EverSeen as Seen
from poqi_checker.system import EverShown, Outcome, System


class Echo(NamedTuple):
    """A message that a process sends once it has received the initial message, or enough echoes."""

    sender: int

    def __str__(self) -> str:
        return "its echo"


class Local(NamedTuple):
    """The state of a correct process.

    ``pc`` is V0 (the initial message has not arrived), V1 (it has), SE (the process has sent its
    echo) or AC (it has accepted the message).
    """

    pc: str
    received: frozenset[Echo] = frozenset()

    def __str__(self) -> str:
        words = {
            "V0": "has not received the initial message",
            "V1": "has received the initial message",
            "SE": "has sent its echo",
            "AC": "has accepted",
        }
        return words[self.pc]


class Reception(NamedTuple):
    """A step in which a process receives echoes and reacts to them.

    ``action`` is the reaction, one of :data:`ACTIONS`.
    """

    process: int
    new: frozenset[Echo]
    action: str

    def __str__(self) -> str:
        senders = ", ".join(str(echo.sender) for echo in sorted(self.new)) or "nobody"
        accepts = " and accepts" if self.action.startswith("UponAccept") else ""
        return f"hears the echo of {senders}{accepts} ({self.action})"


type Step = Outcome[Local, Echo, str]

ACTIONS = ("UponV1", "UponNonFaulty", "UponAcceptNotSentBefore", "UponAcceptSentBefore")
"""The ways in which a process can react to echoes: send its own echo, accept, or both.

The names are those of the actions in the TLA+ specification.
"""


class ReliableBroadcast(System[Local, Reception, Echo, str]):
    """A broadcast among ``processes`` processes, of which those in ``faulty`` are Byzantine.

    The argument ``first`` lists the states in which a correct process can start: "V1" if it has
    received the message that is being broadcast, "V0" if it has not.

    ``mistake="credulous"`` adds a deliberate bug: a process sends its own echo after receiving one
    echo fewer than the protocol requires.
    """

    def __init__(
        self,
        processes: int,
        tolerated: int,
        faulty: frozenset[int],
        first: Sequence[str],
        mistake: str | None = None,
    ) -> None:
        self._n, self._faulty = processes, frozenset(map(Echo, faulty))
        self._first = first
        fewer = 1 if mistake == "credulous" else 0
        self._many, self._enough = processes - tolerated, processes - 2 * tolerated - fewer

    @property
    def processes(self) -> Sequence[int]:
        """The numbers of the correct processes."""
        return [process for process in range(self._n) if Echo(process) not in self._faulty]

    def initial(self, process: int) -> Sequence[Local]:
        """Return the possible initial states: with the initial message, or without it."""
        return [Local(pc) for pc in self._first]

    def events(self, process: int, sent: Collection[Echo]) -> Iterable[Reception]:
        """Yield a step for every set of echoes that a process can receive."""
        for new in _subsets([*sent, *sorted(self._faulty)]):
            yield from (Reception(process, frozenset(new), action) for action in ACTIONS)

    def needs(self, event: Reception) -> Collection[Echo]:
        """Return the echoes of other correct processes that must be sent before this step."""
        return event.new - self._faulty - {Echo(event.process)}

    def is_progress(self, event: Reception) -> bool:
        """Return whether fairness demands the step: True unless it uses an echo of a liar."""
        return not event.new & self._faulty

    def step(self, process: int, state: Local, event: Reception) -> Step | None:
        """Return the result of receiving some echoes.

        A process cannot receive its own echo before it has sent it.
        """
        if Echo(process) in event.new and state.pc in ("V0", "V1"):
            return None
        received = state.received | event.new
        enabled = {
            "UponV1": state.pc == "V1",
            "UponNonFaulty": state.pc in ("V0", "V1")
            and self._enough <= len(received) < self._many,
            "UponAcceptNotSentBefore": state.pc in ("V0", "V1") and len(received) >= self._many,
            "UponAcceptSentBefore": state.pc == "SE" and len(received) >= self._many,
        }
        if not enabled[event.action]:
            return None
        accepts = event.action.startswith("UponAccept")
        sends = () if event.action == "UponAcceptSentBefore" else (Echo(process),)
        return Outcome(
            Local("AC" if accepts else "SE", received), sends, "accepts" if accepts else None
        )


def _subsets(echoes: Sequence[Echo]) -> Iterator[tuple[Echo, ...]]:
    return chain.from_iterable(combinations(echoes, size) for size in range(len(echoes) + 1))


def _nobody(seen: Sequence[Seen[str]]) -> bool:
    return not any(seen)


def _all_or_nobody(seen: Sequence[Seen[str]]) -> bool:
    return all(seen) or not any(seen)


UNFORGEABILITY = EverShown({"unforgeability": _nobody})
"""The property ``unforgeability``: no correct process accepts.  Applies only to runs in which no
correct process has the initial message."""

RELAY = EverShown[str]({}, {"relay": _all_or_nobody})
"""The property ``relay``: if one correct process accepts, all correct processes eventually do."""

CORRECTNESS = EverShown[str]({}, {"correctness": all, "relay": _all_or_nobody})
"""Two properties for runs in which all correct processes have the initial message.

- ``correctness``: all correct processes eventually accept.
- ``relay``: if one correct process accepts, all correct processes eventually do.
"""

_BEGINNINGS = {
    "nobody": (["V0"], UNFORGEABILITY),
    "some": (["V0", "V1"], RELAY),
    "all": (["V1"], CORRECTNESS),
}


def model(
    processes: int = 4,
    tolerated: int = 1,
    faulty: int = 1,
    informed: str = "some",
    mistake: str | None = None,
) -> Model[Local, Reception, Echo, str, Seen[str]]:
    """Return a broadcast in which the last ``faulty`` processes are Byzantine.

    ``informed`` says which correct processes have the initial message: ``nobody``, ``all``, or
    ``some`` (any set of them).  Each choice has its own properties to check.
    """
    first, observer = _BEGINNINGS[informed]
    placed = frozenset(range(processes - faulty, processes))
    return Model(ReliableBroadcast(processes, tolerated, placed, first, mistake), observer)


if __name__ == "__main__":
    print(model().check(), "with thresholds that are too low by one:", sep="\n\n")
    print(model(informed="nobody", mistake="credulous").check())
