"""Search shares of instances in worker processes, and return the results in their order."""

import multiprocessing
import os
import signal
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import suppress
from ctypes import c_bool
from dataclasses import replace
from typing import TypeAlias

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.planner.verdicts import InstanceResult
from poqi_checker.progress import SharedProgress, WorkerProgress, report_progress
from poqi_common.interrupt import interrupted
from poqi_common.parallel import serve_as_worker, worker_pool
from poqi_common.resources import occupied_kibibytes

Share: TypeAlias = Sequence[Instance]
"""Instances that one process searches in a row, so that they share its caches."""

SearchOfShare: TypeAlias = Callable[[Share, Callable[[], Budget]], Iterator[InstanceResult]]
"""A function that searches a share; its second argument gives the budget for each instance."""

_TELL_EVERY = 0.5
"""Seconds between two progress reports while worker processes are busy."""


def results_in_order(
    shares: Sequence[Share],
    search: SearchOfShare,
    budget: Callable[[int], Budget],
    workers: int,
    tell: Callable[[WorkerProgress], None],
) -> Generator[InstanceResult, None, None]:
    """Yield the results of ``search`` for each share; closing the generator stops the workers.

    The workers are forked, so they see ``search`` as it is at the first result, and it need not be
    picklable.

    Args:
        shares: the instances, in their order.
        search: the search of one share.
        budget: returns the budget for one of that many processes.
        workers: the most processes to use.
        tell: called periodically with the progress of the workers.
    """
    workers = min(workers, len(shares))
    team = _Team(shares, search, lambda: budget(workers))
    with worker_pool(workers, team.serve) as pool:
        if pool is None:
            for share in shares:
                yield from search(share, lambda: budget(1))
            return
        team.prepare(workers)
        futures = [pool.submit(_work, index) for index in range(len(shares))]
        try:
            for future in futures:
                while not future.done():
                    with suppress(TimeoutError):
                        future.result(timeout=_TELL_EVERY)
                    tell(team.progress.read())
                    if interrupted():
                        _interrupt_workers()
                yield from future.result()
        except GeneratorExit:
            # The pool then ends in good order: a worker that is killed can leave half a result.
            team.is_dismissed.value = True


class _Team:
    """What the worker processes inherit."""

    def __init__(
        self, shares: Sequence[Share], search: SearchOfShare, budget: Callable[[], Budget]
    ) -> None:
        self._shares = shares
        self._search = search
        self._budget = budget

    def prepare(self, workers: int) -> None:
        """Create the shared memory, before the workers are forked."""
        self.progress = SharedProgress(workers)
        self.is_dismissed = multiprocessing.RawValue(c_bool, False)

    def serve(self) -> None:
        """Initialise a new worker process."""
        serve_as_worker()
        self.progress.reserve_part()
        _team.append(self)

    def work(self, index: int) -> list[InstanceResult]:
        """Search one share."""
        results: list[InstanceResult] = []

        def report(states: int, depth: int, frontier: int) -> None:
            states += sum(result.states for result in results)
            report_progress(WorkerProgress(states, depth, frontier, occupied_kibibytes()))

        def budget() -> Budget:
            return replace(self._budget(), progress=report, is_settled=self._is_dismissed)

        for result in () if self._is_dismissed() else self._search(self._shares[index], budget):
            results.append(result)
            if self._is_dismissed():
                break
        report_progress(WorkerProgress(kibibytes=occupied_kibibytes()))
        return results

    def _is_dismissed(self) -> bool:
        return bool(self.is_dismissed.value)


_team: list[_Team] = []
"""One-element list with the team of this worker process; empty in the main process."""


def _work(index: int) -> list[InstanceResult]:
    return _team[-1].work(index)


def _interrupt_workers() -> None:
    """Send SIGINT to the worker processes, so that they return their partial results."""
    for process in multiprocessing.active_children():
        if process.pid is not None:
            with suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGINT)
