"""Draw the random runs of a check in a second process, a little ahead of their turns.

The runs depend on nothing that the other methods do.  So a worker draws the same runs as the main
process would, which takes them over one by one when they are due.  The answer is then the same with
and without a worker, and if the worker dies or is stuck, the main process draws the runs again.
"""

import mmap
import multiprocessing
import os
import signal
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from itertools import islice
from multiprocessing.connection import Connection
from typing import cast

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_common.parallel import fork_context, serve_as_worker, start_forked
from poqi_common.resources import occupied_kibibytes
from poqi_custom.effort.fresh import end_threads_of_openmp, patience_since
from poqi_custom.fuzzing.series import DrawnRun
from poqi_custom.processes.errors import method_timeout

_LEAD = 3_000_000
"""The work by which the worker may be ahead; runs that never become due waste its core."""
_PAUSE = 0.02
"""Seconds for which either process waits before it looks again."""
_ROOM = 300 * 1024
"""The memory that must be left for a worker, in KiB, beside a copy of the main process."""
_TAKEN, _KIBIBYTES = range(2)
"""The shared numbers: the work that was taken over, and the memory that the worker has added."""


def _end_if_failed(sent: Future[None]) -> None:
    if sent.exception() is not None:
        os._exit(1)


class RandomWorker:
    """A forked process that continues a series of random runs."""

    def __init__(self, runs: Iterator[DrawnRun]) -> None:
        """Start the process; ``runs`` must not be used otherwise from now on.

        Raises:
            OSError: the system has no room for another process.
        """
        self._runs, self._shared = runs, memoryview(mmap.mmap(-1, 16)).cast("q")
        self._began = time.monotonic()
        self._received, sending = multiprocessing.Pipe(duplex=False)
        context = multiprocessing.get_context("fork")
        self._process = context.Process(target=self._serve, args=(sending,), daemon=True)
        end_threads_of_openmp()
        with sending:
            start_forked(self._process)

    @staticmethod
    def fits(budget: Budget) -> bool:
        """Return whether there is a core and memory for a worker, and this process can fork."""
        if budget.threads < 2 or fork_context() is None:
            return False
        return budget.has_memory(budget.memory() + _ROOM)

    @property
    def kibibytes(self) -> int:
        """The memory that the worker has taken since it began."""
        return self._shared[_KIBIBYTES]

    def _serve(self, sending: Connection[DrawnRun | None, None]) -> None:
        serve_as_worker()
        signal.signal(signal.SIGALRM, signal.SIG_DFL)  # A timer does not survive a fork.
        drawn, inherited = 0, occupied_kibibytes()
        # The main process meets an error again when it draws the runs itself, and reports it.
        with suppress(BaseException), method_timeout(), bounded_by(Budget()):
            # A pipe holds fewer runs than a turn takes.
            sender = ThreadPoolExecutor(1)
            for run in self._runs:
                sender.submit(sending.send, run).add_done_callback(_end_if_failed)
                drawn += run.work
                self._shared[_KIBIBYTES] = max(0, occupied_kibibytes() - inherited)
                while drawn > self._shared[_TAKEN] + _LEAD:
                    time.sleep(_PAUSE)
            sender.submit(sending.send, None).result()
        os._exit(0)

    def runs(self, budget: Budget) -> Iterator[DrawnRun]:
        """Yield the runs, and count the work of each as if it had been drawn here.

        Raises:
            ExhaustedError: a limit of ``budget`` was reached while a run was awaited.
        """
        taken = 0
        while self._has_answered(budget):
            try:
                run = cast("DrawnRun | None", self._received.recv())
            except EOFError, OSError:
                break
            if run is None:
                return
            taken += 1
            self._shared[_TAKEN] += run.work
            budget.work.done += run.work
            yield run
        self.stop()
        for run in islice(self._runs, taken):
            budget.work.done -= run.work  # It is counted already.
        yield from self._runs

    def _has_answered(self, budget: Budget) -> bool:
        """Wait for the worker; return False if it is stuck, as on a library's threads."""
        ends = time.monotonic() + patience_since(self._began)
        while not self._received.poll(_PAUSE):
            if not budget.spend(0, 0):
                raise ExhaustedError
            if time.monotonic() > ends:
                return False
        return True

    def stop(self) -> None:
        """End the process."""
        self._process.kill()
        self._process.join()
        self._received.close()
        self._shared[_KIBIBYTES] = 0
