"""Disk cache of the tests that the protocol has passed, valid until the source changes."""

import os
from collections.abc import Callable
from contextlib import suppress
from functools import cache, lru_cache, wraps
from hashlib import sha256
from pathlib import Path

import poqi_checker
import poqi_core
from poqi_core.config import Config

Trial = Callable[[Config], bool]
"""A function that tests the protocol's code for one configuration; True if the code passes."""


def cached_on_disk(trial: Trial) -> Trial:
    """Decorate a test of the protocol's code, so that it is skipped if it has passed before.

    The configurations for which the test passed are stored on disk until the source code changes.
    If the user's cache folder is not writable, the test runs again in every process.
    """

    @lru_cache
    @wraps(trial)
    def cached(config: Config) -> bool:
        known = _passed()
        entry = f"{trial.__name__} {sha256(repr(config).encode()).hexdigest()}"
        if entry not in known and trial(config):
            known.append(entry)
            with suppress(OSError, RuntimeError):
                file = _file()
                part = file.with_suffix(f".{os.getpid()}")
                file.parent.mkdir(parents=True, exist_ok=True)
                part.write_text("\n".join(known), encoding="utf-8")
                part.replace(file)
        return entry in known

    return cached


def _file() -> Path:
    """Return the path of the cache file, which lists the passed tests.

    Raises:
        RuntimeError: the user has no home folder.
    """
    return (
        Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser() / "poqi" / "core-trials"
    )


@cache
def _passed() -> list[str]:
    """Return the cache's lines: the digest of the source code, then one entry per passed test."""
    known: list[str] = []
    with suppress(OSError, RuntimeError, UnicodeDecodeError):
        known = _file().read_text(encoding="utf-8").split("\n")
    digest = _digest()
    return known if known[:1] == [digest] else [digest]


def _digest() -> str:
    """Return a digest of all source files of ``poqi_core`` and ``poqi_checker``."""
    read = sha256()
    for folder in (*poqi_core.__path__, *poqi_checker.__path__):
        for file in sorted(Path(folder).rglob("*.py")):
            read.update(file.read_bytes())
    return read.hexdigest()
