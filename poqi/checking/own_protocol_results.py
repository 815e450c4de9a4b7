"""Print verdicts, runs and event counts of a user's own protocol, as text or JSON.

During a long search, violations are printed as they are found.
"""

import json
import sys
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path

from poqi.checking.opening_traces import run_as_json, this_command
from poqi.command_line.progress import SearchProgress
from poqi.command_line.terminal import fitted
from poqi.command_line.written_files import STANDARD_STREAM, write_result
from poqi_checker.budget import STOP_REASONS
from poqi_checker.model import Findings, ModelResult
from poqi_core.version import format_fields
from poqi_traces import OwnTrace, ToldRun, write_own
from poqi_traces.text.lists_in_words import counted

_PRINTED_AFTER = 1.0
"""Seconds between finding a violation and printing it, if the search is still running."""


def trace_file_of(violated: str, run: ToldRun, name: str, scope: str = "") -> str:
    """Return the content of a trace file for ``run``, which violates the property ``violated``.

    ``name`` is the name of the file that defines the protocol.
    """
    return write_own(OwnTrace(run, violated, name, this_command(), scope=scope))


class EarlyViolations:
    """A printer that reports violations during a long search, without waiting for its end."""

    def __init__(self, name: str, trace: Path | None, progress: SearchProgress) -> None:
        self._name, self._trace, self._progress = name, trace, progress
        self._since: dict[str, float] = {}
        self._told: set[str] = set()

    def print_new(self, violated: Mapping[str, ToldRun]) -> None:
        """Print the violations that are at least a second old and not printed yet.

        The delay avoids duplicate output if the search is about to end.  The first violation is
        also written to the trace file.
        """
        now = time.monotonic()
        for name, run in violated.items():
            if name in self._told or now < self._since.setdefault(name, now) + _PRINTED_AFTER:
                continue
            if not self._told and self._trace not in (None, STANDARD_STREAM):
                write_result(self._trace, trace_file_of(name, run, self._name))
            self._told.add(name)
            self._progress.clear()
            words = f"{name}: violated after {counted(len(run.steps), 'step')}\n{run}\n"
            goes_on = (
                "the search continues for the other properties; press Ctrl-C, or use --first, to "
                "stop here"
            )
            print(fitted(f"{words}\n{goes_on}\n"), file=sys.stderr, flush=True)


def counts_as_text(handled: Counter[str]) -> Iterator[str]:
    """Yield one line per event handler, with the number of times that the handler had an effect."""
    for name, times in sorted(handled.items(), key=lambda pair: -pair[1]):
        yield f"{times:>12,}  {name}" if times else f"{'never':>12}  {name}"


def scope_of(found: Findings) -> str:
    """Return a sentence that says which runs were searched."""
    extent = ""
    if found.exhausted is not None:
        extent = (
            f"{found.finished} of {counted(found.instances, 'instance')} finished when "
            f"{STOP_REASONS[found.exhausted]}, of "
        )
    return f"Scope: {extent}{found.scope}."


def as_json(found: Findings, seconds: float) -> str:
    """Return the result of a search as one JSON object."""
    return json.dumps(
        {
            **format_fields(2, "schema"),
            "verdict": found.verdict.value,
            "results": [
                {
                    "property": result.name,
                    "verdict": result.verdict.value,
                    "reason": result.reason,
                    "steps": None if result.run is None else len(result.run.steps),
                    "run": None if result.run is None else run_as_json(result.run),
                }
                for result in found.results
            ],
            "notes": found.notes,
            "instances": found.instances,
            "instances_finished": found.finished,
            "states": found.states,
            "transitions": found.transitions,
            "exhausted": None if found.exhausted is None else found.exhausted.value,
            "seconds": round(seconds, 3),
            "scope": scope_of(found),
        },
        indent=1,
    )


def as_text(found: Findings, seconds: float) -> str:
    """Format the result of a search: the first counterexample, if any, and all verdicts."""
    lines = []
    broken = next((result for result in found.results if result.run is not None), None)
    if broken is not None:
        lines += [f"{broken.name}: violated after {counted(broken.length, 'step')}"]
        lines += [str(broken.run), ""]
    width = max((len(result.name) for result in found.results), default=0)
    lines += [_line(result, width) for result in found.results]
    lines += [f"note: {note}" for note in found.notes]
    lines += ["", scope_of(found)]
    effort = f"{found.states:,} states, {found.transitions:,} transitions, {seconds:.1f} s"
    if found.exhausted is not None:
        effort += f", stopped: {STOP_REASONS[found.exhausted]}"
    return fitted("\n".join([*lines, effort]))


def _line(result: ModelResult, width: int) -> str:
    """Return a line with the verdict on one property."""
    line = f"{result.name:<{width}}  {result.verdict.value}"
    if result.run is not None:
        line += f" in {counted(result.length, 'step')}"
        line += ", and then forever" if result.run.for_ever else ""
    return line if result.reason is None else f"{line}, since {result.reason}"
