"""Exit statuses, and the error that a command reports in one line."""

from contextvars import ContextVar
from enum import IntEnum

IN_COMMAND = ContextVar("in_command", default=False)
"""True while a command runs, so that messages name its options and not arguments of Python."""

COMMAND = ContextVar[tuple[str, ...]]("command", default=())
"""The words after ``poqi`` of the command that is running, which a page names."""


class Exit(IntEnum):
    """Exit status of the command ``poqi``."""

    OK = 0
    """Exit status if the property holds, or the command has done its work."""
    VIOLATED = 1
    """Exit status if a property is violated, or a recorded run no longer has the same result."""
    MISUSE = 2
    """Exit status if an option or a file is invalid."""
    UNDETERMINED = 3
    """Exit status if there is no result, for example because a time limit was reached."""
    FAILED = 4
    """Exit status after a failure of PoQI or the machine, such as a bug or a full disk."""
    INTERRUPTED = 130
    """Exit status if the user pressed Ctrl-C before the result was known."""

    @classmethod
    def of_verdict(cls, verdict: str) -> "Exit":
        """Return the exit status for a verdict such as ``holds`` or ``violated``."""
        return {
            "holds": cls.OK,
            "proved": cls.OK,
            "violated": cls.VIOLATED,
            "refuted": cls.VIOLATED,
            "undetermined": cls.UNDETERMINED,
        }[verdict]


class CommandError(Exception):
    """Error that is reported as one line saying what is wrong, where, and what to do."""

    def __init__(self, message: str, status: Exit = Exit.MISUSE) -> None:
        super().__init__(message)
        self.status = status


def install_hint(extra: str) -> str:
    """Return how to install an extra, such as ``fast``, in the form that the pages show."""
    return f"install poqi[{extra}]: pip install '.[{extra}]' in PoQI's checkout"
