"""Edit a copy of the protocol's core, and run ``poqi`` or ``pytest`` with it.

Each command needs its own Python process, which is slow to start.  So a fork server imports numpy
and pytest once, and then forks for each command.
"""

import atexit
import json
import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any, NamedTuple

ROOT = Path(__file__).parent.parent
CORE = ROOT / "poqi_core"


class Ended(NamedTuple):
    """The exit status of a command, and what it has printed."""

    status: int
    out: str
    err: str


def run_with(core: Path, *words: str) -> Ended:
    """Run ``poqi`` or ``pytest`` with the package ``poqi_core`` from the folder ``core``.

    ``words`` are the name of the command and its arguments, such as ``"poqi", "check", "--json"``.
    """
    asked = _server()
    assert asked.stdin is not None
    assert asked.stdout is not None
    asked.stdin.write(json.dumps([str(core), *words]) + "\n")
    asked.stdin.flush()
    return Ended(*json.loads(asked.stdout.readline()))


def copy_with(folder: Path, file: str, *edits: tuple[str, str, str]) -> None:
    """Copy the package ``poqi_core`` into ``folder``, and change some lines of ``file``.

    Each edit is ``(anchor, old, new)``: the first ``old`` after ``anchor`` is replaced by ``new``.
    """
    shutil.copytree(CORE, folder / CORE.name)  # Includes the byte code, for speed.
    edit_file(folder, file, *edits)


def edit_file(folder: Path, file: str, *edits: tuple[str, str, str]) -> None:
    """Change some lines of a further ``file`` in the copy of ``poqi_core`` in ``folder``."""
    path = folder / CORE.name / file
    text = path.read_text(encoding="utf-8")
    for within, before, after in edits:
        start = text.index(within)
        assert before in text[start:], "the core has changed; bring the edit up to date"
        text = text[:start] + text[start:].replace(before, after, 1)
    path.write_text(text, encoding="utf-8")


def answered(core: Path, question: str) -> dict[str, Any]:
    """Return the JSON report of ``poqi check`` with the ``poqi_core`` in the folder ``core``."""
    # A second worker would only search ahead, on the core that the other test needs.
    ended = run_with(core, "poqi", "check", "--workers", "1", *question.split(), "--json")
    found: dict[str, Any] = json.loads(ended.out)
    return found


@cache
def _server() -> subprocess.Popen[str]:
    """Return the fork server for ``poqi`` and ``pytest`` commands; the first call starts it."""
    environment = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(filter(None, sys.path)),
        "PYTHONDONTWRITEBYTECODE": "1",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    }
    pipe = subprocess.PIPE
    started = subprocess.Popen(
        [sys.executable, __file__], env=environment, stdin=pipe, stdout=pipe, text=True
    )
    atexit.register(started.communicate)  # The server ends when its input is closed.
    return started


def _serve() -> None:
    """Run each command that arrives on standard input in a forked process, and print the result."""
    import numpy  # noqa: F401
    import pytest

    for line in sys.stdin:
        core, program, *words = json.loads(line)
        with TemporaryFile("w+") as out, TemporaryFile("w+") as err:
            child = os.fork()
            if not child:
                os.dup2(out.fileno(), 1)
                os.dup2(err.fileno(), 2)
                os.chdir(core)
                sys.path.insert(0, core)
                if program == "pytest":
                    # By default, pytest would put the project, and its core, before the copy.
                    status = int(pytest.main([*words, "--import-mode=append"]))
                else:
                    from poqi.main import main

                    status = main(words)
                sys.stdout.flush()
                sys.stderr.flush()
                os._exit(status)
            _, waited = os.waitpid(child, 0)
            printed = [file.read() for file in (out, err) if file.seek(0) == 0]
        print(json.dumps([os.waitstatus_to_exitcode(waited), *printed]), flush=True)


if __name__ == "__main__":
    _serve()
