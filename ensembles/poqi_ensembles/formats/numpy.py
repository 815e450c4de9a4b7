"""The arrays of a NumPy file, and sparse matrices, as tables."""

from collections.abc import Mapping
from pathlib import Path
from typing import cast

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.nested import describe_other_bytes
from poqi_ensembles.formats.row_count import count_rows
from poqi_ensembles.formats.table import Column, Table, TableOptions
from poqi_runner.arrays import AnyArray, check_size
from poqi_runner.errors import naming_errors


def dense(path: Path, arrays: dict[str, AnyArray]) -> Mapping[str, AnyArray]:
    """Convert a sparse matrix from ``scipy.sparse.save_npz`` to a dense array.

    If the arrays are not the parts of a sparse matrix, they are returned unchanged.

    Raises:
        DataError: the matrix is damaged, or its format is not CSR, CSC or COO.
    """
    if not {"data", "shape"} <= arrays.keys() or arrays.keys().isdisjoint({"format", "indptr"}):
        return arrays
    remedy = "save matrix.tocsr() with scipy.sparse.save_npz"
    with naming_errors(path, "sparse matrix in the format CSR, CSC or COO", remedy):
        # People also save the parts of a CSR matrix with numpy.savez, which adds no format.
        form = arrays["format"].astype(str).item() if "format" in arrays else "csr"
        if form == "coo":
            cells = (
                tuple(arrays["coords"]) if "coords" in arrays else (arrays["row"], arrays["col"])
            )
        else:
            begins = arrays["indptr"].astype(np.int64)
            counts = begins[1:] - begins[:-1]
            outer, inner = np.repeat(np.arange(len(counts)), counts), arrays["indices"]
            cells = {"csr": (outer, inner), "csc": (inner, outer)}[form]
        check_size(path, tuple(arrays["shape"].tolist()))
        full = np.zeros(tuple(arrays["shape"].tolist()))
        np.add.at(full, cells, arrays["data"])  # SciPy adds up duplicate entries.
    return {"": full}


def table_of_arrays(
    path: Path, arrays: Mapping[str, AnyArray], options: TableOptions | None = None
) -> Table:
    """Create a table from the arrays in a file.

    Arrays of the most frequent length become columns.  All others, such as the class names, are
    kept in :attr:`Table.other_arrays`.
    """
    kept = {name: one for name, one in arrays.items() if np.ndim(one)}
    if len(kept) == 1:
        ((name, array),) = kept.items()
        if array.dtype.names:
            fields = cast("Mapping[str, AnyArray]", array)
            kept = {field: fields[field] for field in array.dtype.names}
        elif name == path.stem:
            kept = {"": array}
    problems = {
        name: describe_other_bytes(name, one.flat)
        for name, one in kept.items()
        if one.dtype.kind == "S"
    }
    for name in problems:
        texts = np.char.decode(cast("NDArray[np.bytes_]", kept[name]), "utf-8", "backslashreplace")
        kept[name] = cast("AnyArray", texts)
    # A 3-D array has the shape (models, samples, classes), so its length is on axis 1.
    lengths = {name: one.shape[max(one.ndim - 2, 0)] for name, one in kept.items()}
    nested = [name for name, one in kept.items() if one.ndim > 1]
    usual = count_rows(lengths, nested, kept.__getitem__, options or TableOptions())
    columns, other_arrays = [], {}
    for name, one in kept.items():
        if lengths[name] == usual:
            columns.append(Column(name, one, problem=problems.get(name, "")))
        else:
            other_arrays[name] = one
    return Table(path, tuple(columns), other_arrays)
