"""Terminal output: line width, colours of verdicts, and table columns."""

import errno
import io
import os
import re
import select
import shutil
import sys
import textwrap
from collections.abc import Iterable, Sequence
from contextlib import suppress
from math import ceil
from typing import TYPE_CHECKING, TextIO

from poqi_common.errors import CommandError, Exit

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


_WITHOUT_TERMINAL = 96
"""Line width, in characters, if the output is a file or a pipe."""

_COLOURS = {"holds": 32, "proved": 32, "violated": 31, "refuted": 31, "undetermined": 33}
"""Verdict -> ANSI colour code."""

_ESCAPE = re.compile(r"\x1b\[\d+m")
"""Pattern for the codes of colours, which take no room."""

_VERDICT = re.compile(rf"^(\s*\S+ {{2,}})({'|'.join(_COLOURS)})\b", re.M)
"""Pattern for a property name followed by its verdict, used to colour the verdict."""


def columns() -> int:
    """Return the width of the terminal, in characters."""
    return shutil.get_terminal_size((_WITHOUT_TERMINAL, 0)).columns


SCREEN_ROWS = 23
"""The rows of a small screen that are left above the next prompt."""


def fits_screen(*paragraphs: str) -> bool:
    """Return whether paragraphs, with an empty line between them, fit a small screen."""
    lines = _ESCAPE.sub("", join_paragraphs(paragraphs)).split("\n")
    width = columns()
    return sum(max(1, ceil(len(line) / width)) for line in lines) <= SCREEN_ROWS


def end_with(answer: str, remarks: str) -> str:
    """Return ``answer`` and then ``remarks``; the reverse if these would push it off the screen."""
    return join_paragraphs((answer, remarks) if fits_screen(answer, remarks) else (remarks, answer))


def join_paragraphs(paragraphs: Iterable[str]) -> str:
    """Put an empty line between the paragraphs that have any text."""
    return "\n\n".join(filter(None, paragraphs))


_CONTROLS = re.compile(
    "[\x00-\x08\x0a-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]"
)
"""Control characters that would break a line, or change its colour or text direction."""


def printable(line: str) -> str:
    """Replace control characters, such as line breaks, by escape sequences."""
    return _CONTROLS.sub(lambda found: ascii(found[0])[1:-1], line)


_COMMAND = re.compile(r"\s*(pip install |poqi (?![a-z-]+( [a-z]+)?: )| --outputs )")
"""The start of a command or of files to copy.  A message, such as ``poqi check: ...``, is none."""

_LAST_COMMAND = re.compile(r"(?<=:) (?=poqi |pip install )")
"""The gap between a sentence and the command that it introduces."""


def wrapped(line: str, width: int) -> list[str]:
    """Break a line between words, but keep a command whole, so that it can be copied."""
    if len(line) <= width or _COMMAND.match(line):
        return [line]
    sentence, *commands = _LAST_COMMAND.split(line, maxsplit=1)
    if commands and "; " in commands[0]:  # The sentence goes on after the command.
        sentence, commands = line, []
    indent = len(line) - len(line.lstrip())
    # A NUL holds a figure and its unit together.
    lines = textwrap.wrap(
        re.sub(r"(?<=\d) %", "\0%", sentence),
        width,
        subsequent_indent=" " * (indent + 2 if indent else 0),
        break_long_words=False,
        break_on_hyphens=False,
    )
    lines = [line.replace("\0%", " %") for line in lines]
    return [*lines, *(f"{' ' * (indent + 2)}{command}" for command in commands)]


def fitted(text: str) -> str:
    """Wrap lines to the width of the terminal, and colour the verdicts."""
    return _VERDICT.sub(lambda found: found[1] + coloured(found[2]), _wrap_text(text, columns()))


def coloured(word: str) -> str:
    """Return a verdict in its colour, if stdout shows colours; other words stay as they are."""
    return f"\x1b[{_COLOURS[word]}m{word}\x1b[0m" if word in _COLOURS and has_colours() else word


def _wrap_text(text: str, width: int) -> str:
    return "\n".join(part for line in text.split("\n") for part in wrapped(printable(line), width))


def print_message(text: str, file: TextIO | None = None) -> None:
    """Print a message, such as an error, to ``file`` or stdout.

    Lines are wrapped for a terminal, or if ``COLUMNS`` is set.  In a log or a pipe they stay whole,
    so that programs can search them.
    """
    file = file or sys.stdout
    print(_wrap_text(text, measure_width(file)), file=file, flush=True)


def measure_width(file: TextIO) -> int:
    """Return the width of the terminal that shows ``file``; without one, there is no limit."""
    with suppress(KeyError, ValueError):
        if (stated := int(os.environ["COLUMNS"])) > 0:
            return stated
    with suppress(AttributeError, OSError, ValueError):
        return os.get_terminal_size(file.fileno()).columns or sys.maxsize
    return sys.maxsize


def table(rows: Sequence[Sequence[str]]) -> str:
    """Return rows as lines of text with aligned columns."""
    rows = [[*map(printable, row)] for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(
        "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
        for row in rows
    )


def print_warnings(command: str, warnings: Sequence[str]) -> None:
    """Print warnings of a command to stderr, each as a message of its own."""
    for warning in warnings:
        print_message(f"poqi {command}: warning: {printable(warning)}", sys.stderr)


def has_colours() -> bool:
    """Return whether stdout is a terminal and ``NO_COLOR`` is not set."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


_CLOSED_PIPE = (errno.EPIPE, errno.EINVAL)
"""Values of ``errno`` for writing to a closed pipe, on Unix and on Windows."""


class _Stream(io.RawIOBase):
    """Output stream that discards all data after a failed write, so the command can continue."""

    def __init__(self, stream: TextIO, *, reports_errors: bool) -> None:
        """Wrap an output stream; with ``reports_errors``, the first failed write raises."""
        self._stream = stream  # Keep a reference, or garbage collection would close the stream.
        # On Windows a console can only be written through this inner stream.
        buffer = stream.buffer
        self._opened = buffer.raw if isinstance(buffer, io.BufferedWriter) else buffer
        self._reports_errors = reports_errors
        self.has_failed = False

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._opened.fileno()

    def isatty(self) -> bool:
        return self._opened.isatty()

    def write(self, data: ReadableBuffer, /) -> int | None:
        """Write data, or discard it if an earlier write has failed.

        Raises:
            CommandError: standard output cannot be written, for example because the disk is full.
                A closed pipe is not an error.
        """
        if not self.has_failed:
            try:
                return self._opened.write(data)
            except OSError as error:
                self.has_failed = True
                if self._reports_errors and error.errno not in _CLOSED_PIPE:
                    raise CommandError(
                        f"cannot write to standard output: {os.strerror(error.errno or 0)}",
                        Exit.FAILED,
                    ) from None
        return memoryview(data).nbytes


def has_reader_left() -> bool:
    """Return whether the standard output of a command is a pipe that nobody reads any more."""
    stream = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    if not isinstance(stream, _Stream):
        return False
    if stream.has_failed or not hasattr(select, "poll"):  # On Windows, only a write tells.
        return stream.has_failed
    watcher = select.poll()
    watcher.register(stream, select.POLLOUT)
    return any(events & (select.POLLERR | select.POLLHUP) for _, events in watcher.poll(0))


def open_standard_streams() -> None:
    """Replace stdout and stderr by streams that tolerate encoding errors and closed pipes.

    Characters that cannot be encoded are escaped.  Text for a closed stream is discarded.
    """
    if sys.platform == "win32":  # Older consoles show colours only after this call.
        from colorama import just_fix_windows_console

        just_fix_windows_console()
    sys.stdout = _text(sys.stdout or _null_stream(), reports_errors=True)
    sys.stderr = _text(sys.stderr or _null_stream(), reports_errors=False)


def _null_stream() -> TextIO:
    """Open a stream whose text is discarded."""
    return open(os.open(os.devnull, os.O_WRONLY), "w", encoding="utf-8", closefd=False)


def _text(stream: TextIO, *, reports_errors: bool) -> io.TextIOWrapper:
    """Wrap an output stream so that characters it cannot encode are escaped.

    With ``reports_errors``, the first failed write raises.
    """
    return io.TextIOWrapper(
        io.BufferedWriter(_Stream(stream, reports_errors=reports_errors)),
        encoding=stream.encoding,
        errors="backslashreplace",
        line_buffering=stream.isatty() or not reports_errors,
    )
