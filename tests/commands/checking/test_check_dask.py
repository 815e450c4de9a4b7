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


def test_short_jobs_finish_a_chunk_and_repeat_no_case(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        (tmp_path / "hold").touch()
        command = cluster.check(f"{SMALL} --dask {cluster.address} --workers 1 --save kept")
        for jobs in range(1, 6):  # Dask itself gives a task up after four.
            cluster.add_workers(1)
            until(lambda: cluster.workers[0].pid in cluster.list_held() or command.poll())
            assert len({*cluster.list_searched()}) == jobs
            until(lambda jobs=jobs: count_saved(tmp_path / "kept") == 1 + jobs)
            cluster.workers[0].terminate()
            until(lambda: "Stopping worker" in cluster.logs[-1].read_text())
            cluster.kill_workers()  # As SLURM does; Dask would wait 30 s for the held search.
        (tmp_path / "hold").unlink()
        cluster.add_workers(1)
        assert answer_of(command) | {"notes": []} == (whole := report(SMALL)) | {"seconds": 0}
        assert len(cluster.list_searched()) == whole["instances"] - 1


def test_a_case_that_ends_every_worker_ends_the_check(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        (tmp_path / "die").touch()
        cluster.add_workers(1, "--nanny")
        stopped = answer_of(command := cluster.check(f"{SMALL} --dask {cluster.address}"))
    assert (command.returncode, stopped["exhausted"]) == (3, Resource.WORKER.value)
    assert "whether they need more memory" in stopped["notes"][-1]


def test_a_chunk_stays_below_the_memory_at_which_dask_pauses(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        (tmp_path / "grow").touch()
        cluster.add_workers(1, "--nanny --memory-limit 400MiB")
        command = cluster.check(f"{SMALL} --dask {cluster.address} --workers 2")
        until(lambda: command.poll() is not None or "Pausing" in cluster.logs[0].read_text())
        assert "Pausing" not in cluster.logs[0].read_text()
        stopped = answer_of(command)
        assert (command.returncode, stopped["exhausted"]) == (3, Resource.MEMORY.value)
        assert "only 280 MiB to its search; start the workers with a higher" in stopped["notes"][-1]
        # With fewer workers, the chunk would get no more.
        assert len(searched := cluster.list_searched()) == len({*searched})


WAITING = """
import sys, poqi
from distributed import Client

asked = {"network": "rounds", "views": 1, "samples": 2, "engine": "plain", "fault": "silence"}
with Client(sys.argv[1]) as client:
    spread = poqi.check(3, 1, "integrity", executor=client, faulty_nodes=[2], **asked)
assert str(spread) == str(poqi.check(3, 1, "integrity", faulty_nodes=[2], workers=1, **asked))
"""


def test_the_function_warns_whenever_no_worker_runs_and_goes_on_with_the_next(tmp_path) -> None:
    log = tmp_path / "warnings"

    def await_warning(words: str, times: int = 1) -> None:
        pattern = rf"<string>:7: UserWarning: at [\d:]+, {words}"
        until(lambda: len(re.findall(pattern, log.read_text())) == times)

    with running(tmp_path, workers=0) as cluster, log.open("w") as file:
        (tmp_path / "hold").touch()
        program = cluster.start("-c", WAITING, cluster.address, stderr=file)
        await_warning("the Dask scheduler has no workers")
        (tmp_path / "pause").touch()
        cluster.add_workers(1)
        await_warning("every Dask worker is paused")
        cluster.kill_workers()
        await_warning("the Dask scheduler has no workers", times=2)
        (tmp_path / "pause").unlink()
        (tmp_path / "hold").unlink()
        cluster.add_workers(1)
        assert program.wait(240) == 0, log.read_text()
    assert log.read_text().count("UserWarning") == 3


STOP_STEALING = """
import sys
from distributed import Client

async def stop(dask_scheduler):
    await dask_scheduler.extensions["stealing"].stop()

with Client(sys.argv[1]) as client:
    client.run_on_scheduler(stop)
"""

OTHER_WORK = """
import os, pathlib, sys, time
from distributed import Client, Status, get_worker

def pause_with_a_chunk_behind():
    worker = get_worker()
    pathlib.Path("working").touch()
    while len(worker.state.tasks) < 2:
        time.sleep(0.02)
    worker.loop.add_callback(setattr, worker, "status", Status.paused)
    time.sleep(240)

with Client(sys.argv[1]) as client:
    # Unbound, the task would move to the next worker when this one is killed, and pause that too.
    client.submit(pause_with_a_chunk_behind, workers=[*client.nthreads()]).result()
"""


def test_a_chunk_on_a_paused_worker_is_named_beside_a_running_one(tmp_path) -> None:
    log = tmp_path / "warnings"
    with running(tmp_path, workers=0) as cluster, log.open("w") as file:
        # Without this, Dask often moves the chunk by itself.
        cluster.start("-c", STOP_STEALING, cluster.address).wait(240)
        cluster.add_workers(1)
        cluster.start("-c", OTHER_WORK, cluster.address)
        until((tmp_path / "working").exists)
        program = cluster.start("-c", WAITING, cluster.address, stderr=file)
        until(lambda: "every Dask worker is paused" in log.read_text())
        cluster.add_workers(2)
        address = re.search(r"Start worker at: +(\S+)", cluster.logs[0].read_text())[1]
        until(lambda: f"waits on a paused Dask worker ({address})" in log.read_text())
        cluster.workers[0].kill()
        assert program.wait(240) == 0, log.read_text()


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


def test_a_worker_with_several_threads_gets_one_warning(tmp_path) -> None:
    with running(tmp_path, workers=0) as cluster:
        cluster.add_workers(1, "--nthreads 2")
        command = cluster.check(f"{SMALL} --dask {cluster.address} --workers 4")
        out, err = command.communicate(timeout=240)
    assert err.count("--nworkers N --nthreads 1") == 1
    assert json.loads(out)["results"] == report(SMALL)["results"]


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
