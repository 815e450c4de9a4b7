"""Search chunks of instances on any :class:`concurrent.futures.Executor`.

An executor replaces lost workers by itself, and sends no code.  It returns a chunk only at its end,
and cannot stop a running one.  The subclasses for Dask and Ray add both, through a :class:`Line`.
"""

import pickle
import sys
import time
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Executor, Future, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from threading import Lock
from uuid import uuid4

from poqi_checker.budget import Budget, Resource
from poqi_checker.instance import Instance, QuestionError
from poqi_checker.poqi_protocol.planner.workers import (
    Chunk,
    Keep,
    SearchedChunk,
    SearchOfChunk,
    SearchStoppedError,
    results_in_order,
    results_that_fit,
)
from poqi_checker.poqi_protocol.results.check_identity import (
    describe_code,
    identify_check,
    list_differences,
)
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult
from poqi_checker.progress import WorkerProgress
from poqi_checker.question import Question
from poqi_common.interrupt import interrupted
from poqi_common.parallel import Failure, result_of
from poqi_common.resources import affordable_mebibytes, cores, occupied_kibibytes, share_of_memory
from poqi_traces.itf.codec import Json

_PAUSE = 0.1
"""Seconds for which a result is awaited before the progress and Ctrl-C are looked at."""

_GRACE = 2.0
"""Seconds after the time limit in which the workers may still send what they have found."""

_QUEUED = 128
"""Chunks that wait in the executor.  Workers that join later take them, and a cluster can grow."""

_searching = Lock()
"""The engines of a process share their caches, so its threads search one chunk at a time."""

_ended: set[str] = set()
"""The attempts that this process has ended; an executor's threads then stop."""


class Line:
    """What a worker can do while its chunk goes on; each worker gets a pickled copy."""

    def send(self, letter: bytes) -> None:
        """Pass ``letter`` to :meth:`Machines.collect`, if there is a way; it may get lost."""

    def is_cancelled(self) -> bool:
        """Return whether the future of the running chunk was cancelled."""
        return False


class Machines:
    """The workers of an executor, which take the place of the worker processes.

    Attributes:
        has_spread: True once a chunk has gone to the executor.
        outside: what the rules or properties read that can differ on a worker, if that has kept
            chunks in this process.
    """

    def __init__(self, executor: Executor, workers: int | None, mebibytes: int | None) -> None:
        """Prepare to use ``executor``.

        Args:
            executor: it stays open.
            workers: how many workers to expect, if that is more than the executor tells.
            mebibytes: the memory limit for all workers on one machine; None for three quarters of
                its free memory.
        """
        self.has_spread = False
        self.outside: list[str] = []
        self.line = Line()
        self._executor, self._mebibytes = executor, mebibytes
        self._expected = workers if workers and workers > 1 else 0

    def count_workers(self) -> int:
        """Return the number of workers; 0 if it is unknown."""
        return max(self._expected, self.count_present())

    def count_present(self) -> int:
        """Return the workers that the executor has now; only Python's own pools tell that."""
        return int(getattr(self._executor, "_max_workers", 0))

    def collect(self) -> Iterable[bytes]:
        """Return the letters that have arrived since the last call."""
        return ()

    def is_loss(self, error: BaseException) -> bool:
        """Return whether an ``error`` of the executor means that it has lost its workers."""
        return isinstance(error, BrokenExecutor | ConnectionError)

    def results_in_order(
        self,
        question: Question,
        chunks: Sequence[Chunk],
        search: SearchOfChunk,
        budget: Callable[[int], Budget],
        tell: Callable[[WorkerProgress], None],
        keep: Keep | None,
    ) -> Generator[InstanceResult, None, None]:
        """Do as :func:`.workers.results_in_order`, for a search of ``question`` that pickles.

        If no digest can show that a worker gives the same results, this process searches.

        Raises:
            SearchStoppedError: the time is up, Ctrl-C was pressed, or the executor has given up.
            QuestionError: a worker has other code than this process, or cannot load it.
        """
        if not chunks:
            return
        described, outside = identify_check(question)
        if outside:
            self.outside = outside
            yield from results_in_order(chunks, search, budget, 1, tell, keep)
            return
        self.has_spread = True
        code, pickled = describe_code(), _pickle_search(question, described, search)
        most = min(self.count_workers() or len(chunks), len(chunks))
        seconds = budget(1).seconds
        deadline = None if seconds is None else time.monotonic() + seconds + _GRACE

        def attempt(numbers: Iterator[int], workers: int) -> Generator[SearchedChunk, None, None]:
            task = _Task(uuid4().hex, code, pickled, workers, self._mebibytes, self.line)
            # After a lack of memory, all that run at once may be on one machine.
            at_once = workers + _QUEUED if workers == most else workers
            some = (chunks[number] for number in numbers)
            return self._search(task, some, at_once, budget, deadline, _News(task.name, tell, keep))

        yield from results_that_fit(len(chunks), attempt, most)

    def _search(
        self,
        task: "_Task",
        chunks: Iterator[Chunk],
        at_once: int,
        budget: Callable[[int], Budget],
        deadline: float | None,
        news: "_News",
    ) -> Generator[SearchedChunk, None, None]:
        """Submit ``chunks``, and yield each in its turn; cancel the rest at the end."""
        submitted: deque[Future[bytes]] = deque()
        running: set[Future[bytes]] = set()
        try:
            while True:
                for chunk in islice(chunks, at_once - len(running)):
                    left = budget(1)
                    arguments = task, pickle.dumps(chunk), left.seconds, left.states
                    with self._errors_told():
                        submitted.append(self._executor.submit(_search_chunk, *arguments))
                    running.add(submitted[-1])
                if not submitted:
                    return
                if submitted[0] not in running:
                    searched = result_of(self._read(submitted.popleft()))
                    news.forget(searched.results)
                    yield searched
                    continue
                done, running = wait(running, _PAUSE, FIRST_COMPLETED)
                news.hear(self.collect(), done)
                _check_patience(deadline)
        finally:
            _ended.add(task.name)
            # The last go first, or a worker would take them in place of those that are stopped.
            for future in reversed(submitted):
                future.cancel()
            with _searching:  # A thread must leave the caches before this one goes on.
                _load.cache_clear()
            news.hear(self.collect(), filter(Future.done, running))

    def _read(self, future: Future[bytes]) -> SearchedChunk | Failure:
        if future.cancelled():
            raise SearchStoppedError(Resource.WORKER)
        with self._errors_told():
            outcome: SearchedChunk | Failure = pickle.loads(future.result())
        return outcome

    @contextmanager
    def _errors_told(self) -> Iterator[None]:
        """Explain an error of the executor; that of a search comes as a :class:`.Failure`."""
        try:
            yield
        except Exception as error:
            if self.is_loss(error):
                raise SearchStoppedError(Resource.WORKER) from error
            reason = str(error).strip().rpartition("\n")[2] or type(error).__name__
            raise QuestionError(
                f"the workers cannot begin to search: {reason}; the executor must be open, and "
                "each of its machines needs this copy of PoQI, with its packages"
            ) from error


def _check_patience(deadline: float | None) -> None:
    if interrupted():
        raise SearchStoppedError(Resource.CTRL_C)
    if deadline is not None and time.monotonic() > deadline:
        raise SearchStoppedError(Resource.SECONDS)


def _pickle_search(
    question: Question, described: Mapping[str, Json], search: SearchOfChunk
) -> bytes:
    # Dask has imported cloudpickle, which also takes the functions of a notebook.
    pickler = sys.modules.get("cloudpickle", pickle)
    try:
        return bytes(pickler.dumps((question, described, search)))
    except (pickle.PicklingError, AttributeError, TypeError) as error:
        raise QuestionError(
            f"your properties cannot be sent to the workers: {error}; define their functions at "
            "the top of a module"
        ) from error


class _News:
    """The results of one attempt that have arrived before their turn."""

    def __init__(
        self, attempt: str, tell: Callable[[WorkerProgress], None], keep: Keep | None
    ) -> None:
        self._attempt, self._tell, self._keep = attempt, tell, keep
        self._states: dict[Instance, int] = {}

    def hear(self, letters: Iterable[bytes], done: Iterable[Future[bytes]]) -> None:
        """Keep the results in ``letters`` and in ended futures, and report the progress."""
        results = [one for name, one in map(pickle.loads, letters) if name == self._attempt]
        for future in done:
            if not future.cancelled() and future.exception() is None:
                outcome = pickle.loads(future.result())
                results += outcome.results if isinstance(outcome, SearchedChunk) else []
        for result in results:
            self._states[result.instance] = result.states
            if self._keep is not None:
                self._keep(result)
        self._tell(WorkerProgress(sum(self._states.values())))

    def forget(self, results: Iterable[InstanceResult]) -> None:
        """Leave ``results`` out of the progress, as the sweep now counts them."""
        for result in results:
            self._states.pop(result.instance, None)


# What runs on a worker


@dataclass(frozen=True)
class _Task:
    """What the chunks of one attempt have in common; ``search`` is unpickled once ``code`` fits."""

    name: str
    code: Mapping[str, Json] = field(compare=False)
    search: bytes = field(compare=False)
    workers: int
    mebibytes: int | None
    line: Line = field(compare=False)


@lru_cache(maxsize=1)
def _load(task: _Task) -> tuple[SearchOfChunk, int]:
    """Return the search, which keeps its caches between chunks, and the machine's memory limit."""
    _refuse_other_code(describe_code(), task.code)
    try:
        question, described, search = pickle.loads(task.search)
    except (ImportError, AttributeError) as error:
        raise QuestionError(
            f"a worker cannot load your properties: {error}; each machine needs their module"
        ) from error
    # The module of a user's property can differ too.
    _refuse_other_code(identify_check(question).description, described)
    return search, task.mebibytes or affordable_mebibytes()


def _refuse_other_code(of_worker: Mapping[str, Json], of_check: Mapping[str, Json]) -> None:
    if differences := "; ".join(list_differences(of_worker, of_check)):
        raise QuestionError(
            f"a worker has other code than this machine ({differences}); give all machines the "
            "same files, and start the workers again after each edit"
        )


def _search_chunk(task: _Task, pickled: bytes, seconds: float | None, states: int | None) -> bytes:
    """Return the pickled outcome of a chunk; executors mangle some errors, and some tuples."""
    started, sharers = time.monotonic(), min(task.workers, cores())

    def build_budget() -> Budget:
        return Budget(
            seconds,
            states,
            share_of_memory(mebibytes, sharers),
            memory=occupied_kibibytes,
            is_settled=lambda: task.name in _ended or task.line.is_cancelled(),
            started=started,
        )

    results: list[InstanceResult] = []
    with _searching:
        try:
            if task.name in _ended:
                return pickle.dumps(None)
            search, mebibytes = _load(task)
            chunk = pickle.loads(pickled)
            for result in search(chunk, build_budget):
                results.append(result)
                if len(results) < len(chunk):
                    task.line.send(pickle.dumps((task.name, result)))
        except Exception as error:
            return pickle.dumps(Failure(error))
    return pickle.dumps(SearchedChunk(results, sharers))
