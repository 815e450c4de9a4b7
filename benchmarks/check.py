"""Time typical ``poqi`` commands.

    python benchmarks/check.py

The first table includes Python's start-up time.  The second compares the ``full`` and ``reduced``
engines, excluding start-up.
"""

import os
import subprocess
import sys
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
    "check --profile paper -n 5 -f 1 --property agreement",
    "check -n 4 -f 1",
    "check -n 4 -f 1 --samples 2",
    "check -n 4 -f 1 --samples 2 --labels 3",
    "check -n 7 -f 2 --labels 3",
    "check -n 4 -f 1 --predictions ?AAB",
    "check -n 4 -f 1 --profile literal",
    "check -n 4 -f 1 --network rounds",
    "check -n 7 -f 2 --profile hardened",
    "check -n 4 -f 1 --profile hardened --ballots 1 --predictions ?AAB",
)
"""The commands to measure."""

COMPARED = (("AAA?", 1), ("?AAB", 1))
"""Test cases for the ``full`` and ``reduced`` engines: ``(pattern, number of views)``."""


def time_commands() -> None:
    """Run each command in a new process, and print its wall time and its processor time."""
    print(f"{'wall':>8} {'cpu':>6}  command")
    for arguments in COMMANDS:
        words = [sys.executable, "-m", "poqi", *arguments.split()]
        # Warm the bytecode cache first, as an installed command would have one.
        subprocess.run([*words[:4], "--help"], capture_output=True, check=False)
        started, spent = perf_counter(), sum(os.times()[2:4])
        subprocess.run(words, capture_output=True, check=False)
        wall, cpu = perf_counter() - started, sum(os.times()[2:4]) - spent
        print(f"{wall:8.2f} {cpu:6.2f}  poqi {arguments}", flush=True)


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
