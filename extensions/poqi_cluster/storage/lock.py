"""Lock a node's folder, so that a running node cannot be started twice."""

import fcntl
import os
from contextlib import ExitStack
from pathlib import Path
from time import monotonic, sleep
from typing import TextIO

from poqi_cluster.errors import RunsError, trying_to
from poqi_common.ownership import inherit_owner

LOCK = "lock"
"""Name of the locked file, which contains the process ID of the node."""

_MOMENT = 0.5
"""Seconds for which a starting node keeps trying to get the lock.

The lock can be busy for a moment, because :func:`is_running` also takes it.
"""


def lock_folder(folder: Path) -> TextIO:
    """Lock the folder of a node until the returned file is closed.

    Raises:
        RunsError: the node is already running.
        ClusterError: the folder cannot be written.
    """
    ends = monotonic() + _MOMENT
    with trying_to("write", folder), ExitStack() as closing:
        file = closing.enter_context((folder / LOCK).open("a+", encoding="utf-8"))
        inherit_owner(folder / LOCK)
        while not _locks(file):
            if monotonic() > ends:
                process = (folder / LOCK).read_text("utf-8")
                raise RunsError(f"a node is already running in {folder}, as process {process}")
            sleep(_MOMENT / 20)
        file.truncate(0)
        file.write(str(os.getpid()))
        file.flush()
        closing.pop_all()
    return file


def is_running(folder: Path) -> bool:
    """Return whether the node in ``folder`` is running.

    This includes a new node that still waits to become a member.
    """
    file = folder / LOCK
    if not file.exists():
        return False
    with file.open(encoding="utf-8") as opened:
        return not _locks(opened)


def _locks(file: TextIO) -> bool:
    """Try to lock a file without blocking; return False if another process holds the lock."""
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
