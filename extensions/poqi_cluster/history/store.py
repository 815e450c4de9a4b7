"""``history.sqlite``, the file in which a node keeps its history.

The tables ``leaves``, ``bodies`` and ``search`` have a row for each entry.  ``subtrees`` has the
hash of each complete subtree of a tile or more, and ``state`` one row with the end of the history.
Pruning deletes the oldest bodies, and later the oldest leaves.  The subtrees stay.  ``clock`` says
how the clock has moved while the node ran (:mod:`.pruning`), and ``limits`` which limits it had.

Entries are written about once a second, in one transaction.  Until then the journal has them.
"""

import os
import sqlite3
import struct
import zlib
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple, Self

from msgspec import Struct, structs

from poqi_cluster.errors import ClusterError, DiskFullError
from poqi_cluster.history.checkpoint import history_id
from poqi_cluster.history.entry import PREFIX
from poqi_cluster.history.ledger import Ledger, Span, Tree, spans
from poqi_cluster.history.tree import SHA256, TILE, completed_by, halves, read_leaf, with_leaves
from poqi_cluster.network.wire import HASH_BYTES, HistoryEntry
from poqi_common.ownership import inherit_owner
from poqi_core.version import too_new_error

HISTORY_FILE = "history.sqlite"

HISTORY_FILES = "history*.sqlite"
"""Pattern for the history in a node's folder, and for those from before a recovery."""


def earlier_file(origin: str) -> str:
    """Return the name under which a node keeps a history once another has begun."""
    return HISTORY_FILES.replace("*", f".{history_id(origin)}")


_FORMAT = 1

_TABLES = f"""
    BEGIN;
    CREATE TABLE state(origin TEXT, size INTEGER, peaks BLOB, epoch INTEGER, sample INTEGER,
        first_leaf INTEGER, first_body INTEGER, checkpoint TEXT);
    CREATE TABLE leaves(position INTEGER PRIMARY KEY, leaf BLOB);
    CREATE TABLE bodies(position INTEGER PRIMARY KEY, body BLOB, proof BLOB);
    CREATE TABLE search(position INTEGER PRIMARY KEY, time REAL, checksum INTEGER, requests BLOB);
    CREATE TABLE subtrees(first INTEGER, until INTEGER, hash BLOB, PRIMARY KEY(first, until))
        WITHOUT ROWID;
    INSERT INTO state VALUES ('', 0, x'', -1, -1, 0, 0, '');
    PRAGMA user_version = {_FORMAT};
    COMMIT;
"""

_ENTRIES = """
    SELECT position, CAST(ifnull(leaf, '') AS BLOB), CAST(ifnull(body, '') AS BLOB),
        CAST(ifnull(proof, '') AS BLOB), CAST(ifnull(requests, '') AS BLOB),
        CAST(ifnull(time, 0) AS REAL), checksum
    FROM leaves LEFT JOIN bodies USING (position) LEFT JOIN search USING (position)
    WHERE position >= ? AND position < ? ORDER BY position
"""
"""Query for a range of entries.  The casts let an audit report a row of the wrong type."""

_LAST_OLD = """
    SELECT ifnull(max(position), 0) FROM search
    WHERE time < ?2 AND length(requests) AND position <= ifnull(
        (SELECT position FROM search WHERE position <= ?1 AND time BETWEEN ?2 AND ?3
            ORDER BY position LIMIT 1),
        ?1)
"""
"""Query for the last of the first decisions that are before a time, up to a position.  Entries
after a second time, which is in the future, do not count."""

_COMPRESSED_FROM, _ZLIB = 512, b"x"
"""Size in bytes from which a body is compressed, and the first byte that it then has."""

_BYTES_PER_LEAF = 100
"""Approximate space that a leaf takes in the file."""

_PRUNED_AT_ONCE, _STEP = 8 * TILE, 16
"""Maximum number of bodies that are pruned in one transaction, and the number that are pruned
before the size is measured again."""


class Extent(Struct, frozen=True):
    """Which entries of a history a node has.

    Attributes:
        origin: the name of the history.
        size: the number of entries, including the pruned ones.
        first_leaf: the position from which the node has all leaves.
        first_body: the position from which the node has all bodies.
        checkpoint: the latest head that more than f nodes have signed; "" if there is none yet.
    """

    origin: str = ""
    size: int = 0
    first_leaf: int = 0
    first_body: int = 0
    checkpoint: str = ""


class Page(Struct, frozen=True):
    """Consecutive entries of a history, and the extent that it had when they were read."""

    entries: tuple[HistoryEntry, ...]
    extent: Extent


class ClockPeriod(NamedTuple):
    """Range of the seconds that a node has run, in which its clock was ``offset`` ahead.

    It ends at ``until``.  The entries from the position ``first`` on may be from it, or later.
    """

    first: int
    until: float
    offset: float


class LimitsPeriod(Struct, frozen=True):
    """Limits that a node has had since ``time``, when its history had ``first`` entries."""

    first: int
    time: float
    days: float
    gigabytes: float


class HistoryFile:
    """A history file, open for reading.  Its node may be writing it meanwhile.

    All methods raise a :class:`.ClusterError` if the file cannot be read.
    """

    _verb = "read"
    _lacks_tables = False

    def __init__(self, path: Path) -> None:
        self.path = path
        with self._errors():
            self._database = self._connect()
            try:
                self._prepare()
            except BaseException:
                self._database.close()
                raise

    def _connect(self) -> sqlite3.Connection:
        # SQLite needs files of its own beside one that may change, so not on a read-only disk.
        path = self.path.resolve()
        may_change = os.access(path.parent, os.W_OK) or Path(f"{path}-wal").exists()
        return sqlite3.connect(f"{path.as_uri()}?mode=ro&immutable={not may_change:d}", uri=True)

    def _prepare(self) -> None:
        found = self._number("PRAGMA user_version")
        self._lacks_tables = not found  # One transaction writes the tables and the format.
        if found > _FORMAT:
            raise ClusterError(f"{self.path} cannot be used: {too_new_error(found, _FORMAT, '')}")

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError, ValueError, TypeError) as error:
            told = f"cannot {self._verb} {self.path}: {error}"
            if self._verb == "write" and not isinstance(error, sqlite3.OperationalError | OSError):
                told += "; move the damaged file away, and the node fetches it from its peers"
            elif self._lacks_tables:
                told += "; a plain copy of a running node's file is not whole, but a backup is"
            is_full = getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL
            raise (DiskFullError if is_full else ClusterError)(told) from None

    def _number(self, query: str, *values: float) -> int:
        (found,) = self._database.execute(query, values).fetchone()
        return int(found)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *failure: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file."""
        self._database.close()

    def extent(self) -> Extent:
        """Return which entries the file has."""
        with self._errors():
            query = "SELECT origin, size, first_leaf, first_body, checkpoint FROM state"
            origin, *numbers, checkpoint = self._database.execute(query).fetchone()
            size, first_leaf, first_body = map(int, numbers)
            return Extent(str(origin), size, first_leaf, first_body, str(checkpoint))

    def ledger(self) -> Ledger[bytes]:
        """Return the end of the history in the file."""
        with self._errors():
            query = "SELECT origin, size, peaks, epoch, sample FROM state"
            origin, size, peaks, epoch, sample = self._database.execute(query).fetchone()
            hashes = (peaks[one : one + HASH_BYTES] for one in range(0, len(peaks), HASH_BYTES))
            return Ledger(origin, Tree(size, tuple(hashes)), epoch, sample)

    def page(self, begin: int, end: int, most_bytes: int) -> Page:
        """Return the entries ``range(begin, end)``, up to a missing row or about ``most_bytes``."""
        entries: list[HistoryEntry] = []
        with self._errors(), closing(self._database.execute(_ENTRIES, (begin, end))) as rows:
            for position, leaf, body, proof, index, time, checksum in rows:
                if position != begin + len(entries) or most_bytes <= 0:
                    break
                known = time if checksum == _checksum(time) else 0.0
                entries.append(HistoryEntry(leaf, _unpacked(body), proof, index, known))
                most_bytes -= len(leaf) + len(entries[-1].body) + len(proof)
        # Read afterwards, the extent accounts for whatever was pruned before the rows were read.
        return Page(tuple(entries), self.extent())

    def leaves(self, begin: int, end: int) -> list[bytes]:
        """Return the leaves that the file has of the entries ``range(begin, end)``."""
        query = "SELECT CAST(leaf AS BLOB) FROM leaves WHERE position >= ? AND position < ?"
        with self._errors():
            rows = self._database.execute(query + " ORDER BY position", (begin, end))
            return [leaf or b"" for (leaf,) in rows]

    def hashes(self, subtrees: Sequence[Span]) -> tuple[bytes, ...]:
        """Return the hash of each subtree; an empty one if the file lacks what it depends on."""
        with self._errors():
            return tuple(self._hash(*subtree) for subtree in subtrees)

    def _hash(self, begin: int, end: int) -> bytes:
        size = end - begin
        if size < TILE:
            tree = with_leaves(Tree(), self.leaves(begin, end))
            return tree.root(SHA256) if tree.size == size else b""
        if size.bit_count() == 1:
            query = "SELECT CAST(hash AS BLOB) FROM subtrees WHERE first = ? AND until = ?"
            (found,) = self._database.execute(query, (begin, end)).fetchone() or (b"",)
            return bytes(found)
        left, right = (self._hash(*half) for half in halves(begin, end))
        return left and right and SHA256.join(left, right)

    def tiles(self, since: float, until: float, request: bytes) -> tuple[int, ...]:
        """Return the numbers of the tiles that have an entry of this time with this ``request``.

        ``request`` is the hash of a request, or empty for any.
        """
        query = f"""SELECT DISTINCT position / {TILE} FROM search
            WHERE time >= ? AND time < ? AND (length(?3) = 0 OR instr(requests, ?3))"""
        with self._errors():
            rows = self._database.execute(query, (since, until, request[:PREFIX]))
            return tuple(tile for (tile,) in rows)

    def position(self, sample: int) -> int:
        """Return the position of the first entry that ends after ``sample``, among those kept."""
        extent, query = self.extent(), "SELECT leaf FROM leaves WHERE position = ?"

        def ends_later(position: int) -> bool:
            (leaf,) = self._database.execute(query, (position,)).fetchone() or (b"",)
            return read_leaf(leaf).following > sample

        with self._errors():
            return bisect_left(range(extent.size), True, extent.first_leaf, key=ends_later)

    def limits(self) -> tuple[LimitsPeriod, ...]:
        """Return the limits that the node has had, in order; a file of PoQI 0.5 has none."""
        with self._errors():
            if not self._number("SELECT count(*) FROM sqlite_master WHERE name = 'limits'"):
                return ()
            rows = self._database.execute("SELECT * FROM limits ORDER BY rowid")
            return tuple(LimitsPeriod(int(first), *map(float, rest)) for first, *rest in rows)

    def size_in_bytes(self) -> int:
        """Return the size of the pages that are in use."""
        with self._errors():
            pages = self._number("PRAGMA page_count") - self._number("PRAGMA freelist_count")
            return pages * self._number("PRAGMA page_size")

    def damage(self, most_bytes: int) -> str:
        """Return what SQLite finds wrong with a file of up to ``most_bytes``; "" if nothing."""
        if self.size_in_bytes() > most_bytes:
            return ""
        try:
            (found,) = self._database.execute("PRAGMA quick_check(1)").fetchone()
        except sqlite3.DatabaseError as error:
            found = error
        return "" if found == "ok" else str(found).splitlines()[-1]

    def copy_to(self, path: Path) -> None:
        """Write a consistent copy of the file to the new file ``path``."""
        with self._errors():
            path.touch(0o600)
            self._database.execute("VACUUM INTO ?", (str(path),))


def _checksum(time: float) -> int:
    """Return what shows that a time in the search index is damaged."""
    return zlib.crc32(struct.pack(">d", time))


def _unpacked(body: bytes) -> bytes:
    with suppress(zlib.error):  # The hash in the leaf will show that the body is damaged.
        return zlib.decompress(body) if body.startswith(_ZLIB) else body
    return body


def _packed(body: bytes) -> bytes:
    return zlib.compress(body, 1) if len(body) >= _COMPRESSED_FROM else body


def stored_bytes(entry: HistoryEntry) -> int:
    """Return about how many bytes an entry takes in the file."""
    return _BYTES_PER_LEAF + len(_packed(entry.body)) + len(entry.proof) + len(entry.index)


def are_too_many_leaves(bare: int, size: float) -> bool:
    """Return whether ``bare`` leaves without bodies make a node prune a tile at this ``size``."""
    return bare > TILE and 2 * bare * _BYTES_PER_LEAF > size


class HistoryStore(HistoryFile):
    """A history file, open for its node to write.

    Attributes:
        end: the end of the history, including the entries that :meth:`save` has not written yet.
        first_leaf: as in :class:`Extent`.
        first_body: as in :class:`Extent`.
        checkpoint: as in :class:`Extent`; the node sets it.
        saved: the number of entries that are written.
    """

    _verb = "write"

    def __init__(self, path: Path) -> None:
        """Open or create the file."""
        super().__init__(path)
        self.end, extent = self.ledger(), self.extent()
        self.first_leaf, self.first_body = extent.first_leaf, extent.first_body
        self.checkpoint = extent.checkpoint
        self._entries: list[tuple[int, HistoryEntry]] = []
        self._subtrees: dict[Span, bytes] = {}
        self._saved, self.saved = self._state(), extent.size
        self._opened = path.stat()

    @property
    def is_lost(self) -> bool:
        """Whether the file was deleted or replaced since it was opened."""
        try:
            return not os.path.samestat(self.path.stat(), self._opened)
        except OSError:
            return True

    def _connect(self) -> sqlite3.Connection:
        self.path.touch(0o600)
        inherit_owner(self.path)  # SQLite gives its other files the owner of this one.
        return sqlite3.connect(self.path)

    def _prepare(self) -> None:
        super()._prepare()
        is_new, self._lacks_tables = self._lacks_tables, False
        if is_new:
            self._database.execute("PRAGMA auto_vacuum = FULL")
        self._database.execute("PRAGMA journal_mode = WAL")
        self._database.execute("PRAGMA synchronous = FULL")
        self._database.execute(f"PRAGMA journal_size_limit = {1 << 22}")
        if is_new:
            self._database.executescript(_TABLES)
        self._database.execute("CREATE TABLE IF NOT EXISTS clock(first, until, ahead)")
        self._database.execute("CREATE TABLE IF NOT EXISTS limits(first, time, days, gigabytes)")

    def _state(self) -> tuple[object, ...]:
        origin, (size, peaks), epoch, sample = self.end
        kept = self.first_leaf, self.first_body, self.checkpoint
        return origin, size, b"".join(peaks), epoch, sample, *kept

    def append(self, entry: HistoryEntry, after: Ledger[bytes]) -> None:
        """Add the next entry; ``after`` is the end of the history with it."""
        size = after.tree.size
        self._entries.append((size - 1, entry))
        if not entry.body:
            self.first_body = size
        self._subtrees |= completed_by(self.end.tree, entry.leaf)
        self.end = after

    def skip_to(self, tree: Tree[bytes]) -> None:
        """Continue after ``tree``, a whole number of tiles, as the peers have pruned its leaves."""
        self.end = self.end._replace(tree=tree)
        self.first_leaf = self.first_body = tree.size
        self._subtrees.update(zip(spans(0, tree.size), tree.peaks, strict=True))

    def save(self) -> None:
        """Write what is new, and wait for the disk.

        Raises:
            ClusterError: the disk is full or fails; the file is as it was before.
        """
        if self._state() != self._saved:
            with self._errors(), self._database:
                self._write()
            self._entries, self._subtrees, self._saved = [], {}, self._state()
            self.saved = self.end.tree.size

    def _write(self) -> None:
        whole = [(position, entry) for position, entry in self._entries if entry.body]
        rows: dict[str, Sequence[tuple[object, ...]]] = {
            "leaves VALUES (?, ?)": [(position, one.leaf) for position, one in self._entries],
            "bodies VALUES (?, ?, ?)": [(at, _packed(one.body), one.proof) for at, one in whole],
            "search VALUES (?, ?, ?, ?)": [
                (at, one.time, _checksum(one.time), one.index) for at, one in whole
            ],
            "subtrees VALUES (?, ?, ?)": [(*span, one) for span, one in self._subtrees.items()],
        }
        for table, values in rows.items():
            self._database.executemany(f"INSERT OR REPLACE INTO {table}", values)
        self._database.execute("DELETE FROM state")
        self._database.execute("INSERT INTO state VALUES (?, ?, ?, ?, ?, ?, ?, ?)", self._state())

    def last_time(self) -> float:
        """Return the time of the last entry; 0 if it is not known."""
        self.save()
        last = self.page(self.saved - 1, self.saved, 1).entries
        return last[0].time if last else 0.0

    def set_times(self, times: Mapping[int, float]) -> None:
        """Let searches find the entries at these positions under other times."""
        rows = [(time, _checksum(time), position) for position, time in times.items()]
        with self._errors(), self._database:
            query = "UPDATE search SET time = ?, checksum = ? WHERE position = ?"
            self._database.executemany(query, rows)

    def clock_periods(self) -> list[ClockPeriod]:
        """Return what :meth:`save_clock_periods` has written."""
        with self._errors():
            rows = self._database.execute("SELECT * FROM clock ORDER BY rowid")
            return [
                ClockPeriod(int(first), float(until), float(ahead)) for first, until, ahead in rows
            ]

    def save_clock_periods(self, periods: Sequence[ClockPeriod]) -> None:
        """Write how the clock has moved."""
        with self._errors(), self._database:
            self._database.execute("DELETE FROM clock")
            self._database.executemany("INSERT INTO clock VALUES (?, ?, ?)", periods)

    def note_limits(self, period: LimitsPeriod) -> None:
        """Write that the node has other limits from now on."""
        with self._errors(), self._database:
            self._database.execute(
                "INSERT INTO limits VALUES (?, ?, ?, ?)", structs.astuple(period)
            )

    def add_subtrees(self, subtrees: Mapping[Span, bytes]) -> None:
        """Write verified hashes of subtrees whose leaves the node has never had."""
        rows = [(*span, one) for span, one in subtrees.items()]
        with self._errors(), self._database:
            self._database.executemany("INSERT OR REPLACE INTO subtrees VALUES (?, ?, ?)", rows)

    @contextmanager
    def _pruning(self) -> Iterator[None]:
        self.save()
        with self._errors(), self._database:
            yield
            if self._state() != self._saved:
                self._write()
        self._saved = self._state()

    def prune_before(self, time: float, future: float, prunable: int) -> bool:
        """Delete some of the first ``prunable`` bodies before ``time``; return whether more can go.

        The last old decision stays: its signed time shows an auditor that the others were old.  An
        entry whose time is after ``future`` is as old as those that follow it.
        """
        with self._pruning():
            most = self.first_body + _PRUNED_AT_ONCE
            self._delete_bodies(self._number(_LAST_OLD, min(prunable, most), time, future))
        return self.first_body == most

    def prune_to(self, size: float, prunable: int) -> bool:
        """Shrink the file towards ``size`` bytes; return whether more can go.

        Only the first ``prunable`` bodies can go, and leaves only if they take half of the room.
        """
        with self._pruning():
            for _ in range(_PRUNED_AT_ONCE // _STEP):
                if self.size_in_bytes() <= size:
                    return False
                if are_too_many_leaves(self.first_body - self.first_leaf, size):
                    self.first_leaf += TILE
                    self._database.execute(
                        "DELETE FROM leaves WHERE position < ?", (self.first_leaf,)
                    )
                elif self.first_body >= prunable:
                    return False
                else:
                    self._delete_bodies(min(prunable, self.first_body + _STEP))
        return True

    def _delete_bodies(self, end: int) -> None:
        if end > self.first_body:
            self.first_body = end
            for table in "bodies", "search":
                self._database.execute(f"DELETE FROM {table} WHERE position < ?", (end,))
