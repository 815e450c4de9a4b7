"""The profile ``hardened``: PBFT-style ballots to agree on signed predictions (evidence).

``--reading agree_on=evidence`` selects this protocol.  Each sample has ballots 0, 1, ...  Every
node sends its signed prediction to the leader of the ballot, which proposes the collected
predictions as evidence.  Nodes prepare valid evidence regardless of their own label, but only once
per ballot.  On a quorum of prepares a node commits, and is then *locked* on the evidence.  On a
quorum of commits it decides, and :mod:`poqi_core.protocols.outcome_from_evidence` computes the
label from the evidence.

A node that times out moves to the next ballot and reports its lock.  The new leader must propose
the evidence of the most recent lock that it hears of.  This is PBFT's view change (Castro and
Liskov, OSDI 1999), with sets of predictions in place of requests.

Three rules bring nodes into the same ballot with bounded memory, even if their timers expire at
different times (Bravo, Chockler and Gotsman, Making Byzantine consensus live, DISC 2020):

- A node keeps only the latest ballot change from each node.
- A node enters a later ballot when f+1 peers have done so.
- A node stays in a ballot until a quorum has entered it, so an isolated node gets at most one
  ballot ahead.  While it waits, it resends its messages in case they were lost.

If a node has missed a decision, its peers answer its next ballot change with the proof.
"""

from collections.abc import Iterable

from poqi_core.bit_masks import is_in_mask
from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    Sample,
    Timer,
    Timers,
)
from poqi_core.messages.message_limits import is_label_or_batch
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
)
from poqi_core.messages.prediction import LabelOrBatch, label_or_batch_of, same_inputs
from poqi_core.messages.valid_evidence import is_quorum, is_valid_evidence
from poqi_core.node.node_in_step import Node, take_sample
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import Answered, BallotLog, Candidate, NodeState, has_begun
from poqi_core.protocols.outcome_from_evidence import settle


def on_sample(node: Node, event: Sample) -> Reason | None:
    """Store the node's own prediction (eq. 2, 3), and send it, signed, to the leader.

    Two nodes can have different inputs for the same sample number, because no message announces the
    inputs in advance.  If the leader proposes other inputs, the node classifies those too, and the
    new prediction replaces the old one.

    Returns:
        The reason if the node ignores the prediction, or else None.
    """
    if not is_label_or_batch(label_or_batch_of(event.prediction), node.config.largest_label):
        return Reason.MALFORMED
    known = node.state.prediction
    if known is not None and event.index == node.state.sample:
        if same_inputs(label_or_batch_of(known), label_or_batch_of(event.prediction)):
            return Reason.DUPLICATE
        node.state = node.state._replace(prediction=None)
    reason = take_sample(node, event)
    if reason is None:
        _hand_in(node)
    return reason


def on_message(node: Node, sender: int, message: Message) -> Reason | None:
    """Handle a message from another node, or return the reason why the node ignores it."""
    assert isinstance(message, EVIDENCE_MESSAGES)
    state = node.state
    if message.sample < state.sample and isinstance(message, BallotChange):
        return _send_missed_proofs(node, message)
    if message.sample != state.sample:
        return Reason.EARLY if message.sample > state.sample else Reason.STALE
    if isinstance(message, DecisionProof):
        return _on_decision_proof(node, message)
    if state.prediction is None:
        return Reason.EARLY
    match message:
        case SignedPrediction():
            return _on_signed_prediction(node, message)
        case Proposal():
            return _on_proposal(node, message)
        case EvidencePrepare():
            return _on_prepare(node, message)
        case EvidenceCommit():
            return _on_commit(node, message)
    return _on_ballot_change(node, message)


def on_timer(node: Node, event: Timer) -> Reason | None:
    """Handle an expired timer, or return the reason why the node ignores it."""
    match event:
        case BallotTimeOut() if node.config.readings.timeout == "ballot":
            return on_time_out(node, event)
        case BallotCollectionClosed():
            return on_collection_closed(node, event)
    return Reason.NOT_BINDING


def timers(config: Config, state: NodeState) -> Timers:
    """Return the timers of the node's current ballot."""
    sample, ballot = state.sample, state.ballots.ballot
    again = not has_begun(config, state.ballots)
    return Timers(BallotCollectionClosed(sample, ballot), BallotTimeOut(sample, ballot, again))


def leader_of(config: Config, state: NodeState, ballot: int) -> int:
    """Return whom a node in ``state`` takes for the leader of ``ballot`` in its current sample.

    All code outside the rules asks this function.  For nodes to agree on their leaders, the rules
    may choose them only by what they share: the sample, the ballot, the view and the rewards.
    """
    return _leader(Node(config, state._replace(ballots=state.ballots._replace(ballot=ballot))))


def _log(node: Node, log: BallotLog) -> None:
    node.state = node.state._replace(ballots=log)


def _leader(node: Node) -> int:
    return node.config.leader(node.state.sample, node.state.ballots.ballot)


def _misplaced(node: Node, ballot: int) -> Reason | None:
    """Return why the node ignores a message for ``ballot``; None if the node is in that ballot."""
    current = node.state.ballots.ballot
    if ballot == current:
        return None
    return Reason.STALE if ballot < current else Reason.EARLY


def _hand_in(node: Node) -> None:
    """Sign the node's prediction, and send it to the leader of the current ballot."""
    node.applies(Clause.HAND_IN)
    state, leader = node.state, _leader(node)
    signed = SignedPrediction(state.node, state.sample, _own_label(node))
    if leader == state.node:
        _collect(node, signed)
    else:
        node.send(signed, only=leader)


def _own_label(node: Node) -> LabelOrBatch:
    assert node.state.prediction is not None
    return label_or_batch_of(node.state.prediction)


def _collect(node: Node, signed: SignedPrediction) -> None:
    """Store a signed prediction at the leader, to be proposed as part of the evidence.

    If the leader has stored predictions about other inputs than ``signed``, it discards them.
    """
    log = node.state.ballots
    others = [known for known in log.collected if same_inputs(known.label, signed.label)]
    collected = tuple(sorted((*others, signed), key=lambda other: other.node))
    _log(node, log._replace(collected=collected))
    _propose_if_all_are_in(node)


def _on_signed_prediction(node: Node, message: SignedPrediction) -> Reason | None:
    """Let the leader store a peer's signed prediction, or return the reason to ignore it."""
    log = node.state.ballots
    if _leader(node) != node.state.node:
        return Reason.EARLY  # The sender may be in a later ballot, which this node leads.
    if log.candidate is not None:
        return Reason.PREPARED_ALREADY
    if not same_inputs(message.label, _own_label(node)):
        return Reason.OTHER_INPUT
    if any(signed.node == message.node for signed in log.collected):
        return Reason.DUPLICATE
    node.applies(Clause.COLLECT)
    _collect(node, message)
    return None


def on_collection_closed(node: Node, event: BallotCollectionClosed) -> Reason | None:
    """Propose evidence from the predictions that have arrived in time, if the node is the leader.

    Returns:
        The reason if the node cannot propose now, or else None.
    """
    misplaced = _misplaced_timer(node, event.sample, event.ballot)
    if misplaced is not None:
        return misplaced
    if _leader(node) != node.state.node:
        return Reason.NOT_FOR_THIS_NODE
    if node.state.ballots.candidate is not None:
        return Reason.PREPARED_ALREADY
    return None if _propose_if_enough(node) else Reason.UNEXPECTED


def _propose_if_all_are_in(node: Node) -> None:
    log, nodes = node.state.ballots, node.config.nodes
    if log.candidate is None and len(log.collected) == nodes:
        if log.ballot == 0 or len(_changes(log)) == nodes:
            _propose_if_enough(node)


def _propose_if_enough(node: Node) -> bool:
    """Let the leader propose evidence if it has heard from enough nodes.

    The leader proposes the evidence of the most recent lock it knows or, if there is none, the
    predictions it has collected.

    Returns:
        True if the leader has proposed evidence.
    """
    config, state, log = node.config, node.state, node.state.ballots
    changes = _changes(log)
    if log.ballot and len(changes) < config.ballot_changes:
        return False
    locks = [change.lock for change in changes if change.lock is not None]
    highest = max(locks, key=lambda lock: lock.ballot, default=None)
    evidence = log.collected if highest is None else highest.evidence
    if not is_valid_evidence(config, state.sample, evidence):
        return False
    node.applies(Clause.PROPOSE_EVIDENCE)
    node.send(Proposal(state.node, state.sample, log.ballot, evidence, highest))
    _prepare(node, evidence)
    return True


def _changes(log: BallotLog) -> list[BallotChange]:
    """Return the ``BallotChange`` messages for the current ballot, including this node's own."""
    return [change for change in log.changes if change.ballot == log.ballot]


def _on_proposal(node: Node, message: Proposal) -> Reason | None:
    """Prepare the evidence that the leader proposes, or return the reason to refuse it."""
    config, log = node.config, node.state.ballots
    if message.leader != config.leader(message.sample, message.ballot):
        return Reason.NOT_THE_PRIMARY
    misplaced = _misplaced(node, message.ballot)
    if misplaced is not None:
        return misplaced
    if log.candidate is not None:
        same = log.candidate.evidence == message.evidence
        return Reason.DUPLICATE if same else Reason.PREPARED_ALREADY
    if not is_valid_evidence(config, message.sample, message.evidence):
        return Reason.INVALID_EVIDENCE
    lock = message.lock
    if lock is not None and not (
        lock.evidence == message.evidence and _is_lock(node, lock, message.ballot)
    ):
        return Reason.INVALID_LOCK
    if message.ballot and not _respects_locks(node, _ballot_of(lock)):
        return Reason.LOCKED
    _prepare(node, message.evidence)
    return None


def _is_lock(node: Node, lock: PreparedCertificate, ballot: int) -> bool:
    """Return whether ``lock`` is a valid lock from an earlier ballot than ``ballot``.

    A valid lock contains valid evidence and is signed by a quorum.
    """
    proved = is_quorum(node.config, lock.signers) and 0 <= lock.ballot < ballot
    return proved and is_valid_evidence(node.config, node.state.sample, lock.evidence)


def _respects_locks(node: Node, ballot: int) -> bool:
    """Return whether the locks reported in ballot changes allow the node to prepare a proposal.

    The leader can attach a lock to justify its proposal.  ``ballot`` is the ballot in which that
    lock was signed, or -1 if the leader attached none.

    Each node reports its own lock on entering the current ballot.  The proposal is allowed if a
    quorum of nodes has reported either no lock, or a lock from ``ballot`` or earlier.
    """
    changes = _changes(node.state.ballots)
    within = [change for change in changes if _ballot_of(change.lock) <= ballot]
    return len(within) >= node.config.ballot_changes


def _ballot_of(lock: PreparedCertificate | None) -> int:
    """Return the number of the ballot in which a lock was signed; -1 if there is no lock."""
    return -1 if lock is None else lock.ballot


def _prepare(node: Node, evidence: Evidence) -> None:
    """Prepare ``evidence``: tell all nodes, and count the node's own prepare."""
    node.applies(Clause.PREPARE_EVIDENCE)
    state, log = node.state, node.state.ballots
    later = tuple(change for change in log.changes if change.ballot > log.ballot)
    _log(node, log._replace(candidate=Candidate(evidence), collected=(), changes=later))
    node.send(EvidencePrepare(state.node, state.sample, log.ballot, evidence))
    _count_prepare(node, Candidate(evidence), state.node)


def _prepared(node: Node, message: EvidencePrepare | EvidenceCommit) -> Candidate | Reason:
    """Check that ``message`` is a vote for the evidence that the node has prepared in this ballot.

    If so, return that evidence and the votes counted so far.  Otherwise, return the reason to
    ignore the message.
    """
    misplaced = _misplaced(node, message.ballot)
    if misplaced is not None:
        return misplaced
    candidate = node.state.ballots.candidate
    if candidate is None:
        return Reason.EARLY
    return candidate if candidate.evidence == message.evidence else Reason.PREPARED_ALREADY


def _on_prepare(node: Node, message: EvidencePrepare) -> Reason | None:
    candidate = _prepared(node, message)
    if isinstance(candidate, Reason):
        return candidate
    if candidate.committed or is_in_mask(candidate.prepares, message.node):
        return Reason.DUPLICATE
    node.applies(Clause.PREPARE_LOG)
    _count_prepare(node, candidate, message.node)
    return None


def _count_prepare(node: Node, candidate: Candidate, sender: int) -> None:
    """Count a prepare, and commit the evidence if a quorum of nodes has prepared it."""
    state, log = node.state, node.state.ballots
    prepares = candidate.prepares | 1 << sender
    if prepares.bit_count() < node.config.quorum:
        _log(node, log._replace(candidate=candidate._replace(prepares=prepares)))
        return
    node.applies(Clause.COMMIT_EVIDENCE)
    committed = candidate._replace(prepares=0, committed=True)
    lock = PreparedCertificate(log.ballot, candidate.evidence, prepares)
    _log(node, log._replace(candidate=committed, lock=lock))
    node.send(EvidenceCommit(state.node, state.sample, log.ballot, candidate.evidence))
    _count_commit(node, committed, state.node)


def _on_commit(node: Node, message: EvidenceCommit) -> Reason | None:
    candidate = _prepared(node, message)
    if isinstance(candidate, Reason):
        return candidate
    if is_in_mask(candidate.commits, message.node):
        return Reason.DUPLICATE
    node.applies(Clause.COMMIT_LOG)
    _count_commit(node, candidate, message.node)
    return None


def _count_commit(node: Node, candidate: Candidate, sender: int) -> None:
    """Count a commit, and decide the sample if a quorum of nodes has committed the evidence."""
    log, commits = node.state.ballots, candidate.commits | 1 << sender
    _log(node, log._replace(candidate=candidate._replace(commits=commits)))
    if commits.bit_count() >= node.config.quorum:
        node.applies(Clause.DECIDE_EVIDENCE)
        _decide(node, log.ballot, candidate.evidence, commits)


def _on_decision_proof(node: Node, message: DecisionProof) -> Reason | None:
    """Verify a peer's proof that a quorum has committed evidence, and decide the sample."""
    if not is_quorum(node.config, message.signers):
        return Reason.INVALID_LOCK
    if not is_valid_evidence(node.config, message.sample, message.evidence):
        return Reason.INVALID_EVIDENCE
    node.applies(Clause.PROVE_DECISION)
    _decide(node, message.ballot, message.evidence, message.signers)
    return None


def _decide(node: Node, ballot: int, evidence: Evidence, signers: int) -> None:
    """Send the proof of the decision to all, compute the label, and begin the next sample.

    Peers need the proof because a node that has decided takes no part in later ballots, and the
    remaining nodes may be too few for a quorum.
    """
    state, kept = node.state, node.config.proofs
    proof = DecisionProof(state.node, state.sample, ballot, evidence, signers)
    node.send(proof)
    if kept:
        node.state = state._replace(proofs=(*state.proofs, proof)[-kept:])
    settle(node, evidence)


def _send_missed_proofs(node: Node, message: BallotChange) -> Reason | None:
    """Help a lagging peer catch up by sending it the proofs of the decisions it has missed.

    ``message`` is the peer's ballot change for a sample that this node has already decided.  If the
    peer repeats its latest ballot change, the proofs are resent in case they were lost.
    """
    state = node.state
    missed = [proof for proof in state.proofs if proof.sample >= message.sample]
    if not missed or missed[0].sample > message.sample:
        return Reason.STALE
    answered = next((known for known in state.answered if known.node == message.node), None)
    latest = Answered(message.node, message.sample, message.ballot)
    if answered is not None and answered > latest:
        return Reason.DUPLICATE
    node.applies(Clause.PROVE_DECISION)
    if answered != latest:
        others = (known for known in state.answered if known is not answered)
        node.state = state._replace(answered=tuple(sorted((*others, latest))))
    for proof in missed:
        node.send(proof, only=message.node)
    return None


def _misplaced_timer(node: Node, sample: int, ballot: int) -> Reason | None:
    """Return why the node ignores a timer; None if the timer is for the current ballot."""
    state = node.state
    if sample != state.sample:
        return Reason.EARLY if sample > state.sample else Reason.STALE
    return Reason.EARLY if state.prediction is None else _misplaced(node, ballot)


def on_time_out(node: Node, event: BallotTimeOut) -> Reason | None:
    """Enter the next ballot, because the leader of the current one has been too slow.

    If no quorum has entered the current ballot yet, the node stays in it and resends its ballot
    change and prediction.

    Returns:
        The reason if the node ignores the timer, or else None.
    """
    misplaced = _misplaced_timer(node, event.sample, event.ballot)
    if misplaced is not None:
        return misplaced
    begun = has_begun(node.config, node.state.ballots)
    if begun and event.again:
        return Reason.STALE  # A quorum has entered meanwhile, which restarted the timer.
    if begun:
        _change_ballot(node, event.ballot + 1)
    elif event.again:
        _repeat_messages(node)
    else:
        return Reason.FEW_IN_BALLOT
    return None


def _repeat_messages(node: Node) -> None:
    """Resend the messages that the node sent on entering its current ballot."""
    node.applies(Clause.BALLOT_CHANGE)
    log = node.state.ballots
    node.send(BallotChange(node.id, node.state.sample, log.ballot, log.lock))
    if _leader(node) != node.id:
        _hand_in(node)


def _change_ballot(node: Node, ballot: int) -> None:
    """Enter a later ballot, and announce it to all nodes with this node's lock.

    The node will never again commit in an earlier ballot.
    """
    node.applies(Clause.BALLOT_CHANGE)
    state, log = node.state, node.state.ballots
    own = BallotChange(state.node, state.sample, ballot, log.lock)
    changes = _with_change([known for known in log.changes if known.ballot >= ballot], own)
    _log(node, BallotLog(ballot=ballot, changes=changes, lock=log.lock))
    node.send(own)
    _hand_in(node)


def _with_change(known: Iterable[BallotChange], change: BallotChange) -> tuple[BallotChange, ...]:
    """Return ``known`` with ``change`` added, replacing any earlier change from the same node."""
    others = (other for other in known if other.node != change.node)
    return tuple(sorted((*others, change), key=lambda other: other.node))


def _on_ballot_change(node: Node, message: BallotChange) -> Reason | None:
    """Log a peer's ballot change, or return the reason to ignore it."""
    log = node.state.ballots
    if message.ballot < log.ballot:
        return Reason.STALE
    here = message.ballot == log.ballot
    if here and log.candidate is not None:
        return Reason.PREPARED_ALREADY
    if any(
        change.node == message.node and change.ballot >= message.ballot for change in log.changes
    ):
        return Reason.DUPLICATE
    if message.lock is not None and not _is_lock(node, message.lock, message.ballot):
        return Reason.INVALID_LOCK
    node.applies(Clause.VOTE_LOG)
    _log(node, log._replace(changes=_with_change(log.changes, message)))
    if here:
        _propose_if_all_are_in(node)
    else:
        _follow_others(node)
    return None


def _follow_others(node: Node) -> None:
    """Catch up to a later ballot that f+1 peers have reached (``Thresholds.nodes_to_follow``)."""
    log, enough = node.state.ballots, node.config.nodes_to_follow
    later = sorted(change.ballot for change in log.changes if change.ballot > log.ballot)
    if len(later) >= enough:
        _change_ballot(node, later[-enough])
