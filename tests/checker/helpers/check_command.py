"""Run ``poqi check`` in this process, and return what it answers."""

import json
import shlex
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO
from typing import Any
from unittest.mock import patch

from poqi.main import main


def report(options: str, workers: int = 1) -> dict[str, Any]:
    """Return the fields of ``poqi check --json`` with these options."""
    with redirect_stdout(StringIO()) as printed:
        main(["check", *shlex.split(options), "--workers", str(workers), "--json"])
    return json.loads(printed.getvalue())


def refusal(options: str) -> str:
    """Return the one line with which ``poqi check`` refuses these options."""
    with redirect_stderr(StringIO()) as printed:
        assert main(["check", *shlex.split(options)]) == 2
    (line,) = printed.getvalue().splitlines()
    return line


def run_command(command: str) -> tuple[int, str, str]:
    """Return the status, stdout and stderr of a command, which may begin with ``poqi``."""
    words = shlex.split(command.removeprefix("poqi "))
    with (
        redirect_stdout(StringIO()) as out,
        redirect_stderr(StringIO()) as err,
        patch("sys.argv", ["poqi", *words]),  # A trace stores this.
    ):
        status = main([*words, "--workers", "1"])
    return status, out.getvalue(), err.getvalue()
