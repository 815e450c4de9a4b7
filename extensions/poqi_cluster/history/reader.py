"""Read a cluster's history from its nodes, trusting none of them.

All nodes are asked at once over HTTPS, and a silent one is not waited for if the others' answers
can be verified.  If a node does not answer and its folder is at hand, its file is read instead.
Whatever is read is checked against a checkpoint of the current members.
"""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from time import monotonic
from typing import NamedTuple

from msgspec import structs

from poqi_cluster.auth import member_token, read_token
from poqi_cluster.client.cluster import Cluster
from poqi_cluster.client.https import NodeRequests, UnreachableError
from poqi_cluster.config import NODE_FILE, ClusterDescription, NodeFolder, read_node_file
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.asking import Answers, ask_nodes
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.entry import CheckedEntry, EntryChecker, body_of, time_of
from poqi_cluster.history.ledger import Head, Span
from poqi_cluster.history.queries import (
    SearchQuery,
)
from poqi_cluster.history.replica import PATIENCE, Replica
from poqi_cluster.history.store import HISTORY_FILE, HISTORY_FILES, Extent, earlier_file
from poqi_cluster.history.tree import SHA256, TILE, read_leaf, with_leaves
from poqi_cluster.membership.epochs import read_epochs, with_known_history
from poqi_cluster.network.wire import HistoryEntry
from poqi_common.words import counted, inflected

_GRACE = 1.0
"""Seconds for which the last nodes are waited for, once enough others have answered."""

_GRACE_OF_SOME, _GRACE_OF_FEW = 3.0, 10.0
"""Seconds for which they are waited for if fewer than N-f nodes have answered, and if at most f.
An honest node can take two seconds to get its latest entries signed."""


class NoHistoryError(ClusterError):
    """Error for a cluster that keeps no history, or whose history the user may not read."""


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
        keys: the public keys of the members in all known epochs, also those of other histories.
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
        self.keys = {member.key for one in known.values() for member in one.members}
        self.folder, self.folders = folder, _folders(folder, self.cluster)
        self.has_only_files, self.is_earlier = bool(files), origin != client.description.history
        earlier = (cluster for epoch, cluster in known.items() if epoch < min(self.clusters))
        self._earlier = {cluster.history: cluster.epoch for cluster in earlier if cluster.history}
        self.checker = EntryChecker(self.clusters)
        self._head_start = _GRACE
        if not files:
            self.replicas = _replicas(folder, self.cluster, self.folders)
            self._ask_for_extents()
        self.checkpoint = self._latest_checkpoint()

    def _ask_for_extents(self) -> None:
        answers = ask_nodes(self.replicas, Replica.ask_extent, self._patience_given)
        for replica, extent in answers.found.items():
            replica.use_node(extent)
        for replica, error in answers.failed.items():
            replica.give_up_node(error if isinstance(error, ClusterError) else ClusterError(error))
        for replica in answers.silent:
            replica.is_silent = True
            replica.give_up_node(UnreachableError("it does not answer, while other nodes do"))

    def _patience_given(self, extents: Collection[Extent]) -> float:
        """Return how long to wait for the other nodes, once some have shown these extents."""
        if not any(map(self._checkpoint_in, extents)):
            return math.inf
        if len(extents) >= self.cluster.config.nodes_needed:
            return _GRACE
        return _GRACE_OF_SOME if len(extents) > self.cluster.faults else _GRACE_OF_FEW

    def wait_for(self, replicas: Collection[Replica]) -> None:
        """Ask silent nodes again, and wait for each until its timeout."""
        answers = ask_nodes(replicas, Replica.ask_extent)
        for replica, extent in answers.found.items():
            replica.use_node(extent)
        self.checkpoint = self._latest_checkpoint()

    def _latest_checkpoint(self) -> SignedHead | None:
        signed = filter(None, map(self.checkpoint_of, self.replicas))
        return max(signed, key=lambda one: one.head.size, default=None)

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
        return self._checkpoint_in(replica.extent)

    def _checkpoint_in(self, extent: Extent) -> SignedHead | None:
        with suppress(ValueError):
            signed = SignedHead.of(extent.checkpoint)
            return signed if signed.vouching([self.cluster]) else None
        return None

    def readable(self) -> list[Replica]:
        """Return the copies that can be read, those with most bodies first and silent ones last.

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
        return sorted(
            found, key=lambda one: (one.is_silent, one.extent.first_body, -one.extent.size)
        )

    @property
    def head(self) -> Head[bytes]:
        """The head of :attr:`checkpoint`.

        Raises:
            ClusterError: no node shows a checkpoint.
        """
        self.readable()
        if self.checkpoint is None:
            raise UnreachableError(
                f"no node has a head that {counted(self.cluster.faults + 1, 'member')} "
                f"{inflected(self.cluster.faults + 1, 'has', 'have')} signed; start more nodes"
            )
        return self.checkpoint.head

    def search(self, queries: Sequence[SearchQuery]) -> list[int]:
        """Return the tiles that any node finds; more than f are heard, so that none can hide one.

        Raises:
            ClusterError: no node can search.
        """

        def search(replica: Replica) -> set[int]:
            return {tile for query in queries for tile in replica.search(query)}

        def patience(found: Collection[object]) -> float:
            return _GRACE if len(found) > self.cluster.faults else math.inf

        files = ask_nodes([one for one in self.readable() if one.file is not None], search)
        nodes = ask_nodes([one for one in self.readable() if one.file is None], search, patience)
        for replica in nodes.silent:
            replica.is_silent = True
        if not files.found and not nodes.found:
            problems = _told(files.failed | nodes.failed)
            raise ClusterError(f"no node can search the history; {problems}")
        tiles = set[int]().union(*files.found.values(), *nodes.found.values())
        return sorted(tile for tile in tiles if tile * TILE < self.head.size + TILE)

    def _ask_in_turn[Answer](
        self,
        replicas: Iterable[Replica],
        ask: Callable[[Replica], Answer],
        patience: Callable[[Collection[Answer]], float],
    ) -> Answers[Replica, Answer]:
        """Ask the next node only if the last one fails, is slow, or its answer is not enough."""
        began = monotonic()
        answers = ask_nodes(replicas, ask, patience, head_start=self._head_start)
        # Over a slow link, all nodes would otherwise be asked for every large tile.
        self._head_start = max(_GRACE, 2 * (monotonic() - began))
        for replica in answers.silent:
            replica.is_silent = True
        return answers

    def first_proof[Answer](self, prove: Callable[[Replica], Answer]) -> Answer | None:
        """Return the first result of ``prove`` at any node; it raises a ``ValueError`` if wrong."""
        answers = self._ask_in_turn(self.readable(), prove, lambda found: 0.0)
        return next(iter(answers.found.values()), None)

    def tile(self, number: int) -> list[ReadEntry]:
        """Return the entries of a tile from the node that has most of them right; none if pruned.

        Raises:
            ClusterError: nodes say that they have the tile, but none has it right.
        """

        def patience(found: Collection[list[ReadEntry]]) -> float:
            is_whole = any(_bodies_in(entries) == len(entries) for entries in found)
            return 0.0 if is_whole or len(found) >= responsive else _GRACE_OF_SOME

        def keeping(replicas: Iterable[Replica]) -> list[Replica]:
            return [one for one in replicas if one.extent.first_leaf <= number * TILE]

        replicas = keeping(self.readable())
        responsive = sum(not replica.is_silent for replica in replicas)
        answers = self._ask_in_turn(replicas, partial(self.tile_at, number=number), patience)
        # A node that has pruned the tile meanwhile is not at fault.
        problems = {replica: answers.failed[replica] for replica in keeping(answers.failed)}
        if problems and not answers.found:
            raise ClusterError(
                f"no node has the entries from {number * TILE:,} on right; {_told(problems)}"
            )
        return max(answers.found.values(), key=_bodies_in, default=[])

    def tile_at(self, replica: Replica, number: int) -> list[ReadEntry]:
        """Return the entries of a tile at one node, checked against the signed head.

        Raises:
            ClusterError: the node cannot be read.
            ValueError: the node lacks the entries, or they are wrong.
        """
        return list(self._tile(replica, number * TILE))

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

        def prove(replica: Replica) -> tuple[bytes, ...]:
            hashes, tree = replica.hashes(subtrees), replica.tree(subtrees[0][0])
            for (begin, end), subtree in zip(subtrees, hashes, strict=True):
                tree = tree.plus(SHA256, subtree, end - begin)
            if not replica.proves(tree, self.head):
                raise ValueError("its hashes do not lead to the signed root")
            return hashes

        return self.first_proof(prove) or ()

    def close(self) -> None:
        """Close all connections."""
        for replica in self.replicas:
            replica.close()


def _bodies_in(entries: Iterable[ReadEntry]) -> int:
    return sum(bool(entry.stored.body) for entry in entries)


def _told(problems: Mapping[Replica, Exception]) -> str:
    return "; ".join(sorted(f"{replica.name}: {error}" for replica, error in problems.items()))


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
    """Prepare to ask each member, with the key of a node in ``folder`` or else its token."""
    keys = {number: node.key for number, node in folders.items()}
    files = {number: node.path / HISTORY_FILE for number, node in folders.items()}

    def replica(number: int) -> Replica:
        requests = NodeRequests(cluster, _token(folder, cluster, keys, number), PATIENCE)
        return Replica(f"node {number}", files.get(number), (requests, number))

    return [replica(number) for number in range(len(cluster.members))]


def _token(folder: Path, cluster: ClusterDescription, keys: Mapping[int, bytes], node: int) -> str:
    if keys:
        return member_token(cluster.history, keys.get(node, keys[min(keys)]), cluster.members[node])
    return read_token(folder)
