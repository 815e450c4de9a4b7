"""Accept data frames from pandas, polars, pyarrow and similar packages.

They are recognized by duck typing, so none of these packages is imported.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping
from typing import NamedTuple, Protocol, cast, runtime_checkable

import numpy as np
from numpy.typing import NDArray


class Cells(Protocol):
    """A table's column, such as a pandas ``Series``, or its row names, such as an ``Index``."""

    def __array__(self) -> NDArray[np.float64]: ...

    def __iter__(self) -> Iterator[object]: ...


class Frame(NamedTuple):
    """Package-independent form of a pandas, polars or pyarrow table.

    ``row_names`` is None if the table has no row index, as in polars.
    """

    row_names: Cells | None
    columns: Mapping[Hashable, Cells]

    @property
    def possible_names(self) -> Iterator[object]:
        """All values that could be sample names: the row names and all non-float columns."""
        for cells in self.columns.values():
            if np.asarray(cells).dtype.kind != "f":
                yield from cells.tolist() if isinstance(cells, np.ndarray) else cells
        yield from () if self.row_names is None else self.row_names


@runtime_checkable
class LabelledArray(Protocol):
    """Structural type of an xarray array, whose axes have names."""

    @property
    def dims(self) -> tuple[Hashable, ...]:
        """The names of the axes."""

    @property
    def coords(self) -> Mapping[Hashable, Cells]:
        """Axis name -> coordinates along that axis, such as the class names."""

    def transpose(self, *dims: Hashable) -> "LabelledArray":
        """Return the array with its axes in another order."""

    def to_pandas(self) -> object:
        """Convert an array with one or two axes to a pandas object."""

    def __iter__(self) -> Iterator["LabelledArray"]: ...


@runtime_checkable
class _Lazy(Protocol):
    """Lazy query that evaluates to a table, such as a polars ``LazyFrame``."""

    def collect(self) -> object: ...


@runtime_checkable
class _Series(Protocol):
    """Structural type of a pandas ``Series``: one column with a row index."""

    @property
    def index(self) -> Cells: ...

    def to_frame(self) -> object: ...


@runtime_checkable
class _ArrowTable(Protocol):
    """Structural type of a pyarrow ``Table`` or ``RecordBatch``."""

    @property
    def column_names(self) -> list[str]: ...

    def column(self, name: str) -> Cells: ...


@runtime_checkable
class _DataFrame(Protocol):
    """Structural type of a pandas, polars, modin or cuDF ``DataFrame``."""

    @property
    def columns(self) -> Iterable[Hashable]: ...

    def __getitem__(self, name: Hashable) -> Cells: ...


def as_frame(outputs: object) -> Frame | None:
    """Convert any supported table to a :class:`Frame`; return None for other objects.

    Raises:
        ValueError: several columns have the same name.
    """
    if isinstance(outputs, Mapping):
        return _frame_of_mapping(outputs)
    if isinstance(outputs, LabelledArray) and outputs.coords:
        outputs = outputs.to_pandas()
    if isinstance(outputs, _Lazy):
        outputs = outputs.collect()
    if isinstance(outputs, _Series):
        outputs = outputs.to_frame()
    if isinstance(outputs, np.ndarray):  # ``DataFrame.to_records`` of pandas returns such arrays.
        records = outputs.dtype.names
        return None if records is None else Frame(None, {name: outputs[name] for name in records})
    if isinstance(outputs, _ArrowTable):
        names: list[Hashable] = [*outputs.column_names]
        held: dict[Hashable, Cells] = {
            name: np.asarray(outputs.column(str(name))) for name in set(names)
        }
    elif isinstance(outputs, _DataFrame):
        names = [*outputs.columns]
        held = {name: outputs[name] for name in set(names)}
    else:
        return None
    if len({*map(str, names)}) < len(names):
        raise ValueError("has several columns with the same name; rename all but one")
    index = getattr(outputs, "index", None)
    return Frame(
        None if index is None or callable(index) else cast("Cells", index),
        {name: held[name] for name in names},
    )


def _frame_of_mapping(outputs: Mapping[Hashable, object]) -> Frame | None:
    """Convert a dict to a table; return None if it is empty or describes bounding boxes.

    The dict maps either samples to answers, as in ``{"photo 1": "cat"}``, or column names to
    columns, as in ``{"cat": [0.9, 0.2], "dog": [0.1, 0.8]}``.
    """
    if "boxes" in outputs or not outputs:
        return None
    if all(isinstance(cell, str | int | float | None) for cell in outputs.values()):
        names, cells = np.empty((2, len(outputs)), dtype=np.object_)
        names[:], cells[:] = [*outputs], [*outputs.values()]
        return Frame(cast("Cells", names), {"answer": cast("Cells", cells)})
    return Frame(None, {name: cast("Cells", np.asarray(cell)) for name, cell in outputs.items()})
