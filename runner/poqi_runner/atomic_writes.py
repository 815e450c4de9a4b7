"""Atomic file writes: write a hidden temporary file, then rename it."""

import os
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

from poqi_runner.data_errors import DataError


def write_bytes_whole(path: Path, data: bytes) -> None:
    """Create or replace a file atomically.

    ``data`` is first written to a temporary file in the same folder.  If ``path`` is a symbolic
    link, its target is replaced.  A device such as ``/dev/stdout`` is written to directly.

    Raises:
        DataError: the file cannot be written.  An existing file stays unchanged.
    """
    temporary: Path | None = None
    try:
        target = path
        if path.is_file() or not path.exists():
            target = path.resolve()
            # A random name avoids collisions between processes that write the same file.
            temporary = target.with_name(f".{uuid4().hex}.new")
        with (temporary or target).open("wb") as stream:
            stream.write(data)
            if temporary is not None:
                stream.flush()
                os.fsync(stream.fileno())
        if temporary is not None:
            temporary.replace(target)
    except OSError as error:
        failure = DataError(f"cannot write {path}: {error.strerror or error}")
        failure.errno = error.errno
        raise failure from None
    finally:
        if temporary is not None:
            with suppress(OSError):
                temporary.unlink(missing_ok=True)
