"""What the core prints while a command runs goes to the standard error."""

import subprocess
import sys

import pytest

PROGRAM = """
import runpy
import poqi_common.terminal, poqi_core.protocols.rules as rules

for module in poqi_common.terminal, rules:
    exec("import atexit; atexit.register(lambda: print('from', __name__))", vars(module))
runpy.run_module("poqi", run_name="__main__")
"""
"""Program that runs ``poqi``, at whose end a rule and another module print their names."""


@pytest.mark.slow  # Starts Python.
def test_the_program_poqi_diverts_only_the_prints_of_rules() -> None:
    """:mod:`poqi.main` sets this up for every command."""
    command = [sys.executable, "-c", PROGRAM, "--version"]
    ran = subprocess.run(command, capture_output=True, text=True, check=True)
    assert ran.stdout.splitlines()[1:] == ["from poqi_common.terminal"]
    assert ran.stderr == "from poqi_core.protocols.rules\n"
