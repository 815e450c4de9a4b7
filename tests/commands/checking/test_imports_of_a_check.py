"""A check of PoQI does not pay for importing the checker of custom protocols."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys, poqi
from poqi.main import main

assert main("check -n 3 -f 1 --property termination --workers 1 --trace run.json".split()) == 1
assert main("check -n 3,4 -f 1 --property validity".split()) == 0
assert poqi.check(4, 1, profile="hardened", max_seconds=0.01, workers=1).holds is None
print(*sys.modules)
"""


@pytest.mark.slow
def test_neither_the_command_nor_the_function_imports_actors(tmp_path) -> None:
    out = subprocess.check_output([sys.executable, "-c", PROGRAM], cwd=tmp_path, text=True)
    modules = out.splitlines()[-1].split()
    assert "poqi_checker.answer" in modules
    assert "poqi_custom" not in modules
