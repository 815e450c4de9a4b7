"""Read NumPy files and sparse matrices; decide which arrays are columns."""

import json
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from struct import unpack
from typing import IO, Literal, cast
from zipfile import ZIP_STORED, ZipFile, ZipInfo

import numpy as np
from numpy.lib.format import MAGIC_PREFIX

from poqi_runner.data_errors import naming_errors
from poqi_runner.file_formats.safe_unpickling import header_of, objects_in
from poqi_runner.file_formats.table import Column, Table
from poqi_runner.file_origin import check_format
from poqi_runner.large_arrays import AnyArray, zeros


def read_arrays(path: Path, *, mapped: bool = False) -> dict[str, AnyArray]:
    """Read a ``.npy`` or ``.npz`` file, and return its arrays by name.

    A ``.npy`` file is always memory-mapped.  An ``.npz`` file is read completely by default, so
    that damage is detected.  With ``mapped``, its uncompressed arrays are memory-mapped instead.

    Raises:
        DataError: the file is missing or damaged, contains objects other than text and numbers, or
            was written by a newer PoQI.
    """
    with naming_errors(path, "NumPy file", "save plain numbers with numpy.save"):
        with path.open("rb") as stream:
            alone = stream.read(len(MAGIC_PREFIX)) == MAGIC_PREFIX
            stream.seek(0)
            objects = objects_in(stream, path.stem) if alone else None
        if alone:
            return {path.stem: np.load(path, mmap_mode="r")} if objects is None else {**objects}
        found: dict[str, AnyArray] = {}
        with ZipFile(path) as archive:
            for member in archive.infolist():
                name = member.filename.removesuffix(".npy")
                with archive.open(member) as stream:
                    objects = objects_in(stream, name)
                if objects is not None:
                    found |= objects
                elif mapped and member.compress_type == ZIP_STORED:
                    found[name] = _mapped(path, member)
                else:
                    with archive.open(member) as stream:
                        found[name] = _in_pieces(stream)
    note: object = None
    with suppress(ValueError):  # Other programs can write anything into an array called note.
        note = json.loads(str(found.get("note")))
    check_format(note, path)
    return found


def begin_of_member(stream: IO[bytes], member: ZipInfo) -> int:
    """Return the byte offset of an uncompressed member's data in a zip file."""
    # The local file header stores the lengths of the name and the extra field at offset 26.
    stream.seek(member.header_offset + 26)
    return member.header_offset + 30 + sum(unpack("<HH", stream.read(4)))


def _mapped(path: Path, member: ZipInfo) -> AnyArray:
    """Memory-map an uncompressed array in an ``.npz`` file."""
    with path.open("rb") as stream:
        stream.seek(begin_of_member(stream, member))
        shape, is_fortran, dtype = header_of(stream)
        order: Literal["F", "C"] = "F" if is_fortran else "C"
        if 0 in shape:
            return np.empty(shape, dtype)
        return np.memmap(stream, dtype, "r", stream.tell(), shape, order)


def _in_pieces(stream: IO[bytes]) -> AnyArray:
    """Read the array in an opened ``.npy`` file, at most 1 MiB at a time."""
    shape, is_fortran, dtype = header_of(stream)
    found = zeros(shape[::-1] if is_fortran else shape, dtype)
    left = found.reshape(-1).view(np.uint8).data
    while len(left):
        piece = stream.read(min(len(left), 1 << 20))
        if not piece:
            raise EOFError
        left[: len(piece)] = piece
        left = left[len(piece) :]
    stream.read(1)  # ZipFile verifies the checksum only at the end of the stream.
    return found.T if is_fortran else found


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
        full = np.zeros(tuple(arrays["shape"].tolist()))
        np.add.at(full, cells, arrays["data"])  # SciPy adds up duplicate entries.
    return {"": full}


def table_of_arrays(path: Path, arrays: Mapping[str, AnyArray]) -> Table:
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
    # A 3-D array has the shape (models, samples, classes), so its length is on axis 1.
    lengths = {name: one.shape[max(one.ndim - 2, 0)] for name, one in kept.items()}
    large = [name for name, one in kept.items() if one.ndim > 1] or [*kept]
    usual = Counter(lengths[name] for name in large).most_common(1)
    columns, other_arrays = [], {}
    for name, one in kept.items():
        if lengths[name] == usual[0][0]:
            columns.append(Column(name, one))
        else:
            other_arrays[name] = one
    return Table(path, tuple(columns), other_arrays)
