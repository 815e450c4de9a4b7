"""Progress line of long commands: when it appears, how often, and its text.

In a terminal, the line appears after two seconds and is updated in place.  A file or pipe gets a
new line every 30 seconds.
"""

import os
import sys
from collections import deque
from threading import Event, Lock, Thread
from time import perf_counter
from typing import NamedTuple, Self

from poqi_common.terminal import columns, measure_width, print_message

_PATIENCE = 2.0
"""Seconds from the start of a command until the progress line appears in a terminal."""

_PAUSE = 0.2
"""Seconds between updates of the progress line in a terminal."""

_PAUSE_IN_A_FILE = 30.0
"""Seconds between progress lines if stderr is a file or a pipe."""


_FEW = 100
"""Threshold for leaving a task's first step out of the estimate of the remaining time.

The first step is left out if the task has more steps than this.  That step includes start-up, which
would distort the estimate for a task with many short steps.
"""


_ENOUGH_SECONDS, _ENOUGH_STEPS = 10.0, 20
"""Warm-up before the remaining time is shown.  The warm-up ends after ``_ENOUGH_SECONDS`` seconds,
``_ENOUGH_STEPS`` steps, or a tenth of all steps, whichever comes first."""


_SINCE = "POQI_SINCE"
"""Environment variable that passes the command's start time to subprocesses."""


class _ProgressTimes:
    """Timing that all progress lines of a command share.

    ``since`` is the command's start time.  ``next_line`` is when the next line is due if stderr is
    a file or a pipe.
    """

    def __init__(self) -> None:
        self.begin()

    def begin(self) -> None:
        """Record the command's start time, and schedule the first progress line."""
        now = perf_counter()
        self.since = float(os.environ.get(_SINCE, now))
        self.next_line = now + _PAUSE_IN_A_FILE - (now - self.since) % _PAUSE_IN_A_FILE


progress_times = _ProgressTimes()


def environment_of_part() -> dict[str, str]:
    """Return the environment for a subprocess that does part of the current command."""
    # Pass on the start time, so that the subprocess counts the time the user has already waited.
    return {**os.environ, _SINCE: str(progress_times.since)}


class ProgressLine:
    """Context manager that shows a progress line.

    A thread refreshes the line, so that the elapsed time advances even without new progress.
    """

    def __init__(self) -> None:
        self._began = perf_counter()
        self._is_terminal = sys.stderr.isatty()
        self._next = max(progress_times.since + _PATIENCE, self._began + _PAUSE)
        self._shown = False
        self._ended = Event()
        self._thread = Thread(target=self._keep_showing, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()
        self.clear()

    @property
    def _width(self) -> int:
        """The characters that the line may have; a full row would make a terminal wrap."""
        return min(columns(), measure_width(sys.stderr)) - 1 if self._is_terminal else sys.maxsize

    def clear(self) -> None:
        """Remove the line from the terminal until there is something new to show."""
        if self._shown:
            self._next = perf_counter() + _PAUSE
            _write("\r\x1b[K")

    def _has_waited(self, seconds: float) -> bool:
        """Return whether the ``with`` block began that long ago."""
        return perf_counter() >= max(self._began, progress_times.since) + seconds

    def _print_above(self, message: str) -> None:
        """Print a message that stays, and show the line again below it."""
        self.clear()
        with _writing:
            print_message(message, sys.stderr)

    def _keep_showing(self) -> None:
        while not self._ended.wait(_PAUSE):
            self._show()

    def _show(self) -> None:
        """Show the line if it is due."""
        now = perf_counter()
        if self._is_terminal:
            if now >= self._next:
                self._next = now + _PAUSE
                self._shown = True
                _write(f"\r{self._line(now - self._began)[: self._width]}\x1b[K")
        elif now >= progress_times.next_line:
            progress_times.next_line = now + _PAUSE_IN_A_FILE
            _write(f"{self._line(now - self._began)}\n")

    def _line(self, seconds: float) -> str:
        """Return the text of the line, ``seconds`` after the ``with`` block began."""
        raise NotImplementedError


_writing = Lock()

if hasattr(os, "register_at_fork"):  # A child forked while the lock is held would deadlock.
    os.register_at_fork(
        before=_writing.acquire, after_in_parent=_writing.release, after_in_child=_writing.release
    )


def _write(line: str) -> None:
    """Write text to stderr, and flush it."""
    with _writing:
        print(line, end="", file=sys.stderr, flush=True)


def progress_bar(done: float, total: int, unit: str) -> str:
    """Return a progress bar such as ``#####....``, followed by the counts."""
    return f"{'#' * int(20 * done / total):.<20} {int(done):,} of {total:,} {unit}"


class TaskProgress(ProgressLine):
    """Progress line for a task of unknown length: its name and the elapsed seconds."""

    def __init__(self, what: str) -> None:
        super().__init__()
        self._what = what

    def _line(self, seconds: float) -> str:
        return f"{self._what}, {seconds:.0f} s"


class StepProgress(ProgressLine):
    """Progress line with a bar, the number of steps done, and the remaining time.

    If the total is unknown, only the steps done and the elapsed seconds are shown.
    """

    def __init__(self, total: int | None, unit: str) -> None:
        super().__init__()
        self._total = total
        self._unit = unit
        self._remark = ""
        self._latest = _DoneAt(self._began, 0)
        self._history = deque([self._latest])

    def __call__(self, done: float, remark: str = "") -> None:
        """Show the number of steps done, and ``remark`` beside it."""
        self._remark = remark
        if done < self._latest.done:  # The next task has begun.
            self._latest = _DoneAt(perf_counter(), 0)
            self._history = deque([self._latest])
        if done != self._latest.done:
            is_first, self._latest = not self._latest.done, _DoneAt(perf_counter(), done)
            # The first step includes start-up, so ignore it unless the steps are few and long.
            if is_first and (done != 1 or (self._total or 0) > _FEW):
                self._history = deque([self._latest])
            self._keep(self._latest)
        self._show()

    def of(self, done: float, total: int, remark: str = "") -> None:
        """Update the line, and set the total number of steps, which was unknown before."""
        self._total = total
        self(done, remark)

    def _keep(self, latest: _DoneAt) -> None:
        """Add a measurement to the sliding window from which the remaining time is estimated.

        The window covers only the second half of the elapsed time, because the speed may change.
        """
        history = self._history
        if latest.time - history[-1].time >= _PAUSE / 2:
            history.append(latest)
        while len(history) > 1 and history[1].time <= (self._began + latest.time) / 2:
            history.popleft()

    def _line(self, seconds: float) -> str:
        if not self._total:
            return f"{int(self._latest.done):,} {self._unit}{self._remark}, {seconds:.0f} s"
        bar = f"{progress_bar(self._latest.done, self._total, self._unit)}{self._remark}"
        left = self.seconds_left(seconds)
        return f"{bar}, {seconds:.0f} s" if left is None else f"{bar}, {left:.0f} s left"

    def seconds_left(self, seconds: float) -> float | None:
        """Estimate the seconds left; return None if there were too few steps so far."""
        (since, before), (until, done) = self._history[0], self._latest
        if done <= before or self._total is None:
            return None
        if seconds < _ENOUGH_SECONDS and done - before < min(_ENOUGH_STEPS, self._total / 10):
            return None  # While processes start, the first steps can take far longer.
        now, steps = self._began + seconds, self._total - done
        left = (until - since) * steps / (done - before) - (now - until)
        if left <= 0:  # If a step takes longer than expected, the next ones probably do, too.
            left = (now - since) * (steps - 1) / (done - before + 1)
        return left if left > 0 else None


class _DoneAt(NamedTuple):
    time: float
    done: float
