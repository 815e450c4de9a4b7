"""Generate the messages that liars send in a random run.

Messages are drawn one at a time, mostly for the receiver's current view or ballot.  With many
nodes, there are too many to enumerate as :mod:`.byzantine_messages` does.
"""

from itertools import islice
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.byzantine_messages import BroadcastAdversary, EvidenceAdversary
from poqi_checker.poqi_protocol.random_runs.probabilities import (
    AGAINST_PRIMARY,
    BALLOTS_AHEAD,
    FOR_CURRENT_BALLOT,
    KNOWN_EVIDENCE,
    OWN_LABEL_PROPOSED,
    WITH_LOCK,
    RunProbabilities,
)
from poqi_core.messages.events import Received
from poqi_core.messages.message_content import (
    MessageContent,
    is_from_primary,
    make,
    message_of,
    number_of_labels,
)
from poqi_core.messages.message_types import (
    ACCEPTING,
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
    ViewChange,
    author,
)
from poqi_core.messages.prediction import Batch, Label, label_of
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import NodeState
from poqi_core.runs.possible_events import Execution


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
        primary, label = self._config.primary(view), self._label(state)
        own = self._own(state) if random.random() < OWN_LABEL_PROPOSED else None
        proposed = self._label(state) if own is None else own
        labels = (proposed, label) if kind in (PrePrepare, Prepare) else (label, label)
        objects = kind is ViewChange and random.random() < AGAINST_PRIMARY
        content = MessageContent(kind, labels[: number_of_labels(kind)], objects)
        return message_of(content, primary if is_from_primary(kind) else sender, primary, view)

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
            return Proposal(self._config.leader(sample, ballot), sample, ballot, evidence, lock)
        if kind in ACCEPTING:
            about = {"node": sender, "sample": sample, "ballot": ballot, "evidence": evidence}
            return make(kind, about)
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
