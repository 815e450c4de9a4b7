"""Inputs from a file with rows and columns, or with named arrays."""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from poqi_common.words import counted, listed
from poqi_ensembles.formats.arrow import SOURCES
from poqi_ensembles.formats.cells import as_text, is_missing, markers_among
from poqi_ensembles.formats.registry import ending_of, table_in
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.models.inputs.cells import are_pictures, cells_in
from poqi_ensembles.models.inputs.input_set import InputSet, counted_names, distinct_names
from poqi_ensembles.models.inputs.objects import inputs_of_object
from poqi_ensembles.models.inputs.records import inputs_of_records, labels_in_rows
from poqi_ensembles.models.inputs.roles import (
    ANY_COLUMNS,
    InputColumns,
    check_named,
    column_of_truth,
)
from poqi_ensembles.models.inputs.written import (
    Rows,
    table_of_texts,
    written_rows,
)
from poqi_ensembles.models.tabular.rows import (
    TableRow,
    TableRows,
)
from poqi_ensembles.reading.names import ColumnRole, role_by_name
from poqi_runner.errors import DataError, setting
from poqi_runner.numpy_files import read_arrays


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


def inputs_of_table(path: Path, columns: InputColumns, dialect: TableOptions) -> InputSet:
    """Read the inputs in a file with rows and columns."""
    needs = columns.needs
    try:
        table = table_in(path, dialect, set())
    except DataError:
        if needs.takes_numbers:
            raise
        # Cells stay as they are written, or pandas converts them, so no doubt of ours matters.
        table = table_of_texts(path, dialect)
    cells = {column.name: cells_in(column.cells, columns.classes) for column in table.columns}
    rows = TableRows(cells)
    if table.skipped and ending_of(path) in SOURCES:
        found = _with_binary_columns(table, cells, columns)
    else:
        found = inputs_of_records(rows, columns, path)
    if needs.prompts:
        found = replace(found, written=written_rows(table, dialect, rows))
    if not needs.takes_frame:
        return found
    from poqi_ensembles.models.inputs.frame_files import (
        frame_of_file,  # Only estimators need pandas.
    )

    frame = frame_of_file(table, dialect, cells)
    if len(frame) > len(rows):
        are_filled = [not is_blank for is_blank in frame.blank_rows()]
        has_names = found.names != counted_names(len(rows))
        if found.truth or has_names or labels_in_rows(columns.labels, len(rows)):
            frame = frame.with_rows(are_filled)
        else:  # Only its position names a row, so the rows of gaps count, as for pandas.
            blank = TableRow(dict.fromkeys(cells))
            written = found.written and _with_blank_rows(found.written, are_filled, blank)
            found = inputs_of_records(_with_blank_rows(rows, are_filled, blank), columns, path)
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
    used = columns.used or [name for name, own in binary.items() if are_pictures(own)]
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
    truth = columns.truth or column_of_truth([*cells], table.path)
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
    read = inputs_of_records(
        TableRows({**cells, **binary}), replace(columns, used=used), table.path
    )
    return replace(read, classes=classes)


def inputs_of_arrays(path: Path, columns: InputColumns) -> InputSet:
    """Read an ``.npz`` file with an array of inputs, and perhaps one of true labels."""
    arrays = {name: one for name, one in read_arrays(path).items() if one.ndim}
    check_named(columns, [*arrays], path)
    truth = columns.truth or column_of_truth([*arrays], path)
    names = columns.used or [name for name in arrays if name not in (truth, columns.sample)]
    if len(names) != 1 and len(names := [one for one in names if arrays[one].ndim > 1]) != 1:
        raise DataError(
            f"{path} has the arrays {listed([*arrays])}; name the inputs with {setting('usecols')}"
        )
    found = inputs_of_object(arrays[names[0]], ANY_COLUMNS)
    keys = {name: as_text(arrays[name].ravel()) for name in (truth, columns.sample) if name}
    for name, cells in keys.items():
        if len(cells) != len(found):
            raise DataError(
                f"{path} has {counted(len(found), 'input')}, but {len(cells):,} in {name}"
            )
    meaning = f"the array {names[0]}" + (f"; true labels: {truth}" if truth else "")
    samples = distinct_names(keys[columns.sample], path) if columns.sample else found.names
    read = InputSet(found.cells, samples, keys.get(truth or "", ()), meaning, given=found.given)
    read = replace(read, truth_file=str(path), truth_column=truth or "")
    if columns.used[1:]:
        warning = f"{path}: the models get only one array, {names[0]}, of {listed(columns.used)}"
        return replace(read, warnings=(warning,))
    return read
