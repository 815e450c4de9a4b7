"""Send many requests to one server, so that none is lost because it waits for our others.

A local server often answers one request at a time.  It then either queues the others, or says that
it is busy.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from queue import Empty, SimpleQueue
from threading import Event, Thread
from time import monotonic
from typing import TypeVar

from poqi_runner.models.model import UnansweredError

AT_ONCE = 8
"""Default number of requests that are sent in parallel."""

_HOPELESS = 2
"""Number of requests in a row that must fail alone before the others are held back."""

_Item = TypeVar("_Item")
_Returned = TypeVar("_Returned")


class OverloadedError(UnansweredError):
    """Error for a server that stays busy, or is late; with fewer requests it might answer."""


class LateError(OverloadedError):
    """Error for a request whose deadline has passed."""


class UnsentError(OverloadedError):
    """Error for a request that was held back, because those before it have failed."""


class Deadline:
    """Time at which a request is given up.

    Attributes:
        latest: the monotonic time beyond which the deadline never moves.
    """

    def __init__(
        self, seconds: float, last_reply: Callable[[], float] = float, turns: int = 1
    ) -> None:
        """Allow ``seconds`` from now, or from the ``last_reply``, up to ``turns`` times in all."""
        self._began = monotonic()
        self._seconds = seconds
        self._last_reply = last_reply
        self.latest = self._began + turns * seconds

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

    def each(
        self, send: Callable[[_Item, Deadline], _Returned], items: Sequence[_Item]
    ) -> list[_Returned | OverloadedError]:
        """Send a request for each item, and return its reply, or that the server was overloaded."""
        if self._is_per_batch:
            deadline = Deadline(self._seconds)
            return in_threads(lambda one: self._tried(send, one, deadline), items, self._at_once)
        is_overloaded = Event()

        def together(item: _Item) -> list[_Returned | OverloadedError]:
            if is_overloaded.is_set():
                return []
            deadline = Deadline(self._seconds, lambda: self._last_reply, self._at_once)
            reply = self._tried(send, item, deadline)
            if isinstance(reply, OverloadedError):
                is_overloaded.set()
            return [reply]

        sent = enumerate(in_threads(together, items, self._at_once))
        replies = {position: own[0] for position, own in sent if own}
        if is_overloaded.is_set():
            self._send_alone(send, items, replies)
        return [replies[position] for position in range(len(items))]

    def _send_alone(
        self,
        send: Callable[[_Item, Deadline], _Returned],
        items: Sequence[_Item],
        replies: dict[int, _Returned | OverloadedError],
    ) -> None:
        """Complete ``replies``, with one request at a time."""
        waiting = [position for position in range(len(items)) if position not in replies]
        if min(self._at_once, len(items)) > 1:
            waiting += [at for at, reply in replies.items() if isinstance(reply, OverloadedError)]
        failures: list[OverloadedError] = []
        has_helped = False
        for position in waiting:
            if len(failures) == _HOPELESS:
                replies.setdefault(position, UnsentError(failures[-1]))
                continue
            reply = self._tried(send, items[position], Deadline(self._seconds))
            if isinstance(reply, OverloadedError):
                failures.append(reply)
            else:
                failures.clear()
                has_helped |= position in replies
            replies[position] = reply
        if has_helped:
            self._at_once = max(self._at_once // 2, 1)

    def _tried(
        self, send: Callable[[_Item, Deadline], _Returned], item: _Item, deadline: Deadline
    ) -> _Returned | OverloadedError:
        try:
            reply = send(item, deadline)
        except OverloadedError as error:
            return error
        self._last_reply = monotonic()
        return reply


def in_threads(
    call: Callable[[_Item], _Returned],
    items: Sequence[_Item],
    at_once: int = AT_ONCE,
    deadline: Deadline | None = None,
) -> list[_Returned]:
    """Call a function for each item, several at once.

    Unlike with an executor, neither Ctrl-C nor the end of the program waits for a slow server.

    Raises:
        TimeoutError: the deadline has passed.
        Exception: the first that a call has raised; no further call begins.
    """
    waiting = [*enumerate(items)][::-1]
    done: SimpleQueue[tuple[int, _Returned] | BaseException] = SimpleQueue()

    def work() -> None:
        with suppress(IndexError):
            while True:
                position, item = waiting.pop()
                try:
                    done.put((position, call(item)))
                except BaseException as error:
                    done.put(error)

    results: dict[int, _Returned] = {}
    try:
        for _ in items[:at_once]:
            Thread(target=work, daemon=True).start()
        while len(results) < len(items):
            result = _next_in(done, deadline)
            if isinstance(result, BaseException):
                raise result
            results[result[0]] = result[1]
    finally:
        waiting.clear()
    return [results[position] for position in range(len(items))]


def _next_in(queue: "SimpleQueue[_Item]", deadline: Deadline | None) -> _Item:
    """Wait for the next item.

    Raises:
        TimeoutError: the deadline has passed.
    """
    if deadline is None:
        return queue.get()
    while True:
        with suppress(Empty):
            return queue.get(timeout=max(deadline.left(), 0))
        if deadline.left() <= 0:  # It may have moved in the meantime.
            raise TimeoutError
