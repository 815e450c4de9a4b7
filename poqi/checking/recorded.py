"""Find the protocol that a trace was recorded with, without running anything else.

A trace can come from a stranger, and names a Python file.  That file is run only if it lies in the
working folder or beside the trace, or the user has run it before, and if its source shows that it
defines a protocol.
"""

import argparse
import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from poqi.checking.loading import Own, load_protocol, mark_of_trust
from poqi.checking.members import CHANGE_OF_MEMBERS, model_of_trace
from poqi_common.errors import CommandError
from poqi_traces import OwnTrace

_MAKER = re.compile(r"(poqi|poqi_checker|checker)(\.\w+)*\.(Protocol|Model|examples\.\w+\.model)")
"""The full names of what creates a protocol when it is called."""


def add_protocol_file_option(parser: argparse.ArgumentParser) -> None:
    """Declare the option that names the protocol of a trace."""
    parser.add_argument(
        "--protocol",
        metavar="FILE.py",
        help="run this custom protocol, not the one that the trace names",
    )


def refuse_protocol_file(arguments: argparse.Namespace) -> None:
    """Reject ``--protocol``, for anything but a trace of a custom protocol.

    Raises:
        CommandError: the option was given.
    """
    if arguments.protocol is not None:
        raise CommandError("--protocol applies only to a trace of a custom protocol; leave it out")


def protocol_of(name: str, trace: OwnTrace, chosen: str | None) -> tuple[Own, str]:
    """Load the protocol of a run from the trace file ``name``; return it and where it is from.

    ``chosen`` is the file that the user has named instead; None if there is none.

    Raises:
        CommandError: there is no such protocol, or its file may not be run without being named.
    """
    if chosen is None and trace.protocol.startswith(CHANGE_OF_MEMBERS):
        return model_of_trace(name, trace), trace.protocol
    protocol = chosen or _named_by(name, trace)
    print(f"running the protocol in {protocol}", file=sys.stderr)
    return load_protocol(protocol), protocol


def _named_by(name: str, trace: OwnTrace) -> str:
    """Return the file that ``trace`` names, as ``FILE.py`` or ``FILE.py:VARIABLE``.

    Raises:
        CommandError: the file is missing, is elsewhere, or is not seen to define a protocol.
    """
    parts = re.fullmatch(r"(.*\.py)(:\w+)?", trace.protocol)
    files = [] if parts is None else list(_nearby(Path(parts[1]), Path(name).parent))
    for file in files:
        if parts is not None and defines_protocol(file):
            return f"{file}{parts[2] or ''}"
    why = "is neither in the working folder nor beside the trace"
    if files:
        why = "is not seen to define a protocol, as protocol = Protocol([...]) does"
    raise CommandError(
        f"{name} is a run of {trace.protocol}, which {why}; nothing was run.  A protocol is code: "
        "if you trust the file, name it with --protocol FILE.py"
    )


def _nearby(named: Path, beside: Path) -> Iterator[Path]:
    """Yield the files that ``named`` can mean, from the working folder or from ``beside``.

    A file outside these folders counts only if the user has run it before.
    """
    places = [(Path(), named), (beside, Path(named.name))]
    if not named.is_absolute():
        places.insert(1, (beside, named))
    for folder, path in places:
        file = folder / path
        try:
            is_inside = file.resolve().is_relative_to(folder.resolve())
            if file.is_file() and (is_inside or mark_of_trust(file).exists()):
                yield file
        except (OSError, RuntimeError, ValueError):  # Such as a name that is too long.
            continue


def defines_protocol(file: Path) -> bool:
    """Return whether the source in ``file`` assigns a protocol to a global variable.

    The file is only read.  The protocol may be built by a function of the same file.
    """
    try:
        module = ast.parse(file.read_bytes())
    except (OSError, SyntaxError, ValueError, RecursionError):
        return False
    imported, functions = dict[str, str](), dict[str, ast.FunctionDef]()
    values = list[ast.expr]()
    waiting = list[ast.AST](module.body)
    while waiting:
        match node := waiting.pop():
            case ast.Import(names):
                imported |= {one.asname: one.name for one in names if one.asname}
            case ast.ImportFrom(str(source), names):
                imported |= {one.asname or one.name: f"{source}.{one.name}" for one in names}
                if source == "poqi" and names[0].name == "*":
                    imported["Protocol"] = "poqi.Protocol"
            case ast.FunctionDef():
                functions[node.name] = node
            case ast.Assign(value=value) | ast.AnnAssign(value=ast.expr() as value):
                values.append(value)
            case ast.If() | ast.Try() | ast.With():
                waiting += node.body + getattr(node, "orelse", [])
    waiting += values
    while waiting:
        for call in ast.walk(waiting.pop()):
            if isinstance(call, ast.Call):
                first, dot, rest = ast.unparse(call.func).partition("[")[0].partition(".")
                if _MAKER.fullmatch(imported.get(first, first) + dot + rest):
                    return True
                if first in functions:
                    waiting.append(functions.pop(first))
    return False
