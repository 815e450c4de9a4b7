"""``poqi check --ray`` goes on if a worker dies.  Only a soak runs this, as it takes minutes."""

import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests.soaking import in_soak

ROOT = Path(__file__).parents[3]


pytestmark = [
    pytest.mark.torch,
    pytest.mark.skipif(find_spec("ray") is None, reason="needs ray: pip install '.[ray]'"),
]


def descendants(pid: int) -> list[int]:
    """Return the IDs of all running descendants of a process."""
    children: list[int] = []
    with suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                children += [int(child), *descendants(int(child))]
    return children


def is_worker(pid: int) -> bool:
    with suppress(OSError):
        return b"ray::_Process" in Path(f"/proc/{pid}/cmdline").read_bytes()
    return False


@pytest.mark.parametrize(
    "question", in_soak("-n 4 -f 1 --views 2 --predictions ?AAB --property agreement")
)
def test_the_others_take_over_from_a_worker_that_is_killed(question: str) -> None:
    process = subprocess.Popen(
        [sys.executable, "-m", "poqi", "check", *question.split(), "--ray"],
        cwd=ROOT,
        # Drop the RAY_ variables, which Ray sets in all processes of an earlier session.
        env={name: value for name, value in os.environ.items() if not name.startswith("RAY_")},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        victims: list[int] = []
        while not victims:
            assert process.poll() is None, process.communicate()
            victims = [pid for pid in descendants(process.pid) if is_worker(pid)]
            time.sleep(0.2)
        time.sleep(3)
        os.kill(victims[0], signal.SIGKILL)
        out, _ = process.communicate(timeout=600)
    finally:
        process.kill()
    assert process.returncode == 0
    assert "agreement  holds" in out
