"""Read the inputs in one file: a picture, an array, lines of text, or JSON."""

import json
from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np

from poqi_runner.errors import DataError
from poqi_runner.models.pictures import MOST_PIXELS, NoPictureError, pixels_in


def values_in(path: Path, most_pixels: int = MOST_PIXELS) -> object:
    """Read a file as a list or an array of inputs; a picture is a batch of one.

    Raises:
        OSError, ValueError: the file cannot be read; :func:`naming_file` words the error.
    """
    if path.suffix.lower() in READERS:
        return READERS[path.suffix.lower()](path)
    try:
        return pixels_in(path, most_pixels)[None]
    except NoPictureError:
        others = ", ".join(READERS)
        raise ValueError(f"it is neither a picture that Pillow reads nor a {others} file") from None


@contextmanager
def naming_file(path: Path) -> Iterator[None]:
    """Convert a failure to read inputs in a ``with`` block to a :class:`.DataError`."""
    try:
        yield
    except (OSError, ValueError, EOFError, SyntaxError) as error:
        reason = error.strerror if isinstance(error, OSError) and error.strerror else error
        raise DataError(f"cannot read {path}: {reason}") from None


def _array(path: Path) -> object:
    """Read the array in a ``.npy`` file."""
    return np.load(path, allow_pickle=False)


def lines_of(path: Path, *, keeps_indents: bool = False) -> list[str]:
    """Read the lines of a text file in UTF-8 or UTF-16."""
    data = path.read_bytes()
    encoding = "utf-16" if data.startswith((BOM_UTF16_LE, BOM_UTF16_BE)) else "utf-8-sig"
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError:
        raise ValueError("it is not UTF-8 text; save it as UTF-8") from None
    lines = text.replace("\r\n", "\n").replace("\r", "\n").rstrip().split("\n")
    if lines == [""]:
        raise ValueError("it is empty")
    return lines if keeps_indents else [line.strip() for line in lines]


def _values(path: Path) -> list[object]:
    """Read a JSON value from each line of a file."""
    values = []
    for number, line in enumerate(lines_of(path), 1):
        try:
            values += [json.loads(line)] if line else []
        except ValueError as error:
            raise ValueError(
                f"line {number} is not valid JSON: {error}; a single value over several lines "
                "belongs in a .json file"
            ) from None
    return values


def _document(path: Path) -> object:
    """Read inputs from a JSON file: a list, a single input, or a list in the field ``inputs``."""
    document = json.loads("\n".join(lines_of(path)))
    if isinstance(document, dict):
        return document.get("inputs", [document])
    return document


READERS: dict[str, Callable[[Path], object]] = {
    ".npy": _array,
    ".txt": lines_of,
    ".json": _document,
    ".jsonl": _values,
    ".ndjson": _values,
}
"""File extension -> reader function.  Files with other extensions are read as pictures."""
