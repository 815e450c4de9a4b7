"""Classify the files in a folder (models, labels, class names); pick one format per model."""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from poqi_runner.data_errors import DataError, NoFilesError
from poqi_runner.file_formats.first_rows_compared import (
    settle_first_rows,
    table_in,
)
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.supported_formats import READ, ending_of, read_tables
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import TableOptions
from poqi_runner.file_formats.text_files import COMPRESSED
from poqi_runner.models_and_labels.left_out_files import (
    HAS_AGREED_LABELS,
    has_agreed_labels,
    is_unreadable,
    warning_of_unreadable,
)
from poqi_runner.models_and_labels.parts_of_a_model import check_parts
from poqi_runner.table_layouts.column_roles import ColumnRole, role_by_name


@dataclass(eq=False)
class GivenFiles:
    """Files that the user gives: single files, or all files in a folder.

    Attributes:
        models: model name -> its tables.  There can be several, such as the sheets of a workbook.
        truth: the table with the true labels; None if there is none.
        classes: the class names, if a file has them.
        left_out: the names of files that may contain outputs, but are not used.
        others: the names of files without data, such as ``README.md``.
        warnings: for each file that is left out, a sentence that says why.
        in_folder: True if the user names a folder, and not its files.
    """

    models: dict[str, list[Table]] = field(default_factory=dict)
    truth: Table | None = None
    classes: tuple[str, ...] = ()
    left_out: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    in_folder: bool = False

    @property
    def paths(self) -> list[Path]:
        """The files with models."""
        return [table.path for tables in self.models.values() for table in tables]

    def leave_out(self, path: Path, reason: str) -> None:
        """Leave out a file, and say why in a warning."""
        self.left_out.append(path.name)
        self.warnings.append(f"{path.name} is left out: {reason}")


def is_labels(path: Path) -> bool:
    """Return whether a file name, such as ``labels.csv``, suggests true labels."""
    called = role_by_name(path.name.partition(".")[0])
    return called in (ColumnRole.TRUTH, ColumnRole.LABEL) and ending_of(path) in READ


def in_natural_order(name: str) -> tuple[list[str | int], str]:
    """Return a natural sort key, by which ``net_2`` comes before ``net_10``."""
    parts = re.split(r"([0-9]+)", name)
    return [int(part) if index % 2 else part for index, part in enumerate(parts)], name


def files_in(
    given: Sequence[Path],
    true: Path | None,
    options: TableOptions,
    progress: Callable[[float, int], object],
) -> GivenFiles:
    """Read single files, or all files in a folder, and determine which of them are models.

    ``true`` is the file with the true labels, if the user named one.  ``progress`` is called with
    ``(files read, total files)``.

    Raises:
        DataError: a file is missing or damaged, or the folder has no outputs.
    """
    found = GivenFiles(in_folder=len(given) == 1 and given[0].is_dir())
    paths: list[Path] = [*given]
    labels: list[Path] = []
    if found.in_folder:
        paths, labels = _sorted_by_purpose(given[0], found)
    elif len(given) == 1 and not given[0].exists() and not ending_of(given[0]):
        raise DataError(f"there is no folder {given[0]}; it should hold a file for each node")
    elif len(given) > 1:  # A shell glob such as *.csv may have included the true labels.
        labels = [path for path in given if is_labels(path)]
        paths = [path for path in given if path not in labels] or [*given]
        labels = [path for path in labels if path not in paths]
    if true is not None:
        labels = []
        paths = [path for path in paths if path.absolute() != true.absolute()]
    failed: dict[Path, DataError] = {}
    stems = Counter(map(stem_of, paths))
    for index, path in enumerate(paths):
        progress(index, len(paths))
        stem = stem_of(path)
        name = f"{path.absolute().parent.name}/{stem}" if stems[stem] > 1 else stem
        try:
            parts = _parts(path)
            for number, part in enumerate(parts):
                progress_of_part = partial(
                    _report, progress, index + number / len(parts), len(parts), len(paths)
                )
                tables = read_tables(part, options, progress_of_part)
                found.models[name] = [*found.models.get(name, ()), *tables]
        except DataError as error:
            failed[path] = error
    read = {ending_of(path) for path in found.paths}
    for path, fault in failed.items():
        if not found.in_folder or not read or ending_of(path) in read:
            raise fault
        found.leave_out(path, str(fault))
    sample_counts = settle_first_rows(found.models, options, found.warnings)
    if true is not None:
        found.truth = table_in(true, options, sample_counts)
        return found
    for path in labels:
        _take_labels(path, found, options, sample_counts)
    return found


def _report(
    progress: Callable[[float, int], object], done: float, parts: int, files: int, read: float
) -> None:
    progress(done + read / parts, files)


def stem_of(path: Path) -> str:
    """Return the name of a file without its suffixes: ``a`` for ``a.csv.gz``."""
    return Path(path.stem).stem if path.suffix.lower() in COMPRESSED else path.stem


def _sorted_by_purpose(folder: Path, found: GivenFiles) -> tuple[list[Path], list[Path]]:
    """Classify the files in a folder, and return ``(model files, true-label files)``.

    All other files are recorded in ``found``.

    Raises:
        NoFilesError: no file can be a model.
    """
    inside = sorted(folder.iterdir(), key=lambda path: in_natural_order(stem_of(path)))
    # macOS writes a file ._m.npy beside m.npy, Excel ~$m.xlsx, and Spark _SUCCESS.
    inside = [path for path in inside if not path.name.startswith((".", "~$", "_SUCCESS"))]
    folders = [path for path in inside if path.is_dir() and _tables_in(path)]
    readable = [path for path in inside if ending_of(path) in READ and path not in folders]
    labels = [path for path in readable if is_labels(path)]
    chosen: dict[str, Path] = {}  # Read only one format of each model.
    for path in sorted(readable, key=lambda path: READ.index(ending_of(path))):
        if path not in labels:
            chosen.setdefault(stem_of(path), path)
    models = [path for path in readable if path in chosen.values()] or folders
    unread = []
    for path in inside:
        if path in [*models, *labels]:
            continue
        if path in readable:
            found.leave_out(path, f"{chosen[stem_of(path)].name} has the same name")
        elif path in folders:
            found.leave_out(path, "it is a folder; to read its tables, name it with --outputs")
        elif is_unreadable(path):
            unread.append(path.name)
        else:
            found.others.append(path.name)
    found.left_out += unread
    if unread and models:
        found.warnings.append(warning_of_unreadable(unread))
    if not models:
        raise NoFilesError(
            f"{folder} has no outputs"
            + (f" in a supported format, only {', '.join(unread)}" if unread else "")
            + "; it should have a file for each node, such as a.npy"
        )
    return models, labels


def _tables_in(folder: Path) -> list[Path]:
    inside = sorted(folder.iterdir(), key=lambda path: in_natural_order(path.stem))
    return [
        path
        for path in inside
        if ending_of(path) in READ and path.is_file() and not path.name.startswith((".", "_"))
    ]


def _parts(path: Path) -> list[Path]:
    """Return the files that make up one table: the tables in a folder, or ``path`` itself.

    Programs such as Spark and Dask write a table as a folder with one file per partition.

    Raises:
        DataError: the folder has no tables, or tables that do not belong together.
    """
    if not path.is_dir():
        return [path]
    found = _tables_in(path)
    if not found:
        raise DataError(f"cannot read {path}: it is a folder without tables")
    check_parts(path, found)
    return found


def _take_labels(
    path: Path, found: GivenFiles, options: TableOptions, sample_counts: set[int]
) -> None:
    """Record a file such as ``labels.csv`` in ``found``, as true labels or as class names."""
    table = table_in(path, options, sample_counts)
    if has_agreed_labels(table):
        found.leave_out(path, HAS_AGREED_LABELS)
    elif names := _names_of_classes(table, sample_counts):
        found.classes = names
    elif found.truth is None:
        found.truth = table
    else:
        found.leave_out(path, f"{found.truth.path.name} contains the true labels")


def _names_of_classes(table: Table, sample_counts: set[int]) -> tuple[str, ...]:
    """Return the class names if the table is just a list of them, otherwise ()."""
    last = table.columns[-1]
    if last.cells.ndim > 1 or table.rows >= min(sample_counts):
        return ()
    names = as_text(last.cells)
    if table.doubtful and table.has_names and role_by_name(last.name) is None:
        names.insert(0, last.name)
    numbered = [re.fullmatch(r"\d+[ :,]+(.+)", name) for name in names]
    if all(numbered):
        return tuple(one[1] for one in numbered if one)
    return tuple(names) if len({*names}) == len(names) and not names[0].isdigit() else ()
