"""Questions about a history, which ``GET /v1/history/NAME`` answers for whoever may audit.

An auditor can also put them to the file of a node that is not running.
"""

import math
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, ClassVar, get_args

from msgspec import Meta, Struct, convert

from poqi_cluster.history.ledger import Span
from poqi_cluster.history.store import Extent, HistoryFile, LimitsPeriod, Page
from poqi_cluster.history.tree import TILE, bundle_of
from poqi_cluster.network.wire import Position

_MOST_BYTES = 1 << 22
"""Bytes of entries after which an answer ends."""

_MOST_CHECKED = 1 << 30
"""Bytes up to which the structure of a file can be checked before an auditor gives up waiting."""


class HistoryQuery[Found: Struct](Struct, frozen=True, forbid_unknown_fields=True):
    """A question; its fields are the parameters of the route :attr:`route`."""

    route: ClassVar[str]

    def answer(self, file: HistoryFile) -> Found:
        """Return the answer of a history file."""
        raise NotImplementedError

    def answer_from(self, path: Path) -> Found:
        """Open a history file, and return its answer.

        Raises:
            ClusterError: the file cannot be read.
        """
        with HistoryFile(path) as file:
            return self.answer(file)


class ExtentQuery(HistoryQuery[Extent], frozen=True):
    """Question for the latest checkpoint, and for the entries that the node has."""

    route = "checkpoint"

    def answer(self, file: HistoryFile) -> Extent:
        """Return the extent of the history."""
        return file.extent()


class EntriesQuery(HistoryQuery[Page], frozen=True):
    """Question for up to ``count`` entries from the position ``first`` on."""

    route = "entries"
    first: Position
    count: Annotated[int, Meta(ge=1, le=TILE)] = TILE

    def answer(self, file: HistoryFile) -> Page:
        """Return as many of the entries as fit into one answer."""
        return file.page(self.first, self.first + self.count, _MOST_BYTES)


class SubtreeHashes(Struct, frozen=True):
    """The hash of each subtree that was asked for; empty if the node cannot compute it."""

    hashes: tuple[bytes, ...]


class HashesQuery(HistoryQuery[SubtreeHashes], frozen=True):
    """Question for the hashes of up to 256 subtrees, such as ``0-256,256-300``.

    Proofs of inclusion and of consistency consist of such hashes.
    """

    route = "hashes"
    subtrees: Annotated[str, Meta(pattern=r"^\d{1,18}-\d{1,18}(,\d{1,18}-\d{1,18}){0,255}$")]

    def __post_init__(self) -> None:
        """Check the ranges.

        Raises:
            ValueError: one of them is not a subtree.
        """
        for begin, end in self._spans():
            if begin >= end or begin % (1 << (end - begin - 1).bit_length()):
                raise ValueError(f"the entries {begin}-{end} do not form a subtree")

    def _spans(self) -> list[Span]:
        ranges = (one.split("-") for one in self.subtrees.split(","))
        return [(int(begin), int(end)) for begin, end in ranges]

    def answer(self, file: HistoryFile) -> SubtreeHashes:
        """Return the hashes."""
        return SubtreeHashes(file.hashes(self._spans()))


class FoundTiles(Struct, frozen=True):
    """The numbers of the tiles that may have what was looked for; tile 1 begins with entry 256."""

    tiles: tuple[Position, ...]


class SearchQuery(HistoryQuery[FoundTiles], frozen=True):
    """Question for the tiles with the decision about a ``sample``, or else with some requests.

    Attributes:
        since: the earliest time, in seconds since 1970.
        until: the time before which the requests were recorded.
        request: the hash of a request in hex; "" for any.
    """

    route = "search"
    since: float = 0.0
    until: float = math.inf
    request: Annotated[str, Meta(pattern="^([0-9a-f]{64})?$")] = ""
    sample: Position | None = None

    def answer(self, file: HistoryFile) -> FoundTiles:
        """Return the tiles."""
        if self.sample is not None:
            return FoundTiles((file.position(self.sample) // TILE,))
        return FoundTiles(file.tiles(self.since, self.until, bytes.fromhex(self.request)))


class FileDamage(Struct, frozen=True):
    """What SQLite finds wrong with the structure of a file; "" if nothing."""

    damage: str


class DamageQuery(HistoryQuery[FileDamage], frozen=True):
    """Question for damage that reading the entries may not show.  Large files are not checked."""

    route = "damage"

    def answer(self, file: HistoryFile) -> FileDamage:
        """Return the first damage that is found."""
        return FileDamage(file.damage(_MOST_CHECKED))


class NotedLimits(Struct, frozen=True):
    """The limits by which a node has pruned, each until the next."""

    limits: tuple[LimitsPeriod, ...]


class LimitsQuery(HistoryQuery[NotedLimits], frozen=True):
    """Question for the limits that the node has had."""

    route = "limits"

    def answer(self, file: HistoryFile) -> NotedLimits:
        """Return the limits in their order."""
        return NotedLimits(file.limits())


AnyQuery = ExtentQuery | EntriesQuery | HashesQuery | SearchQuery | DamageQuery | LimitsQuery

_QUERIES = {kind.route: kind for kind in get_args(AnyQuery)}


def query_of(route: str, parameters: Mapping[str, str]) -> AnyQuery:
    """Return the question of an HTTP request.

    Raises:
        KeyError: there is no such route.
        ValueError: a parameter is missing or wrong.
    """
    query: AnyQuery = convert(dict(parameters), _QUERIES[route], strict=False)
    return query


_TILE_PATH = re.compile(
    r"tile/(entries|[0-6])/((?!x000)(?:x[0-9]{3}/){0,5}[0-9]{3})(?:\.p/([1-9][0-9]{0,2}))?"
)


def tile_in(file: Path, name: str) -> bytes | None:
    """Return what C2SP's ``tlog-tiles`` has at a path such as ``tile/0/x001/234.p/5``, or None.

    Raises:
        ClusterError: the history ``file`` cannot be read.
    """
    path = _TILE_PATH.fullmatch(name)
    if path is None or int(path[3] or 0) >= TILE:
        return None
    first, count = int(re.sub("[x/]", "", path[2])) * TILE, int(path[3] or TILE)
    width = 1 if path[1] == "entries" else TILE ** int(path[1])
    with HistoryFile(file) as history:
        if (first + count) * width > history.extent().size:
            return None
        if path[1] == "entries":
            leaves = history.leaves(first, first + count)
            return bundle_of(leaves) if len(leaves) == count else None
        subtrees = [(at * width, (at + 1) * width) for at in range(first, first + count)]
        hashes = history.hashes(subtrees)
    return b"".join(hashes) if all(hashes) else None
