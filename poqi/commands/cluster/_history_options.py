"""What the commands about a cluster's history share: their options, and how they open it."""

import argparse
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from datetime import datetime
from pathlib import Path

from poqi_cluster.history.reader import HistoryReader, NoHistoryError
from poqi_common.errors import CommandError
from poqi_common.progress import TaskProgress
from poqi_common.utf8 import NotUtf8Error, decode_utf8

CLUSTER_HELP = "folder of the cluster, of a node, or of an auditor (cluster.toml and token)"


def add_file_option(parser: argparse.ArgumentParser) -> None:
    """Declare ``--file``."""
    parser.add_argument(
        "--file",
        type=Path,
        action="append",
        default=[],
        metavar="FILE",
        help="read this history.sqlite instead of asking the nodes; repeatable",
    )


@contextmanager
def opened_history(cluster: Path, files: Sequence[Path]) -> Iterator[HistoryReader]:
    """Open the history of a cluster for a command.

    Raises:
        CommandError: there is no history, or the user may not read it.
        ClusterError: no node answers.
    """
    try:
        with TaskProgress("asking the nodes for their histories"):
            reader = HistoryReader(cluster, files)
        with closing(reader):
            yield reader
    except NoHistoryError as error:
        raise CommandError(str(error)) from None


def iso_time(time: float) -> str:
    """Return seconds since 1970 as a local time in ISO 8601, with its offset."""
    return datetime.fromtimestamp(time).astimezone().isoformat(timespec="milliseconds")


def read_note(path: Path) -> str:
    """Read a checkpoint or a receipt.

    Raises:
        CommandError: the file cannot be read.
    """
    try:
        with path.open("rb") as file:
            return decode_utf8(file.read(1 << 20)).replace("\r\n", "\n")
    except NotUtf8Error as error:
        raise CommandError(f"cannot read {path}: {error}") from None
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from None
