"""Read long-format tables with one row per sample and model; find the model column."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.header import is_unnamed
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.table import Table, column_of_text
from poqi_runner.file_formats.table_options import TableOptions
from poqi_runner.large_arrays import AnyArray, rows_in_order
from poqi_runner.table_layouts.column_roles import ColumnRole, is_model, role_by_name
from poqi_runner.table_layouts.layout import Indices, ModelOutputs
from poqi_runner.table_layouts.name_matching import are_consecutive
from poqi_runner.table_layouts.number_statistics import SIGNIFICANT, agreement_of_models
from poqi_runner.table_layouts.sample_names import possible_sample_names

_MANY = 8
"""Minimum number of distinct values to treat a column as sample names, whatever its header.

A column with fewer values is probably an attribute of the samples, such as a patient's sex.
"""


def split_by_model(
    outputs: ModelOutputs, table: Table, options: TableOptions, is_alone: bool
) -> list[ModelOutputs]:
    """Split the outputs in a table by model, if a column says which model each row is from.

    The user can name this column in ``options``.  ``is_alone`` is True if the user gave only this
    table, which is then expected to contain several models.

    Raises:
        DataError: it is unclear whether a column names models, or something else such as epochs.
    """
    rows = len(outputs.values)
    keys = {name: column_of_text(as_text(cells)) for name, cells in outputs.other_columns.items()}
    keys = {name: cells for name, cells in keys.items() if not are_consecutive(cells.tolist())}
    names = next(iter(possible_sample_names(outputs)), [])
    if options.models_in is None and names and not are_consecutive(names):
        # Each row is another sample, so no column names models.
        if not any(_repeats_samples(name, keys, is_alone) for name in filter(is_model, keys)):
            return [outputs]
    if options.models_in in keys:
        return [*_models_by_column(outputs, keys, options.models_in)]
    if options.models_in is not None:
        return [outputs]
    found: dict[str, tuple[float, list[ModelOutputs]]] = {}
    for name, cells in keys.items():
        counts = Counter(cells.tolist())
        if 1 < len(counts) < rows and (len({*counts.values()}) == 1 or outputs.labels_only):
            parts = [*_models_by_column(outputs, keys, name)]
            found[name] = agreement_of_models([part.scores for part in parts]), parts
    named = [name for name in found if is_model(name)]
    if named:
        return max((found[name] for name in named), key=lambda one: one[0])[1]
    # Sample names repeat just like model names, but only a split by model gives parts that agree.
    sure = {name: agreed for name, (agreed, _) in found.items() if agreed > SIGNIFICANT}
    again = {name: found[name][0] for name in found if _repeats_samples(name, keys, is_alone)}
    if not sure and not again:
        _check_row_numbers(outputs, keys, table)
        return [outputs]
    best = max(sure or again, key=lambda name: found[name][0])
    if best in sure and is_unnamed(best) and not keys[best][0].isdigit():
        return found[best][1]
    have_names = any(role_by_name(name) is ColumnRole.SAMPLE for name in keys)
    raise DataError(
        f"{table.path} has several rows for one sample, one for each {best}: if these are models, "
        f"add --models-in {best}; "
        + ("if each row is a sample, --models-in files; " * (not have_names))
        + "otherwise keep only the rows that you need"
    )


def _check_row_numbers(outputs: ModelOutputs, keys: Mapping[str, AnyArray], table: Table) -> None:
    """Check that a table is not a concatenation of several unnamed models.

    ``pandas.concat(tables)`` produces such a table, in which the row numbers restart for each
    model.

    Raises:
        DataError: the table seems to contain several models.
    """
    for name, cells in keys.items():
        rows = len({*cells.tolist()})
        parts, rest = divmod(len(cells), rows)
        if is_unnamed(name) and parts > 1 and not rest:
            if np.array_equal(cells, np.tile(cells[:rows], parts)):
                if agreement_of_models([*outputs.scores.reshape(parts, rows, -1)]) > SIGNIFICANT:
                    raise DataError(
                        f"{table.path} seems to stack the tables of {parts} models: its row index "
                        f"restarts at {cells[0]}, and the parts mostly agree; name the model of "
                        "each row, such as with pandas.concat(tables, keys=names), or use "
                        "--models-in files if each row is a sample"
                    )


def _repeats_samples(name: str, keys: Mapping[str, AnyArray], is_alone: bool) -> bool:
    """Return whether column ``name`` and a column of sample names together identify each row.

    If so, column ``name`` probably contains model names.  ``keys`` holds the columns that could
    contain model or sample names.

    A column of sample names is recognised by its header.  If the user gave only this table
    (``is_alone``), a column with many distinct values also qualifies.
    """
    # A lone table must contain several models, so any column with many distinct values counts as
    # sample names, whatever it is called.
    rows = len(keys[name])
    for other, cells in keys.items():
        samples = len({*cells.tolist()})
        if other != name and role_by_name(name) is not ColumnRole.SAMPLE and samples < rows:
            if role_by_name(other) is ColumnRole.SAMPLE or (is_alone and samples >= _MANY):
                if len({*zip(cells.tolist(), keys[name].tolist(), strict=True)}) == rows:
                    return True
    return False


def _models_by_column(
    outputs: ModelOutputs, keys: Mapping[str, AnyArray], column: str
) -> Iterator[ModelOutputs]:
    """Split a table by the model names in ``column``, and yield the outputs of each model.

    ``keys`` holds the columns that could contain model or sample names, including ``column``.
    """
    cells = keys[column]
    rows = {name: np.flatnonzero(cells == name) for name in dict.fromkeys(cells.tolist())}
    for name, texts in keys.items():
        orders = [np.argsort(texts[one], kind="stable") for one in rows.values()]
        names = [texts[one][order] for one, order in zip(rows.values(), orders, strict=True)]
        if name != column and len({*names[0].tolist()}) == len(names[0]):
            if all(np.array_equal(one, names[0]) for one in names):
                first = np.argsort(orders[0])  # Use the first model's sample order for all.
                rows = {
                    model: one[order][first]
                    for (model, one), order in zip(rows.items(), orders, strict=True)
                }
                break
    for name, held_rows in rows.items():
        yield replace(_selected_rows(outputs, held_rows), name=str(name))


def _selected_rows(outputs: ModelOutputs, rows: Indices) -> ModelOutputs:
    """Select rows of a model's outputs; a contiguous range is not copied."""
    begin, end = int(rows[0]), int(rows[-1]) + 1
    if end - begin == len(rows) and (np.diff(rows) == 1).all():
        other_columns = {name: cells[begin:end] for name, cells in outputs.other_columns.items()}
        return replace(outputs, values=outputs.values[begin:end], other_columns=other_columns)
    other_columns = {name: cells[rows] for name, cells in outputs.other_columns.items()}
    return replace(outputs, values=rows_in_order(outputs.values, rows), other_columns=other_columns)
