"""The inputs that models are asked about, with their names and true labels.

They come from a folder of pictures or texts, from a file, from a table, or from Python.  Pictures
stay on disk until a model needs them.
"""

import json
import os
import re
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypeAlias, cast

import numpy as np

from poqi_common.words import listed
from poqi_runner.errors import DataError, setting
from poqi_runner.formats.arrow import SOURCES
from poqi_runner.formats.cells import as_text, is_missing, markers_among, to_numbers
from poqi_runner.formats.numpy import read_arrays
from poqi_runner.formats.registry import READ, ending_of, table_in
from poqi_runner.formats.table import Table, TableOptions
from poqi_runner.models.data_sets.collation import (
    Arguments,
    BatchRow,
    LoopInputs,
    as_tensor_values,
    digest_of,
    input_keys,
    is_array,
    is_tensor,
    only_input,
    plain,
    usual_keys,
    with_arrays,
    without_singles,
)
from poqi_runner.models.data_sets.content import (
    DataSetContent,
    class_names_of,
    is_data_set,
    is_item,
    read_data_set,
)
from poqi_runner.models.data_sets.items import is_single
from poqi_runner.models.data_sets.label_choice import LabelChoice, LabelColumns, choose_label
from poqi_runner.models.data_sets.own_batches import DictKeys
from poqi_runner.models.data_sets.parts import ItemPart, ItemParts, find_position
from poqi_runner.models.estimators.estimator import class_text
from poqi_runner.models.images.pictures import (
    ENDINGS,
    is_picture,
    pixels_in,
    thumbnail_of,
    with_pixels,
)
from poqi_runner.models.images.preparation import image_in
from poqi_runner.models.inputs.files import READERS, lines_of, naming_file, values_in
from poqi_runner.models.inputs.item_parts import RecordKeys, describe_parts, list_label_columns
from poqi_runner.models.inputs.leaks import Leaks, leaks_among
from poqi_runner.models.inputs.needs import ColumnNeeds
from poqi_runner.models.inputs.prompts import PromptRow
from poqi_runner.models.inputs.written import (
    JSON,
    Rows,
    table_of_texts,
    written_records,
    written_rows,
)
from poqi_runner.models.model import GivenRows, Inputs
from poqi_runner.models.tabular.rows import (
    Container,
    NumberColumn,
    SparseRows,
    TableRow,
    TableRows,
    hashes_of,
    labels_of,
    marshalled,
)
from poqi_runner.reading.names import TRUE_ROLES, ColumnRole, role_by_name

if TYPE_CHECKING:
    from poqi_runner.models.tabular.frames import InputFrame

GivenInputs: TypeAlias = str | os.PathLike[str] | Iterable[object]
"""A folder or a file; or a list, an array, a table, a sparse matrix, a dict, or a data set."""

_TEXT = ".txt"

_STORED = {"bytes", "path"}
"""Fields of a cell in which Hugging Face stores a file."""

_NO_KEYS = RecordKeys()


@dataclass(frozen=True)
class InputColumns:
    """The columns of a table that the user has named; the others are told by their names.

    Attributes:
        classes: the names of the classes, by which a column of true labels can be told.
        labels: the true labels from another file, which may lack its first row.
        needs: the columns that the models themselves name.
        arrays: the fields of a data set's items that a network gets; they are inputs in any case.
    """

    sample: str | None = None
    truth: str | None = None
    used: Sequence[str] = ()
    classes: Sequence[str] = ()
    labels: Sequence[str] = ()
    needs: ColumnNeeds = field(default_factory=ColumnNeeds)
    arrays: Sequence[str] = ()


@dataclass(frozen=True, eq=False)
class InputSet(Mapping[str, str | bytes]):
    """Inputs, and a mapping from the name of each to its preview: a text, or a small JPEG.

    Attributes:
        cells: each input, or the path of its picture or text, or the bytes of its picture.
        names: a different name for each input.
        truth: the true label of each input; empty unless all are known.
        meaning: how the user's files were understood, such as "images; true labels: subfolders".
        classes: the names of the classes in their order, if a data set of pictures has them.
        columns: the columns of a table that are not fields of the inputs; a prompt can name them.
        input_column: the one among them that is the input itself, if the inputs are texts.
        revealing: those among them that have the true labels, or give them away.
        prompted: those among them that a prompt or a model names, and so are a part of each input.
        are_named: True if the user has named the columns of the inputs.
        warnings: what the user should know about the choice of the columns.
        later: the true label, or "", of each input that :meth:`first` has cut off.
        written: for prompts, the cells of each row as a file has them; empty without such a file.
        former: for old caches of chat models, these inputs as earlier releases have read them.
        frame: for estimators, the table with its types; it may go on after the last input.
        given: for estimators, the object that the user has given; it may go on too.
        fields: the columns that are inputs; None if there is no table.
        loop: the inputs as a torch loop passes them; None unless they are tensors or a data set.
        label_names: for a data set, its names for the numbers among the true labels, or none.
        record_keys: for records, what their keys were taken for.
        label_choice: for a data set, the parts of its items from which ``truth`` was chosen.
        parts: the other parts of the items; None unless there are items with arrays, or a data set.
        has_pillow_images: True if the cells are the pixels of Pillow images.
    """

    cells: Sequence[object] | Inputs
    names: Sequence[str]
    truth: Sequence[str] = ()
    meaning: str = ""
    classes: tuple[str, ...] = ()
    columns: Mapping[str, Sequence[object]] = field(default_factory=dict)
    input_column: str = ""
    revealing: tuple[str, ...] = ()
    prompted: tuple[str, ...] = ()
    are_named: bool = False
    warnings: tuple[str, ...] = ()
    later: Sequence[str] = ()
    written: Rows = ()
    former: tuple["InputSet", ...] = ()
    frame: "InputFrame | None" = None
    given: object = None
    fields: tuple[str, ...] | None = None
    loop: LoopInputs | None = None
    label_names: tuple[str, ...] | None = None
    record_keys: RecordKeys = _NO_KEYS
    label_choice: LabelChoice | None = None
    parts: ItemParts | None = None
    has_pillow_images: bool = False

    def __getstate__(self) -> dict[str, object]:
        # A stored result opens without pandas and torch.
        cells = [*map(str, self.cells)] if self.has_whole_batches else self.cells
        left_out = dict.fromkeys(("frame", "given", "loop", "label_choice", "parts"))
        return {**vars(self), "cells": cells, **left_out}

    def __setstate__(self, state: dict[str, object]) -> None:
        vars(self).update({"columns": {}}, **state)  # Release 0.5 has stored none.

    def first(self, count: int | None) -> "InputSet":
        """Return the first ``count`` inputs; all for None."""
        if count is None or count >= len(self):
            return self
        return replace(
            self,
            cells=self.cells[:count],
            names=self.names[:count],
            truth=self.truth[:count],
            columns={name: cells[:count] for name, cells in self.columns.items()},
            later=self.truth[count:] or [""] * (len(self) - count),
            written=self.written[:count],
            former=tuple(one.first(count) for one in self.former),
        )

    def row(self, position: int) -> PromptRow:
        """Return an input as a chat model gets it.

        Raises:
            DataError: its file cannot be read.
        """
        written = self.written[position] if self.written else {}
        cells = {name: written.get(name, column[position]) for name, column in self.columns.items()}
        value = self.value(position)
        if isinstance(value, dict):
            value = {name: written.get(name, cell) for name, cell in value.items()}
        elif self.input_column:
            value = written.get(self.input_column, value)
        return PromptRow(value, cells)

    def lacks(self, names: Sequence[str]) -> list[str]:
        """Return those of the named columns that the table has, but beside the inputs."""
        return [name for name in names if name in self.columns and name != self.input_column]

    def record(self, position: int, beside: Sequence[str]) -> dict[str, object]:
        """Return an input as a record, with further columns that stand ``beside`` it."""
        cell = self.cells[position]
        own = cell if isinstance(cell, dict) else {self.input_column: cell}
        return {**own, **{name: self.columns[name][position] for name in beside}}

    def rows(self, beside: Sequence[str]) -> GivenRows | None:
        """Return the inputs for an estimator; None if they are neither an object nor a table."""
        value = partial(self.record, beside=beside) if beside else self.value
        is_whole = self.given is not None or self.frame is not None
        return GivenRows(self.given, self.frame, self.fields, value) if is_whole else None

    def arguments_of(self, position: int) -> Arguments:
        """Return what a torch loop passes for an input, or for its whole batch.

        Raises:
            DataError: its file cannot be read.
        """
        if self.has_whole_batches:
            return cast("BatchRow", self.cells[position]).batch.arguments
        if self.loop is not None:
            return self.loop.arguments[position]
        value = self.value(position, is_deep=True)
        keys = self.parts.arguments[0] if self.parts else None
        if not isinstance(keys, dict):
            return (value,)
        record = value if isinstance(value, dict) else dict.fromkeys(keys, value)
        return ({key: as_tensor_values(record[key]) for key in keys if key in record},)

    @property
    def has_tensors(self) -> bool:
        """True if a torch loop can pass the inputs as they are; it fails on files and on Pillow."""
        if self.loop is not None:
            return self.loop.has_tensors
        return self.parts is not None and isinstance(self.cells[0], dict | str)

    @property
    def has_byte_images(self) -> bool:
        """True if the user has given images as arrays or tensors of ``uint8``."""
        if self.has_pillow_images or self.fields == () or (self.loop and not self.has_tensors):
            return False
        first = self.arguments_of(0)[0] if self.has_tensors else self.cells[0]
        values = first.values() if isinstance(first, Mapping) else [first]
        images = (image_in(self._pick_one_input(value)) for value in values)
        return any(image is not None and image.dtype == np.uint8 for image in images)

    def _pick_one_input(self, value: object) -> object:
        """Return a value as it is, or its first row if it is of a whole batch."""
        if not self.has_whole_batches:
            return value
        rows = plain(value)
        return rows[0] if isinstance(rows, list | tuple | np.ndarray) else None

    @property
    def has_whole_batches(self) -> bool:
        """True if the inputs exist only as the batches of the user's own collation."""
        return self.loop is not None and not self.loop.arguments

    @property
    def has_images(self) -> bool:
        """True if the inputs are images, judging by the first."""
        has_arguments = self.loop is not None or self.has_tensors
        cell = only_input(self.arguments_of(0)) if has_arguments else self.cells[0]
        cell = self._pick_one_input(cell)
        if isinstance(cell, Path):
            return cell.suffix.lower() != _TEXT
        return isinstance(cell, bytes) or image_in(cell) is not None

    def value(self, position: int, *, is_deep: bool = False) -> object:
        """Return an input as a model gets it; with ``is_deep``, a picture keeps 16-bit colours.

        Raises:
            DataError: its file cannot be read.
        """
        cell = self.cells[position]
        if isinstance(cell, bytes):
            with naming_file(Path(self.names[position])):
                return pixels_in(BytesIO(cell), is_deep=is_deep)
        if not isinstance(cell, Path):
            return cell
        with naming_file(cell):
            if cell.suffix.lower() == _TEXT:
                return "\n".join(lines_of(cell))
            return pixels_in(cell, is_deep=is_deep)

    @cached_property
    def hashes(self) -> list[bytes]:
        """A hash of each input's content."""
        return self._hashes(of_loop=self.loop is not None)

    def former_hashes(self) -> list[bytes]:
        """Return the hashes of release 0.10, which wrote out the arrays in a data set's records."""
        is_changed = self.loop and _has_arrays(self.cells[0]) and not self.arguments_of(0)[1:]
        return self._hashes(of_loop=False) if is_changed else self.hashes

    def _hashes(self, *, of_loop: bool) -> list[bytes]:
        contents = _contents_of(self.cells)
        if of_loop and self.has_whole_batches:
            rows = cast("Sequence[BatchRow]", self.cells)
            contents = (batch.digest + str(row).encode() for batch, row in rows)
        elif of_loop and (self.arguments_of(0)[1:] or _has_arrays(self.cells[0])):
            further = (arguments[1:] for arguments in cast("LoopInputs", self.loop).arguments)
            contents = map(_digest_with, self.cells, further)
        hashes = hashes_of(contents)
        for name in self.prompted:
            pairs = zip(hashes, self.columns[name], strict=True)
            hashes = [hash_of([so_far.hex(), name, cell]) for so_far, cell in pairs]
        return hashes

    @cached_property
    def _positions(self) -> dict[str, int]:
        return {name: position for position, name in enumerate(self.names)}

    def __getitem__(self, name: str) -> str | bytes:
        try:
            value = self.value(self._positions[name])
            if isinstance(value, dict) and self.loop and self.has_images:
                value = only_input(self.arguments_of(self._positions[name]))
        except DataError as error:
            return str(error)
        if isinstance(value, np.ndarray):
            with suppress(ValueError, ImportError):
                return thumbnail_of(value)
            return np.array2string(value, precision=4, threshold=20)
        if isinstance(value, dict):
            return ", ".join(f"{name}: {cell}" for name, cell in value.items())
        return str(value)

    def __iter__(self) -> Iterator[str]:
        return iter(self.names)

    def __len__(self) -> int:
        return len(self.names)


def hash_of(cell: object) -> bytes:
    """Return a hash of an input, or of any value that JSON can hold."""
    return hashes_of([_bytes_of(cell)])[0]


def _has_arrays(cell: object) -> bool:
    return isinstance(cell, dict) and any(isinstance(value, np.ndarray) for value in cell.values())


def _digest_with(cell: object, further: Arguments) -> bytes:
    """Encode an input and its further arguments; JSON would take a tenth of a second a photo."""
    if isinstance(cell, dict):
        cell = {
            name: digest_of(value).hex() if isinstance(value, np.ndarray) else value
            for name, value in cell.items()
        }
    return digest_of(further) + _bytes_of(cell)


def _contents_of(cells: Sequence[object] | Inputs) -> Iterator[bytes]:
    with suppress(ValueError):
        if isinstance(cells, SparseRows | TableRows):
            return cells.contents()
    return map(_bytes_of, cells)


def _bytes_of(cell: object) -> bytes:
    """Encode an input, so that only equal ones have equal bytes."""
    if isinstance(cell, str):
        return b"text " + cell.encode(errors="surrogatepass")
    if isinstance(cell, np.ndarray | np.generic) and not cell.dtype.hasobject:
        return f"{cell.dtype.str}{cell.shape}".encode() + cell.tobytes()
    if isinstance(cell, bytes):
        return b"file " + cell
    if isinstance(cell, Path):
        with suppress(OSError):
            return b"file " + cell.read_bytes()
        return b"unreadable " + os.fsencode(cell)
    if isinstance(cell, TableRow):
        with suppress(ValueError):  # JSON takes ten times as long to write numbers.
            return marshalled({**cell})
    try:
        return json.dumps(cell, default=_plain).encode()
    except (TypeError, ValueError) as error:
        raise DataError(
            f"an input must be a text, an image, numbers, or a record of such: {error}"
        ) from None


def _plain(cell: object) -> object:
    if isinstance(cell, np.ndarray | np.generic):
        return cell.tolist()
    if hasattr(cell, "isoformat"):
        return cell.isoformat()
    if type(cell).__module__.partition(".")[0] in ("pandas", "decimal", "datetime"):
        return str(cell)  # Such as an interval, or a duration
    raise TypeError(f"{type(cell).__name__} is none of them")


_ANY_COLUMNS, _ANY_DIALECT = InputColumns(), TableOptions()


def read_input_set(
    given: GivenInputs, columns: InputColumns = _ANY_COLUMNS, dialect: TableOptions = _ANY_DIALECT
) -> InputSet:
    """Read inputs.  In a list, a text is an input, and a ``Path`` is a file or a folder.

    Raises:
        DataError: there are no inputs, or they cannot be read.
    """
    if isinstance(given, str | os.PathLike):
        given = [Path(given)]
    if isinstance(given, list | tuple) and given and all(isinstance(one, Path) for one in given):
        parts = {path: _at(path, columns, dialect) for path in given}
        found = _joined(parts) if len(parts) > 1 else parts[given[0]]
    elif is_data_set(given):
        found = _of_data_set(given, columns)
    else:
        found = _of_object(given, columns)
        if is_tensor(given) and len(found) and found.has_images:
            found = _with_tensors(found)
        elif found.parts is None:
            found = _describe_python_records(found, columns)
        if names := class_names_of(given):  # Such as a data set of Hugging Face
            found = replace(found, label_names=names)
    if not len(found):
        raise DataError("there are no inputs")
    if "" in found.truth:
        lacking = f"the input {found.names[found.truth.index('')]} has none"
        return replace(
            found, truth=(), meaning=f"{found.meaning}; true labels are not used, since {lacking}"
        )
    return found


def labels_in(path: Path, dialect: TableOptions, classes: Sequence[str]) -> list[str]:
    """Return true labels from a file, for a first check; none if it is unclear where they are.

    Raises:
        DataError: the file cannot be read.
    """
    columns = table_in(path, dialect._replace(header=None), set()).scalars
    named = [name for name in columns if role_by_name(name) in (ColumnRole.TRUTH, ColumnRole.LABEL)]
    if len(names := named or [*columns]) != 1:
        return []
    # The first row may be a header.
    texts, literal = as_text(columns[names[0]].cells)[1:], markers_among(classes)
    return [text for text in texts if text in literal or not is_missing(text)]


def _at(path: Path, columns: InputColumns, dialect: TableOptions) -> InputSet:
    """Read the inputs in a folder or a file."""
    ending = ending_of(path)
    if not path.exists():
        raise DataError(f"there is no folder {path}, nor a file of that name")
    if path.is_dir():
        return _in_folder(path)
    if ending in ENDINGS:
        return InputSet([path], [path.name], meaning="images")
    if ending == ".npz":
        return _of_arrays(path, columns)
    if ending in READ and path.suffix.lower() not in READERS:
        return _of_table(path, columns, dialect._replace(header=dialect.header or 0))
    with naming_file(path):
        values = values_in(path)
    if not isinstance(values, list) and not np.ndim(cast("Inputs", values)):
        raise DataError(f"{path} has a single value, not a list of inputs")
    found = _of_object(cast("Iterable[object]", values), columns, path)
    if columns.needs.prompts and ending in JSON:
        return replace(found, written=written_records(path, len(found)))
    return found


def _of_table(path: Path, columns: InputColumns, dialect: TableOptions) -> InputSet:
    """Read the inputs in a file with rows and columns."""
    needs = columns.needs
    try:
        table = table_in(path, dialect, set())
    except DataError:
        if needs.takes_numbers:
            raise
        # Cells stay as they are written, or pandas converts them, so no doubt of ours matters.
        table = table_of_texts(path, dialect)
    cells = {column.name: _cells_in(column.cells, columns.classes) for column in table.columns}
    rows = TableRows(cells)
    if table.skipped and ending_of(path) in SOURCES:
        found = _with_binary_columns(table, cells, columns)
    else:
        found = _of_records(rows, columns, path)
    if needs.prompts:
        found = replace(found, written=written_rows(table, dialect, rows))
    if not needs.takes_frame:
        return found
    from poqi_runner.models.inputs.frame_files import frame_of_file  # Only estimators need pandas.

    frame = frame_of_file(table, dialect, cells)
    if len(frame) > len(rows):
        are_filled = [not is_blank for is_blank in frame.blank_rows()]
        has_names = found.names != _counted(len(rows))
        if found.truth or has_names or _in_rows(columns.labels, len(rows)):
            frame = frame.with_rows(are_filled)
        else:  # Only its position names a row, so the rows of gaps count, as for pandas.
            blank = TableRow(dict.fromkeys(cells))
            written = found.written and _with_blank_rows(found.written, are_filled, blank)
            found = _of_records(_with_blank_rows(rows, are_filled, blank), columns, path)
            found = replace(found, written=written)
    return replace(found, frame=frame)


def _with_blank_rows(
    rows: Rows, are_filled: Sequence[bool], blank: TableRow
) -> list[dict[str, object]]:
    filled = iter(rows)
    return [TableRow(next(filled) if is_filled else blank) for is_filled in are_filled]


def _with_binary_columns(
    table: Table, cells: Mapping[str, Sequence[object]], columns: InputColumns
) -> InputSet:
    """Read a table that may have pictures, and names of classes, as Hugging Face has it."""
    source = SOURCES[ending_of(table.path)](table.path)
    binary = {
        name: [cell for part in source.parts(name, source.rows) for cell in part.to_pylist()]
        for name in table.skipped
    }
    used = columns.used or [name for name, own in binary.items() if _are_pictures(own)]
    if not used:
        others = f"name the inputs with {setting('usecols')}"
        if not any(isinstance(own[0], str) for own in cells.values()):
            raise DataError(f"{table.path} has {listed([*binary])}, which are not images; {others}")
        binary = {}
    elif used[1:] and binary.keys() & {*used}:
        raise DataError(
            f"{table.path} has images in {listed([*binary])}; choose one column with "
            f"{setting('usecols', used[0])}"
        )
    truth = columns.truth or _column_of_truth([*cells], table.path)
    classes: tuple[str, ...] = ()
    with suppress(KeyError, TypeError, ValueError):
        if truth and truth in cells and binary.keys() & {*used}:
            features = json.loads(source.schema.metadata[b"huggingface"])["info"]["features"]
            classes = tuple(map(str, features[truth]["names"]))
            # A test set has -1 for labels that are kept secret.
            cells = {
                **cells,
                truth: [*map(dict[object, str](enumerate(classes)).get, cells[truth])],
            }
    read = _of_records(TableRows({**cells, **binary}), replace(columns, used=used), table.path)
    return replace(read, classes=classes)


def _joined(parts: Mapping[Path, InputSet]) -> InputSet:
    """Join the inputs of several files or folders."""
    names = [
        path.as_posix() if [*one.names] == [path.name] else f"{path.as_posix()}/{name}"
        for path, one in parts.items()
        for name in one.names
    ]
    truth = [label for one in parts.values() for label in one.truth or [""] * len(one)]
    cells = [cell for one in parts.values() for cell in one.cells]
    classes = {one.classes for one in parts.values()}
    sets = [*parts.values()]
    shared = [name for name in sets[0].columns if all(name in one.columns for one in sets)]
    meanings = dict.fromkeys(one.meaning for one in parts.values())
    return InputSet(
        cells,
        names,
        truth if any(truth) else (),
        " and ".join(meanings),
        classes.pop() if len(classes) == 1 else (),
        {name: [cell for one in sets for cell in one.columns[name]] for name in shared},
        sets[0].input_column if len({one.input_column for one in sets}) == 1 else "",
        (*dict.fromkeys(name for one in sets for name in one.revealing),),
        are_named=all(one.are_named for one in sets),
        warnings=(*dict.fromkeys(warning for one in sets for warning in one.warnings),),
        written=[row for one in sets for row in one.written or [{}] * len(one)],
        former=tuple(
            _joined(dict(zip(parts, each, strict=True)))
            for each in zip(*(one.former for one in sets), strict=False)
        ),
        frame=_joined_frame([one.frame for one in sets]),
        fields=sets[0].fields,
    )


def _joined_frame(frames: Sequence["InputFrame | None"]) -> "InputFrame | None":
    if None in frames:
        return None
    from poqi_runner.models.tabular.frames import joined_frames

    return joined_frames(frame for frame in frames if frame is not None)


def _in_folder(folder: Path) -> InputSet:
    """List the pictures in a folder, or else its texts; its subfolders are their true labels."""
    files = []
    for inner, folders, names in os.walk(folder, followlinks=True):
        folders[:] = [name for name in folders if name[0] != "." and name != "__MACOSX"]
        folders[:] = [name for name in folders if not _is_above(Path(inner, name))]
        files += [Path(inner, name) for name in names if name[0] != "."]
    pictures = [one for one in files if one.suffix.lower() in ENDINGS]
    chosen = pictures or [one for one in files if one.suffix.lower() == _TEXT]
    if not chosen:
        raise DataError(
            f"{folder} has no images and no {_TEXT} files"
            + (f"; to read a file in it, name that, such as {min(files)}" if files else "")
        )
    chosen.sort(key=_in_order)
    places = [one.relative_to(folder) for one in chosen]
    truth = [one.parts[0] if one.parts[1:] else "" for one in places]
    meaning = "images" if pictures else "texts"
    meaning += "; true labels: the subfolders" if any(truth) else ""
    if others := sorted({*files} - {*chosen}):
        meaning += f"; files left out: {listed([one.name for one in others])}"
    return InputSet(
        chosen, [one.as_posix() for one in places], truth if any(truth) else (), meaning
    )


def _is_above(folder: Path) -> bool:
    """Return whether a folder is a link to one that contains it."""
    return folder.is_symlink() and any(map(folder.samefile, folder.absolute().parents))


def _in_order(path: Path) -> list[str]:
    """Return a sort key by which 9.png comes before 10.png."""
    return [re.sub(r"[0-9]+", lambda found: found[0].zfill(20), part) for part in path.parts]


def _of_arrays(path: Path, columns: InputColumns) -> InputSet:
    """Read an ``.npz`` file with an array of inputs, and perhaps one of true labels."""
    arrays = {name: one for name, one in read_arrays(path).items() if one.ndim}
    _check_named(columns, [*arrays], path)
    truth = columns.truth or _column_of_truth([*arrays], path)
    names = columns.used or [name for name in arrays if name not in (truth, columns.sample)]
    if len(names) != 1 and len(names := [one for one in names if arrays[one].ndim > 1]) != 1:
        raise DataError(
            f"{path} has the arrays {listed([*arrays])}; name the inputs with {setting('usecols')}"
        )
    found = _of_object(arrays[names[0]], _ANY_COLUMNS)
    keys = {name: as_text(arrays[name].ravel()) for name in (truth, columns.sample) if name}
    for name, cells in keys.items():
        if len(cells) != len(found):
            raise DataError(f"{path} has {len(found):,} inputs, but {len(cells):,} in {name}")
    meaning = f"the array {names[0]}" + (f"; true labels: {truth}" if truth else "")
    samples = _distinct(keys[columns.sample], path) if columns.sample else found.names
    return InputSet(found.cells, samples, keys.get(truth or "", ()), meaning, given=found.given)


def _of_data_set(given: object, columns: InputColumns) -> InputSet:
    """Take the inputs and the true labels of a ``Dataset``, a ``DataLoader`` or a list of items."""

    def label_among(keys: Sequence[str]) -> str | None:
        return columns.truth or _column_of_truth(list(map(str, keys)), None)

    content = read_data_set(given, DictKeys(columns.used, label_among, columns.truth))
    if not len(content.inputs):
        return InputSet([], [])
    inputs = _inputs_of_data_set(content, _select_own_columns(columns, content))
    are_single = [all(map(is_single, labels)) for labels in content.labels.values()]
    if isinstance(given, list) and are_single and not any(are_single):
        raise DataError(
            "the list has not one label for each input; give a list of (input, label), and for "
            f"batches their DataLoader; name further inputs with {setting('usecols')}"
        )
    keys = inputs.record_keys
    choice = choose_label(_list_label_columns(content, keys, columns), columns.classes)
    return replace(
        inputs,
        truth=choice.truth,
        warnings=(*inputs.warnings, *content.warnings, *choice.warnings),
        are_named=bool(columns.used),
        label_names=class_names_of(given),
        label_choice=choice,
        parts=describe_parts(content, keys, choice.parts, columns.used, columns.truth),
    )


def _select_own_columns(columns: InputColumns, content: DataSetContent) -> InputColumns:
    """Leave out what the user says about other parts than the first argument of an item."""
    used = [name for name in columns.used if find_position(name, content.all_parts) is None]
    is_elsewhere = find_position(columns.truth, content.all_parts) is not None or any(
        part.key == columns.truth for part in content.labels
    )
    if not content.all_parts:  # The user's own batches are already read by these names.
        return replace(columns, used=(), truth=None)
    return replace(columns, used=used, truth=None if is_elsewhere else columns.truth)


def _inputs_of_data_set(content: DataSetContent, columns: InputColumns) -> InputSet:
    """Take the inputs of a data set, each also as the user's loop passes it."""
    values = content.inputs
    first = values[0]
    if isinstance(first, BatchRow):
        return InputSet(values, _counted(len(values)), loop=LoopInputs(()))
    keys: Sequence[str] = ()
    if isinstance(first, dict):
        keys = _find_input_keys(first, columns)
        arrays = [key for key in keys if is_array(first.get(key))]
        inputs = _of_object(list(map(without_singles, values)), replace(columns, arrays=arrays))
        if isinstance(inputs.cells[0], dict):
            inputs = replace(inputs, record_keys=inputs.record_keys._replace(for_network=keys))
            records = cast("Sequence[dict[str, object]]", values)
            values = [with_arrays(record, keys or inputs.record_keys.used) for record in records]
        else:
            values = [dict.fromkeys(inputs.record_keys.used, cell) for cell in inputs.cells]
    else:
        inputs = _of_object(values, columns)
    if isinstance(inputs.cells[0], str | bytes | Path) and not any(content.further):
        return inputs
    arguments = [(value, *others) for value, others in zip(values, content.further, strict=True)]
    return replace(inputs, loop=LoopInputs(arguments, content.pictures.isdisjoint([None, *keys])))


def _find_input_keys(record: Mapping[str, object], columns: InputColumns) -> Sequence[str]:
    """Return the keys that a network gets in any case; none if it gets all inputs."""
    if not any(map(is_array, record.values())):
        return ()
    free = [str(key) for key in record if key not in columns.used]
    label = columns.truth or _column_of_truth(free, None)
    return columns.used or input_keys({key: record[key] for key in record if key != label})


def _describe_python_records(inputs: InputSet, columns: InputColumns) -> InputSet:
    """Treat dicts with arrays or images as items, such as those of a data set of Hugging Face."""
    records, keys = inputs.given, inputs.record_keys
    if not isinstance(records, list) or not keys.used:
        return inputs
    if inputs.fields and not any(map(is_array, records[0].values())):
        return inputs
    count = len(records)
    content = DataSetContent(records, [()] * count, {}, [ItemPart("item")], [{}] * count)
    if isinstance(inputs.cells[0], dict):
        keys = keys._replace(
            for_network=_find_input_keys(inputs.cells[0], replace(columns, truth=keys.label or ""))
        )
    labels = _list_label_columns(content, keys, columns)
    choice = LabelChoice(inputs.truth, list(labels))
    if len(labels) > 1:
        choice = choose_label(labels, columns.classes)
    return replace(
        inputs,
        truth=choice.truth,
        warnings=(*inputs.warnings, *choice.warnings),
        parts=describe_parts(content, keys, choice.parts, columns.used, columns.truth),
    )


def _list_label_columns(
    content: DataSetContent, keys: RecordKeys, columns: InputColumns
) -> LabelColumns:
    needs = columns.needs
    called = [key for key in keys.used if role_by_name(str(key)) in TRUE_ROLES]
    stated = [*columns.used, *needs.fitted(called), *needs.prompted(called)] if called else []
    return list_label_columns(content, keys, columns.truth, stated)


def _with_tensors(found: InputSet) -> InputSet:
    """Note that the inputs were given as tensors, which a network then gets unchanged."""
    return replace(found, loop=LoopInputs([(cell,) for cell in found.cells]))


def _of_object(
    given: Iterable[object], columns: InputColumns, path: Path | None = None
) -> InputSet:
    """Take inputs from Python, or the values that were read from ``path``."""
    if isinstance(given, Mapping):
        found = _of_object([*given.values()], _ANY_COLUMNS) if given else InputSet([], [])
        return replace(found, names=_distinct([*map(str, given)], "the dict"))
    whole = cast("Container", given)
    if hasattr(given, "columns") and hasattr(given, "__getitem__"):
        cells = {str(name): _cells_of_series(whole[name]) for name in labels_of(given)}
        found = replace(_of_records(TableRows(cells), columns, path), given=given)
        if not columns.needs.takes_frame:
            return found
        from poqi_runner.models.tabular.frames import frame_of_object

        return replace(found, frame=frame_of_object(given, cells))
    if hasattr(given, "tocsr"):
        rows = SparseRows(whole.tocsr())
        return InputSet(rows, _counted(len(rows)), meaning="arrays", given=given)
    if not isinstance(given, Iterable):
        raise DataError(
            f"the inputs must be a path, a list or an array, not a {type(given).__name__}"
        )
    if hasattr(given, "__array__") and (numbers := np.asarray(given)).dtype.kind in "biuf":
        return InputSet(
            cast("Inputs", numbers), _counted(len(numbers)), meaning="arrays", given=given
        )
    entries = [*given]
    if entries and (is_item(entries[0]) or _is_image_tensor(entries[0])):
        return _of_data_set(entries, columns)
    try:
        values = cast("list[object]", with_pixels(entries))
    except ValueError as error:
        raise DataError(str(error)) from None
    if values and all(isinstance(one, dict) for one in values):
        records = cast("list[dict[str, object]]", values)
        found = replace(_of_records(records, columns, path), given=None if path else records)
        if not columns.needs.takes_frame:
            return found
        from poqi_runner.models.inputs.frame_files import frame_of_json
        from poqi_runner.models.tabular.frames import frame_of_records

        frame = frame_of_json(path, records) if path else frame_of_records(records)
        return replace(found, frame=frame)
    _check_named(columns, [], path)
    own = given if hasattr(given, "__array__") else values
    if all(isinstance(one, str) for one in values):
        return InputSet([*map(str, values)], _counted(len(values)), meaning="texts", given=own)
    with suppress(ValueError):  # Lists can differ in length.
        if not any(isinstance(one, np.ndarray | str) for one in values):
            if (numbers := np.asarray(values)).dtype.kind in "biuf":
                return replace(_of_object(numbers, columns), given=None if path else own)
    names = _counted(len(values))
    has_pillow = any(map(is_picture, entries[:1]))
    return InputSet(values, names, meaning="values", given=own, has_pillow_images=has_pillow)


def _is_image_tensor(value: object) -> bool:
    return is_tensor(value) and image_in(plain(value)) is not None


def _cells_of_series(column: object) -> Sequence[object]:
    """Return the cells of a frame's column, with None for pandas' ``NA``, which has no truth."""
    cells = np.asarray(column)
    if cells.dtype.kind in "biuf" and cells.itemsize <= 8 and cells.ndim == 1:
        return NumberColumn.of(cells)
    if cells.dtype != object:
        return [*cells.tolist()]
    return [None if type(cell).__name__ == "NAType" else cell for cell in cells.tolist()]


def _counted(count: int) -> list[str]:
    return [*map(str, range(count))]


def _cells_in(column: Inputs, classes: Sequence[str]) -> Sequence[object]:
    """Return a column's cells: numbers if all are, with None for a missing one; or else texts."""
    numbers = (
        to_numbers(cast("np.typing.NDArray[np.float64]", column)) if column.ndim == 1 else None
    )
    texts = column.tolist() if numbers is not None and column.dtype.kind in "UO" else []
    if numbers is None or _are_codes(texts) or _are_named_like_gaps(texts, classes):
        return [*column.tolist()]
    if column.dtype.kind in "biu":
        return [*column.tolist()]
    finite = np.nan_to_num(numbers, posinf=0.5, neginf=0.5)
    is_whole = (finite == np.floor(finite)).all()
    if not is_whole and not np.isnan(numbers).any():
        return array("d", numbers.astype(float).tobytes())
    return [None if one != one else int(one) if is_whole else one for one in numbers.tolist()]


def _are_codes(texts: Sequence[object]) -> bool:
    """Return whether digits would change as numbers: 007, or more than a float holds."""
    return any(re.fullmatch(r"0[0-9]+|[0-9]{16,}", str(text)) for text in texts)


def _are_named_like_gaps(texts: Sequence[object], classes: Sequence[str]) -> bool:
    """Return whether cells are classes such as 1, 2 and None, of which numbers would lose one."""
    literal = markers_among(classes)
    return not literal.isdisjoint(texts) and {*texts} <= {"", *classes, *literal}


def _of_records(
    records: Sequence[dict[str, object]], columns: InputColumns, path: Path | None
) -> InputSet:
    """Split records into names, true labels and inputs.  A single field of texts gives texts."""
    some = [records.columns] if isinstance(records, TableRows) else records
    fields = [*dict.fromkeys(name for one in some for name in one)]
    _check_named(columns, fields, path)
    truth, sample, pictures, free = _roles_of_fields(records, fields, columns, path)
    labels = _texts(records, truth) if truth else ()
    used, leaks = [*columns.used] or pictures[:1], Leaks()
    if not used:
        candidates = {one: _TextColumn(records, one) for one in free if one not in columns.arrays}
        known = labels or _in_rows(columns.labels, len(records))
        classes = [*columns.classes, *{*columns.labels}]
        leaks = leaks_among(candidates, known, truth or "", classes, columns.needs)
        used = [one for one in free if one not in leaks.withheld]

    def with_inputs_in(used: list[str]) -> InputSet:
        found = _inputs_in(records, used, pictures, path)
        beside = [one for one in fields if one not in used and one not in pictures]
        cells = {one: [*_cells(records, one)] for one in beside}
        return replace(found, columns={**found.columns, **cells})

    found, former = with_inputs_in(used), []
    if leaks.suspected and columns.needs.prompts:
        # Release 0.5 has withheld no column, and 0.6 every suspected one.
        former = [free, [one for one in free if one not in leaks.suspected]]
    return replace(
        found,
        names=_distinct(_texts(records, sample), path or "the table") if sample else found.names,
        truth=labels,
        meaning=_meaning_of_fields(used, truth, sample),
        revealing=tuple(one for one in (truth, *leaks.withheld) if one and one not in used),
        are_named=bool(columns.used),
        warnings=leaks.warnings,
        record_keys=RecordKeys(used, truth, sample, leaks.withheld),
        former=tuple(map(with_inputs_in, former)),
    )


class _FieldRoles(NamedTuple):
    """The fields with the true labels, the names and images, and those that may be inputs."""

    truth: str | None
    sample: str | None
    pictures: list[str]
    free: list[str]


def _roles_of_fields(
    records: Sequence[dict[str, object]],
    fields: list[str],
    columns: InputColumns,
    path: Path | None,
) -> _FieldRoles:
    """Take the roles that the user has named, and find the others."""
    free = [one for one in fields if one not in (*columns.used, columns.sample, columns.truth)]
    pictures = [one for one in (*columns.used, *free) if _are_pictures(_cells(records, one))]
    has_pixels = any(getattr(records[0].get(key), "ndim", 0) > 1 for key in columns.arrays)
    if has_pixels or usual_keys(columns.arrays):
        pictures = []  # The data set has already read the file that it names.
    truth = columns.truth
    if truth is None and fields[1:]:  # A single field must be the input, whatever it is called.
        fitted = [] if pictures else columns.needs.fitted(free)
        truth = _truth_among(records, [one for one in free if one not in fitted], columns, path)
    free, pictures = ([one for one in own if one != truth] for own in (free, pictures))
    sample = columns.sample
    is_counted = len(free) in columns.needs.widths  # A model takes each of them as a feature.
    if sample is None and (columns.used or (free[1:] and not is_counted)):
        inputs = (*pictures, *columns.arrays)
        sample = _column_of_names(records, [one for one in free if one not in inputs])
    return _FieldRoles(truth, sample, pictures, [one for one in free if one != sample])


def _truth_among(
    records: Sequence[dict[str, object]], free: list[str], columns: InputColumns, path: Path | None
) -> str | None:
    """Return the field that is called like true labels.

    One that a prompt names, such as ``category``, is only an input if anything speaks for that.
    """
    prompted = columns.needs.prompted(free)
    if truth := _column_of_truth([one for one in free if one not in prompted], path):
        return truth
    known = {"", *map(str.casefold, columns.classes), *map(str, range(len(columns.classes)))}
    fitting = [
        one
        for one in prompted
        if not columns.classes or {*map(str.casefold, _texts(records, one))} <= known
    ]
    return _column_of_truth(fitting, path)


def _meaning_of_fields(used: list[str], truth: str | None, sample: str | None) -> str:
    meaning = [f"the {'columns' if used[1:] else 'column'} {listed(used)}"]
    if truth:
        meaning.append(f"true labels: {truth}")
    if sample:
        meaning.append(f"names: {sample}")
    return "; ".join(meaning)


def _inputs_in(
    records: Sequence[dict[str, object]], used: list[str], pictures: list[str], path: Path | None
) -> InputSet:
    """Take the ``used`` fields as inputs: pictures, texts, or else records."""
    names = _counted(len(records))
    if len(used) == 1 and used[0] in pictures:
        folder = path.parent if path else Path()
        files = [*map(_name_in, _cells(records, used[0]))]
        are_distinct = len({*files} - {""}) == len(files)
        cells = [_picture_in(cell, folder) for cell in _cells(records, used[0])]
        return InputSet(cells, files if are_distinct else names, fields=())
    if len(used) == 1 and any(isinstance(cell, str) for cell in _cells(records, used[0])):
        texts = _texts(records, used[0])
        return InputSet(
            texts, names, columns={used[0]: texts}, input_column=used[0], fields=(*used,)
        )
    if isinstance(records, TableRows) and used:
        kept = TableRows({name: records.columns[name] for name in used})
        return InputSet(kept, names, fields=(*used,))
    return InputSet([_with_fields(one, used) for one in records], names, fields=(*used,))


def _column_of_names(records: Sequence[dict[str, object]], fields: list[str]) -> str | None:
    """Return the first field that is called like a name, and differs in all records."""
    named = (one for one in fields if role_by_name(one) is ColumnRole.SAMPLE)
    named = (name for name in named if not is_array(records[0].get(name)))
    return next((one for one in named if len({*_texts(records, one)} - {""}) == len(records)), None)


def _in_rows(labels: Sequence[str], rows: int) -> Sequence[str]:
    """Return the labels of another file for each row; none unless their number fits."""
    return ["", *labels][-rows:] if labels and len(labels) in (rows - 1, rows) else ()


def _cells(records: Sequence[dict[str, object]], name: str) -> Iterator[object]:
    if isinstance(records, TableRows):
        return iter(records.columns[name])
    return (one.get(name) for one in records)


def _texts(records: Sequence[dict[str, object]], name: str) -> list[str]:
    return [*_TextColumn(records, name)]


@dataclass(frozen=True)
class _TextColumn:
    """Cells of one field as texts, which are written only as far as they are read."""

    records: Sequence[dict[str, object]]
    name: str

    def __iter__(self) -> Iterator[str]:
        for cell in _cells(self.records, self.name):
            is_empty = cell is None or (not isinstance(cell, np.ndarray) and cell != cell)
            yield "" if is_empty else class_text(cell)


def _with_fields(record: dict[str, object], fields: Sequence[str]) -> dict[str, object]:
    return type(record)({name: record[name] for name in fields if name in record})


def _are_pictures(cells: Iterable[object]) -> bool:
    """Return whether all cells name picture files, or the first that is not empty is a picture."""
    for cell in (cells := iter(cells)):
        if isinstance(cell, str):
            names = (cell, *cells)
            return all(isinstance(n, str) and Path(n).suffix.lower() in ENDINGS for n in names)
        data = cell.get("bytes") if isinstance(cell, dict) and cell.keys() == _STORED else cell
        if data is not None or _name_in(cell):
            return is_picture(data) or Path(_name_in(cell)).suffix.lower() in ENDINGS
    return False


def _name_in(cell: object) -> str:
    name = cell.get("path") if isinstance(cell, dict) and cell.keys() == _STORED else cell
    return name if isinstance(name, str) else ""


def _picture_in(cell: object, folder: Path) -> object:
    """Return the path, the bytes or the pixels of the picture in a cell; b"" if it has none."""
    data = cell.get("bytes") if isinstance(cell, dict) else cell
    if isinstance(data, str | None):
        return folder / _name_in(cell) if _name_in(cell) else b""
    try:
        return cast("list[object]", with_pixels([data]))[0]
    except ValueError as error:
        raise DataError(str(error)) from None


def _column_of_truth(names: Sequence[str], path: Path | None) -> str | None:
    """Return the column whose name says that it has the true labels.

    Raises:
        DataError: there are several.
    """
    for role in (ColumnRole.TRUTH, ColumnRole.LABEL):
        found = [name for name in names if role_by_name(name) is role]
        if found[1:]:
            raise DataError(
                f"{path or 'the table'} can have its true labels in {listed(found)}; choose one "
                f"with {setting('label_col', found[0])}"
            )
        if found:
            return found[0]
    return None


def _check_named(columns: InputColumns, known: Sequence[str], path: Path | None) -> None:
    """Check that the columns which the user has named exist.

    Raises:
        DataError: one does not.
    """
    for name in (columns.sample, columns.truth, *columns.used):
        if name is not None and name not in known:
            has = f"it has {listed(known)}" if known else "it is not a table"
            raise DataError(f"{path or 'the input'} has no column {name!r}; {has}")


def _distinct(names: Sequence[str], where: object) -> Sequence[str]:
    """Return the names of inputs.

    Raises:
        DataError: two are the same, or one is empty.
    """
    seen = {""}
    for name in names:
        if name in seen:
            raise DataError(f"{where} does not give each input a name of its own: {name!r}")
        seen.add(name)
    return names
