"""Find and open the user's files: those of models, of true labels, and of class names."""

import os
import re
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain, islice
from pathlib import Path

from poqi_common.arguments import spell_either
from poqi_common.output import protect
from poqi_common.result_files import is_result
from poqi_common.words import first_of
from poqi_ensembles.errors import NoFilesError
from poqi_ensembles.formats.cells import as_text, markers_among
from poqi_ensembles.formats.header import find_headers_like_rows
from poqi_ensembles.formats.registry import (
    READ,
    ending_of,
    read_tables,
    settle_first_rows,
    stem_of,
    table_in,
)
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.reading.doubts import Doubt, about_labels, topic_for
from poqi_ensembles.reading.fields import default_names
from poqi_ensembles.reading.file_advice import doubts_about_folders
from poqi_ensembles.reading.folders import are_parts, is_labels, tables_in, visible_in_order
from poqi_ensembles.reading.models import names_file
from poqi_ensembles.reading.names import role_by_name
from poqi_ensembles.reading.own_results import (
    IS_RESULT,
    admit_results,
    has_agreed_labels,
    is_unwanted_result,
)
from poqi_ensembles.reading.paths import captured_in_place, is_mentioned, is_pattern, use_of
from poqi_ensembles.reading.request import ReadProgress, ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError, RequestError, setting

_UNREADABLE = re.compile(
    r"\.(orc|avro|zip|tar|t?gz|bz2|xz|zst|7z|pkl|pickle|joblib|h5|hdf5|mat|xlsb|rds|rdata|arff|dta"
    r"|sav|sas7bdat|db|sqlite|out|prn|data|msgpack|pb|tfrecord|html?)$",
    re.I,
)
"""Pattern for the suffixes of data formats that PoQI cannot read, such as ``.h5``."""

_SHOWN = 5
"""Number of unused files that a list names."""

_SEARCHED = 10_000
"""Maximum number of folders further down in which tables are looked for."""

_COLUMNS_SHOWN = 20
"""Number of columns that an error names."""


@dataclass(eq=False)
class GivenFiles:
    """Tables that the user gives: in single files, in a folder, or as objects in Python.

    Attributes:
        root: the folder from which the places of the tables count.
        models: name of a file, or of a folder of parts -> its tables, such as a workbook's sheets.
        failed: place of each table that could not be read -> why.  It is in ``models``, but empty.
        folders: the places of the tables that are in a model's own folder.
        truth: the table with the true labels; None if there is none.
        is_truth_sure: False if ``truth`` is only a file with labels among those with scores.
        spare_labels: the places of further files that are called like true labels.
        overruled_labels: the places of such files if the user names the true labels.
        classes: the class names, if a file has them.
        left_out: the places of files that may contain outputs, but are not used.
        others: the names of files without data, such as ``README.md``.
        warnings: for each file that is left out, a sentence that says why.
        unwanted: the names and patterns that the user excludes, which need no such warning.
        in_folder: True if the user names a folder, and not its files.
        authors: name of a model that PoQI has asked -> the models that its server's replies name.
        twins: groups of outputs files whose notes name the same model, with the same digest.
        later: in a trial, the true label or "" of each input about which no model was asked.
        has_folder_classes: True if the subfolders of the inputs name classes that models number.
        labels: the classes of each model that PoQI has asked, in their own types.
        label_types: the dtype in which each estimator has predicted.
        estimators: the names of the asked models that have ``classes_``.
    """

    root: Path = Path()
    models: dict[str, list[Table]] = field(default_factory=dict)
    failed: dict[str, DataError] = field(default_factory=dict)
    folders: set[str] = field(default_factory=set)
    truth: Table | None = None
    is_truth_sure: bool = True
    spare_labels: list[str] = field(default_factory=list)
    overruled_labels: list[str] = field(default_factory=list)
    classes: tuple[str, ...] = ()
    left_out: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unwanted: Sequence[str] = ()
    in_folder: bool = False
    authors: dict[str, list[str]] = field(default_factory=dict)
    twins: list[list[Path]] = field(default_factory=list)
    later: Sequence[str] = ()
    has_folder_classes: bool = False
    labels: list[Hashable] = field(default_factory=list)
    label_types: list[str] = field(default_factory=list)
    estimators: set[str] = field(default_factory=set)

    @property
    def tables(self) -> list[Table]:
        """The tables of all models."""
        return [table for tables in self.models.values() for table in tables]

    @property
    def unused(self) -> list[str]:
        """The places of the files that give neither answers nor the true labels."""
        return [*self.left_out, *self.others, *self.overruled_labels]

    def read_literally(self, markers: frozenset[str] | None) -> None:
        """Take these markers of a missing value for answers in all tables; None for all markers."""
        for tables in self.models.values():
            tables[:] = [
                table if table.literal is None else table._replace(literal=markers)
                for table in tables
            ]

    def copy(self) -> GivenFiles:
        """Return a copy in which files can fail or be left out, without a change to this one."""
        return replace(
            self, failed={**self.failed}, left_out=[*self.left_out], warnings=[*self.warnings]
        )

    def place_of(self, path: Path) -> str:
        """Return the way from the root to a file."""
        return Path(os.path.relpath(path, self.root)).as_posix()

    def find_named_truth(self, request: ReadRequest) -> Path | None:
        """Return the file of true labels that the user names, by itself or in the schema."""
        if isinstance(request.truth, Path):
            return request.truth
        labels = request.parts[0].labels
        return None if labels is None else self.root / labels

    def open_named_truth(self, request: ReadRequest, sample_counts: set[int]) -> None:
        """Read the file of true labels that the user names, wherever the answers come from.

        ``sample_counts`` settles whether an ambiguous first row is a header.

        Raises:
            DataError: the file is missing or damaged.
        """
        path = self.find_named_truth(request)
        if path is not None and request.truth is not False:
            protect(path)
            dialect = request.parts[0].dialect._replace(header=None)
            self.truth = table_in(path, dialect, sample_counts)

    def leave_out(self, path: Path, reason: str) -> None:
        """Leave out a file, and say why in a warning, unless the user excludes it too."""
        place = self.place_of(path)
        self.left_out.append(place)
        if not any(names_file(pattern, place) for pattern in self.unwanted):
            self.warnings.append(f"{place} is left out: {reason}")

    def doubts_about_spare_labels(self) -> list[str]:
        """Return a doubt about the :attr:`spare_labels`, for answers that cannot judge them."""
        if self.truth is None or not self.spare_labels:
            return []
        spare = list_files([str(self.root / place) for place in self.spare_labels])
        return [
            about_labels(
                f"the true labels are taken from {self.truth.path}, and not from {spare}; "
                f"{how_to_name_labels()}"
            )
        ]


def list_files(names: Sequence[str], *, is_verbose: bool = False) -> str:
    """Name the first of some unused files, and count the rest; ``is_verbose`` names all."""
    return first_of(names, len(names) if is_verbose else _SHOWN)


def how_to_name_labels() -> str:
    """Say how the user chooses the file of the true labels."""
    return f"name the right file with {spell_either(command='--labels', call='truth=')}"


def no_true_column(table: Table, name: str) -> DataError:
    """Return the error for a file of true labels that lacks the column which the user names."""
    fields = [*filter(None, (one.name for one in table.columns)), *table.other_arrays]
    has = f"its columns are {first_of(fields, _COLUMNS_SHOWN)}"
    if not (fields and table.has_names):
        has = "its columns have no names"
    return DataError(f"{setting('truth', name)}: {table.path} has no such column; {has}")


def root_of(paths: Sequence[Path]) -> Path:
    """Return the folder of the data: the one that the user names, or the one with all files."""
    if len(paths) == 1 and paths[0].is_dir():
        return paths[0]
    if len({path.parent for path in paths}) == 1:
        return paths[0].parent
    return Path(os.path.commonpath([os.path.normpath(path.parent.absolute()) for path in paths]))


def options_for(schemas: Sequence[Schema]) -> TableOptions:
    """Return the options with which a table is read for some schemas: only what they need."""
    options = schemas[0].dialect
    if not schemas[0].role:
        return options

    def use(name: str) -> str:
        return min(filter(None, (use_of(one, name) for one in schemas)), default="")

    def mentions(name: str) -> bool:
        return any(is_mentioned(one, name) for one in schemas)

    paths = (*schemas[0].values, *schemas[0].sample, *schemas[0].model)
    names = tuple(path for path in paths if not is_pattern(path) and not path.isdecimal())
    return options._replace(use_of=use, mentions=mentions, names=names)


def files_in(given: Sequence[Path], request: ReadRequest, progress: ReadProgress) -> GivenFiles:
    """Open single files, or those in a folder, and determine which of them are models.

    Raises:
        DataError: there are no outputs, or the file of true labels is missing or damaged.
    """
    schemas = request.parts
    for path in given:
        if not path.exists():
            raise RequestError(f"there is no folder {path}, nor a file of that name")
    found = GivenFiles(root_of(given), in_folder=len(given) == 1 and given[0].is_dir())
    found.unwanted = request.unwanted or ()
    true = found.find_named_truth(request)
    labels: list[Path] = []
    inside: list[Path] = []
    without_results = partial(_without_results, true=true, request=request, found=found)
    if any(one.files for one in schemas):
        paths = without_results(_matching(given, schemas, found))
    elif found.in_folder:
        inside = without_results(visible_in_order([*given[0].iterdir()]))
        paths, labels = _sorted_by_purpose(given[0], inside, found)
    else:  # A shell glob such as *.csv may have included the true labels.
        given = without_results(given)
        paths = [path for path in given if not is_labels(path)] or [*given]
        labels = [path for path in given if path not in paths]
    ignore = [pattern for one in schemas[:1] for pattern in one.ignore if not one.files]
    found.left_out += [
        found.place_of(p) for p in paths if captured_in_place(ignore, found.place_of(p)) is not None
    ]
    paths = [
        path
        for path in paths
        if found.place_of(path) not in found.left_out
        and not (true and path.resolve() == true.resolve())
    ]
    if not paths:
        raise NoFilesError(f"no file in {found.root} is left for a model")
    found.warnings += admit_results(paths, request)
    _open(paths, request, found, progress)
    counting = settle_first_rows(found.models, schemas[0].dialect)
    if doubtful := counting or find_headers_like_rows(found.tables):
        doubt = (
            f"the first row of {doubtful[0].path} "
            f"{'counts from 0' if counting else 'looks like the rows below it'}; if it names the "
            f"columns, add {setting('header', 0)}, and if it is a sample, "
            f"{setting('header', 'none')}"
        )
        found.warnings.append(Doubt(doubt, topic=topic_for(len(doubtful), len(found.tables))))
    sample_counts = {table.rows for table in found.tables}
    found.warnings += doubts_about_folders(_skipped_folders(inside, found), found.tables)
    found.open_named_truth(request, sample_counts)
    for path in labels:
        if true is None:
            _take_labels(path, found, schemas[0].dialect, sample_counts)
        elif path.resolve() != true.resolve():
            found.overruled_labels.append(found.place_of(path))
    return found


def _skipped_folders(inside: Sequence[Path], found: GivenFiles) -> list[Path]:
    """Return the folders that are left out for the files beside them, and not by the user."""
    if found.folders:
        return []
    return [
        path
        for path in inside
        if path.is_dir() and not any(names_file(pattern, path.name) for pattern in found.unwanted)
    ]


def _without_results(
    paths: Sequence[Path], request: ReadRequest, found: GivenFiles, true: Path | None = None
) -> list[Path]:
    """Leave out PoQI's results, unless they are all that the user gives for the models."""
    models = [path for path in paths if not (true and path.resolve() == true.resolve())]
    results = [
        path
        for path in models
        for tables in [tables_in(path) if path.is_dir() else [path]]
        if tables and all(is_unwanted_result(table, request) for table in tables)
    ]
    rest = (path for path in models if path not in results and not is_labels(path))
    if not any(tables_in(path) if path.is_dir() else ending_of(path) in READ for path in rest):
        return [*paths]
    for path in results:
        if path.is_dir():
            for table in tables_in(path):
                found.leave_out(table, IS_RESULT)
        elif ending_of(path) in READ:
            found.leave_out(path, IS_RESULT)
        else:  # Nobody expects a page or a picture to vote.
            found.others.append(found.place_of(path))
    return [path for path in paths if path not in results]


def _open(
    paths: Sequence[Path], request: ReadRequest, found: GivenFiles, progress: ReadProgress
) -> None:
    """Read the tables of models into ``found``; a path can be a folder of one model's parts."""
    names = default_names(map(found.place_of, paths))
    literal = markers_among(request.named_answers)
    for index, path in enumerate(paths):
        progress(index, len(paths))
        tables = found.models.setdefault(names[found.place_of(path)], [])
        parts = _parts(path, request, found)
        for number, part in enumerate(parts):
            place = found.place_of(part)
            schemas = [
                one for one in request.parts if captured_in_place(one.files, place) is not None
            ]
            options = options_for(schemas or request.parts)._replace(
                nrows=request.first, literal=literal
            )
            report = partial(_report, progress, index + number / len(parts), len(parts), len(paths))
            found.folders |= {place} - {found.place_of(path)}
            try:
                tables += [one._replace(place=place) for one in read_tables(part, options, report)]
            except DataError as error:
                tables.append(Table(part, (), place=place))
                found.failed[place] = error
    read = {ending_of(one.path) for one in found.tables if one.place not in found.failed}
    if not read:
        raise next(iter(found.failed.values()))
    for name, (table, *_) in [*found.models.items()]:
        # An unreadable file of another format is probably not a model.
        is_other = table.place in found.failed and ending_of(table.path) not in read
        is_chosen = not found.in_folder or request.parts[0].files
        if not is_chosen and (is_other or _has_notes(table, found)):
            reason = found.failed.pop(table.place, "its only column lacks a row for each sample")
            found.leave_out(table.path, str(reason))
            del found.models[name]


def _has_notes(table: Table, found: GivenFiles) -> bool:
    """Return whether a sheet with one column lacks the length of the files in other formats."""
    if not table.sheet or len(table.columns) + len(table.skipped) > 1:
        return False
    others = [one for one in found.tables if one.columns and not one.sheet]
    # It may not be settled yet whether a first row is a header.
    rows = table.rows + table.unread
    return bool(others) and all(abs(one.rows + one.unread - rows) > 1 for one in others)


def _report(progress: ReadProgress, done: float, parts: int, files: int, read: float) -> None:
    progress(done + read / parts, files)


def _matching(given: Sequence[Path], schemas: Sequence[Schema], found: GivenFiles) -> list[Path]:
    """Return the files that the patterns of schemas match, and note the others in ``found``.

    Raises:
        NoFilesError: no file matches.
    """
    patterns = [pattern for one in schemas for pattern in one.files or ("*",)]
    inside = [file for path in given for file in (tables_in(path) if path.is_dir() else [path])]
    if found.in_folder:
        depths = {"**/*" if "**/" in one else "*/" * one.count("/") + "*" for one in patterns}
        inside = visible_in_order(
            [*{path for one in depths for path in found.root.glob(one) if path.is_file()}]
        )
    paths = [
        path
        for path in inside
        for place in [found.place_of(path)]
        if (ending_of(path) in READ or not found.in_folder)
        and any(
            captured_in_place(one.files or ("*",), place) is not None
            and captured_in_place(one.ignore, place) is None
            for one in schemas
        )
    ]
    if not paths:
        shown = ", ".join(
            found.place_of(path)
            for path in (inside or visible_in_order([*found.root.iterdir()]))[:10]
        )
        raise NoFilesError(
            f"no file in {found.root} matches {', '.join(patterns)}; it has {shown or 'none'}"
        )
    for path in {*inside} - {*paths}:
        if found.place_of(path) not in (schemas[0].labels, *schemas[0].classes):
            (found.left_out if ending_of(path) in READ else found.others).append(
                found.place_of(path)
            )
    found.left_out.sort()
    found.others.sort()
    return paths


def _sorted_by_purpose(
    folder: Path, inside: Sequence[Path], found: GivenFiles
) -> tuple[list[Path], list[Path]]:
    """Classify the files ``inside`` a folder, and return ``(model files, true-label files)``.

    All other files are recorded in ``found``.

    Raises:
        NoFilesError: no file can be a model.
    """
    folders = [path for path in inside if path.is_dir() and tables_in(path)]
    readable = [path for path in inside if ending_of(path) in READ and path not in folders]
    labels = [path for path in readable if is_labels(path)]
    chosen: dict[str, Path] = {}  # Read only one format of each model.
    for path in sorted(readable, key=lambda path: READ.index(ending_of(path))):
        if path not in labels:
            chosen.setdefault(stem_of(path), path)
    models = [path for path in readable if chosen.get(stem_of(path)) == path] or folders
    unread, used = [], {*models, *labels}
    for path in (path for path in inside if path not in used):
        if path in readable:
            found.leave_out(path, f"{chosen[stem_of(path)].name} has the same name")
        elif path in folders:
            found.leave_out(path, "it is a folder, and there are files of models beside it")
        elif _UNREADABLE.search(path.name):
            unread.append(path.name)
        else:
            found.others.append(path.name)
    if not models:
        if any(map(tables_in, islice(_folders_further_down(folder), _SEARCHED))):
            raise NoFilesError(f"{folder} has tables only further down; name those of the models")
        raise NoFilesError(
            f"{folder} has no outputs"
            + (f" in a supported format, only {list_files(unread)}" if unread else "")
            + "; it should have a file for each node, such as a.npy"
        )
    if unread:
        found.left_out += unread
        found.warnings.append(
            f"{list_files(unread)}: this format is not supported, so these models are left out; "
            "save them as .npy, .csv or .parquet"
        )
    return models, labels


def _folders_further_down(folder: Path) -> Iterator[Path]:
    for path in chain(folder.glob("*/*/"), folder.glob("*/*/*/")):
        if not any(part.startswith(".") for part in path.relative_to(folder).parts):
            yield path


def _parts(path: Path, request: ReadRequest, found: GivenFiles) -> list[Path]:
    """Return the files that make up one table: the tables in a folder, or ``path`` itself.

    Programs such as Spark and Dask write a table as a folder with one file per partition.

    Raises:
        DataError: the folder has no tables, or tables that do not belong together.
    """
    if not path.is_dir():
        return [path]
    files = _without_results(tables_in(path), request, found)
    if not files:
        raise DataError(f"cannot read {path}: it is a folder without tables")
    if not are_parts(files):
        names = " and ".join(one.name for one in files)
        raise DataError(f"{path} contains {names}; name the files to read")
    return files


def _take_labels(
    path: Path, found: GivenFiles, options: TableOptions, sample_counts: set[int]
) -> None:
    """Record a file such as ``labels.csv`` in ``found``, as true labels or as class names."""
    table = table_in(path, options, sample_counts)
    if has_agreed_labels(table) or is_result(path):
        found.leave_out(path, IS_RESULT)
    elif names := _names_of_classes(table, sample_counts):
        found.classes = names
        found.others.append(found.place_of(path))
    elif found.truth is None:
        found.truth = table
    else:
        found.spare_labels.append(found.place_of(path))
        found.left_out.append(found.place_of(path))


def _names_of_classes(table: Table, sample_counts: set[int]) -> tuple[str, ...]:
    """Return the class names if the table is just a list of them, otherwise ()."""
    if (
        not table.columns
        or len(table.columns[-1].shape) > 1
        or table.rows >= min(sample_counts - {0}, default=0)
    ):
        return ()
    last = table.columns[-1]
    names = as_text(last.cells)
    if table.doubtful and table.has_names and role_by_name(last.name) is None:
        names.insert(0, last.name)
    numbered = [re.fullmatch(r"\d+[ :,]+(.+)", name) for name in names]
    if all(numbered):
        return tuple(one[1] for one in numbered if one)
    return tuple(names) if len({*names}) == len(names) and not names[0].isdigit() else ()
