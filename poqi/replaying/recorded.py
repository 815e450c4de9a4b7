"""A recorded run of any protocol: show, replay or shorten it, and find the code that it needs.

A trace can come from a stranger, and names a Python file.  Only a file that the user names is run.
"""

import os
import shlex
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from dataclasses import replace
from functools import cached_property
from io import BytesIO
from pathlib import Path

import poqi_traces
from poqi.checking import loading
from poqi.checking.run_text import run_as_text
from poqi_checker.system import ModelError
from poqi_common.core_edits import list_edit_fields
from poqi_common.errors import CommandError, Exit
from poqi_common.output import STANDARD_STREAM
from poqi_common.terminal import fitted
from poqi_common.words import counted
from poqi_core.runs.possible_events import DepartureError
from poqi_traces import OwnTrace
from poqi_traces.first_violation import NO_VIOLATION, judged
from poqi_traces.itf.file import read_any
from poqi_traces.ongoing import CorrectedVerdictError
from poqi_traces.text.titles import violated_in_words


def refuse_protocol_file(protocol: str | None) -> None:
    """Reject ``--protocol``, for anything but a trace of a custom protocol.

    Raises:
        CommandError: the option was given.
    """
    if protocol is not None:
        raise CommandError("--protocol applies only to a trace of a custom protocol; leave it out")


class RecordedRun(ABC):
    """A run from a trace file, with the current code of its protocol.

    Attributes:
        name: the trace file.
        protocol: what a sentence calls the protocol, such as the name of its file.
        command: the command that has recorded the run; may be empty.
        violated: the property that the run violates; None if it shows no violation.
        reached: the ``sometimes`` property that the run makes true, if any.
        later_steps: the number of steps that follow the violation.
        no_violation: what is known of a run without ``violated``, as a sentence.
    """

    name: str
    protocol: str
    command: str
    steps: int
    violated: str | None
    reached: str | None = None
    later_steps = 0
    headline: str
    no_violation = "the trace states no violation"

    @abstractmethod
    def text(self, *, everything: bool, verbose: bool = False) -> str:
        """Return the run as text; ``everything`` adds the steps that do not matter.

        ``verbose`` adds the sentence on all that the search has covered.
        """

    def opening(self) -> str:
        """Return the violation, and what is known of its cause."""
        return fitted(self.headline)

    @abstractmethod
    def drawing(self, *, as_page: bool, everything: bool) -> str:
        """Return the run as a web page, or as a picture in SVG."""

    @abstractmethod
    def fields(self) -> dict[str, object]:
        """Return the fields of ``poqi show --json``."""

    @abstractmethod
    def replay(self) -> None:
        """Take the same steps again, inside :meth:`explained`.

        Raises:
            DepartureError: the protocol no longer reproduces the run.
        """

    @abstractmethod
    def shortened(self) -> tuple[int, int, str]:
        """Return ``(steps before, steps left, trace file)``, without the needless steps.

        Call this inside :meth:`explained`, and only if the run violates or reaches a property.
        """

    def outcome(self) -> str:
        """Say which property the run violates or reaches, if any."""
        if self.reached is not None:
            return f"{self.reached} is reached"
        return self.no_violation if self.violated is None else self.violation()

    def violation(self) -> str:
        """Say which property the run violates."""
        return f"{self.violated} is violated"

    def difference(self, error: DepartureError) -> tuple[str, str]:
        """Return two sentences: where the protocol departs from the run, and what to do."""
        where = f"at step {error.step}" if error.step else "from the beginning"
        if isinstance(error, CorrectedVerdictError):
            check = f": {self.command}" if self.command else ""
            return (
                f"{self.name} {where}: {error.reason}",
                f"for today's verdict, check again{check}",
            )
        again = f"; to record it again: {self.command}" if self.command else ""
        return (
            f"{self.name} differs from {self.protocol} {where}: {error.reason}",
            f"it was edited, or the protocol has changed since it was recorded{again}",
        )

    @contextmanager
    def explained(self) -> Iterator[None]:
        """Run the protocol's code with its output kept from the answer, and its errors explained.

        Raises:
            CommandError: the protocol no longer reproduces the run, or has a mistake.
        """
        try:
            with redirect_stdout(sys.stderr):
                yield
        except ModelError as error:
            raise CommandError(f"{self.protocol}: {error}") from None
        except DepartureError as error:
            raise CommandError("; ".join(self.difference(error)), Exit.VIOLATED) from None


class RecordedPoqiRun(RecordedRun):
    """A recorded run of PoQI's own protocol."""

    no_violation = NO_VIOLATION

    def __init__(self, name: str, trace: poqi_traces.Trace) -> None:
        trace = judged(trace)
        self.name, self.trace, self.protocol = name, trace, "the protocol"
        self.command, self.steps = trace.origin.command, trace.steps
        if trace.unknown_settings:  # The command has options that this version lacks.
            self.command = ""
        self.violated = None if trace.breach is None else trace.breach.property
        self.later_steps, self.headline = trace.later_steps, poqi_traces.headline(trace)

    def text(self, *, everything: bool, verbose: bool = False) -> str:
        """Return the run as text, after the decisions if it is the run of a cluster."""
        decisions = loading.cluster_decisions(self.name, self.trace)
        text = run_as_text(self.trace, everything=everything, verbose=verbose)
        return decisions + text.removesuffix("\n")

    def difference(self, error: DepartureError) -> tuple[str, str]:
        """Return the two sentences; the first says if the recorded rules were edited."""
        where, advice = super().difference(error)
        if self.trace.edited_rules:
            where += f"; it is a run of {self.trace.profile_name}"
        return where, advice

    def opening(self) -> str:
        """Return the violation, its cause, and for a long run a sentence on each view."""
        return run_as_text(self.trace, brief=True).removesuffix("\n")

    def drawing(self, *, as_page: bool, everything: bool) -> str:
        """Return the run as a web page, or as a picture in SVG."""
        return (poqi_traces.html if as_page else poqi_traces.svg)(self.trace, everything=everything)

    def fields(self) -> dict[str, object]:
        """Return the fields of ``poqi show --json``."""
        trace, breach = self.trace, self.trace.breach
        return {
            "property": self.violated,
            "conjunct": None if breach is None else breach.conjunct,
            "reason": None if breach is None else poqi_traces.reason(trace),
            "nodes": None if breach is None else list(breach.nodes),
            "byzantine": list(trace.byzantine),
            "scope": trace.origin.scope,
            **list_edit_fields(trace.edited_rules),
            "departure": loading.departure(trace),
            "steps": [step._asdict() for step in poqi_traces.story(trace)],
        }

    def replay(self) -> None:
        """Take the same steps again, and compare every state."""
        poqi_traces.replay(self.trace)

    def shortened(self) -> tuple[int, int, str]:
        """Return ``(steps before, steps left, trace file)``."""
        shrunk = poqi_traces.shrink(self.trace)
        return self.steps, shrunk.steps, poqi_traces.write(shrunk)

    def violation(self) -> str:
        """Say which property the run violates, and why."""
        violated = violated_in_words(self.trace.violation.property)
        if self.later_steps:
            violated += f" after {counted(self.steps - self.later_steps, 'step')}"
        words = f"{violated}: {poqi_traces.reason(self.trace)}"
        if self.trace.lacks_function:
            words += " (as recorded: the file lacks the function of this property)"
        return words


class RecordedOwnRun(RecordedRun):
    """A recorded run of a custom protocol; ``chosen`` is the value of ``--protocol``."""

    def __init__(self, name: str, trace: OwnTrace, chosen: str | None) -> None:
        self.name, self.trace, self._chosen = name, trace, chosen
        self.protocol = chosen or trace.protocol
        self.command, self.violated = trace.command, trace.violated
        self.steps, self.headline = len(trace.run.every), trace.headline
        self.reached = trace.reached

    def text(self, *, everything: bool, verbose: bool = False) -> str:
        """Return the run as text, always with every step."""
        scope = f"\n\n{self.trace.scope}" if verbose and self.trace.scope else ""
        return fitted(f"{self.trace}{scope}")

    def drawing(self, *, as_page: bool, everything: bool) -> str:
        """Return the run as a web page, or as a picture in SVG, always with every step."""
        return (poqi_traces.own_html if as_page else poqi_traces.own_svg)(self.trace)

    def fields(self) -> dict[str, object]:
        """Return the fields of ``poqi show --json``."""
        run = self.trace.run
        return {
            "property": self.violated,
            **({} if self.reached is None else {"reached": self.reached}),
            "protocol": self.trace.protocol,
            "conjunct": None,
            "reason": None if self.violated is None else self.headline,
            "nodes": [name for name, _ in run.begins],
            "byzantine": list(dict.fromkeys(liar for step in run.every for liar in step.liars)),
            "scope": self.trace.scope,
            "departure": None,  # Not checked, as a replay would execute the protocol's file.
            **loading.run_as_json(run),
        }

    @cached_property
    def own(self) -> loading.Own:
        """The protocol, whose file is run when this is first read.

        Raises:
            CommandError: there is no such protocol, or the user has not named its file.
        """
        from poqi.checking.members import CHANGE_OF_MEMBERS, find_model  # Slow to import.

        if self._chosen is None and self.protocol.startswith(CHANGE_OF_MEMBERS):
            return find_model(self.name, self.trace)
        if self._chosen is None:
            raise CommandError(
                f"{self.name} is a run of a custom protocol, which is code; nothing was run.  If "
                f"you trust its file, add --protocol {shlex.quote(self._find_file())}"
            )
        return loading.load_protocol(self._chosen)

    def _find_file(self) -> str:
        """Return the protocol that the trace names, as it is found from the working folder."""
        file, ending, variable = self.protocol.rpartition(".py")
        named, beside = Path(file + ending), Path(self.name).parent
        places = filter(os.path.isfile, (named, beside / named, beside / named.name))
        return f"{next(places, named)}{variable}" if ending else "FILE.py"

    def replay(self) -> None:
        """Take the same steps again, and compare their texts."""
        self.own.replay(self.trace.run, self.trace.property_name)

    def shortened(self) -> tuple[int, int, str]:
        """Return ``(steps before, steps left, trace file)``; a cycle at the end is not counted."""
        run = self.own.shrink(self.trace.run, self.trace.property_name)
        shrunk = replace(self.trace, run=run, protocol=self._chosen or self.trace.protocol)
        return len(self.trace.run.steps), len(run.steps), poqi_traces.write_own(shrunk)


def read_run(file: str, protocol: str | None) -> RecordedPoqiRun | RecordedOwnRun:
    """Read a trace file; ``protocol`` is a custom protocol to use in place of the recorded one.

    Raises:
        CommandError: the file is not a trace, or ``--protocol`` does not apply to it.
    """
    trace = loading.load_any(file)
    if isinstance(trace, OwnTrace):
        return RecordedOwnRun(file, trace, protocol)
    refuse_protocol_file(protocol)
    return RecordedPoqiRun(file, trace)


def read_text_of_run(text: str) -> RecordedRun:
    """Return the run in ``text``, which :meth:`RecordedRun.shortened` has written."""
    name = str(STANDARD_STREAM)
    trace = read_any(BytesIO(text.encode()), name)
    if isinstance(trace, OwnTrace):
        return RecordedOwnRun(name, trace, None)
    return RecordedPoqiRun(name, trace)
