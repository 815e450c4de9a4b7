"""Images for a group of networks: threads decode and prepare each once, a little ahead of its use.

Pillow, NumPy and torch release Python's lock while they work, so threads use all cores.  Unlike
processes, they need no copy of the results, and take any function of the user's.

An image's *rank* is its place among the inputs that any of the networks waits for.
"""

import sys
from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from threading import Condition, Lock, Semaphore, Thread
from typing import NamedTuple, Self

from poqi_common.resources import cores
from poqi_ensembles.models.cache.reads import unwatched
from poqi_ensembles.models.images.pictures import refusing_bombs
from poqi_ensembles.models.images.shared import SharedImage, as_shared
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import ImageKind, ImageSteps

_BATCH_BYTES, _GIVEN_BATCH_BYTES = 1 << 26, 1 << 30
"""Bytes of decoded and prepared images at which a batch ends; more if the user gives its size."""

_AHEAD_BYTES = 1 << 22
"""Bytes that are prepared beyond the next batch."""

_OWN_BYTES = 1 << 10
"""Bytes that an input takes beside its numbers."""


class ImageTaker(NamedTuple):
    """What one network wants of the images.

    Attributes:
        waiting: the positions of the inputs that it will ask for, in ascending order.
        steps_for: see :class:`.LoadedModel`, also for ``is_deep``.
    """

    waiting: Sequence[int]
    is_answered: Callable[[int], bool]
    steps_for: Callable[[ImageKind], ImageSteps]
    is_deep: bool


@contextmanager
def _limiting_torch() -> Iterator[Callable[[], object]]:
    """Yield a function after which torch does the calling thread's work on one core.

    A worker of a ``DataLoader`` does the same.  Otherwise each step of a transform would wait for
    all cores, which are busy.  The setting also has a part for all threads, which is restored.
    """
    torch = sys.modules.get("torch")
    if torch is None or not torch.backends.openmp.is_available() or torch.get_num_threads() == 1:
        yield lambda: None
        return

    def limit() -> None:
        torch.get_num_threads()  # A thread's first call would undo the limit.
        torch.set_num_threads(1)

    usual = torch.get_num_threads()
    try:
        yield limit
    finally:
        torch.set_num_threads(usual)


class ImageSupply:
    """Context in which the threads run.  Only the network that is furthest behind may take."""

    def __init__(
        self, inputs: InputSet, takers: Mapping[str, ImageTaker], *, has_given_size: bool
    ) -> None:
        self._inputs = inputs
        self._takers = dict(sorted(takers.items(), key=lambda pair: not pair[1].is_deep))
        self._order = sorted({at for taker in takers.values() for at in taker.waiting})
        self._limit = _GIVEN_BATCH_BYTES if has_given_size else _BATCH_BYTES
        self._thread_count = min(cores(), len(self._order))
        self._threads: list[Thread] = []
        self._values: dict[int, Mapping[bool, object]] = {}
        """Position -> ``is_deep`` of a network -> the input, or why it cannot be read."""
        self._sums = array("q", [0])
        """Bytes below each rank, up to the first that is not ready."""
        self._early: dict[int, int] = {}
        """Rank -> bytes, for those that are ready beyond it."""
        self._first = self._taken = self._claimed = self._wanted = 0
        """Ranks below which all is freed, was in a batch, is begun, and is being waited for."""
        self._held = self._largest = 0
        """Bytes of all that is ready, and of the largest batch."""
        self._lock = Lock()
        self._has_room, self._has_batch = Condition(self._lock), Condition(self._lock)
        self._is_closed = False

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            if self._thread_count:
                stack.enter_context(refusing_bombs())
                stack.callback(self._close)
                self._start_threads()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _start_threads(self) -> None:
        started = Semaphore(0)
        with _limiting_torch() as limit_this_thread:

            def run() -> None:
                try:
                    limit_this_thread()
                finally:
                    started.release()
                self._work()

            for _ in range(self._thread_count):
                self._threads.append(Thread(target=run, daemon=True))
                self._threads[-1].start()
                started.acquire()

    def _close(self) -> None:
        with self._lock:
            self._is_closed = True
            self._has_room.notify_all()
        for thread in filter(Thread.is_alive, self._threads):
            thread.join()
        self._takers, self._values = {}, {}

    def leave(self, name: str) -> None:
        """Prepare nothing more for a network, and keep no reference to it."""
        self._takers = {own: taker for own, taker in self._takers.items() if own != name}

    def take(self, name: str, positions: Sequence[int]) -> list[object]:
        """Return as many of these inputs as fit into memory, at least one; free all before them.

        An image is a :class:`.SharedImage`, and an input that cannot be read is its exception.
        """
        order = self._order
        first, last = bisect_left(order, positions[0]), bisect_left(order, positions[-1])
        with self._lock:
            assert first >= self._first
            while self._first < first:  # Those of a network that has left need not be ready.
                self._wait_for(self._first + 1)
                self._free_below(min(first, len(self._sums) - 1))
            self._wait_for(last + 1)
            sums = self._sums
            end = min(bisect_left(sums, sums[first] + self._limit), last + 1)
            self._taken = max(self._taken, end)
            self._largest = max(self._largest, sums[end] - sums[first])
            self._has_room.notify_all()
        values, is_deep = self._values, self._takers[name].is_deep
        count = bisect_left(positions, order[end - 1] + 1)
        return [values[position].get(is_deep) for position in positions[:count]]

    def _free_below(self, rank: int) -> None:
        for position in self._order[self._first : rank]:
            del self._values[position]
        self._held -= self._sums[rank] - self._sums[self._first]
        self._first = rank

    def _wait_for(self, rank: int) -> None:
        self._wanted = rank
        if not self._is_batch_ready():
            self._has_room.notify_all()
            self._has_batch.wait_for(self._is_batch_ready)

    def _is_batch_ready(self) -> bool:
        sums = self._sums
        return len(sums) > self._wanted or sums[-1] - sums[self._first] >= self._limit

    def _may_go_on(self) -> bool:
        # However large the images are, each thread has one to work on.
        if self._is_closed or self._claimed < self._taken + self._thread_count:
            return True
        is_wanted = self._claimed < self._wanted and self._held < self._limit
        return is_wanted or self._held < 2 * self._largest + _AHEAD_BYTES

    @unwatched()  # The images are no files of the model that happens to be running.
    def _work(self) -> None:
        while True:
            with self._lock:
                self._has_room.wait_for(self._may_go_on)
                if self._is_closed or self._claimed == len(self._order):
                    return
                rank, self._claimed = self._claimed, self._claimed + 1
            position = self._order[rank]
            takers = [one for one in self._takers.values() if not one.is_answered(position)]
            values = self._prepare(position, takers)
            images = {one for one in values.values() if isinstance(one, SharedImage)}
            size = _OWN_BYTES + sum(image.nbytes for image in images)
            del takers, images
            with self._lock:
                self._values[position], self._early[rank] = values, size
                self._held += size
                while len(self._sums) - 1 in self._early:
                    self._sums.append(self._sums[-1] + self._early.pop(len(self._sums) - 1))
                if self._is_batch_ready():
                    self._has_batch.notify()

    def _prepare(self, position: int, takers: Iterable[ImageTaker]) -> dict[bool, object]:
        values: dict[bool, object] = {}
        for taker in takers:
            try:
                if taker.is_deep not in values:
                    # The depth that a network takes matters only for 16 bits, which PNG can have
                    # in colours that Pillow reads as 8.
                    deep = values.get(True)
                    if isinstance(deep, SharedImage) and not deep.kind.is_deep:
                        values[False] = deep
                    else:
                        value = self._inputs.value(position, is_deep=taker.is_deep, is_rgb=True)
                        values[taker.is_deep] = as_shared(value)
                if isinstance(image := values[taker.is_deep], SharedImage):
                    image.prepare(taker.steps_for(image.kind))
            except BaseException as error:  # It is raised in the thread of the networks.
                values[taker.is_deep] = error
        return values
