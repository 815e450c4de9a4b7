"""Export a history as static files in the C2SP format ``tlog-tiles``, for other tools to verify.

Beside ``checkpoint``, ``tile/LEVEL/...`` and the leaves in ``tile/entries/...``, the folder gets
``policy`` and ``keys`` for the current members, and ``bodies/...`` with one JSON line per entry.
"""

from collections.abc import Callable
from pathlib import Path

from msgspec import json

from poqi_cluster.errors import trying_to
from poqi_cluster.history.checkpoint import policy_of, verifier_key
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.tree import TILE, bundle_of, leaf_hash
from poqi_common.fileio import write_file
from poqi_common.ownership import make_folder

KEYS_FILE = "keys"


def _name(tile: int, width: int) -> str:
    """Return the path of a tile with ``width`` hashes, such as ``x001/234`` or ``005.p/17``."""
    *high, low = (group.zfill(3) for group in f"{tile:,}".split(","))
    return "".join(f"x{group}/" for group in high) + low + (f".p/{width}" if width < TILE else "")


def export_tiles(
    reader: HistoryReader, folder: Path, progress: Callable[[int, int], object]
) -> None:
    """Write the history up to its latest checkpoint into ``folder``, except for pruned tiles.

    ``progress`` is called with the number of entries written so far, and of all.

    Raises:
        ClusterError: no node has a part of the history right, or a file cannot be written.
    """

    def write(name: str, content: bytes | str) -> None:
        with trying_to("write", folder / name):
            make_folder((folder / name).parent, exist_ok=True)
            write_file(folder / name, content)

    origin, size, _ = reader.head
    keys = (verifier_key(origin, member.key) for member in reader.cluster.members)
    write(KEYS_FILE, "".join(f"{key}\n" for key in keys))
    write("policy", policy_of(reader.cluster))
    first = min(replica.extent.first_leaf for replica in reader.readable())
    for begin in range(first // TILE * TILE, size, TILE):
        progress(begin, size)
        entries = [one.stored for one in reader.tile(begin // TILE) if one.position < size]
        if entries:
            name, leaves = _name(begin // TILE, len(entries)), [entry.leaf for entry in entries]
            write(f"tile/0/{name}", b"".join(map(leaf_hash, leaves)))
            write(f"tile/entries/{name}", bundle_of(leaves))
            write(f"bodies/{name}", json.Encoder().encode_lines(entries))
    level, width = 1, TILE
    while width <= size:
        ends = range(width, size + 1, width)
        for begin in range(0, len(ends), TILE):
            subtrees = [(end - width, end) for end in ends[begin : begin + TILE]]
            if hashes := reader.proved_hashes(subtrees):
                write(f"tile/{level}/{_name(begin // TILE, len(hashes))}", b"".join(hashes))
        level, width = level + 1, width * TILE
    write("checkpoint", str(reader.checkpoint))
