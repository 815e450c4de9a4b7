"""Check that honest nodes keep one history, and sign only heads that extend each other.

Both systems run :mod:`poqi_cluster.history.ledger`, as real nodes do.

:class:`RecordingMembers` also runs the protocol, and shows that nodes make the same leaf of each
decision, across ballots and a membership change.  :class:`Ledgers` can then take the decisions as
given, and explores what happens to them: gaps, a crash, a node that joins, a recovery, and a liar
that offers forged entries and heads.  ``spec/Ledger.tla`` specifies the second system.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from operator import add
from typing import NamedTuple

from poqi_checker.system import Ignored, Outcome, System
from poqi_cluster.history import ledger
from poqi_cluster.history.ledger import Hashing, Head, Leaf, Ledger, Offer, Tree, spans
from poqi_core.messages.message_types import DecisionProof
from poqi_custom import membership
from poqi_custom.membership import (
    NEW,
    OLD,
    ChangingMembers,
    EpochPacket,
    MembersChange,
    MemberState,
)
from poqi_traces.text.words import node_names


class RecordingMembers(ChangingMembers):
    """Nodes that change their members, and show what they hash of each decision as its evidence."""

    def __init__(self, change: MembersChange) -> None:
        super().__init__(change)
        for system in self._systems:
            system.names_signers = True

    def step(
        self, process: int, state: MemberState, event: membership.Event
    ) -> membership.Step | Ignored | None:
        """Run the protocol's code on ``event``, and then that of the ledger on its decision."""
        outcome = super().step(process, state, event)
        if not isinstance(outcome, Outcome) or outcome.shown is None:
            return outcome
        packets = (one.packet for one in outcome.sends if isinstance(one, EpochPacket))
        sent = (self._packets.values[packet].message for packet in packets)
        proof = next(message for message in sent if isinstance(message, DecisionProof))
        record = ledger.record_of(self._configs[state.epoch], proof)
        return outcome._replace(shown=outcome.shown._replace(evidence=str(record)))


type Entries = tuple[str, ...]
"""A hash without collisions: the names of the entries that were hashed, in their order."""

_HASHING = Hashing[Entries](lambda leaf: leaf.body, add)

LIAR, _FAULTS = 4, 1
_MEMBERS = {OLD: {0, 1, 2, LIAR}, NEW: {0, 1, 3, LIAR}}
"""The members of each epoch: node 3 replaces node 2."""

_COMMITTERS = {OLD: (0, 2, LIAR), NEW: (0, 3, LIAR)}
"""The quorum that commits each decision of an epoch; of the old one, as few as possible stay."""

_KNOWS_ALL, _CRASHES = 0, 1
"""The one node that knows the requests of every decision, and the node that can crash."""

_ORIGIN, _UNUSED_ORIGIN = "first", "second"


def _leaf(epoch: int, sample: int, following: int, name: str) -> Leaf[Entries]:
    return Leaf(epoch, sample, following, (), (name,))


_BEGINNINGS = {OLD: _leaf(OLD, 0, 0, "old members"), NEW: _leaf(NEW, 1, 1, "new members")}
_CHANGE, _LOST, _LAST = _leaf(OLD, 0, 1, "A"), _leaf(OLD, 1, 2, "lost"), _leaf(NEW, 1, 2, "B")


class Keeper(NamedTuple):
    """The state of a node: where the protocol is, its ledger, and its entries behind a gap."""

    epoch: int
    sample: int
    end: Ledger[Entries]
    held: tuple[Leaf[Entries], ...] = ()
    has_crashed: bool = False


class HeadSignature(NamedTuple):
    """The signature of an honest node on a head."""

    node: int
    head: Head[Entries]

    def __str__(self) -> str:
        return f"its signature on [{', '.join(self.head.root)}] of the {self.head.origin} history"


type Message = HeadSignature | Leaf[Entries]
"""A signature on a head, or the commits of a quorum for a decision."""


@dataclass(frozen=True, slots=True)
class Deciding:
    """The node decides its next batch; without its requests, or by a jump, it gets no entry."""

    has_entry: bool


@dataclass(frozen=True, slots=True)
class Restarting:
    """The node starts again: after a crash with ``kept`` entries, or in a recovered cluster."""

    kept: int | None


@dataclass(frozen=True, slots=True)
class Fetching:
    """A peer offers entries; only an honest peer is sure to do so."""

    offer: Offer[Entries]
    needed: tuple[Message, ...]
    is_honest: bool


type Event = Deciding | Restarting | Fetching


class SignedHeads(NamedTuple):
    """The heads that a node has signed, in one step or so far, and the entries that it has now."""

    heads: frozenset[Head[Entries]] = frozenset()
    entries: Entries = ()


class Ledgers(System[Keeper, Event, Message, SignedHeads]):
    """Four honest nodes and a liar, over two epochs with one decision each.

    If the cluster ``recovers``, the first decision changes no members.  Node 2 decides one more
    batch and is lost, and the others begin the new epoch without that batch.

    Attributes:
        histories: origin -> the leaves of the right history.
    """

    def __init__(self, *, recovers: bool = False) -> None:
        self._recovers = recovers
        new = ledger.origin_after(_ORIGIN, _UNUSED_ORIGIN, is_agreed=not recovers)
        self._origins = {OLD: _ORIGIN, NEW: new}
        before, after = (_BEGINNINGS[OLD], _CHANGE), (_BEGINNINGS[NEW], _LAST)
        self.histories: dict[str, tuple[Leaf[Entries], ...]] = {_ORIGIN: (*before, *after)}
        if recovers:
            self.histories = {_ORIGIN: (*before, _LOST), _UNUSED_ORIGIN: after}

    @property
    def processes(self) -> Sequence[int]:
        """The honest nodes."""
        return range(LIAR)

    def initial(self, process: int) -> Sequence[Keeper]:
        """Return the state of a node whose folder is new."""
        return (self._first_step(process).state,)

    def _first_step(self, node: int) -> Outcome[Keeper, Message, SignedHeads]:
        epoch = OLD if node in _MEMBERS[OLD] else NEW
        return self._started(node, Keeper(epoch, _BEGINNINGS[epoch].sample, Ledger("", Tree())))

    def shown_at_first(self, process: int, state: Keeper) -> SignedHeads | None:
        """Return the head that a node signs as it starts."""
        return self._first_step(process).shown

    def events(self, process: int, sent: Collection[Message]) -> Iterable[Event]:
        """Yield every event that can happen at a node once the messages ``sent`` have been sent."""
        yield Deciding(True)
        if process != _KNOWS_ALL:
            yield Deciding(False)
        if process == _CRASHES:
            yield from map(Restarting, range(len(self.histories[_ORIGIN])))
        if self._recovers:
            yield Restarting(None)
        known = {one: (one,) for one in sent if isinstance(one, HeadSignature)}
        at_first = (self._first_step(node).sends for node in self.processes)
        needs = known | {one: () for sends in at_first for one in sends}
        signatures = {
            one: needed for one, needed in needs.items() if isinstance(one, HeadSignature)
        }
        for origin, history in self.histories.items():
            yield from dict.fromkeys(_honest_offers(origin, history, signatures))
            yield from dict.fromkeys(_lies(origin, history, signatures, sent))

    def needs(self, event: Event) -> Collection[Message]:
        """Return the messages that must have been sent before ``event``."""
        return event.needed if isinstance(event, Fetching) else ()

    def is_progress(self, event: Event) -> bool:
        """Return whether ``event`` must happen eventually; a crash or a lie need not."""
        if isinstance(event, Restarting):
            return event.kept is None
        return isinstance(event, Deciding) or event.is_honest

    def step(
        self, process: int, state: Keeper, event: Event
    ) -> Outcome[Keeper, Message, SignedHeads] | None:
        """Run the rules of the ledger on ``event``."""
        if process not in _MEMBERS[state.epoch]:
            return None
        if isinstance(event, Deciding):
            return self._decide(process, state, event)
        if isinstance(event, Fetching):
            members, offer = _MEMBERS[state.epoch], event.offer
            if offer.base is not None and process in _MEMBERS[OLD]:
                return None  # To keep the search small, peers prune only before a node joins.
            offer = offer._replace(
                signers=members.intersection(offer.signers),
                committers=tuple(map(members.intersection, offer.committers)),
            )
            grown = ledger.taken(_HASHING, _FAULTS, state.end, offer)
            return self._grow(process, state, grown) if grown else None
        if event.kept is None:
            is_ready = (state.epoch, state.sample) == (OLD, 1) and process in _MEMBERS[NEW]
            return self._started(process, state._replace(epoch=NEW)) if is_ready else None
        if state.has_crashed or event.kept >= state.end.tree.size:
            return None
        names = state.end.tree.root(_HASHING)[: event.kept]
        stored = Ledger(state.end.origin, _tree(names))
        for leaf in *_BEGINNINGS.values(), _CHANGE, _LOST, _LAST:
            if leaf.body == names[-1:]:
                stored = stored._replace(epoch=leaf.epoch, sample=leaf.following)
        return self._started(process, state._replace(end=stored, has_crashed=True))

    def _decide(
        self, node: int, state: Keeper, event: Deciding
    ) -> Outcome[Keeper, Message, SignedHeads] | None:
        decisions = [_CHANGE, _LAST, *([_LOST] if node not in _MEMBERS[NEW] else [])]
        leaf = next((one for one in decisions if one[:2] == state[:2]), None)
        if leaf is None:
            return None
        held = (*state.held, leaf) if event.has_entry else state.held
        outcome = self._grow(node, state._replace(sample=leaf.following, held=held), [])
        state, sends, shown = outcome
        if leaf == _CHANGE and not self._recovers:
            state = state._replace(epoch=NEW, held=())
            if node in _MEMBERS[NEW]:
                state, more, _ = self._started(node, state)
                sends += more
                shown = _shown(state, sends)
        return Outcome(state, (*sends, leaf), shown)

    def _started(self, node: int, state: Keeper) -> Outcome[Keeper, Message, SignedHeads]:
        """Let a node open its history in its epoch, as it does at each start."""
        origin, members = self._origins[state.epoch], _BEGINNINGS[state.epoch]
        is_first = origin != self._origins.get(state.epoch - 1)
        end = ledger.opened(state.end, origin, members, is_first=is_first)
        return self._grow(node, state._replace(held=(members,)), [end])

    def _grow(
        self, node: int, state: Keeper, grown: Sequence[Ledger[Entries]]
    ) -> Outcome[Keeper, Message, SignedHeads]:
        """Continue with the ledgers ``grown`` and the held entries; sign every head allowed."""
        released = list(ledger.released(_HASHING, [state.end, *grown][-1], state.held))
        had = [*grown, *filter(None, released)]
        state = state._replace(end=[state.end, *had][-1], held=state.held[len(released) :])
        asked = [one.head(_HASHING) for one in had if one.tree.size]
        for origin, history in self.histories.items():
            asked += [_head(origin, forged) for forged in _forgeries(history) if forged]
        sends = tuple(
            HeadSignature(node, head)
            for head in dict.fromkeys(asked)
            if any(ledger.may_sign(_HASHING, one, head) for one in had)
        )
        return Outcome(state, sends, _shown(state, sends))

    def name(self, process: int) -> str:
        """Name a node for counterexamples."""
        return f"node {process}"

    def tell(self, process: int, state: Keeper, event: Event) -> str:
        """Describe an event in words."""
        match event:
            case Deciding(has_entry):
                return f"decides sample {state.sample}{'' if has_entry else ', but gets no entry'}"
            case Restarting(None):
                return "starts in the recovered cluster"
            case Restarting(kept):
                return f"crashes, and has {kept} entries left"
        offer = event.offer
        vouching = node_names(sorted(offer.signers if offer.head else offer.committers[0]))
        return f"fetches [{', '.join(_names(offer.leaves))}] on the word of {vouching}"


class LedgerProperties:
    """Observer of the properties of a history, or of those among them that are ``asked``.

    - ``append-only``: of two heads with one origin that honest nodes sign, one extends the other.
    - ``complete``: each signed head has exactly the decisions so far, in their order.
    - ``available``: in the end each member has the whole history, though the liar stays silent.
    """

    def __init__(
        self, system: Ledgers, asked: Sequence[str] = ("append-only", "complete", "available")
    ) -> None:
        self.properties = asked
        self.in_the_end = [name for name in asked if name == "available"]
        self._right = {
            _head(origin, history[:size])
            for origin, history in system.histories.items()
            for size in range(1, len(history) + 1)
        }
        *_, latest = system.histories.values()
        self._whole = _names(latest)

    def start(self) -> SignedHeads:
        """Return the observation of a node that has signed nothing."""
        return SignedHeads()

    def observe(self, seen: SignedHeads, shown: SignedHeads) -> SignedHeads:
        """Return the observation of a node after one more step."""
        return SignedHeads(seen.heads | shown.heads, shown.entries)

    def broken(self, seen: Sequence[SignedHeads], *, stuck: bool) -> Sequence[str]:
        """Return the violated properties: those about the end of a run if it is ``stuck``."""
        heads = {head for own in seen for head in own.heads}
        holds = {
            "append-only": all(
                one.origin != other.origin or one.root[: other.size] == other.root[: one.size]
                for one, other in combinations(heads, 2)
            ),
            "complete": heads <= self._right,
            "available": all(seen[node].entries == self._whole for node in _MEMBERS[NEW] - {LIAR}),
        }
        asked = (name for name in self.properties if (name in self.in_the_end) == stuck)
        return [name for name in asked if not holds[name]]


def _shown(state: Keeper, sends: Iterable[Message]) -> SignedHeads:
    heads = frozenset(one.head for one in sends if isinstance(one, HeadSignature))
    return SignedHeads(heads, sum(state.end.tree.peaks, ()))


def _names(leaves: Iterable[Leaf[Entries]]) -> Entries:
    return tuple(name for leaf in leaves for name in leaf.body)


def _head(origin: str, leaves: Sequence[Leaf[Entries]]) -> Head[Entries]:
    return Head(origin, len(leaves), _names(leaves))


def _hashes(names: Entries, begin: int) -> tuple[Entries, ...]:
    return tuple(names[first:end] for first, end in spans(begin, len(names)))


def _tree(names: Entries) -> Tree[Entries]:
    return Tree(len(names), _hashes(names, 0))


def _forgeries(history: Sequence[Leaf[Entries]]) -> Iterator[tuple[Leaf[Entries], ...]]:
    """Yield the history with one entry changed, and with one entry left out."""
    for position, leaf in enumerate(history):
        yield *history[:position], leaf._replace(body=("forged",)), *history[position + 1 :]
        yield *history[:position], *history[position + 1 :]


def _covered(
    leaves: Sequence[Leaf[Entries]], head: Head[Entries], signers: tuple[int, ...]
) -> Iterator[Offer[Entries]]:
    """Yield each range of ``leaves`` with the proof that ``head`` has for its place."""
    for begin, end in combinations(range(min(len(leaves), head.size) + 1), 2):
        part = tuple(leaves[begin:end])
        offer = Offer(part, ((),) * len(part), head, signers, _hashes(head.root, end))
        yield offer
        if begin:  # The peer says that it has pruned the entries before.
            yield offer._replace(base=_tree(_names(leaves[:begin])))


type _Signatures = Mapping[HeadSignature, tuple[Message, ...]]
"""Signature -> the messages that must have been sent for it; none if a node signs as it starts."""


def _honest_offers(
    origin: str, history: Sequence[Leaf[Entries]], signatures: _Signatures
) -> Iterator[Fetching]:
    """Yield what honest nodes that stay can offer: entries under a checkpoint, or with commits."""
    for size, leaf in enumerate(history, 1):
        head = _head(origin, history[:size])
        have = [one for one in signatures if one.head == head and one.node in _MEMBERS[NEW]]
        for one in () if leaf.begins_epoch else have:
            yield Fetching(Offer((leaf,), (_COMMITTERS[leaf.epoch],)), signatures[one], True)
        for one, other in combinations(sorted(have), 2):
            for offer in _covered(history, head, (one.node, other.node)):
                yield Fetching(offer, (*signatures[one], *signatures[other]), True)


def _lies(
    origin: str,
    history: Sequence[Leaf[Entries]],
    signatures: _Signatures,
    sent: Collection[Message],
) -> Iterator[Fetching]:
    """Yield what the liar can offer, with its own signature and those that it has seen."""
    for leaves in history, *_forgeries(history):
        for leaf in leaves:
            yield Fetching(Offer((leaf,), ((LIAR,),)), (), False)
            if leaf in sent:
                yield Fetching(Offer((leaf,), (_COMMITTERS[leaf.epoch],)), (leaf,), False)
        for offer in _covered(leaves, _head(origin, leaves), (LIAR,)):
            yield Fetching(offer, (), False)
        for (node, head), needed in signatures.items():
            for offer in _covered(leaves, head, (node, LIAR)) if head.origin == origin else ():
                yield Fetching(offer, needed, False)
