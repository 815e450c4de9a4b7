"""The answer on a custom protocol depends on neither clock, hash seed, threads nor numba."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code
from poqi_checker.shares import Shares
from poqi_custom.search import engines
from tests.extensions.custom.helpers.plain_protocol import TooManyStatesError
from tests.extensions.custom.helpers.plain_verdicts import plain_searches
from tests.extensions.custom.helpers.random_protocols import draw
from tests.extensions.custom.test_random_protocols import protocol_of
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.slow  # Runs a search.

CLOCKS = "monotonic", "perf_counter", "process_time", "thread_time"


def faster(clock: Callable[[], float]) -> float:
    return 40 * clock()


def answer(seed: int, threads: int) -> object:
    shares = Shares(first_turn=2_000, short_search=0, random_first_with_liars=0)
    found = protocol_of(draw(seed)).check("auto", Budget(threads=threads, shares=shares))
    runs = [(one.name, one.verdict, str(one.run)) for one in found.results]
    return runs, found.scope, found.exhausted, found.finished


def differs(seed: int) -> bool:
    """Compare a check that has compiled code with one that has none, and a fast clock."""
    try:
        plain_searches(draw(seed))
    except TooManyStatesError:
        return False
    with pytest.MonkeyPatch.context() as patch:
        # Even a small search counts as large, and has several turns.
        patch.setattr(level_work, "_FEWEST_STATES", 3)
        patch.setattr(level_work, "_CALLS_A_STATE", 10**9)
        patch.setattr(level_work, "_STATES_IN_PYTHON", 0)
        patch.setattr(level_work, "_STATES_BEFORE_LIVENESS", 0)
        patch.setattr(machine_code, "are_ready", lambda **kind: True)
        compiled = answer(seed, threads=2)
        patch.setattr(engines, "find_spec", lambda name: None)
        for name in CLOCKS:
            patch.setattr(time, name, partial(faster, getattr(time, name)))
        return answer(seed, threads=1) != compiled


def test_random_protocols_get_the_same_answer_without_numba_on_a_slow_machine() -> None:
    pytest.importorskip("numba")
    assert list(filter(differs, seed_range(ci=1, soak=30))) == []


VOTERS = """
from poqi import Process, Protocol, timer

class Voter(Process):
    def start(self):
        self.votes, self.decided, self.has_voted = set(), None, False

    @timer
    def votes_for(self):
        if not self.has_voted:
            self.has_voted = True
            self.send(self.everybody, self.choose("red", "green"))

    def receive(self, sender, colour):
        if not self.decided:
            self.votes.add((sender, colour))
            if sum(voted == colour for _, voted in self.votes) == 2:
                self.decided = colour

def differ(voters):
    return len({one.decided for one in voters} - {None}) > 1

protocol = Protocol(%s)
"""
QUESTIONS = (
    '[Voter] * 4, never={"two": differ}',
    '[Voter] * 4, liars=1, never={"two": differ}',
    '[Voter] * 3, liars=1, never={"three": lambda all: len(all[0].votes) > 4}',
    '[Voter] * 4, network="once", loses=True, never={"two": differ}',
    '[Voter] * 3, in_the_end={"red": lambda all: all[0].decided == "red"}',
)
OTHER_MACHINE = f"""
import sys, time
sys.modules["numba"] = None
for name in {CLOCKS}:
    setattr(time, name, lambda real=getattr(time, name): real() * 40)
"""


def printed(file: Path, machine: str, hash_seed: int, *options: str) -> dict[str, object]:
    program = f"{machine}\nimport sys\nfrom poqi.main import main\nsys.exit(main(sys.argv[1:]))"
    command = [sys.executable, "-c", program, "check", str(file), "--json", *options]
    environment = {**os.environ, "PYTHONHASHSEED": str(hash_seed)}
    ran = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode in (0, 1), ran.stderr
    fields = json.loads(ran.stdout)
    return {name: fields[name] for name in ("results", "scope")}


@pytest.mark.parametrize("question", scaled(ci=QUESTIONS[1:2], soak=QUESTIONS))
def test_the_command_prints_the_same_on_another_machine(question: str, tmp_path: Path) -> None:
    file = tmp_path / "voters.py"
    file.write_text(VOTERS % question)
    expected = printed(file, "", 1, "--workers", "2")
    assert printed(file, OTHER_MACHINE, 24, "--workers", "1") == expected
