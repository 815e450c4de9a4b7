"""Measure what more workers gain: on Dask, and as an estimate from the times of the chunks.

    python benchmarks/spreading.py dask [--repeats K]
    python benchmarks/spreading.py whole-question [--sample K [--cases N]]
    python benchmarks/spreading.py repair [--sample K]

``dask`` needs two quiet cores for a minute or two.  It starts two workers on 127.0.0.1,
and fails if ``--dask`` takes more than 1.3 times the wall time of ``--workers 2``.

The other two search the chunks of 1, 8 and 32 workers, one after the other, in CPU time.  The
estimate gives each chunk to the worker that is free first, after the part that only one process
does.  It leaves out the transport, the memory, and the tests after a ``holds``.  ``whole-question``
checks total order in all 128 cases of four nodes, one liar and two samples, and takes two hours.
With ``--sample``, only so many chunks of one worker are searched, and a chunk of n cases is taken
to cost as much as their first n.  With ``--cases``, they are cut short, and each further case is
taken to cost as much as one of their later half.
"""

import argparse
import heapq
import json
import os
import subprocess
import sys
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import Executor
from importlib import import_module
from pathlib import Path
from statistics import mean, median
from tempfile import TemporaryDirectory
from time import process_time

from check import time_command
from repair import build_core

from poqi.checking.requests import QuestionRequest
from poqi_checker.answer import answer
from poqi_checker.budget import Budget, Limits, Resource
from poqi_checker.poqi_protocol.planner.machines import Machines
from poqi_checker.poqi_protocol.planner.workers import Chunk, SearchOfChunk, SearchStoppedError
from poqi_checker.poqi_protocol.results.saved_cases import CaseFolder
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult
from poqi_checker.question import Question

ONE_VIEW = (
    "check -n 4 -f 1 --samples 2 --views 1 --network rounds --reading name_sample=yes "
    "--property total-order --engine plain --json"
)
"""The 128 cases of four nodes, one liar and two samples, cut to one view."""

MOST_RATIO = 1.3

QUESTIONS = {
    "whole-question": QuestionRequest(
        4, 1, ("total-order",), readings=("name_sample=yes",), network="rounds", samples=2
    ),
    "repair": QuestionRequest(
        4,
        1,
        ("agreement", "termination"),
        readings=("timeout=vote", "own_vote=returned"),
        samples=1,
        abstract=("rewards", "heard"),
    ),
}

WORKERS = 1, 8, 32

_HAS_REPAIR = "POQI_HAS_REPAIR"
"""The variable that is set in the process which imports the patched core."""


def compare_with_dask(repeats: int) -> None:
    """Print the wall time of both commands, which run in turns."""
    from distributed import Client, LocalCluster

    # With a wildcard host, or without processes, Dask would connect a socket to a public address.
    here = {"dashboard": False, "dashboard_address": "127.0.0.1:0"}
    cluster = LocalCluster(
        n_workers=2,
        threads_per_worker=1,
        processes=True,
        protocol="tcp://",
        host="127.0.0.1",
        dashboard_address=None,
        worker_dashboard_address=None,
        scheduler_kwargs=here,
        memory_limit=0,
    )
    with cluster, Client(cluster) as client, TemporaryDirectory() as folder:
        client.run(_start_worker)
        time_command(sys.executable, f"{ONE_VIEW} --predictions AAB?,BBB?", folder)  # The cache.
        seconds: dict[str, list[float]] = {"--workers 2": [], "--dask": []}
        for _ in range(repeats):
            for name, value in zip(seconds, ("", cluster.scheduler_address), strict=True):
                timing = time_command(sys.executable, f"{ONE_VIEW} {name} {value}", folder)
                report = json.loads(timing.printed)
                assert report["verdict"] == "holds"
                seconds[name].append(timing.wall)
    for name, some in seconds.items():
        print(f"{name:>12} {median(some):6.1f} s ({min(some):.1f} to {max(some):.1f})")
    ratio = median(seconds["--dask"]) / median(seconds["--workers 2"])
    print(f"{'ratio':>12} {ratio:6.2f}")
    if ratio > MOST_RATIO:
        sys.exit(f"Dask takes more than {MOST_RATIO} times as long")


def _start_worker() -> None:
    import_module("poqi_checker.answer")


class NotedChunks(Machines):
    """Machines that note the chunks which the planner gives them, and then end the check."""

    chunks: Sequence[Chunk]
    search: SearchOfChunk

    def results_in_order(
        self,
        question: Question,
        chunks: Sequence[Chunk],
        search: SearchOfChunk,
        budget: Callable[[int], Budget],
        tell: object,
        keep: object,
        *,
        are_fixed: bool,
    ) -> Generator[InstanceResult]:
        """Note the task, and search nothing."""
        self.chunks, self.search = chunks, search
        yield from ()
        raise SearchStoppedError(Resource.CTRL_C)


def time_chunk(search: SearchOfChunk, chunk: Chunk) -> list[float]:
    """Return the CPU seconds up to the end of each case."""
    started, ends = process_time(), []
    for _ in search(chunk, Budget):
        ends.append(process_time() - started)
        print(f"case {len(ends)} of {len(chunk)}: {ends[-1]:.1f} s", file=sys.stderr, flush=True)
    assert len(ends) == len(chunk), "a property is violated"
    return ends


def extrapolate(ends: list[float], cases: int) -> list[float]:
    """Continue the times of :func:`time_chunk`, at the pace of their later half."""
    half = len(ends) // 2
    pace = (ends[-1] - [0, *ends][half]) / (len(ends) - half)
    return ends + [ends[-1] + pace * (more + 1) for more in range(cases - len(ends))]


def time_of_last_worker(seconds: Sequence[float], workers: int) -> float:
    """Return when chunks of so many ``seconds`` have ended, if each goes to a free worker."""
    free = [0.0] * workers
    for one in seconds:
        heapq.heapreplace(free, free[0] + one)
    return max(free)


def estimate(question: Question, sample: int | None, cases: int | None) -> None:
    """Print the estimated time and speed-up for each number of workers."""
    plans = {workers: NotedChunks(Executor(), workers, None) for workers in WORKERS}
    serial = []
    with TemporaryDirectory() as path:  # The folder spares the later plans the first case.
        for plan in plans.values():
            started, folder = process_time(), CaseFolder(Path(path), question, print)
            answer(question, Limits(shortest_work=0, machines=plan, case_folder=folder))
            serial.append(process_time() - started)
    print(f"{serial[0]:.0f} CPU seconds come before the chunks", flush=True)
    search, largest = plans[1].search, sorted(plans[1].chunks, key=len, reverse=True)
    known = {
        tuple(chunk): extrapolate(time_chunk(search, chunk[:cases]), len(chunk))
        for chunk in largest[: sample or 0]
    }

    def seconds_of(chunk: Chunk) -> float:
        if sample is None and tuple(chunk) not in known:
            known[tuple(chunk)] = time_chunk(search, chunk)
        measured = [known[tuple(chunk)]] if tuple(chunk) in known else known.values()
        return mean(ends[len(chunk) - 1] for ends in measured)

    print(f"{'workers':>8}{'chunks':>8}{'CPU s':>8}{'time, s':>9}{'speed-up':>10}")
    times = {}
    for workers, plan in plans.items():
        seconds = [*map(seconds_of, plan.chunks)]
        times[workers] = serial[0] + time_of_last_worker(seconds, workers)
        cells = f"{len(seconds):8}{serial[0] + sum(seconds):8.0f}{times[workers]:9.0f}"
        print(f"{workers:8}{cells}{times[1] / times[workers]:10.1f}", flush=True)


def main() -> None:
    """Run one of the three measurements."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("what", choices=["dask", *QUESTIONS])
    parser.add_argument("--repeats", type=int, default=1)
    parser.add_argument("--sample", type=int, metavar="K", help="search only so many chunks")
    parser.add_argument("--cases", type=int, metavar="N", help="search only so many cases of each")
    options = parser.parse_args()
    if options.what == "dask":
        compare_with_dask(options.repeats)
    elif options.what == "repair" and _HAS_REPAIR not in os.environ:
        with TemporaryDirectory() as folder:
            build_core(folder, None)
            path = os.pathsep.join([folder, *filter(None, [os.environ.get("PYTHONPATH")])])
            patched = os.environ | {"PYTHONPATH": path, _HAS_REPAIR: "1"}
            sys.exit(subprocess.call([sys.executable, *sys.argv], env=patched))
    else:
        estimate(QUESTIONS[options.what].build_question("plain"), options.sample, options.cases)


if __name__ == "__main__":
    main()
