"""Detect and join files that are parts of one table or model, such as ``a_part1.csv``."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.rows_looked_at import some_rows
from poqi_runner.file_formats.table import Table
from poqi_runner.large_arrays import AnyArray
from poqi_runner.models_and_labels.missing_answers import with_classes
from poqi_runner.table_layouts.layout import ModelOutputs
from poqi_runner.table_layouts.name_matching import are_consecutive
from poqi_runner.table_layouts.number_statistics import (
    SIGNIFICANT,
    agreement_of_models,
    constant_sum,
)
from poqi_runner.table_layouts.sample_names import possible_sample_names

_PART = re.compile(
    r"[-_. ]*(part|shard|chunk|fold|batch|rank|split)?[-_. ]*\d+([-_]of[-_]\d+)?", re.I
)
"""Pattern for the shard marker in a file name, such as ``_part2`` or ``-1-of-4``."""


_MANY_FILES = 10
"""Threshold for accepting the files in a folder as parts of one table.

With at least this many files, any file names are accepted.  Fewer files might be different tables,
so they are accepted only if their names differ just in numbers, as in ``part-0`` and ``part-1``.
"""


def check_parts(folder: Path, files: Sequence[Path]) -> None:
    """Check that the files in a folder are parts of one table, as Spark and Dask write them.

    Raises:
        DataError: the files seem to be different tables.
    """
    if len({re.sub("[0-9]+", "0", one.name) for one in files}) > 1 and len(files) < _MANY_FILES:
        raise DataError(
            f"{folder} contains {' and '.join(one.name for one in files)}; name the files to "
            f"read, such as --outputs {folder.parent}/*/{max(files, key=_size).name}"
        )


def _size(path: Path) -> int:
    return path.stat().st_size


def join_tables(
    tables: Sequence[Table], outputs: Mapping[int, list[ModelOutputs]]
) -> list[ModelOutputs]:
    """Combine the tables of one file or folder, and return the outputs of each model.

    If the tables are sheets of a workbook and cover the same samples, each sheet contributes its
    own models.  Otherwise each model's rows from all tables are concatenated.

    ``outputs`` maps the ``id`` of each table to the model outputs that were read from that table.

    Raises:
        DataError: sheets contain several models each, and it is unclear how to combine them.
    """
    parts = [outputs[id(table)] for table in tables]
    if len(parts) < 2:
        return [one for part in parts for one in part]
    if all(table.sheet for table in tables):
        models = [replace(part[0], name=t.sheet) for part, t in zip(parts, tables, strict=True)]
        names = [{*next(iter(possible_sample_names(one)), [])} for one in models]
        same_samples = all(one == names[0] for one in names) or answer_same_samples(models)
        if max(map(len, parts)) > 1:
            every = [
                one if len(part) > 1 else only
                for part, only in zip(parts, models, strict=True)
                for one in part
            ]
            if len({one.name for one in every}) == len(every):
                return every
            if same_samples or len({tuple(one.name for one in part) for part in parts}) > 1:
                raise DataError(
                    f"{tables[0].path} has models with the same name in several sheets; if these "
                    "are different models, rename their columns, and if the sheets contain "
                    "different samples, put all rows into one sheet"
                )
        elif same_samples:
            return models
    stems = [table.path.stem for table in tables]
    return [join_parts(one, stems) for one in zip(*parts, strict=True)]


def join_parts(parts: Sequence[ModelOutputs], names: Sequence[str] = ()) -> ModelOutputs:
    """Concatenate parts of a model's outputs along the sample axis.

    ``names`` contains the file name of each part.  If each part is a single sample, these become
    the sample names.
    """
    classes = tuple(dict.fromkeys(name for part in parts for name in part.classes))
    values: list[AnyArray] = []
    for part in parts:
        rows = part.values
        if part.labels_only:
            rows = with_classes(part, classes).values
        elif part.classes != classes:
            rows = np.full((len(rows), len(classes)), -np.inf if rows.min() < 0 else 0.0)
            rows[:, [classes.index(name) for name in part.classes]] = part.values
        values.append(rows)
    shared = set.intersection(*({*part.other_columns} for part in parts))
    other_columns = {
        name: cast("AnyArray", np.concatenate([part.other_columns[name] for part in parts]))
        for name in shared
    }
    return replace(
        parts[0],
        values=cast("AnyArray", np.concatenate(values)),
        classes=classes,
        other_columns={"file": np.array(names)} if parts[0].one_sample else other_columns,
        complete=all(part.complete for part in parts),
        one_sample=False,
    )


def join_files(models: list[ModelOutputs], models_in: str | None) -> list[ModelOutputs]:
    """Join the files that each contain only part of a model's outputs.

    A part can be some of the samples, a single sample, or a single class.  A file with all outputs
    of a model stays as it is.

    ``models_in`` is the user's option: ``folder`` joins all files into one model, None detects
    parts automatically, and any other value joins nothing.

    Raises:
        DataError: it is unclear whether each file is a model or a single sample.
    """
    if len(models) < 2 or models_in not in (None, "folder"):
        return models
    names, folder = [one.name for one in models], models[0].path.parent.name
    if _are_classes(models):
        values = cast("AnyArray", np.hstack([one.values for one in models]))
        return [replace(models[0], name=folder, values=values, classes=tuple(names))]
    if all(one.one_sample for one in models):
        if models_in is None and len(models) < 10:
            raise DataError(
                f"{models[0].path} and the other files have a row for each class, but no sample "
                "column: is each file one model (--models-in files), or one sample (--models-in "
                "folder)?"
            )
        return [replace(join_parts(models, names), name=folder)]
    if models_in == "folder":
        return [replace(join_parts(models), name=folder)]
    series: dict[str, list[ModelOutputs]] = {}
    for one in models:
        series.setdefault(_PART.sub("", one.name), []).append(one)
    found = []
    for name, parts in series.items():
        is_one = len(parts) > 1 and _are_parts(parts)
        found += [replace(join_parts(parts), name=name or folder)] if is_one else parts
    return found


def _are_classes(outputs: Sequence[ModelOutputs]) -> bool:
    """Return whether each file contains the probabilities of one class.

    The test is that the files sum to 1 for each sample.
    """
    shapes = {one.values.shape for one in outputs}
    if outputs[0].labels_only or len(shapes) > 1 or next(iter(shapes))[1] > 1:
        return False
    return constant_sum(np.hstack([some_rows(one.values) for one in outputs])) == 1


def _are_parts(models: Sequence[ModelOutputs]) -> bool:
    """Return whether the files contain one model's answers to different samples."""
    if len({one.classes for one in models}) > 1 or answer_same_samples(models):
        return False
    names = [possible_sample_names(one)[:1] for one in models]
    if all(names) and not any(are_consecutive(own_names) for (own_names,) in names):
        every = [name for (own_names,) in names for name in own_names]
        return len({*every}) == len(every)
    marks = [_PART.search(one.name) for one in models]
    return any(mark and (mark[1] or mark[2]) for mark in marks)


def answer_same_samples(outputs: Sequence[ModelOutputs]) -> bool:
    """Return whether several outputs are the answers of different models to the same samples.

    The outputs are compared row by row, and must agree significantly more often than by chance.
    One model's answers to different samples would agree only by chance.
    """
    return agreement_of_models([one.scores for one in outputs]) > SIGNIFICANT
