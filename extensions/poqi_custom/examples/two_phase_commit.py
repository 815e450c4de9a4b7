"""Example: two-phase commit, in which all participants commit a transaction or all abort.

The protocol is described in J. Gray and L. Lamport, "Consensus on transaction commit", ACM TODS 31,
2006.  Process 0 is the transaction manager, and processes 1 to n are the resource managers.  As in
L. Lamport's TLA+ specification ``TwoPhase``, the transaction manager can abort at any time, and a
resource manager that aborts of its own accord tells nobody.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from poqi_checker.model import Model
from poqi_checker.system import EverSeen as Seen
from poqi_checker.system import EverShown, Outcome, System

MANAGER = 0


class Local(NamedTuple):
    """The state of the transaction manager or of a resource manager.

    Attributes:
        phase: working, prepared, committed or aborted.
        heard: the resource managers that have told the transaction manager that they are prepared;
            always empty for a resource manager.
    """

    phase: str = "working"
    heard: frozenset[int] = frozenset()

    def __str__(self) -> str:
        heard = ", ".join(map(str, sorted(self.heard)))
        return self.phase + (f", has heard from {heard}" if heard else "")


class Message(NamedTuple):
    """A message; ``kind`` is prepared, committed or aborted."""

    sender: int
    kind: str

    def __str__(self) -> str:
        return self.kind


class Action(NamedTuple):
    """A step of a process.

    Attributes:
        name: prepare, commit, abort or receive.
        about: the message that the process receives; None if it receives none.
    """

    name: str
    about: Message | None = None

    def __str__(self) -> str:
        if self.about is None:
            return {"prepare": "prepares", "commit": "commits", "abort": "aborts"}[self.name]
        return f"receives {self.about} from {_name(self.about.sender)}"


type Step = Outcome[Local, Message, str]


class TwoPhaseCommit(System[Local, Action, Message, str]):
    """Two-phase commit between one transaction manager and several resource managers.

    With the mistake ``hasty``, the transaction manager commits as soon as one resource manager is
    prepared.
    """

    def __init__(self, resource_managers: int, mistake: str | None = None) -> None:
        self._resource_managers = range(1, resource_managers + 1)
        self._wanted = 1 if mistake == "hasty" else resource_managers

    @property
    def processes(self) -> Sequence[int]:
        """The numbers of the transaction manager and of the resource managers."""
        return (MANAGER, *self._resource_managers)

    def name(self, process: int) -> str:
        """Return the name of a process in printed runs."""
        return _name(process)

    def initial(self, process: int) -> Sequence[Local]:
        """Return the only initial state of a process: it is working."""
        return (Local(),)

    def events(self, process: int, sent: Collection[Message]) -> Iterable[Action]:
        """Yield every action that is possible after the messages in ``sent``."""
        own = "commit" if process == MANAGER else "prepare"
        yield from (Action(own), Action("abort"))
        for message in sent:
            if (message.sender == MANAGER) != (process == MANAGER):
                yield Action("receive", message)

    def needs(self, event: Action) -> Collection[Message]:
        """Return the message that the process receives in this step, if there is one."""
        return () if event.about is None else (event.about,)

    def step(self, process: int, state: Local, event: Action) -> Step | None:
        """Return what a process does in a step; None if the step is not possible now."""
        if process == MANAGER:
            return self._manage(state, event)
        if event.about is not None:
            return _end(state, event.about.kind)
        if state.phase != "working":
            return None
        if event.name == "prepare":
            return Outcome(state._replace(phase="prepared"), (Message(process, "prepared"),), None)
        return _end(state, "aborted")

    def _manage(self, state: Local, event: Action) -> Step | None:
        if state.phase != "working":
            return None
        if event.about is not None:
            return Outcome(state._replace(heard=state.heard | {event.about.sender}), (), None)
        if event.name == "commit" and len(state.heard) < self._wanted:
            return None
        phase = {"commit": "committed", "abort": "aborted"}[event.name]
        return Outcome(state._replace(phase=phase), (Message(MANAGER, phase),), None)


def _name(process: int) -> str:
    return "the transaction manager" if process == MANAGER else f"resource manager {process}"


def _end(state: Local, phase: str) -> Step:
    return Outcome(state._replace(phase=phase), (), phase)


def consistent(seen: Sequence[Seen[str]]) -> bool:
    """Return True unless one resource manager has committed and another has aborted."""
    return not {"committed", "aborted"} <= frozenset[str]().union(*seen)


CONSISTENCY = EverShown({"consistency": consistent})


def model(
    resource_managers: int = 3, mistake: str | None = None
) -> Model[Local, Action, Message, str, Seen[str]]:
    """Return two-phase commit with the property ``consistency``.

    ``mistake`` is ``hasty`` or None; :class:`TwoPhaseCommit` explains it.
    """
    return Model(TwoPhaseCommit(resource_managers, mistake), CONSISTENCY)


if __name__ == "__main__":
    print(model().check(), "with a hasty transaction manager:", sep="\n\n")
    print(model(mistake="hasty").check())
