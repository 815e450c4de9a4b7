"""``poqi check --dask`` and Dask's executor, on a real scheduler with its workers."""

import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import poqi_core
from poqi_checker.budget import Resource
from tests.checker.helpers.check_command import report
from tests.commands.helpers.dask_cluster import running, until

pytestmark = pytest.mark.slow  # Starts other programs.

ROUNDS = "-n 3 -f 1 --views 1 --network rounds --fault silence --engine plain"
SMALL = f"{ROUNDS} --samples 2 --faulty-nodes 2 --property integrity"
"""The first case is searched by the command; the others are two chunks of several cases."""


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    with running(tmp_path_factory.mktemp("dask")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    shared_cluster.add_workers()
    yield shared_cluster
    for mark in (shared_cluster.folder / "hold", *shared_cluster.folder.glob("held-*")):
        mark.unlink(missing_ok=True)
    shared_cluster.assert_loopback()


def answer_of(command: subprocess.Popen) -> dict:
    out, err = command.communicate(timeout=240)
    assert out, err
    assert "Traceback" not in err
    return json.loads(out) | {"seconds": 0}


def run_program(cluster, text: str) -> None:
    """Run it in another Python, since importing Dask changes how errors are pickled."""
    program = cluster.start("-c", text, cluster.address, stderr=subprocess.PIPE)
    _, err = program.communicate(timeout=240)
    assert program.returncode == 0, err


def hold_both_workers(cluster, options: str) -> subprocess.Popen:
    (cluster.folder / "hold").touch()
    command = cluster.check(options)
    until(lambda: len(cluster.list_held()) == 2 or command.poll() is not None)
    assert command.poll() is None, command.communicate()
    return command


def count_saved(folder: Path) -> int:
    return sum(len(json.loads(file.read_text())["cases"]) for file in folder.glob("cases-*.json"))


def test_a_killed_worker_changes_no_answer(cluster) -> None:
    command = hold_both_workers(cluster, f"{SMALL} --dask {cluster.address}")
    cluster.workers[0].kill()
    cluster.workers[0].wait()
    (cluster.folder / "hold").unlink()
    assert answer_of(command) == report(SMALL) | {"seconds": 0}


def test_a_case_that_ends_every_worker_ends_the_check(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        (tmp_path / "die").touch()
        cluster.add_workers(1, "--nanny")
        stopped = answer_of(command := cluster.check(f"{SMALL} --dask {cluster.address}"))
    assert (command.returncode, stopped["exhausted"]) == (3, Resource.WORKER.value)
    assert "whether they need more memory" in stopped["notes"][-1]


def test_a_worker_without_poqi_is_named_and_survives(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        cluster.add_workers(1, preload="lacking.py")
        command = cluster.check(f"{SMALL} --dask {cluster.address}")
        until(lambda: command.poll() is not None or cluster.workers[0].poll() is not None)
        assert cluster.workers[0].poll() is None
        address = re.search(r"Start worker at: +(\S+)", cluster.logs[0].read_text())[1]
        error = command.stderr.read()
    assert command.returncode == 2
    assert f"a Dask worker ({address}) cannot import PoQI: " in error
    assert "run pip install '.[dask]'" in error


def test_a_client_without_the_settings_for_tls_is_told_of_them(tmp_path) -> None:
    with running(tmp_path, workers=0, has_tls=True) as cluster:
        for address in cluster.address, cluster.address.removeprefix("tls://"):
            command = cluster.check(f"{SMALL} --dask {address}")
            (error,) = command.communicate(timeout=240)[1].splitlines()
            assert command.returncode == 2
            assert "DASK_DISTRIBUTED__COMM__TLS__CA_FILE" in error
            assert "start one" not in error


def test_ctrl_c_keeps_each_finished_case_and_frees_the_workers(cluster, tmp_path) -> None:
    options = f"{SMALL} --dask {cluster.file} --save {tmp_path}"
    command = hold_both_workers(cluster, options)
    until(lambda: count_saved(tmp_path) == 3)  # No chunk has ended.
    command.send_signal(signal.SIGINT)
    stopped = answer_of(command)
    assert (command.returncode, stopped["exhausted"]) == (3, Resource.CTRL_C.value)
    until(lambda: not cluster.list_held())
    (cluster.folder / "hold").unlink()
    resumed, whole = answer_of(cluster.check(options)), report(SMALL)
    assert resumed["notes"] == [
        f"found 3 finished cases in {tmp_path}, and saved {whole['instances'] - 3} more"
    ]
    assert resumed["results"] == whole["results"]


IN_PYTHON = """
import sys, poqi
from distributed import Client
from poqi_core.history import Facet
from poqi_core.properties import Property
from tests.checker.helpers.late_violation import find_late_decision

own = Property("own", "as it says", Facet.HISTORY, lambda *run: find_late_decision(*run))
asked = {"network": "rounds", "views": 1, "samples": 1, "engine": "plain", "first": True}
asked |= {"readings": {"quorum": "majority"}, "faulty_nodes": [2]}
with Client(sys.argv[1]) as client:
    alone = poqi.check(3, 1, own, **asked)
    for executor in client.get_executor(), client:
        spread = poqi.check(3, 1, own, executor=executor, **asked)
        assert (spread.verdicts, spread.notes) == ({"own": "violated"}, alone.notes)
        assert spread.counterexample.trace.run == alone.counterexample.trace.run
"""


def test_the_function_sends_a_property_of_the_program_to_the_workers(cluster) -> None:
    run_program(cluster, IN_PYTHON)


def test_workers_search_edited_rules_and_refuse_others_until_the_scheduler_is_lost(tmp_path):
    core = shutil.copytree(Path(poqi_core.__file__).parent, tmp_path / "poqi_core")
    file, quorum = core / "protocols" / "rules.py", "return 2 * self.faults + 1"
    assert quorum in file.read_text(encoding="utf-8")
    file.write_text(file.read_text(encoding="utf-8").replace(quorum, "return 1"), encoding="utf-8")
    # Nodes now decide, but not in the first case, which no worker gets: its primary is silent.
    question = f"{ROUNDS} --samples 1 --property agreement"
    with running(tmp_path) as cluster:
        spread = answer_of(cluster.check(f"{question} --dask {cluster.file}"))
        assert spread == answer_of(cluster.check(f"{question} --workers 1"))
        summaries = [answer["results"][0]["summary"] for answer in (spread, report(question))]
        assert [summary.split()[0] for summary in summaries] == ["holds", "vacuous"]

        shipped = cluster.check(f"{question} --dask {cluster.file}", cwd=tmp_path / "guard")
        _, err = shipped.communicate(timeout=240)
        assert shipped.returncode == 2
        assert "a worker has other code than this machine (the rules differ" in err

        command = hold_both_workers(cluster, f"{question} --dask {cluster.file} --save kept")
        os.kill(cluster.scheduler.pid, signal.SIGKILL)
        stopped = answer_of(command)
        assert (command.returncode, stopped["exhausted"]) == (3, Resource.WORKER.value)
        assert stopped["notes"][-1].endswith("the same command goes on from there")


REFUSALS = """
import socket, sys
from poqi.checking import distributed_dask
from tests.checker.helpers.check_command import refusal

def refuse(given):
    return refusal(f"-n 3 -f 1 --dask {given}")

distributed_dask._TO_CONNECT = 0.2
with socket.socket() as silent:
    silent.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{silent.getsockname()[1]}"
    assert f"no Dask scheduler answers at {address}" in refuse(address)
distributed_dask.Client.__init__ = lambda *_, **__: sys.exit(1)  # Dask must not get what follows.
assert "holding.py has no address" in refuse("holding.py")
for given in "''", "missing.json", ":8786", "8786", "inproc://127.0.0.1:1/1":
    assert "is neither a scheduler file nor an address" in refuse(given), given
"""


def test_what_names_no_scheduler_is_refused(cluster) -> None:
    run_program(cluster, REFUSALS)
