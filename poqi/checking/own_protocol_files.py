"""Load a user's own protocol from a Python file."""

import re
import sys
import traceback
from contextlib import redirect_stdout, suppress
from pathlib import Path
from types import ModuleType
from typing import TypeAlias

from poqi.command_line.errors import CommandError
from poqi_checker.model import Model, ModelError
from poqi_checker.own_protocols.protocol import Protocol
from poqi_traces import OwnTrace

CHANGE_OF_MEMBERS = "poqi check --members"
"""Placeholder for the protocol's file name in traces of ``poqi check --members``."""


_MODULE = "own_protocol"
"""Module name under which a user's protocol file is executed."""


Own: TypeAlias = Protocol | Model  # type: ignore[type-arg]


def load_protocol(name: str) -> Own:
    """Execute a Python file, and return the protocol that it assigns to a global variable.

    Args:
        name: ``FILE.py``; or ``FILE.py:VARIABLE`` if the file has several protocols.

    Raises:
        CommandError: there is no such file or protocol, or the file raises an exception.
    """
    parts = re.fullmatch(r"(.*\.py)(?::(\w+))?", name, re.S)
    file, wanted = (name, None) if parts is None else parts.groups()
    if parts is None or not Path(file).is_file():
        raise CommandError(f"there is no Python file {file}")
    variables = _run(Path(file))
    found = {
        variable: value
        for variable, value in variables.items()
        if isinstance(value, Protocol | Model)
    }
    if wanted and wanted not in found:
        raise CommandError(f"{file} has no protocol {wanted}; it has {', '.join(found) or 'none'}")
    if not found:
        raise CommandError(
            f"{file} has no protocol; put one into a variable: protocol = Protocol([...])"
        )
    if not wanted and len({id(value) for value in found.values()}) > 1:
        names = " or ".join(f"{file}:{variable}" for variable in found)
        raise CommandError(f"{file} has several protocols; name one of them: {names}")
    return found[wanted] if wanted else next(iter(found.values()))


def _run(path: Path) -> dict[str, object]:
    """Execute a Python file, and return its global variables by name.

    Raises:
        CommandError: the file raises an exception.
    """
    module = ModuleType(_MODULE)
    module.__file__ = str(path)
    sys.modules[_MODULE] = module  # Dataclasses look up their module there to resolve types.
    sys.path.insert(0, str(path.resolve().parent))
    try:
        with suppress(SystemExit), redirect_stdout(sys.stderr):
            exec(compile(path.read_bytes(), str(path), "exec"), vars(module))
    except ModelError as error:
        raise CommandError(f"{path}: {error}") from None
    except Exception as error:
        places = traceback.extract_tb(error.__traceback__)
        line = next((one.lineno for one in reversed(places) if one.filename == str(path)), None)
        line = error.lineno if isinstance(error, SyntaxError) else line
        raise CommandError(f"{path}, line {line}: {type(error).__name__}: {error}") from None
    return dict(vars(module))


def protocol_of(name: str, trace: OwnTrace) -> Own:
    """Load the protocol of a run that was read from the trace file ``name``.

    The trace contains the path of the protocol's file.  The path is resolved against the current
    folder first, and then against the folder of the trace file.

    Raises:
        CommandError: there is no such protocol.
    """
    if trace.protocol == CHANGE_OF_MEMBERS:
        raise CommandError(f"{name} was written by {trace.protocol}; only poqi show can use it")
    for place in (Path(), Path(name).parent):
        protocol = str(place / trace.protocol)
        file = Path(re.sub(r"(?<=\.py):\w+$", "", protocol))
        # Execute only Python files that mention poqi, so that a stranger's trace cannot start
        # unrelated programs.
        if file.suffix == ".py" and file.is_file() and b"poqi" in file.read_bytes():
            return load_protocol(protocol)
    raise CommandError(
        f"{name} is a run of {trace.protocol}, which cannot be found from here; go to the folder "
        "in which it was recorded"
    )
