"""The mark in a node's folder whose journal has turned out to be an old copy.

Only peers that remember a newer signature can expose an old copy, and they forget it when they
restart.  The mark keeps the node from starting until it has new keys, or an operator deletes it.
"""

from poqi_cluster.config import NodeFolder
from poqi_cluster.errors import ClusterError, trying_to
from poqi_common.fileio import write_file

OUTDATED = "journal.outdated"
"""Name of the mark.  Its first line is the node's public key in hex.  The second says what has
shown the journal to be old; a mark of PoQI 0.7.0 lacks it, and may rest on a single peer's word."""

_FINDING = (
    "other nodes have messages that this node signed but that its journal lacks: the journal is an "
    "old copy, or is truncated; leave the node stopped, and give it new keys: poqi cluster replace"
)


class UnprovedMarkError(ClusterError):
    """Error for a folder that PoQI 0.7.0 has marked, perhaps wrongly."""


def mark_outdated(folder: NodeFolder, evidence: str) -> ClusterError:
    """Mark the folder of a node, and return the error with which the node must stop."""
    mark = folder.path / OUTDATED
    try:
        write_file(mark, f"{folder.public.hex()}\n{evidence}\n")
    except OSError as error:
        return ClusterError(f"{_FINDING}.  It cannot note this in {mark}: {error.strerror}")
    return ClusterError(_FINDING)


def refuse_if_marked(folder: NodeFolder) -> None:
    """Refuse a folder that was marked while its node had the keys that it has now.

    Raises:
        ClusterError: the folder is marked.
    """
    mark = folder.path / OUTDATED
    with trying_to("read", mark):
        if not mark.exists():
            return
        content = mark.read_bytes()
    first_line, _, evidence = content.strip().partition(b"\n")
    try:
        key = bytes.fromhex(first_line.decode())
    except ValueError:
        key = b""
    if key == folder.public and not evidence:
        raise UnprovedMarkError(
            f"PoQI 0.7.0 has taken the journal in {folder.path} for an old copy, on the word of "
            "one other node, which may have lied.  If neither the journal nor the folder was put "
            f"back from a copy or a snapshot, delete {mark} and start the node.  Otherwise leave "
            "it stopped, and give it new keys: poqi cluster replace"
        )
    # A mark that is damaged counts, too.
    if key == folder.public or len(key) != len(folder.public):
        raise ClusterError(
            f"an earlier start has found that {_FINDING}.  Only if you have since put back its "
            f"latest journal, delete {mark}"
        )
