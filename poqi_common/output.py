"""Output files: check paths and write results.

Writes are atomic.  An existing file is overwritten only if it is empty or PoQI wrote it.  A trace,
or an input of the command, is overwritten only by a file of the same kind.
"""

import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from pathlib import Path
from typing import NamedTuple, TextIO

from poqi_common.errors import CommandError, Exit
from poqi_common.fileio import redirected_descriptor, write_file

STANDARD_STREAM = Path("-")
"""Path ``-``, which stands for standard output or standard input."""

AGREED_LABELS = ("agreed_label", "decided_by")
"""Columns that follow the names of the samples in a table of agreed labels."""

AGREED_SETS = ("sample", "agreed_labels")
"""Names of the first two columns in a table of agreed labels for multi-label classification."""

AGREED_NUMBERS = ("sample", "agreed_number", "lowest", "highest")
"""Columns of a table of agreed numbers."""

EXPERIMENT_ROWS = ("method", "attack", "liars", "accuracy")
"""Names of the first columns in the table of an experiment."""

SAMPLE_OUTCOMES = ("decided_by", "given_up", "left_behind")
"""Columns that follow the labels in an evaluation's table of samples."""

MARK = "Created by PoQI"
"""Marker in every trace, certificate, page and picture that PoQI writes.  It identifies PoQI's own
files, which are the only ones that PoQI overwrites."""

AGREEING_MODELS = "agreeing_models"
"""Field in a file of agreed boxes: the number of models that detected the box."""


class ResultKind(NamedTuple):
    """How PoQI recognises one kind of the files that it writes.

    A file that the user names as an output is replaced if one of the :attr:`signs` is near its
    ends.  An input is left out only for its ``columns`` or its ``opening``, since a model's answer
    can quote a sign (:mod:`poqi_common.result_files`).

    Attributes:
        columns: names that follow each other in the header of such a table.
        opening: a pattern that matches such a file from its first byte.
        mark: a pattern that such a file has near one of its ends.
    """

    columns: tuple[str, ...] = ()
    opening: str = ""
    mark: str = ""

    @property
    def signs(self) -> list[str]:
        """Patterns for the mark, and for the columns in CSV and in JSON."""
        signs = [self.mark] if self.mark else []
        if self.columns:
            signs += ["[,\t]".join(self.columns), '": [^{}]*"'.join(self.columns) + '":']
        return signs


RESULT_KINDS = {
    "agreed labels": ResultKind(AGREED_LABELS),
    "agreed tags": ResultKind(AGREED_SETS),
    "agreed numbers": ResultKind(AGREED_NUMBERS),
    "agreed boxes": ResultKind((AGREEING_MODELS,)),
    "samples of an evaluation": ResultKind(SAMPLE_OUTCOMES),
    "rows of an experiment": ResultKind(EXPERIMENT_ROWS),
    "output of --json": ResultKind(opening=r'\{\s*"schema": \d+,\s*"poqi": "'),
    "trace": ResultKind(
        opening=rf'\{{\s*"#meta":\s*\{{[^{{}}]*"description":\s*"{MARK}', mark=MARK
    ),
    "other JSON": ResultKind(opening=rf'\{{"created": "{MARK}"', mark=MARK),
    "arrays": ResultKind(opening=rf"(.NUMPY|PK\x03\x04).*{MARK}\Z", mark=MARK),
    "arrays without the marker": ResultKind(mark="holds_if_one_lies.npy"),
    # The marker is the value of the empty key in Parquet's metadata.
    "Parquet": ResultKind(opening=rf"PAR1.*\x18\x00\x18.{MARK}", mark=MARK),
    "page or picture": ResultKind(mark=MARK),
    "signed head of a cluster's history": ResultKind(mark="\n— poqi/"),
}
"""All kinds of files that PoQI writes as results."""

_SIGNS = re.compile(
    "|".join(sign for kind in RESULT_KINDS.values() for sign in kind.signs).encode()
)
"""What identifies a file as written by PoQI, and so as safe to overwrite."""

_NEAR = 1000
"""Number of bytes at each end of a file that are searched for ``_SIGNS``."""


class FileKind(Enum):
    """Kind of file that a command may update in place; the value matches how such a file begins."""

    TRACE = rb'(\xef\xbb\xbf)?\s*\{(?s:.*)"#meta"'
    CHECKPOINT = rb"poqi/\S+\s+\d+\s"
    BACKUP = rb"\x1f\x8b"

    @classmethod
    def of(cls, content: bytes) -> "FileKind | None":
        """Return the kind of a file that begins with ``content``; None for any other file."""
        return next((kind for kind in cls if re.match(kind.value, content[:_NEAR])), None)


_NAMED = ContextVar[tuple[Path, ...]]("named", default=())
"""The files and folders on the command line, inputs and outputs alike."""


@contextmanager
def protecting(named: Iterable[Path]) -> Iterator[None]:
    """Run a command, whose outputs must not take the place of another of the ``named`` paths."""
    before = _NAMED.set((*named,))
    try:
        yield
    finally:
        _NAMED.reset(before)


def protect(path: Path) -> None:
    """Add a file that the running command reads to those that :func:`protecting` has got."""
    if named := _NAMED.get():
        _NAMED.set((*named, path))


def is_same_file(one: Path, other: Path) -> bool:
    """Return whether two paths lead to one file, which need not exist."""
    try:
        return one.samefile(other)
    except OSError:
        return os.path.realpath(one) == os.path.realpath(other)


def _is_stream(path: Path) -> bool:
    """Return whether a write replaces nothing, as to ``/dev/null`` or ``/dev/stdout``."""
    return (path.exists() and not path.is_file()) or redirected_descriptor(path) is not None


def _is_standard_output(path: Path) -> bool:
    return path == STANDARD_STREAM or redirected_descriptor(path) == 1


def check_nothing_is_lost(path: Path, kind: FileKind | None = None) -> None:
    """Check that a file of this ``kind`` replaces neither a trace nor an input of another kind.

    Raises:
        CommandError: it would, or the command has another output of this name.
    """
    if _is_stream(path):
        return
    try:
        with path.open("rb") as stream:
            existing = FileKind.of(stream.read(_NEAR))
    except OSError:
        existing = None
    if kind is not None and (existing is kind or not path.exists()):
        return
    if existing is FileKind.TRACE:
        raise CommandError(
            f"{path} is a trace, which only another trace may replace; name another output file"
        )
    if sum(is_same_file(path, other) for other in _NAMED.get()) > 1:
        raise CommandError(
            f"cannot write {path}: the command also reads or writes it; name another output file"
        )
    if kind is None:  # A report may replace the last one in a folder of inputs.
        return
    if kind is FileKind.TRACE and not path.stat().st_size:  # A node's empty file can be a lock.
        return
    if any(is_same_file(one, other) for one in path.resolve().parents for other in _NAMED.get()):
        raise CommandError(
            f"cannot write {path}: it is in a folder that the command reads, and is no "
            f"{kind.name.lower()}; name another output file"
        )


def check_writable(path: Path | None, kind: FileKind | None = None) -> None:
    """Check that a result can be written to a file, before a long computation begins.

    ``kind`` is the kind of the result; None for a report, a table or a drawing.

    Raises:
        CommandError: the folder is missing or read-only, or the file exists and PoQI did not write
            it, or :func:`check_nothing_is_lost` fails.  Files with trained networks or their
            outputs are refused even if PoQI wrote them, as they are expensive to recompute.
    """
    if path is None or path == STANDARD_STREAM:
        return
    if path.is_dir():
        raise CommandError(f"cannot write {path}: it is a folder; name a file")
    if not path.parent.is_dir():
        raise CommandError(f"cannot write {path}: there is no folder {path.parent}")
    if _is_stream(path):
        return
    if not os.access(path.resolve().parent, os.W_OK):
        raise CommandError(f"cannot write {path}: you have no write permission for its folder")
    check_nothing_is_lost(path, kind)
    if not path.exists():
        return
    try:
        read = read_ends(path)
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror}") from None
    if read and not _SIGNS.search(read):
        raise CommandError(
            f"{path} exists, and PoQI overwrites only its own traces and reports; remove it, or "
            "name another file"
        )


def read_ends(path: Path) -> bytes:
    """Return the beginning and the end of a file, where PoQI marks its own."""
    with path.open("rb") as stream:
        read = stream.read(_NEAR)
        stream.seek(max(path.stat().st_size - _NEAR, 0))
        read += stream.read()
        if read.endswith(b"PAR1"):  # The marker is in Parquet's footer, whose length is here.
            stream.seek(max(path.stat().st_size - int.from_bytes(read[-8:-4], "little"), 0))
            read += stream.read()
    return read


def check_all_writable(
    paths: Sequence[Path], kind: FileKind | None = None, *, prints: bool
) -> None:
    """Check that several results can be written, each to a file of its own.

    ``prints`` is true if the command also prints a result to standard output.

    Raises:
        CommandError: two results go to the same file, or a file cannot be written.
    """
    if len({*paths}) < len(paths) or prints + sum(map(_is_standard_output, paths)) > 1:
        raise CommandError("two outputs go to the same file; name another file")
    for path in paths:
        check_writable(path, kind)


def print_answer(text: str, file: Path | None) -> None:
    """Print a command's report to stdout, or to stderr if its output file is stdout (``-``).

    ``file`` is the command's output file, such as a trace, or None if it writes none.
    """
    print(text, file=stream_for_answer(file), flush=True)


def stream_for_answer(file: Path | None) -> TextIO:
    """Return the stream on which :func:`print_answer` prints."""
    return sys.stderr if file == STANDARD_STREAM else sys.stdout


def write_result(path: Path, content: str | bytes) -> None:
    """Write the result of a command to a file, or to standard output.

    Raises:
        CommandError: the file cannot be written.  An existing file is left unchanged.
    """
    # Other programs read this text, so it is UTF-8 even if the terminal has another encoding.
    data = content.encode() if isinstance(content, str) else content
    if path == STANDARD_STREAM:
        sys.stdout.flush()
        sys.stdout.buffer.write(data)
        return
    check_writable(path, FileKind.of(data))
    try:
        write_file(path, data)
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror or error}", Exit.FAILED) from None
