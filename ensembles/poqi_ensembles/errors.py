"""Errors that only the reading of users' files raises; :mod:`poqi_runner.errors` has their base."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from poqi_common.errors import install_hint
from poqi_runner.errors import DataError


def extend_message(error: DataError, text: str) -> None:
    """Append a text to the message of an error, which keeps its type."""
    error.args = (f"{error}{text}",)


class NoFilesError(DataError):
    """Error for a folder in which no file can contain a network's outputs."""


class AmbiguousKindError(DataError):
    """Error for answers that can be of several ``kinds``, such as ``multilabel``."""

    def __init__(self, message: str, kinds: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.kinds = kinds


class OneNumberError(DataError):
    """Error for a single number for each sample, which may be measured and not a score."""


@contextmanager
def needs(package: str, path: Path, extra: str) -> Iterator[None]:
    """Convert a failed import in a ``with`` block to a :class:`DataError` with an install hint.

    ``extra`` is the extra of PoQI that has the package.
    """
    try:
        yield
    except ModuleNotFoundError:
        raise DataError(
            f"reading {path} needs {package}; save it in another format, or {install_hint(extra)}"
        ) from None
