"""Commands of ``poqi``: the help, options, and text or JSON output of each.

To add ``poqi hello``, write ``hello.py`` with two functions: ``configure(parser)`` declares the
options, and ``run(arguments)`` does the work and returns an exit status.  ``poqi --help`` shows the
first line of the file.  A file ``trace_replay.py`` is the command ``poqi trace replay``; such a
first word must be in ``FAMILIES``.  The tests expect examples in the help, an option ``--json``,
and a regenerated reference.
"""

from importlib import import_module
from pkgutil import iter_modules
from types import ModuleType

COMMANDS = tuple(module.name.replace("_", " ") for module in iter_modules(__path__))
"""Names of all commands, such as ``trace replay``."""

FAMILIES = {
    "cluster": "Let models on several machines agree",
    "trace": "Repeat, shorten or validate a recorded run",
    "paper": "Repeat the experiments of the paper",
}
"""Command family (the first word of a two-word command) -> its summary in ``poqi --help``."""


def module_of(name: str) -> ModuleType:
    """Import the module that implements a command."""
    return import_module(f"poqi.commands.{name.replace(' ', '_')}")
