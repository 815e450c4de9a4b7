"""Commands of ``poqi``: the help, options, and text or JSON output of each.

To add ``poqi hello``, write ``hello.py`` with two functions: ``configure(parser)`` declares the
options, and ``run(arguments)`` does the work and returns an exit status.  ``poqi --help`` shows the
first line of the file.  A file ``trace_replay.py`` is the command ``poqi trace replay``, and
``cluster/add.py`` is ``poqi cluster add``; such a first word must be in ``FAMILIES``.  The tests
expect examples in the help, an option ``--json``, and a regenerated reference.
"""

from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from pkgutil import iter_modules
from types import ModuleType


def _list_modules(folder: Path) -> Iterator[str]:
    """Yield the module of each command in ``folder``, such as ``cluster.add``, but import none."""
    for module in iter_modules([str(folder)]):
        if module.ispkg:
            yield from (f"{module.name}.{inner}" for inner in _list_modules(folder / module.name))
        elif not module.name.startswith("_"):
            yield module.name


_FOLDER = Path(__file__).parent
_MODULES = {name.replace("_", " ").replace(".", " "): name for name in _list_modules(_FOLDER)}

COMMANDS = tuple(_MODULES)
"""Names of all commands, such as ``trace replay``."""

FAMILIES = {
    "cluster": "Let models on several machines agree",
    "trace": "Repeat, shorten or validate a recorded run",
    "paper": "Repeat the experiments of the paper",
}
"""Command family (the first word of a two-word command) -> its summary in ``poqi --help``."""


def module_of(name: str) -> ModuleType:
    """Import the module that implements a command."""
    return import_module(f"poqi.commands.{_MODULES[name]}")


def file_of(name: str) -> Path:
    """Return the source file of a command."""
    return _FOLDER / f"{_MODULES[name].replace('.', '/')}.py"
