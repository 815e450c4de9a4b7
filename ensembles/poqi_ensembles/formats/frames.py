"""Tables and arrays from Python: pandas, polars, pyarrow, xarray, torch and records of NumPy.

They are recognized by their attributes, so none of these packages is imported.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol, TypeGuard, cast

import numpy as np

from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.formats.nested import (
    column_of_objects,
    column_with_lists,
    is_scalar,
    plain_value,
)
from poqi_ensembles.formats.table import Column, Table, TableOptions, cleaned
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError

INDEX = "index"
"""Name of the column that has the names of a data frame's rows."""

_MODEL_AXES = {"model", "models", "node", "nodes", "network", "networks", "classifier"}
"""Lower-case names by which the model axis of an xarray array is recognized."""

_CLASS_AXES = {"class", "classes", "label", "labels", "category", "categories"}


class LabelledArray(Protocol):
    """Structural type of an xarray array, whose axes have names."""

    dims: tuple[Hashable, ...]
    coords: Mapping[Hashable, object]

    def transpose(self, *dims: Hashable) -> LabelledArray:
        """Return the array with its axes in another order."""

    def __iter__(self) -> Iterator[LabelledArray]: ...


def is_labelled(given: object) -> TypeGuard[LabelledArray]:
    """Return whether an object is an array of xarray."""
    return hasattr(type(given), "coords") and not isinstance(given, Mapping)


def in_order_of_axes(array: LabelledArray, like: LabelledArray | None = None) -> LabelledArray:
    """Transpose an array so that the model axis is first and the class axis is last.

    The remaining axes are ordered as in ``like``, or keep their order if ``like`` is None.
    """
    order = array.dims if like is None else like.dims

    def sort_key(name: Hashable) -> tuple[int, int]:
        word = str(name).casefold()
        side = (word in _CLASS_AXES) - (word in _MODEL_AXES)
        return side, order.index(name) if name in order else len(order)

    return array.transpose(*sorted(array.dims, key=sort_key))


def _called(given: object, *methods: str) -> object:
    """Call methods one on the result of the other; return None if the first does not exist."""
    if not hasattr(type(given), methods[0]):
        return None
    for method in methods:
        given = getattr(given, method)()
    return given


def without_tensors(given: object) -> object:
    """Convert a tensor to an array, and take the ``logits`` out of the output of a transformer.

    The masked cells of an array become missing values.
    """
    if isinstance(given, np.ndarray) and hasattr(given, "mask") and given.dtype.names is None:
        return _without_mask(given)
    if isinstance(given, Mapping) and hasattr(given, "logits"):
        given = given["logits"]
    if not hasattr(type(given), "detach"):
        return given
    # NumPy cannot convert tensors that have gradients, are on a GPU, or hold bfloat16.
    is_whole = _called(given, "is_floating_point") is False
    return _called(given, "detach", "cpu", *([] if is_whole else ["double"]), "numpy")


def _without_mask(array: AnyArray) -> object:
    is_masked = np.ma.getmaskarray(array)
    cells = np.asarray(array)
    if not is_masked.any():
        return cells
    if not cells.ndim:
        return None
    is_float = cells.dtype.kind == "f"
    cells = cells.astype(cells.dtype if is_float else np.object_)
    cells[is_masked] = np.nan if is_float else None
    return cells


def table_of_frame(given: object, title: str, options: TableOptions) -> Table | None:
    """Convert a data frame or a series to a table; return None for any other object.

    The names of the rows become the first column, unless they only count from 0.

    Raises:
        DataError: several columns have the same name.
    """
    if is_labelled(given):
        given = _called(given, "to_pandas") if given.coords and len(given.dims) < 3 else None
    if (collected := _called(given, "collect")) is not None:
        given = collected
    if hasattr(type(given), "index") and (frame := _called(given, "to_frame")) is not None:
        given = frame
    names: Iterable[Hashable] | None
    if isinstance(given, np.ndarray):
        names = given.dtype.names
    elif hasattr(type(given), "column_names") or hasattr(type(given), "columns"):
        names = getattr(
            given, "column_names" if hasattr(type(given), "column_names") else "columns"
        )
    else:
        names = None
    if names is None:
        return None
    names = [*names]
    called = {_name_of(name): name for name in names}
    if len(called) < len(names):
        raise DataError(f"{title} has several columns with the same name; rename all but one")
    frame = cast("Mapping[Hashable, object]", given)
    fields = {text: frame[name] for text, name in called.items() if options.needs(text)}
    columns = [_column(name, cells, options) for name, cells in fields.items()]
    index = getattr(given, "index", None) if hasattr(type(given), "index") else None
    if index is not None and not callable(index) and not _counts_rows(index):
        name = _name_of(index.name) if index.name is not None else INDEX
        rows = Coded.of(index.tolist())
        columns.insert(0, Column(name if name not in called else "column 0", rows))

    def records() -> object:
        cells = (np.asarray(one).tolist() for one in fields.values())
        return [dict(zip(fields, row, strict=True)) for row in zip(*cells, strict=True)]

    skipped = tuple(name for name in called if name not in fields)
    table = Table(Path(title), (*columns,), skipped=skipped, document=records, given_names=called)
    levels = [text_of(name) or f"level_{n}" for n, name in enumerate(getattr(index, "names", ()))]
    return table._replace(index_levels=(*levels,)) if len(levels) > 1 else table


def _name_of(name: Hashable) -> str:
    parts = name if isinstance(name, tuple) else (name,)
    return cleaned(" ".join(filter(None, map(text_of, parts))))


def _counts_rows(index: Sequence[object]) -> bool:
    numbers = np.asarray(index)
    is_named = getattr(index, "name", None) is not None
    return not is_named and numbers.dtype.kind in "iu" and (numbers == np.arange(len(index))).all()


def _column(name: str, cells: object, options: TableOptions) -> Column:
    array: AnyArray | None = None
    cells = without_tensors(cells)
    if getattr(getattr(cells, "dtype", None), "kind", None) != "O":
        array = np.asarray(cells)
        if array.dtype.kind in "biuf":
            return Column(name, array)
    column = None
    with suppress(TypeError):  # Lists and dicts are not hashable.
        if (found := _called(cells, "factorize")) is not None:  # Faster than a dict in Python.
            codes, values = cast("tuple[Indices, AnyArray]", found)
            if all(map(is_scalar, known := values.tolist())):
                missing = [None] if codes.min(initial=0) < 0 else []
                column = Column(name, Coded.of([*map(plain_value, known), *missing]).take(codes))
    if column is None:
        objects = (np.asarray(cells) if array is None else array).tolist()
        column = column_of_objects(name, [*map(without_tensors, objects)])
    return column_with_lists(column, options)
