"""Let a process wait for a proof that another process has begun, instead of making it again.

The lock only saves work: no verdict depends on it.  So a process goes on by itself wherever it
cannot lock, as on Windows or without a writable cache folder.
"""

import os
import time
from collections.abc import Hashable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import BinaryIO

import psutil

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.results.cache import lock_file_of

_PAUSE = 0.05
"""The seconds between two tries to take a lock."""


@contextmanager
def proof_lock(key: Hashable) -> Iterator[None]:
    """Run the block once no other process is in a block with the same ``key`` and the same rules.

    The system frees the lock of a process that dies.  A suspended process is not waited for.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    with ExitStack() as stack:
        with suppress(ImportError, OSError, RuntimeError):
            path = lock_file_of(key)
            path.parent.mkdir(parents=True, exist_ok=True)
            file = stack.enter_context(path.open("a+b", buffering=0))
            while not (_take(file) or _is_holder_suspended(file)):
                check_budget()
                time.sleep(_PAUSE)
        yield


def _take(file: BinaryIO) -> bool:
    """Lock ``file`` and write the number of this process into it; return False if it is locked."""
    import fcntl  # Lazy import: Windows lacks it.

    try:
        # Unlike flock, this lock is not inherited by forked workers, which could outlive the proof.
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError, PermissionError:
        return False
    file.truncate(0)
    file.write(str(os.getpid()).encode())
    return True


def _is_holder_suspended(file: BinaryIO) -> bool:
    """Return whether the process that has locked ``file`` is stopped, as by Ctrl-Z."""
    file.seek(0)
    try:
        return bool(psutil.Process(int(file.read())).status() == psutil.STATUS_STOPPED)
    except ValueError, psutil.Error:  # It has not written its number yet, or has just ended.
        return False
