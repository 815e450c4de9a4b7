"""A run of a user's own protocol as text: steps, faults and ending.

Only the user's program can interpret the states, so a trace stores them as text.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from poqi_core.version import __version__
from poqi_traces.files.json_values import AnyValue
from poqi_traces.text.lists_in_words import counted, joined

AT_REST = "nothing can change any more"
"""The phrase for a quiescent final state, in which only a fault could change anything."""


class ToldStep(NamedTuple):
    """A step of a run, as text.

    Attributes:
        process: the name of the process.
        event: what happens to the process.
        sends: the messages that the process sends for the first time.
        shows: the externally visible output of the step, if any.
        faulty: True if the step is due to a fault, such as a crash or a message of a liar.
        changes: the changes in the state of the process.
        upon: the numbers of the steps whose messages this step needs.
        liars: the names of the faulty processes whose messages this step needs.
        state: the state of the process after the step.
        again: the messages that the process resends.
    """

    process: str
    event: str
    sends: tuple[str, ...]
    shows: str | None
    faulty: bool
    changes: tuple[str, ...] = ()
    upon: tuple[int, ...] = ()
    liars: tuple[str, ...] = ()
    state: str = ""
    again: tuple[str, ...] = ()

    @property
    def sent(self) -> tuple[str, ...]:
        """All messages that the process sends in the step."""
        return (*self.sends, *(f"{message} again" for message in self.again))


class ToldRun(NamedTuple):
    """A run of a user's own protocol, as text.

    Attributes:
        initial: ``(name, initial state)`` of only those processes that could have started in
            another state.
        steps: the steps of the run; for a lasso, only those before the cycle.
        final: ``(name, state)`` of each process after ``steps``.
        for_ever: the cycle of a lasso, which repeats forever; empty for a finite run.
        begins: like ``initial``, but for all processes.
        resting: True if nothing can change after the last step, as in a deadlock.
        values: the attributes of each process in the initial state and after each step.
    """

    initial: tuple[tuple[str, str], ...]
    steps: tuple[ToldStep, ...]
    final: tuple[tuple[str, str], ...]
    for_ever: tuple[ToldStep, ...] = ()
    begins: tuple[tuple[str, str], ...] = ()
    resting: bool = False
    values: tuple[Mapping[str, AnyValue], ...] = ()

    def __str__(self) -> str:
        lines = [f"      {name} begins: {state}" for name, state in self.initial]
        for number, step in enumerate(self.every, 1):
            if number == len(self.steps) + 1:
                lines.append("from then on, again and again:")
            lines.append(f"{number:>3}{'*' if step.faulty else ' '} {step.process} {step.event}")
            lines += [f"       sends {message}" for message in step.sent]
            lines += [f"       shows {step.shows}"] if step.shows is not None else []
            lines += [f"       {change}" for change in step.changes]
        if any(step.faulty for step in self.every):
            lines.append("  * a crash, or with the help of a faulty process")
        end = f"in the end {AT_REST}" if self.resting else "in the end"
        lines += ["", "before it goes on forever" if self.for_ever else end]
        lines += [f"  {name}: {state}" for name, state in self.final]
        lines += [f"  {sentence}" for sentence in self.in_vain()]
        return "\n".join(lines)

    @property
    def every(self) -> tuple[ToldStep, ...]:
        """All steps, including one pass through the cycle of a lasso."""
        return (*self.steps, *self.for_ever)

    def in_vain(self) -> Iterator[str]:
        """Yield a sentence for each process whose last messages were not used by any step.

        Yields nothing unless the run is stuck (``resting``).
        """
        if not self.resting:
            return
        needed = {number for step in self.steps for number in step.upon}
        heeded = {
            (step.process, message)
            for number, step in enumerate(self.steps, 1)
            if number in needed
            for message in step.sends
        }
        last = {step.process: step.sends for step in self.steps if step.sends}
        for name, _ in self.final:
            if name in last and not any((name, message) in heeded for message in last[name]):
                yield f"{name} sent {joined(last[name])} in vain"


@dataclass(frozen=True)
class OwnTrace:
    """A run of a user's own protocol, and the property that the run violates.

    Attributes:
        violated: the name of the violated property; None if the trace only shows a run.
        protocol: the name of the file with the protocol.
        command: the command that found the run.
        version: the version of PoQI that recorded the run.
        scope: what the search covered, as a sentence; empty if unknown.
    """

    run: ToldRun
    violated: str | None
    protocol: str
    command: str
    version: str = __version__
    scope: str = ""

    @property
    def headline(self) -> str:
        """A one-line summary of the trace."""
        steps = counted(len(self.run.steps), "step")
        if self.violated is None:
            return f"a walk of {steps}"
        return f"{self.violated}: violated after {steps}"

    def __str__(self) -> str:
        return f"{self.headline}\n{self.run}"
