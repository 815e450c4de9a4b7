"""One node's copy of a history: asked over HTTPS, or read from its file."""

from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlencode

from msgspec import Struct, ValidationError, convert, structs

from poqi_cluster.client.https import NodeRequests, UnreachableError
from poqi_cluster.errors import ClusterError
from poqi_cluster.history import ledger
from poqi_cluster.history.ledger import Head, Span, Tree, spans
from poqi_cluster.history.queries import (
    DamageQuery,
    EntriesQuery,
    ExtentQuery,
    FileDamage,
    FoundTiles,
    HashesQuery,
    HistoryQuery,
    LimitsQuery,
    NotedLimits,
    SearchQuery,
    SubtreeHashes,
)
from poqi_cluster.history.store import Extent, HistoryFile, LimitsPeriod, Page
from poqi_cluster.history.tree import SHA256
from poqi_cluster.network.wire import HistoryEntry
from poqi_common.words import counted

PATIENCE = 60.0
"""Timeout in seconds for a node's answer; a search can read a large file."""


class Replica:
    """The history as one node has it.

    Attributes:
        name: such as "node 2", for messages.
        file: the file that is read; None if the running node is asked.
        extent: which entries it had when it was last asked.
        failure: why it cannot be read at all; None if it can.
        is_silent: whether the node has left a question unanswered that others have answered.
        patience: the timeout in seconds for each question that is quick to answer.
    """

    def __init__(
        self, name: str, file: Path | None, node: tuple[NodeRequests, int] | None = None
    ) -> None:
        """Open ``file``; or prepare to ask a ``node``, with its file in case it does not answer."""
        self.name, self._node = name, node
        self.file: Path | None = None
        self._own_file = file
        self.extent = Extent()
        self.failure: ClusterError | None = None
        self.is_silent = False
        self.patience = PATIENCE
        if node is None:
            self._open_file()

    def ask_extent(self) -> Extent:
        """Ask the running node which entries it has."""
        return self._ask_node(ExtentQuery(), Extent, self.patience)

    def use_node(self, extent: Extent) -> None:
        """Read the running node from now on, which has answered with this ``extent``."""
        self.extent = extent
        self.file = self.failure = None
        self.is_silent = False

    def give_up_node(self, error: ClusterError) -> None:
        """Note why the node gives no answer, and read its file if it only cannot be reached."""
        self.failure = error
        if isinstance(error, UnreachableError) and self._own_file and self._own_file.exists():
            self._open_file()

    def _open_file(self) -> None:
        self.file, self.failure = self._own_file, None
        try:
            self.refresh()
        except ClusterError as error:
            self.failure = error

    def _ask[Found: Struct](self, query: HistoryQuery[Found], kind: type[Found]) -> Found:
        if self.file is not None:
            return query.answer_from(self.file)
        is_long = isinstance(query, SearchQuery | DamageQuery)
        return self._ask_node(query, kind, PATIENCE if is_long else self.patience)

    def _ask_node[Found: Struct](
        self, query: HistoryQuery[Found], kind: type[Found], seconds: float
    ) -> Found:
        assert self._node is not None
        requests, number = self._node
        given = {name: value for name, value in structs.asdict(query).items() if value is not None}
        path = f"/v1/history/{query.route}?{urlencode(given)}"
        with closing(requests.send([number], "GET", path, seconds=seconds)) as answers:
            _, said = next(answers)
        if isinstance(said, ClusterError):
            raise said
        try:
            return convert(said, kind)
        except ValidationError as error:
            raise ClusterError(f"its answer is not valid: {error}") from None

    def refresh(self) -> None:
        """Ask again which entries the node has."""
        self.extent = self._ask(ExtentQuery(), Extent)

    def entries(self, begin: int, end: int) -> list[HistoryEntry]:
        """Return the entries ``range(begin, end)`` of one tile, up to the first that is missing."""
        found: list[HistoryEntry] = []
        while begin + len(found) < end:
            first = begin + len(found)
            page = self._ask(EntriesQuery(first, end - first), Page)
            self.extent = page.extent
            if not page.entries:
                break
            found += page.entries[: end - first]
        return found

    def hashes(self, subtrees: Sequence[Span]) -> tuple[bytes, ...]:
        """Return the hash of each of up to 256 subtrees; an empty one if the node lacks it."""
        ranges = ",".join(f"{begin}-{end}" for begin, end in subtrees)
        return self._ask(HashesQuery(ranges), SubtreeHashes).hashes if subtrees else ()

    def tree(self, size: int) -> Tree[bytes]:
        """Return the tree of the first ``size`` entries, as the node claims it.

        Raises:
            ClusterError: the node cannot be read.
            ValueError: the node lacks that tree.
        """
        peaks = self.hashes(list(spans(0, size)))
        if len(peaks) != size.bit_count() or not all(peaks):
            raise ValueError(f"it lacks the hashes of its first {counted(size, 'entry')}")
        return Tree(size, peaks)

    def proves(self, tree: Tree[bytes], head: Head[bytes]) -> bool:
        """Return whether the node can prove that ``tree`` is a beginning of ``head``."""
        return ledger.grows_to(SHA256, tree, self.hashes(list(spans(tree.size, head.size))), head)

    def search(self, query: SearchQuery) -> tuple[int, ...]:
        """Return the numbers of the tiles that the node finds."""
        return self._ask(query, FoundTiles).tiles

    def damage(self) -> str:
        """Return what is wrong with the structure of the file; "" if nothing, or if unknown."""
        with suppress(ClusterError):
            return self._ask(DamageQuery(), FileDamage).damage
        return ""

    def limits(self) -> tuple[LimitsPeriod, ...]:
        """Return the limits that the node says it has had; none if they are not known."""
        with suppress(ClusterError):
            return self._ask(LimitsQuery(), NotedLimits).limits
        return ()

    def file_bytes(self) -> int:
        """Return the size of the file that is read; 0 if the running node is asked."""
        if self.file is None:
            return 0
        with HistoryFile(self.file) as file:
            return file.size_in_bytes()

    def close(self) -> None:
        """Close the connection."""
        if self._node is not None:
            self._node[0].close()
