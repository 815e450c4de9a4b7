"""Signed messages that prove a node lied, such as two conflicting votes (equivocation).

A :class:`Misbehaviour` is a message, or a pair of messages, that no honest node would sign.
Checking a proof takes only the configuration and the signed messages.  The reward field of messages
is ignored, since it has no effect on a receiver.

Suppose that the protocol agrees on evidence, and that a quorum is more than (N+f)/2 nodes.  Then
every violation of agreement proves at least f+1 nodes faulty, each by a ``double-commit``, a
``hidden-lock`` or a ``commit-against-prepare``.  ``docs/reference/replays.md`` gives the
argument and lists all misbehaviours.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from fractions import Fraction
from itertools import combinations
from typing import NamedTuple, TypeAlias, cast

from poqi_core.config import Config
from poqi_core.messages.message_content import is_from_primary, with_value
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    LABEL_MESSAGES,
    PASSED_ON,
    BallotChange,
    Commit,
    Decision,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    LabelMessage,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    Proposal,
    Relay,
    SignedPrediction,
    ViewChange,
    author,
    view_of,
)
from poqi_core.messages.prediction import Label, label_of, same_inputs
from poqi_core.messages.valid_evidence import is_quorum, is_valid_evidence
from poqi_core.node.state import NO_BALLOTS, BallotLog, NodeState
from poqi_core.protocols.hardened import leader_of

SignedMessages: TypeAlias = Mapping[int, Collection[Message]]
"""Node number -> the messages that it is known to have signed.  Nodes with none may be omitted."""

Detector: TypeAlias = Callable[[Config, int, SignedMessages], tuple[Message, ...] | None]
"""A function that searches the signed messages of a node for a misbehaviour.  It returns the
messages that prove the misbehaviour, or None."""


class Misbehaviour(NamedTuple):
    """A kind of misbehaviour, such as two different votes, that signed messages can prove."""

    name: str
    description: str
    """What the node did, as the end of a sentence that begins with "node 1"."""
    search: Detector
    readings: Mapping[str, str] = {}
    """Reading name -> the value required for this misbehaviour to prove a fault, such as
    ``{"timeout": "none"}``.  Empty if it always proves a fault."""

    @property
    def where(self) -> str:
        """The required ``readings`` as text, such as ``timeout = none``."""
        return " and ".join(f"{name} = {value}" for name, value in self.readings.items())


class Conviction(NamedTuple):
    """A proof that a node is faulty."""

    node: int
    misbehaviour: Misbehaviour
    messages: tuple[Message, ...]
    """The message or the two messages that no honest node could have sent."""


def without_reward(message: Message) -> Message:
    """Return ``message`` with reward 0."""
    return with_value(message, "reward", Fraction(0))


def _in_one_message(proves_fault: Callable[[Config, int, Message], bool]) -> Detector:

    def search(config: Config, node: int, signed: SignedMessages) -> tuple[Message, ...] | None:
        found = (message for message in signed[node] if proves_fault(config, node, message))
        message = next(found, None)
        return None if message is None else (message,)

    return search


def _in_two_messages(proves_fault: Callable[[Config, Message, Message], bool]) -> Detector:
    """Return a detector that finds a pair of messages satisfying ``proves_fault``.

    The detector passes each pair of messages to ``proves_fault`` in both orders.
    """

    def search(config: Config, node: int, signed: SignedMessages) -> tuple[Message, ...] | None:
        for one, other in combinations(signed[node], 2):
            if proves_fault(config, one, other) or proves_fault(config, other, one):
                return one, other
        return None

    return search


def _have_same_subject(one: Message, other: Message) -> bool:
    """Return whether two messages are about the same view, the same ballot, or the same input."""
    if isinstance(one, LabelMessage) and isinstance(other, LabelMessage):
        return view_of(one) == view_of(other)
    if isinstance(one, SignedPrediction) and isinstance(other, SignedPrediction):
        return one.sample == other.sample and same_inputs(one.label, other.label)
    in_ballots = Proposal | EvidencePrepare | EvidenceCommit | BallotChange
    if isinstance(one, in_ballots) and isinstance(other, in_ballots):
        return (one.sample, one.ballot) == (other.sample, other.ballot)
    return False


def _double(kind: type[Message]) -> Detector:
    """Return an equivocation detector for messages of type ``kind``.

    The detector finds two different messages about the same view, ballot or input.
    """

    def proves_fault(config: Config, one: Message, other: Message) -> bool:
        both = isinstance(one, kind) and isinstance(other, kind)
        return (
            both and _have_same_subject(one, other) and without_reward(one) != without_reward(other)
        )

    return _in_two_messages(proves_fault)


def _own_label(message: Message) -> Label | None:
    """Return the label that the message's author claims to predict, or None if it claims none."""
    match message:
        case PrePrepare() | Prepare() | Commit():
            return message.label
        case NodePrediction():
            return label_of(message.prediction)
    return None


def _two_labels(config: Config, one: Message, other: Message) -> bool:
    """Return whether two messages of a node claim different labels as its own prediction."""
    first, second = _own_label(one), _own_label(other)
    if first is None or second is None or first == second:
        return False
    same_view = _have_same_subject(one, other)
    return type(one) is not type(other) if same_view else config.samples == 1


def _against_agreement(config: Config, one: Message, other: Message) -> bool:
    """Return whether a node accepted a primary (``other``), and also voted against it (``one``)."""
    agreed = isinstance(other, NodePrediction | Prepare) or (
        isinstance(other, Commit) and config.readings.commit_needs_prepare == "yes"
    )
    return (
        isinstance(one, ViewChange) and one.objection and agreed and _have_same_subject(one, other)
    )


def _commit_against_prepare(config: Config, one: Message, other: Message) -> bool:
    """Return whether a node prepared one decision (``one``), and committed another (``other``)."""
    if not _have_same_subject(one, other):
        return False
    if isinstance(one, EvidencePrepare) and isinstance(other, EvidenceCommit):
        return one.evidence != other.evidence
    needs_prepare = config.readings.commit_needs_prepare == "yes"
    if needs_prepare and isinstance(one, Prepare) and isinstance(other, Commit):
        return (one.label, label_of(one.final)) != (other.label, label_of(other.final))
    return False


def _hidden_lock(config: Config, one: Message, other: Message) -> bool:
    """Return whether a node committed (``one``), and later failed to report its lock (``other``).

    After a node commits in ballot b, its ballot changes must carry a lock from ballot b or later.
    """
    return (
        isinstance(one, EvidenceCommit)
        and isinstance(other, BallotChange)
        and one.sample == other.sample
        and one.ballot < other.ballot
        and (-1 if other.lock is None else other.lock.ballot) < one.ballot
    )


def _other_final(config: Config, node: int, message: Message) -> bool:
    """Return whether the fields ``label`` and ``final`` of a prepare or commit disagree.

    ``final`` is the average prediction that the primary has computed; it should give the same
    label.  Under some readings, even an honest ``node`` can send such a mismatch.  Then the result
    is False.
    """
    readings = config.readings  # With ``check_final=no`` only the primary compares the labels.
    match message:
        case Prepare():
            checks = readings.check_final == "yes" or node == config.primary(message.view)
        case Commit():
            checks = readings.check_final == readings.commit_needs_prepare == "yes"
        case _:
            return False
    return checks and label_of(message.final) != message.label


def _forged_relay(config: Config, node: int, signed: SignedMessages) -> tuple[Message, ...] | None:
    """Find a prepare that ``node`` relayed in the primary's name, but the primary never signed."""
    for message in signed[node]:
        if isinstance(message, Prepare) and message.primary != node and message.primary in signed:
            if without_reward(message) not in map(without_reward, signed[message.primary]):
                return (message,)
    return None


def _forged_certificate(config: Config, node: int, message: Message) -> bool:
    """Return whether a message contains a forged lock or a forged proof of a decision."""
    match message:
        case Proposal() | BallotChange():
            lock = message.lock
            return lock is not None and not (
                is_quorum(config, lock.signers) and 0 <= lock.ballot < message.ballot
            )
        case DecisionProof():
            return not is_quorum(config, message.signers)
    return False


def _no_evidence(config: Config, node: int, message: Message) -> bool:
    """Return whether a message contains invalid evidence, such as too few signed predictions."""
    shows = Proposal | EvidencePrepare | EvidenceCommit | DecisionProof
    return isinstance(message, shows) and not is_valid_evidence(
        config, message.sample, message.evidence
    )


def _not_the_lock(config: Config, node: int, message: Message) -> bool:
    """Return whether a leader's proposal contradicts the lock in the same message.

    A leader that attaches a lock must propose the locked evidence.
    """
    if not isinstance(message, Proposal) or message.lock is None:
        return False
    return message.lock.evidence != message.evidence


class _StateInProposal(NamedTuple):
    """The fields of a node's state that a proposal shows."""

    sample: int
    ballots: BallotLog = NO_BALLOTS


def _is_out_of_turn(config: Config, node: int, proposal: Proposal) -> bool:
    """Return whether ``proposal`` alone proves that ``node`` does not lead its ballot."""
    shown = cast("NodeState", _StateInProposal(proposal.sample))
    try:
        return node != leader_of(config, shown, proposal.ballot)
    except AttributeError:  # Edited rules need more to choose the leader, such as the rewards.
        return False


def _not_its_role(config: Config, node: int, message: Message) -> bool:
    """Return whether an honest node in the role of ``node`` would never send such a message."""
    if config.has_broadcast:
        return not isinstance(message, Relay | SignedPrediction)
    if not isinstance(message, EVIDENCE_MESSAGES if config.has_ballots else LABEL_MESSAGES):
        return True
    if isinstance(message, LabelMessage) and is_from_primary(type(message)):
        if node != config.primary(message.view):
            return True
    match message:
        case Decision():
            return config.readings.decide != "obey"
        case NodePrediction():
            return node == config.primary(message.view)
        case ViewChange():
            return node == config.primary(view_of(message)) or not message.objection
        case Prepare():
            return message.primary != config.primary(message.view)
        case Commit():
            counts = config.readings.primary_commit_counts == "yes"
            return node == config.primary(message.view) and not counts
        case Proposal():
            return _is_out_of_turn(config, node, message)
        case BallotChange():
            return message.ballot < 1
    return False


def _false_name(config: Config, node: int, message: Message) -> bool:
    """Return whether a message names another node as its author."""
    return not isinstance(message, PASSED_ON) and author(message) != node


MISBEHAVIOURS: tuple[Misbehaviour, ...] = (
    Misbehaviour(
        "double-proposal", "proposed two different labels in one view", _double(PrePrepare)
    ),
    Misbehaviour("double-prepare", "sent two different prepares in one view", _double(Prepare)),
    Misbehaviour("double-commit", "sent two different commits in one view", _double(Commit)),
    Misbehaviour(
        "double-prediction",
        "handed in two different predictions in one view",
        _double(NodePrediction),
    ),
    Misbehaviour(
        "double-decision",
        "conveyed two different decisions in one view",
        _double(Decision),
        {"stop_after_decision": "yes"},
    ),
    Misbehaviour(
        "two-labels", "called two different labels its own", _in_two_messages(_two_labels)
    ),
    Misbehaviour(
        "vote-against-own-agreement",
        "agreed with the primary and voted against it in one view",
        _in_two_messages(_against_agreement),
        {"timeout": "none", "other_view": "ignore"},
    ),
    Misbehaviour(
        "double-prepare",
        "prepared two different sets of evidence in one ballot",
        _double(EvidencePrepare),
    ),
    Misbehaviour(
        "double-commit",
        "committed two different sets of evidence in one ballot",
        _double(EvidenceCommit),
    ),
    Misbehaviour(
        "commit-against-prepare",
        "committed something other than it prepared",
        _in_two_messages(_commit_against_prepare),
    ),
    Misbehaviour(
        "hidden-lock",
        "committed in a ballot and left it without showing that lock",
        _in_two_messages(_hidden_lock),
    ),
    Misbehaviour(
        "double-proposal", "proposed twice, differently, in one ballot", _double(Proposal)
    ),
    Misbehaviour(
        "double-change", "changed to one ballot with two different locks", _double(BallotChange)
    ),
    Misbehaviour(
        "double-prediction",
        "signed two different predictions for one input",
        _double(SignedPrediction),
    ),
    Misbehaviour(
        "other-final", "sent a final decision that is not its label", _in_one_message(_other_final)
    ),
    Misbehaviour(
        "forged-relay", "passed on a prepare that the primary has not signed", _forged_relay
    ),
    Misbehaviour(
        "forged-certificate",
        "showed a certificate that no quorum has signed",
        _in_one_message(_forged_certificate),
    ),
    Misbehaviour("no-evidence", "accepted invalid evidence", _in_one_message(_no_evidence)),
    Misbehaviour(
        "not-the-lock",
        "proposed other evidence than that of the lock it showed",
        _in_one_message(_not_the_lock),
    ),
    Misbehaviour(
        "not-its-role", "sent what a node in its role never sends", _in_one_message(_not_its_role)
    ),
    Misbehaviour("false-name", "spoke in another node's name", _in_one_message(_false_name)),
)
"""All kinds of misbehaviour, in the order of reporting: the clearest proofs first."""


def convictions(
    config: Config, signed: SignedMessages, misbehaviours: Collection[Misbehaviour] = MISBEHAVIOURS
) -> Iterator[Conviction]:
    """Yield every proof in ``signed`` that a node is faulty, sorted by node.

    Only the first proof for each node and kind of misbehaviour is yielded.
    """
    for node in sorted(signed):
        for misbehaviour in misbehaviours:
            taken = misbehaviour.readings.items()
            if all(config.readings.value(name) == value for name, value in taken):
                messages = misbehaviour.search(config, node, signed)
                if messages is not None:
                    yield Conviction(node, misbehaviour, messages)
