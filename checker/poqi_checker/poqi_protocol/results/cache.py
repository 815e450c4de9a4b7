"""Remember on disk which checks of the protocol's code have passed."""

import re
from collections.abc import Callable, Hashable
from contextlib import suppress
from functools import cache, lru_cache, wraps
from hashlib import sha256
from pathlib import Path
from typing import TypeVar

import poqi_checker
import poqi_core
from poqi_common.fileio import cache_folder

Subject = TypeVar("Subject", bound=Hashable)


def cached_on_disk(trial: Callable[[Subject], bool]) -> Callable[[Subject], bool]:
    """Decorate a test of the protocol's code, so that it is skipped if it has passed before.

    A test that has passed leaves an empty file, whose name is a digest of the source code, the test
    and its argument.  So the results for edited and for unchanged code stand side by side.  If the
    user's cache folder is not writable, the test runs again in every process.
    """

    @lru_cache
    @wraps(trial)
    def cached(subject: Subject) -> bool:
        name = sha256(f"{_source_digest()} {trial.__name__} {_text_of(subject)}".encode())
        try:
            file = cache_folder() / "core-checks" / name.hexdigest()
            if file.exists():
                return True
        except (OSError, RuntimeError):  # Such as a user without a home folder.
            return trial(subject)
        if not trial(subject):
            return False
        with suppress(OSError):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch()
        return True

    return cached


def _text_of(subject: Hashable) -> str:
    """Return ``repr(subject)`` without the addresses of functions, which differ in each process."""
    return re.sub(r" at 0x[0-9a-fA-F]+", "", repr(subject))


@cache
def _source_digest() -> str:
    return _digest()


def _digest() -> str:
    """Return a digest of all source files of ``poqi_core`` and ``poqi_checker``."""
    read = sha256()
    for folder in (*poqi_core.__path__, *poqi_checker.__path__):
        for file in sorted(Path(folder).rglob("*.py")):
            read.update(file.read_bytes())
    return read.hexdigest()
