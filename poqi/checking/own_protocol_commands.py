"""Check, simulate, replay and shrink a user's own protocol: commands and their options."""

import argparse
import secrets
import sys
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, redirect_stdout
from dataclasses import replace

from poqi.checking.opening_traces import this_command
from poqi.checking.own_protocol_files import load_protocol, protocol_of
from poqi.checking.own_protocol_results import (
    EarlyViolations,
    as_json,
    as_text,
    counts_as_text,
    scope_of,
    trace_file_of,
)
from poqi.command_line.errors import CommandError, Exit
from poqi.command_line.progress import SearchProgress, StepProgress
from poqi.command_line.terminal import fitted
from poqi.command_line.written_files import (
    STANDARD_STREAM,
    check_writable,
    print_answer,
    warn_about_old_counterexample,
    write_result,
)
from poqi_checker.budget import Budget
from poqi_checker.ctrl_c import ctrl_c_ends_searches
from poqi_checker.engine.cores_and_memory import affordable_mebibytes, cores, occupied_kibibytes
from poqi_checker.model import ENGINES, EngineError, Findings, Model, ModelError
from poqi_checker.search_progress import Progress
from poqi_core.runs.possible_events import DepartureError
from poqi_traces import OwnTrace, write_own
from poqi_traces.text.lists_in_words import counted

CHECK_OPTIONS = frozenset(
    (
        *("file", "property", "json", "engine", "trace", "first", "save"),
        *("workers", "max_seconds", "max_states", "max_memory"),
    )
)
"""Options of ``poqi check`` that can be used with a user's own protocol."""

SIMULATE_OPTIONS = frozenset(
    ("file", "property", "trace", "runs", "seed", "max_seconds", "workers")
)
"""Options of ``poqi simulate`` that can be used with a user's own protocol."""


def refuse_others(
    arguments: argparse.Namespace,
    configure: Callable[[argparse.ArgumentParser], None],
    known: Collection[str],
) -> None:
    """Reject options that apply only to the PoQI protocol, not to a user's own.

    ``configure`` declares all options of the command.  ``known`` names the allowed ones.

    Raises:
        CommandError: the user gave an option that is not in ``known``.
    """
    for option in other_options(arguments, configure, known):
        raise CommandError(f"{option} applies only to PoQI's own protocol, not to {arguments.file}")


def other_options(
    arguments: argparse.Namespace,
    configure: Callable[[argparse.ArgumentParser], None],
    known: Collection[str],
) -> Iterator[str]:
    """Yield the options that differ from their defaults, except those in ``known``."""
    alone = argparse.ArgumentParser()
    configure(alone)
    for option, usual in vars(alone.parse_args([])).items():
        if option not in known and getattr(arguments, option) != usual:
            yield f"--{option.replace('_', '-')}"


def check_protocol(arguments: argparse.Namespace) -> int:
    """Run ``poqi check FILE.py``: search for violations, print them, and return the exit status."""
    own = load_protocol(arguments.file)

    def check(engine: str, budget: Budget) -> Findings:
        asked = own.only(arguments.property) if arguments.property else own
        if arguments.save is None:
            return asked.check(engine, budget)
        if isinstance(asked, Model):
            raise CommandError(
                "--save applies only to protocols made of Process classes, not to a System"
            )
        return asked.check(engine, budget, arguments.save)

    return print_findings(check, arguments.file, arguments)


def print_findings(
    check: Callable[[str, Budget], Findings], name: str, arguments: argparse.Namespace
) -> int:
    """Search for violations, print them, and return the exit status.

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
    with ctrl_c_ends_searches(), SearchProgress() as progress:
        early = EarlyViolations(name, trace, progress)

        def report(states: int, depth: int, frontier: int) -> None:
            occupied, violated = occupied_kibibytes(), tuple(budget.violated)
            progress.report(Progress(0, 1, states, depth, frontier, occupied, violated))
            early.print_new(budget.violated)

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
                found = check(arguments.engine, budget)
        except (ModelError, EngineError) as error:
            raise CommandError(f"{name}: {error}") from None
    seconds = time.monotonic() - began
    print_answer(as_json(found, seconds) if arguments.json else as_text(found, seconds), trace)
    broken = next((result for result in found.results if result.run is not None), None)
    if trace is None or broken is None or broken.run is None:
        warn_about_old_counterexample(trace)
    else:
        write_result(trace, trace_file_of(broken.name, broken.run, name, scope_of(found)))
        if not arguments.json and trace != STANDARD_STREAM:
            print(f"the counterexample to {broken.name} is in {trace}; poqi show {trace}")
    return Exit.of_verdict(found.verdict.value)


def simulate_protocol(arguments: argparse.Namespace, runs: int) -> int:
    """Run ``poqi simulate FILE.py``: draw random runs, and return the exit status."""
    own, trace = load_protocol(arguments.file), arguments.trace
    check_writable(trace)
    seed = secrets.randbelow(2**32) if arguments.seed is None else arguments.seed
    handled = Counter[str]()
    try:
        own = own.only(arguments.property) if arguments.property else own
        with StepProgress(None if runs == sys.maxsize else runs, "runs") as progress:
            found, drawn = own.simulate(
                runs,
                seed,
                seconds=arguments.max_seconds,
                progress=progress,
                workers=arguments.workers or cores(),
                handled=handled,
            )
    except ModelError as error:
        raise CommandError(f"{arguments.file}: {error}") from None
    scope = f"{counted(drawn, 'random run')} of seed {seed}"
    if found is None or found.run is None:
        words = "\n".join(counts_as_text(handled))
        print_answer(fitted(f"{words}\n\nno violation in {scope}, which proves nothing"), trace)
        warn_about_old_counterexample(trace)
        return Exit.UNDETERMINED
    recorded = OwnTrace(found.run, found.name, arguments.file, this_command())
    words = "\n".join(["", *counts_as_text(handled), "", f"found in {scope}, and shortened"])
    print_answer(fitted(f"{recorded}\n{words}"), trace)
    if trace is not None:
        write_result(trace, write_own(recorded))
    return Exit.VIOLATED


def shrink_own(name: str, trace: OwnTrace) -> OwnTrace:
    """Shrink a counterexample to the steps that its violation needs.

    ``name`` is the trace file of the run.

    Raises:
        CommandError: the trace shows no violation, the protocol's file is missing, or the protocol
            no longer reproduces the run.
    """
    if trace.violated is None:
        raise CommandError(f"{name} cannot be shrunk: it shows no violation")
    with explained_departures(name, trace):
        return replace(trace, run=protocol_of(name, trace).shrink(trace.run, trace.violated))


def replay_own(name: str, trace: OwnTrace) -> DepartureError | None:
    """Replay a recorded run with the current code of its protocol.

    ``name`` is the trace file of the run.

    Returns:
        None if the replay matches; otherwise an error that describes the first difference.

    Raises:
        CommandError: the protocol's file is missing or has a mistake.
    """
    own = protocol_of(name, trace)
    try:
        own.replay(trace.run, trace.violated or "")
    except ModelError as error:
        raise CommandError(f"{trace.protocol}: {error}") from None
    except DepartureError as error:
        return error
    return None


@contextmanager
def explained_departures(name: str, trace: OwnTrace) -> Iterator[None]:
    """Turn replay errors into :class:`CommandError`.

    Use this context manager around the replay of a run.  ``name`` is the trace file of the run.

    Raises:
        CommandError: the protocol no longer reproduces the run, or has a mistake.
    """
    try:
        yield
    except ModelError as error:
        raise CommandError(f"{trace.protocol}: {error}") from None
    except DepartureError as error:
        where = f"at step {error.step}" if error.step else "from the beginning"
        raise CommandError(
            f"{name} differs from {trace.protocol} {where}: {error.reason}; one of them has "
            f"changed; to record it again: {trace.command}",
            Exit.VIOLATED,
        ) from None
