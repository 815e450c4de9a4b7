"""Infer which arrays in a file are models, and which axes are samples and classes."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.rows_looked_at import ROWS_LOOKED_AT, Rows, some_rows, thinned
from poqi_runner.file_formats.table import Column, Table
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.column_roles import KINDS_OF_NUMBERS, words_of
from poqi_runner.table_layouts.layout import (
    ModelOutputs,
    SharedColumns,
    TableLayout,
    as_option,
    facts_about,
)
from poqi_runner.table_layouts.name_matching import without_common_parts
from poqi_runner.table_layouts.number_statistics import (
    SIGNIFICANT,
    agreement_of_models,
    constant_sum,
    is_ranked,
    rank_alike,
)
from poqi_runner.table_layouts.top_k_answers import outputs_of_best_classes


def layouts_of_arrays(
    table: Table,
    lists: Sequence[Column],
    other_columns: Mapping[str, AnyArray],
    shared: SharedColumns,
) -> Iterator[TableLayout]:
    """Yield the possible layouts of ``lists``: arrays, or columns with a list in each cell.

    An array has the shape (samples, classes) or (models, samples, classes).
    """
    labelled = [one for one in lists if one.labels is not None and _varies(one.cells)]
    if labelled:
        labels = np.hstack([one.labels for one in labelled if one.labels is not None])
        scores = np.hstack([one.cells for one in labelled])
        yield _with_labels("labels and numbers in a cell", "", labels, scores, other_columns)
        return
    found: list[TableLayout] = []
    for one in lists:
        if shared.options.usecols and one.name not in shared.options.usecols:
            continue
        if one.cells.ndim > 3:
            raise DataError(
                f"{table.path} has shape {one.cells.shape}, and outputs have at most three "
                "dimensions: (nodes, samples, classes)"
            )
        if one.cells.ndim == 3:
            yield from _models_in_array(table, one, other_columns)
        elif one.cells.dtype.kind == "f" or (one.cells.dtype.kind in "biu" and len(lists) == 1):
            found += _classes_in_array(table, one, other_columns, shared)
    widths = {one.key: one.some_scores[0].shape[1] for one in found}
    found = [
        one
        for one in found
        # Drop a less supported array only if its width differs; at equal width either may be meant.
        if not any(one.facts < each.facts and widths[one.key] != widths[each.key] for each in found)
    ]
    _check_classes(table, found)
    shared_facts = frozenset.union(*(one.facts for one in found)) if found else frozenset()
    different = [
        replace(one, facts=shared_facts)
        for index, one in enumerate(found)
        if not any(_is_copy(one, other) for other in found[:index])
    ]
    yield from _array_for_each_model(different)
    yield from different


def _check_classes(table: Table, found: Sequence[TableLayout]) -> None:
    """Check that arrays that look like separate models have the same number of classes.

    Raises:
        DataError: the numbers of classes differ.
    """
    widths = {one.option.removeprefix("--usecols "): one.some_scores[0].shape[1] for one in found}
    if len(widths) < 3 or any(KINDS_OF_NUMBERS.fullmatch(words_of(name)) for name in widths):
        return
    least, most = min(widths, key=widths.__getitem__), max(widths, key=widths.__getitem__)
    if widths[least] < widths[most]:
        raise DataError(
            f"{table.path} has {widths[least]} classes in {least}, and {widths[most]} in {most}; "
            "if each array is a model, save a column of zeros for a class that it never saw, or "
            "choose arrays with --usecols"
        )


def _is_copy(one: TableLayout, other: TableLayout) -> bool:
    """Return whether two arrays come from one model, such as its logits and its probabilities."""
    kinds = [
        KINDS_OF_NUMBERS.fullmatch(words_of(layout.option.split()[-1])) for layout in (one, other)
    ]
    return all(kinds) and rank_alike(one.some_scores[0], other.some_scores[0])


def _classes_in_array(
    table: Table, column: Column, other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the layout in which each row of an array contains the class scores of a sample.

    Rows sorted in descending order are top-k scores.  For these, the layout is yielded only if
    another array names the class of each score.
    """
    cells, rows = column.cells, some_rows(column.cells)
    what = f"a list for each sample in {column.name}" if column.name else "a row for each sample"
    option = as_option("--usecols", column.name)
    if not is_ranked(rows, ()):
        classes = _names_in_table(table, cells.shape[1], "classes")
        outputs = ModelOutputs(column.name, cells, classes, other_columns)
        facts = facts_about(rows, classes, other_columns, shared)
        yield TableLayout.of(what, [outputs], facts, 0, option)
        return
    label_arrays = [
        other.cells
        for other in table.columns
        if other.cells.shape == cells.shape and other.cells.dtype.kind in "Uiu"
    ]
    if label_arrays:
        names = max(label_arrays, key=lambda other: other.dtype.kind == "U")
        layout = _with_labels(what, column.name, names, cells, other_columns)
        yield replace(layout, facts=frozenset({"the best comes first"}), option=option)


def _with_labels(
    what: str, model: str, labels: AnyArray, scores: AnyArray, other_columns: Mapping[str, AnyArray]
) -> TableLayout:
    """Return the layout in which each score has a label, such as ``cat:0.9 dog:0.1``."""
    build = partial(_built, model, labels, scores, other_columns)
    looked_at = outputs_of_best_classes(model, thinned(labels), thinned(scores), {})
    return TableLayout(what, (some_rows(looked_at.values),), build)


def _built(
    model: str, labels: AnyArray, scores: AnyArray, other_columns: Mapping[str, AnyArray]
) -> tuple[ModelOutputs, ...]:
    return (outputs_of_best_classes(model, labels, scores, other_columns),)


def _array_for_each_model(found: Sequence[TableLayout]) -> Iterator[TableLayout]:
    """Yield the layout in which each array is a separate model.

    ``found`` contains the layout of each array taken on its own.  Nothing is yielded for a single
    array, for arrays of different shapes, or if an array has a generic name such as ``logits``.
    """
    if len(found) < 2 or len({one.some_scores[0].shape for one in found}) > 1:
        return
    models = tuple(one.build()[0] for one in found)
    if any(
        KINDS_OF_NUMBERS.fullmatch(words_of(name))
        for name in without_common_parts([one.name for one in models])
    ):
        return
    facts = frozenset.intersection(*(one.facts for one in found))
    yield TableLayout.of("an array for each model", models, facts, 1)


def _models_in_array(
    table: Table, column: Column, other_columns: Mapping[str, AnyArray]
) -> Iterator[TableLayout]:
    """Yield the layout of an array of shape (models, samples, classes).

    Raises:
        DataError: the axes seem to be in another order.
    """
    cells = column.cells
    nodes, samples, count = cells.shape
    if nodes > max(samples, 100):
        raise DataError(
            f"{table.path} has shape {cells.shape}, which would be {nodes} nodes for {samples} "
            "samples; save it as (nodes, samples, classes), with numpy.swapaxes"
        )
    for axis in (0, 1):
        if constant_sum(_rows_along(cells, axis)) == 1 and constant_sum(_rows_along(cells, 2)) != 1:
            raise DataError(
                f"{table.path} has shape {cells.shape}, and its numbers sum to 1 along axis "
                f"{axis}, so this axis holds the classes; save it as (nodes, samples, classes), "
                "with numpy.transpose"
            )
    turned = [cells[:, index] for index in range(min(samples, 20))]
    if agreement_of_models([*cells[:20]]) < SIGNIFICANT < agreement_of_models(turned):
        raise DataError(
            f"{table.path} has shape {cells.shape}, but the second axis has several outputs for "
            "each sample; keep one, or their mean; for several models, save it as (nodes, samples, "
            "classes), with numpy.swapaxes"
        )
    names = _names_in_table(table, nodes, "names") or tuple(map(str, range(nodes)))
    classes = _names_in_table(table, count, "classes")
    pairs = zip(names, cells, strict=True)
    models = [ModelOutputs(name, rows, classes, other_columns) for name, rows in pairs]
    yield TableLayout.of("an array for each model", models)


def _rows_along(cells: AnyArray, axis: int) -> Rows:
    """Return up to 1,000 vectors along ``axis`` of a 3-D array, as rows."""
    rows = np.moveaxis(cells[:ROWS_LOOKED_AT, :ROWS_LOOKED_AT, :ROWS_LOOKED_AT], axis, 2)
    return some_rows(rows.reshape(-1, rows.shape[2]))


def _varies(cells: AnyArray) -> bool:
    """Return whether the rows of an array vary; True also for an array with a single row.

    An array that only repeats one row holds data such as saved settings, not a model's outputs.
    """
    return len(cells) == 1 or not np.array_equal(cells[1:], cells[:-1], equal_nan=True)


def _names_in_table(table: Table, count: int, usual_name: str) -> tuple[str, ...]:
    """Find a list of ``count`` class or model names in a table; return () if there is none.

    The list can be a separate array, or be repeated in every row of a column.  Among several
    candidates, the one called ``usual_name``, such as ``classes``, wins.
    """
    rows = {one.name: one.cells for one in table.columns if one.cells.ndim == 2}
    steady = {
        name: cells[0]
        for name, cells in rows.items()
        if cells.dtype.kind == "U" and (cells == cells[0]).all()
    }
    fitting = [
        (name != usual_name, as_text(cells))
        for name, cells in {**steady, **table.other_arrays}.items()
        if cells.ndim == 1 and len(cells) == count and cells.dtype.kind in "UO"
    ]
    return tuple(min(fitting, key=lambda one: one[0])[1]) if fitting else ()
