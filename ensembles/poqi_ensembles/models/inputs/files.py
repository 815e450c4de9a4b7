"""Read the inputs in one file: a picture, an array, lines of text, or JSON."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from io import StringIO
from pathlib import Path

import numpy as np

from poqi_ensembles.formats.csv import decoded
from poqi_ensembles.formats.json import document_in, records_in
from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.models.images.pictures import MOST_PIXELS, NoPictureError, pixels_in
from poqi_runner.errors import DataError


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
        raise ValueError(f"it is neither an image that Pillow reads nor a {others} file") from None


@contextmanager
def naming_file(path: Path) -> Iterator[None]:
    """Convert a failure to read inputs in a ``with`` block to a :class:`.DataError`."""
    try:
        yield
    except DataError:
        raise
    except (OSError, ValueError, EOFError, SyntaxError) as error:
        reason = error.strerror if isinstance(error, OSError) and error.strerror else error
        raise DataError(f"cannot read {path}: {reason}") from None


def text_in(path: Path) -> str:
    """Read a text file, without the blanks at its end."""
    with path.open("rb") as file, decoded(file, path, TableOptions()) as stream:
        text = stream.read().replace("\r\n", "\n").replace("\r", "\n").rstrip()
    if not text:
        raise ValueError("it is empty")
    return text


def lines_of(path: Path) -> list[str]:
    """Read the lines of a text file."""
    return [line.strip() for line in text_in(path).split("\n")]


def _records(path: Path) -> list[object]:
    try:
        return [*records_in(path, lines_of(path))]
    except DataError as error:
        raise DataError(f"{error}; a value over several lines belongs in a .json file") from None


def _document(path: Path) -> object:
    """Read inputs from a JSON file: a list, a single input, or a list in the field ``inputs``."""
    document = document_in(path, StringIO(text_in(path)))
    return document.get("inputs", [document]) if isinstance(document, dict) else document


READERS: dict[str, Callable[[Path], object]] = {
    ".npy": np.load,
    ".txt": lines_of,
    ".json": _document,
    ".jsonl": _records,
    ".ndjson": _records,
}
"""File extension -> reader function.  Files with other extensions are read as pictures."""
