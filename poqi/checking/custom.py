"""Check or simulate a custom protocol, or a membership change, which is written as one."""

import atexit
import gc
import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import nullcontext, redirect_stdout
from functools import partial
from pathlib import Path

from poqi.checking.custom_report import CustomReport, CustomSimulationReport, MembershipReport
from poqi.checking.loading import Own, load_protocol
from poqi.checking.members import build_membership_change
from poqi.checking.requests import (
    CheckRequest,
    CustomCheckRequest,
    CustomSimulationRequest,
    SearchSettings,
)
from poqi.checking.spelling import spell_nodes, this_command
from poqi_checker.budget import Budget
from poqi_checker.progress import Progress, SearchProgress
from poqi_common.errors import CommandError
from poqi_common.file_kinds import FileKind
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.output import STANDARD_STREAM, check_writable, write_result
from poqi_common.progress import StepProgress, progress_times
from poqi_common.resources import affordable_mebibytes, cores, occupied_kibibytes
from poqi_common.terminal import fitted
from poqi_custom.membership import check_changes
from poqi_custom.model import EngineError, Findings, Model, ModelError
from poqi_custom.saving.user_files import noting_files
from poqi_custom.search.engines import advice_on_speed
from poqi_traces import OwnTrace, ToldRun, write_own

_PRINTED_AFTER = 1.0
"""Seconds between finding a violation and printing it, if the search is still running."""
_ADVISED_AFTER = 30.0
"""Seconds after which advice on the speed does not wait for the answer."""


class EarlyViolations:
    """A printer that reports violations during a long search, without waiting for its end."""

    def __init__(self, name: str, trace: Path | None, progress: SearchProgress) -> None:
        self._name = name
        self._trace = trace
        self._progress = progress
        self._since: dict[str, float] = {}
        self._told: set[str] = set()
        self._noted: set[str] = set()

    def print_new(self, violated: Mapping[str, ToldRun]) -> None:
        """Print the violations that are at least a second old and not printed yet.

        The delay avoids duplicate output if the search is about to end.  The first violation is
        also written to the trace file.
        """
        now = time.perf_counter()
        for name, run in violated.items():
            # Like progress, this waits for the start that a parent process may have passed on.
            since = max(self._since.setdefault(name, now), progress_times.since)
            if name in self._told or now < since + _PRINTED_AFTER:
                continue
            recorded = OwnTrace(run, name, self._name, this_command())
            if not self._told and self._trace not in (None, STANDARD_STREAM):
                write_result(self._trace, write_own(recorded))
            self._told.add(name)
            self._progress.clear()
            goes_on = (
                "the search continues for the other properties; press Ctrl-C, or use --first, to "
                "stop here"
            )
            print(fitted(f"{recorded}\n\n{goes_on}\n"), file=sys.stderr, flush=True)

    def print_once(self, notes: Iterable[str]) -> None:
        """Print those of ``notes`` that were not printed yet."""
        for note in set(notes) - self._noted:
            self._noted.add(note)
            self._progress.clear()
            print(fitted(f"note: {note}"), file=sys.stderr, flush=True)


def check_protocol(request: CustomCheckRequest) -> CustomReport:
    """Search for violations, for ``poqi check FILE.py``."""
    _spare_overhead()

    def check(engine: str, budget: Budget) -> Findings:
        asked = _select_properties(protocol, request.properties)
        if request.save is None:
            return asked.check(engine, budget)
        if isinstance(asked, Model):
            raise CommandError(
                "--save applies only to protocols made of Process classes, not to a System"
            )
        return asked.check(engine, budget, request.save)

    with nullcontext() if request.save is None else noting_files():
        protocol = load_protocol(request.file)
        return _search(CustomReport, check, request.file, request.search, request.trace)


def check_members(request: CheckRequest) -> MembershipReport:
    """Search for violations after a membership change.

    Raises:
        CommandError: the nodes of the change contradict each other.
    """
    change = build_membership_change(request)
    names = [entry if isinstance(entry, str) else entry.name for entry in request.properties]
    check = partial(check_changes, change.list_cases(), names)
    report = _search(MembershipReport, check, change.name, request.search, request.trace)
    members = spell_nodes(change.members)
    report.protocol += f", N={change.nodes}, f={change.faults}, new members {members}"
    return report


def _spare_overhead() -> None:
    """Switch off work that would take a quarter of a search of half a second.

    NumPy would start threads for linear algebra, which no search uses.  A search keeps nearly all
    objects that it creates, so the garbage collector need look only rarely, and not at the exit.
    """
    if "numpy" not in sys.modules:
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    gc.set_threshold(50_000)
    atexit.register(gc.freeze)


def _search[Report: CustomReport](
    kind: type[Report],
    check: Callable[[str, Budget], Findings],
    name: str,
    settings: SearchSettings,
    trace_file: Path | None,
) -> Report:
    """Search for violations within the limits of the ``settings``, and show the progress.

    ``check(engine, budget)`` runs the search.  ``name`` is the file of the protocol.

    Raises:
        CommandError: the protocol has a mistake, or an option does not apply to it.
    """
    check_writable(trace_file, FileKind.TRACE)
    began = time.monotonic()
    with ctrl_c_of_a_command(), SearchProgress() as progress:
        early = EarlyViolations(name, trace_file, progress)

        def report(states: int, depth: int, frontier: int) -> None:
            occupied = occupied_kibibytes()
            violated = tuple(budget.counterexamples)
            activity = budget.work.activity
            progress.report(Progress(0, 1, states, depth, frontier, occupied, violated, activity))
            early.print_new(budget.counterexamples)
            if time.monotonic() - began > _ADVISED_AFTER:
                early.print_once(advice_on_speed(settings.engine, _ADVISED_AFTER))

        budget = Budget(
            seconds=settings.max_seconds,
            states=settings.max_states,
            kibibytes=1024 * (settings.max_memory or affordable_mebibytes()),
            memory=occupied_kibibytes,
            progress=report,
            threads=settings.workers or cores(),
            first=settings.first,
        )
        try:
            # Output of the user's handlers must not mix with the answer.
            with redirect_stdout(sys.stderr):
                findings = check(settings.engine, budget)
        except (ModelError, EngineError) as error:
            raise CommandError(f"{name}: {error}") from None
    seconds = time.monotonic() - began
    return kind(name, findings, seconds, advice_on_speed(settings.engine, seconds))


def simulate_protocol(request: CustomSimulationRequest) -> CustomSimulationReport:
    """Draw random runs, for ``poqi simulate FILE.py``."""
    series = request.series.begin_series()
    protocol = load_protocol(request.file)
    check_writable(request.trace, FileKind.TRACE)
    handled = Counter[str]()
    notes: list[str] = []
    try:
        protocol = _select_properties(protocol, request.properties)
        with StepProgress(series.runs, "runs") as progress, redirect_stdout(sys.stderr):
            violation, runs = protocol.simulate(
                series.runs or sys.maxsize,
                series.seed,
                seconds=series.seconds,
                progress=progress,
                workers=series.workers,
                handled=handled,
                notes=notes,
            )
    except ModelError as error:
        raise CommandError(f"{request.file}: {error}") from None
    return CustomSimulationReport(request.file, violation, runs, series.seed, handled, notes)


def _select_properties(protocol: Own, texts: Iterable[str]) -> Own:
    """Keep only the named properties, if any; a comma separates two, unless it is in a name."""
    known = protocol.observer.properties if isinstance(protocol, Model) else protocol.properties
    names = []
    for text in texts:
        parts = [text] if text in known else text.split(",")
        names += [name if name in known else name.strip() for name in parts]
    return protocol.only(names) if names else protocol
