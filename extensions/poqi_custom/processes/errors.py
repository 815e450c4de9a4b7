"""Errors in a user's functions: their text with file and line, and a timeout for endless loops."""

import signal
import threading
import traceback
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from difflib import get_close_matches
from pathlib import Path
from types import CodeType, FrameType

from poqi_custom.processes.process import Process
from poqi_traces.custom.fields import without_addresses


def suggestion(name: str, known: Iterable[str], *, quoted: bool = True) -> str:
    """Return a suffix for an error message, such as ``"; is 'votes' meant?"``.

    The suffix is empty if no name in ``known`` is similar to ``name``.  ``quoted`` says whether to
    quote the suggested name.
    """
    similar = get_close_matches(name, list(known), 1)
    if not similar:
        return ""
    return f"; is {similar[0]!r} meant?" if quoted else f"; is {similar[0]} meant?"


NO_ERROR = "no error"
"""The name of the property that every protocol has: no method of a process raises an error."""

_OWN_FILES = Path(__file__).parents[1]
"""The folder of the checker code that calls a user's functions.

Error messages cite the innermost traceback frame outside this folder.
"""


def line_of_error(error: BaseException) -> str:
    """Return the file and the line of the user's code that led to ``error``, as text.

    The text is empty if the error did not occur in the user's code.
    """
    places = traceback.extract_tb(error.__traceback__)
    own = [place for place in places if _OWN_FILES not in Path(place.filename).parents]
    return f" ({own[-1].filename}, line {own[-1].lineno})" if own else ""


def error_as_text(error: BaseException) -> str:
    """Return an error in a user's function as text, with the file and the line.

    If the name of an attribute is misspelt, the text suggests the right name.
    """
    # Trace files store this text and a replay compares it, so rewording it breaks old traces.
    words = type(error).__name__ + (f": {without_addresses(str(error))}" if str(error) else "")
    if isinstance(error, AttributeError) and isinstance(error.obj, Process):
        words += suggestion(error.name or "", vars(error.obj)) or "; start(self) can set it"
    return words + line_of_error(error)


def line_of_function(code: CodeType) -> str:
    """Return the place where a function is defined, such as "(raft.py, line 12)"."""
    return f"({code.co_filename}, line {code.co_firstlineno})"


def possible_error(error: str) -> str:
    """Return a warning that a method raised ``error``, but possibly in an unreachable state."""
    # A search also tries messages in states in which they cannot arrive, hence the doubt.
    return f"{error}; it is not known whether any run reaches this call"


NEVER_RETURNS = "it seems never to return"
"""The text of the error that interrupts a call."""

_CHECK_EVERY = 5.0
"""Seconds that a user's function can run before it may be interrupted as stuck.

A timer looks at the running code at this interval, and interrupts a call that it sees twice in a
row.  So a stuck call is interrupted after one to two intervals.
"""

_CALLERS = tuple(
    f"poqi_custom.{part}"
    for part in (
        *(
            "processes.freeze",
            "processes.thaw",
            "processes.text",
            "processes.observation",
            "processes.state",
            "network.",
        ),
        *(
            "steps.step",
            "properties.",
            "runs.calls",
            "runs.script",
            "search.dead_messages",
            "fuzzing.",
            "proof.",
        ),
    )
)
"""Prefixes of the names of all modules that call a user's functions."""


def _users_call(frame: FrameType | None) -> FrameType | None:
    """Return the stack frame of the user's function that the checker has called.

    The result is None if only the checker's own code is running.
    """
    called = ""
    while frame is not None and frame.f_back is not None:
        name = frame.f_globals.get("__name__", "")
        caller = frame.f_back.f_globals.get("__name__", "")
        # A context manager as a decorator is the code of whoever wrote the decorated function.
        author = called if name == "contextlib" else name
        if caller.startswith(_CALLERS) and not author.startswith("poqi_"):
            return frame
        called = author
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
            raise TimeoutError(NEVER_RETURNS)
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
