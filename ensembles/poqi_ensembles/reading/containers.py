"""What models and libraries return in Python, as tables: lists, arrays, tensors, dicts, batches.

An object that is not known is refused by its type; it is never iterated or turned into text.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import cast

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.frames import (
    INDEX,
    in_order_of_axes,
    is_labelled,
    table_of_frame,
    without_tensors,
)
from poqi_ensembles.formats.json import only_element, table_of_document
from poqi_ensembles.formats.nested import column_of_objects, is_scalar, plain_value
from poqi_ensembles.formats.table import Column, Table, TableOptions
from poqi_ensembles.reading.answers import ModelAnswers, most, usual
from poqi_ensembles.reading.fields import known, select
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting

ALL_MODELS = "the table"
"""Name by which messages call a table with the answers of all models."""

_MANY_NODES = 100
"""Threshold for detecting swapped model and sample axes.  An array is rejected if its number of
models exceeds both this threshold and its number of samples."""

FIRST_ROWS = 100
"""Number of leading rows that often settle the kind of an array's numbers, and save a full scan."""


def table_of_all(given: object, schema: Schema, options: TableOptions) -> Table | None:
    """Return the one table with the answers of all models; None if each model has its own."""
    if isinstance(given, Mapping | list):
        has_models = bool(schema.model) or any("{model}" in path for path in schema.values)
        if isinstance(given, Mapping) and schema.values and {*schema.values} <= {*map(str, given)}:
            has_models |= _are_columns(given.values())
        if isinstance(given, list):
            is_records = bool(given) and all(isinstance(one, Mapping) for one in given)
            has_models = is_records and (
                has_models
                or len(schema.values) > 1
                or any("/*/" in path for path in schema.answer)
                or (
                    all(
                        one.keys() == given[0].keys() and all(map(is_scalar, one.values()))
                        for one in given
                    )
                    and not _is_prediction(given[0])
                )
            )
        if not has_models:
            return None
        document = given if isinstance(given, list) else _with_lists(given)
        return table_of_document(Path(ALL_MODELS), document, options)._replace(given_names={})
    if is_labelled(given) or isinstance(given, tuple):
        return None
    return table_of_frame(given, ALL_MODELS, options)


def _are_columns(entries: Iterable[object]) -> bool:
    """Return whether entries are lists, arrays or series whose cells match by position."""
    entries = [*entries]
    if not all(map(_is_column, entries)) or any(hasattr(one, "columns") for one in entries):
        return False
    indexes = [one.index.tolist() for one in entries if hasattr(one, "iloc")]  # type: ignore[attr-defined]
    return all(index == indexes[0] for index in indexes)


def _with_lists(given: Mapping[object, object]) -> dict[object, object]:
    """Turn a dict of arrays or series into a dict of lists, as JSON has it."""
    if not _are_columns(given.values()):
        return {**given}
    return {
        name: [*cells] if isinstance(cells, list | tuple) else as_cells(cells).tolist()
        for name, cells in given.items()
    }


def by_model(given: object) -> tuple[dict[str, object], bool]:
    """Split the user's input by model; also return whether the user has named the models.

    Raises:
        DataError: there are no models, or the first axis seems to list the samples.
    """
    given = without_tensors(given)
    if is_labelled(given):
        given = in_order_of_axes(given)
        names = given.coords.get(given.dims[0]) if len(given.dims) > 2 else None
        given = (
            [*given] if names is None else dict(zip(np.asarray(names).tolist(), given, strict=True))
        )
    if isinstance(given, Mapping):
        models = {str(name): own for name, own in given.items()}
    elif isinstance(given, Iterable) and not hasattr(given, "predict"):
        models = {f"node {number}": own for number, own in enumerate(given)}
    else:
        raise DataError(_not_answers(given, "the input"))
    if not models:
        raise DataError("there are no models; give an array (samples, classes) for each")
    if len(models) > _MANY_NODES and not isinstance(given, Mapping):
        samples = usual(
            len(one) if isinstance(one, Sequence | np.ndarray) else 1 for one in models.values()
        )
        if len(models) > samples and all(
            isinstance(one, Sequence | np.ndarray) or is_scalar(one) for one in models.values()
        ):
            raise DataError(
                f"the first axis must list the models, and this array would mean {len(models)} "
                f"models and {counted(samples, 'sample')}; swap the axes with "
                "numpy.swapaxes(array, 0, 1), or name the models in a dict"
            )
    like = next((in_order_of_axes(one) for one in models.values() if is_labelled(one)), None)
    turned = {
        k: in_order_of_axes(one, like) if is_labelled(one) else one for k, one in models.items()
    }
    return turned, isinstance(given, Mapping)


def _not_answers(given: object, title: str) -> str:
    is_model = hasattr(given, "predict") or callable(given)
    return f"{title} is an object of type {type(given).__name__}, not answers; " + (
        "pass what it predicts, such as model.predict(inputs)"
        if is_model
        else "give a list, an array or a table"
    )


def _is_prediction(cell: object) -> bool:
    """Return whether a cell is what a pipeline of transformers says about one input."""
    return isinstance(cell, Mapping) and (
        cell.keys() == {"label", "score"} or {"labels", "scores", "sequence"} <= cell.keys()
    )


def table_of_model(
    name: str, given: object, options: TableOptions, *, has_batches: bool = True
) -> Table:
    """Convert the answers of one model to a table; names of samples are its column ``index``.

    ``has_batches`` is False if a list of matrices has one for each sample, as for masks.

    Raises:
        DataError: the object is not known to contain answers.
    """
    given = without_tensors(given)
    if is_scalar(given) or isinstance(given, set | frozenset) or _is_prediction(given):
        given = [given]
    if isinstance(given, Mapping):
        table = _of_dict(name, given, options)
    elif isinstance(given, list | tuple | range | Iterator):
        table = _of_list(name, [*given], options, has_batches)
    elif (frame := table_of_frame(given, name, options)) is not None:
        table = frame
    elif hasattr(given, "__array__"):
        table = Table(Path(name), (_column(given),))
    else:
        raise DataError(_not_answers(given, name))
    return table._replace(place=name, given_names=table.given_names or {})


def _of_dict(name: str, given: Mapping[Hashable, object], options: TableOptions) -> Table:
    """Convert a dict from samples to answers, or from the names of columns to their cells."""
    _refuse_boxes(name, [given])
    if options.use_of is not None:
        return table_of_document(Path(name), {**given}, options)
    cells = [*map(without_tensors, given.values())]
    if not most(map(_is_column, cells)):
        table = Table(Path(name), (Column(INDEX, Coded.of(given)), _column(cells)))
        # Dicts of numbers pass for scores by class, but a schema can select one of their keys.
        are_records = all(isinstance(cell, Mapping) for cell in cells)
        return table._replace(document=lambda: {**given}) if are_records else table
    if not all(map(_is_column, cells)) or len({*map(len, cast("list[Sized]", cells))}) > 1:
        raise DataError(f"{name} has columns of different lengths: {', '.join(map(str, given))}")
    names = {text_of(key): key for key in given}
    columns = (replace(_column(one), name=key) for key, one in zip(names, cells, strict=False))
    return Table(Path(name), tuple(columns), given_names=names)


def _of_list(name: str, cells: list[object], options: TableOptions, has_batches: bool) -> Table:
    """Convert a list of answers, of records, or of batches."""
    if cells and not is_scalar(cells[0]) and not isinstance(cells[0], list):
        cells = [*map(without_tensors, cells)]
    elif any(kind.__name__ == "MaskedConstant" for kind in {*map(type, cells)}):
        cells = [*map(without_tensors, cells)]  # This is the list of a masked array.
    if has_batches and _are_batches(cells):
        return Table(Path(name), (_column(np.concatenate(cast("list[AnyArray]", cells))),))
    _refuse_boxes(name, cells[:FIRST_ROWS])
    first = [*map(only_element, cells[:FIRST_ROWS])]
    records = [one for one in first if isinstance(one, Mapping)]
    is_described = options.use_of is not None and records
    if not is_described and 2 * sum(not _is_prediction(one) for one in records) <= len(first):
        return Table(Path(name), (_column(cells),))
    table = table_of_document(Path(name), [*map(only_element, cells)], options)
    return table._replace(given_names={text_of(key): key for key in records[0]})


def _refuse_boxes(name: str, cells: Iterable[object]) -> None:
    for cell in cells:
        first = cell[0] if isinstance(cell, list) and cell else cell
        if isinstance(first, Mapping) and (
            "boxes" in first or isinstance(first.get("box"), Mapping)
        ):
            raise DataError(
                f"{name} has what a detector finds; for bounding boxes, use "
                f"{setting('kind', 'boxes')}"
            )


def tables_of_models(
    models: Mapping[str, object], options: TableOptions, *, has_batches: bool
) -> tuple[dict[str, Table], dict[str, DataError]]:
    """Convert the answers of each model to a table; for those that fail, also say why."""
    tables, failed = {}, {}
    for name, given in models.items():
        try:
            tables[name] = table_of_model(name, given, options, has_batches=has_batches)
        except DataError as error:
            tables[name], failed[name] = Table(Path(name), (), place=name, given_names={}), error
    indexes = [
        one.columns[0] for one in tables.values() if one.columns and one.columns[0].name == INDEX
    ]
    if any(type(one.coded.values[0]) is int for one in indexes if one.shape[0]):
        # Beside frames whose rows are shuffled, an index that counts from 0 names the rows too.
        for name, table in tables.items():
            if hasattr(models[name], "iloc") and table.columns and table.columns[0].name != INDEX:
                tables[name] = table._replace(
                    columns=(Column(INDEX, Coded.of(range(table.rows))), *table.columns)
                )
    return tables, failed


def _is_column(cell: object) -> bool:
    if isinstance(cell, list | tuple | range):
        return not cell or not isinstance(cell[0], Mapping)
    return not is_scalar(cell) and hasattr(cell, "__array__")


def _are_batches(cells: Sequence[object]) -> bool:
    """Return whether a list has the arrays that a model returns for one batch after the other."""
    arrays = [one for one in cells if isinstance(one, np.ndarray) and one.ndim in (1, 2)]
    if not cells or len(arrays) < len(cells) or len({one.shape[1:] for one in arrays}) > 1:
        return False
    if arrays[0].ndim == 2 and not is_whole(arrays[0]):
        return True
    *full, last = map(len, arrays)
    return (
        len({*full}) == 1
        and last < full[0]
        and (arrays[0].ndim == 1 or arrays[0].dtype.kind == "f")
    )


def _column(cells: object) -> Column:
    """Convert a list or an array with an answer for each sample."""
    if not isinstance(cells, list) or (cells and not isinstance(cells[0], str | Mapping | None)):
        with suppress(ValueError, TypeError, OverflowError):
            array = np.atleast_1d(np.asarray(cells))
            if array.dtype.kind in "biuf":
                return Column("", array)
            objects = np.asarray(cells, np.object_)
            # Names for each pixel; but a list of pairs such as ("cat", 0.9) is not a mask.
            # An array of objects with class numbers is a mask with gaps.
            labels = str | int | None if isinstance(cells, np.ndarray) else str | None
            if array.ndim > 1 and all(isinstance(one, labels) for one in objects.flat):
                return Column("", Coded.of(objects).mapped(plain_value))
            cells = cells if isinstance(cells, list) else array.tolist()
    return column_of_objects("", [*cast("Iterable[object]", cells)])


def value_column(table: Table) -> Column | None:
    """Return the only column of a table, apart from the names of its rows; None if it has more."""
    *others, last = table.columns or (None,)
    if len(others) == 1 and not table.is_file:
        is_index = table.columns[0].name not in (table.given_names or ())
        return last if is_index else None
    return None if others else last


def answers_of(name: str, given: object) -> ModelAnswers:
    """Read what one model returns for some inputs: an answer, or a row of scores, for each.

    Raises:
        DataError: the object is not known to contain answers, or has several fields.
    """
    table = table_of_model(name, given, TableOptions())
    if (column := value_column(table)) is not None:
        has_rows = column.labels is not None or column.shape[1:] not in ((), (1,))
        schema = Schema().with_values("scores" if has_rows else "answer", (path_of(column.name),))
    elif table.columns and all(one.cells.dtype.kind == "f" for one in table.columns):
        schema = Schema(scores=("{class}",))
    else:
        raise DataError(
            f"{name} gives the fields {known(table)}; return only its answer for each input"
        )
    (found,) = select([schema], [table]).models
    if found.fault:
        raise DataError(found.fault)
    return found


def is_whole(array: AnyArray) -> bool:
    """Return whether an array contains only integers and NaN (missing answers)."""
    if array.dtype.kind != "f":
        return array.dtype.kind in "biu"
    for part in (array[:FIRST_ROWS], array):
        if not (np.isnan(part) | (part == np.floor(part))).all():
            return False
    return array.ndim < 2 or not np.isnan(array).any()


def as_cells(given: object) -> AnyArray:
    """Convert an array, a tensor or nested lists to an array; None among floats becomes NaN.

    Raises:
        ValueError: the lists have different lengths.
    """
    try:
        array: AnyArray = np.asarray(without_tensors(given))
    except ValueError:
        raise ValueError("has rows of different lengths") from None
    if array.dtype.kind in "US" and not isinstance(given, np.ndarray):
        array = np.asarray(given, dtype=np.object_)  # NumPy would turn None and NaN into strings.
    kinds = set(map(type, array.ravel().tolist())) if array.dtype.kind == "O" else set()
    return (
        array.astype(np.float64) if float in kinds and kinds <= {float, int, type(None)} else array
    )
