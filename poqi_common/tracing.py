"""Trace many short blocks, of which few run any code of interest.

Each ``sys.settrace`` makes the interpreter instrument all running code anew, which takes longer
than a step of the protocol.  So ``sys.monitoring`` reports the calls, and the tracer is set only
once it asks for the lines of one.
"""

import atexit
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Lock, get_ident
from types import CodeType, FrameType
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from _typeshed import TraceFunction

_TOOL = 4
"""An identifier of ``sys.monitoring`` that Python reserves for no kind of tool."""

_MOST_IDLE_CALLS = 20_000
"""After so many reported calls outside of a block, the reports end until the next block."""


class _CallMonitor:
    """Reports each call within a block to the tracer of its thread."""

    def __init__(self) -> None:
        self._tracers: dict[int, TraceFunction] = {}
        self._is_exempt: Callable[[FrameType], bool] = lambda _: False
        self._idle_calls, self._lock = 0, Lock()
        sys.monitoring.use_tool_id(_TOOL, "poqi")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_START, self._on_start)
        atexit.register(sys.monitoring.set_events, _TOOL, 0)  # Modules are emptied after that.

    def enter(self, tracer: TraceFunction, is_exempt: Callable[[FrameType], bool]) -> None:
        with self._lock:
            self._tracers[get_ident()] = tracer
            self._is_exempt, self._idle_calls = is_exempt, 0
            if not sys.monitoring.get_events(_TOOL):
                sys.monitoring.set_events(_TOOL, sys.monitoring.events.PY_START)

    def leave(self) -> None:
        self._tracers.pop(get_ident(), None)

    def _on_start(self, code: CodeType, offset: int) -> object:
        frame, tracer = sys._getframe(1), self._tracers.get(get_ident())
        if self._is_exempt(frame):
            return sys.monitoring.DISABLE
        if tracer is None:
            self._count_idle_call()
        elif sys.gettrace() is not tracer and (local := tracer(frame, "call", None)) is not None:
            sys.settrace(tracer)
            frame.f_trace = cast("Callable[[FrameType, str, object], None]", local)
        return None

    def _count_idle_call(self) -> None:
        self._idle_calls += 1
        # A signal handler or a finalizer can begin while this thread holds the lock.
        if self._idle_calls > _MOST_IDLE_CALLS and self._lock.acquire(blocking=False):
            if not self._tracers:
                sys.monitoring.set_events(_TOOL, 0)
            self._lock.release()


_MONITOR = _CallMonitor() if sys.monitoring.get_tool(_TOOL) is None else None


@contextmanager
def tracing_calls(
    tracer: TraceFunction, is_exempt: Callable[[FrameType], bool] | None = None
) -> Iterator[None]:
    """Run the block as under ``sys.settrace(tracer)``.

    Once ``is_exempt`` has accepted a call, its code may be hidden from every later block that has
    such a function.
    """
    debugger, monitor = sys.gettrace(), is_exempt and _MONITOR
    try:
        if is_exempt and monitor:
            monitor.enter(tracer, is_exempt)
        else:
            sys.settrace(tracer)
        yield
    finally:
        if monitor:
            monitor.leave()
        if sys.gettrace() is not debugger:
            sys.settrace(debugger)
