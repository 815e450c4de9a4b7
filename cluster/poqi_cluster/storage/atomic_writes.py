"""Atomic file writes, which leave the old or new content after a power failure."""

import errno
import fcntl
import os
from pathlib import Path
from tempfile import mkstemp


def flush_file(descriptor: int) -> None:
    """Block until everything written to a file is on disk.

    Raises:
        OSError: the disk fails.
    """
    if hasattr(os, "fdatasync"):
        os.fdatasync(descriptor)
        return
    # On macOS fsync leaves data in the disk's cache; only F_FULLFSYNC flushes it, if supported.
    try:
        fcntl.fcntl(descriptor, getattr(fcntl, "F_FULLFSYNC", -1))
    except OSError:
        os.fsync(descriptor)


def flush_folder(folder: Path) -> None:
    """Sync a folder's entries to disk; call this after creating or renaming a file.

    Raises:
        OSError: the disk fails.
    """
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno not in (errno.EINVAL, errno.ENOTSUP):  # Not every file system syncs folders.
            raise
    finally:
        os.close(descriptor)


def write_file(path: Path, text: str, *, private: bool = False) -> None:
    """Replace a file atomically, so that a crash leaves either the old or the new content.

    If ``private`` is True, only the owner may read it.

    Raises:
        OSError: the disk is full or fails, or the folder cannot be written.
    """
    # Another process may write the same file, so the temporary name must be unique.
    descriptor, name = mkstemp(dir=path.parent, prefix=f"{path.name}.")
    following = Path(name)
    try:
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            flush_file(file.fileno())
        following.chmod(0o600 if private else 0o644)
        following.replace(path)
    except OSError:
        following.unlink(missing_ok=True)
        raise
    flush_folder(path.parent)
