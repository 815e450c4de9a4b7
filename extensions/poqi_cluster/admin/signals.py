"""Signals of ``poqi cluster start``: SIGHUP reloads, and SIGINT and SIGTERM stop.

SIGHUP also stops a node if its terminal was closed.  This module imports only the standard library,
so that it can take over the signals before the slow imports begin.
"""

import os
import signal
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from threading import Timer
from types import FrameType

_STOPPING = 8.0
"""Seconds after which a node that was told to stop ends without tidying up.  That loses nothing,
as its files are made to survive a kill."""


def hold_signals() -> None:
    """Keep SIGHUP pending until :func:`handling` begins, and let SIGTERM end the start at once."""
    if hasattr(signal, "pthread_sigmask"):  # On Windows, a later import fails with advice.
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})
        # The first process of a container would ignore SIGTERM without a handler.
        signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
        _had_terminal()


@contextmanager
def handling(stop: Callable[[], object], reload: Callable[[], object]) -> Iterator[None]:
    """Call ``stop`` for the first signal to stop, and ``reload`` for each SIGHUP before it.

    Both run as signal handlers.  After a stop, signals stay without effect until the process ends.
    """
    is_stopping = False

    def handle(number: int, frame: FrameType | None) -> None:
        nonlocal is_stopping
        if is_stopping:
            return
        is_stopping = number != signal.SIGHUP or (_had_terminal() and not _has_terminal())
        (stop if is_stopping else reload)()

    _had_terminal()
    numbers = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
    before = {number: signal.signal(number, handle) for number in numbers}
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGHUP})
    _tell_systemd()
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, signal.SIG_IGN if is_stopping else handler)


@contextmanager
def reloads_held() -> Iterator[None]:
    """Let the processes that start in this block begin with SIGHUP blocked.

    Python needs a moment before a node can call :func:`hold_signals` itself.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def end_in_time() -> None:
    """End this process in a few seconds, if it still runs then; its model ends with it."""
    timer = Timer(_STOPPING, os._exit, (0,))
    timer.daemon = True
    timer.start()


def _tell_systemd() -> None:
    """Tell systemd that the start is over, so that it may send signals (``sd_notify(3)``)."""
    address = os.environ.pop("NOTIFY_SOCKET", "")  # Subprocesses must not speak for the unit.
    if address.startswith("@"):
        address = "\0" + address[1:]
    if address:
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.sendto(b"READY=1", address)


def _has_terminal() -> bool:
    """Return whether this process has a terminal that is still open."""
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY))
    except OSError:
        return False
    return True


@cache
def _had_terminal() -> bool:
    """Return whether this process had a terminal at the first call."""
    return _has_terminal()
