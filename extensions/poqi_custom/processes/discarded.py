"""Discard a library's objects without the output of their finalizers.

A pending task, a suspended generator or an open socket complains when it is collected.  A search
drops thousands of them that no real run would.  Most are in cycles, so the garbage collector runs
silently from the first :func:`discard` up to :func:`collect_discarded`.
"""

import atexit
import gc
import logging
import os
import sys
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from io import StringIO

_MOST_FILES = min(max(os.sysconf("SC_OPEN_MAX"), 256) // 2, 500) if hasattr(os, "sysconf") else 250
"""How many files the discarded objects may keep open; ``select`` takes only the first 1,024."""


class _Silence:
    """A context without output, which a collection can enter at any moment."""

    def __init__(self) -> None:
        self._depth, self._undo = 0, ExitStack()

    def __enter__(self) -> None:
        self._depth += 1
        if self._depth == 1:
            self._undo.enter_context(redirect_stdout(StringIO()))
            self._undo.enter_context(redirect_stderr(StringIO()))
            self._undo.callback(setattr, sys, "unraisablehook", sys.unraisablehook)
            self._undo.callback(logging.disable, logging.root.manager.disable)
            sys.unraisablehook = lambda _: None
            logging.disable()

    def __exit__(self, *error: object) -> None:
        if self._depth == 1:
            self._undo.close()
        self._depth = max(0, self._depth - 1)


_SILENCE, _SILENCE_OF_COLLECTOR = _Silence(), ExitStack()


def _around_collection(phase: str, details: object) -> None:
    if phase == "start":
        _SILENCE_OF_COLLECTOR.enter_context(_SILENCE)
    else:
        _SILENCE_OF_COLLECTOR.close()


def expect_garbage() -> None:
    """Silence the garbage collector, since a library's object was made that will be discarded."""
    if _around_collection not in gc.callbacks:
        gc.callbacks.append(_around_collection)


def discard(objects: list[object]) -> None:
    """Empty a list that has the last references to some objects."""
    if objects:
        expect_garbage()
        with _SILENCE:
            objects.clear()


def _collect() -> None:
    # The first collection frees the copies of processes, which then discard their objects.
    gc.collect()
    gc.collect()


class _OpenFiles:
    """The files of discarded objects, such as event loops; the collector only watches memory."""

    def __init__(self) -> None:
        self._kept = 0

    def limit(self) -> None:
        """Collect the discarded objects if many files were opened since the last time."""
        if self._count() > self._kept + _MOST_FILES:
            _collect()
            self._kept = self._count()

    @staticmethod
    def _count() -> int:
        os.close(lowest_free := os.open(os.devnull, os.O_RDONLY))
        return lowest_free


OPEN_FILES = _OpenFiles()


@atexit.register
def collect_discarded() -> None:
    """Collect all objects that were discarded, and give the garbage collector its voice back."""
    if _around_collection in gc.callbacks:
        _collect()
        gc.callbacks.remove(_around_collection)
