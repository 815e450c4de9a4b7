"""Read files of masks, numbers or tags; detect model and truth columns."""

from collections.abc import Hashable, Mapping
from types import MappingProxyType
from typing import NamedTuple

import numpy as np

from poqi.answers.accepted_types import GivenAnswers, as_cells
from poqi.answers.dataframes import Cells, Frame
from poqi.answers.mask_pictures import mask_in, masks_in_pictures
from poqi.answers.table_of_all_models import (
    has_a_row_for_each_answer,
    models_in_table,
)
from poqi.command_line.errors import with_options
from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.missing_values import is_missing
from poqi_runner.file_formats.number_parsing import to_numbers
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import TableOptions
from poqi_runner.large_arrays import AnyArray
from poqi_runner.models_and_labels.files_in_folder import files_in
from poqi_runner.models_and_labels.node_choice import choose_nodes
from poqi_runner.models_and_labels.outputs import OutputsPlan, ReadProgress
from poqi_runner.table_layouts.column_roles import (
    ColumnRole,
    has_options,
    names_samples,
    true_columns,
)

_OF_NUMBERS = ("numbers", "multilabel")
"""Values of ``--kind`` whose cells are parsed as numbers rather than as class names."""


class AnswerFiles(NamedTuple):
    """Answers of all models, as read from files.

    Attributes:
        given: the answers of each model.
        truth: the true answers, or None if no file contains them; a table for multi-label answers.
        columns: column name -> what the column holds, such as the names of the samples.  Columns
            with a model's answers are omitted.
        are_classes: True if the answers are known to be class numbers, as in mask pictures.
    """

    given: GivenAnswers
    truth: AnyArray | Frame | None
    columns: Mapping[str, ColumnRole] = MappingProxyType({})
    are_classes: bool = False


def read_answer_files(plan: OutputsPlan, progress: ReadProgress) -> AnswerFiles:
    """Read the answers of all models, from one shared table or from one file per model.

    ``progress`` is called with the number of files read so far, and their total.

    Raises:
        DataError: a file is missing, corrupt or ambiguous.
    """
    if plan.kind == "masks" and (masks := masks_in_pictures(plan.paths)):
        truth: AnyArray | Frame | None = None if plan.true is None else mask_in(plan.true)
        for model in true_columns([*masks]):
            truth = masks.pop(model)
        return AnswerFiles(GivenAnswers(masks, are_named=True), truth, are_classes=True)
    files = files_in(plan.paths, plan.true, plan.tables, progress)
    truth = None if files.truth is None else as_cells(files.truth.columns[-1].cells)
    try:
        if len(files.models) > 1:
            nodes = {
                name: _answers_in(name, held[0], plan.kind) for name, held in files.models.items()
            }
            if plan.kind == "multilabel" and files.truth is not None:
                truth = _answers_in("truth", files.truth, plan.kind)
            return AnswerFiles(_chosen(nodes, plan), truth)
        ((table, *_),) = files.models.values()
        if plan.kind == "multilabel":
            raise ValueError("kind='multilabel' needs a file for each model")
        columns = _columns_of(table, plan.kind)
        roles: dict[Hashable, ColumnRole] = {}
        if not has_a_row_for_each_answer(columns):
            roles = _roles_of_others(columns, plan.tables)
            for name in [name for name, role in roles.items() if role is ColumnRole.TRUTH]:
                truth = as_cells(columns[name])
        found = models_in_table(
            Frame(None, {name: cells for name, cells in columns.items() if name not in roles}),
            plan.tables.index_col,
            are_texts=False,
            models=plan.tables.usecols,
        )
        rows = next(iter(found.values())).row_names
        if any(cells is rows for cells in columns.values()):
            for name in [name for name in columns if name not in found and name not in roles]:
                is_used = columns[name] is rows
                roles[name] = ColumnRole.SAMPLE if is_used else ColumnRole.UNUSED
        named = {str(name): role for name, role in roles.items()}
        return AnswerFiles(_chosen(found, plan), truth, named)
    except ValueError as error:
        raise DataError(f"{plan.paths[0]}: {with_options(str(error))}") from None


def _chosen(nodes: Mapping[str, AnyArray | Frame], plan: OutputsPlan) -> GivenAnswers:
    """Return the answers of the selected models, in the order given by ``--nodes``."""
    names = choose_nodes([*nodes], plan.wanted, plan.unwanted, plan.paths[0])
    return GivenAnswers({name: nodes[name] for name in names}, are_named=True)


def _roles_of_others(
    columns: Mapping[Hashable, Cells], options: TableOptions
) -> dict[Hashable, ColumnRole]:
    """Find the ground-truth columns and the unused columns in a table of all models."""
    roles: dict[Hashable, ColumnRole] = {}
    for name in columns:
        wanted = not options.usecols or name in options.usecols
        if name == options.label_col or true_columns([str(name), ""]):
            roles[name] = ColumnRole.TRUTH
        elif name == options.index_col or names_samples(str(name)):
            continue
        elif not wanted or has_options(str(name)):
            roles[name] = ColumnRole.UNUSED
    return roles


def _columns_of(table: Table, kind: str | None) -> dict[Hashable, Cells]:
    """Return the columns of a table by name, with None or NaN for missing answers."""
    columns: dict[Hashable, Cells] = {}
    for column in table.columns:
        cells = column.cells
        # Whole numbers can be names of classes, so they stay texts for all other kinds.
        found = to_numbers(cells) if kind in _OF_NUMBERS else None
        if found is not None:
            cells = found
        elif cells.dtype.kind in "UO" and cells.ndim == 1:
            texts = [None if is_missing(cell) else cell for cell in cells.tolist()]
            cells = np.array(texts, dtype=np.object_)
        columns[column.name] = cells
    return columns


def _answers_in(name: str, table: Table, kind: str | None) -> AnyArray | Frame:
    """Return the answers in the file of one model.

    Raises:
        ValueError: it is not clear which column has the answers.
    """
    columns = _columns_of(table, kind)
    if len(columns) == 1:
        return as_cells(*columns.values())
    names = [
        column
        for column, cells in columns.items()
        if names_samples(str(column)) or (kind in _OF_NUMBERS and as_cells(cells).dtype.kind == "O")
    ]
    answers = {column: cells for column, cells in columns.items() if column not in names}
    if len(answers) != 1 and kind != "multilabel":
        raise ValueError(
            f"{name} has answers in several columns, {', '.join(map(str, answers))}; choose "
            "one with --usecols"
        )
    return Frame(columns[names[0]] if names else None, answers)
