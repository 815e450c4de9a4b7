"""How a command reports a failure: Ctrl-C, missing packages, out of memory, bugs."""

import errno
import sys
from collections.abc import Iterator, Sequence

from poqi_common.core_release import blame_other_release
from poqi_common.errors import CommandError, Exit, FileMemoryError, install_hint
from poqi_common.words import without_passwords

_DISK = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO)
"""Values of ``errno`` that indicate a full or failing disk, or a file that it cannot hold."""


def status_of(error: CommandError) -> Exit:
    """Return the exit status for an error.

    If the disk is full or fails, the status is always ``FAILED``, as the user made no mistake.
    """
    is_ours = any(getattr(one, "errno", None) in _DISK for one in _chain(error))
    return Exit.FAILED if is_ours else error.status


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, the exception that caused it, and so on."""
    while error is not None:
        yield error
        error = error.__cause__ or error.__context__


_EXTRAS = {
    "dask": "dask",
    "distributed": "dask",
    "resvg_py": "pictures",
    "torch": "runner",
    "torchvision": "runner",
    **dict.fromkeys(
        ("aiohttp", "cryptography", "httpx2", "msgspec", "nacl", "PIL", "tenacity", "uvloop"),
        "cluster",
    ),
}
"""Optional package -> the extra that installs it."""


_NOT_ON_WINDOWS = ("fcntl", "resource")


def advice_for(package: str | None) -> str | None:
    """Return advice on how to get a missing package; None if it is not a known dependency."""
    if package in _NOT_ON_WINDOWS:
        return "this does not work on Windows itself; run it in WSL (wsl --install)"
    if package in _EXTRAS:
        return f"this needs {package}, which is not installed; {install_hint(_EXTRAS[package])}"
    return None


_LATER_FOLDERS = {
    "poqi_cluster": "extensions",
    "poqi_custom": "extensions",
    "poqi_ensembles": "ensembles",
}
"""Package that an older editable installation may lack -> its folder in the clone."""


def _advise_on_installation(module: str | None) -> str | None:
    """Say how to get ``module`` if an older editable installation lacks it; otherwise None."""
    package = (module or "").partition(".")[0]
    # A former folder that only holds __pycache__ is imported as a package without a file.
    has_file = getattr(sys.modules.get(package), "__file__", None) is not None
    if has_file or package not in _LATER_FOLDERS:
        return None
    return (
        f"this needs the folder {_LATER_FOLDERS[package]}/, which this installation does not know "
        "yet; install again, in your clone of PoQI: pip install -e ."
    )


INTERRUPTED = "interrupted; nothing was written"
"""Message of a command that ended without a result, because the user pressed Ctrl-C."""

_REFUSALS = ("failed to map segment", "can't start new thread")
"""Fragments of library error messages that indicate a lack of memory."""


_SCARCE = {
    errno.EMFILE: "open files (ulimit -n)",
    errno.EAGAIN: "processes (ulimit -u)",
}
"""Value of ``errno`` -> the exhausted resource, with the ``ulimit`` option that limits it."""


def failure(error: BaseException, arguments: Sequence[str]) -> tuple[str, Exit]:
    """Return the message and the exit status for an exception that ended a command.

    ``arguments`` are the words after ``poqi`` on the command line, for a bug report.

    Raises:
        Exception: ``error`` itself, if it is unexpected and Python is in development mode, so that
            ``python -X dev -m poqi`` shows the traceback.
    """
    if isinstance(error, CommandError):
        # A command can take a rule's ValueError for that of a wrong option, or a damaged file.
        blamed = error.__context__ and _blame_rule(error.__context__)
        return (blamed, Exit.MISUSE) if blamed else (str(error), status_of(error))
    if isinstance(error, KeyboardInterrupt):
        return INTERRUPTED, Exit.INTERRUPTED
    # Avoid the import: if the module is not loaded, nothing has raised its error.
    cluster_errors = sys.modules.get("poqi_cluster.errors")
    if cluster_errors is not None and isinstance(error, cluster_errors.ClusterError):
        return str(error), Exit.FAILED
    codec = sys.modules.get("poqi_traces.itf.codec")
    if codec is not None and isinstance(error, codec.UnstorableError):
        return str(error), Exit.MISUSE
    if other := blame_other_release(error):
        return other, Exit.MISUSE
    outcome_types = sys.modules.get("poqi_traces.outcome_types")
    if outcome_types is not None and (wrong := outcome_types.blame_outcome(error)):
        return str(wrong), Exit.MISUSE
    sameness = sys.modules.get("poqi_core.sameness")
    if sameness is not None and isinstance(error, sameness.NoKeyError):
        return str(error), Exit.MISUSE
    if sys.flags.dev_mode:
        raise error
    if blamed := _blame_rule(error):
        return blamed, Exit.MISUSE
    if isinstance(error, ModuleNotFoundError) and (advice := advice_for(error.name)):
        return advice, Exit.MISUSE
    if isinstance(error, ImportError) and (advice := _advise_on_installation(error.name)):
        return advice, Exit.MISUSE
    return _failed(error, arguments), Exit.FAILED


def _blame_rule(error: BaseException) -> str | None:
    """Return the message for the exception of an edited rule; None for any other."""
    from poqi_common.rule_errors import blame_edit  # Lazy import, so that commands start fast.

    blamed = None if any(map(_lacks_memory, _chain(error))) else blame_edit(error)
    return blamed and f"{blamed}; correct that rule (python -X dev -m poqi shows the traceback)"


def _failed(error: BaseException, arguments: Sequence[str]) -> str:
    """Return the message for an unexpected error, such as a full disk or a bug."""
    # Lazy import, so that commands start fast.
    from poqi_checker.budget import CapacityError

    for cause in _chain(error):
        if isinstance(cause, FileMemoryError):
            return str(cause)
    if any(map(_lacks_memory, _chain(error))):
        return (
            "there is not enough memory; make the job smaller, or lower --workers if the command "
            "has this option"
        )
    if isinstance(error, CapacityError):
        return str(error)
    # Avoid the import: if the module is not loaded, no worker process can have failed.
    futures = sys.modules.get("concurrent.futures")
    if futures is not None and isinstance(error, futures.BrokenExecutor):
        advice = "lower --workers to use less", *getattr(error, "__notes__", ())
        return f"a worker process was killed, perhaps for lack of memory; {'; '.join(advice)}"
    if isinstance(error, OSError) and error.errno in _SCARCE:
        return (
            f"this shell allows too few {_SCARCE[error.errno]}; raise the limit, or lower "
            "--workers if the command has this option"
        )
    if isinstance(error, FileNotFoundError) and error.filename is None:
        return "the current folder no longer exists; go to another one"
    if isinstance(error, OSError) and error.errno is not None:
        where = "" if error.filename is None else f"{error.filename}: "
        return f"{where}{error.strerror}"
    import traceback
    from pathlib import Path
    from shlex import join

    frame = traceback.extract_tb(error.__traceback__)[-1]
    message = without_passwords(" ".join(str(error).split()))
    return (
        f"internal error: {type(error).__name__}: {message} ({Path(frame.filename).name}, line "
        f"{frame.lineno}); please report it with the command that reproduces it: "
        f"{join(['poqi', *map(without_passwords, arguments)])}"
    )


def _lacks_memory(error: BaseException) -> bool:
    return (
        isinstance(error, MemoryError)
        or (isinstance(error, OSError) and error.errno == errno.ENOMEM)
        or any(refusal in str(error) for refusal in _REFUSALS)
    )
