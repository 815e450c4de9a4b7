"""Pools of forked worker processes, which stop on Ctrl-C or when their parent dies."""

import multiprocessing
import os
import signal
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, as_completed
from concurrent.futures import wait as wait_for_futures
from contextlib import contextmanager, suppress
from itertools import islice
from multiprocessing import parent_process
from multiprocessing.connection import wait
from multiprocessing.context import BaseContext
from typing import TYPE_CHECKING, TypeVar, TypeVarTuple, cast

from poqi_common.interrupt import interrupted, remember_ctrl_c

if TYPE_CHECKING:
    from concurrent.futures import ProcessPoolExecutor


Given = TypeVarTuple("Given")


@contextmanager
def worker_pool(
    workers: int, begin: Callable[[*Given], None], *given: *Given
) -> Iterator["ProcessPoolExecutor | None"]:
    """Yield a pool of forked worker processes, each initialized with ``begin(*given)``.

    Yields None if ``workers`` is 1 or this process cannot fork: Windows has no ``fork``, and some
    containers lack the shared memory that a pool needs.  An exception in the ``with`` block kills
    the workers instead of waiting for them.
    """
    context = fork_context() if workers > 1 else None
    if context is None:
        yield None
        return
    # Lazy import: it is slow, and a single worker does not need it.
    from concurrent.futures import ProcessPoolExecutor

    pool = ProcessPoolExecutor(workers, context, begin, given)
    try:
        yield pool
        pool.shutdown(cancel_futures=True)
    except BaseException:
        for process in multiprocessing.active_children():
            process.kill()
        raise
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


def fork_context() -> BaseContext | None:
    """Return the ``fork`` context of :mod:`multiprocessing`; None if it is unavailable."""
    if not hasattr(os, "fork"):
        return None
    context = multiprocessing.get_context("fork")
    try:
        context.Lock()
    except (ImportError, PermissionError, FileNotFoundError):
        return None
    return context


def serve_as_worker() -> None:
    """Let this worker process stop its search on Ctrl-C, and exit when its parent process dies."""
    signal.signal(signal.SIGINT, remember_ctrl_c)
    threading.Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    parent = parent_process()
    if parent is not None:
        wait([parent.sentinel])
        os._exit(1)


Item = TypeVar("Item")
Result = TypeVar("Result")


def in_processes(
    work: Callable[[Item], Result], items: Iterable[Item], workers: int
) -> Iterator[tuple[Item, Result]]:
    """Apply ``work`` to each item in a process pool; yield ``(item, result)`` as each finishes.

    The workers exit when the parent process does.
    """
    # Forked workers inherit the function, so it need not be picklable.
    with worker_pool(workers, _begin, cast("Callable[[object], object]", work)) as pool:
        if pool is None:
            for item in items:
                yield item, work(item)
            return
        asked = {pool.submit(_do, item): item for item in items}
        for future in as_completed(asked):
            yield asked[future], cast("Result", future.result())


def in_order(
    work: Callable[[Item], Result],
    items: Iterable[Item],
    workers: int,
    *,
    is_fresh: bool = False,
    meanwhile: Callable[[], object] = lambda: None,
) -> Iterator[Result]:
    """Apply ``work`` to each item in a process pool, and yield the results in order.

    Args:
        work: the function, which the workers inherit.
        items: its arguments, which may be endless.
        workers: the number of processes.
        is_fresh: whether each item gets a new process, so that no item can affect another.
        meanwhile: called ten times a second while the next result is awaited.
    """
    left, asked = iter(items), deque[Future[object]]()
    inherited = cast("Callable[[object], object]", work)
    with worker_pool(workers, _begin, inherited) as pool:
        if pool is None:
            yield from map(work, left)
            return
        while True:
            for item in islice(left, (workers if is_fresh else 16 * workers) - len(asked)):
                if is_fresh:
                    single = type(pool)(1, fork_context(), _begin, (inherited,))
                    asked.append(single.submit(_do, item))
                    single.shutdown(wait=False)
                else:
                    asked.append(pool.submit(_do, item))
            if not asked:
                return
            while wait_for_futures([asked[0]], 0.1).not_done:
                meanwhile()
            yield cast("Result", asked.popleft().result())


_work: list[Callable[[object], object]] = []
"""One-element list with the function that this worker runs; empty in the main process."""


@contextmanager
def in_background(work: Callable[[], Result], workers: int) -> Iterator[Callable[[], Result]]:
    """Begin ``work`` in a forked process, and yield a function that waits for its result.

    With one worker, or if this process cannot fork, ``work`` is done at once.  Unlike a pool, this
    starts no thread here, so the caller can go on to fork workers of its own.
    """
    if workers == 1 or fork_context() is None:
        result = work()
        yield lambda: result
        return
    context = multiprocessing.get_context("fork")
    receiving, sending = context.Pipe(duplex=False)

    def serve() -> None:
        serve_as_worker()
        with suppress(Exception):  # The parent then repeats the work, and so gets the error.
            sending.send(work())

    def wait_for_result() -> Result:
        while not receiving.poll(0.1):
            if interrupted() and process.pid is not None:
                os.kill(process.pid, signal.SIGINT)
        try:
            return cast("Result", receiving.recv())
        except EOFError:
            return work()

    process = context.Process(target=serve)
    process.start()
    sending.close()
    try:
        yield wait_for_result
    finally:
        process.kill()
        process.join()
        receiving.close()


def _begin(work: Callable[[object], object]) -> None:
    """Initialize a worker process, and store the function that it runs."""
    serve_as_worker()
    _work.append(work)


def _do(item: object) -> object:
    """Apply the function that :func:`_begin` stored to one item."""
    return _work[0](item)
