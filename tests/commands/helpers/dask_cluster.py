"""A real Dask scheduler with its workers, on 127.0.0.1 and without a dashboard.

By its source, Dask connects a socket to a public address only to learn its own: for a wildcard host
or ``inproc``.  It fetches only preloads that are URLs.  None of these is used here.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from tests.commands.helpers import loopback_only

_HERE = "--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"

_HOLD = """
import os, pathlib, time
from distributed import Status, get_worker
from poqi_checker.poqi_protocol.planner import engines, parallel

search, chunks, ballast = engines.answer_instance, [], []  # Dask imports this file twice.

def holding(asked, evidence, of_chunk, shared):
    if os.path.exists("die"):
        os._exit(1)
    if os.path.exists("pause"):
        get_worker().loop.add_callback(setattr, get_worker(), "status", Status.paused)
    while os.path.exists("grow") and len(ballast) < 200 and asked.budget.spend(0, 0):
        ballast.append(b"x" * (2 << 20))
        time.sleep(0.02)
    if of_chunk in chunks and os.path.exists("hold"):
        (mark := pathlib.Path(f"held-{os.getpid()}")).touch()
        while os.path.exists("hold") and asked.budget.spend(0, 0):
            time.sleep(0.02)
        mark.unlink()
    chunks[:] = [of_chunk]
    result = search(asked, evidence, of_chunk, shared)
    with open("searched", "a") as log:
        print(asked.instance.predicted, file=log)
    return result

parallel.answer_instance = holding
"""
"""While there is a file ``hold``, a worker's search stays in the second case of its chunk.

With the file ``die`` a case ends its worker, with ``pause`` it pauses it, and with ``grow`` it
takes 400 MiB if its budget allows.  The file ``searched`` lists the cases that have ended.
"""

_LACK = """
import sys
sys.modules.update(poqi=None, poqi_checker=None, poqi_common=None, poqi_core=None)
"""
"""The process cannot import PoQI."""

_CERTIFY = """
import pathlib, distributed
made = distributed.Security.temporary()
pathlib.Path("tls.pem").write_text(made.tls_ca_file + made.tls_scheduler_key)
"""


def until(is_so: Callable[[], object]) -> None:
    """Wait for a condition; the limit is only against hangs."""
    deadline = time.monotonic() + 240
    while not is_so():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def _kill(process: subprocess.Popen) -> None:
    is_alive = process.poll() is None
    children = psutil.Process(process.pid).children(recursive=True) if is_alive else []
    for one in (process, *children):
        with suppress(psutil.NoSuchProcess):
            one.kill()
    process.wait(240)


class Cluster:
    """Processes that run in ``folder``, so that they import a ``poqi_core`` that is there."""

    scheduler: subprocess.Popen

    def __init__(self, folder: Path) -> None:
        self.folder, self.file = folder, folder / "scheduler.json"
        self.processes: list[subprocess.Popen] = []
        self.workers: list[subprocess.Popen] = []
        self.logs: list[Path] = []
        (guard := folder / "guard").mkdir()
        shutil.copy(loopback_only.__file__, guard / "sitecustomize.py")
        (folder / "holding.py").write_text(_HOLD, encoding="utf-8")
        (folder / "lacking.py").write_text(_LACK, encoding="utf-8")
        self._environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith("DASK_")},
            "PYTHONPATH": os.pathsep.join([str(guard), *filter(None, sys.path)]),
            "ADDRESSES": str(folder / "addresses"),
            "DASK_CONFIG": str(guard),
            "DASK_TEMPORARY_DIRECTORY": str(folder),
        }

    def start(self, *words: str, **settings) -> subprocess.Popen:
        """Start a Python that may address only loopback; each has another seed for hashes."""
        environment = self._environment | {"PYTHONHASHSEED": str(len(self.processes))}
        settings = {"cwd": self.folder, "env": environment, "text": True} | settings
        self.processes.append(subprocess.Popen([sys.executable, *words], **settings))
        return self.processes[-1]

    def check(self, options: str, **settings) -> subprocess.Popen:
        """Start ``poqi check --json``."""
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return self.start("-m", "poqi", "check", *options.split(), "--json", **pipes, **settings)

    def add_workers(self, total: int = 2, options: str = "", preload: str = "holding.py") -> None:
        """Start workers until there are so many, and wait for the scheduler to have them."""
        self.workers = [worker for worker in self.workers if worker.poll() is None]
        words = ["-m", "distributed.cli.dask_worker", self.address, *_HERE, "--no-nanny"]
        words += ["--nthreads", "1", "--memory-limit", "0", "--preload", preload, *options.split()]
        new = {}
        for _ in range(total - len(self.workers)):
            log = self.folder / f"worker-{len(self.processes)}.log"
            with log.open("w") as file:  # A full pipe would block the worker.
                new[log] = self.start(*words, stderr=file)
        until(lambda: all("Registered to" in log.read_text() for log in new))
        self.workers += new.values()
        self.logs += new

    def kill_workers(self) -> None:
        """Kill all workers, with their nannies."""
        for worker in self.workers:
            _kill(worker)

    @property
    def address(self) -> str:
        until(lambda: self.file.exists() and self.file.read_text().endswith("}"))
        return json.loads(self.file.read_text())["address"]

    def list_held(self) -> list[int]:
        """Return the workers whose search is held."""
        return [int(mark.name.removeprefix("held-")) for mark in self.folder.glob("held-*")]

    def list_searched(self) -> list[str]:
        """Return the predictions of each case that a worker has searched to its end."""
        return (self.folder / "searched").read_text().splitlines()

    def assert_loopback(self) -> None:
        used = [line.split(" ") for line in (self.folder / "addresses").read_text().splitlines()]
        assert {host for _, _, host in used} <= {*loopback_only.LOOPBACK}
        watched = {int(process) for process, _, _ in used}
        assert {process.pid for process in (self.scheduler, *self.workers)} <= watched


@contextmanager
def running(folder: Path, workers: int = 2, *, has_tls: bool = False) -> Iterator[Cluster]:
    """Yield a cluster; fail afterwards if any of its processes has addressed another host."""
    cluster = Cluster(folder)
    try:
        words = "-m", "distributed.cli.dask_scheduler", "--port", "0", *_HERE
        words += "--scheduler-file", str(cluster.file), "--preload", "lacking.py"
        words += "--protocol", "tls" if has_tls else "tcp"
        if has_tls:
            assert cluster.start("-c", _CERTIFY).wait(240) == 0
            words += "--tls-ca-file", "tls.pem", "--tls-cert", "tls.pem"
        cluster.scheduler = cluster.start(*words, stderr=subprocess.DEVNULL)
        cluster.add_workers(workers)
        yield cluster
    finally:
        for process in cluster.processes:
            _kill(process)
            process.communicate()
    cluster.assert_loopback()
