"""Ctrl-C handling: the first press stops the search, a later one ends the program."""

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from types import FrameType

from poqi_common.errors import IN_COMMAND

_DOUBLE_PRESS = 1.0
"""Seconds after the first Ctrl-C in which another is ignored, as it could cost the report."""

_pressed = threading.Event()


def interrupted() -> bool:
    """Return whether the user has pressed Ctrl-C, so that all searches must end."""
    return _pressed.is_set()


@contextmanager
def ctrl_c_ends_searches() -> Iterator[None]:
    """Stop all searches in the block on the first Ctrl-C, and the program on a later one.

    If the user pressed Ctrl-C in the block, any further presses after the block are ignored, so
    that the program can still report its results.  Call this only from the main thread.
    """
    first = 0.0

    def on_press(number: int, frame: FrameType | None) -> None:
        nonlocal first
        if not first:
            first = time.monotonic()
            _pressed.set()
        elif time.monotonic() > first + _DOUBLE_PRESS:
            raise KeyboardInterrupt

    before = signal.signal(signal.SIGINT, on_press)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, signal.SIG_IGN if interrupted() else before)
        _pressed.clear()


def ctrl_c_of_a_command() -> AbstractContextManager[None]:
    """Return :func:`ctrl_c_ends_searches` in a command; a user's program keeps its own signals."""
    return ctrl_c_ends_searches() if IN_COMMAND.get() else nullcontext()


def remember_ctrl_c(number: int, frame: FrameType | None) -> None:
    """Handle SIGINT by making :func:`interrupted` return True from now on."""
    _pressed.set()
