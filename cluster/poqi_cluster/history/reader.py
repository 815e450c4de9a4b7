"""Read a cluster's history from its nodes, trusting none of them.

Each node is asked over HTTPS.  If it does not answer and its folder is at hand, its file is read
instead.  Whatever is read is checked against a checkpoint of the current members.
"""

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlencode

from msgspec import ValidationError, convert, structs

from poqi_cluster.auth import member_token, read_token
from poqi_cluster.client.cluster import Cluster
from poqi_cluster.client.https import NodeRequests, UnreachableError
from poqi_cluster.config import NODE_FILE, ClusterDescription, NodeFolder, read_node_file
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.entry import CheckedEntry, EntryChecker, body_of, time_of
from poqi_cluster.history.queries import (
    DamageQuery,
    EntriesQuery,
    ExtentQuery,
    FileDamage,
    Found,
    FoundTiles,
    HashesQuery,
    HistoryQuery,
    SearchQuery,
    SubtreeHashes,
)
from poqi_cluster.history.store import HISTORY_FILE, HISTORY_FILES, Extent, Page, earlier_file
from poqi_cluster.history.tree import SHA256, TILE, read_leaf, with_leaves
from poqi_cluster.membership.epochs import read_epochs, with_known_history
from poqi_cluster.network.wire import HistoryEntry
from poqi_core import ledger
from poqi_core.ledger import Head, Span, Tree, spans

_PATIENCE = 60.0
"""Timeout in seconds for a node's answer; a search can read a large file."""


class NoHistoryError(ClusterError):
    """Error for a cluster that keeps no history, or whose history the user may not read."""


class Replica:
    """The history as one node has it.

    Attributes:
        name: such as "node 2", for messages.
        file: the file that is read; None if the running node is asked.
        extent: which entries it had when it was last asked.
        failure: why it cannot be read at all; None if it can.
    """

    def __init__(
        self, name: str, file: Path | None, node: tuple[NodeRequests, int] | None = None
    ) -> None:
        """Ask the ``node`` for its extent, or read ``file`` if the node does not answer."""
        self.name, self.file, self._node = name, None if node else file, node
        self.extent = Extent()
        self.failure: ClusterError | None = None
        try:
            try:
                self.refresh()
            except UnreachableError:
                if file is None or not file.exists():
                    raise
                self.file = file
                self.refresh()
        except ClusterError as error:
            self.failure = error

    def _ask(self, query: HistoryQuery[Found], kind: type[Found]) -> Found:
        if self.file is not None:
            return query.answer_from(self.file)
        assert self._node is not None
        requests, number = self._node
        given = {name: value for name, value in structs.asdict(query).items() if value is not None}
        path = f"/v1/history/{query.route}?{urlencode(given)}"
        with closing(requests.send([number], "GET", path)) as answers:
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
            raise ValueError(f"it lacks the hashes of its first {size:,} entries")
        return Tree(size, peaks)

    def proves(self, tree: Tree[bytes], head: Head[bytes]) -> bool:
        """Return whether the node can prove that ``tree`` is a beginning of ``head``."""
        return ledger.grows_to(SHA256, tree, self.hashes(list(spans(tree.size, head.size))), head)

    def search(self, query: SearchQuery) -> tuple[int, ...]:
        """Return the numbers of the tiles that the node finds."""
        return self._ask(query, FoundTiles).tiles

    def damage(self) -> str:
        """Return what is wrong with the structure of the file; "" if nothing, or if unknown."""
        with suppress(ClusterError):  # PoQI 0.4 does not know the question.
            return self._ask(DamageQuery(), FileDamage).damage
        return ""

    def close(self) -> None:
        """Close the connection."""
        if self._node is not None:
            self._node[0].close()


class ReadEntry(NamedTuple):
    """An entry that is known to be in the history, at ``position``, with its signed time if any."""

    position: int
    stored: HistoryEntry
    content: CheckedEntry


class HistoryReader:
    """The history of a cluster, at all its nodes.

    Attributes:
        folder: the folder of the cluster, of a node or of an auditor.
        folders: node number -> its folder, for the members that have one there.
        has_only_files: whether files were named, so that the nodes are not asked for entries.
        is_earlier: whether the cluster has begun another history since.
        clusters: the epochs of this history that the folder knows, by number.
        cluster: the latest of them.
        replicas: each node's copy of the history.
        checkpoint: the latest head that more than f current members have signed; None if no node
            shows one.
    """

    def __init__(self, folder: Path, files: Sequence[Path] = ()) -> None:
        """Ask the nodes of a cluster for their histories, or open history ``files`` instead.

        ``folder`` is the folder of the cluster, of a node or of an auditor.

        Raises:
            NoHistoryError: there is no history, or a file or the folder cannot be used.
            ClusterError: the nodes cannot prove who the members are.
        """
        try:
            client = Cluster(folder, "" if files else None, seconds=3.0)
            folder = folder if folder.is_dir() else folder.parent
            client.description = with_known_history(folder, client.description)
            known = read_epochs(folder).clusters()
        except ClusterError as error:
            raise NoHistoryError(str(error)) from None
        with closing(client):
            known |= {one.epoch: one for one in (client.description, *_changes(client, files))}
        origin = client.description.history
        if missing := [file for file in files if not file.is_file()]:
            raise NoHistoryError(f"there is no file {missing[0]}")
        if files:
            self.replicas = [Replica(str(file), file) for file in files]
            origin = next((one.extent.origin for one in self.replicas if not one.failure), origin)
        self.clusters = {epoch: one for epoch, one in known.items() if one.history == origin != ""}
        if not self.clusters:
            raise NoHistoryError(
                f"{files[0]} is not a history of the cluster in {folder}"
                if files
                else f"{folder} keeps no history; poqi cluster history {folder} --start begins one"
            )
        self.cluster = self.clusters[max(self.clusters)]
        self.folder, self.folders = folder, _folders(folder, self.cluster)
        self.has_only_files, self.is_earlier = bool(files), origin != client.description.history
        earlier = (cluster for epoch, cluster in known.items() if epoch < min(self.clusters))
        self._earlier = {cluster.history: cluster.epoch for cluster in earlier if cluster.history}
        if not files:
            self.replicas = _replicas(folder, self.cluster, self.folders)
        self.checker = EntryChecker(self.clusters)
        signed = filter(None, map(self.checkpoint_of, self.replicas))
        self.checkpoint = max(signed, key=lambda one: one.head.size, default=None)

    def left_out(self) -> list[str]:
        """Return a sentence for each history that the cluster had before this one: where it is."""
        longest: dict[str, tuple[int, Path]] = {}
        patterns = (HISTORY_FILES, f"*/{HISTORY_FILES}") if self._earlier else ()
        for file in (file for pattern in patterns for file in sorted(self.folder.glob(pattern))):
            extent = Replica("", file).extent
            if extent.size > longest.get(extent.origin, (0,))[0]:
                longest[extent.origin] = extent.size, file
        return [
            f"the history up to epoch {epoch} is left out, as another was begun then; "
            + (
                f"--file {longest[origin][1]} reads it"
                if origin in longest
                else f"--file reads it from a backup, or from a node's {earlier_file(origin)}"
            )
            for origin, epoch in self._earlier.items()
        ]

    def checkpoint_of(self, replica: Replica) -> SignedHead | None:
        """Return the checkpoint of a node, if more than f current members have signed it."""
        with suppress(ValueError):
            signed = SignedHead.of(replica.extent.checkpoint)
            return signed if signed.vouching([self.cluster]) else None
        return None

    def readable(self) -> list[Replica]:
        """Return the copies that can be read, those with most bodies first.

        Raises:
            NoHistoryError: the nodes refuse the token, or no file can be read.
            UnreachableError: no node answers.
        """
        found = [one for one in self.replicas if one.failure is None]
        if not found:
            is_down = all(isinstance(one.failure, UnreachableError) for one in self.replicas)
            refusals = [
                one for one in self.replicas if not isinstance(one.failure, UnreachableError)
            ]
            first = (refusals or self.replicas)[0]
            raise (UnreachableError if is_down else NoHistoryError)(
                f"the history cannot be read; {first.name}: {first.failure}"
            )
        return sorted(found, key=lambda one: (one.extent.first_body, -one.extent.size))

    @property
    def head(self) -> Head[bytes]:
        """The head of :attr:`checkpoint`.

        Raises:
            ClusterError: no node shows a checkpoint.
        """
        self.readable()
        if self.checkpoint is None:
            raise UnreachableError(
                f"no node has a head that {self.cluster.faults + 1} members have signed; start "
                "more nodes"
            )
        return self.checkpoint.head

    def search(self, queries: Sequence[SearchQuery]) -> list[int]:
        """Return the tiles that any node finds, so that a single node cannot hide one."""
        tiles, problems = set[int](), []
        for replica in self.readable():
            try:
                tiles.update(tile for query in queries for tile in replica.search(query))
            except ClusterError as error:
                problems.append(f"{replica.name}: {error}")
        if len(problems) == len(self.readable()):
            raise ClusterError(f"no node can search the history; {'; '.join(problems)}")
        return sorted(tile for tile in tiles if tile * TILE < self.head.size + TILE)

    def tile(self, number: int) -> list[ReadEntry]:
        """Return the entries of a tile from the node that has most of them right; none if pruned.

        Raises:
            ClusterError: nodes say that they have the tile, but none has it right.
        """
        begin, problems, pruned = number * TILE, [], []
        for replica in self.readable():
            try:
                if replica.extent.first_leaf <= begin:
                    found = list(self._tile(replica, begin))
                    if all(entry.stored.body for entry in found):
                        return found
                    pruned.append(found)
            except (ClusterError, ValueError) as error:
                if replica.extent.first_leaf <= begin:
                    problems.append(f"{replica.name}: {error}")
        if problems and not pruned:
            raise ClusterError(
                f"no node has the entries from {begin:,} on right; {'; '.join(problems)}"
            )
        return max(
            pruned, key=lambda found: sum(bool(one.stored.body) for one in found), default=[]
        )

    def _tile(self, replica: Replica, begin: int) -> Iterator[ReadEntry]:
        head, entries = self.head, replica.entries(begin, begin + TILE)
        signed = max(0, min(TILE, head.size - begin))
        leaves = [entry.leaf for entry in entries[:signed]]
        if len(leaves) < signed:
            raise ValueError(f"it lacks entry {begin + len(leaves):,}")
        if signed and not replica.proves(with_leaves(replica.tree(begin), leaves), head):
            raise ValueError("its entries are not those that the nodes have signed")
        for position, entry in enumerate(entries, begin):
            if not entry.body and position >= replica.extent.first_body:
                raise ValueError(f"it lacks the content of entry {position:,}")
            if position < head.size:
                content = CheckedEntry(read_leaf(entry.leaf), body_of(entry))
                self.checker.learn(content)
            else:  # Nodes that were killed have a few entries that only their commits prove.
                content = self.checker.check(entry)
                if not content.committers or content.leaf.epoch != self.cluster.epoch:
                    return
            dated = structs.replace(entry, time=time_of(entry, content.body))
            yield ReadEntry(position, dated, content)

    def proved_hashes(self, subtrees: Sequence[Span]) -> tuple[bytes, ...]:
        """Return the hashes of up to 256 equal subtrees in a row; none if no node proves them."""
        for replica in self.readable():
            with suppress(ClusterError, ValueError):
                hashes, tree = replica.hashes(subtrees), replica.tree(subtrees[0][0])
                for (begin, end), subtree in zip(subtrees, hashes, strict=True):
                    tree = tree.plus(SHA256, subtree, end - begin)
                if replica.proves(tree, self.head):
                    return hashes
        return ()

    def close(self) -> None:
        """Close all connections."""
        for replica in self.replicas:
            replica.close()


def _changes(client: Cluster, files: Sequence[Path]) -> Sequence[ClusterDescription]:
    return () if files else client.follow()


def _folders(folder: Path, cluster: ClusterDescription) -> dict[int, NodeFolder]:
    """Find the folders of the members by their keys, whichever epoch those folders are in."""
    folders = {}
    for file in (*sorted(folder.glob(f"*/{NODE_FILE}")), *folder.glob(NODE_FILE)):
        with suppress(ClusterError):
            node = read_node_file(file.parent)
            if (number := cluster.number_of(node.public)) is not None:
                settings = structs.asdict(node)
                folders[number] = NodeFolder(**settings, path=file.parent, cluster=cluster)
    return folders


def _replicas(
    folder: Path, cluster: ClusterDescription, folders: Mapping[int, NodeFolder]
) -> list[Replica]:
    """Open the history of each member, with the key of a node in ``folder`` or else its token."""
    keys = {number: node.key for number, node in folders.items()}
    files = {number: node.path / HISTORY_FILE for number, node in folders.items()}

    def replica(number: int) -> Replica:
        requests = NodeRequests(cluster, _token(folder, cluster, keys, number), _PATIENCE)
        return Replica(f"node {number}", files.get(number), (requests, number))

    with ThreadPoolExecutor(len(cluster.members)) as threads:
        return list(threads.map(replica, range(len(cluster.members))))


def _token(folder: Path, cluster: ClusterDescription, keys: Mapping[int, bytes], node: int) -> str:
    if keys:
        return member_token(cluster.history, keys.get(node, keys[min(keys)]), cluster.members[node])
    return read_token(folder)
