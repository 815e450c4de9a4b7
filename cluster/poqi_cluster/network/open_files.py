"""Raise a node's limit on open files and connections to the system's maximum."""

import resource
from contextlib import suppress

_MOST_OF_A_MAC = 10_240
"""Maximum number of open files that macOS allows a process, even if it reports a higher limit."""


def allow_connections() -> None:
    """Raise the open-file limit, so that unauthenticated connections cannot exhaust it."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    for soft in (most, _MOST_OF_A_MAC):
        with suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, most))
            return
