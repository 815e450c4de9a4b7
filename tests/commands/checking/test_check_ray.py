"""``poqi check --ray`` gives the same results as a single process, even if a Ray worker dies."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

import pytest

from poqi.main import main
from poqi_checker.budget import WorkerDiedError

ROOT = Path(__file__).parents[3]
Capture = pytest.CaptureFixture[str]


def words(text: str) -> list[str]:
    return text.split()


SPLIT = words("-n 3 -f 1 --views 1 --predictions ?AA --reading check_final=no")
LONG = words("-n 4 -f 1 --views 2 --predictions ?AAB --property agreement")
pytestmark = [
    pytest.mark.torch,
    pytest.mark.skipif(find_spec("ray") is None, reason="needs ray: pip install '.[ray]'"),
]


def test_they_give_the_counts_and_verdicts_of_one_process(capsys: Capture) -> None:
    answers = []
    for more in (["--engine", "fast"], ["--ray"]):
        assert main(["check", *SPLIT, *more, "--json"]) == 1
        answer = json.loads(capsys.readouterr().out)
        findings = [
            (result["property"], result["verdict"], result["steps"]) for result in answer["results"]
        ]
        answers.append((answer["states"], answer["transitions"], findings))
    assert answers[0] == answers[1]


def test_a_partition_that_ray_ended_to_save_memory_is_one_that_died() -> None:
    import ray

    from poqi.checking.distributed import _errors_told

    out_of_memory = ray.exceptions.OutOfMemoryError("the node is running low on memory")
    for error in (out_of_memory, ray.exceptions.RayTaskError("receive", "", out_of_memory)):
        with pytest.raises(WorkerDiedError), _errors_told():
            raise error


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


def test_the_others_take_over_from_a_worker_that_is_killed() -> None:
    process = subprocess.Popen(
        [sys.executable, "-m", "poqi", "check", *LONG, "--ray"],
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


def test_what_ray_prints_does_not_get_into_the_answer(capsys: Capture) -> None:
    from poqi.checking.distributed import connected

    with connected("local"):
        print("The node with node id 0 has been marked dead")
    out, err = capsys.readouterr()
    assert out == ""
    assert "has been marked dead" in err
