"""Which model each node has declared: its name, and its digest.

A node signs a declaration at its start and when it changes its model, and sends it to its peers.
The leader attaches those that the history lacks to its next batch, so they need no decision of
their own.  A node refuses a batch without its new declaration, as the history would name its
earlier model for the vote.  If it has voted on the sample before the change, it abstains instead.
A declaration proves what a node has claimed to run, not what it has run.
"""

from collections.abc import Iterable, Iterator

from msgspec import msgpack, structs
from nacl.signing import SigningKey

from poqi_cluster.config import NodeFolder
from poqi_cluster.history.entry import EpochKeys
from poqi_cluster.models.identity import DeclaredModel as DeclaredModel
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.wire import MOST_DECLARATIONS, BatchPart, Declaration, WireError


def _signed(identity: bytes, declared: Declaration) -> bytes:
    return msgpack.encode((identity, "model", *structs.astuple(declared)[:-1]))


def _is_signed(epoch: EpochKeys, declared: Declaration) -> bool:
    signed, node = _signed(epoch.identity, declared), declared.node
    return 0 <= node < len(epoch.keys) and has_signed(epoch.keys[node], signed, declared.signature)


def _model_in(declared: Declaration) -> DeclaredModel:
    return DeclaredModel(declared.name, declared.digest)


def _latest(declarations: Iterable[Declaration]) -> tuple[Declaration, ...]:
    """Return the declaration that counts among those of one node, if there is any."""
    return tuple(sorted(declarations, key=lambda declared: declared.sample)[-1:])


def declared_in(epoch: EpochKeys, parts: Iterable[BatchPart]) -> Iterator[Declaration]:
    """Yield the declarations in a batch, except any that a lying leader has made up."""
    return (one for part in parts for one in part.models if _is_signed(epoch, one))


class Declarations:
    """The models that the members have declared, as one node knows them.

    Attributes:
        latest: node number -> its latest declaration.
    """

    def __init__(self, folder: NodeFolder) -> None:
        self._folder, self._epoch = folder, EpochKeys.of(folder.cluster)
        self.latest: dict[int, Declaration] = {}
        self._recorded: dict[int, Declaration] = {}
        """Node number -> its latest declaration in the current tile."""
        self._own: tuple[Declaration, ...] = ()
        """The latest own declaration that the node has seen in a decided batch, if any."""
        self._tile = -1

    def declare(self, model: DeclaredModel, sample: int) -> Declaration:
        """Sign that this node votes with ``model`` from ``sample`` on."""
        declared = Declaration(self._folder.number, sample, *model, b"")
        signed = SigningKey(self._folder.key).sign(_signed(self._epoch.identity, declared))
        self.latest[declared.node] = structs.replace(declared, signature=signed.signature)
        return self.latest[declared.node]

    def receive(self, sender: int, declared: Declaration) -> None:
        """Note the declaration of a peer.

        Raises:
            WireError: the peer has not signed it.
        """
        if declared.node != sender or not _is_signed(self._epoch, declared):
            raise WireError("it declares a model, but its sender has not signed that")
        self.latest[sender] = declared

    def note_decision(self, parts: Iterable[BatchPart], tile: int) -> None:
        """Note the declarations in a decided batch, which belongs to this ``tile`` of the history.

        Each tile gets all declarations again, so that pruning does not take them away.
        """
        if tile != self._tile:
            self._tile, self._recorded = tile, {}
        for declared in declared_in(self._epoch, parts):
            if declared.sample >= self._recorded.get(declared.node, declared).sample:
                self._recorded[declared.node] = declared
            if declared.node == self._folder.number:
                self._own = _latest((*self._own, declared))
            if declared.sample > self.latest.setdefault(declared.node, declared).sample:
                self.latest[declared.node] = declared

    def misnames_vote(self, sample: int, parts: Iterable[BatchPart]) -> bool:
        """Return whether the history would name an earlier model for this node's vote."""
        node = self._folder.number
        attached = (one for part in parts for one in part.models if one.node == node)
        known = (*self._own, *(one for one in attached if _is_signed(self._epoch, one)))
        named = _latest(one for one in known if one.sample <= sample)
        return any(_model_in(one) != _model_in(self.latest.get(node, one)) for one in named)

    def is_omitted(self, sample: int, parts: Iterable[BatchPart]) -> bool:
        """Return whether a batch lacks a declaration with which this node could vote on it."""
        own = self.latest.get(self._folder.number)
        return own is not None and own.sample <= sample and self.misnames_vote(sample, parts)

    def attached_to(self, parts: tuple[BatchPart, ...]) -> tuple[BatchPart, ...]:
        """Return a batch with the declarations that the history lacks."""
        new = [
            one
            for node, one in self.latest.items()
            if node not in self._recorded or _model_in(self._recorded[node]) != _model_in(one)
        ]
        if not parts or set(new) <= set(parts[0].models):
            return parts
        return structs.replace(parts[0], models=tuple(new[:MOST_DECLARATIONS])), *parts[1:]
