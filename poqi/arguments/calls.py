"""The work of a command, called from Python: where its warnings point, and what its errors are."""

import sys
import warnings
from collections.abc import Iterator
from contextlib import contextmanager

from poqi_common.errors import CommandError
from poqi_common.progress import progress_times


def warn_at_call(warning: str) -> None:
    """Issue a warning of a command as one of Python, at the line of the user's call."""
    frame = sys._getframe()
    level = 1
    own = "poqi.", "poqi_checker.", "poqi_common.", "contextlib"
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith(own):
        frame = frame.f_back
        level += 1
    warnings.warn(warning, stacklevel=level)


@contextmanager
def call_from_python() -> Iterator[None]:
    """Enclose the work of a command, and turn its errors into those of a function.

    Raises:
        ValueError: the arguments are invalid or contradict each other.
    """
    progress_times.begin()
    try:
        yield
    except CommandError as error:
        raise ValueError(str(error)) from None
