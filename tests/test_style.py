"""The whole tree is well formatted, free of lint, and typed."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.selection import as_slow

ROOT = Path(__file__).parent.parent


@pytest.mark.parametrize(
    "command",
    # mypy checks all source files, which takes a minute without its cache.
    ["ruff format --check .", "ruff check .", *as_slow("mypy")],
    ids=["format", "lint", "types"],
)
def test_the_tree_passes(command: str) -> None:
    ran = subprocess.run(
        [sys.executable, "-m", *command.split()], cwd=ROOT, capture_output=True, text=True
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
