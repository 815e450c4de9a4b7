"""Timeout for a user's methods, to stop endless loops."""

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

_CHECK_EVERY = 5.0
"""Seconds that a user's function can run before it may be interrupted as stuck.

A timer looks at the running code at this interval, and interrupts a call that it sees twice in a
row.  So a stuck call is interrupted after one to two intervals.
"""

_CALLERS = tuple(
    f"poqi_checker.own_protocols.{folder}." for folder in ("network", "properties", "steps")
)
"""Prefixes of the names of all modules that call a user's functions."""


def _users_call(frame: FrameType | None) -> FrameType | None:
    """Return the stack frame of the user's function that the checker has called.

    The result is None if only the checker's own code is running.
    """
    while frame is not None and frame.f_back is not None:
        caller, name = (one.f_globals.get("__name__", "") for one in (frame.f_back, frame))
        if caller.startswith(_CALLERS) and not name.startswith("poqi_"):
            return frame
        frame = frame.f_back
    return None


@contextmanager
def method_timeout() -> Iterator[None]:
    """Interrupt any call of a user's function in the ``with`` block after 5 to 10 seconds.

    The call gets a ``TimeoutError``.  There is no timeout on Windows, outside the main thread, or
    if the program already handles ``SIGALRM``.
    """
    is_free = (
        hasattr(signal, "setitimer")  # Windows has no alarm signal.
        and threading.current_thread() is threading.main_thread()
        and signal.getsignal(signal.SIGALRM) is signal.SIG_DFL
    )
    last: FrameType | None = None

    def look(number: int, frame: FrameType | None) -> None:
        nonlocal last
        call = _users_call(frame)
        if call is not None and call is last:
            last = None
            raise TimeoutError("it seems never to return")
        last = call

    if not is_free:
        yield
        return
    signal.signal(signal.SIGALRM, look)
    signal.setitimer(signal.ITIMER_REAL, _CHECK_EVERY, _CHECK_EVERY)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
