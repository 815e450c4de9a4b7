"""PoQI works without the functions that macOS and Windows lack."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow  # Starts other programs.

OTHER_SYSTEM = Path(__file__).parents[1] / "helpers" / "other_system.py"

MAIN_JOB = """
import numpy, poqi
from poqi.main import main

question = "check -n 5 -f 1 --network asynchronous --predictions ?AABB --views 1"
question += " --property agreement"
assert main([*question.split(), "--trace", "out.itf.json"]) == 1
assert main("check -n 3 -f 1 --samples 1 --property integrity --workers 2".split()) == 0
assert main(["show", "out.itf.json", "--svg", "out.svg"]) == 0
assert main("evaluate --samples 10 --profile hardened --save-labels agreed.csv".split()) == 0
assert main("certify -f 1 --samples 2 --profile hardened --workers 2".split()) == 0
assert list(poqi.agree(numpy.eye(3)[[[1, 0], [1, 0], [1, 2], [2, 1]]], faulty=[3]).labels) == [1, 0]
"""


def run_on(system: str, *arguments: str, folder: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, OTHER_SYSTEM, system, *arguments],
        cwd=folder,
        capture_output=True,
        text=True,
        # This is the encoding of Windows consoles in Western Europe.
        env={"PYTHONIOENCODING": "cp1252", "POQI_SINCE": "inf"},
    )


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_check_evaluate_certify_and_agree_work(system: str, tmp_path: Path) -> None:
    ran = run_on(system, "-c", MAIN_JOB, folder=tmp_path)
    assert ran.returncode == 0, ran.stderr
    (warning,) = ran.stderr.splitlines()
    assert "the first 2 samples have only 2 of the 10 classes" in warning
    written = {path.name for path in tmp_path.iterdir()}
    assert written == {"out.itf.json", "out.svg", "agreed.csv"}


def test_cluster_start_on_windows_says_that_it_needs_wsl(tmp_path: Path) -> None:
    ran = run_on("windows", "cluster", "start", "lab", folder=tmp_path)
    assert ran.returncode == 2
    assert ran.stderr == (
        "poqi cluster start: this does not work on Windows itself; run it in WSL (wsl --install)\n"
    )


def test_a_node_of_a_mac_takes_the_connections_that_it_may(tmp_path: Path) -> None:
    program = """
import resource
from poqi_cluster.network.sockets import allow_connections

allow_connections()
print(resource.taken)
"""
    ran = run_on("macos", "-c", program, folder=tmp_path)
    assert (ran.stdout, ran.stderr) == ("(10240, -1)\n", "")
