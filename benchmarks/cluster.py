"""Measure cluster throughput and latency: healthy, or with a dead, frozen, slow or crashing node.

    python benchmarks/cluster.py [--nodes 4] [--seconds 10]
    python benchmarks/cluster.py --beside OTHER/bin/python [--seconds 30]
    python benchmarks/cluster.py --audit 1000000

Every node is a local process with a small digit classifier.  The clients are threads, spread over
one process per CPU, and verify each answer.  Nodes batch the requests of several clients.

``--beside`` measures what the history costs.  Three clusters of four nodes run at the same time, so
that the machine's changing speed affects all alike: one of the release that the other Python has,
and two of this release, without a history and with one.

``--audit`` times ``poqi cluster audit --only-new`` on four nodes with so many old entries and a
thousand new decisions.  Deciding the old ones would take hours, so they are copies of one real
entry in a real tree.  A full audit would refuse them; this one reads only the last.
"""

import argparse
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Executor, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import numpy as np
from msgspec import structs

from poqi.client import Cluster
from poqi_cluster.admin.create import FIRST_PORT
from poqi_cluster.config import read_cluster, write_cluster
from poqi_cluster.errors import ClusterError
from poqi_cluster.example_models import images
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.store import HISTORY_FILE, HistoryStore
from poqi_cluster.history.tree import TILE, with_leaves
from poqi_core.protocols.rules import most_faults

_KILL_EVERY = 3.0
"""Seconds between two kills of a node."""
_PROGRAMS = os.cpu_count() or 1
"""Number of client processes."""
_SAVING = 1.0
"""Seconds after the last answer within which nodes write their history."""
_NEW = 1000
"""Number of decisions that an audit of what is new has to check."""


class Load(NamedTuple):
    """Closed-loop load: the number of concurrent clients, and of inputs per request.

    Each client waits for an answer before it sends its next request.
    """

    clients: int
    inputs: int

    def __str__(self) -> str:
        several = f"{self.clients} clients" if self.clients > 1 else "1 client"
        return f"{several}, {self.inputs} input{'s' if self.inputs > 1 else ''} a request"


LOADS = (Load(1, 1), Load(16, 1), Load(16, 100), Load(16, 1000))
"""The loads under which a cluster is measured."""


class Lab:
    """A cluster of nodes on this machine."""

    def __init__(
        self,
        folder: Path,
        nodes: int,
        port: int,
        python: str = sys.executable,
        *,
        has_history: bool = True,
    ) -> None:
        """Create and start a cluster whose ports begin at ``port``, with the PoQI of ``python``."""
        self.folder, self._command = folder, [python, "-m", "poqi", "cluster"]
        command = [*self._command, "create", folder.name, f"--nodes={nodes}", f"--port={port}"]
        subprocess.run(command, cwd=folder.parent, check=True, stdout=subprocess.DEVNULL)
        for path in () if has_history else (folder, *folder.glob("node*")):
            write_cluster(path, structs.replace(read_cluster(path), history=""))
        self.processes = [self._start(node) for node in range(nodes)]
        self.wait()

    def _start(self, node: int) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            [*self._command, "start", f"node{node}"],
            cwd=self.folder,
            env={**os.environ, "OMP_NUM_THREADS": "1"},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def wait(self) -> None:
        """Wait until all nodes are connected to each other."""
        cluster = Cluster(self.folder)
        others = len(self.processes) - 1
        while True:
            found = [status for status in cluster.status() if not isinstance(status, str)]
            if [len(status.connected) for status in found] == [others] * (others + 1):
                return
            time.sleep(0.2)

    def kill(self, node: int, signum: int = signal.SIGKILL) -> None:
        """Send the signal ``signum`` to the processes of a node and of its model."""
        with suppress(ProcessLookupError):
            os.killpg(self.processes[node].pid, signum)

    def start_again(self, node: int) -> None:
        """Restart a node that was killed."""
        self.processes[node].wait()
        self.processes[node] = self._start(node)

    def processor_time(self) -> float:
        """Return the CPU seconds of all nodes and their models, excluding killed models."""
        ticks = 0
        groups = {process.pid for process in self.processes}
        for file in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError):
                after_name = file.read_text().rpartition(")")[2].split()
                if int(after_name[2]) in groups:
                    ticks += int(after_name[11]) + int(after_name[12])
        ended = os.times()
        return ticks / os.sysconf("SC_CLK_TCK") + ended.children_user + ended.children_system

    def history_bytes(self) -> int:
        """Return the size of the history at node 0."""
        with closing(sqlite3.connect(self.folder / "node0" / HISTORY_FILE)) as database:
            query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
            return int(database.execute(query).fetchone()[0])

    def decisions(self) -> int:
        """Return how many batches were decided since the first node was started."""
        found = Cluster(self.folder, seconds=1).status()
        return max(one.counts.decisions for one in found if not isinstance(one, str))

    def stop(self) -> None:
        """Kill all nodes."""
        for node, process in enumerate(self.processes):
            self.kill(node, signal.SIGCONT)
            self.kill(node)
            process.wait()


@contextmanager
def _nothing(lab: Lab) -> Iterator[None]:
    """Leave all nodes as they are, to measure a healthy cluster."""
    yield


@contextmanager
def _dead(lab: Lab) -> Iterator[None]:
    """Kill node 1 before the measurement, and restart it afterwards."""
    lab.kill(1)
    yield
    lab.start_again(1)


@contextmanager
def _frozen(lab: Lab) -> Iterator[None]:
    """Suspend node 1 during the measurement, and resume it afterwards."""
    lab.kill(1, signal.SIGSTOP)
    yield
    lab.kill(1, signal.SIGCONT)


@contextmanager
def _slow(lab: Lab) -> Iterator[None]:
    """Let node 1 run for only a tenth of the time during the measurement."""
    over = threading.Event()

    def hold_up() -> None:
        while not over.wait(0.01):
            lab.kill(1, signal.SIGSTOP)
            over.wait(0.09)
            lab.kill(1, signal.SIGCONT)

    holder = threading.Thread(target=hold_up)
    holder.start()
    yield
    over.set()
    holder.join()


@contextmanager
def _killed_often(lab: Lab) -> Iterator[None]:
    """Kill and restart a random node other than node 0 every few seconds during the measurement."""
    over = threading.Event()

    def kill() -> None:
        draw = random.Random(0)
        while not over.wait(_KILL_EVERY):
            node = draw.randrange(1, len(lab.processes))
            lab.kill(node)
            lab.start_again(node)

    killer = threading.Thread(target=kill)
    killer.start()
    yield
    over.set()
    killer.join()


def _ask(folder: Path, inputs: int, begins: float, ends: float) -> list[float]:
    """Send requests as one client; return the latencies in seconds."""
    examples, latencies = np.stack([pixels for _, pixels in images()]), []
    cluster, draw = Cluster(folder, seconds=10), np.random.default_rng()
    time.sleep(max(0.0, begins - time.time()))
    while time.time() < ends:
        # Use new inputs for each request, since nodes cache their decisions.
        chosen = examples[draw.integers(len(examples), size=inputs)]
        darker = np.minimum(chosen, draw.integers(200, 255, size=chosen.shape, dtype=np.uint8))
        began = time.perf_counter()
        with suppress(ClusterError):
            cluster.classify(darker)
            latencies.append(time.perf_counter() - began)
    return latencies


def _ask_together(folder: Path, load: Load, begins: float, ends: float) -> list[float]:
    """Send requests as several concurrent clients; return the latencies in seconds."""
    with ThreadPoolExecutor(load.clients) as threads:
        asked = [
            threads.submit(_ask, folder, load.inputs, begins, ends) for _ in range(load.clients)
        ]
        return [latency for client in asked for latency in client.result()]


class Measured(NamedTuple):
    """The latency of each request, the number of decisions, and the nodes' processor seconds."""

    latencies: list[float]
    decisions: int
    used: float


def measure(lab: Lab, programs: Executor, load: Load, seconds: float) -> Measured:
    """Measure a cluster under ``load`` for some seconds."""
    before, used = lab.decisions(), lab.processor_time()
    begins = time.time() + 0.5
    shares = [len(range(one, load.clients, _PROGRAMS)) for one in range(_PROGRAMS)]
    asked = [
        programs.submit(
            _ask_together, lab.folder, Load(share, load.inputs), begins, begins + seconds
        )
        for share in shares
        if share
    ]
    latencies = [latency for client in asked for latency in client.result()]
    time.sleep(_SAVING)
    return Measured(latencies, lab.decisions() - before, lab.processor_time() - used)


def _row(measured: Measured, load: Load, seconds: float) -> str:
    latencies, decisions, used = measured
    ordered = sorted(latencies) or [float("nan")]
    return (
        f"{len(latencies) / seconds:8.0f} {decisions / seconds:11.0f} "
        f"{len(latencies) * load.inputs / seconds:9,.0f} "
        f"{1000 * ordered[len(ordered) // 2]:7.0f} {1000 * ordered[99 * len(ordered) // 100]:7.0f} "
        f"{1000 * used / max(decisions, 1):10.1f}"
    )


def compare(python: str, port: int, seconds: float) -> None:
    """Print labels a second and processor time a label, beside the release of ``python``."""
    with (
        TemporaryDirectory() as folder,
        ProcessPoolExecutor(3 * _PROGRAMS) as programs,
        ExitStack() as running,
    ):
        labs: dict[str, Lab] = {}
        for name, its_python, has_history in (
            ("other release", python, True),
            ("no history", sys.executable, False),
            ("history", sys.executable, True),
        ):
            path, first = Path(folder, f"lab{len(labs)}"), port + 8 * len(labs)
            labs[name] = Lab(path, 4, first, its_python, has_history=has_history)
            running.callback(labs[name].stop)
            measure(labs[name], programs, LOADS[0], 1.0)  # The first request loads the model.
        print(f"{'':<36}{'labels a second':>45}{'CPU microseconds a label':>45}{'bytes':>10}")
        print(f"{'':<36}{''.join(f'{name:>15}' for name in labs) * 2}{'a label':>10}")
        for load in LOADS:
            before = labs["history"].history_bytes()
            with ThreadPoolExecutor(len(labs)) as threads:
                one = partial(measure, programs=programs, load=load, seconds=seconds)
                found = list(threads.map(one, labs.values()))
            labels = [(max(len(own.latencies), 1) * load.inputs, own.used) for own in found]
            rates = "".join(f"{count / seconds:15,.0f}" for count, _ in labels)
            costs = "".join(f"{1e6 * used / count:15,.1f}" for count, used in labels)
            stored = (labs["history"].history_bytes() - before) / labels[-1][0]
            print(f"{load!s:<36}{rates}{costs}{stored:10,.1f}", flush=True)


def _lengthen(file: Path, size: int) -> None:
    """Repeat the last entry of a stopped node's history until it has ``size`` entries."""
    with HistoryStore(file) as store:
        (last,) = store.page(store.saved - 1, store.saved, 1).entries
        while store.end.tree.size < size:
            store.append(last, store.end._replace(tree=with_leaves(store.end.tree, [last.leaf])))
            if store.end.tree.size % (64 * TILE) == 0:
                store.save()
        store.save()


def time_audit(old: int, port: int) -> None:
    """Print the seconds of an audit of what is new, three times."""
    with TemporaryDirectory() as folder, ExitStack() as running:
        lab = Lab(Path(folder, "lab"), 4, port)
        running.callback(lab.stop)
        client = running.enter_context(closing(Cluster(lab.folder)))
        draw = np.random.default_rng(0)

        def decide(batches: int) -> None:
            for _ in range(batches):
                client.classify(draw.integers(256, size=(1, 8, 8), dtype=np.uint8))

        decide(3)  # The first entries are larger: they have the declarations of the models.
        with closing(HistoryReader(lab.folder)):  # Nodes write their history when they are asked.
            lab.stop()
        first, *others = sorted(lab.folder.glob(f"node*/{HISTORY_FILE}"))
        _lengthen(first, old)
        for file in others:
            for companion in file.parent.glob(f"{HISTORY_FILE}-*"):
                companion.unlink()
            shutil.copy(first, file)
        for node in range(4):
            lab.start_again(node)
        lab.wait()
        saved = Path(folder, "head")
        with closing(HistoryReader(lab.folder)) as reader:
            saved.write_text(str(reader.checkpoint), "utf-8")
        decide(_NEW)
        audit = [sys.executable, "-m", "poqi", "cluster", "audit", str(lab.folder)]
        print(f"{lab.history_bytes() / 1e6:,.0f} MB at each node", flush=True)
        for _ in range(3):
            began, used = time.perf_counter(), lab.processor_time()
            subprocess.run([*audit, f"--since={saved}", "--only-new"], check=True)
            seconds, used = time.perf_counter() - began, lab.processor_time() - used
            print(f"{seconds:.1f} s; CPU time of the audit and all nodes: {used:.1f} s", flush=True)


def main() -> None:
    """Print a table of throughput and latency for each cluster size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, action="append", help="N; can be repeated (4 and 7)")
    parser.add_argument("--seconds", type=float, default=10.0, help="for each row (10)")
    parser.add_argument("--port", type=int, default=FIRST_PORT, help=f"first port ({FIRST_PORT})")
    parser.add_argument("--beside", metavar="PYTHON", help="Python with another release of PoQI")
    parser.add_argument("--audit", type=int, metavar="ENTRIES", help="time a nightly audit instead")
    arguments = parser.parse_args()
    if arguments.audit:
        time_audit(arguments.audit, arguments.port)
        return
    if arguments.beside:
        python = str(Path(arguments.beside).absolute())
        compare(python, arguments.port, arguments.seconds)
        return
    troubles = {
        "healthy": _nothing,
        "one dead": _dead,
        "one frozen": _frozen,
        "one slowed to a tenth": _slow,
        "one killed every 3 s": _killed_often,
    }
    for nodes in arguments.nodes or [4, 7]:
        print(f"\n{nodes} nodes, {most_faults(nodes)} may lie; {os.cpu_count()} CPUs")
        print(f"{'':<55}requests  decisions    labels     p50     p99   CPU time")
        print(f"{'':<55}      /s         /s        /s      ms      ms ms/decision")
        with TemporaryDirectory() as folder:
            lab = Lab(Path(folder) / "lab", nodes, arguments.port)
            programs = ProcessPoolExecutor(_PROGRAMS)
            try:
                for trouble, happens in troubles.items():
                    for load in LOADS if trouble == "healthy" else LOADS[1:3]:
                        with happens(lab):
                            measured = measure(lab, programs, load, arguments.seconds)
                        row = _row(measured, load, arguments.seconds)
                        print(f"{trouble + ', ' + str(load):<55}{row}", flush=True)
                        lab.wait()
            finally:
                programs.shutdown()
                lab.stop()


if __name__ == "__main__":
    main()
