"""Ctrl-C and SIGTERM: the first press stops the search, a later one ends the program."""

import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from types import FrameType

from poqi_common.errors import IN_COMMAND

_DOUBLE_PRESS = 1.0
"""Seconds after the first Ctrl-C in which another is ignored, as it could cost the report."""

_SECONDS_TO_END = 20.0
"""Seconds after SIGTERM that count as a second Ctrl-C; SLURM kills a job after thirty."""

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
    first, process = 0.0, os.getpid()

    def on_press(number: int, frame: FrameType | None) -> None:
        nonlocal first
        if not first or os.getpid() != process:  # A new worker has no handler of its own yet.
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


@contextmanager
def sigterm_as_ctrl_c() -> Iterator[threading.Event]:
    """Let SIGTERM act as Ctrl-C does, also in forked workers; yield an event that it sets.

    A handler of the caller stays.  Call this only from the main thread.
    """
    has_come, process = threading.Event(), os.getpid()
    if signal.getsignal(signal.SIGTERM) != signal.SIG_DFL:
        yield has_come
        return
    is_in_background = signal.getsignal(signal.SIGINT) == signal.SIG_IGN
    # Nobody would press again if edited rules never return.
    again = threading.Timer(_SECONDS_TO_END, signal.raise_signal, [signal.SIGINT])

    def on_request(number: int, frame: FrameType | None) -> None:
        is_first = not has_come.is_set() and os.getpid() == process
        if is_first:
            has_come.set()
            again.start()
        if callable(on_ctrl_c := signal.getsignal(signal.SIGINT)):
            on_ctrl_c(signal.SIGINT, frame)
        elif is_first and is_in_background:  # A shell has switched Ctrl-C off, but not this.
            raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, on_request)
    try:
        yield has_come
    finally:
        again.cancel()
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def remember_ctrl_c(number: int, frame: FrameType | None) -> None:
    """Handle SIGINT by making :func:`interrupted` return True from now on."""
    _pressed.set()
