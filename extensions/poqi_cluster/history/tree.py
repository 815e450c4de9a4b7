"""The Merkle tree of a history with SHA-256, as RFC 6962 defines it, and the bytes of a leaf."""

from collections.abc import Iterable, Iterator, Sequence
from hashlib import sha256
from struct import Struct

from poqi_cluster.history.ledger import Hashing, Leaf, Span, Tree

TILE = 256
"""Number of entries that are read, exported and pruned together."""

_VERSION = 1
_LEAF = Struct(">BIQQ32s32s")
"""Layout of a leaf: the version, and then the fields of :class:`.Leaf`."""


def digest(data: bytes) -> bytes:
    """Return the SHA-256 of ``data``."""
    return sha256(data).digest()


def leaf_bytes(leaf: Leaf[bytes]) -> bytes:
    """Encode a leaf."""
    return _LEAF.pack(_VERSION, *leaf)


def read_leaf(data: bytes) -> Leaf[bytes]:
    """Decode a leaf.

    Raises:
        ValueError: ``data`` is not a leaf that this release knows.
    """
    if len(data) != _LEAF.size or data[0] != _VERSION:
        raise ValueError("its leaf is damaged, or was written by a later release")
    return Leaf(*_LEAF.unpack(data)[1:])


def leaf_hash(data: bytes) -> bytes:
    """Return the hash that an encoded leaf has in the tree."""
    return digest(b"\0" + data)


def bundle_of(leaves: Iterable[bytes]) -> bytes:
    """Return encoded leaves as an entry bundle of C2SP's ``tlog-tiles``."""
    return b"".join(len(leaf).to_bytes(2) + leaf for leaf in leaves)


SHA256 = Hashing[bytes](
    lambda leaf: leaf_hash(leaf_bytes(leaf)), lambda left, right: digest(b"\1" + left + right)
)


def with_leaves(tree: Tree[bytes], leaves: Iterable[bytes]) -> Tree[bytes]:
    """Return ``tree`` with encoded ``leaves`` appended."""
    for leaf in leaves:
        tree = tree.plus(SHA256, leaf_hash(leaf))
    return tree


def completed_by(tree: Tree[bytes], leaf: bytes) -> dict[Span, bytes]:
    """Return the hash of each subtree of a tile or more that the next encoded leaf completes."""
    end, found = tree.size + 1, dict[Span, bytes]()
    if end % TILE == 0:
        subtree, width = leaf_hash(leaf), 1
        for peak in reversed(tree.peaks[end.bit_count() - 1 :]):
            subtree, width = SHA256.join(peak, subtree), 2 * width
            if width >= TILE:
                found[end - width, end] = subtree
    return found


def halves(begin: int, end: int) -> tuple[Span, Span]:
    """Return the two children of a subtree that has several entries."""
    middle = begin + (1 << (end - begin - 1).bit_length() - 1)
    return (begin, middle), (middle, end)


def _siblings_from_root(position: int, size: int) -> Iterator[Span]:
    begin, end = 0, size
    while end - begin > 1:
        left, right = halves(begin, end)
        yield right if position < left[1] else left
        begin, end = left if position < left[1] else right


def siblings(position: int, size: int) -> list[Span]:
    """Return the subtrees whose hashes prove that an entry is in a tree, from the leaf upwards."""
    return list(_siblings_from_root(position, size))[::-1]


def root_above(leaf: bytes, position: int, size: int, path: Sequence[bytes]) -> bytes:
    """Return the root to which an encoded ``leaf`` and the hashes of its :func:`siblings` lead.

    Raises:
        ValueError: ``path`` has the wrong length.
    """
    found = leaf_hash(leaf)
    for (begin, _), sibling in zip(siblings(position, size), path, strict=True):
        found = SHA256.join(sibling, found) if begin < position else SHA256.join(found, sibling)
    return found
