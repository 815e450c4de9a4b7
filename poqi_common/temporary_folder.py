"""A temporary folder or file that is also removed if the process is asked to end, as by SIGTERM."""

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from types import FrameType


class _EndRequested(BaseException):
    """It is no ``SystemExit``, which would be taken for a mistake in a user's function."""


def temporary_folder(
    prefix: str = "poqi-", parent: Path | None = None
) -> AbstractContextManager[Path]:
    """Give a ``with`` block a new folder in ``parent``, or in the system's temporary folder."""
    return removed_at_any_end(_make_folder(prefix, parent))


@contextmanager
def _make_folder(prefix: str, parent: Path | None) -> Iterator[Path]:
    with TemporaryDirectory(prefix=prefix, dir=parent) as folder:
        yield Path(folder)


@contextmanager
def removed_at_any_end[Made](temporary: AbstractContextManager[Made]) -> Iterator[Made]:
    """Enter ``temporary``, which makes a file or folder and removes it when it is left.

    SIGTERM and SIGHUP still end the process, but only after the block has been left by an
    exception, which ends its subprocesses, and the file or folder is gone.
    """
    received: list[int] = []
    is_in_use, process = False, os.getpid()

    def leave(number: int, frame: FrameType | None) -> None:
        if os.getpid() != process:  # A forked worker has inherited this handler.
            _end_by(number)
        received.append(number)
        if is_in_use and len(received) == 1:
            raise _EndRequested

    fatal = _list_fatal_signals()
    for number in fatal:
        signal.signal(number, leave)
    try:
        with temporary as made:
            try:
                is_in_use = True
                if not received:
                    yield made
            finally:
                is_in_use = False
    finally:
        for number in fatal:
            signal.signal(number, signal.SIG_DFL)
        if received:
            _end_by(received[0])


def _end_by(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
    raise SystemExit(128 + number)  # The first process of a container ignores such a signal.


def _list_fatal_signals() -> list[signal.Signals]:
    """Return the requests to end that nobody handles or ignores, and this thread could handle."""
    if threading.current_thread() is not threading.main_thread():
        return []
    requests = (number for number in signal.Signals if number.name in ("SIGTERM", "SIGHUP"))
    return [number for number in requests if signal.getsignal(number) == signal.SIG_DFL]
