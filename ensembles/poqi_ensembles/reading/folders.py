"""List the tables in a folder, and tell by their names which are true labels or parts of one."""

import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from zipfile import BadZipFile, ZipFile

from poqi_ensembles.formats.registry import (
    READ,
    ending_of,
    stem_of,
)
from poqi_ensembles.reading.names import TRUE_ROLES, role_by_name, words_of
from poqi_ensembles.reading.spelling import series_of

_MANY_FILES = 10
"""Number of files in a model's folder from which they are its parts, whatever their names."""


def is_labels(path: Path) -> bool:
    """Return whether a file name, such as ``labels.csv``, suggests true labels."""
    stem = path.name.partition(".")[0]
    is_called = role_by_name(stem) in TRUE_ROLES
    is_called |= words_of(stem) in ("gold standard", "gold labels")
    return is_called and ending_of(path) in READ and not _has_cached_answers(path)


def _has_cached_answers(path: Path) -> bool:
    """Return whether PoQI has written a file for a model, whose name can be anything."""
    with suppress(OSError, BadZipFile), ZipFile(path) as archive:
        return {"samples.npy", "hashes.npy", "note.npy"} <= {*archive.namelist()}
    return False


def in_natural_order(name: str) -> tuple[list[str | int], str]:
    """Return a natural sort key, by which ``net_2`` comes before ``net_10``."""
    parts = re.split(r"([0-9]+)", name)
    return [int(part) if index % 2 else part for index, part in enumerate(parts)], name


def visible_in_order(paths: Sequence[Path]) -> list[Path]:
    """Sort files, and drop hidden ones, Excel's ``~$m.xlsx`` and Spark's ``_SUCCESS``."""
    kept = [path for path in paths if not path.name.startswith((".", "~$", "_SUCCESS"))]
    return sorted(kept, key=lambda path: in_natural_order(str(path.parent / stem_of(path))))


def tables_in(folder: Path) -> list[Path]:
    """Return the files directly in a folder that can be read as tables."""
    return [
        path
        for path in visible_in_order([*folder.iterdir()])
        if ending_of(path) in READ and path.is_file() and not path.name.startswith("_")
    ]


def are_parts(files: Sequence[Path]) -> bool:
    """Return whether the tables in a model's folder are the parts of one table."""
    return len({series_of(file.name) for file in files}) == 1 or len(files) >= _MANY_FILES
