"""The Java process of TLC: its options beside those of the user, and its end with PoQI."""

import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from poqi_common.errors import CommandError

_OPTION_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
"""The environment variables from which Java takes options."""

_COLLECTOR = re.compile(r"-XX:([+-]Use(Serial|Parallel\w*|G1|Z|Shenandoah|Epsilon|Conc\w+)GC)")
_HEAP = re.compile(r"-Xm[nsx]|-XX:\w*(HeapSize|NewSize|NewRatio|RAM)")
_STACK = re.compile(r"-Xss|-XX:ThreadStackSize")
_COLLECTOR_AND_HEAP = re.compile(r"@|-XX:(Flags=|VMOptionsFile=|\+AggressiveHeap)")
"""The options that may set both, such as a file of further options."""
_OTHER_MEMORY = re.compile(r"-XX:(\w*(spaceSize|SpaceSize|DirectMemorySize)|\+UseEpsilonGC)")

_PR_SET_PDEATHSIG = 1


def list_option_variables() -> list[str]:
    """Name the environment variables in which the user has set options for Java."""
    return [name for name in _OPTION_VARIABLES if os.environ.get(name)]


def list_stack_settings() -> list[str]:
    """Name the user's options on the stack, such as ``-Xss1m in JAVA_TOOL_OPTIONS``."""
    return _list_settings(_STACK)


def list_memory_settings() -> list[str]:
    """Name the user's options that may limit memory, such as ``-Xmx1g in JAVA_TOOL_OPTIONS``."""
    return _list_settings(_HEAP, _COLLECTOR_AND_HEAP, _OTHER_MEMORY)


def _list_settings(*kinds: re.Pattern[str]) -> list[str]:
    """Name only the options of these kinds, as others can have a proxy's password."""
    return [
        f"{option} in {name}"
        for name in list_option_variables()
        for option in (word.strip("\"'") for word in os.environ[name].split())
        if any(kind.match(option) for kind in kinds)
    ]


def run_java(
    defaults: Sequence[str], arguments: Sequence[str], within: Path, seconds: float
) -> subprocess.CompletedProcess[str]:
    """Run Java in the folder ``within``; ``stdout`` of the result has all that it has printed.

    ``defaults`` are options that give way to a collector, heap or stack that the user has set.

    Raises:
        CommandError: the system cannot execute java.
        subprocess.TimeoutExpired: Java was stopped after ``seconds``.
    """
    try:
        return subprocess.run(
            ["java", *_without_overridden(defaults), *arguments],
            cwd=within,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            timeout=min(seconds, 2e6),  # The system's timers overflow after some weeks.
            preexec_fn=_dying_with_parent(),
        )
    except OSError as error:
        raise CommandError(
            f"cannot execute {shutil.which('java')}: {error.strerror}; try java -version"
        ) from error


def _without_overridden(defaults: Sequence[str]) -> list[str]:
    kinds = [kind for kind in (_COLLECTOR, _HEAP, _STACK) if _list_settings(kind)]
    if _list_settings(_COLLECTOR_AND_HEAP):
        kinds += [_COLLECTOR, _HEAP]
    return [option for option in defaults if not any(kind.match(option) for kind in kinds)]


def _dying_with_parent() -> Callable[[], object] | None:
    """Return what a child calls so that it ends even if PoQI gets SIGKILL; only Linux has that."""
    if sys.platform != "linux":
        return None
    return partial(ctypes.CDLL(None).prctl, _PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))
