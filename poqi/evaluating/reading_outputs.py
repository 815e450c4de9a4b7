"""Read models' scores or votes, and the true labels, from the user's files."""

import argparse
from contextlib import suppress
from dataclasses import replace

import numpy as np

from poqi.answers.mask_pictures import hold_pictures
from poqi.command_line.errors import CommandError
from poqi.command_line.progress import StepProgress, TaskProgress
from poqi.evaluating.outputs_options import ONLY_FOR_EVALUATE, plan_of
from poqi_runner.data_errors import AmbiguousFileError, DataError, NoFilesError
from poqi_runner.file_formats.number_parsing import to_numbers
from poqi_runner.models_and_labels.files_in_folder import files_in
from poqi_runner.models_and_labels.outputs import (
    Outputs,
    OutputsPlan,
    open_outputs,
)
from poqi_runner.models_and_labels.outputs_file import open_shipped
from poqi_runner.models_and_labels.true_labels import (
    TrueLabels,
    labels_in_folder,
    labels_in_outputs,
)
from poqi_runner.table_layouts.boxes import BoxesError
from poqi_runner.table_layouts.column_roles import ColumnRole


def outputs_and_labels(arguments: argparse.Namespace) -> tuple[Outputs, TrueLabels]:
    """Read the outputs of models and the true labels.

    Raises:
        CommandError: the true labels are missing, or options contradict each other.
        poqi_runner.data_errors.DataError: a file is missing or damaged, or does not fit the others.
    """
    outputs, labels = outputs_and_any_labels(arguments)
    if labels is None:
        raise CommandError(
            f"{arguments.outputs[0]} has outputs but no true labels; name a file of them with "
            "--labels"
        )
    return outputs, labels


def outputs_and_any_labels(arguments: argparse.Namespace) -> tuple[Outputs, TrueLabels | None]:
    """Read the models' outputs and the true labels; the labels are None if there are none.

    Raises:
        CommandError: options contradict each other.
        poqi_runner.data_errors.DataError: a file is missing or damaged, or does not fit the others.
    """
    plan = plan_of(arguments)
    if plan.kind in ONLY_FOR_EVALUATE:
        raise CommandError(f"--kind {plan.kind} is supported only by poqi evaluate")
    try:
        return _read(arguments, plan)
    except (AmbiguousFileError, BoxesError):
        raise
    except DataError as error:
        kind = _fitting_kind(plan, error) if plan.kind is None else None
        if kind is None:
            raise
        raise DataError(f"{error}; if these are {kind}, use --kind {kind}") from None


def _read(arguments: argparse.Namespace, plan: OutputsPlan) -> tuple[Outputs, TrueLabels | None]:
    """Read files with the scores or votes of models, and the true labels if there are any."""
    names, labels = arguments.sample_names, None
    shipped = open_shipped(plan) if arguments.outputs is None and names is None else None
    if shipped is not None:
        stored, labels = shipped
    else:
        with StepProgress(None, "files read") as progress:
            stored = open_outputs(plan, progress.of)
        with TaskProgress("reading the true labels"):
            if names is not None:
                stored = stored.named(names, plan.tables)
            labels = labels_in_outputs(stored) or labels_in_folder(
                plan.paths[0], stored, plan.tables
            )
    taken: int | None = arguments.samples
    if taken is None and arguments.default_samples is not None:
        taken = min(arguments.default_samples, stored.samples)
    if stored.labels_only:
        from poqi.evaluating.vote_files import votes_in

        outputs, labels = votes_in(stored, labels, plan, taken)
    else:
        with StepProgress(None, "rows taken") as progress:
            outputs = stored.read(taken, progress.of)
    if labels is None:
        return outputs, None
    if shipped is not None or (plan.true is None and labels.column in outputs.columns):
        outputs = replace(outputs, columns={**outputs.columns, labels.column: ColumnRole.TRUTH})
    return outputs, labels.first(outputs.samples)


def _fitting_kind(plan: OutputsPlan, failure: DataError) -> str | None:
    """Guess which ``--kind`` to suggest for files that do not contain scores; None if unclear.

    ``failure`` is the error that reading the files as scores raised.
    """
    if isinstance(failure, NoFilesError):
        return "masks" if hold_pictures(plan.paths) else None
    with suppress(DataError), StepProgress(None, "files read") as progress:
        files = files_in(plan.paths, plan.true, plan.tables, progress.of)
        tables = [table for table, *_ in files.models.values()]
        columns = [column.cells for table in tables for column in table.columns]
        if len(columns) == len(tables):
            if all(cells.ndim > 2 for cells in columns):
                return "masks"
            found = [to_numbers(cells) for cells in columns if cells.ndim == 1]
            if any(cells is not None and (np.nan_to_num(cells) % 1).any() for cells in found):
                return "numbers"
        plan = plan._replace(tables=plan.tables._replace(labels_only=True))
        return "votes" if len(open_outputs(plan, progress.of).models) > 1 else None
    return None
