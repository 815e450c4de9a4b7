"""Time typical ``poqi`` commands, alone or beside release 0.11.0.

    python benchmarks/check.py
    python benchmarks/check.py --beside OLD/.venv/bin/python

The first table includes Python's start-up time.  The second compares the ``full`` and ``reduced``
engines, excluding start-up.  With ``--beside``, one table has the CPU time of five commands as a
share of that release's, and the exit status is 1 if one misses its target or loads numba.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.engine.interleavings import Interleavings
from poqi_checker.engine.macro_steps import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.monolithic.observers import RecordObserver
from poqi_checker.poqi_protocol.monolithic.system import PoqiSystem
from poqi_checker.question import Question
from poqi_core.properties import PROPERTIES

COMMANDS = (
    "--help",
    "check -n 4 -f 1",
    "check -n 5 -f 1 --network rounds --predictions ?AABB --views 1 --property agreement",
    "check -n 7 -f 2 --labels 3",
    "check -n 4 -f 1 --profile hardened",
    "compare --paper",
    "compare --paper -n 7 -f 2",
    "compare --paper -n 10 -f 3",
    "certify -f 1 --profile paper",
)
"""The commands to measure."""

COMPARED = (("AAA?", 1),)
"""Test cases for the ``full`` and ``reduced`` engines: ``(pattern, number of views)``."""


class Target(NamedTuple):
    """The largest share of 0.11.0's CPU time for a command, with an empty cache or a warm one."""

    arguments: str
    share: float
    is_second_time: bool = False


TARGETS = (
    Target("check -n 4 -f 1", 0.4),
    Target("compare --paper", 0.5),
    Target("check -n 4 -f 1 --profile hardened", 0.7),
    Target("certify -f 2", 0.6),
    Target("compare --paper -n 10 -f 3", 0.3, is_second_time=True),
)

NUMBA_SPY = "import pathlib\npathlib.Path(__file__).with_name('loaded').touch()\nraise ImportError"
"""A stand-in for numba, which leaves a file if any process of a command imports it."""


class Timing(NamedTuple):
    """The wall seconds of a command, and the CPU seconds of all its processes."""

    wall: float
    cpu: float


def time_command(python: str, arguments: str, folder: str) -> Timing:
    """Run a command in ``folder``, which has its cache and comes first on its import path."""
    environment = os.environ | {"XDG_CACHE_HOME": str(Path(folder, "cache"))}
    started = perf_counter()
    spent = sum(os.times()[2:4])
    words = [python, "-m", "poqi", *arguments.split()]
    ran = subprocess.run(words, env=environment, cwd=folder, capture_output=True, check=False)
    if ran.returncode not in (0, 1, 3) or not ran.stdout:
        sys.exit(f"poqi {arguments} has failed:\n{ran.stderr.decode()}")
    return Timing(perf_counter() - started, sum(os.times()[2:4]) - spent)


def compile_bytecode(python: str, arguments: str, folder: str) -> None:
    """Warm the bytecode cache, as an installed command would have one."""
    time_command(python, f"{arguments.split()[0]} --help", folder)


def time_commands() -> None:
    """Time each command with an empty cache, and once more."""
    print(f"{'first':>7}{'cpu':>7}{'again':>7}{'cpu':>7}  command")
    for arguments in COMMANDS:
        with TemporaryDirectory() as folder:
            compile_bytecode(sys.executable, arguments, folder)
            first = time_command(sys.executable, arguments, folder)
            again = time_command(sys.executable, arguments, folder)
        cells = "".join(f"{seconds:7.1f}" for seconds in (*first, *again))
        print(f"{cells}  poqi {arguments}", flush=True)


def measure_target(python: str, target: Target) -> tuple[float, bool]:
    """Return the CPU seconds of the command of ``target``, and whether it imports numba."""
    with TemporaryDirectory() as folder:
        Path(folder, "numba.py").write_text(NUMBA_SPY)
        compile_bytecode(python, target.arguments, folder)
        if target.is_second_time:
            time_command(python, target.arguments, folder)
        return time_command(python, target.arguments, folder).cpu, Path(folder, "loaded").exists()


def compare_with_release(old_python: str, repeats: int) -> bool:
    """Print the median CPU seconds of both installations; return whether all targets are met."""
    print(f"{'0.11.0':>7}{'now':>7}{'share':>7}{'target':>7}{'numba':>7}  command")
    are_met = True
    for target in TARGETS:
        old_seconds = []
        new_seconds = []
        loads_numba = False
        for _ in range(repeats):  # In turns, so that both meet the same load.
            old_seconds.append(measure_target(old_python, target)[0])
            seconds, has_loaded = measure_target(sys.executable, target)
            new_seconds.append(seconds)
            loads_numba |= has_loaded
        share = median(new_seconds) / median(old_seconds)
        are_met &= share <= target.share and not loads_numba
        print(
            f"{median(old_seconds):7.1f}{median(new_seconds):7.1f}{share:7.2f}{target.share:7.1f}"
            f"{'yes' if loads_numba else 'no':>7}  poqi {target.arguments}"
            f"{', the second time' if target.is_second_time else ''}",
            flush=True,
        )
    return are_met


def compare_engines() -> None:
    """Print how fast the engines ``full`` and ``reduced`` explore the same questions."""
    print(
        f"\n{'instance':<14}{'engine':<9}{'states':>10}{'transitions':>13}{'seconds':>9}{'k/s':>7}"
    )
    for pattern, views in COMPARED:
        question = Question(4, 1, predictions=parse_patterns(pattern), views=views)
        (instance,) = question.instances()
        for name, network in (("full", Interleavings), ("reduced", MacroSteps)):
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
    parser.add_argument("--beside", metavar="PYTHON", help="the Python that has 0.11.0 installed")
    parser.add_argument("--repeats", type=int, default=1, help="runs of each command with --beside")
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if options.beside is None:
        time_commands()
        compare_engines()
    elif not compare_with_release(str(Path(options.beside).absolute()), options.repeats):
        sys.exit(1)


if __name__ == "__main__":
    main()
