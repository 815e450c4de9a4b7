"""A fresh process: a fork that waits, with all variables as they were before a check began.

That fork runs none of the user's code.  It forks once more for each job, and kills a child that is
stuck or whose check has ended.  A child is stuck if it waits for a thread, since a fork has none of
its parent's.
"""

import os
import pickle
import re
import select
import signal
import sys
import time
import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from types import TracebackType
from typing import BinaryIO, NoReturn, Self, cast

_LEAST_PATIENCE, _MOST_PATIENCE = 2, 60
_PAUSE = 0.1
"""Seconds between two looks at whether the check has ended."""
_GNU_OPENMP, _SOFT_PAUSE = re.compile(rb"/.*/libgomp[^/\n]*\.so[.\d]*$", re.MULTILINE), 1


def end_threads_of_openmp() -> None:
    """End the idle threads of GNU OpenMP, for which a fork would wait; it starts them again."""
    with suppress(OSError):  # Only Linux has this file.
        for library in set(_GNU_OPENMP.findall(Path("/proc/self/maps").read_bytes())):
            import ctypes  # Lazy import: few programs use OpenMP.

            with suppress(OSError, AttributeError):  # The function is new in GCC 9.
                ctypes.CDLL(os.fsdecode(library)).omp_pause_resource_all(_SOFT_PAUSE)


def patience_since(began: float) -> float:
    """Return the seconds after which a fork counts as stuck, in work that ``began`` at that time.

    A fork only repeats a little of that work, so it does not take longer than all of it.
    """
    return min(_LEAST_PATIENCE + time.monotonic() - began, _MOST_PATIENCE)


class FreshProcess[Job, Result]:
    """A context in which some jobs can be done once, each as if nothing had run since its start.

    Jobs and results must be picklable.  If no fork works, this process does the jobs.
    """

    def __init__(self, work: Callable[[Job], Result], is_last: Callable[[Result], bool]) -> None:
        """Prepare to do jobs with ``work``; none is done after a result that ``is_last``."""
        self._work, self._is_last = work, is_last
        self._began, self._parent = time.monotonic(), os.getpid()
        self._waiting: _Fork | None = None
        self._has_jobs = self._is_stopped = False

    def __enter__(self) -> Self:
        if hasattr(os, "fork"):
            end_threads_of_openmp()
            with suppress(OSError):
                self._waiting = _Fork(self._serve)
        return self

    def __exit__(
        self, kind: type | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._waiting is not None:
            self._waiting.stop(signal.SIGTERM if self._has_jobs else signal.SIGKILL)

    def results(self, jobs: Sequence[Job]) -> list[Result]:
        """Return the result of each job, up to one that is the last."""
        done = list[Result]()
        if self._waiting is not None and jobs:
            self._has_jobs = True
            with suppress(OSError):
                self._waiting.requests.write(pickle.dumps((jobs, patience_since(self._began))))
                self._waiting.requests.flush()
                if answer := self._waiting.answer():
                    done = pickle.loads(answer)
        return self.results_here(jobs, done)

    def results_here(self, jobs: Sequence[Job], done: Sequence[Result] = ()) -> list[Result]:
        """Return :meth:`results`, but do the jobs in this process, unless they are ``done``."""
        results = list(done)
        while self._goes_on(jobs, results):
            results.append(self._work(jobs[len(results)]))
        return results

    def _goes_on(self, jobs: Sequence[Job], results: Sequence[Result]) -> bool:
        return len(results) < len(jobs) and not any(map(self._is_last, results[-1:]))

    def _serve(self, requests: BinaryIO) -> list[Result]:
        """Wait for the jobs, and return their results, up to one that no fork can do."""
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        if not self._is_ready(requests, float("inf")):
            return []
        jobs, patience = cast("tuple[Sequence[Job], float]", pickle.load(requests))
        # From now on there can be a child, which must not be left behind.
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "_is_stopped", True))
        results = list[Result]()
        while self._goes_on(jobs, results):
            child = _Fork(lambda _: self._work(jobs[len(results)]))
            answer = child.answer() if self._is_ready(child.answers, patience) else b""
            child.stop(signal.SIGKILL)
            if not answer:
                break
            results.append(pickle.loads(answer))
        return results

    def _is_wanted(self) -> bool:
        return not self._is_stopped and os.getppid() == self._parent

    def _is_ready(self, pipe: BinaryIO, seconds: float) -> bool:
        """Wait until a pipe can be read; return False after ``seconds``, or after the check."""
        waiting, ends = select.poll(), time.monotonic() + seconds
        waiting.register(pipe)
        while self._is_wanted() and time.monotonic() < ends:
            if waiting.poll(1000 * _PAUSE):
                return True
        return False


class _Fork:
    """A child process that calls one function, and answers with its pickled result.

    Attributes:
        requests: the pipe to the child, whose other end the function gets.
        answers: the pipe from the child.
    """

    def __init__(self, work: Callable[[BinaryIO], object]) -> None:
        for stream in sys.stdout, sys.stderr:
            with suppress(Exception):
                stream.flush()  # The child would print what is waiting there again.
        requests, answers = os.pipe(), os.pipe()
        self.requests, self.answers = os.fdopen(requests[1], "wb"), os.fdopen(answers[0], "rb")
        with os.fdopen(requests[0], "rb") as reading, os.fdopen(answers[1], "wb") as writing:
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                self._child = os.fork()  # Python warns of other threads.
            if not self._child:
                self._answer(work, reading, writing)

    def _answer(
        self, work: Callable[[BinaryIO], object], requests: BinaryIO, answers: BinaryIO
    ) -> NoReturn:
        try:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            self.requests.close()
            self.answers.close()
            # Its own children may keep the pipe open, so the answer must tell where it ends.
            answers.write(pickle.dumps(pickle.dumps(work(requests))))
            answers.flush()
        finally:
            os._exit(0)

    def answer(self) -> bytes:
        """Wait for the pickled result; it is empty if the child has failed."""
        with suppress(OSError, EOFError, pickle.UnpicklingError):
            return cast("bytes", pickle.load(self.answers))
        return b""

    def stop(self, how: signal.Signals) -> None:
        """End the child with a signal."""
        for pipe in self.requests, self.answers:
            with suppress(OSError):
                pipe.close()
        with suppress(OSError):  # A program may have Python reap its children.
            os.kill(self._child, how)
            os.waitpid(self._child, 0)
