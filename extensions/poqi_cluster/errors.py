"""Cluster errors, such as a node that has left, and how they come from or become other errors.

A command that ends with a :class:`ClusterError` has failed, unless :func:`as_misuse` converts it.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from poqi_common.errors import CommandError


class ClusterError(Exception):
    """Failure to create, read, reach or trust a cluster.  The message is one line."""


class LeftError(ClusterError):
    """Error for a node that has left the cluster and can no longer run."""


class RunsError(ClusterError):
    """Error for a node folder that is in use by a running node."""


class DiskFullError(ClusterError):
    """Error for a history that cannot be written or copied, as the disk is full."""


class NotYetError(ClusterError):
    """Error for a new node whose keys the cluster has not accepted yet."""


@contextmanager
def trying_to(verb: str, path: Path) -> Iterator[None]:
    """Convert an ``OSError`` to a :class:`ClusterError` such as "cannot write lab: disk full"."""
    try:
        yield
    except OSError as error:
        raise ClusterError(f"cannot {verb} {path}: {error.strerror}") from None


@contextmanager
def as_misuse() -> Iterator[None]:
    """Report a :class:`ClusterError` as a mistake in the arguments or files of a command."""
    try:
        yield
    except ClusterError as error:
        raise CommandError(str(error)) from None
