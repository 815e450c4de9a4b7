"""Search chunks of instances in worker processes, and return the results in their order."""

import multiprocessing
import os
import signal
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from typing import TypeAlias

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult
from poqi_checker.progress import SharedProgress, WorkerProgress, report_progress
from poqi_common.interrupt import interrupted
from poqi_common.parallel import fork_context, in_order
from poqi_common.resources import occupied_kibibytes

Chunk: TypeAlias = Sequence[Instance]
"""Instances that one process searches in a row, so that they share its caches."""

SearchOfChunk: TypeAlias = Callable[[Chunk, Callable[[], Budget]], Iterator[InstanceResult]]
"""A function that searches a chunk; its second argument gives the budget for each instance."""


def results_in_order(
    chunks: Sequence[Chunk],
    search: SearchOfChunk,
    budget: Callable[[int], Budget],
    workers: int,
    tell: Callable[[WorkerProgress], None],
) -> Generator[InstanceResult, None, None]:
    """Yield the results of ``search`` for each chunk; closing the generator stops the workers.

    The workers are forked, so they see ``search`` as it is at the first result, and it need not be
    picklable.

    Args:
        chunks: the instances, in their order.
        search: the search of one chunk.
        budget: returns the budget for one of that many processes.
        workers: the most processes to use.
        tell: called periodically with the progress of the workers.
    """
    workers = min(workers, len(chunks))
    if workers < 2 or fork_context() is None:
        for chunk in chunks:
            yield from search(chunk, lambda: budget(1))
        return
    progress = SharedProgress(workers)

    def search_chunk(index: int) -> list[InstanceResult]:
        progress.reserve_part()
        return _search_and_report(chunks[index], search, lambda: budget(workers))

    def attend() -> None:
        tell(progress.read())
        if interrupted():
            _interrupt_workers()

    with closing(in_order(search_chunk, range(len(chunks)), workers, meanwhile=attend)) as searched:
        for results in searched:
            yield from results


def _search_and_report(
    chunk: Chunk, search: SearchOfChunk, budget: Callable[[], Budget]
) -> list[InstanceResult]:
    """Search one chunk in a worker process, and report the progress to its parent."""
    results: list[InstanceResult] = []
    finished_states = 0

    def report(states: int, depth: int, frontier: int) -> None:
        states += finished_states
        report_progress(WorkerProgress(states, depth, frontier, occupied_kibibytes()))

    for result in search(chunk, lambda: replace(budget(), progress=report)):
        results.append(result)
        finished_states += result.states
    report_progress(WorkerProgress(kibibytes=occupied_kibibytes()))
    return results


def _interrupt_workers() -> None:
    """Send SIGINT to the worker processes, so that they return their partial results."""
    for process in multiprocessing.active_children():
        if process.pid is not None:
            with suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGINT)
