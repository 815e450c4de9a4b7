"""Journal checksums, which detect a file damaged by the disk.

A journal consists of blocks, each with a length, a checksum, and entries written together.  An
incomplete last block does not count as damage, because a crash or power failure can leave one.
"""

import re
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec import DecodeError, msgpack

from poqi_cluster.errors import ClusterError
from poqi_cluster.storage.journal_entries import AnyEntry, FlushedEntry

_LENGTH = 4
"""Size in bytes of each of a block's two header fields: length and checksum."""

_GAP = bytes(64)
"""Run of zeros that no valid block contains, but that a power failure can leave in place of lost
data."""

_BEGINNING = re.compile(rb"(?=(?:[\x91-\x9f]|\xdc..)[\x91-\x9f][\x06\x65-\x69])", re.DOTALL)
"""Pattern for finding the start of a block's entries after damage; it can also match by chance."""

_ENCODER = msgpack.Encoder()
_DECODER: msgpack.Decoder[list[AnyEntry]] = msgpack.Decoder(list[AnyEntry])


def block_of(entries: Sequence[AnyEntry]) -> bytes:
    """Encode entries as one journal block: length, checksum and content."""
    block = _ENCODER.encode(entries)
    return len(block).to_bytes(_LENGTH, "big") + _checksum(block) + block


def _checksum(block: bytes) -> bytes:
    return zlib.crc32(block).to_bytes(_LENGTH, "big")


def blocks(path: Path, data: bytes) -> Iterator[bytes]:
    """Yield the encoded entries of each block in the ``data`` of a journal file.

    An incomplete block at the end is left out, because a crash can leave one.

    Raises:
        ClusterError: the file is damaged.
    """
    offset = 0
    while block := _block(data, offset):
        yield block
        offset += 2 * _LENGTH + len(block)
    if _is_damaged(data, offset):
        raise ClusterError(
            f"{path} is damaged at byte {offset:,}; the disk may be failing.  Leave the node "
            "stopped, as it could contradict its earlier signatures, and give it new keys: poqi "
            "cluster replace"
        )


def size_of(data: bytes, path: Path) -> int:
    """Return the size in bytes of all complete blocks in the ``data`` of a journal file.

    Raises:
        ClusterError: the file is damaged.
    """
    return sum(2 * _LENGTH + len(block) for block in blocks(path, data))


def entries_in(block: bytes) -> list[AnyEntry]:
    """Decode the entries in a block.

    Raises:
        DecodeError: an entry is not valid.
    """
    return _DECODER.decode(block)


def _block(data: bytes, offset: int) -> bytes | None:
    """Return the entries in the block at byte ``offset``; None if it is incomplete or damaged."""
    begins = offset + 2 * _LENGTH
    ends = begins + int.from_bytes(data[offset : offset + _LENGTH], "big")
    if begins < ends <= len(data):
        block = data[begins:ends]
        if _checksum(block) == data[begins - _LENGTH : begins]:
            return block
    return None


def _is_damaged(data: bytes, offset: int) -> bool:
    """Return whether the invalid block at byte ``offset`` is due to disk damage.

    All earlier blocks are valid.  The result is False for a torn write, where a crash has only cut
    off the end of the file.
    """
    begins = offset + 2 * _LENGTH
    ends = begins + int.from_bytes(data[offset : offset + _LENGTH], "big")
    is_whole = begins < ends == len(data) and _GAP not in data[begins:]
    has_other_length = _checksum(data[begins:]) == data[begins - _LENGTH : begins] and any(data)
    return is_whole or has_other_length or _was_flushed(data, offset)


def _was_flushed(data: bytes, offset: int) -> bool:
    """Return whether a later block shows that the byte at ``offset`` was safely on disk.

    Each block records how much of the file had been flushed before it was written.
    """
    for found in _BEGINNING.finditer(data, offset + 2 * _LENGTH + 1):
        block = _block(data, found.start() - 2 * _LENGTH)
        if block is not None:
            with suppress(DecodeError):
                last = _DECODER.decode(block)[-1]
                if isinstance(last, FlushedEntry) and last.bytes <= offset:
                    continue
            return True  # Also for PoQI 0.1 blocks, which do not record the flushed size.
    return False
