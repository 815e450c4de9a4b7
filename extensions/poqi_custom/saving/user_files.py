"""Note the files that a user's protocol imports or reads, since a saved search rests on them."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from hashlib import sha256
from pathlib import Path
from types import CodeType, FrameType

from poqi_custom.processes.user_code import installed_folders, is_installed, is_of_poqi

_noted: list[dict[str, str]] = []
"""The dictionary of the outermost :func:`noting_files`; empty outside of it."""


@contextmanager
def noting_files() -> Iterator[dict[str, str]]:
    """Yield a dictionary that gets each file that the user's code imports or reads in the block.

    It maps the path to the digest of the content when it was first read, so that an edit during a
    long search is not mistaken for what was searched.  Nested blocks share one dictionary.
    """
    installed_folders()  # This imports modules, which must not reach the hook half done.
    _listen()
    _noted.append(_noted[0] if _noted else {})
    try:
        yield _noted[0]
    finally:
        _noted.pop()


def digest_of_file(path: str | Path) -> str:
    """Return the SHA-256 of a file; empty if there is no such regular file."""
    try:
        return sha256(Path(path).read_bytes()).hexdigest() if Path(path).is_file() else ""
    except OSError, ValueError:
        return ""


@cache
def _listen() -> None:
    sys.addaudithook(_note)  # Python cannot remove a hook, so there is one for all blocks.


def _note(event: str, arguments: tuple[object, ...]) -> None:
    if not _noted or event not in ("open", "exec", "sqlite3.connect"):
        return
    source, flags = arguments[0], arguments[-1]
    if isinstance(source, CodeType):  # Python reads no source if it has cached the module.
        source = source.co_filename
    writes = isinstance(flags, int) and flags & (os.O_WRONLY | os.O_APPEND | os.O_TRUNC)
    if writes or not isinstance(source, str | bytes | os.PathLike):
        return
    path = os.fsdecode(source)
    is_file = not path.startswith("<") and "__pycache__" not in path
    if is_file and path not in _noted[0] and _is_asked_by_user() and not is_installed(path):
        _noted[0][path] = digest_of_file(path)


def _is_asked_by_user() -> bool:
    """Return whether the innermost caller outside of libraries is the user's code, not PoQI."""
    frame: FrameType | None = sys._getframe(2)
    while frame is not None and not is_of_poqi(frame.f_globals.get("__name__")):
        file = frame.f_code.co_filename
        if not file.startswith("<frozen") and not is_installed(file):
            return True
        frame = frame.f_back
    return False
