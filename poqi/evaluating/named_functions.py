"""A user's function or class, named as ``FILE.py:NAME``."""

import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from poqi.checking.loading import run_file
from poqi_common.errors import CommandError

_IN_A_FILE = re.compile(r"(.*\.py):(\w+)", re.S)

FileRunner = Callable[[Path], Mapping[str, object]]
"""A function from a Python file to the names that it defines."""


class NamedFunction(NamedTuple):
    """Where a function is; its file has not run yet."""

    file: str
    name: str

    def load(self, run: FileRunner = run_file) -> Callable[[object], object]:
        """Return the function.

        Raises:
            CommandError: the file is missing, fails, or lacks the name.
        """
        if not Path(self.file).is_file():
            raise CommandError(f"there is no Python file {self.file}")
        function = run(Path(self.file)).get(self.name)
        if not callable(function):
            raise CommandError(f"{self.file} has no function or class {self.name}")
        return function


def parse_function(text: object) -> NamedFunction | None:
    """Return the parts of ``FILE.py:NAME``; None for anything else."""
    parts = _IN_A_FILE.fullmatch(text) if isinstance(text, str) else None
    return None if parts is None else NamedFunction(*parts.groups())
