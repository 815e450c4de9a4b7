"""Process pool for ``certify``, ``robustness`` and ``paper tables``."""

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import as_completed
from typing import TypeVar, cast

from poqi_checker.worker_pool import serve_as_worker, worker_pool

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


_work: list[Callable[[object], object]] = []
"""One-element list with the function that this worker runs; empty in the main process."""


def _begin(work: Callable[[object], object]) -> None:
    """Initialize a worker process, and store the function that it runs."""
    serve_as_worker()
    _work.append(work)


def _do(item: object) -> object:
    """Apply the function that :func:`_begin` stored to one item."""
    return _work[0](item)
