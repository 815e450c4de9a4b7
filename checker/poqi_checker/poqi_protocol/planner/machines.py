"""Search chunks of instances on any :class:`concurrent.futures.Executor`.

An executor replaces lost workers by itself, and sends no code.  It returns a chunk only at its end,
and cannot stop a running one.  The subclass for Dask adds both, through a :class:`Line`.
If a worker hands back a chunk that a lost one has begun, only its unfinished cases are sent again.
"""

import gc
import pickle
import sys
import time
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Executor, Future, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice, takewhile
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
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult, Status
from poqi_checker.progress import WorkerProgress
from poqi_checker.question import Question
from poqi_common.interrupt import interrupted
from poqi_common.parallel import Failure, result_of
from poqi_common.public_calls import public_call
from poqi_common.resources import affordable_mebibytes, cores, occupied_kibibytes, share_of_memory
from poqi_traces.itf.codec import Json

_PAUSE = 0.1
"""Seconds for which a result is awaited before the progress and Ctrl-C are looked at."""

_GRACE = 2.0
"""Seconds after the time limit in which the workers may still send what they have found."""

_QUEUED = 128
"""Chunks that wait in the executor.  Workers that join later take them, and a cluster can grow."""

_MOST_LOSSES = 4
"""A chunk that is lost so often in a row, without a finished case, ends the search."""

_NOT_SEARCHED = b""
"""The outcome of a chunk that a worker hands back."""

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

    def claim(self) -> bool:
        """Return False if the running chunk was begun before, by a worker that is now lost."""
        return True

    def limit_memory(self) -> int | None:
        """Return the KiB that this worker can occupy before the executor halts it, if it does."""
        return None


class Machines:
    """The workers of an executor, which take the place of the worker processes.

    Attributes:
        has_spread: True once a chunk has gone to the executor.
        outside: what the rules or properties read that can differ on a worker, if that has kept
            chunks in this process.
        ceiling: what :meth:`Line.limit_memory` has allowed a chunk, if that was too little.
        has_given_up: True once a chunk has lost too many workers without a finished case.
    """

    def __init__(self, executor: Executor, workers: int | None, mebibytes: int | None) -> None:
        """Prepare to use ``executor``.

        Args:
            executor: it stays open.
            workers: how many workers to expect, if that is more than the executor tells.
            mebibytes: the memory limit for all workers on one machine; None for three quarters of
                its free memory.
        """
        self.has_spread = self.has_given_up = False
        self.outside: list[str] = []
        self.ceiling: int | None = None
        self.line = Line()
        self._executor, self._mebibytes = executor, mebibytes
        self._expected = workers if workers and workers > 1 else 0

    def count_workers(self) -> int:
        """Return the number of workers; 0 if it is unknown."""
        return max(self._expected, self.count_present())

    def count_present(self) -> int:
        """Return the workers that the executor has now; only Python's own pools tell that."""
        return int(getattr(self._executor, "_max_workers", 0))

    def watch(self) -> None:
        """Warn if the workers cannot search as they should; this is called often during a wait."""

    def submit[*Arguments](
        self, function: Callable[[*Arguments], bytes], *arguments: *Arguments
    ) -> Future[bytes]:
        """Give a call to the executor."""
        return self._executor.submit(function, *arguments)

    def collect(self) -> Iterable[bytes]:
        """Return the letters that have arrived since the last call."""
        return ()

    def is_loss(self, error: BaseException) -> bool:
        """Return whether an ``error`` of the executor means that it has lost its workers."""
        return isinstance(error, BrokenExecutor | ConnectionError)

    def is_loss_of_chunk(self, error: BaseException) -> bool:
        """Return whether the executor has only given up one chunk, and would take it again."""
        return False

    def explain(self, error: Exception) -> str:
        """Return the message for an ``error`` of the executor that is no loss."""
        reason = str(error).strip().rpartition("\n")[2] or type(error).__name__
        return (
            f"the workers cannot begin to search: {reason}; the executor must be open, and "
            "each of its machines needs this copy of PoQI, with its packages"
        )

    def results_in_order(
        self,
        question: Question,
        chunks: Sequence[Chunk],
        search: SearchOfChunk,
        budget: Callable[[int], Budget],
        tell: Callable[[WorkerProgress], None],
        keep: Keep | None,
        *,
        are_fixed: bool,
    ) -> Generator[InstanceResult]:
        """Do as :func:`.workers.results_in_order`, for a search of ``question`` that pickles.

        If no digest can show that a worker gives the same results, this process searches.
        The chunks ``are_fixed`` if a result can depend on the other instances of its chunk.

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

        def attempt(numbers: Iterator[int], workers: int) -> Generator[SearchedChunk]:
            task = _Task(uuid4().hex, code, pickled, workers, self._mebibytes, self.line)
            # After a lack of memory, all that run at once may be on one machine.
            at_once = workers + _QUEUED if workers == most else workers
            some = (_Job(chunks[number], are_fixed) for number in numbers)
            return self._search(task, some, at_once, budget, deadline, _News(task.name, tell, keep))

        yield from results_that_fit(len(chunks), attempt, most)

    def _search(
        self,
        task: _Task,
        jobs: Iterator[_Job],
        at_once: int,
        budget: Callable[[int], Budget],
        deadline: float | None,
        news: _News,
    ) -> Generator[SearchedChunk]:
        """Submit ``jobs``, and yield each chunk in its turn; cancel the rest at the end."""
        submitted: deque[_Job] = deque()
        running: dict[Future[bytes], _Job] = {}

        def begin(job: _Job) -> None:
            left, rest = budget(1), pickle.dumps(job.chunk[len(job.kept) :])
            with self._errors_told():
                job.future = self.submit(_search_chunk, task, rest, left.seconds, left.states)
            running[job.future] = job

        try:
            while True:
                for job in islice(jobs, at_once - len(running)):
                    begin(job)
                    submitted.append(job)
                if not submitted:
                    return
                if submitted[0].future not in running:
                    job = submitted.popleft()
                    searched = result_of(self._read(job.future))
                    news.forget(job.chunk)
                    if searched.results[-1].exhausted is Resource.MEMORY:
                        self.ceiling = searched.ceiling
                    yield searched._replace(results=job.kept + searched.results)
                    continue
                done, _ = wait(running, _PAUSE, FIRST_COMPLETED)
                news.hear(self.collect(), done)
                for job in map(running.pop, done):
                    if self._goes_on(job, news):
                        begin(job)
                _check_patience(deadline)
                self.watch()
        finally:
            _ended.add(task.name)
            # The last go first, or a worker would take them in place of those that are stopped.
            for future in reversed(running):
                future.cancel()
            with _searching:  # A thread must leave the caches before this one goes on.
                _load.cache_clear()
            news.hear(self.collect(), filter(Future.done, running))

    def _goes_on(self, job: _Job, news: _News) -> bool:
        """Return whether a ``job`` whose future has ended must be submitted again."""
        if job.future.cancelled():
            return False
        if (error := job.future.exception()) is None:
            if job.future.result() != _NOT_SEARCHED:
                return job.begins_anew(news)
        elif not self.is_loss_of_chunk(error):
            if not self.is_loss(error):  # The turn of this chunk can be hours away.
                self._read(job.future)
            return False
        job.resume(news)
        self.has_given_up |= job.losses == _MOST_LOSSES
        return job.losses < _MOST_LOSSES

    def _read(self, future: Future[bytes]) -> SearchedChunk | Failure:
        with self._errors_told():
            pickled = _NOT_SEARCHED if future.cancelled() else future.result()
        if pickled == _NOT_SEARCHED:
            raise SearchStoppedError(Resource.WORKER)
        outcome: SearchedChunk | Failure = pickle.loads(pickled)
        return outcome

    @contextmanager
    def _errors_told(self) -> Iterator[None]:
        """Explain an error of the executor; that of a search comes as a :class:`.Failure`."""
        try:
            yield
        except Exception as error:
            if self.is_loss(error) or self.is_loss_of_chunk(error):
                raise SearchStoppedError(Resource.WORKER) from error
            raise QuestionError(self.explain(error)) from error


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
        self._results: dict[Instance, InstanceResult] = {}

    def hear(self, letters: Iterable[bytes], done: Iterable[Future[bytes]]) -> None:
        """Keep the results in ``letters`` and in ended futures, and report the progress."""
        results = [one for name, one in map(pickle.loads, letters) if name == self._attempt]
        for future in done:
            if not future.cancelled() and future.exception() is None and future.result():
                outcome = pickle.loads(future.result())
                results += outcome.results if isinstance(outcome, SearchedChunk) else []
        for result in results:
            self._results[result.instance] = result
            if self._keep is not None:
                self._keep(result)
        self._tell(WorkerProgress(sum(result.states for result in self._results.values())))

    def recall(self, chunk: Chunk) -> list[InstanceResult]:
        """Return the results of the first instances of ``chunk``, as far as they have arrived."""
        return [self._results[one] for one in takewhile(self._results.__contains__, chunk)]

    def forget(self, chunk: Chunk) -> None:
        """Leave the results of ``chunk`` out of the progress, as the sweep now counts them."""
        for instance in chunk:
            self._results.pop(instance, None)


@dataclass
class _Job:
    """A chunk in the executor; ``future`` searches what follows the results of lost workers."""

    chunk: Chunk
    is_fixed: bool
    kept: list[InstanceResult] = field(default_factory=list)
    stays_whole: bool = False
    losses: int = 0
    future: Future[bytes] = field(init=False)

    def resume(self, news: _News) -> None:
        """Keep what a lost worker has finished, and count the loss if that is nothing new."""
        arrived = [] if self.stays_whole else news.recall(self.chunk[:-1])
        finished = [*takewhile(lambda result: result.exhausted is None, arrived)]
        self.losses = 0 if len(finished) > len(self.kept) else self.losses + 1
        self.kept = finished

    def begins_anew(self, news: _News) -> bool:
        """Drop the parts of a fixed chunk if the whole may have another run, or another doubt."""
        if not (self.is_fixed and self.kept):
            return False
        results = news.recall(self.chunk)
        findings = (finding for result in results for finding in result.findings.values())
        is_cut_off = results[-1].exhausted in (Resource.SECONDS, Resource.MEMORY)
        if is_cut_off or all(finding in (Status.HOLDS, Status.VACUOUS) for finding in findings):
            return False
        self.kept, self.stays_whole = [], True
        return True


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


@public_call()
def _search_chunk(task: _Task, pickled: bytes, seconds: float | None, states: int | None) -> bytes:
    """Return the pickled outcome of a chunk; executors mangle some errors, and some tuples."""
    started, sharers = time.monotonic(), min(task.workers, cores())

    def build_budget() -> Budget:
        return Budget(
            seconds,
            states,
            kibibytes,
            memory=occupied_kibibytes,
            is_settled=lambda: task.name in _ended or task.line.is_cancelled(),
            started=started,
        )

    results: list[InstanceResult] = []
    with _searching:
        try:
            if task.name in _ended or not task.line.claim():
                return _NOT_SEARCHED
            search, mebibytes = _load(task)
            kibibytes, ceiling = share_of_memory(mebibytes, sharers), task.line.limit_memory()
            if ceiling is not None and ceiling <= kibibytes:
                kibibytes, sharers = ceiling, 1  # Fewer workers would get no more.
            else:
                ceiling = None
            chunk = pickle.loads(pickled)
            for result in search(chunk, build_budget):
                results.append(result)
                if len(results) < len(chunk):
                    task.line.send(pickle.dumps((task.name, result)))
        except Exception as error:
            return pickle.dumps(Failure(error))
        if results[-1].exhausted is Resource.MEMORY:
            gc.collect()  # The caches form cycles, and the next chunk would find the worker full.
    return pickle.dumps(SearchedChunk(results, sharers, ceiling))
