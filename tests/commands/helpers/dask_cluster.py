"""A real Dask scheduler with two workers, on 127.0.0.1 and without a dashboard.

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
from contextlib import contextmanager
from pathlib import Path

from tests.commands.helpers import loopback_only

_HERE = "--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"

_HOLD = """
import os, pathlib, time
from poqi_checker.poqi_protocol.planner import engines, parallel

search, chunks = engines.answer_instance, []  # Dask imports this file twice.

def holding(asked, evidence, of_chunk, shared):
    if of_chunk in chunks and os.path.exists("hold"):
        (mark := pathlib.Path(f"held-{os.getpid()}")).touch()
        while os.path.exists("hold") and asked.budget.spend(0, 0):
            time.sleep(0.02)
        mark.unlink()
    chunks[:] = [of_chunk]
    return search(asked, evidence, of_chunk, shared)

parallel.answer_instance = holding
"""
"""While there is a file ``hold``, a worker's search stays in the second case of its chunk."""


def until(is_so: Callable[[], object]) -> None:
    """Wait for a condition; the limit is only against hangs."""
    deadline = time.monotonic() + 240
    while not is_so():
        assert time.monotonic() < deadline
        time.sleep(0.02)


class Cluster:
    """Processes that run in ``folder``, so that they import a ``poqi_core`` that is there."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.file = folder, folder / "scheduler.json"
        self.processes: list[subprocess.Popen] = []
        self.workers: list[subprocess.Popen] = []
        (guard := folder / "guard").mkdir()
        shutil.copy(loopback_only.__file__, guard / "sitecustomize.py")
        (folder / "holding.py").write_text(_HOLD, encoding="utf-8")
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

    def add_workers(self) -> None:
        """Start workers until there are two, and wait for the scheduler to have them."""
        self.workers = [worker for worker in self.workers if worker.poll() is None]
        words = ["-m", "distributed.cli.dask_worker", self.address, *_HERE, "--no-nanny"]
        words += ["--nthreads", "1", "--memory-limit", "0", "--preload", "holding.py"]
        new = [self.start(*words, stderr=subprocess.PIPE) for _ in range(2 - len(self.workers))]
        for worker in new:
            assert any("Registered to" in line for line in worker.stderr)
        self.workers += new

    @property
    def address(self) -> str:
        until(lambda: self.file.exists() and self.file.read_text().endswith("}"))
        return json.loads(self.file.read_text())["address"]

    def list_held(self) -> list[int]:
        """Return the workers whose search is held."""
        return [int(mark.name.removeprefix("held-")) for mark in self.folder.glob("held-*")]

    def assert_loopback(self) -> None:
        used = [line.split(" ") for line in (self.folder / "addresses").read_text().splitlines()]
        assert {host for _, _, host in used} <= {*loopback_only.LOOPBACK}
        watched = {int(process) for process, _, _ in used}
        assert {process.pid for process in (self.processes[0], *self.workers)} <= watched


@contextmanager
def running(folder: Path) -> Iterator[Cluster]:
    """Yield a cluster; fail afterwards if any of its processes has addressed another host."""
    cluster = Cluster(folder)
    try:
        words = "-m", "distributed.cli.dask_scheduler", "--port", "0", "--protocol", "tcp", *_HERE
        cluster.start(*words, "--scheduler-file", str(cluster.file), stderr=subprocess.DEVNULL)
        cluster.add_workers()
        yield cluster
    finally:
        for process in cluster.processes:
            process.kill()
            process.communicate()
    cluster.assert_loopback()
