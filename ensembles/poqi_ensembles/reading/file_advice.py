"""Notice predictions that a folder hides in subfolders, and write the option that selects files."""

import glob
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from poqi_common.arguments import spell_either
from poqi_common.words import counted
from poqi_ensembles.formats.registry import (
    read_tables,
    stem_of,
)
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.reading.answers import usual
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.folders import is_labels, tables_in
from poqi_ensembles.reading.names import ColumnRole, role_by_name
from poqi_ensembles.reading.spelling import common_start, series_of
from poqi_runner.errors import DataError

_LONGEST_LIST = 80
"""Number of characters up to which files are named one by one, and not by a pattern."""

_MOST_OPENED = 10
"""Maximum number of a folder's files that are opened to count their rows."""

_MOST_PARTS = 200
"""Maximum number of parts of one table whose rows are counted; Spark writes so many."""

_MOST_BYTES = 1 << 25
"""Size above which a file is not opened only for advice, unless its header has its length."""

_FAR_MORE = 3
"""Factor from which folders have far more samples than the files beside them."""


@dataclass(frozen=True)
class FilesRival(Rival):
    """A reading of other files or folders than those that were read."""

    paths: tuple[Path, ...] = ()


def _count_rows(path: Path) -> int:
    """Count the rows of a file; 0 if it is unreadable, or too large to open."""
    if path.suffix == ".npy" or path.stat().st_size <= _MOST_BYTES:
        with suppress(DataError):
            return max(one.rows + one.unread for one in read_tables(path, TableOptions(nrows=1)))
    return 0


def doubts_about_folders(folders: Sequence[Path], read: Sequence[Table]) -> list[str]:
    """Return a doubt if several unread ``folders`` have far more samples than the tables."""
    contents = {folder: files for folder in folders if (files := tables_in(folder))}
    if len(contents) < 2:
        return []
    samples = usual(table.rows + table.unread for table in read)
    names = Counter(file.name for files in contents.values() for file in files)
    by_length: dict[int, list[Path]] = {}
    for folder, files in contents.items():
        for path, rows in _list_outputs(folder, files, names):
            if rows >= _FAR_MORE * max(samples, 1):
                by_length.setdefault(rows, []).append(path)
                break
    rows = max(by_length, key=lambda length: len(by_length[length]), default=0)
    if len(paths := by_length.get(rows, [])) < 2:
        return []
    return [
        Doubt(
            f"the files that are read have {counted(samples, 'row')}, but {len(paths):,} folders "
            f"that are left out have {rows:,}; if these are the models, name their files",
            [FilesRival("if these are the models", paths=(*paths,))],
        )
    ]


def _list_outputs(
    folder: Path, files: Sequence[Path], names: Mapping[str, int]
) -> Iterator[tuple[Path, int]]:
    """Yield what can be the outputs in a model's folder, the likeliest first, each with its rows.

    ``names`` says how many folders have a file of each name.
    """

    def rank(file: Path) -> tuple[int, bool, int]:
        is_called = role_by_name(stem_of(file)) is ColumnRole.PREDICTION
        return names[file.name], is_called, file.stat().st_size

    if len(files) > 1 and len({series_of(file.name) for file in files}) == 1:
        if len(files) <= _MOST_PARTS and sum(one.stat().st_size for one in files) <= _MOST_BYTES:
            yield folder, sum(map(_count_rows, files))
        return
    for file in sorted(files, key=rank, reverse=True)[:_MOST_OPENED]:
        if not is_labels(file):
            yield file, _count_rows(file)


def spell_selection(files: Sequence[Path]) -> str:
    """Write what selects these files and no others: an option, or an expression in Python."""
    names = [f"./{path}" if str(path).startswith("-") else str(path) for path in files]
    pieces = _shared_pieces(names)
    pattern = "*".join(map(glob.escape, pieces))
    is_long = len(names) > 1 and len(shlex.join(names)) > _LONGEST_LIST
    # Unlike Path.glob, this matches as a shell does.
    if is_long and sorted(glob.glob(pattern)) == sorted(names):  # noqa: PTH207
        quoted = "*".join(piece and shlex.quote(piece) for piece in pieces)
        return spell_either(command=f"--outputs {quoted}", call=f"sorted(glob.glob({pattern!r}))")
    return spell_either(command=shlex.join(["--outputs", *names]), call=repr(names))


def _shared_pieces(paths: Sequence[str]) -> list[str]:
    """Return what all paths share on each level, as the texts between the stars of a pattern."""
    levels = []
    for names in zip(*(path.split("/") for path in paths), strict=False):
        start = common_start(names)
        end = common_start([name.removeprefix(start)[::-1] for name in names])[::-1]
        levels.append(start if len({*names}) == 1 else f"{start}\0{end}")  # No path has a NUL.
    return "/".join(levels).split("\0")
