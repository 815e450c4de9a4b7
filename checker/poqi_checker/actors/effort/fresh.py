"""A fresh process: a fork that waits, with all variables as they were before a check began."""

import os
import pickle
import select
import signal
import sys
import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress
from types import TracebackType
from typing import BinaryIO, Generic, NoReturn, Self, TypeVar, cast

Job = TypeVar("Job")
Result = TypeVar("Result")

_PATIENCE = 60
"""Seconds after which a fork counts as stuck, as on a lock that another thread was holding."""


class FreshProcess(Generic[Job, Result]):
    """A context in which some jobs can be done once, each as if nothing had run since its start.

    Jobs and results must be picklable.  If no fork works, this process does the jobs.
    """

    def __init__(self, work: Callable[[Job], Result]) -> None:
        self._work = work
        self._fork: _Fork[Sequence[Job], list[Result]] | None = None

    def __enter__(self) -> Self:
        if hasattr(os, "fork"):
            with suppress(OSError):
                self._fork = _Fork(self._each_in_a_fork)
        return self

    def __exit__(
        self, kind: type | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._fork is not None:
            self._fork.stop()

    def results(self, jobs: Sequence[Job]) -> list[Result]:
        """Return the result of each job."""
        if self._fork is not None and jobs:
            with suppress(OSError, EOFError):
                return self._fork.result(jobs)
        return list(map(self._work, jobs))

    def _each_in_a_fork(self, jobs: Sequence[Job]) -> list[Result]:
        results = []
        for job in jobs[:-1]:
            fork = _Fork(self._work)
            try:
                results.append(fork.result(job))
            finally:
                fork.stop()
        return [*results, self._work(jobs[-1])]


class _Fork(Generic[Job, Result]):
    """A child process that waits for one job; it ends if this process does."""

    def __init__(self, work: Callable[[Job], Result]) -> None:
        for stream in sys.stdout, sys.stderr:
            with suppress(Exception):
                stream.flush()  # The child would print what is waiting there again.
        jobs, results = os.pipe(), os.pipe()
        self._jobs, self._results = os.fdopen(jobs[1], "wb"), os.fdopen(results[0], "rb")
        with os.fdopen(jobs[0], "rb") as reading, os.fdopen(results[1], "wb") as writing:
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                self._child = os.fork()  # Python warns of other threads; see _PATIENCE.
            if not self._child:
                self._serve(work, reading, writing)

    def _serve(self, work: Callable[[Job], Result], jobs: BinaryIO, results: BinaryIO) -> NoReturn:
        try:
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            self._jobs.close()
            results.write(pickle.dumps(work(pickle.load(jobs))))
            results.flush()
        finally:
            os._exit(0)

    def result(self, job: Job) -> Result:
        """Hand over the job, and wait for its result.

        Raises:
            OSError, EOFError: the child has failed.
        """
        self._jobs.write(pickle.dumps(job))
        self._jobs.flush()
        waiting = select.poll()
        waiting.register(self._results)
        if not waiting.poll(1000 * _PATIENCE):
            raise TimeoutError
        return cast("Result", pickle.load(self._results))

    def stop(self) -> None:
        """End the child."""
        with suppress(OSError):  # A program may have Python reap its children.
            os.kill(self._child, signal.SIGKILL)
            os.waitpid(self._child, 0)
        for file in self._jobs, self._results:
            with suppress(OSError):
                file.close()
