"""Rules of a node's ledger: which entry comes next, what a node takes from peers, what it signs.

The ledger is the history of a cluster as a Merkle tree (RFC 6962).  Each epoch begins with an entry
that names its members, and each decided batch is one more entry.  A *leaf* says where an entry
belongs, and has the hashes of its content.  A *head* is the size and the root of the tree, under
the name of the history, its *origin*.

The rules are generic in the hash function: nodes run them with SHA-256, and the checker with a hash
that has no collisions.  The caller verifies signatures, and passes on who has signed.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import reduce
from typing import NamedTuple

from poqi_core.config import Config
from poqi_core.messages.message_types import DecisionProof
from poqi_core.messages.prediction import Label, labels_of
from poqi_core.messages.valid_evidence import number_of_inputs

type Span = tuple[int, int]
"""The entries of a subtree, as the position of the first one and the position after the last."""


class Leaf[Hash](NamedTuple):
    """The place of an entry in the run of the protocol, and the hashes of its content.

    Attributes:
        sample: the first sample of the batch, or of the epoch.
        following: the first sample of the next batch.  In an entry of members it equals ``sample``.
        answer: the hash of what certificates about the batch sign.
        body: the hash of the requests, votes and labels; or of the members.
    """

    epoch: int
    sample: int
    following: int
    answer: Hash
    body: Hash

    @property
    def begins_epoch(self) -> bool:
        """Whether the entry names the members of an epoch, rather than a decision."""
        return self.sample == self.following


class Hashing[Hash](NamedTuple):
    """The two hash functions of a Merkle tree: for a leaf, and for two subtrees side by side."""

    leaf: Callable[[Leaf[Hash]], Hash]
    join: Callable[[Hash, Hash], Hash]


def spans(begin: int, end: int) -> Iterator[Span]:
    """Yield the largest complete subtrees that cover the entries ``range(begin, end)``."""
    while begin < end:
        width = 1 << (end - begin).bit_length() - 1
        width = min(width, begin & -begin or width)
        yield begin, begin + width
        begin += width


class Tree[Hash](NamedTuple):
    """A Merkle tree, reduced to what it needs to grow: the hash of each of its :func:`spans`."""

    size: int = 0
    peaks: tuple[Hash, ...] = ()

    def plus(self, hashing: Hashing[Hash], subtree: Hash, width: int = 1) -> Tree[Hash]:
        """Return the tree with a complete subtree of ``width`` entries appended."""
        peaks, carry = self.peaks, self.size // width
        while carry & 1:
            peaks, subtree, carry = peaks[:-1], hashing.join(peaks[-1], subtree), carry >> 1
        return Tree(self.size + width, (*peaks, subtree))

    def root(self, hashing: Hashing[Hash]) -> Hash:
        """Return the root of a tree that is not empty."""
        return reduce(lambda right, left: hashing.join(left, right), reversed(self.peaks))


class Head[Hash](NamedTuple):
    """A claim that the history named ``origin`` begins with ``size`` entries of this ``root``."""

    origin: str
    size: int
    root: Hash


class Ledger[Hash](NamedTuple):
    """The end of a node's history.

    Attributes:
        epoch: the epoch of the last entry.
        sample: the sample at which the next entry must begin; -1 if the node knows no entry, and
            has to get the first ones from its peers.
    """

    origin: str
    tree: Tree[Hash]
    epoch: int = -1
    sample: int = -1

    def head(self, hashing: Hashing[Hash]) -> Head[Hash]:
        """Return the head of a ledger that is not empty."""
        return Head(self.origin, self.tree.size, self.tree.root(hashing))


class DecisionRecord(NamedTuple):
    """The part of a decision that is hashed into the ledger; ``votes`` are ``(node, labels)``."""

    sample: int
    following: int
    votes: tuple[tuple[int, tuple[Label, ...]], ...]


def record_of(config: Config, proof: DecisionProof) -> DecisionRecord:
    """Return what the ledger keeps of a decision.

    The ballot and the signers of the commits are left out: they can differ between honest nodes.
    """
    following = config.next_sample(proof.sample, number_of_inputs(proof.evidence))
    votes = tuple((signed.node, labels_of(signed.label)) for signed in proof.evidence)
    return DecisionRecord(proof.sample, following, votes)


def origin_after(origin: str, unused: str, *, is_agreed: bool) -> str:
    """Return the origin of the history in the next epoch: the old one, or an ``unused`` one.

    An epoch that the old members have not agreed on, as after a recovery, can give out samples
    again.  It begins a new history, since two heads of one origin must never contradict each other.
    """
    return origin if is_agreed else unused


def opened[Hash](
    stored: Ledger[Hash], origin: str, members: Leaf[Hash], *, is_first: bool
) -> Ledger[Hash]:
    """Return the ledger with which a node begins an epoch, or starts again in it.

    Args:
        stored: the ledger on the node's disk.
        origin: the name of the epoch's history.
        members: the leaf with which the epoch begins.
        is_first: True if the history begins with this epoch.
    """
    if stored.origin == origin and stored.tree.size:
        return stored
    if is_first:
        return Ledger(origin, Tree(), members.epoch - 1, members.sample)
    return Ledger(origin, Tree())


def follows[Hash](ledger: Ledger[Hash], leaf: Leaf[Hash]) -> bool:
    """Return whether ``leaf`` is the next entry of the ledger, with no gap before it."""
    return (leaf.epoch, leaf.sample) == (ledger.epoch + leaf.begins_epoch, ledger.sample)


def _with_leaf[Hash](
    hashing: Hashing[Hash], ledger: Ledger[Hash], leaf: Leaf[Hash]
) -> Ledger[Hash]:
    tree = ledger.tree.plus(hashing, hashing.leaf(leaf))
    return Ledger(ledger.origin, tree, leaf.epoch, leaf.following)


def appended[Hash](
    hashing: Hashing[Hash], ledger: Ledger[Hash], leaf: Leaf[Hash]
) -> Ledger[Hash] | None:
    """Return the ledger with one more entry; None if the entry is not the next one.

    A ledger therefore never has a gap, and a node may sign the head of any ledger that it has had.
    """
    return _with_leaf(hashing, ledger, leaf) if follows(ledger, leaf) else None


def released[Hash](
    hashing: Hashing[Hash], ledger: Ledger[Hash], held: Iterable[Leaf[Hash]]
) -> Iterator[Ledger[Hash] | None]:
    """Append a node's own entries up to the first gap, and yield the ledger after each.

    The result is None for an entry that the ledger has already, from a peer or before a crash.
    """
    for leaf in held:
        after = appended(hashing, ledger, leaf)
        if after is None and (leaf.epoch, leaf.following) > (ledger.epoch, ledger.sample):
            return
        ledger = after or ledger
        yield after


def may_sign[Hash](hashing: Hashing[Hash], had: Ledger[Hash], head: Head[Hash]) -> bool:
    """Return whether a node that has ``had`` this ledger may add its signature to ``head``."""
    return had.tree.size > 0 and had.head(hashing) == head


def is_vouched(faults: int, signers: Collection[int]) -> bool:
    """Return whether ``signers``, who are distinct members, include an honest node."""
    return len(signers) > faults


def grows_to[Hash](
    hashing: Hashing[Hash], tree: Tree[Hash], hashes: Sequence[Hash], head: Head[Hash]
) -> bool:
    """Return whether ``tree`` is a beginning of the tree of ``head``.

    ``hashes`` are the proof: the hash of each of the :func:`spans` between the two sizes.
    """
    between = list(spans(tree.size, head.size))
    is_whole = len(tree.peaks) == tree.size.bit_count() and len(hashes) == len(between)
    if not is_whole or not 0 < head.size >= tree.size:
        return False
    for (begin, end), subtree in zip(between, hashes, strict=True):
        tree = tree.plus(hashing, subtree, end - begin)
    return tree.root(hashing) == head.root


class Offer[Hash](NamedTuple):
    """Entries that a peer sends to a node that lacks them.

    Attributes:
        committers: for each leaf, the current members among the quorum that has committed it;
            none unless the leaf is the one that follows from their votes and the entry before it.
        head: a head that covers the leaves, or None.
        signers: the current members that have signed ``head``.
        hashes: the proof that the leaves lead to ``head`` (:func:`grows_to`).
        base: the tree before the first leaf, if the peer has pruned entries that the node lacks.
    """

    leaves: tuple[Leaf[Hash], ...]
    committers: tuple[Collection[int], ...]
    head: Head[Hash] | None = None
    signers: Collection[int] = ()
    hashes: tuple[Hash, ...] = ()
    base: Tree[Hash] | None = None


def taken[Hash](
    hashing: Hashing[Hash], faults: int, ledger: Ledger[Hash], offer: Offer[Hash]
) -> list[Ledger[Hash]]:
    """Return the ledger after each offered leaf that a node accepts; it stops at the first other.

    An honest current member must vouch for an entry, as keys of former members may be stolen.  It
    does so by signing a head that covers the entry.  The latest entries may be under no such head,
    and none is signed while at most f nodes have them; so it also vouches by its commit.
    """
    head, grown = offer.head, [ledger if offer.base is None else ledger._replace(tree=offer.base)]
    tree = grown[0].tree
    if tree.size < ledger.tree.size or len(tree.peaks) != tree.size.bit_count():
        return []
    if head is not None and head.origin == ledger.origin and is_vouched(faults, offer.signers):
        for leaf in offer.leaves:
            grown.append(_with_leaf(hashing, grown[-1], leaf))
        return grown[1:] if grows_to(hashing, grown[-1].tree, offer.hashes, head) else []
    grown = [ledger]
    for leaf, committers in zip(offer.leaves, offer.committers, strict=True):
        after = appended(hashing, grown[-1], leaf)
        if after is None or offer.base is not None or not is_vouched(faults, committers):
            break
        grown.append(after)
    return grown[1:]
