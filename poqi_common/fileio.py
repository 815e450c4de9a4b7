"""Atomic file writes, which leave the old or the new content, and the user's cache folder."""

import errno
import os
import re
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO
from uuid import uuid4

from poqi_common.ownership import inherit_owner
from poqi_common.temporary_folder import removed_at_any_end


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
    except ImportError, OSError:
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
    written to directly.  A replaced file keeps its mode, group, owner and ACL.  If ``private`` is
    True, only the owner may read the file.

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
    with removed_at_any_end(_name_temporary(target)) as temporary:
        is_replaced = target.exists()
        mode = 0o600 if private or is_replaced else 0o666
        with open(temporary, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
            if is_replaced:
                _copy_access(target, temporary, private=private)
            inherit_owner(temporary)
            yield file
            file.flush()
            flush_file(file.fileno())
        temporary.replace(target)
    flush_folder(target.parent)


@contextmanager
def _name_temporary(target: Path) -> Iterator[Path]:
    # A random name avoids collisions between processes that write the same file.
    temporary = target.with_name(f".{uuid4().hex}.new")
    try:
        yield temporary
    finally:
        with suppress(OSError):
            temporary.unlink(missing_ok=True)


def _copy_access(old: Path, new: Path, *, private: bool) -> None:
    """Let those use the ``new`` file, which only its owner can so far, who can use the ``old`` one.

    Whatever the file system or the user's rights do not allow leaves the new file more private.
    """
    with suppress(OSError):
        found = old.stat()
        _drop_inherited_acl(new)
        if private:
            new.chmod(found.st_mode & 0o700)
            return
        new.chmod(found.st_mode & 0o707)
        if new.stat().st_gid != found.st_gid:
            os.chown(new, -1, found.st_gid)
        shutil.copystat(old, new)  # Unlike chmod, this also copies a list of further readers.
        os.utime(new)
        if new.stat().st_uid != found.st_uid:
            os.chown(new, found.st_uid, -1)


def _drop_inherited_acl(path: Path) -> None:
    """Remove the further readers and writers that a new file has from its folder's default ACL."""
    if sys.platform == "linux":
        try:
            os.removexattr(path, "system.posix_acl_access")
        except OSError as error:
            if error.errno not in (errno.ENODATA, errno.ENOTSUP):
                raise


def write_file(path: Path, content: str | bytes, *, private: bool = False) -> None:
    """Create or replace a file through :func:`replacing`; text is written as UTF-8."""
    with replacing(path, private=private) as file:
        file.write(content.encode() if isinstance(content, str) else content)
