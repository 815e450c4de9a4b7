"""Collect the outputs of each model from the tables of all files."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.header import is_unnamed
from poqi_runner.file_formats.missing_values import POSSIBLE_LABELS
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import TableOptions, check_named_columns
from poqi_runner.models_and_labels.files_in_folder import GivenFiles
from poqi_runner.models_and_labels.files_with_only_labels import explain_files_with_only_labels
from poqi_runner.models_and_labels.left_out_files import (
    reason_to_leave_out,
    unlike_the_others,
)
from poqi_runner.models_and_labels.parts_of_a_model import (
    answer_same_samples,
    join_files,
    join_parts,
    join_tables,
)
from poqi_runner.table_layouts.boxes import check_for_boxes
from poqi_runner.table_layouts.layout import ModelOutputs, SharedColumns
from poqi_runner.table_layouts.layout_choice import chosen_layouts
from poqi_runner.table_layouts.row_for_each_model import split_by_model
from poqi_runner.table_layouts.voters import columns_equal_in_all


def read_models(
    files: GivenFiles, options: TableOptions
) -> tuple[list[ModelOutputs], tuple[str, ...]]:
    """Return the outputs of each model.

    A file can contain one model, several models, or part of a model.

    Returns:
        ``(models, layouts)``, where ``layouts`` contains short descriptions such as
        ``a column for each model``.

    Raises:
        DataError: a table's layout is ambiguous, or none fits.
    """
    tables = [table for own_tables in files.models.values() for table in own_tables]
    check_for_boxes(tables)
    check_named_columns(tables if files.truth is None else [*tables, files.truth], options)
    shared = SharedColumns(
        *_labels_in(files.truth), columns_equal_in_all(tables), options, len(tables)
    )
    outputs, layouts = _read_alike(tables, shared, files)
    if options.models_in == "columns":
        # Each column is a model, so each file has some of the samples.
        joined = join_tables([table for table in tables if id(table) in outputs], outputs)
        return [replace(one, path=files.paths[0]) for one in joined], _distinct(layouts.values())
    models: list[ModelOutputs] = []
    inner_names: list[list[str]] = []
    for name, own_tables in files.models.items():
        own = join_tables([table for table in own_tables if id(table) in outputs], outputs)
        is_numbered = len(own) > 1 and own[0].name.isdigit() and not own[0].other_columns
        if is_numbered and len(files.models) > 1 and not answer_same_samples(own):
            own = [join_parts(own)]  # These are batches with different samples.
        inner_names.append([one.name for one in own])
        for one in own:
            inner = one.name if len(files.models) == 1 else f"{name} {one.name}"
            models.append(
                replace(one, name=inner if len(own) > 1 else name, path=own_tables[0].path)
            )
    _check_one_place(inner_names, files.paths[0])
    if not models:
        raise DataError(
            f"{files.paths[0]} gives every class the same score; save the outputs of a model"
        )
    if files.in_folder:
        others = unlike_the_others(models)
        for one in models:
            if one.name in others:
                files.leave_out(one.path, others[one.name])
        models = [one for one in models if one.name not in others]
    if len(files.models) > 1:
        models = join_files(models, options.models_in)
    read = [table for table in tables if table.path.name not in files.left_out]
    if all(one.labels_only for one in models):
        files.warnings += _doubtful_labels(read, models[0].other_columns, options)
    return models, _distinct(layouts[id(table)] for table in read if id(table) in layouts)


def _doubtful_labels(
    tables: Sequence[Table], other_columns: Collection[str], options: TableOptions
) -> Iterator[str]:
    """Warn about words such as ``NA`` that are read as missing answers but might be labels."""
    for table in tables:
        answers = [
            one for one in table.columns if one.name not in other_columns and one.cells.ndim == 1
        ]
        texts = {text for one in answers for text in as_text(one.cells)}
        for word in sorted((texts & POSSIBLE_LABELS) - {*options.labels}):
            yield (
                f"{table.path.name}: {word} counts as no answer; if it is a label, name all "
                "labels with --classes"
            )


def _distinct(texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(texts))


def _labels_in(truth: Table | None) -> tuple[tuple[str, ...], int]:
    """Return ``(class names, number of classes)`` for a table of true labels.

    If the labels are numbers, such as ``3``, the tuple of class names is empty.
    """
    columns = () if truth is None else truth.columns
    texts = [as_text(one.cells) for one in columns if one.cells.ndim == 1]
    texts = [cells for cells in texts if 1 < len({*cells}) < max(len(cells), 3)]
    labels = sorted({*min(texts, key=lambda cells: len({*cells}), default=[])} - {""})
    return () if any(one[:1].isdigit() for one in labels) else tuple(labels), len(labels)


def _read_alike(
    tables: Sequence[Table], shared: SharedColumns, files: GivenFiles
) -> tuple[dict[int, list[ModelOutputs]], dict[int, str]]:
    """Find the models in each table; tables with the same columns are all read in the same way.

    Returns:
        ``(models, layout descriptions)``, both keyed by the ``id`` of the table.
    """
    groups: dict[tuple[object, ...], list[Table]] = {}
    for table in tables:
        if reason := reason_to_leave_out(table, len(tables), in_folder=files.in_folder):
            files.leave_out(table.path, reason)
        else:
            names = tuple(one.name for one in table.columns)
            kind = tuple((one.cells.ndim, one.cells.dtype.kind == "f") for one in table.columns)
            groups.setdefault((names, kind if len(kind) == 1 else ()), []).append(table)
    found: dict[int, list[ModelOutputs]] = {}
    alone: dict[int, list[ModelOutputs]] = {}
    layouts: dict[int, str] = {}
    failed: list[tuple[Table, DataError]] = []
    for group in groups.values():
        try:
            for table, layout in zip(group, chosen_layouts(group, shared), strict=True):
                built = layout.build()
                outputs = [
                    one
                    for part in built
                    for one in split_by_model(part, table, shared.options, len(tables) < 2)
                ]
                (alone if outputs[0].labels_only else found)[id(table)] = outputs
                layouts[id(table)] = layout.description
        except DataError as error:
            failed += [(table, error) for table in group]
    if found and alone:
        explain_files_with_only_labels(
            [table for table in tables if id(table) in alone], found, files
        )
    read = [table for table in tables if id(table) in found]
    for table, fault in failed:
        is_sheet = table.path in [one.path for one in read]
        if not read or not (is_sheet or files.in_folder) or _is_like(table, read):
            raise fault
        if is_sheet:
            shown = ", ".join(one.name for one in table.columns[:5])
            files.warnings.append(f"{table.path}: the table with {shown} is left out")
        else:
            files.leave_out(table.path, str(fault))
    return found or alone, layouts


def _is_like(table: Table, others: Sequence[Table]) -> bool:
    """Return whether a table resembles one of ``others``.

    Two tables resemble each other if their files have the same suffix and one of these holds:

    - They have the same number of rows.
    - They share a column name.
    - ``table`` has no column names.
    """
    names = {one.name for one in table.columns if not is_unnamed(one.name)}
    return any(
        table.path.suffix == other.path.suffix
        and (table.rows == other.rows or not names or names & {one.name for one in other.columns})
        for other in others
    )


def _check_one_place(names: Sequence[Sequence[str]], first: Path) -> None:
    """Raise an error if it is unclear whether the files or their columns are the models.

    For each file, ``names`` lists the models that the file seems to contain.

    Raises:
        DataError: several files have the same columns, and each column looks like a model.
    """
    if len(names) > 1 and len(names[0]) > 1 and all(one == names[0] for one in names):
        raise DataError(
            f"{first} has several numbers for each sample and class, called "
            f"{', '.join(names[0][:5])}, and so have the other files; choose with --usecols, or "
            "keep only the rows that you need"
        )
