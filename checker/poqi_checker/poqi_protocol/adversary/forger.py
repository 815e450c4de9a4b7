"""Generate the messages that liars send in a uniform random run.

Messages are drawn one at a time, mostly for the receiver's current view or ballot.  With many
nodes, there are too many to enumerate as :mod:`.byzantine` does.

Each run draws its own probabilities of faults, delays and lies, because runs with the
same probabilities look alike (A. Groce et al., "Swarm testing", 2012).
"""

from collections.abc import Mapping
from itertools import islice
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import (
    BroadcastAdversary,
    EvidenceAdversary,
    accepted_forgeries,
    views_to_misuse,
)
from poqi_checker.poqi_protocol.assumptions.added_messages import (
    ADDED_IN_VIEWS,
    VOTES,
    message_of,
    vote_of,
)
from poqi_checker.poqi_protocol.assumptions.open_fields import draw_variant
from poqi_core.messages.events import Received
from poqi_core.messages.message_content import (
    MessageContent,
    is_from_primary,
    number_of_labels,
)
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    LABEL_MESSAGES,
    PASSED_ON,
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    Proposal,
    Relay,
    SignedPrediction,
    author,
)
from poqi_core.messages.prediction import Batch, Label, label_of
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import NodeState
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import Execution

FOR_CURRENT_BALLOT = 0.9
"""Probability that a faulty node's message is about the current view or ballot of its receiver."""
FOR_ANY_OWN_VIEW = 0.5
"""Probability that a faulty node proposes for any view that it leads, if the rules heed that."""
KNOWN_EVIDENCE = 0.7
"""Probability that a faulty node uses evidence that an honest node has signed, if there is any."""
FORGED_EVIDENCE = 0.8
"""Probability that new evidence of a faulty node is malformed, if edited rules accept such."""
OWN_LABEL_PROPOSED = 0.5
"""Probability that a faulty primary proposes the receiver's own prediction.

The receiver rejects any other label.
"""
AGAINST_PRIMARY = 0.8
"""Probability that a faulty node's view change is a vote against the primary."""
WITH_LOCK = 0.5
"""Probability that a faulty node tries to attach a lock to its ballot change or proposal.

In ballot 0 it attaches none, because a lock must come from an earlier ballot.
"""
BALLOTS_AHEAD = (0, 0, 0, 1)
"""Offsets that decide which ballot a faulty node's message is about; one is drawn at random.

The offset is added to the receiver's current ballot.  So it selects the current ballot three times
out of four, and otherwise the next ballot.
"""
UNSURE_IS_LOST = 0.5
"""Probability that a message is lost if its sender crashed while sending it."""


class RunProbabilities(NamedTuple):
    """The probabilities of lies, crashes, delays and lost messages in one random run."""

    byzantine: float
    """Probability that the next event is a message from a faulty node."""
    byzantine_messages: int
    """The maximum number of messages that faulty nodes send in the run."""
    kinds: Mapping[type[Message], float]
    """Message type -> its relative weight among the messages of faulty nodes."""
    usual_lies: Mapping[int, Label]
    """Honest node -> the label that faulty nodes usually tell it."""
    repeats_own: bool
    """True if faulty nodes usually tell each honest node that node's own predicted label.

    That label then replaces the node's entry in ``usual_lies``.
    """
    consistent: float
    """Probability that a faulty node sends ``usual_lies[receiver]`` rather than a random label."""
    timers: float
    """Probability that a timer expires early, while other events are still pending."""
    slowness: Mapping[int, float]
    """Node number -> the maximum delay of its events; unitless, since delays only order events."""
    late: Mapping[type[Message], float]
    """Message type -> the probability that such a message arrives after all others."""
    crashes: float
    """Probability that a faulty node crashes in a round, if it can crash."""
    loses: float
    """Probability that a message is lost, until the question's loss limit is reached.

    In ``synchronous``, it is the probability that a round loses messages.
    """


def draw_probabilities(instance: Instance, random: Random) -> RunProbabilities:
    """Draw the probabilities of lies, crashes, delays and lost messages for one run."""
    kinds: tuple[type[Message], ...] = LABEL_MESSAGES
    if instance.config.has_ballots:
        kinds = EVIDENCE_MESSAGES
    elif instance.config.has_broadcast:
        kinds = (Relay,)
    weights = {kind: random.choice((0.0, 1.0, 1.0, 4.0)) for kind in kinds}
    if not any(weights.values()):
        weights = dict.fromkeys(kinds, 1.0)
    lies = [random.randrange(instance.labels) for _ in range(random.choice((1, 2, 2)))]
    forges = bool(instance.byzantine) and instance.fault.forges
    slowest = random.choice((1, 3, 10))
    return RunProbabilities(
        byzantine=random.choice((0.1, 0.3, 0.6, 0.9)) if forges else 0.0,
        byzantine_messages=len(instance.honest)
        * len(instance.predicted)
        * random.choice((1, 3, 8))
        * forges,
        kinds=weights,
        usual_lies={node: random.choice(lies) for node in instance.honest},
        repeats_own=random.random() < 0.3,
        consistent=random.choice((0.0, 0.7, 0.95)),
        timers=random.choice((0.0, 0.02, 0.2)),
        slowness={node: random.choice((1, 1, slowest)) for node in range(instance.config.nodes)},
        late={kind: random.choice((0.0, 0.0, 0.3, 0.9)) for kind in kinds},
        crashes=random.choice((0.05, 0.2, 0.5)) if instance.fault.crashes else 0.0,
        loses=random.choice((0.1, 0.3, 0.5) if instance.config.has_broadcast else (0.02, 0.2, 0.5)),
    )


class Forger:
    """A generator of random messages from the faulty nodes of a run."""

    def __init__(
        self, instance: Instance, chances: RunProbabilities, random: Random, execution: Execution
    ) -> None:
        self._instance = instance
        self._config = instance.config
        self._chances = chances
        self._random = random
        self._kinds, self._weights = list(chances.kinds), list(chances.kinds.values())
        self._execution = execution
        self._byzantine = sum(1 << node for node in instance.byzantine)
        self._listed: dict[int, list[Evidence]] = {}
        self._views_to_misuse = views_to_misuse(instance)

    def draw(self, state: NodeState) -> Received | None:
        """Return a random message that a faulty node sends to the node whose state is ``state``.

        The type of message is drawn first; return None if no faulty node can send that type.  The
        caller must drop the message if it quotes a signature that an honest node never made.
        """
        (kind,) = self._random.choices(self._kinds, self._weights)
        sender = self._random.choice(self._instance.byzantine)
        if self._config.has_broadcast:
            message: Message | None = self._relay(state)
        elif self._config.has_ballots:
            message = self._of_ballot(kind, sender, state)
        else:
            message = self._of_view(kind, sender, state)
        if message is None:
            return None
        if not isinstance(message, PASSED_ON):
            sender = author(message)
        message = draw_variant(message, self._random)
        return Received(sender, message) if sender in self._instance.byzantine else None

    def _label(self, receiver: NodeState) -> Label:
        lie, own = self._chances.usual_lies[receiver.node], self._own(receiver)
        if self._chances.repeats_own and own is not None:
            lie = own
        if lie < self._instance.labels and self._random.random() < self._chances.consistent:
            return lie
        return self._random.randrange(self._instance.labels)

    def _own(self, receiver: NodeState) -> Label | None:
        """Return the receiver's own predicted label, so that a lie can echo it.

        Return None if the receiver has not predicted yet or abstains, or if faulty nodes may not
        send that label.
        """
        if receiver.prediction is None or isinstance(receiver.prediction, Batch):
            return None
        own = label_of(receiver.prediction)
        return own if 0 <= own < self._instance.labels else None

    def _of_view(self, kind: type[Message], sender: int, state: NodeState) -> Message:
        """Return a random message of type ``kind``, for the published protocol."""
        assert issubclass(kind, LABEL_MESSAGES)
        random, instance = self._random, self._instance
        first, last = instance.start_view, instance.last_view
        view = min(max(state.view, first), last)
        if random.random() > FOR_CURRENT_BALLOT:
            view = random.randint(first, last)
        if kind is PrePrepare and self._views_to_misuse and random.random() < FOR_ANY_OWN_VIEW:
            view = random.choice(self._views_to_misuse)
        primary, label = self._config.primary(view), self._label(state)
        own = self._own(state) if random.random() < OWN_LABEL_PROPOSED else None
        proposed = self._label(state) if own is None else own
        labels = (proposed if kind in (PrePrepare, Prepare, *ADDED_IN_VIEWS) else label, label)
        objects = "objection" in kind.__slots__ and random.random() < AGAINST_PRIMARY
        content = MessageContent(kind, labels[: number_of_labels(kind)], objects)
        sender, sample = primary if is_from_primary(kind) else sender, state.sample
        return message_of(content, sender, primary, view, self._config.named(sample))

    def _of_ballot(self, kind: type[Message], sender: int, state: NodeState) -> Message | None:
        """Return a random message of type ``kind``, for the protocol that uses ballots."""
        random, last = self._random, self._instance.ballots - 1
        sample = self._sample(state)
        if kind is SignedPrediction:
            return SignedPrediction(sender, sample, self._label(state))
        ballot = min(state.ballots.ballot + random.choice(BALLOTS_AHEAD), last)
        if random.random() > FOR_CURRENT_BALLOT:
            ballot = random.randint(0, last)
        lock = self._lock(sample, ballot) if kind in (BallotChange, Proposal) else None
        if kind is BallotChange:
            return BallotChange(sender, sample, ballot, lock) if ballot else None
        evidence = self._evidence(sample) if lock is None else lock.evidence
        if evidence is None:
            return None
        if kind is Proposal:
            leader = leader_of(self._config, state._replace(sample=sample), ballot)
            return Proposal(leader, sample, ballot, evidence, lock)
        if kind in VOTES:
            return vote_of(kind, sender, sample, ballot, evidence)
        signers = self._quorum(EvidenceCommit, sample, ballot, evidence)
        return DecisionProof(self._instance.byzantine[0], sample, ballot, evidence, signers)

    def _sample(self, state: NodeState) -> int:
        """Return the receiver's current sample, or the last sample if it has finished them all."""
        return min(state.sample, len(self._instance.predicted) - 1)

    def _lock(self, sample: int, below: int) -> PreparedCertificate | None:
        """Return a random lock: a proof that a quorum prepared some evidence in a ballot.

        The number of that ballot is less than ``below``.  Return None half of the time, and always
        if ``below`` is 0 or the randomly chosen evidence is invalid.
        """
        evidence = self._evidence(sample) if below and self._random.random() < WITH_LOCK else None
        if evidence is None:
            return None
        ballot = self._random.randrange(below)
        signers = self._quorum(EvidencePrepare, sample, ballot, evidence)
        return PreparedCertificate(ballot, evidence, signers)

    def _quorum(
        self,
        kind: type[EvidencePrepare] | type[EvidenceCommit],
        sample: int,
        ballot: int,
        evidence: Evidence,
    ) -> int:
        """Return a bit mask of all faulty nodes, plus enough honest signers to make a quorum.

        The honest signers must have signed a ``kind`` message for ``evidence`` in this sample and
        ballot.  If too few have, the result is smaller than a quorum.
        """
        signed = self._execution.signed
        helpers = [
            node
            for node in self._instance.honest
            if kind(node, sample, ballot, evidence) in signed[node]
        ]
        lacking = max(0, self._config.quorum - len(self._instance.byzantine))
        return self._draw_signers(helpers, lacking)

    def _draw_signers(self, honest: list[int], count: int) -> int:
        """Return a bit mask of all faulty nodes, and up to ``count`` of the ``honest`` nodes."""
        chosen = self._random.sample(honest, min(count, len(honest)))
        return self._byzantine | sum(1 << node for node in chosen)

    def _evidence(self, sample: int) -> Evidence | None:
        """Return random evidence for a faulty node's message; None if that evidence is invalid."""
        random, most = self._random, self._instance.adversary_evidence
        if most is not None:
            if sample not in self._listed:
                every = EvidenceAdversary(self._instance).evidence(sample)
                self._listed[sample] = list(islice(every, most))
            return random.choice(self._listed[sample])
        if random.random() < KNOWN_EVIDENCE:
            known = [
                message.evidence
                for message in self._execution.signed[random.choice(self._instance.honest)]
                if isinstance(message, EvidencePrepare) and message.sample == sample
            ]
            if known:
                return random.choice(known)
        forgeries = accepted_forgeries(self._instance, sample)
        if forgeries and random.random() < FORGED_EVIDENCE:
            return random.choice(forgeries)
        row, size = self._instance.predicted[sample], self._config.evidence_size
        nodes = random.sample(range(len(row)), random.randint(size, len(row)))
        signed = [
            SignedPrediction(
                node, sample, random.randrange(self._instance.labels) if own is None else own
            )
            for node in nodes
            for own in (row[node],)
        ]
        evidence = tuple(sorted(signed, key=lambda each: (each.node, each.label)))
        return evidence if is_valid_evidence(self._config, sample, evidence) else None

    def _relay(self, state: NodeState) -> Relay:
        """Return a random message in which a faulty node relays a prediction.

        The message is signed by all faulty nodes, and by some of the honest nodes that have already
        signed the prediction in this run.
        """
        sample, broadcast = self._sample(state), BroadcastAdversary(self._instance)
        if self._instance.adversary_evidence is None:
            author = self._random.choice(broadcast.authors)
            prediction = SignedPrediction(author, sample, self._label(state))
        else:
            prediction = self._random.choice(broadcast.predictions(sample))
        helpers = [
            node
            for node in self._instance.honest
            if any(
                isinstance(message, Relay) and message.prediction == prediction
                for message in self._execution.signed[node]
            )
        ]
        count = self._random.randint(0, broadcast.most_helpers)
        return Relay(self._instance.byzantine[0], prediction, self._draw_signers(helpers, count))
