"""Open what the commands are given: a trace file, a cluster's folder, or a custom protocol."""

import re
import sys
import traceback
from collections.abc import Callable
from contextlib import redirect_stdout, suppress
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, BinaryIO

import poqi_traces
from poqi_checker.system import ModelError
from poqi_common.errors import CommandError
from poqi_common.output import STANDARD_STREAM
from poqi_common.progress import TaskProgress
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.itf.file import read_any

if TYPE_CHECKING:
    from poqi_custom.model import Model
    from poqi_custom.protocol import Protocol


def load(name: str) -> poqi_traces.Trace:
    """Read a recorded run of the PoQI protocol from a trace file or a cluster's journals.

    Args:
        name: a trace file, the folder of a cluster, or ``-`` for standard input.

    Raises:
        CommandError: the file is not a trace, or cannot be read.
    """
    return _load(name, poqi_traces.read_stream)


def load_any(name: str) -> poqi_traces.Trace | poqi_traces.OwnTrace:
    """Read a recorded run of PoQI's protocol, or of a custom protocol.

    Args:
        name: a trace file, the folder of a cluster, or ``-`` for standard input.

    Raises:
        CommandError: the file is not a trace, or cannot be read.
    """
    return _load(name, read_any)


def _load[AnyTrace: poqi_traces.Trace | poqi_traces.OwnTrace](
    name: str, read: Callable[[BinaryIO, str], AnyTrace]
) -> AnyTrace | poqi_traces.Trace:
    """Read a recorded run from a trace file, or from the folder of a cluster.

    ``read`` parses trace files.  For a cluster, the run is built from the journals of the nodes.

    Raises:
        CommandError: the file is not a trace; or the file or a journal cannot be read.
    """
    with TaskProgress(f"reading {name}"):
        if _is_cluster(name):
            return _of_cluster(Path(name))
        try:
            if name != str(STANDARD_STREAM):
                with Path(name).open("rb") as stream:
                    return read(stream, name)
            if sys.stdin is None:
                raise CommandError("the standard input is closed; name a file")
            return read(sys.stdin.buffer, "the standard input")
        except poqi_traces.TraceError as error:
            raise CommandError(str(error)) from None
        except OSError as error:
            raise CommandError(f"cannot read {name}: {error.strerror}") from None


def _is_cluster(name: str) -> bool:
    return (Path(name) / "cluster.toml").is_file()


def cluster_decisions(name: str, trace: poqi_traces.Trace) -> str:
    """Describe the labels that a cluster has decided, and each node's vote.

    Return an empty string if ``name`` is a trace file rather than a cluster folder.
    """
    if not _is_cluster(name):
        return ""
    from poqi_cluster.config import read_cluster
    from poqi_cluster.storage.export import decisions_in_words

    return decisions_in_words(trace, read_cluster(Path(name))) + "\n\n"


def _of_cluster(folder: Path) -> poqi_traces.Trace:
    """Build a run from the journals in the folder of a cluster.

    Raises:
        CommandError: a journal is missing or damaged.
    """
    from poqi_cluster.errors import as_misuse
    from poqi_cluster.storage.export import trace_of

    with as_misuse():
        return trace_of(folder)


def departure(trace: poqi_traces.Trace) -> dict[str, int | str] | None:
    """Replay a recorded run with the protocol's current code.

    Returns:
        None if the replay matches; otherwise the ``step`` and ``reason`` of the first difference.
    """
    try:
        poqi_traces.replay(trace)
    except DepartureError as error:
        return {"step": error.step, "reason": error.reason}
    return None


def run_as_json(run: poqi_traces.ToldRun) -> dict[str, object]:
    """Convert a run of a custom protocol to a dict for JSON."""
    return {
        "initial": dict(run.initial),
        "steps": [step._asdict() for step in run.steps],
        "for_ever": [step._asdict() for step in run.for_ever],
        "final": dict(run.final),
        "resting": run.resting,
        "reason": run.reason,
    }


_MODULE = "own_protocol"
"""Module name under which a user's protocol file is executed."""


type Own = Protocol | Model  # type: ignore[type-arg]


def load_protocol(name: str) -> Own:
    """Execute a Python file, and return the protocol that it assigns to a global variable.

    Args:
        name: ``FILE.py``; or ``FILE.py:VARIABLE`` if the file has several protocols.

    Raises:
        CommandError: there is no such file or protocol, or the file raises an exception.
    """
    from poqi_custom.model import Model
    from poqi_custom.protocol import Protocol

    parts = re.fullmatch(r"(.*\.py)(?::(\w+))?", name, re.S)
    file, wanted = (name, None) if parts is None else parts.groups()
    if parts is None or not Path(file).is_file():
        raise CommandError(f"there is no Python file {file}")
    variables = run_file(Path(file))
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


def list_modules_of_files() -> list[ModuleType]:
    """Return what :func:`run_file` has left in ``sys.modules``, and no process can import."""
    return [sys.modules[_MODULE]] if _MODULE in sys.modules else []


def run_file(path: Path) -> dict[str, object]:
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
