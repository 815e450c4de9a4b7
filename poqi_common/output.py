"""Output files: check paths and write results.

Writes are atomic.  A command or a method ``save`` replaces a file only if it is empty, or is of the
very kind that is being written and has nothing that PoQI would not write.  An input or a
write-protected file is never replaced.
"""

import errno
import os
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from io import BytesIO
from pathlib import Path
from typing import TextIO

from poqi_common.additions import find_addition
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import NO_KIND, FileKind, kind_of, sealed
from poqi_common.fileio import redirected_descriptor, write_file
from poqi_common.public_calls import once_in_a_call

STANDARD_STREAM = Path("-")
"""Path ``-``, which stands for standard output or standard input."""

_UPDATED = FileKind.TRACE | FileKind.CHECKPOINT | FileKind.BACKUP
"""Kinds of files that a command may read, and then update in place."""

_REPORTS = ~_UPDATED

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


def protect(*paths: str | Path) -> None:
    """Keep the results of the running command or public function from replacing these inputs."""
    once_in_a_call(_inputs_of_call).update(map(os.path.abspath, paths))


def _inputs_of_call() -> set[str]:
    return set()


class KnowsInputs:
    """Base of a dataclass that remembers the files which were read in the call that made it."""

    _inputs: Collection[str] = ()

    def __post_init__(self) -> None:
        vars(self)["_inputs"] = frozenset(once_in_a_call(_inputs_of_call))

    def _protect_inputs(self) -> None:
        """Count these files among the inputs of the running call, which builds on this result."""
        protect(*self._inputs)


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


def _check_is_no_input(path: Path, kind: FileKind, inputs: Collection[str]) -> None:
    """Check that a file of this ``kind`` does not take the place of an input, or of an output."""
    is_updated = kind in _UPDATED and kind is not NO_KIND
    if is_updated and (not path.exists() or _read_kind(path) is kind):
        return
    if sum(is_same_file(path, other) for other in _NAMED.get()) > 1:
        raise _refusal(path, "the command also reads or writes it; name another output file")
    if path.exists() and any(is_same_file(path, Path(other)) for other in inputs):
        raise _refusal(path, "PoQI also reads it for this result; name another output file")
    if not is_updated:  # A report may replace the last one in a folder of inputs.
        return
    if kind is FileKind.TRACE and not path.stat().st_size:  # A node's empty file can be a lock.
        return
    if any(is_same_file(one, other) for one in path.resolve().parents for other in _NAMED.get()):
        reason = f"it is in a folder that the command reads, and is not {kind}"
        raise _refusal(path, f"{reason}; name another output file")


def _refusal(path: Path, reason: str, code: int = errno.EEXIST) -> OSError:
    """Return the subclass of ``OSError`` for ``code``, such as ``FileExistsError``."""
    return OSError(code, reason, str(path))


def _read_kind(path: Path) -> FileKind:
    with path.open("rb") as file:
        return kind_of(file)


def _check_nothing_is_lost(path: Path, kind: FileKind, content: bytes | None, way_out: str) -> None:
    """Check that ``content``, which is of this ``kind``, may take the place of what ``path`` has.

    Raises:
        OSError: it may not, or the file cannot be read.
    """
    if not path.exists() or not path.stat().st_size:
        return
    existing = _read_kind(path)
    if not existing:
        reason = "it exists, and PoQI overwrites only its own traces and reports, as it wrote them"
    elif not existing & kind:
        reason = f"it is {existing}, which only another one may replace"
    elif addition := find_addition(existing, path.read_bytes(), content):
        reason = f"it has {addition}, which would be lost"
    else:
        return
    raise _refusal(path, f"{reason}; {way_out}, or name another file")


def _check_file(
    path: Path,
    kind: FileKind,
    content: bytes | None,
    inputs: Collection[str],
    *,
    way_out: str,
    overwrite: bool = False,
) -> None:
    """Check that a result may be written, for commands and ``save`` alike.

    ``way_out`` says how the user gets rid of a file with which something would be lost.

    Raises:
        OSError: it may not.
    """
    if path.is_dir():
        raise _refusal(path, "it is a folder; name a file", errno.EISDIR)
    if not path.parent.is_dir():
        raise _refusal(path, f"there is no folder {path.parent}", errno.ENOENT)
    if _is_stream(path):
        return
    if not os.access(path.resolve().parent, os.W_OK):
        raise _refusal(path, "you have no write permission for its folder", errno.EACCES)
    _check_is_no_input(path, kind, inputs)
    if path.exists() and not os.access(path, os.W_OK):  # As cp, although a rename would succeed.
        advice = "allow writing with chmod u+w, or name another file"
        raise _refusal(path, f"it is write-protected; {advice}", errno.EACCES)
    if not overwrite:
        _check_nothing_is_lost(path, kind, content, way_out)


def check_writable(path: Path | None, kind: FileKind = _REPORTS) -> None:
    """Check that a result can be written to a file, before a long computation begins.

    ``kind`` has each kind that the result may turn out to have.

    Raises:
        CommandError: the folder is missing or read-only, the command also reads the file, or
            something would be lost with it.
    """
    _check(path, kind, None)


def _check(path: Path | None, kind: FileKind, content: bytes | None) -> None:
    if path is None or path == STANDARD_STREAM:
        return
    try:
        _check_file(path, kind, content, once_in_a_call(_inputs_of_call), way_out="remove it")
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror}") from None


def check_all_writable(paths: Sequence[Path], kind: FileKind = _REPORTS, *, prints: bool) -> None:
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
    data, kind = _finish(content)
    if path == STANDARD_STREAM:
        sys.stdout.flush()
        sys.stdout.buffer.write(data)
        return
    _check(path, kind, data)
    try:
        write_file(path, data)
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror or error}", Exit.FAILED) from None


def save_result(
    path: Path, content: str | bytes, inputs: Collection[str], *, overwrite: bool
) -> None:
    """Write the file of a result's method ``save``, unless a command would refuse to.

    ``inputs`` were read for the result.  With ``overwrite``, any other file is replaced, and not
    only PoQI's own of the same kind.

    Raises:
        OSError: the file is refused, or cannot be written.  It is left unchanged.
    """
    data, kind = _finish(content)
    _check_file(path, kind, data, inputs, way_out="add overwrite=True", overwrite=overwrite)
    write_file(path, data)


def _finish(content: str | bytes) -> tuple[bytes, FileKind]:
    """Return the bytes of a result's file, and its kind."""
    # Other programs read this text, so it is UTF-8 even if the terminal has another encoding.
    data = sealed(content.encode() if isinstance(content, str) else content)
    # Only JSON lines without a box are empty.
    return data, kind_of(BytesIO(data)) if data else FileKind.TABLE_OF_AGREED_BOXES
