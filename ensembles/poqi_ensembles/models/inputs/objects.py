"""Inputs from an object of Python: a list, a dict, an array, a sparse matrix or a data frame."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import cast

import numpy as np

from poqi_ensembles.models.data_sets.collation import (
    is_tensor,
    plain,
)
from poqi_ensembles.models.data_sets.content import (
    is_item,
)
from poqi_ensembles.models.images.pictures import (
    is_picture,
    with_pixels,
)
from poqi_ensembles.models.images.shared import image_in
from poqi_ensembles.models.inputs.cells import cells_of_series
from poqi_ensembles.models.inputs.input_set import InputSet, counted_names, distinct_names
from poqi_ensembles.models.inputs.records import inputs_of_records
from poqi_ensembles.models.inputs.roles import (
    ANY_COLUMNS,
    InputColumns,
    check_named,
    warnings_about_named,
)
from poqi_ensembles.models.model import Inputs
from poqi_ensembles.models.tabular.rows import (
    Container,
    SparseRows,
    TableRows,
    labels_of,
)
from poqi_runner.errors import DataError


def inputs_of_object(
    given: Iterable[object],
    columns: InputColumns,
    path: Path | None = None,
    of_items: Callable[[list[object], InputColumns], InputSet] | None = None,
) -> InputSet:
    """Take inputs from Python, or the values that were read from ``path``.

    ``of_items`` reads a list that turns out to have the items of a data set.
    """
    if isinstance(given, Mapping):
        return _inputs_of_dict(given, columns, of_items)
    whole = cast("Container", given)
    if hasattr(given, "columns") and hasattr(given, "__getitem__"):
        cells = {str(name): cells_of_series(whole[name]) for name in labels_of(given)}
        found = replace(inputs_of_records(TableRows(cells), columns, path), given=given)
        if not columns.needs.takes_frame:
            return found
        from poqi_ensembles.models.tabular.frames import frame_of_object

        return replace(found, frame=frame_of_object(given, cells))
    if hasattr(given, "tocsr"):
        rows = SparseRows(whole.tocsr())
        return _inputs_of_array(rows, given, columns)
    if not isinstance(given, Iterable):
        raise DataError(
            f"the inputs must be a path, a list or an array, not a {type(given).__name__}"
        )
    if hasattr(given, "__array__") and (numbers := np.asarray(given)).dtype.kind in "biuf":
        return _inputs_of_array(cast("Inputs", numbers), given, columns)
    entries = [*given]
    if of_items and entries and _begins_items(entries[0], columns):
        return of_items(entries, columns)
    try:
        values = cast("list[object]", with_pixels(entries))
    except ValueError as error:
        raise DataError(str(error)) from None
    if values and all(isinstance(one, dict) for one in values):
        records = cast("list[dict[str, object]]", values)
        found = replace(inputs_of_records(records, columns, path), given=None if path else records)
        if not columns.needs.takes_frame:
            return found
        from poqi_ensembles.models.inputs.frame_files import frame_of_json
        from poqi_ensembles.models.tabular.frames import frame_of_records

        frame = frame_of_json(path, records) if path else frame_of_records(records)
        return replace(found, frame=frame)
    check_named(columns, [], path)
    own = given if hasattr(given, "__array__") else values
    if all(isinstance(one, str) for one in values):
        return InputSet([*map(str, values)], counted_names(len(values)), meaning="texts", given=own)
    with suppress(ValueError):  # Lists can differ in length.
        if not any(isinstance(one, np.ndarray | str) for one in values):
            if (numbers := np.asarray(values)).dtype.kind in "biuf":
                return replace(inputs_of_object(numbers, columns), given=None if path else own)
    names = counted_names(len(values))
    has_pillow = any(map(is_picture, entries[:1]))
    return InputSet(values, names, meaning="values", given=own, has_pillow_images=has_pillow)


def _inputs_of_dict(
    given: Mapping[object, object],
    columns: InputColumns,
    of_items: Callable[[list[object], InputColumns], InputSet] | None,
) -> InputSet:
    """Take the values of a dict as the inputs, and its keys as their names."""
    values = [*given.values()]
    if not values:
        return InputSet([], [])
    if columns.are_named and all(isinstance(one, dict | tuple) for one in values):
        found = inputs_of_object(values, columns, None, of_items)
    else:
        found = inputs_of_object(values, ANY_COLUMNS, None, of_items)
        ignored = warnings_about_named(columns, "the dict")
        found = replace(found, warnings=(*found.warnings, *ignored))
    return replace(found, names=distinct_names([*map(str, given)], "the dict"))


def _inputs_of_array(
    rows: Sequence[object] | Inputs, given: object, columns: InputColumns
) -> InputSet:
    warnings = warnings_about_named(columns, "an array")
    return InputSet(
        rows, counted_names(len(rows)), meaning="arrays", given=given, warnings=warnings
    )


def _begins_items(entry: object, columns: InputColumns) -> bool:
    """Return whether the first entry of a list shows that it has the items of a data set."""
    has_named_parts = isinstance(entry, tuple | list) and (columns.used or columns.truth)
    is_image = is_tensor(entry) and image_in(plain(entry)) is not None
    return bool(has_named_parts or is_image or is_item(entry))
