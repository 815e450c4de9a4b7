"""A folder in which TLC validates a run without PoQI."""

import shlex
from pathlib import Path

from poqi_common.errors import CommandError
from poqi_common.file_kinds import MARK, FileKind
from poqi_common.output import check_writable, write_result
from poqi_traces.tla.tlc import (
    JAVA_OPTIONS,
    SPEC,
    TLC_OPTIONS,
    prepare_own_folder,
    require_tlc,
)
from poqi_traces.tla.trace_model import build_model, list_lacking
from poqi_traces.trace import Trace


def keep_model(trace: Trace, folder: Path) -> str | None:
    """Write the run and the specification to ``folder``, and return the shell command for TLC.

    That command fails unless TLC confirms the run.  The result is None if the run has no model.

    Raises:
        CommandError: the folder cannot be written, or a user's file would be replaced.
    """
    if list_lacking(trace):
        return None
    files = {module.name: module.read_text(encoding="utf-8") for module in SPEC.glob("*.tla")}
    files |= build_model(trace, "TraceNextOrFail").files()
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandError(
            f"cannot create the folder {folder}: {error.strerror}; name another one"
        ) from error
    for name in files:
        check_writable(folder / name, FileKind.MODULE_FOR_TLC)
    for name, text in files.items():
        write_result(folder / name, f"{text}\\* {MARK}\n")
    home = prepare_own_folder(folder.absolute() / "tlc-home")
    # No collector and no heap: whoever runs the command may have set their own.
    java = "java", *JAVA_OPTIONS, *home, "-cp", str(require_tlc())
    paths = "-metadir", str(folder.absolute() / "states"), str(folder.absolute() / "Run.tla")
    return shlex.join([*java, "tlc2.TLC", *TLC_OPTIONS, *paths])
