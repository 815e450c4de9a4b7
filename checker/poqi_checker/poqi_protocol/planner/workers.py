"""Search chunks of instances in worker processes, and return the results in their order."""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial
from itertools import takewhile
from typing import NamedTuple

from poqi_checker.budget import Budget, Resource, Work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult
from poqi_checker.progress import SharedProgress, WorkerProgress, report_progress
from poqi_common.parallel import fork_context, in_order, tell_parent
from poqi_common.resources import occupied_kibibytes

type Chunk = Sequence[Instance]
"""Instances that one process searches in a row, so that they share its caches."""

type SearchOfChunk = Callable[[Chunk, Callable[[], Budget]], Iterator[InstanceResult]]
"""A function that searches a chunk; its second argument gives the budget for each instance."""

type Keep = Callable[[InstanceResult], None]
"""A function that gets each result as soon as its search has ended, and so not in their order."""


class SearchStoppedError(Exception):
    """The workers will not send the next result, for this ``reason``."""

    def __init__(self, reason: Resource) -> None:
        super().__init__(reason)
        self.reason = reason


class SearchedChunk(NamedTuple):
    """The results of a chunk, and the number of workers among which the memory was divided.

    ``ceiling`` is the KiB that an executor has allowed the worker, if its share was no less.
    """

    results: list[InstanceResult]
    sharers: int
    ceiling: int | None = None


type Attempt = Callable[[Iterator[int], int], Generator[SearchedChunk | None]]
"""A function that searches the numbered chunks with so many workers; None is a killed worker."""


def results_that_fit(chunks: int, attempt: Attempt, workers: int) -> Generator[InstanceResult]:
    """Yield the results of so many ``chunks``; repeat one that loses its worker, or lacks memory.

    Nobody knows beforehand what a chunk needs.  So if its share of the memory is too small, the
    running chunks are finished, and half as many workers go on.

    Raises:
        SearchStoppedError: a chunk has lost two workers.
    """
    finished: dict[int, list[InstanceResult]] = {}
    lost: set[int] = set()
    failed: list[int] = []
    due = 0
    while left := [index for index in range(due, chunks) if index not in finished]:
        failed.clear()
        with closing(attempt(takewhile(lambda _: not failed, left), workers)) as outcomes:
            for outcome, index in zip(outcomes, left, strict=False):
                if outcome is None:
                    if index in lost:
                        raise SearchStoppedError(Resource.WORKER)
                    lost.add(index)
                    failed.append(index)
                elif outcome.sharers > 1 and outcome.results[-1].exhausted is Resource.MEMORY:
                    workers = min(workers, outcome.sharers // 2)
                    failed.append(index)
                else:
                    finished[index] = outcome.results
                while due in finished:
                    yield from finished.pop(due)
                    due += 1


def results_in_order(
    chunks: Sequence[Chunk],
    search: SearchOfChunk,
    budget: Callable[[int], Budget],
    workers: int,
    tell: Callable[[WorkerProgress], None],
    keep: Keep | None = None,
) -> Generator[InstanceResult]:
    """Yield the results of ``search`` for each chunk; closing the generator stops the workers.

    The workers are forked, so they see ``search`` as it is at the first result, and it need not be
    picklable.

    Args:
        chunks: the instances, in their order.
        search: the search of one chunk.
        budget: returns the budget for one of that many processes.
        workers: the most processes to use.
        tell: called periodically with the progress of the workers.
        keep: called in this process with each result, also while its chunk goes on.

    Raises:
        SearchStoppedError: a chunk has lost two workers.
    """

    def hear(result: object) -> None:
        assert isinstance(result, InstanceResult)
        if keep is not None:
            keep(result)

    def search_here(some: Iterable[Chunk]) -> Iterator[InstanceResult]:
        for chunk in some:
            for result in search(chunk, lambda: budget(1)):
                hear(result)
                yield result

    def attempt(some: Iterator[int], processes: int) -> Generator[SearchedChunk | None]:
        if processes < 2:
            return (SearchedChunk([*search_here([chunks[index]])], 1) for index in some)
        progress = SharedProgress(processes)

        def search_chunk(index: int) -> SearchedChunk | None:
            progress.reserve_part()
            results = []
            for result in _search_and_report(chunks[index], search, lambda: budget(processes)):
                if keep is not None:
                    tell_parent(result)
                results.append(result)
            return SearchedChunk(results, processes)

        return in_order(
            search_chunk,
            some,
            processes,
            meanwhile=lambda: tell(progress.read()),
            hear=hear,
            if_killed=lambda: None,
        )

    workers = min(workers, len(chunks))
    if workers < 2 or fork_context() is None:
        yield from search_here(chunks)
    else:
        yield from results_that_fit(len(chunks), attempt, workers)


def _search_and_report(
    chunk: Chunk, search: SearchOfChunk, budget: Callable[[], Budget]
) -> Iterator[InstanceResult]:
    """Search one chunk in a worker process, and report the progress to its parent."""
    finished_states = 0

    def report(work: Work, states: int, depth: int, frontier: int) -> None:
        states += finished_states
        report_progress(WorkerProgress(states, depth, frontier, occupied_kibibytes(), *work.views))

    def budget_with_reports() -> Budget:
        usual = budget()
        return replace(usual, progress=partial(report, usual.work))

    for result in search(chunk, budget_with_reports):
        yield result
        finished_states += result.states
    report_progress(WorkerProgress(kibibytes=occupied_kibibytes()))
