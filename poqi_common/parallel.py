"""Pools of forked worker processes, which stop on Ctrl-C or when their parent dies.

Each worker has a pipe of its own, and the parent starts no thread.  So a worker can be forked or
killed at any moment.  ``ProcessPoolExecutor`` allows neither: a forked process may inherit a lock
that one of its threads holds, and a killed worker may leave half a result in the common pipe.
"""

import multiprocessing
import os
import pickle
import signal
import sys
import threading
import warnings
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from itertools import islice
from multiprocessing import parent_process
from multiprocessing.connection import Connection, wait
from multiprocessing.context import BaseContext
from multiprocessing.process import BaseProcess
from traceback import format_exc
from typing import NamedTuple, cast

from poqi_common.interrupt import interrupted, remember_ctrl_c
from poqi_common.rule_errors import blame_edit

_PAUSE = 0.1
"""Seconds for which the parent waits for a result before it does something else."""
_AHEAD = 16
"""The results of each worker that may wait for an earlier one."""


def fork_context() -> BaseContext | None:
    """Return the ``fork`` context of :mod:`multiprocessing`; None if this process cannot use it.

    Windows has no ``fork``, some containers lack shared memory, and a worker has no workers.
    """
    if not hasattr(os, "fork") or multiprocessing.current_process().daemon:
        return None
    context = multiprocessing.get_context("fork")
    try:
        context.Lock()
    except ImportError, PermissionError, FileNotFoundError:
        return None
    return context


def start_forked(process: BaseProcess) -> None:
    """Start ``process``, without Python's warning that others, such as NumPy, have threads."""
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        process.start()


def serve_as_worker() -> None:
    """Let this worker process stop its search on Ctrl-C, and exit when its parent process dies."""
    signal.signal(signal.SIGINT, remember_ctrl_c)
    threading.Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    parent = parent_process()
    if parent is not None:
        wait([parent.sentinel])
        os._exit(1)


def in_processes[Item, Result](
    work: Callable[[Item], Result], items: Iterable[Item], workers: int
) -> Generator[tuple[Item, Result]]:
    """Apply ``work`` to each item in a process pool; yield ``(item, result)`` as each finishes.

    The workers inherit ``work``, so it need not be picklable.  Closing the generator kills them.

    Raises:
        BrokenProcessPool: a worker was killed.
    """
    if workers < 2 or fork_context() is None:
        yield from ((item, work(item)) for item in items)
        return
    listed = list(items)
    left = enumerate(listed)
    with closing(_Pool(work, workers)) as pool:
        pool.hand_out(left)
        while pool.is_busy:
            finished = pool.finished(None)
            pool.hand_out(left)
            for number, outcome in finished.items():
                yield listed[number], result_of(outcome)


def in_order[Item, Result](
    work: Callable[[Item], Result],
    items: Iterable[Item],
    workers: int,
    *,
    is_fresh: bool = False,
    meanwhile: Callable[[], object] = lambda: None,
    hear: Callable[[object], None] = lambda news: None,
    if_killed: Callable[[], Result] | None = None,
) -> Generator[Result]:
    """Apply ``work`` to each item in a process pool, and yield the results in order.

    Closing the generator kills the workers.

    Args:
        work: the function, which the workers inherit.
        items: its arguments, which may be endless.
        workers: the number of processes.
        is_fresh: whether each item gets a new process, so that no item can affect another.
        meanwhile: called at least ten times a second while the next result is awaited.
        hear: called with what a worker passes to :func:`tell_parent`, as soon as that arrives.
        if_killed: returns the result of an item whose worker was killed; the others then go on.

    Raises:
        BrokenProcessPool: a worker was killed, and there is no ``if_killed``.
    """
    if workers < 2 or fork_context() is None:
        yield from map(work, items)
        return
    left, due = enumerate(items), 0
    early: dict[int, Result | Failure] = {}
    with closing(_Pool(work, workers, is_fresh=is_fresh, hear=hear, if_killed=if_killed)) as pool:
        while True:
            pool.hand_out(islice(left, max(0, _AHEAD * workers - len(early))))
            if due in early:
                yield result_of(early.pop(due))
                due += 1
                early |= pool.finished(0)
            elif pool.is_busy:
                early |= pool.finished(_PAUSE)
                if interrupted():  # A signal can have reached this process alone.
                    pool.interrupt()
                meanwhile()
            else:
                return


@contextmanager
def in_background[Result](
    work: Callable[[], Result], workers: int
) -> Iterator[Callable[[], Result]]:
    """Begin ``work`` in a forked process, and yield a function that waits for its result.

    With one worker, or if this process cannot fork, ``work`` is done at once.
    """
    if workers < 2 or fork_context() is None:
        result = work()
        yield lambda: result
        return
    with closing(_Worker[None, Result](lambda _: work())) as worker:

        def wait_for_result() -> Result:
            while not worker.pipe.poll(_PAUSE):
                if interrupted():
                    worker.interrupt()
            return result_of(worker.outcome())

        worker.begin(None)
        yield wait_for_result


_to_parent: list[Callable[[object], None]] = []
"""In a worker process, the function that writes to its pipe; empty in any other process."""


def tell_parent(news: object) -> None:
    """Send ``news`` from a worker of :func:`in_order` to its parent, before the work has ended."""
    _to_parent[0](_News(news))


class _News(NamedTuple):
    content: object


class Failure:
    """An error in a worker, with its traceback as text, since a traceback cannot be pickled."""

    def __init__(self, error: BaseException) -> None:
        blamed = blame_edit(error)
        self.traceback = format_exc()
        try:
            self.error: BaseException = pickle.loads(pickle.dumps(error))
        except Exception:
            self.error = RuntimeError(f"{type(error).__name__}: {error}")
            if blamed:
                self.error.add_note(blamed)


def result_of[Result](outcome: Result | Failure) -> Result:
    """Return the result of a worker, or raise its error."""
    if isinstance(outcome, Failure):
        raise outcome.error from Exception(f"in a worker process:\n{outcome.traceback}")
    return outcome


class _Worker[Item, Result]:
    """A forked process that applies a function to one item at a time."""

    def __init__(self, work: Callable[[Item], Result]) -> None:
        self.pipe, other_end = multiprocessing.Pipe()
        context = multiprocessing.get_context("fork")
        self._process = context.Process(target=_serve, args=(work, other_end), daemon=True)
        with other_end:  # Only the worker keeps it, so the pipe ends when the worker does.
            start_forked(self._process)

    def begin(self, item: Item) -> None:
        with suppress(OSError):  # The worker has died, which ``outcome`` reports.
            self.pipe.send(item)

    def outcome(self, if_killed: Callable[[], Result] | None = None) -> Result | Failure:
        try:
            return cast("Result | Failure", self.pipe.recv())
        except EOFError, OSError:
            if if_killed is not None:
                self.close()
                return if_killed()
            from concurrent.futures.process import BrokenProcessPool  # Lazy import: it is slow.

            raise BrokenProcessPool("a worker process was killed") from None

    def interrupt(self) -> None:
        if self._process.pid is not None and self._process.is_alive():
            os.kill(self._process.pid, signal.SIGINT)

    def close(self) -> None:
        self._process.kill()
        self._process.join()
        self.pipe.close()


def _serve[Item, Result](work: Callable[[Item], Result], pipe: Connection[object, Item]) -> None:
    serve_as_worker()
    _to_parent[:] = [pipe.send]
    with suppress(EOFError, ConnectionError):  # The parent has died.
        while True:
            item = pipe.recv()
            try:
                result = work(item)
                _flush_output()
                pipe.send(result)
            except BaseException as error:
                _flush_output()
                pipe.send(Failure(error))


def _flush_output() -> None:
    """Write what the work has printed; it would be lost when the worker is killed."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):  # The stream is missing or closed.
            stream.flush()


class _Pool[Item, Result]:
    """Up to ``size`` workers, which are forked when there is an item for them."""

    def __init__(
        self,
        work: Callable[[Item], Result],
        size: int,
        *,
        is_fresh: bool = False,
        hear: Callable[[object], None] = lambda news: None,
        if_killed: Callable[[], Result] | None = None,
    ) -> None:
        self._work, self._size, self._is_fresh, self._hear = work, size, is_fresh, hear
        self._if_killed = if_killed
        self._idle: list[_Worker[Item, Result]] = []
        self._busy: dict[_Worker[Item, Result], int] = {}
        """The number of the item that each worker has."""

    @property
    def is_busy(self) -> bool:
        return bool(self._busy)

    def hand_out(self, items: Iterator[tuple[int, Item]]) -> None:
        """Give the next of the numbered ``items`` to each worker that has none."""
        for number, item in islice(items, self._size - len(self._busy)):
            worker = self._idle.pop() if self._idle else _Worker(self._work)
            self._busy[worker] = number
            worker.begin(item)

    def finished(self, seconds: float | None) -> dict[int, Result | Failure]:
        """Return the outcomes by the numbers of their items; wait up to ``seconds`` for one."""
        ready, outcomes = wait([worker.pipe for worker in self._busy], seconds), {}
        for worker in [worker for worker in self._busy if worker.pipe in ready]:
            outcome = worker.outcome(self._if_killed)
            if isinstance(outcome, _News):
                self._hear(outcome.content)
                continue
            outcomes[self._busy[worker]] = outcome
            del self._busy[worker]
            if self._is_fresh or worker.pipe.closed:
                worker.close()
            else:
                self._idle.append(worker)
        return outcomes

    def interrupt(self) -> None:
        """Send SIGINT to the busy workers, so that they return what they have so far."""
        for worker in self._busy:
            worker.interrupt()

    def close(self) -> None:
        for worker in (*self._idle, *self._busy):
            worker.close()
