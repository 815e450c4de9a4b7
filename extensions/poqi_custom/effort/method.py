"""A method of a check, such as the random runs, and the outcomes that its turn can have."""

from abc import ABC, abstractmethod
from dataclasses import dataclass

from poqi_custom.runs.result import Findings, ModelResult


class Paused:
    """The turn is over, or a limit of the user is reached."""


class Advanced:
    """One more choice of faulty processes is settled."""


class Violated:
    """A counterexample is in :attr:`.Budget.violated`."""


@dataclass(frozen=True)
class Holds:
    """One property holds, and the method has no more to say."""

    result: ModelResult


@dataclass(frozen=True)
class Finished:
    """The method has gone through all runs, and has a verdict on each property."""

    findings: Findings


class GaveUp:
    """The method can add nothing."""


type Outcome = Paused | Advanced | Violated | Holds | Finished | GaveUp


class RacingMethod(ABC):
    """A way to get verdicts, which can go on where its last turn has ended.

    Only the loop (:mod:`.turns`) changes the attributes.

    Attributes:
        work: the work that it has done.
        advanced_at: its work at the time of its last advance; 0 if there was none.
        credit: the work that is owed to it.  The method with the most has the next turn.
    """

    def __init__(self) -> None:
        self.work = 0
        self.advanced_at = 0
        self.credit = 0.0

    @abstractmethod
    def advance(self, ends: float) -> Outcome:
        """Work until :attr:`.Work.done` has passed ``ends``, or there is something to report."""
