"""Atomic file writes, which leave the old or the new content, and the user's cache folder."""

import errno
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO
from uuid import uuid4

from poqi_common.ownership import inherit_owner


def cache_folder() -> Path:
    """Return the folder for what PoQI can fetch or compute again; it may not exist yet.

    Raises:
        RuntimeError: the user has no home folder.
    """
    return Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser() / "poqi"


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
        import fcntl

        fcntl.fcntl(descriptor, getattr(fcntl, "F_FULLFSYNC", -1))
    except (ImportError, OSError):
        os.fsync(descriptor)


def flush_folder(folder: Path) -> None:
    """Sync a folder's entries to disk; call this after creating or renaming a file.

    Raises:
        OSError: the disk fails.
    """
    try:
        descriptor = os.open(folder, os.O_RDONLY)
    except PermissionError:  # Windows opens no folders, and Unix none that may only be written.
        return
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno not in (errno.EINVAL, errno.ENOTSUP):  # Not every file system syncs folders.
            raise
    finally:
        os.close(descriptor)


def redirected_descriptor(path: Path) -> int | None:
    """Return the descriptor that a path such as ``/dev/stdout`` names, if it leads to a file."""
    while os.path.isfile(path):  # noqa: PTH113 - It never raises.
        if named := re.fullmatch(r"/(?:dev|proc/self)/fd/(\d+)", str(path)):
            return int(named[1])
        if not path.is_symlink():
            break
        path = path.parent / path.readlink()
    return None


@contextmanager
def replacing(path: Path, *, private: bool = False) -> Iterator[BinaryIO]:
    """Open a file that replaces ``path`` when the ``with`` block ends without an exception.

    If ``path`` is a symbolic link, its target is replaced.  A device such as ``/dev/stdout`` is
    written to directly.  If ``private`` is True, only the owner may read the file.

    Raises:
        OSError: the file cannot be written.  An existing file stays unchanged.
    """
    if path.exists() and not path.is_file():
        with path.open("wb") as device:
            yield device
        return
    if (descriptor := redirected_descriptor(path)) is not None:
        # To open or replace the file would lose what it has, as after the shell's >>.
        sys.stdout.flush()
        with open(descriptor, "wb", closefd=False) as stream:
            yield stream
        return
    target = path.resolve()
    # A random name avoids collisions between processes that write the same file.
    temporary = target.with_name(f".{uuid4().hex}.new")
    mode = 0o600 if private else 0o666
    try:
        with open(temporary, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
            inherit_owner(temporary)
            yield file
            file.flush()
            flush_file(file.fileno())
        temporary.replace(target)
    finally:
        with suppress(OSError):
            temporary.unlink(missing_ok=True)
    flush_folder(target.parent)


def write_file(path: Path, content: str | bytes, *, private: bool = False) -> None:
    """Create or replace a file through :func:`replacing`; text is written as UTF-8."""
    with replacing(path, private=private) as file:
        file.write(content.encode() if isinstance(content, str) else content)
