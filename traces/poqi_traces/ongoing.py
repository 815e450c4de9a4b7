"""The interface of a run of any protocol, and the replay of a trace file on it.

:class:`.PoqiRun` implements it for PoQI, and ``SingleRun`` in the checker for custom protocols.
Replay, shrinking and the explorer use only this interface.
"""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple, Self

from poqi_core.runs.possible_events import DepartureError


class StepText(NamedTuple):
    """A possible next step, as text.

    Attributes:
        where: the place of the step, such as "at node 1".
        what: the event, such as the arrival of a message.
        outcome: the effects of the event, one sentence each.
    """

    where: str
    what: str
    outcome: Sequence[str] = ()


class OngoingRun[Step, Recorded](ABC):
    """A run that the caller extends step by step.

    A ``Step`` is an event with its process, and ``Recorded`` is what a trace file says about one.
    """

    @property
    @abstractmethod
    def length(self) -> int:
        """The number of steps so far."""

    @abstractmethod
    def next_steps(self) -> Iterator[Step]:
        """Yield the possible steps that would change something, ordered by their process."""

    @abstractmethod
    def describe(self, step: Step) -> StepText:
        """Say what one of the next steps would do."""

    @abstractmethod
    def take(self, step: Step) -> bool:
        """Take ``step``, and return True.  If it is impossible, return False; then drop the run."""

    @abstractmethod
    def repeat(self, recorded: Recorded) -> Step:
        """Take the step that a trace file describes, and return it.

        Raises:
            DepartureError: the step is impossible, or the protocol now does something else.
        """

    @abstractmethod
    def fork(self) -> Self:
        """Return a copy of the run, which can continue with other steps."""

    @abstractmethod
    def violated(self) -> Collection[str]:
        """Return the names of the properties that the run violates now."""

    def violates_in_the_end(self, name: str, cycle: Sequence[Step] = ()) -> bool:
        """Return whether a fair run that repeats ``cycle`` forever from here violates ``name``.

        An empty cycle means that the run stops.  This is for what :meth:`violated` leaves open.
        """
        return False

    def why_only_formerly(self, name: str, cycle: Sequence[Step] = ()) -> str:
        """Say why this end is no violation of ``name``, if it was up to release 0.9; or else ""."""
        return ""


class CorrectedVerdictError(DepartureError):
    """The error for a run that takes the recorded steps, but no longer counts as a violation."""


def replay_steps[Step, Recorded](
    run: OngoingRun[Step, Recorded],
    recorded_steps: Sequence[Recorded],
    violated: str | None,
    recorded_cycle: Sequence[Recorded] = (),
) -> tuple[tuple[Step, ...], tuple[Step, ...]]:
    """Extend ``run`` by the steps of a trace file, and return ``(steps, cycle)``.

    ``violated`` is the property that the run must then violate, if any.  ``recorded_cycle`` repeats
    forever after the steps; it is tried on a copy of ``run``.

    Raises:
        DepartureError: the protocol takes a different step, or the property is not violated.
    """
    steps = tuple(map(run.repeat, recorded_steps))
    cycle = tuple(map(run.fork().repeat, recorded_cycle))
    if violated and violated not in run.violated() and not run.violates_in_the_end(violated, cycle):
        if why := run.why_only_formerly(violated, cycle):
            raise CorrectedVerdictError(
                len(steps),
                f"{violated} is not violated here, since {why}; releases up to 0.9.0 called such a "
                "run a violation, and that verdict was corrected",
            )
        raise DepartureError(len(steps), f"in the replay {violated} is not violated here")
    return steps, cycle
