"""Generate random messages and timeouts for one node, to test the protocol's code.

A node with its sequence of random events is called a *random walk*.  The checker uses random walks
to test its assumptions about the protocol's code.  Messages mostly arrive in protocol order, so
that the node soon reaches the later stages: preparing, deciding, and declaring a conflict.  The
liars of random runs (:mod:`..adversary.forger`) send in any order, which would test less.

Many tests run a node beside a copy whose events differ in something that should not matter, such as
the names of labels.  A test that has passed is remembered on disk until the source changes.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import fields, is_dataclass, replace
from itertools import cycle
from random import Random

from poqi_checker.poqi_protocol.assumptions.added_messages import (
    VOTES,
    contents,
    message_of,
    vote_of,
)
from poqi_checker.poqi_protocol.assumptions.open_fields import draw_variant
from poqi_checker.poqi_protocol.assumptions.other_views import move_to_view, proposal_for
from poqi_checker.poqi_protocol.assumptions.tested_step import step
from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotTimeOut,
    Event,
    Received,
    Sample,
)
from poqi_core.messages.message_content import (
    MessageContent,
    is_from_primary,
    number_of_labels,
)
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceMessage,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
    ViewChange,
)
from poqi_core.messages.prediction import Label
from poqi_core.misbehaviour import without_reward
from poqi_core.node.message_validity import returns_to_sender
from poqi_core.node.state import NodeState, awaited_sample, finished, initial
from poqi_core.node.step_outputs import Decided, Output, Send
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.protocols.running_timers import added_timers, collection_timer, round_end, time_out

LABELS = 3
"""The number of different labels in the random messages."""

_EVENTS = 1500
"""The number of random events per test, which takes about a tenth of a second."""
_ADDED_TIMER = 0.1
"""The probability with which an added timer expires after an event."""
_IN_A_WALK = 100
"""The maximum number of events per sample in one random walk."""
_TO_BEGIN = 5
"""The cost of starting a random walk, which limits how many short walks a test makes.

A test stops once it has used up :data:`_EVENTS` events.  Each walk uses up this many events in
addition to its own, so the test ends even if its walks have no events.
"""
_BURSTS_OF_ALL_TYPES = 10
"""So many bursts of messages mostly go through all types of a repaired protocol."""
_FEW_NODES = 4
"""The maximum cluster size in every second random walk; small clusters decide sooner."""


class Walk(ABC):
    """A random walk: one node and the random events that it receives.

    The caller runs the protocol on each event and stores the result in ``state``.

    Attributes:
        peers: the numbers of all other nodes.
        happened: the number of events so far.
    """

    def __init__(self, config: Config, random: Random, view: int = 0) -> None:
        """Pick a random node, which starts in ``view``."""
        self.config, self._random = config, random
        self.node = random.randrange(config.nodes)
        self.peers = [peer for peer in range(config.nodes) if peer != self.node]
        self.state = initial(config, self.node, view)
        self.happened = 0
        self._labels = [random.randrange(LABELS) for _ in range(config.samples or 1)]
        self._drawn: dict[tuple[int, ...], int] = {}
        # A generator of their own, so that an added field changes no other draw.
        self._for_open_fields = Random(repr((self.node, view, self._labels)))
        self._for_timers = Random(repr((view, self.node, self._labels)))

    @property
    def own(self) -> Label:
        """The node's own prediction for the current sample."""
        return self._labels[self.state.sample % len(self._labels)]

    def events(self) -> Iterator[Event]:
        """Yield random events until the node has finished or the event limit is reached.

        The caller must update :attr:`state` after each event, because the next event depends on it.
        """
        most = _IN_A_WALK * len(self._labels)
        while self.happened < most and not finished(self.config, self.state):
            awaited = awaited_sample(self.state)
            if awaited is not None and self._random.random() < 0.6:
                following: Iterator[Event] = iter((self._sample(awaited),))
            else:
                following = self._next_events()
            for event in following:
                self.happened += 1
                yield self.vary(event) if isinstance(event, Received) else event
                yield from self._draw_added_timers()

    def _draw_added_timers(self) -> Iterator[Event]:
        for timer in added_timers(self.config, self.state):
            if self._for_timers.random() < _ADDED_TIMER:
                if step(self.config, self.state, timer)[0] != self.state:
                    yield timer

    def vary(self, lie: Received) -> Received:
        """Return ``lie`` with drawn values for the open fields that a search may vary."""
        return Received(lie.sender, draw_variant(lie.message, self._for_open_fields, LABELS))

    def move_to(self, state: NodeState) -> None:
        """Go on from ``state``, which may be another node's, with the label that it has."""
        self.node, self.state = state.node, state
        self.peers = [peer for peer in range(self.config.nodes) if peer != self.node]
        if isinstance(state.prediction, int) and 0 <= state.prediction < LABELS:
            self._labels[state.sample % len(self._labels)] = state.prediction

    def draw_messages(self) -> list[Received]:
        """Return messages of most types that the node could get now."""
        drawn = (next(self._next_events(), None) for _ in range(_BURSTS_OF_ALL_TYPES))
        return [self.vary(event) for event in drawn if isinstance(event, Received)]

    def _sample(self, index: int) -> Sample:
        """Return the event in which the node's model classifies sample ``index``."""
        return Sample(index, self._labels[index % len(self._labels)])

    @abstractmethod
    def _next_events(self) -> Iterator[Event]:
        """Yield a burst of similar messages from several peers, or occasionally a timeout."""

    @abstractmethod
    def elsewhere(self) -> Event:
        """Return a message for a view, ballot or sample other than the node's current one."""

    def _some(self, nodes: list[int]) -> list[int]:
        """Return all ``nodes`` or a random subset, shuffled."""
        most = self._random.choice((len(nodes), self._random.randint(0, len(nodes))))
        return self._random.sample(nodes, most)

    def _next_type(self, types: int, *turn: int) -> int:
        """Draw the type of the next message, as an index below ``types``.

        Successive calls usually cycle through 0, 1, 2, ..., which is the order of the types in the
        protocol.  Occasionally a call returns a random type instead.  The position in the cycle is
        kept separately for each value of ``turn``: the view in the published protocol, or the
        sample and the ballot in a repaired protocol.
        """
        if self._random.random() < 0.2:
            return self._random.randrange(types)
        drawn = self._drawn.get(turn, 0)
        self._drawn[turn] = drawn + 1
        return drawn % types


_FORMS = tuple(form for form in LABEL_MESSAGES if form is not ViewChange)
"""The message types of the published protocol, but for the vote about the primary."""


class WalkInViews(Walk):
    """A random walk of a node that runs the published protocol."""

    def __init__(self, config: Config, random: Random) -> None:
        """Pick a random node and a random start view."""
        super().__init__(config, random, random.randrange(config.nodes))
        self._votes = [random.choice((0.1, 0.1, 0.7)) for _ in self._labels]
        """For each sample, the probability that a message is a vote for or against the primary."""
        self._sent: dict[tuple[int, int, type], set[MessageContent]] = {}

    def _next_events(self) -> Iterator[Event]:
        random, view = self._random, self.state.view
        if random.random() < 0.05:
            yield random.choice((time_out, collection_timer))(self.config, self.state)
            return
        if self.config.votes_on_other_views and random.random() < 0.05:
            label = random.randrange(LABELS)
            yield proposal_for(self.config, self._other_view(), label, self.state.sample)
            return
        kind, primary, senders = self._kind(), self.config.primary(view), self.peers
        sample = self.config.named(self.state.sample)
        if returns_to_sender(self.config, message_of(kind, self.node, primary, view, sample)):
            senders = [*senders, self.node]
        if is_from_primary(kind.form) and primary in senders and random.random() < 0.9:
            senders = [primary]
        for sender in self._some(senders):
            # Cap a sender at N distinct messages per type and view, the most that an honest node
            # sends.
            said = self._sent.setdefault((view, sender, kind.form), set())
            if kind in said or len(said) < self.config.nodes:
                said.add(kind)
                yield Received(sender, message_of(kind, sender, primary, view, sample))

    def draw_messages(self) -> list[Received]:
        """Return each message of the view with the node's label or one other, from one peer.

        The primary also sends those that name it.  Each comes once more, about a near view.
        """
        if not self.peers:
            return []
        view, sample = self.state.view, self.config.named(self.state.sample)
        primary, peer = self.config.primary(view), self._random.choice(self.peers)
        labels = self.own, (self.own + self._random.randrange(1, LABELS)) % LABELS
        messages = []
        for content in contents(len(labels)):
            named = content._replace(labels=tuple(labels[one] for one in content.labels))
            senders = {primary} if "primary" in content.form.__slots__ else set()
            senders |= set() if is_from_primary(content.form) else {peer}
            messages += [
                Received(sender, message_of(named, sender, primary, view, sample))
                for sender in sorted(senders - {self.node})
            ]
        views = [view + 1, view + 1, self._other_view(), max(0, view - 1)]
        moved = [move_to_view(self.config, one, self._random.choice(views)) for one in messages]
        return [self.vary(one) for one in (*messages, *moved) if one.sender != self.node]

    def elsewhere(self) -> Event:
        """Return a message for a view other than the node's current one."""
        view = self._other_view()
        sender = self._random.choice(self.peers or [self.node])
        about = self.config.primary(view), view, self.config.named(self.state.sample)
        return self.vary(Received(sender, message_of(self._kind(), sender, *about)))

    def _other_view(self) -> int:
        """Draw the previous view, the next one, or the next one that has the current primary."""
        now = self.state.view
        return self._random.choice([now + 1, now + self.config.nodes, *([now - 1] if now else [])])

    def _kind(self) -> MessageContent:
        """Draw the type and the labels of a message."""
        random = self._random
        if random.random() < self._votes[self.state.sample % len(self._votes)]:
            labels = random.choices(range(LABELS), k=number_of_labels(ViewChange))
            return MessageContent(ViewChange, tuple(labels), objects=random.random() < 0.9)
        form = _FORMS[self._next_type(len(_FORMS), self.state.view)]
        label = self.own if random.random() < 0.7 else random.randrange(LABELS)
        final = label if random.random() < 0.8 else random.randrange(LABELS)
        objects = "objection" in form.__slots__ and random.random() < 0.5
        return MessageContent(form, (label, final)[: number_of_labels(form)], objects)


_ACCEPT = range(3, 3 + len(VOTES))
"""The ``form`` codes of a prepare and a commit in :meth:`WalkInBallots._message`."""


class WalkInBallots(Walk):
    """A random walk of a node in the protocol that uses ballots to agree on evidence."""

    def __init__(self, config: Config, random: Random) -> None:
        super().__init__(config, random)
        self._predicted = [random.randrange(LABELS) for _ in range(config.nodes)]

    def _next_events(self) -> Iterator[Event]:
        random, sample, ballot = self._random, self.state.sample, self.state.ballots.ballot
        if random.random() < 0.15:
            timeout = time_out(self.config, self.state)
            both = [
                replace(timeout, again=again) if isinstance(timeout, BallotTimeOut) else timeout
                for again in (False, True)
            ]
            yield random.choice((*both, collection_timer(self.config, self.state)))
            return
        form = self._next_type(_ACCEPT.stop + 1, sample, ballot)
        about = max(0, ballot + random.choice((0,) * 8 + (1, -1)))
        # Messages mostly repeat the prepared evidence; proposals mostly contain other evidence.
        evidence, lock = (
            self._evidence(sample, 0.2 if form == 2 else 0.8),
            self._lock(sample, about),
        )
        leader = leader_of(self.config, self.state._replace(sample=sample), about)
        senders = [leader] if form == 2 and leader != self.node else self.peers
        for sender in self._some(senders):
            said = self._message(form, sender, about, evidence, lock)
            if said is not None:
                yield Received(sender, said)

    def elsewhere(self) -> Event:
        """Return a prepare or a commit of the next ballot."""
        sample, ballot = self.state.sample, self.state.ballots.ballot + 1
        sender, form = self._random.choice(self.peers or [self.node]), self._random.choice(_ACCEPT)
        said = self._message(form, sender, ballot, self._evidence(sample), None)
        assert said is not None
        return self.vary(Received(sender, said))

    def _message(
        self,
        form: int,
        sender: int,
        ballot: int,
        evidence: Evidence,
        lock: PreparedCertificate | None,
    ) -> EvidenceMessage | None:
        """Build a message of the type ``form``.

        The codes for ``form`` follow protocol order:

        - 0: ballot change
        - 1: signed prediction
        - 2: proposal
        - 3: prepare
        - 4: commit
        - 5: at random, a proof of the decision or a change to a later ballot

        Returns None if ``form`` and ``ballot`` are both 0, because no node changes to ballot 0.
        """
        sample, random = self.state.sample, self._random
        match form:
            case 0:
                shown = lock if random.random() < 0.5 else self._lock(sample, ballot)
                return BallotChange(sender, sample, ballot, shown) if ballot else None
            case 1:
                return SignedPrediction(sender, sample, self._predicted[sender])
            case 2:
                proposed = evidence if lock is None else lock.evidence
                return Proposal(sender, sample, ballot, proposed, lock)
            case _ if form in _ACCEPT:
                return vote_of(VOTES[form - _ACCEPT.start], sender, sample, ballot, evidence)
        if random.random() < 0.3:
            return DecisionProof(sender, sample, ballot, evidence, self._signers())
        later = ballot + random.choice((1, 1, 2))
        return BallotChange(sender, sample, later, self._lock(sample, later))

    def _evidence(self, sample: int, prepared: float = 0.8) -> Evidence:
        """Draw evidence for a message about ``sample``.

        With probability ``prepared``, reuse the evidence that the node has prepared, if any.
        """
        candidate = self.state.ballots.candidate
        if candidate is not None and self._random.random() < prepared:
            return candidate.evidence
        least = self.config.evidence_size
        absent = self._random.randrange(self.config.nodes + 1)
        nodes = [node for node in range(self.config.nodes) if node != absent or least > absent]
        return tuple(SignedPrediction(node, sample, self._predicted[node]) for node in nodes)

    def _lock(self, sample: int, ballot: int) -> PreparedCertificate | None:
        """Draw a lock for a message in ``ballot``, from an earlier ballot; None for no lock."""
        if not ballot or self._random.random() < 0.5:
            return None
        below = self._random.randrange(ballot)
        return PreparedCertificate(below, self._evidence(sample), self._signers())

    def _signers(self) -> int:
        """Draw the signers of a certificate as a bit mask: a quorum, or sometimes one too few."""
        lacking = self._random.random() < 0.3
        quorum = min(self.config.nodes, self.config.quorum) - lacking
        return sum(1 << node for node in self._random.sample(range(self.config.nodes), quorum))


class WalkInRounds(Walk):
    """A random walk of a node in the protocol that broadcasts predictions in lock-step rounds."""

    def _next_events(self) -> Iterator[Event]:
        random, sample = self._random, self.state.sample
        if random.random() < 0.3:
            yield from filter(None, [round_end(self.config, self.state)])
            return
        author = random.randrange(self.config.nodes)
        prediction = SignedPrediction(author, sample, random.randrange(LABELS))
        signed = 1 << author
        for signer in self._some(self.peers):
            signed |= 1 << signer
            yield Received(signer, Relay(signer, prediction, signed))

    def elsewhere(self) -> Event:
        """Return a message about the node's next sample."""
        sender = self._random.choice(self.peers or [self.node])
        prediction = SignedPrediction(sender, self.state.sample + 1, 0)
        return self.vary(Received(sender, Relay(sender, prediction, 1 << sender)))


def passes_on_random_walks(config: Config, trial: Callable[[Walk, Random], bool]) -> bool:
    """Return whether ``trial`` passes on each of many random walks.

    ``trial`` receives a walk and a random generator, and returns True if the node obeys the rule
    under test.
    """
    # Alternate with a small cluster, whose small quorum lets the node decide sooner.
    few = replace(
        config, nodes=min(config.nodes, _FEW_NODES), faults=min(config.faults, 1), samples=1
    )
    random, happened = Random(0), 0
    for each in cycle((few, config)):
        walk = walk_of(each, random)
        if not trial(walk, random):
            return False
        happened += walk.happened + _TO_BEGIN
        if happened > _EVENTS:
            break
    return True


def walk_of(config: Config, random: Random) -> Walk:
    """Create a random walk of a node that runs the protocol of ``config``."""
    if config.has_ballots:
        return WalkInBallots(config, random)
    return WalkInRounds(config, random) if config.has_broadcast else WalkInViews(config, random)


def does_the_same(
    walk: Walk, event_of: Callable[[Event], Event], output_of: Callable[[Output], Output]
) -> bool:
    """Return whether a copy of the node, given transformed events, produces matching outputs.

    ``event_of`` maps each event of the node to the copy's event.  ``output_of`` maps each output of
    the node to the output expected from the copy.
    """
    copy = walk.state
    for event in walk.events():
        walk.state, outputs = step(walk.config, walk.state, event)
        copy, said = step(walk.config, copy, event_of(event))
        if list(map(_without_quote, map(output_of, outputs))) != list(map(_without_quote, said)):
            return False
    return True


def _without_quote(output: Output) -> Output:
    """Return ``output`` with the reward stripped from its message, if it sends one."""
    return (
        replace(output, message=without_reward(output.message))
        if isinstance(output, Send)
        else output
    )


_NAMING = ("label", "final", "prediction", "message", "evidence", "lock")
"""The names of the fields that can contain labels, in events, messages and outputs."""


def renamed[Thing](thing: Thing, names: Sequence[Label]) -> Thing:
    """Return an event or output in which label ``n`` is replaced by ``names[n]``."""
    other = _renamed(thing, names)
    assert isinstance(other, type(thing))
    return other


def _renamed(thing: object, names: Sequence[Label]) -> object:
    """Return ``thing`` with the labels in it renamed, except those without a name, such as -1."""
    if isinstance(thing, int):
        return names[thing] if 0 <= thing < len(names) else thing
    if isinstance(thing, Decided):
        return thing._replace(label=renamed(thing.label, names))
    if isinstance(thing, tuple):
        return tuple(_renamed(part, names) for part in thing)
    if not is_dataclass(thing) or isinstance(thing, type):
        return thing
    changes = {
        field.name: _renamed(getattr(thing, field.name), names)
        for field in fields(thing)
        if field.name in _NAMING
    }
    return replace(thing, **changes) if changes else thing
