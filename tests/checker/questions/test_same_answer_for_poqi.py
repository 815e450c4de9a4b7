"""The answer on PoQI depends on neither clock, hash seed, workers nor numba."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.question import Question, properties_named
from poqi_core.readings import HARDENED, PAPER
from tests.soaking import in_soak

pytestmark = pytest.mark.slow  # Starts other programs.

CLOCKS = "monotonic", "perf_counter", "process_time", "thread_time"


def faster(clock: Callable[[], float]) -> float:
    return 40 * clock()


def asking(names: str, *size: int, **options) -> Question:
    options = {"samples": 1, "network": "asynchronous"} | options
    return Question(*size, properties=properties_named(names.split()), **options)


MAJORITY = replace(PAPER, quorum="majority")


@pytest.mark.parametrize(
    "question",
    [
        asking("agreement termination", 3, 1, readings=MAJORITY, network="rounds", views=1),
        *in_soak(
            asking("view-consistency termination", 4, 1),
            asking("total-order unanimity", 4, 1, samples=2),
            asking("decided-validity", 4, 1, readings=replace(HARDENED, support=1), ballots=1),
            asking("agreement", 2, 0, readings=HARDENED, samples=2, ballots=1),
        ),
    ],
)
@pytest.mark.parametrize("work", [20_000, *in_soak(1_000_000)])
def test_a_slow_machine_with_more_workers_gets_the_same_answer(
    question: Question, work: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    expected = answer(question, Limits(shortest_work=work))
    for name in CLOCKS:
        monkeypatch.setattr(time, name, partial(faster, getattr(time, name)))
    for workers in 1, 3:
        found = answer(question, Limits(shortest_work=work, workers=workers))
        assert replace(found, seconds=0) == replace(expected, seconds=0)


ANOTHER_MACHINE = f"""
import sys, time
for name in {CLOCKS}:
    setattr(time, name, lambda real=getattr(time, name): real() * 40)
sys.modules["numba"] = None
"""


def checked(options: str, folder: Path, seed: int, setup: str) -> object:
    """Return the report of ``poqi check`` and its counterexample, without the time."""
    program = f"{setup}\nimport runpy; runpy.run_module('poqi', run_name='__main__')"
    words = ["check", *options.split(), "--json", "--trace", "run.json", "--workers", str(seed)]
    ran = subprocess.run(
        [sys.executable, "-c", program, *words],
        cwd=folder,
        env={**os.environ, "PYTHONHASHSEED": str(seed)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 1, ran.stderr
    states = json.loads((folder / "run.json").read_text(encoding="utf-8"))["states"]
    return {**json.loads(ran.stdout), "seconds": None}, states


@pytest.mark.parametrize(
    "options",
    [
        "-n 4 -f 1 --network rounds --predictions A?AB --views 1 --property view-consistency",
        *in_soak(
            "-n 7 -f 1 --network asynchronous --samples 2 --property total-order",
            "-n 7 -f 2 --samples 2 --network rounds --property participation",
            "-n 6 -f 1 --network asynchronous --samples 1",
        ),
    ],
)
def test_other_hash_seeds_and_no_numba_give_the_same_output(options: str, tmp_path: Path) -> None:
    expected = checked(options, tmp_path, 1, "")
    assert checked(options, tmp_path, 2, ANOTHER_MACHINE) == expected
