"""Find damage in a history file, a part at a time: for a running node, and for a backup.

Hashes and checksums are compared.  Signatures are left to an audit, as they take far longer.
"""

from collections.abc import Iterator
from pathlib import Path

from poqi_cluster.errors import ClusterError
from poqi_cluster.history import ledger
from poqi_cluster.history.entry import check_form, time_of
from poqi_cluster.history.ledger import Tree, spans
from poqi_cluster.history.store import HistoryFile
from poqi_cluster.history.tree import SHA256, TILE

_MOST_BYTES = 1 << 19
"""Bytes of entries after which a part ends, so that checking it does not hold up a vote."""

_SMALL = 1 << 23
"""Bytes up to which SQLite also checks the structure of the file, which it does in one go."""


def checked_parts(path: Path, saved: int = 0) -> Iterator[dict[int, float]]:
    """Check a file that had ``saved`` entries, the latest tile first.  Its node may be writing it.

    Yields:
        After each part: position -> signed time, for entries that the search index has under
        another time, as PoQI 0.4 wrote it.

    Raises:
        ClusterError: the file is damaged.
    """
    with HistoryFile(path) as file:
        extent, damage = file.extent(), file.damage(_SMALL)
    try:
        if damage or extent.size < saved:
            raise ValueError(damage or f"it has lost its entries from {extent.size:,} on")
        for begin in reversed(range(extent.first_leaf, extent.size, TILE)):
            yield from _checked_tile(path, begin, min(begin + TILE, extent.size))
    except ValueError as error:
        raise ClusterError(f"{path} is damaged: {error}") from None


def _checked_tile(path: Path, begin: int, end: int) -> Iterator[dict[int, float]]:
    position = begin
    while position < end:
        with HistoryFile(path) as file:  # A connection that stayed open would answer from memory.
            page, times = file.page(position, end, _MOST_BYTES), {}
            if page.extent.first_leaf > begin:
                return
            if position == begin and not _has_leaves(file, begin, end):
                raise ValueError(f"a leaf or hash from entry {begin:,} on is wrong or missing")
        if not page.entries:
            raise ValueError(f"entry {position:,} is missing")
        for entry in page.entries:
            try:
                body = check_form(entry, may_be_pruned=position < page.extent.first_body)
            except ValueError as error:
                raise ValueError(f"entry {position:,} is wrong: {error}") from None
            if (signed := time_of(entry, body)) != entry.time:
                times[position] = signed
            position += 1
        yield times


def _has_leaves(file: HistoryFile, begin: int, end: int) -> bool:
    """Return whether the leaves of a tile, and the stored hashes around it, give the root."""
    head, middle = file.ledger().head(SHA256), min(begin + TILE // 2, end)
    # Half tiles are hashed from their leaves, and whole ones are looked up.
    tree = Tree(middle, file.hashes(list(spans(0, middle))))
    return ledger.grows_to(SHA256, tree, file.hashes(list(spans(middle, head.size))), head)
