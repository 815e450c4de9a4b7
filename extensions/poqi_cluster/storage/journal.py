"""A node's journal (write-ahead log) of events, and the size at which it is rotated.

Each event is on disk before the node sends the resulting messages.  After a crash, the node replays
the events, reaches the same state, and signs the same messages, so it never contradicts itself.  A
node that cannot write its journal must stop.

Periodically the node also writes a checkpoint of the protocol state, from which replay starts.
Once the file is large, the next checkpoint begins a new file.  The previous file is kept for
inspection.

An upgrade can change the protocol, so that a replay no longer shows what the node has signed.  The
journal therefore also records the first ballot in which the node has not signed anything yet
(:class:`.UnsignedBallotEntry`).  After such an upgrade, the node continues in that ballot, where it
cannot contradict itself.

A file consists of blocks, each with a length, a checksum, and entries written together.  An
incomplete last block does not count as damage, because a crash or power failure can leave one.

The first entry of a file names its format and the PoQI release (:class:`.WriterEntry`).  Each
membership change begins a new file.  The formats are:

- 1: written by PoQI 0.1, without a :class:`.WriterEntry`
- 2: with a :class:`.WriterEntry` that does not name the epoch
- 3: the usual format
- 4: written after an upgrade that changed the protocol; PoQI 0.2 cannot read it
"""

import os
import re
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

from msgspec import DecodeError, msgpack, structs

from poqi_cluster.config import CLUSTER_FILE, NodeFolder
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.network.wire import StateFrame
from poqi_cluster.storage.lock import LOCK, lock_folder
from poqi_cluster.storage.outdated import refuse_if_marked
from poqi_cluster.storage.records import (
    AnyEntry,
    FlushedEntry,
    JournalEntry,
    UnsignedBallotEntry,
    WriterEntry,
)
from poqi_common.fileio import flush_file, flush_folder
from poqi_common.ownership import inherit_owner
from poqi_core import BEHAVIOUR
from poqi_core.version import __version__, too_new_error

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


JOURNAL = "journal"
UNUSED_JOURNAL = b"unused\n"
"""Content of the journal before the first start of the node."""
EARLIER_JOURNAL = "journal.1"
_NEXT_JOURNAL = "journal.new"

_FORMAT, _USUAL_FORMAT = 4, 3

_LONGEST_JOURNAL = 1 << 24
"""Size of a journal file in bytes after which a new file begins."""

WRITER = WriterEntry(_USUAL_FORMAT, __version__, BEHAVIOUR)
"""First entry of each file that this version of PoQI writes."""


class Journal:
    """A node's journal (write-ahead log), open for writing.

    Appends are atomic: after a crash, the file contains all entries of a call or none.
    """

    def __init__(self, folder: NodeFolder) -> None:
        """Open the journal in a node's folder, and truncate an incomplete last entry.

        Raises:
            ClusterError: the journal is lost, damaged, known to be an old copy or cannot be
                written, or the node is already running.
        """
        refuse_if_marked(folder)
        self.path = folder.path / JOURNAL
        self._writer = structs.replace(WRITER, epoch=folder.cluster.epoch)
        self._unsigned: UnsignedBallotEntry | None = None
        has_run = folder.has_journal or (folder.path / LOCK).exists()
        self._lock = lock_folder(folder.path)
        with trying_to("write", self.path):
            following = self.path.with_name(_NEXT_JOURNAL)
            if following.exists() and not self.path.exists():
                following.replace(self.path)  # The node was killed before it did so.
            data = self.path.read_bytes() if self.path.exists() else b""
            if not data and has_run:
                raise ClusterError(
                    f"{self.path} is lost, and without it the node could contradict its earlier "
                    "signatures; leave it stopped, and give it new keys: poqi cluster replace"
                )
            if data in (b"", UNUSED_JOURNAL):
                self._begin_file()
            elif self._is_of_earlier_epoch():
                self._begin_file(keep_old=True)
            else:
                self.size = size_of(data, self.path)
                """Size of the file in bytes."""
                self._file: BinaryIO = self.path.open("ab", buffering=0)
                self._file.truncate(self.size)
                self.flush()

    def _is_of_earlier_epoch(self) -> bool:
        """Return whether the members have changed since the journal was written.

        Raises:
            ClusterError: the journal is from a later epoch than ``cluster.toml``.
        """
        epoch = _epoch_of(self.path)
        if epoch > self._writer.epoch:
            raise ClusterError(
                f"{self.path} belongs to epoch {epoch} of the cluster, but {CLUSTER_FILE} "
                f"describes epoch {self._writer.epoch}; copy {CLUSTER_FILE} and epochs.json from "
                "another node"
            )
        return epoch < self._writer.epoch

    @property
    def is_full(self) -> bool:
        """Whether the next checkpoint begins a new file."""
        return self.size > _LONGEST_JOURNAL

    @property
    def is_lost(self) -> bool:
        """Whether the file at :attr:`path` is missing, or differs from the one being written."""
        try:
            found = self.path.stat()
        except FileNotFoundError:
            return True
        is_open_file = os.path.samestat(found, os.fstat(self._file.fileno()))
        return not is_open_file or found.st_size != self.size

    def note_writer(self, signs_from: int) -> None:
        """Record in the journal which PoQI release runs the node.

        ``signs_from`` is recorded too: the node signs nothing about inputs with a lower number.

        Raises:
            ClusterError: the disk is full or fails.
        """
        self._writer = structs.replace(self._writer, signs_from=signs_from)
        if latest_writer(self.path) != self._writer:
            self.append([self._writer])

    def note_unsigned_ballot(self, ballot: UnsignedBallotEntry) -> None:
        """Record that the node has entered a new ballot after an upgrade changed the protocol.

        On its next start, the node begins in this ballot and replays only later events.

        Raises:
            ClusterError: the disk is full or fails.
        """
        self._writer = structs.replace(self._writer, format=_FORMAT)
        self.append([self._writer, ballot.state, ballot.state, ballot], ballot)

    def append(
        self, written: Sequence[AnyEntry], ballot: UnsignedBallotEntry | None = None
    ) -> None:
        """Append entries to the journal; call :meth:`flush` to wait for the disk.

        If the file is over its size limit, a checkpoint among the entries begins a new file.

        Raises:
            ClusterError: the disk is full or fails.
        """
        begins = [index for index, entry in enumerate(written) if isinstance(entry, StateFrame)]
        with trying_to("write", self.path):
            if begins and self.is_full:
                self._write(written[: begins[-1]])
                self.flush()
                self._file.close()
                self._begin_file(written[begins[-1] :], ballot, keep_old=True)
            else:
                self._write(written, ballot)

    def _write(
        self, written: Sequence[AnyEntry], ballot: UnsignedBallotEntry | None = None
    ) -> None:
        is_new = ballot is not None and ballot != self._unsigned
        ending = FlushedEntry(self._flushed, ballot if is_new and ballot else True)
        data = block_of((*written, ending))
        if self._file.write(data) != len(data):
            raise ClusterError(f"cannot write {self.path}: the disk is full")
        self.size += len(data)
        self._unsigned = ballot or self._unsigned

    def flush(self) -> None:
        """Wait until all entries are on disk.

        Raises:
            ClusterError: the disk fails.
        """
        with trying_to("write", self.path):
            flush_file(self._file.fileno())
        self._flushed = self.size

    def _begin_file(
        self,
        written: Sequence[AnyEntry] = (),
        ballot: UnsignedBallotEntry | None = None,
        *,
        keep_old: bool = False,
    ) -> None:
        """Switch to a new journal file that begins with the entries ``written``.

        The old file is kept only if ``keep_old`` is True.  If the node is killed during the switch,
        at least one of the two files is complete on disk.
        """
        following = self.path.with_name(_NEXT_JOURNAL)
        self._file = following.open("wb", buffering=0)
        inherit_owner(following)
        self.size, self._flushed, self._unsigned = 0, 0, None
        self._write([self._writer])
        self._write(written, ballot)
        self.flush()
        if keep_old:
            self.path.replace(self.path.with_name(EARLIER_JOURNAL))
        following.replace(self.path)
        flush_folder(self.path.parent)

    def close(self) -> None:
        """Close the file, and unlock the folder of the node."""
        self._file.close()
        self._lock.close()


def all_entries(path: Path) -> Iterator[AnyEntry]:
    """Yield all entries of a journal.

    Raises:
        ClusterError: the journal is damaged, or was written by a later release.
    """
    for block in blocks(path, path.read_bytes() if path.exists() else b""):
        try:
            decoded = entries_in(block)
        except DecodeError as error:
            raise ClusterError(f"{path} has an entry that is not valid: {error}") from None
        writer = decoded[0] if decoded else None
        if isinstance(writer, WriterEntry) and writer.format > _FORMAT:
            reason = too_new_error(writer.format, _FORMAT, writer.release)
            raise ClusterError(f"{path} cannot be used: {reason}")
        yield from decoded


def entries(path: Path) -> Iterator[JournalEntry]:
    """Yield the events and checkpoints in a journal, skipping the file's own metadata entries.

    Raises:
        ClusterError: the journal is damaged, or was written by a later release.
    """
    for entry in all_entries(path):
        if not isinstance(entry, WriterEntry | FlushedEntry):
            yield entry


def _files(folder: Path) -> tuple[Path, ...]:
    """Return the journal files since the last membership change, the latest file first."""
    latest, earlier = folder / JOURNAL, folder / EARLIER_JOURNAL
    return (latest, earlier) if _epoch_of(latest) == _epoch_of(earlier) else (latest,)


def _epoch_of(path: Path) -> int:
    """Return the epoch in which a journal file was begun."""
    first = next(all_entries(path), None)
    return first.epoch if isinstance(first, WriterEntry) else 0


def inodes(folder: Path) -> list[int | None]:
    """Identify the earlier and the latest journal file, to notice if the node begins a new one."""
    files = folder / EARLIER_JOURNAL, folder / JOURNAL
    return [file.stat().st_ino if file.exists() else None for file in files]


def whole_journal(folder: Path) -> list[JournalEntry]:
    """Return all events and checkpoints of the current epoch in a node's journal files.

    The node may keep writing meanwhile.

    Raises:
        ClusterError: a file is damaged, or was written by a later release.
    """
    while True:
        before = inodes(folder)
        journal = [entry for file in _files(folder)[::-1] for entry in entries(file)]
        if before == inodes(folder):
            return journal  # No new file was begun while reading.


def latest_entries(folder: Path, needed: int | None = None) -> list[JournalEntry]:
    """Return the latest entries of a node's journal, from which the node restores its state.

    They begin with the second-to-last checkpoint, since other nodes may need the proofs of the
    latest decisions; or earlier, if the journal reaches back to the sample ``needed``.
    """
    found: list[JournalEntry] = []
    usual: list[JournalEntry] = []
    for file in _files(folder):
        found = [*entries(file), *found]
        states = [(at, one.sample) for at, one in enumerate(found) if isinstance(one, StateFrame)]
        usual = found[states[-2][0] :] if len(states) > 1 else found
        for index, sample in reversed(states[:-1]):
            if needed is None or sample <= needed:
                return found[index:]
    return usual


def latest_unsigned_ballot(path: Path) -> UnsignedBallotEntry | None:
    """Return the latest :class:`.UnsignedBallotEntry` in a journal, or None."""
    found: UnsignedBallotEntry | None = None
    for entry in all_entries(path):
        if isinstance(entry, FlushedEntry) and entry.unsigned_ballot is not True:
            found = entry.unsigned_ballot or None
    return found


def has_run(folder: Path) -> bool:
    """Return whether the node of a folder has ever run."""
    path = folder / JOURNAL
    return path.exists() and path.read_bytes() != UNUSED_JOURNAL


def outdated_release(folder: NodeFolder) -> str | None:
    """Return the release that wrote a node's journal, if its format is old; else None."""
    if has_run(folder.path):
        writer = latest_writer(folder.path / JOURNAL)
        return writer.release if writer.format < _USUAL_FORMAT else None
    return None if folder.has_journal else WriterEntry().release


def latest_writer(path: Path) -> WriterEntry:
    """Return the entry that says which version of PoQI wrote the end of a journal."""
    writers = [entry for entry in all_entries(path) if isinstance(entry, WriterEntry)]
    return writers[-1] if writers else WriterEntry()
