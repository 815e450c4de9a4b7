"""Time typical ``poqi`` commands.

    python benchmarks/check.py

The first table includes Python's start-up time.  The second compares the ``full`` and ``reduced``
engines, excluding start-up.
"""

import os
import subprocess
import sys
from tempfile import TemporaryDirectory
from time import perf_counter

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


def timed(arguments: str, cache: str) -> str:
    """Run a command in a new process, and return its wall time and its processor time."""
    words = [sys.executable, "-m", "poqi", *arguments.split()]
    started, spent = perf_counter(), sum(os.times()[2:4])
    environment = os.environ | {"XDG_CACHE_HOME": cache}
    subprocess.run(words, env=environment, capture_output=True, check=False)
    return f"{perf_counter() - started:7.1f}{sum(os.times()[2:4]) - spent:7.1f}"


def time_commands() -> None:
    """Time each command with an empty cache, and once more."""
    print(f"{'first':>7}{'cpu':>7}{'again':>7}{'cpu':>7}  command")
    for arguments in COMMANDS:
        with TemporaryDirectory() as cache:
            # Warm the bytecode cache first, as an installed command would have one.
            timed(f"{arguments.split()[0]} --help", cache)
            first, again = timed(arguments, cache), timed(arguments, cache)
        print(f"{first}{again}  poqi {arguments}", flush=True)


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


if __name__ == "__main__":
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    time_commands()
    compare_engines()
