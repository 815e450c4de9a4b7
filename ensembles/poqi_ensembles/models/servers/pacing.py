"""Send many requests to one server, so that none is lost because it waits for our others.

A local server often answers one request at a time.  It then either queues the others, or says that
it is busy.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from math import ceil
from queue import SimpleQueue
from threading import Lock, Thread
from time import monotonic, sleep

from poqi_ensembles.models.model import UnansweredError

AT_ONCE = 8
"""Default number of requests that are sent in parallel."""

_HOPELESS = 2
"""Number of requests in a row that must fail alone before no other is repeated alone."""


class OverloadedError(UnansweredError):
    """Error for a server that stays busy, or is late; with fewer requests it might answer."""


class LateError(OverloadedError):
    """Error for a request whose deadline has passed."""


class RequestedPause:
    """The time before which a server has asked, by ``Retry-After``, to get no request."""

    def __init__(self) -> None:
        self._ends, self._reason = 0.0, ""
        self._lock = Lock()

    def extend(self, seconds: float, reason: str) -> None:
        """Let the pause last at least ``seconds`` from now."""
        with self._lock:
            if (ends := monotonic() + seconds) > self._ends:
                self._ends, self._reason = ends, reason

    def wait(self, deadline: Deadline) -> None:
        """Sleep until the pause is over.

        Raises:
            OverloadedError: it lasts beyond the deadline.
        """
        while self._ends and (left := self._ends - monotonic()) > 0:
            if left >= deadline.left():
                raise OverloadedError(f"{self._reason}; it asks to wait {ceil(left):,} s")
            sleep(left)


class Deadline:
    """Time at which a request is given up.

    Attributes:
        latest: the monotonic time beyond which the deadline never moves.
        pause: what the server has asked of this request, and of the others for the same model.
    """

    def __init__(
        self,
        seconds: float,
        last_reply: Callable[[], float] = float,
        turns: int = 1,
        pause: RequestedPause | None = None,
    ) -> None:
        """Allow ``seconds`` from now, or from the ``last_reply``, up to ``turns`` times in all."""
        self._began = monotonic()
        self._seconds = seconds
        self._last_reply = last_reply
        self.latest = self._began + turns * seconds
        self.pause = pause or RequestedPause()

    def left(self) -> float:
        """Return the seconds that are left, which can be negative."""
        ends = max(self._began, self._last_reply()) + self._seconds
        return min(ends, self.latest) - monotonic()


class Pacer:
    """Sender of the requests for one model."""

    def __init__(self, seconds: float, at_once: int = AT_ONCE, *, is_per_batch: bool) -> None:
        """Allow ``seconds`` for each request; with ``is_per_batch``, for all of a batch."""
        self._seconds = seconds
        self._at_once = at_once
        self._is_per_batch = is_per_batch
        self._last_reply = 0.0
        self._pause = RequestedPause()

    def each[Item, Returned](
        self, send: Callable[[Item, Deadline], Returned], items: Sequence[Item]
    ) -> list[Returned | OverloadedError]:
        """Send a request for each item, and return its reply, or that the server was overloaded."""
        if self._is_per_batch:
            deadline = Deadline(self._seconds, pause=self._pause)
            return in_threads(lambda one: self._tried(send, one, deadline), items, self._at_once)
        waiting = deque(enumerate(items))
        replies: dict[int, Returned | OverloadedError] = {}
        for position, reply in self.stream(send, lambda _: waiting.popleft() if waiting else None):
            replies[position] = reply
            if isinstance(reply, OverloadedError):  # The others would fare no better.
                replies |= {unsent: reply for unsent, _ in waiting}
                waiting.clear()
        return [replies[position] for position in range(len(items))]

    def stream[Item, Returned](
        self,
        send: Callable[[Item, Deadline], Returned],
        take: Callable[[int], tuple[int, Item] | None],
    ) -> Iterator[tuple[int, Returned | OverloadedError]]:
        """Keep requests under way, and yield each reply with its item's number as it arrives.

        Whenever there is room for a request, ``take`` is told how many are under way, and gives a
        numbered item, or None.  The stream ends if it gives None while none is under way.
        """
        done: SimpleQueue[tuple[int, Returned | OverloadedError] | BaseException] = SimpleQueue()

        def work(number: int, item: Item) -> None:
            deadline = Deadline(self._seconds, lambda: self._last_reply, self._at_once, self._pause)
            try:
                done.put((number, self._tried(send, item, deadline)))
            except BaseException as error:
                done.put(error)

        under_way: dict[int, Item] = {}
        crowded_out: list[tuple[int, Item, OverloadedError]] = []
        is_crowded = False
        while True:
            while len(under_way) < self._at_once and not crowded_out:
                if (taken := take(len(under_way))) is None:
                    break
                is_crowded = bool(under_way)
                under_way[taken[0]] = taken[1]
                # Neither Ctrl-C nor the end of the program waits for a daemon.
                Thread(target=work, args=taken, daemon=True).start()
            if not under_way:
                return
            if isinstance(result := done.get(), BaseException):
                raise result
            number, reply = result
            item = under_way.pop(number)
            if is_crowded and isinstance(reply, OverloadedError):
                crowded_out.append((number, item, reply))
            else:
                yield number, reply
            if crowded_out and not under_way:
                yield from self._one_by_one(send, crowded_out)
                crowded_out.clear()

    def _one_by_one[Item, Returned](
        self,
        send: Callable[[Item, Deadline], Returned],
        failed: Sequence[tuple[int, Item, OverloadedError]],
    ) -> Iterator[tuple[int, Returned | OverloadedError]]:
        """Repeat requests that have failed beside others.  If that helps, fewer go at once."""
        in_a_row, has_helped = 0, False
        for number, item, error in failed:
            if in_a_row == _HOPELESS:
                yield number, error
                continue
            reply = self._tried(send, item, Deadline(self._seconds, pause=self._pause))
            in_a_row = in_a_row + 1 if isinstance(reply, OverloadedError) else 0
            has_helped |= not in_a_row
            yield number, reply
        if has_helped:
            self._at_once = max(self._at_once // 2, 1)

    def _tried[Item, Returned](
        self, send: Callable[[Item, Deadline], Returned], item: Item, deadline: Deadline
    ) -> Returned | OverloadedError:
        try:
            reply = send(item, deadline)
        except OverloadedError as error:
            return error
        self._last_reply = monotonic()
        return reply


def in_threads[Item, Returned](
    call: Callable[[Item], Returned], items: Sequence[Item], at_once: int = AT_ONCE
) -> list[Returned]:
    """Call a function for each item, several at once.

    Unlike with an executor, neither Ctrl-C nor the end of the program waits for a slow server.

    Raises:
        Exception: the first that a call has raised; no further call begins.
    """
    waiting = [*enumerate(items)][::-1]
    done: SimpleQueue[tuple[int, Returned] | BaseException] = SimpleQueue()

    def work() -> None:
        with suppress(IndexError):
            while True:
                position, item = waiting.pop()
                try:
                    done.put((position, call(item)))
                except BaseException as error:
                    done.put(error)

    results: dict[int, Returned] = {}
    try:
        for _ in items[:at_once]:
            Thread(target=work, daemon=True).start()
        while len(results) < len(items):
            result = done.get()
            if isinstance(result, BaseException):
                raise result
            results[result[0]] = result[1]
    finally:
        waiting.clear()
    return [results[position] for position in range(len(items))]
