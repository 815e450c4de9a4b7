"""The content of a history, input by input: when it was decided, and which model said what."""

import math
from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import count
from typing import NamedTuple

from poqi_cluster.history.declarations import declared_in
from poqi_cluster.history.entry import INDEX_SLACK, DecisionBody, EpochKeys, MembersBody
from poqi_cluster.history.queries import SearchQuery
from poqi_cluster.history.reader import HistoryReader, ReadEntry
from poqi_cluster.history.tree import TILE
from poqi_cluster.membership.changes import ACCEPTED
from poqi_cluster.models.identity import DeclaredModel
from poqi_core.messages.prediction import ABSTAINS

_SHORT = 8
"""Number of hex digits by which a hash is shown."""


class Voter(NamedTuple):
    """A node with one model.  Its name stays if it gets another number or new keys."""

    node: str
    model: DeclaredModel | None

    def __str__(self) -> str:
        if self.model is None:
            return self.node
        return f"{self.node} {self.model.name} {self.model.digest[:_SHORT]}".rstrip()


class ListedInput(NamedTuple):
    """An input as the history has it.

    Attributes:
        request: the hash of the request that had the input.
        label: the agreed label; None if there is none.
        votes: the label of each voter that gave one.
    """

    position: int
    time: float
    sample: int
    request: bytes
    label: int | None
    votes: Mapping[Voter, int]


class ListedMembers(NamedTuple):
    """The beginning of an epoch, with the names of its nodes."""

    position: int
    time: float
    epoch: int
    nodes: tuple[str, ...]


class ListedModel(NamedTuple):
    """The declaration of a model that a node has not had just before."""

    position: int
    time: float
    node: str
    model: DeclaredModel


type Listed = ListedInput | ListedMembers | ListedModel


class Selection(NamedTuple):
    """The inputs to list: those of a time, and of some ``requests``; of any if there are none."""

    since: float = 0.0
    until: float = math.inf
    requests: Collection[bytes] = ()


class Listing:
    """Reader of the inputs in a history, with the voters' names."""

    def __init__(self, reader: HistoryReader) -> None:
        self._reader = reader
        self._names: dict[int, tuple[str, ...]] = {}
        for _, cluster in sorted(reader.clusters.items()):
            self._names_in(EpochKeys.of(cluster))
        self._models: dict[bytes, dict[int, DeclaredModel]] = {}
        """Public key of a node -> first sample -> the model that the node has declared."""
        self._listed: dict[str, DeclaredModel] = {}
        self._last_tile = -1

    def _names_in(self, epoch: EpochKeys) -> tuple[str, ...]:
        """Name the members as their folders are named: a new one gets the first free number."""
        if epoch.epoch not in self._names:
            before = self._reader.checker.keys(epoch.epoch - 1)
            old = zip(before.keys, self._names_in(before), strict=True) if before else ()
            names = {key: name for key, name in old if key in epoch.keys}
            for number, key in enumerate(epoch.keys):
                free = (
                    name for one in count(number) if (name := f"node{one}") not in names.values()
                )
                names.setdefault(key, next(free))
            self._names[epoch.epoch] = tuple(names[key] for key in epoch.keys)
        return self._names[epoch.epoch]

    def selected(self, selection: Selection) -> Iterator[Listed]:
        """Yield what the history has about the selection, in the order of the decisions.

        Raises:
            ClusterError: no node has a part of the history right.
        """
        since, until, requests = selection
        wider = since - INDEX_SLACK, until + INDEX_SLACK
        queries = [SearchQuery(*wider, request.hex()) for request in requests or [b""]]
        for tile in self._reader.search(queries):
            for listed in self._tile(tile, requests):
                if since <= listed.time < until:
                    yield listed

    def pruned_since(self, time: float) -> int:
        """Return the position before which entries are pruned; 0 if they are all before ``time``.

        Raises:
            ClusterError: no node can search the history.
        """
        first = min(replica.extent.first_body for replica in self._reader.readable())
        return 0 if first and self._reader.search([SearchQuery(until=time)]) else first

    def latest(self, lines: int) -> list[Listed]:
        """Return the end of the history.

        Raises:
            ClusterError: no node has a part of the history right.
        """
        found: list[Listed] = []
        first = min(replica.extent.first_body for replica in self._reader.readable())
        for tile in range(self._reader.head.size // TILE + 1, first // TILE - 1, -1):
            if len(found) < lines:
                self._listed = {}
                found = [*deque(self._tile(tile, ()), lines - len(found)), *found]
        return found

    def _tile(self, number: int, requests: Collection[bytes]) -> Iterator[Listed]:
        entries = self._reader.tile(number)
        if entries and number and self._last_tile != number - 1:
            self._note_models(self._reader.tile(number - 1), is_listed=False)
        self._last_tile = number
        declared = deque(self._note_models(entries, is_listed=not requests))
        for position, stored, (leaf, body, _, _) in entries:
            epoch = self._reader.checker.keys(leaf.epoch)
            if isinstance(body, MembersBody) and epoch and not requests:
                yield ListedMembers(position, stored.time, leaf.epoch, self._names_in(epoch))
            if isinstance(body, DecisionBody):
                while declared and declared[0][:2] <= (leaf.epoch, leaf.sample):
                    yield ListedModel(position, stored.time, *declared.popleft()[2:])
                voters = [self._voter(epoch, node, leaf.sample) for node, _ in body.votes]
                for sample, request, label, votes in _inputs(body, requests):
                    given = {
                        who: said
                        for who, said in zip(voters, votes, strict=True)
                        if said != ABSTAINS
                    }
                    yield ListedInput(position, stored.time, sample, request, label, given)

    def _note_models(
        self, entries: Iterable[ReadEntry], *, is_listed: bool
    ) -> list[tuple[int, int, str, DeclaredModel]]:
        """Note the declarations in a tile; return ``(epoch, sample, node, model)`` of new ones.

        A declaration can reach the history a few entries after the first vote of its model.
        """
        new = []
        for _, _, (leaf, body, _, _) in entries:
            epoch = self._reader.checker.keys(leaf.epoch)
            if epoch is None or not isinstance(body, DecisionBody):
                continue
            for declared in declared_in(epoch, body.parts):
                model = DeclaredModel(declared.name, declared.digest)
                self._models.setdefault(epoch.keys[declared.node], {})[declared.sample] = model
                node = self._names_in(epoch)[declared.node]
                if is_listed and self._listed.get(node) != model:
                    new.append((leaf.epoch, declared.sample, node, model))
                self._listed[node] = model
        return sorted(new)

    def _voter(self, epoch: EpochKeys | None, node: int, sample: int) -> Voter:
        if epoch is None:
            return Voter(f"node{node}", None)
        models = self._models.get(epoch.keys[node], {})
        begins = max((first for first in models if first <= sample), default=-1)
        return Voter(self._names_in(epoch)[node], models.get(begins))


def _inputs(
    body: DecisionBody, requests: Collection[bytes]
) -> Iterator[tuple[int, bytes, int | None, tuple[int, ...]]]:
    """Yield ``(sample, request, label, votes)`` for the inputs of some requests, or of all."""
    votes = zip(*(labels for _, labels in body.votes), strict=True)
    samples = count(body.state.sample)
    for part, labels in zip(body.parts, body.labels, strict=True):
        for label, sample, said in zip(labels, samples, votes, strict=False):
            is_change = ACCEPTED in said and (label == ACCEPTED or {*said} <= {ACCEPTED, ABSTAINS})
            if not is_change and (not requests or part.request in requests):
                yield sample, part.request, label, said
