"""Read inputs from wherever the user has them: folders, files, or objects of Python."""

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, cast

import numpy as np

from poqi_common.output import protect
from poqi_ensembles.formats.registry import READ, ending_of
from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.models.data_sets.collation import (
    is_tensor,
)
from poqi_ensembles.models.data_sets.content import (
    class_names_of,
    is_data_set,
)
from poqi_ensembles.models.images.pictures import (
    ENDINGS,
)
from poqi_ensembles.models.inputs.data_sets import (
    describe_python_records,
    inputs_of_data_set,
    with_tensors,
)
from poqi_ensembles.models.inputs.files import READERS, naming_file, values_in
from poqi_ensembles.models.inputs.folders import inputs_in_folder
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.objects import inputs_of_object
from poqi_ensembles.models.inputs.roles import ANY_COLUMNS, InputColumns
from poqi_ensembles.models.inputs.tables import inputs_of_arrays, inputs_of_table
from poqi_ensembles.models.inputs.written import (
    JSON,
    written_records,
)
from poqi_ensembles.models.model import Inputs
from poqi_runner.errors import DataError

if TYPE_CHECKING:
    from poqi_ensembles.models.tabular.frames import InputFrame


type GivenInputs = str | os.PathLike[str] | Iterable[object]
"""A folder or a file; or a list, an array, a table, a sparse matrix, a dict, or a data set."""


_ANY_DIALECT = TableOptions()


def read_input_set(
    given: GivenInputs, columns: InputColumns = ANY_COLUMNS, dialect: TableOptions = _ANY_DIALECT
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
        found = inputs_of_data_set(given, columns)
    else:
        found = inputs_of_object(given, columns, of_items=inputs_of_data_set)
        if is_tensor(given) and len(found) and found.has_images:
            found = with_tensors(found)
        elif found.parts is None:
            found = describe_python_records(found, columns)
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


def _at(path: Path, columns: InputColumns, dialect: TableOptions) -> InputSet:
    """Read the inputs in a folder or a file."""
    ending = ending_of(path)
    if not path.exists():
        raise DataError(f"there is no folder {path}, nor a file of that name")
    if path.is_dir():
        found = inputs_in_folder(path)
        protect(*(cell for cell in found.cells if isinstance(cell, Path)))
        return found
    protect(path)
    if ending in ENDINGS:
        return InputSet([path], [path.name], meaning="images")
    if ending == ".npz":
        return inputs_of_arrays(path, columns)
    if ending in READ and path.suffix.lower() not in READERS:
        return inputs_of_table(path, columns, dialect._replace(header=dialect.header or 0))
    with naming_file(path):
        values = values_in(path)
    if not isinstance(values, list) and not np.ndim(cast("Inputs", values)):
        raise DataError(f"{path} has a single value, not a list of inputs")
    found = inputs_of_object(cast("Iterable[object]", values), columns, path)
    if columns.needs.prompts and ending in JSON:
        return replace(found, written=written_records(path, len(found)))
    return found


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
        frame=_joined_frame([one.frame for one in sets]),
        fields=sets[0].fields,
        truth_column=sets[0].truth_column if len({one.truth_column for one in sets}) == 1 else "",
        has_folder_truth=all(one.has_folder_truth for one in sets),
    )


def _joined_frame(frames: Sequence[InputFrame | None]) -> InputFrame | None:
    if None in frames:
        return None
    from poqi_ensembles.models.tabular.frames import joined_frames

    return joined_frames(frame for frame in frames if frame is not None)
