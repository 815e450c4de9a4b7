"""Time typical ``poqi`` commands, alone or beside another release.

    python benchmarks/check.py
    python benchmarks/check.py --beside OLD/.venv/bin/python
    python benchmarks/check.py --sizes
    python benchmarks/check.py --validate --repeats 3
    python benchmarks/check.py --lost-message
    python benchmarks/check.py --plain-search
    python benchmarks/check.py --whole-question
    python benchmarks/check.py --without-liars
    python benchmarks/check.py --ordered
    python benchmarks/check.py --late-crash
    python benchmarks/check.py --nearby --beside OLD/.venv/bin/python

The first table includes Python's start-up time.  The second compares the ``plain`` and ``reduced``
engines, excluding start-up.  With ``--beside``, one table has the CPU time of each command in both
installations, and whether it loads numba.  ``--only WORDS`` selects the commands with these words.

The *reference check* is ``poqi check -n 4 -f 1 --samples 2 --network rounds``.  ``--nearby`` asks
questions that are an option or two away from it, and counts those that end with all verdicts within
3.5 times its CPU time; with ``--beside``, its time there.

``--sizes`` divides the CPU time of the table of sizes by that of the reference check.
``--validate`` does so for TLC's validation of that check's counterexample, and fails above 2.
``--lost-message`` does so for the table of ``synchronous`` with one lost message.
``--plain-search`` does so for the plain search in rounds, and fails if a question takes too long.
``--whole-question`` does the same for all 128 cases of two samples, in about half an hour;
``--without-liars`` for the default methods in rounds; and ``--ordered`` for ``--network ordered``.
``--late-crash`` does so for ``poqi simulate`` until it finds that a late crash breaks agreement.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory, TemporaryFile
from time import perf_counter
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.question import Question
from poqi_core.properties import PROPERTIES

COMMANDS = (
    "check -n 4 -f 1",
    "check -n 4 -f 1 --samples 2 --network rounds --trace out.itf.json",
    "check -n 4 -f 1 --profile literal",
    "check -n 4 -f 1 --samples 1 --network asynchronous",
    "check -n 4 -f 1 --samples 1 --network lossy --losses 1 --max-seconds 60",
    "check -n 5 -f 1 --network rounds --predictions ?AABB --views 1 --property agreement",
    "check -n 7 -f 2 --samples 1 --network asynchronous --labels 3",
    "check -n 4 -f 1 --profile hardened",
    "compare --paper",
    "compare --paper -n 7 -f 2",
    "compare --paper -n 10 -f 3",
    "certify -f 1 --profile paper",
    "certify -f 2",
    "evaluate",
)
"""The commands to measure."""

REFERENCE = "check -n 4 -f 1 --samples 2 --network rounds"

SIZES = "check -n 3-7 -f 1-3"

LOSSY = "--network lossy --losses 1"
ASYNCHRONOUS = "--network asynchronous"
CRASH, SILENCE, NONE = (f"--fault {fault}" for fault in ("crash", "silence", "none"))

LOST_MESSAGE = f"check -n 4-7 -f 1-3 --profile synchronous {LOSSY} --property agreement"

CHANGES = {
    "paper": (
        *("", CRASH, SILENCE, NONE, "-n 3", "-n 5", "-n 7 -f 2", f"-n 7 -f 2 {SILENCE}"),
        *(
            f"{network} {fault}"
            for network in (ASYNCHRONOUS, LOSSY)
            for fault in ("", SILENCE, NONE)
        ),
        *("--samples 3", "--labels 3", "--views 2"),
        "--reading name_sample=yes",
        "--reading timeout=vote",
        "--reading name_sample=yes --reading timeout=vote",
        "-n 5 --reading quorum=intersecting",
    ),
    "literal": ("", NONE, ASYNCHRONOUS),
    "experiments": ("", CRASH, NONE, ASYNCHRONOUS),
    "synchronous": ("", CRASH, SILENCE, LOSSY, "-n 7 -f 2", "--property termination"),
    "hardened": (
        *("", CRASH, SILENCE, NONE, ASYNCHRONOUS, LOSSY),
        *("--network partially-synchronous", "--property termination"),
    ),
}
"""Profile -> the options that are added to the reference check; a later one replaces an earlier."""

NEARBY = (
    *(f"{REFERENCE} --profile {name} {change}" for name in CHANGES for change in CHANGES[name]),
    f"check -n 4 -f 1 --samples 1 {LOSSY}",
    f"check -n 4 -f 1 --samples 1 --profile synchronous {LOSSY}",
    "check -n 4 -f 1 --profile literal",
    "check -n 5 -f 1 --reading quorum=intersecting",
    "check -n 3 -f 1 --profile hardened",
)

MOST_TIMES = 3.5
"""A nearby question counts as quick within so many times the CPU time of the reference check."""


class TimedQuestion(NamedTuple):
    """A question, its verdict, and the most CPU time in multiples of the reference check."""

    options: str
    verdict: str
    bound: int
    mebibytes: int = 1900


NAMED_SAMPLES = "--reading name_sample=yes --property total-order"

PLAIN_SEARCH = (
    TimedQuestion("-n 4 --samples 1 --views 1 --property agreement", "holds", 2),
    TimedQuestion("-n 4 --predictions AAB?,BBB? --property agreement", "violated", 2),
    TimedQuestion("-n 3 --samples 2 --property total-order", "holds", 6),
    TimedQuestion("-n 4 --predictions AAB? --property agreement", "holds", 6),
    TimedQuestion(f"-n 4 --predictions AAB?,BBB? {NAMED_SAMPLES}", "holds", 4),
)
"""Questions for ``--engine plain`` in rounds."""

WHOLE_QUESTION = TimedQuestion(f"-n 4 --samples 2 {NAMED_SAMPLES}", "holds", 450, mebibytes=2860)
"""All 128 cases of four nodes, one liar and two samples, within 3 GB."""

WITHOUT_LIARS = (
    TimedQuestion(
        f"-n 7 -f 2 {NONE} --predictions AAAAABB,BBBBBBB --property agreement,total-order",
        "holds",
        1,
    ),
    TimedQuestion(f"-n 6 {NONE} --predictions AAABBB,BBBBBB", "holds", 2),
    TimedQuestion(f"-n 6 {CRASH} --samples 2 --property agreement --first", "violated", 3),
)
"""Questions for the default methods in rounds."""

FOUR = "validity,agreement,integrity,total-order"

ORDERED = (
    TimedQuestion("-n 4 --reading name_sample=yes --property agreement", "violated", 3),
    TimedQuestion(f"-n 4 --reading own_vote=returned --property {FOUR}", "holds", 10),
)
"""Questions for ``--network ordered``, with two samples."""

LATE_CRASH = "simulate -n 4 -f 1 --fault crash --samples 8 --property agreement --workers 1 --json"
LATE_CRASH_BOUND = 15
"""The most CPU time until the violation, in multiples of the reference check (median of five)."""

COMPARED = (("AAA?", 1),)
"""Test cases for the ``plain`` and ``reduced`` engines: ``(pattern, number of views)``."""

NUMBA_SPY = "import pathlib\npathlib.Path(__file__).with_name('loaded').touch()\nraise ImportError"
"""A stand-in for numba, which leaves a file if any process of a command imports it."""


class Timing(NamedTuple):
    """The wall seconds of a command, the CPU seconds of all its processes, and its output.

    Attributes:
        mebibytes: the peak memory of its largest process.
    """

    wall: float
    cpu: float
    printed: bytes
    mebibytes: int


def time_command(python: str, arguments: str, folder: str) -> Timing:
    """Run a command in ``folder``, which has its cache and comes first on its import path."""
    environment = os.environ | {"XDG_CACHE_HOME": str(Path(folder, "cache"))}
    started = perf_counter()
    words = [python, "-m", "poqi", *arguments.split()]
    with TemporaryFile() as out, TemporaryFile() as errors:
        process = subprocess.Popen(words, env=environment, cwd=folder, stdout=out, stderr=errors)
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        out.seek(0)
        printed = out.read()
        if process.returncode not in (0, 1, 3) or not printed:
            errors.seek(0)
            sys.exit(f"poqi {arguments} has failed:\n{errors.read().decode()}")
    cpu = used.ru_utime + used.ru_stime
    return Timing(perf_counter() - started, cpu, printed, used.ru_maxrss // 1024)


def compile_bytecode(python: str, arguments: str, folder: str) -> None:
    """Warm the bytecode cache, as an installed command would have one."""
    time_command(python, f"{arguments.split()[0]} --help", folder)


def copy_core(python: str, folder: str) -> Path:
    """Copy the ``poqi_core`` of ``python`` to ``folder``, whose commands then run that copy."""
    core, where = Path(folder, "poqi_core"), "import poqi_core; print(poqi_core.__path__[0])"
    shipped = subprocess.check_output([python, "-c", where], cwd=folder, text=True).strip()
    shutil.copytree(shipped, core, ignore=shutil.ignore_patterns("__pycache__"))
    return core


def time_commands(commands: Sequence[str]) -> None:
    """Time each command with an empty cache, and once more."""
    print(f"{'first':>7}{'cpu':>7}{'again':>7}{'cpu':>7}  command")
    for arguments in commands:
        with TemporaryDirectory() as folder:
            compile_bytecode(sys.executable, arguments, folder)
            first = time_command(sys.executable, arguments, folder)
            again = time_command(sys.executable, arguments, folder)
        cells = "".join(
            f"{seconds:7.1f}" for seconds in (first.wall, first.cpu, again.wall, again.cpu)
        )
        print(f"{cells}  poqi {arguments}", flush=True)


def measure_first_time(python: str, arguments: str) -> tuple[float, bool]:
    """Return the CPU seconds of a command with an empty cache, and whether it imports numba."""
    with TemporaryDirectory() as folder:
        Path(folder, "numba.py").write_text(NUMBA_SPY)
        compile_bytecode(python, arguments, folder)
        return time_command(python, arguments, folder).cpu, Path(folder, "loaded").exists()


def compare_with_release(old_python: str, commands: Sequence[str], repeats: int) -> None:
    """Print the median CPU seconds of both installations, and their ratio."""
    print(f"{'other':>7}{'this':>7}{'ratio':>7}{'numba':>7}  command")
    for arguments in commands:
        old_seconds = []
        new_seconds = []
        loads_numba = False
        for _ in range(repeats):  # In turns, so that both meet the same load.
            old_seconds.append(measure_first_time(old_python, arguments)[0])
            seconds, has_loaded = measure_first_time(sys.executable, arguments)
            new_seconds.append(seconds)
            loads_numba |= has_loaded
        old, new = median(old_seconds), median(new_seconds)
        print(
            f"{old:7.1f}{new:7.1f}{new / old:7.2f}{'yes' if loads_numba else 'no':>7}"
            f"  poqi {arguments}",
            flush=True,
        )


def count_quick_questions(unit_python: str, questions: Sequence[str]) -> None:
    """Ask each question once, in one process; the cache begins with the proof of hardened."""
    print(f"{'ref., s':>8}{'ratio':>7}{'open':>6}  command")
    quick = 0
    with TemporaryDirectory() as folder, TemporaryDirectory() as other:
        time_command(sys.executable, "check -n 4 -f 1 --samples 2 --profile hardened", folder)
        time_unit = partial(time_command, unit_python, f"{REFERENCE} --workers 1", other)
        time_unit()  # This fills its cache.
        before = time_unit().cpu
        for arguments in questions:
            # That limit is in wall time, so it leaves room for a busy machine.
            limits = f"--workers 1 --max-seconds {2 * MOST_TIMES * before}"
            timing = time_command(sys.executable, f"{arguments} {limits} --json", folder)
            # A machine's speed can drift, so the reference is timed before and after each question.
            after = time_unit().cpu
            unit, before = (before + after) / 2, after
            report = json.loads(timing.printed)
            undetermined = sum(result["verdict"] == "undetermined" for result in report["results"])
            quick += not undetermined and timing.cpu <= MOST_TIMES * unit
            cells = f"{unit:8.1f}{timing.cpu / unit:7.1f}{undetermined:6}"
            print(f"{cells}  poqi {arguments}", flush=True)
    print(f"{quick} of {len(questions)} have all verdicts within a ratio of {MOST_TIMES}")


def in_references(seconds: float, reference: float) -> str:
    """Return ``seconds`` in words, as a multiple of the time of the reference check."""
    return f"{seconds / reference:.1f} times the reference check ({reference:.1f} s)"


def time_table_of_sizes(command: str) -> None:
    """Print the CPU time of a table of sizes and of the reference check, with empty caches."""
    before, table, after = (
        measure_first_time(sys.executable, arguments)[0]
        for arguments in (REFERENCE, command, REFERENCE)
    )
    unit = (before + after) / 2
    print(f"poqi {command}: {table:.1f} s, {in_references(table, unit)}")


def time_questions(shared: str, questions: Sequence[TimedQuestion], words: str) -> None:
    """Print the CPU time of each question beside its bound, with an empty cache and one worker."""
    print(f"{'ref., s':>8}{'ratio':>7}{'bound':>7}{'states':>9}{'MiB':>7}  {'verdict':<14}options")
    before, _ = measure_first_time(sys.executable, REFERENCE)
    missed = []
    for options, verdict, bound, mebibytes in questions:
        if words not in options:
            continue
        arguments = f"check -f 1 {shared} --workers 1 --max-memory {mebibytes} --json {options}"
        with TemporaryDirectory() as folder:
            timing = time_command(sys.executable, arguments, folder)
        after, _ = measure_first_time(sys.executable, REFERENCE)
        unit, before = (before + after) / 2, after
        report = json.loads(timing.printed)
        cells = f"{unit:8.1f}{timing.cpu / unit:7.1f}{bound:7}{report['states']:9,}"
        print(f"{cells}{timing.mebibytes:7,}  {report['verdict']:<14}{options}", flush=True)
        if report["verdict"] != verdict or timing.cpu > bound * unit:
            missed.append(options)
    if missed:
        sys.exit("\n".join(["over its bound, or without its verdict:", *missed]))


def time_first_violation(seed: int, most_seconds: float) -> tuple[float, int | None]:
    """Return the CPU seconds until a run violates agreement, and its number; None if none does.

    ``simulate`` goes on after a violation, so it is called for 100 runs at a time.  The seconds
    include each start of Python, and the rest of the last hundred.
    """
    seconds, first, number = 0.0, 0, None
    with TemporaryDirectory() as folder:
        while number is None and seconds < most_seconds:
            command = f"{LATE_CRASH} --seed {seed} --first-run {first} --runs 100"
            timing = time_command(sys.executable, command, folder)
            seconds, first = seconds + timing.cpu, first + 100
            number = json.loads(timing.printed)["results"][0]["run"]
    return seconds, number


def time_late_crash() -> None:
    """Print how soon random runs find the flaw of a late crash, beside the reference check."""
    print(f"{'ref., s':>8}{'ratio':>7}{'seed':>6}  first violation")
    ratios = []
    before, _ = measure_first_time(sys.executable, REFERENCE)
    for seed in range(1, 6):
        seconds, number = time_first_violation(seed, 2 * LATE_CRASH_BOUND * before)
        after, _ = measure_first_time(sys.executable, REFERENCE)
        unit, before = (before + after) / 2, after
        ratios.append(float("inf") if number is None else seconds / unit)
        found = "none" if number is None else f"run {number}"
        print(f"{unit:8.1f}{seconds / unit:7.1f}{seed:6}  {found}", flush=True)
    print(f"median: {median(ratios):.1f} times the reference check")
    if median(ratios) > LATE_CRASH_BOUND:
        sys.exit(f"the median may be at most {LATE_CRASH_BOUND}")


def time_validation(repeats: int) -> None:
    """Print the median CPU time of validating a trace, beside the reference check that finds it."""
    checks, validations = [], []
    for _ in range(repeats):
        with TemporaryDirectory() as folder:
            compile_bytecode(sys.executable, REFERENCE, folder)
            checks.append(time_command(sys.executable, f"{REFERENCE} --trace out.json", folder).cpu)
            timing = time_command(sys.executable, "trace validate out.json --json", folder)
        if json.loads(timing.printed)["verdict"] != "confirmed":
            sys.exit(f"TLC does not confirm the counterexample: {timing.printed.decode()}")
        validations.append(timing.cpu)
    unit, spent = median(checks), median(validations)
    print(f"trace validate: {spent:.1f} s, {in_references(spent, unit)}")
    if spent > 2 * unit:
        sys.exit("the validation may take at most twice as long as the check")


def compare_engines() -> None:
    """Print how fast the engines ``plain`` and ``reduced`` explore the same questions."""
    print(
        f"\n{'instance':<14}{'engine':<9}{'states':>10}{'transitions':>13}{'seconds':>9}{'k/s':>7}"
    )
    for pattern, views in COMPARED:
        question = Question(
            4, 1, predictions=parse_patterns(pattern), views=views, network="asynchronous"
        )
        (instance,) = question.instances()
        for name, network in (("plain", Interleavings), ("reduced", MacroSteps)):
            observer = RecordObserver(instance, PROPERTIES)
            started = perf_counter()
            tables = Tables(PoqiSystem(instance))
            explored = Search(network(tables, observer)).explore(Budget(), {})
            seconds = perf_counter() - started
            print(
                f"{pattern}, {views} view{'s' if views > 1 else ' '} {name:<9}"
                f"{explored.states:>10,}{explored.transitions:>13,}{seconds:>9.2f}"
                f"{explored.states / seconds / 1000:>7.1f}",
                flush=True,
            )


def main() -> None:
    """Print the tables that the options ask for."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--beside", metavar="PYTHON", help="the Python of another installation")
    parser.add_argument("--repeats", type=int, default=1, help="runs with --beside or --validate")
    parser.add_argument("--only", metavar="WORDS", default="", help="time only these commands")
    parser.add_argument("--nearby", action="store_true", help="vary the reference check")
    parser.add_argument("--sizes", action="store_true", help="time the table of sizes")
    parser.add_argument("--lost-message", action="store_true", help="time a table with one loss")
    parser.add_argument("--validate", action="store_true", help="time TLC on a counterexample")
    parser.add_argument("--plain-search", action="store_true", help="time --engine plain in rounds")
    parser.add_argument("--whole-question", action="store_true", help="the same, for 128 cases")
    parser.add_argument("--without-liars", action="store_true", help="time the default in rounds")
    parser.add_argument("--ordered", action="store_true", help="time the network ordered")
    parser.add_argument("--late-crash", action="store_true", help="time simulate on a late flaw")
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if options.plain_search or options.whole_question:
        timed = PLAIN_SEARCH if options.plain_search else [WHOLE_QUESTION]
        time_questions("--network rounds --engine plain", timed, options.only)
        return
    if options.without_liars:
        time_questions("--network rounds", WITHOUT_LIARS, options.only)
        return
    if options.ordered:
        time_questions("--network ordered --samples 2", ORDERED, options.only)
        return
    if options.late_crash:
        time_late_crash()
        return
    if options.validate:
        time_validation(options.repeats)
        return
    if options.sizes or options.lost_message:
        time_table_of_sizes(SIZES if options.sizes else LOST_MESSAGE)
        return
    if options.nearby:
        questions = [arguments for arguments in NEARBY if options.only in arguments]
        count_quick_questions(str(Path(options.beside or sys.executable).absolute()), questions)
        return
    commands = [arguments for arguments in COMMANDS if options.only in arguments]
    if options.beside is not None:
        compare_with_release(str(Path(options.beside).absolute()), commands, options.repeats)
        return
    time_commands(commands)
    if not options.only:
        compare_engines()


if __name__ == "__main__":
    main()
