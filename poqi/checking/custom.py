"""Check or simulate a custom protocol, and report the result."""

import argparse
import atexit
import gc
import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import nullcontext, redirect_stdout
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

from poqi.arguments.readings import select_readings
from poqi.checking.loading import load_protocol, run_as_json, this_command
from poqi.checking.members import changes_of, protocol_name
from poqi.checking.options import other_options
from poqi.checking.printing import CheckReport, report_of_search
from poqi.checking.scope_table import scope_table
from poqi_checker.actors.saving.user_files import noting_files
from poqi_checker.actors.search.engines import advice_on_speed
from poqi_checker.budget import STOP_REASONS, Budget
from poqi_checker.model import ENGINES, EngineError, Findings, Model, ModelError, ModelResult
from poqi_checker.poqi_protocol.analyses.membership import check_changes
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.random_runs import Series
from poqi_checker.verdict import Verdict
from poqi_common.errors import CommandError
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.output import STANDARD_STREAM, check_writable, write_result
from poqi_common.progress import StepProgress, progress_times
from poqi_common.resources import affordable_mebibytes, cores, occupied_kibibytes
from poqi_common.terminal import fitted
from poqi_common.words import counted
from poqi_core.readings import HARDENED
from poqi_traces import OwnTrace, ToldRun, write_own

_PRINTED_AFTER = 1.0
"""Seconds between finding a violation and printing it, if the search is still running."""
_ADVISED_AFTER = 30.0
"""Seconds after which advice on the speed does not wait for the answer."""


class EarlyViolations:
    """A printer that reports violations during a long search, without waiting for its end."""

    def __init__(self, name: str, trace: Path | None, progress: SearchProgress) -> None:
        self._name, self._trace, self._progress = name, trace, progress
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
            found = max(self._since.setdefault(name, now), progress_times.since)
            if name in self._told or now < found + _PRINTED_AFTER:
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


def counts_as_text(handled: Counter[str]) -> Iterator[str]:
    """Yield one line per event handler, with the number of times that the handler had an effect."""
    for name, times in sorted(handled.items(), key=lambda pair: -pair[1]):
        yield f"{times:>12,}  {name}" if times else f"{'never':>12}  {name}"


def scope_of(findings: Findings) -> str:
    """Return a sentence that says which runs were searched."""
    extent = _progress(findings) and f"{_progress(findings)}, of "
    return f"Scope: {extent}{findings.scope}."


def _table_of_scope(findings: Findings) -> str:
    """Return what :func:`scope_of` says as a table; empty if the scope has no parts."""
    if not findings.scope_rows:
        return ""
    searched = "exhaustively: every such run"
    if _progress(findings):
        searched = f"in part: {_progress(findings)}"
    elif findings.verdict is Verdict.VIOLATED and not findings.complete:
        searched = "until a violation was found"
    elif not findings.complete:
        searched = "in part"
    rows = dict(findings.scope_rows)
    at_random = rows.pop("random only", "")
    return scope_table([*rows.items(), ("searched", searched), ("random only", at_random)])


def _progress(findings: Findings) -> str:
    """Say how far a search got; empty if it has not stopped early."""
    if findings.exhausted is None:
        return ""
    if findings.finished == findings.instances:  # What has stopped was not the search of a case.
        return f"stopped when {STOP_REASONS[findings.exhausted]}"
    cases = f"{findings.finished} of {counted(findings.instances, 'case')}"
    return f"{cases} finished when {STOP_REASONS[findings.exhausted]}"


def _report(findings: Findings, seconds: float, name: str, engine: str) -> CheckReport:
    """Return the report on a search of the protocol in the file ``name``."""
    scope, results = scope_of(findings), findings.results
    traces = [_trace(result, result.run, name, scope) for result in results if result.run]
    trace = min(traces, key=lambda one: one.violated is None, default=None)
    report = report_of_search(
        findings,
        seconds,
        scope,
        (*findings.notes, *advice_on_speed(engine, seconds)),
        verdicts={result.name: _verdict(result) for result in results},
        fields={"results": list(map(_fields, results)), "coverage": _coverage_fields(findings)},
        counterexample=trace,
    )
    shows_run = trace is not None and trace.violated is not None
    violating = {one.violated: one for one in traces if one.violated is not None}
    table = _table_of_scope(findings)
    report = replace(report, remarks=[*report.remarks, *findings.coverage_as_text])
    return replace(report, scope_table=table, shows_run=shows_run, counterexamples=violating)


def _trace(result: ModelResult, run: ToldRun, file: str, scope: str = "") -> OwnTrace:
    """Return the trace of the run in a result: a counterexample, or a witness if that holds."""
    if result.verdict is Verdict.HOLDS:
        return OwnTrace(run, None, file, this_command(), scope=scope, reached=result.name)
    return OwnTrace(run, result.name, file, this_command(), scope=scope)


def _fields(result: ModelResult) -> dict[str, object]:
    """Return the JSON fields of one property."""
    return {
        "property": result.name,
        "verdict": result.verdict.value,
        "vacuous": result.vacuous,
        "reason": result.reason,
        "steps": None if result.run is None else len(result.run.steps),
        "run": None if result.run is None else run_as_json(result.run),
    }


def _coverage_fields(findings: Findings) -> dict[str, object] | None:
    """Return the JSON fields of what a check has covered."""
    if findings.coverage is None:
        return None
    coverage, unreached = findings.coverage, findings.coverage.unreached
    lines = None if unreached is None else [one._asdict() for one in unreached]
    return {
        **asdict(coverage),
        "depth": coverage.depth,
        "depths": dict(coverage.depths),
        "unreached": lines,
        "unwatched": [lines._asdict() for lines in coverage.unwatched],
    }


def _verdict(result: ModelResult) -> str:
    """Describe the verdict on one property."""
    line = result.verdict_as_text
    if result.run is not None and not result.vacuous:
        line += ", reached" if result.verdict is Verdict.HOLDS else ""
        line += f" in {counted(result.length, 'step')}"
        line += ", and then forever" if result.run.for_ever else ""
    return line


CHECK_OPTIONS = frozenset(
    (
        *("file", "property", "json", "engine", "trace", "first", "save"),
        *("workers", "max_seconds", "max_states", "max_memory"),
    )
)
"""Options of ``poqi check`` that can be used with a custom protocol."""

SIMULATE_OPTIONS = frozenset(
    ("file", "property", "trace", "runs", "seed", "max_seconds", "workers")
)
"""Options of ``poqi simulate`` that can be used with a custom protocol."""


def refuse_others(
    arguments: argparse.Namespace,
    configure: Callable[[argparse.ArgumentParser], None],
    known: Collection[str],
) -> None:
    """Reject options that apply only to the PoQI protocol, not to a custom one.

    ``configure`` declares all options of the command.  ``known`` names the allowed ones.

    Raises:
        CommandError: the user gave an option that is not in ``known``.
    """
    for option in other_options(arguments, configure, known):
        raise CommandError(f"{option} applies only to PoQI's own protocol, not to {arguments.file}")


def check_protocol(arguments: argparse.Namespace) -> CheckReport:
    """Search for violations, for ``poqi check FILE.py``."""
    _spare_overhead()

    def check(engine: str, budget: Budget) -> Findings:
        known = own.observer.properties if isinstance(own, Model) else own.properties
        asked = own.only(_names(arguments, known)) if arguments.property else own
        if arguments.save is None:
            return asked.check(engine, budget)
        if isinstance(asked, Model):
            raise CommandError(
                "--save applies only to protocols made of Process classes, not to a System"
            )
        return asked.check(engine, budget, arguments.save)

    with nullcontext() if arguments.save is None else noting_files():
        own = load_protocol(arguments.file)
        return _search(check, arguments.file, arguments)


def _spare_overhead() -> None:
    """Switch off work that would take a quarter of a search of half a second.

    NumPy would start threads for linear algebra, which no search uses.  A search keeps nearly all
    objects that it creates, so the garbage collector need look only rarely, and not at the exit.
    """
    if "numpy" not in sys.modules:
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    gc.set_threshold(50_000)
    atexit.register(gc.freeze)


def _search(
    check: Callable[[str, Budget], Findings], name: str, arguments: argparse.Namespace
) -> CheckReport:
    """Search for violations within the limits of the options, and show the progress.

    ``check(engine, budget)`` runs the search.  ``name`` is the file of the protocol.

    Raises:
        CommandError: the protocol has a mistake, or an option does not apply to it.
    """
    trace = arguments.trace
    check_writable(trace)
    began = time.monotonic()
    if arguments.engine not in ("auto", *ENGINES):
        raise CommandError(f"the engine {arguments.engine} can check only PoQI's own protocol")
    memory, workers = arguments.max_memory, arguments.workers
    with ctrl_c_of_a_command(), SearchProgress() as progress:
        early = EarlyViolations(name, trace, progress)

        def report(states: int, depth: int, frontier: int) -> None:
            occupied, violated = occupied_kibibytes(), tuple(budget.counterexamples)
            activity = budget.work.activity
            progress.report(Progress(0, 1, states, depth, frontier, occupied, violated, activity))
            early.print_new(budget.counterexamples)
            if time.monotonic() - began > _ADVISED_AFTER:
                early.print_once(advice_on_speed(arguments.engine, _ADVISED_AFTER))

        budget = Budget(
            seconds=arguments.max_seconds,
            states=arguments.max_states,
            kibibytes=1024 * (affordable_mebibytes() if memory is None else memory),
            memory=occupied_kibibytes,
            progress=report,
            threads=cores() if workers is None else workers,
            first=arguments.first,
        )
        try:
            with redirect_stdout(
                sys.stderr
            ):  # Output of the user's handlers must not mix with the answer.
                findings = check(arguments.engine, budget)
        except (ModelError, EngineError) as error:
            raise CommandError(f"{name}: {error}") from None
    return _report(findings, time.monotonic() - began, name, arguments.engine)


def simulate_protocol(arguments: argparse.Namespace, series: Series) -> CheckReport:
    """Draw random runs, for ``poqi simulate FILE.py``."""
    own = load_protocol(arguments.file)
    check_writable(arguments.trace)
    handled = Counter[str]()
    notes: list[str] = []
    known = own.observer.properties if isinstance(own, Model) else own.properties
    try:
        own = own.only(_names(arguments, known)) if arguments.property else own
        with StepProgress(series.runs, "runs") as progress, redirect_stdout(sys.stderr):
            violation, runs = own.simulate(
                series.runs or sys.maxsize,
                series.seed,
                seconds=series.seconds,
                progress=progress,
                workers=series.workers,
                handled=handled,
                notes=notes,
            )
    except ModelError as error:
        raise CommandError(f"{arguments.file}: {error}") from None
    drawn = f"{counted(runs, 'random run')} of seed {series.seed}"
    counts = [*counts_as_text(handled), *(f"note: {note}" for note in notes)]
    if violation is None or violation.run is None:
        scope = f"no violation in {drawn}, which proves nothing"
        return CheckReport(Verdict.UNDETERMINED, scope, remarks=counts)
    trace = _trace(violation, violation.run, arguments.file)
    scope = f"found in {drawn}, and shortened"
    return CheckReport(violation.verdict, scope, remarks=counts, counterexample=trace, hint="")


_KNOWN = CHECK_OPTIONS | {
    *("nodes", "faulty", "profile", "byzantine", "ballots", "members", "stolen"),
}
"""Options of ``poqi check`` that can be used together with ``--members``."""


def check_members(
    arguments: argparse.Namespace, configure: Callable[[argparse.ArgumentParser], None]
) -> CheckReport:
    """Search for violations after a membership change.

    ``configure`` declares the options of ``poqi check``.

    Raises:
        CommandError: an option is invalid, or incompatible with ``--members``.
    """
    for option in other_options(arguments, configure, _KNOWN):
        raise CommandError(f"{option} cannot be used together with --members")
    if select_readings(arguments.profile, arguments.reading) != HARDENED:
        raise CommandError("--members needs --profile hardened; add it")
    check = partial(check_changes, changes_of(arguments), _names(arguments, ()))
    return _search(check, protocol_name(arguments), arguments)


def _names(arguments: argparse.Namespace, known: Collection[str]) -> list[str]:
    """Return the names in ``--property``; a comma separates two, unless it is in a known name."""
    given = ([text] if text in known else text.split(",") for text in arguments.property or ())
    return [name if name in known else name.strip() for names in given for name in names]
