"""What a node of ``hardened`` must do, so that all honest nodes decide.

The obligations of the conformance check forbid steps, so a node that does nothing meets them.  The
*duties* here, its liveness obligations, demand steps.  They are the only link between the two parts
of the proof of termination:

- :mod:`.duty_check` shows that every step of the code does them;
- :mod:`..proofs.termination` shows that nodes which do them decide.

The executor reads this module for both parts.  A duty speaks only of the summaries below.  It
speaks of several nodes only through :func:`quorum` and the four functions after it, so that the
second part can read it for every N and f.  The comment on a duty says why the lemmas need it.

A *move* is one call of the rules, with an event that is new or comes from the buffer.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

NONE = -1
"""The ballot of a lock or of a ballot change that a node does not have, and the like."""

NO_MESSAGE, PREDICTION, PROPOSAL, PREPARE, COMMIT, CHANGE, PROOF = range(7)
"""The kinds of messages."""


class Duty(NamedTuple):
    """What a node must do, in words that follow "its duty to", and whether it does so."""

    name: str
    holds: bool


type Duties = Iterator[Duty]


def missed(name: str) -> str:
    """Return the words for a node that misses the duty with this name."""
    return f"misses its duty to {name}"


def first_missed(due: Duties) -> str | None:
    """Return the words for the first duty that is false in CPython; None if all are true."""
    return next((missed(duty.name) for duty in due if not duty.holds), None)


def timeouts_needed(faults: int) -> int:
    """Return within how many timeouts all honest nodes end a sample, in a timely network."""
    return 4 * faults + 22


class PeerKnowledge(NamedTuple):
    """What a node holds of one node, which may be itself.

    Attributes:
        ballot: the ballot of that node's latest ballot change.
        lock: the ballot of the lock in that ballot change.
        prediction: True if the holder has collected that node's prediction, as a leader.
        prepare: True if the holder has counted that node's prepare.
        commit: True if the holder has counted that node's commit.
        answered_sample: the sample of the latest ballot change that was answered with a proof.
        answered_ballot: the ballot of that ballot change.
    """

    node: int
    ballot: int
    lock: int
    prediction: bool
    prepare: bool
    commit: bool
    answered_sample: int
    answered_ballot: int


class StateSummary(NamedTuple):
    """The summary of a node's state.

    Attributes:
        begun: True if the node runs the timer after which it leaves its ballot.
        evidence: what the node has prepared in its ballot, if it has ``prepared``.
        lock: the ballot of the node's lock.
        known: what the node holds of each node, in order.
        quorum: the size of a quorum: more than (N+f)/2, and at most N-f.
    """

    node: int
    sample: int
    has_input: bool
    ballot: int
    leader: int
    begun: bool
    prepared: bool
    evidence: object
    committed: bool
    lock: int
    own: PeerKnowledge
    known: tuple[PeerKnowledge, ...]
    faults: int
    quorum: int


class MessageSummary(NamedTuple):
    """The summary of a message.

    Attributes:
        ballot: the ballot that it names; 0 for a prediction.
        lock: the ballot of its lock.
        is_valid: True if it is well-formed, within the limits on numbers, and by its sender.  A
            prediction must also be about the same inputs as that of the node that takes the step.
    """

    kind: int
    sample: int
    ballot: int
    lock: int
    evidence: object
    is_valid: bool


class RuleMove(NamedTuple):
    """The summary of how the rules handle one event, which is new or comes from the buffer.

    Attributes:
        got: the message of ``sender``; of the kind ``NO_MESSAGE`` for any other event.
        is_input: True if the event is the awaited answer of the node's model, or an abstention.
        is_time_out: True if the event is the timeout that the node runs.
        is_collection: True if the event is the end of the collection that the node runs.
        waits: True if the rules say that the message has come too early.
        restarts: True if the node runs other timers after the move than before.
        has_proof: True if the node keeps the proof of the sample that ``got`` is about.
        leads_next: True if the node is the leader of the ballot after its present one.
    """

    old: StateSummary
    new: StateSummary
    sender: int
    got: MessageSummary
    is_input: bool
    is_time_out: bool
    is_collection: bool
    waits: bool
    restarts: bool
    decides: bool
    has_proof: bool
    leads_next: bool


class Peer(NamedTuple):
    """What a move means for another node: what is held of it, and which messages it is sent.

    Attributes:
        gets_proof: True if it is sent the proof of the sample that ``RuleMove.got`` is about.
    """

    old: PeerKnowledge
    new: PeerKnowledge
    gets_prediction: bool
    gets_proposal: bool
    gets_prepare: bool
    gets_commit: bool
    gets_change: bool
    gets_proof: bool


class ProofAge(NamedTuple):
    """The proof of a sample, before and after a move.

    Attributes:
        old_age: how many later proofs the node keeps; ``NONE`` if it lacks this one.
        most: how many proofs the node is told to keep.
    """

    sample: int
    old_age: int
    new_age: int
    most: int


class KeptMessage(NamedTuple):
    """What a step does with valid messages of one sender, kind, sample and ballot.

    Attributes:
        arrives_early: True if such a message arrives, and the rules say that it waits.
        is_handled: True if the rules get such a message, and do not say that it waits.
        is_superseded: True if the node has got one of this sender and kind about a later sample or
            ballot.
        is_tried: True if the rules got the message in the node's final state, and said that it
            waits; or if it is about a later sample than the node's.
        ends_step: True if ``step`` has returned.
    """

    arrives_early: bool
    was_kept: bool
    is_kept: bool
    is_handled: bool
    is_superseded: bool
    is_tried: bool
    ends_step: bool


class LeaderTurn(NamedTuple):
    """Whether a node leads one of f+1 ballots in a row."""

    node: int
    leads: bool


class Rotation(NamedTuple):
    """The turn of each node in any f+1 ballots in a row."""

    known: tuple[LeaderTurn, ...]
    faults: int


Test = Callable[[PeerKnowledge], bool]


def quorum(summary: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of a quorum of nodes."""
    return _count(summary, test) >= summary.quorum


def more_than_f(summary: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of more than f nodes."""
    return _count(summary, test) > summary.faults


def more_than_f_turns(turns: Rotation, test: Callable[[LeaderTurn], bool]) -> bool:
    """Return :func:`more_than_f` for the turns of the leaders."""
    return len([turn for turn in turns.known if test(turn)]) > turns.faults


def all_but_f(summary: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of N-f nodes or more."""
    return _count(summary, test) >= len(summary.known) - summary.faults


def everyone(summary: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of all nodes."""
    return all(test(known) for known in summary.known)


def _count(summary: StateSummary, test: Test) -> int:
    return len([known for known in summary.known if test(known)])


def implies(premise: bool, conclusion: bool) -> bool:
    """Return whether ``conclusion`` is true if ``premise`` is."""
    return conclusion or not premise


def of_state(node: StateSummary) -> Duties:
    """Yield what is assumed before a move, and is a duty after it."""
    own = node.own
    # A node that left a ballot before a quorum had entered it could stay ahead of all others.
    has_quorum = quorum(node, lambda known: known.ballot >= node.ballot)
    yield Duty(
        "run its ballot's timer exactly from when a quorum has entered",
        node.begun == (node.ballot == 0 or node.prepared or has_quorum),
    )
    # One of f+1 nodes is honest, and may wait for this node to complete its quorum.
    yield Duty(
        "follow f+1 nodes to a later ballot",
        not more_than_f(node, lambda known: known.ballot > node.ballot),
    )
    # If the liars are silent, each quorum needs the node's own ballot change, prepare and commit.
    is_counted = own.ballot == node.ballot and own.lock == node.lock
    yield Duty(
        "count its own ballot change",
        own.ballot <= node.ballot and (is_counted or node.ballot == 0 or node.prepared),
    )
    # No further vote need come, so a node must not rest with a quorum that it has not acted on.
    if node.prepared and not node.committed:
        has_prepares = quorum(node, lambda known: known.prepare)
        yield Duty("commit on a quorum of prepares", own.prepare and not has_prepares)
    if node.prepared and node.committed:
        has_commits = quorum(node, lambda known: known.commit)
        yield Duty("decide on a quorum of commits", own.commit and not has_commits)


def of_move(move: RuleMove) -> Duties:
    """Yield the duties of a move that concern no single peer."""
    old = move.old
    new = move.new
    if move.decides:
        yield Duty("begin a later sample afresh", new.sample > old.sample and new.ballot == 0)
        return
    # So a message about a ballot shows that its sender is in that ballot or beyond, for good.
    yield Duty(
        "stay in its sample until it decides, and never return to a ballot",
        new.sample == old.sample and new.ballot >= old.ballot,
    )
    # A caller gives an input once, and runs timers only for a node that has it.
    yield Duty("take its input and keep it", implies(move.is_input or old.has_input, new.has_input))
    # Nodes that have decided vote no more, so a proof may be all that a late node gets.
    is_proof = move.got.kind == PROOF and move.got.is_valid and move.got.sample == old.sample
    yield Duty("decide on a valid proof", not is_proof)
    if new.ballot > old.ballot:
        yield from _of_entering(move)
    else:
        yield from _of_staying(move)
    # Proposals and votes are sent once, and can overtake the messages that they build on.
    yield Duty("say that an early message waits", implies(_is_early(move), move.waits))


def _of_entering(move: RuleMove) -> Duties:
    old = move.old
    new = move.new
    # Otherwise liars alone could drive nodes out of each ballot that has an honest leader.
    is_over = move.is_time_out and old.begun and new.ballot == old.ballot + 1
    follows = more_than_f(new, lambda known: known.node != new.node and known.ballot >= new.ballot)
    yield Duty("leave a ballot only on its timeout, or with f+1 nodes ahead", is_over or follows)
    yield Duty("begin a ballot afresh", move.restarts and not new.prepared)
    # Evidence needs N-f predictions, which may be those of all honest nodes.
    if new.leader == new.node:
        yield Duty("collect its own prediction as the leader", new.own.prediction)


def _of_staying(move: RuleMove) -> Duties:
    old = move.old
    new = move.new
    # The ballot's leader may be a liar, who never proposes.
    yield Duty("leave a ballot on its timeout", not (move.is_time_out and old.begun))
    # Without this restart a ballot can be too short; with any other, liars can prolong it for ever.
    yield Duty(
        "restart its timers exactly when a quorum has entered its ballot",
        move.restarts == (new.begun and not old.begun) and implies(old.begun, new.begun),
    )
    if old.prepared:
        is_same = new.prepared and new.evidence == old.evidence
        yield Duty(
            "keep what it has prepared or committed",
            is_same and implies(old.committed, new.committed),
        )
    elif new.prepared:
        yield from _of_preparing(move)
    else:
        # All nodes must hear of the same lock, whichever copy of its ballot change they get.
        yield Duty(
            "keep its lock and its own prediction until it prepares",
            new.lock == old.lock and implies(old.own.prediction, new.own.prediction),
        )
        yield from _of_not_preparing(move)


def _of_preparing(move: RuleMove) -> Duties:
    old = move.old
    # A node that has prepared runs the ballot's timer, so this too must wait for a quorum.
    yield Duty(
        "prepare only after a quorum has entered its ballot",
        old.ballot == 0 or quorum(old, lambda known: _has_entered(move, known)),
    )
    if old.leader != old.node:
        # A node prepares once in a ballot, so any other prepare is lost to an honest leader.
        is_proposed = _is_here(move, PROPOSAL) and move.sender == old.leader
        yield Duty(
            "prepare only what the leader has proposed",
            is_proposed and move.new.evidence == move.got.evidence,
        )
    elif old.ballot > 0:
        # A peer justifies a proposal by the ballot changes that it has got itself, which may be
        # those of the honest nodes alone.  So the leader must know the lock of each honest node.
        has_waited = move.is_collection and old.begun
        yield Duty(
            "propose only after every honest node could report its lock",
            has_waited or everyone(old, lambda known: _has_entered(move, known)),
        )


def _of_not_preparing(move: RuleMove) -> Duties:
    """Yield when a node must prepare; it has not, so each of these occasions must be false."""
    old = move.old
    # The collection ends once, and the liars may have sent nothing.
    if old.leader == old.node and move.is_collection:
        has_changes = old.ballot == 0 or quorum(old, lambda known: known.ballot == old.ballot)
        has_predictions = all_but_f(old, lambda known: known.prediction)
        yield Duty("propose when it has heard enough", not (has_changes and has_predictions))
    # The node's own lock is no reason to refuse: honest nodes can be locked on different evidence.
    if _takes(move, PROPOSAL) and move.sender == old.leader:
        is_justified = old.ballot == 0 or quorum(
            old, lambda known: known.ballot == old.ballot and known.lock <= move.got.lock
        )
        yield Duty("prepare a justified proposal", not is_justified)


def _is_here(move: RuleMove, kind: int) -> bool:
    """Return whether the move is on a message of that kind, about the node's sample and ballot."""
    got = move.got
    return got.kind == kind and got.sample == move.old.sample and got.ballot == move.old.ballot


def _takes(move: RuleMove, kind: int) -> bool:
    """Return whether the node must act on its message, if that is of this kind."""
    return _is_here(move, kind) and move.got.is_valid and move.old.has_input


def _has_entered(move: RuleMove, known: PeerKnowledge) -> bool:
    """Return whether the node has or just gets a change of ``known`` to its ballot, or beyond."""
    is_sender = known.node == move.sender
    return known.ballot >= move.old.ballot or (is_sender and _is_here(move, CHANGE))


def _is_early(move: RuleMove) -> bool:
    """Return whether the node cannot use a valid message now, but may need it later."""
    old = move.old
    got = move.got
    if not (got.is_valid and old.has_input and got.sample == old.sample):
        return False
    if got.kind == PREDICTION:  # It names no ballot, and its sender may be a ballot ahead.
        return move.leads_next or old.leader != old.node
    if got.kind == PROPOSAL:  # The ballot changes that justify it may still be on their way.
        return move.sender == old.leader and got.ballot == old.ballot and not move.new.prepared
    is_vote = got.kind in (PREPARE, COMMIT)
    return is_vote and (got.ballot > old.ballot or (got.ballot == old.ballot and not old.prepared))


def knows(node: StateSummary, peer: PeerKnowledge, ballot: int) -> bool:
    """Return whether a node holds a peer's change to ``ballot`` or beyond, or does not need it."""
    is_past = node.ballot > ballot or (node.ballot == ballot and node.prepared)
    return peer.ballot >= ballot or is_past


def towards(move: RuleMove, peer: Peer) -> Duties:
    """Yield the duties of a move towards one other node."""
    yield from _of_answering(move, peer)
    # So a count of ballot changes says where the honest nodes really are.
    yield Duty("hold only ballot changes that it has got", _holds_only_what_it_got(move, peer))
    if move.decides:
        return
    old = move.old
    new = move.new
    got = move.got
    is_new = peer.old.node == move.sender and got.is_valid and got.sample == old.sample
    yield Duty("keep a ballot change while it needs it", knows(new, peer.new, peer.old.ballot))
    if is_new and got.kind == CHANGE and old.has_input:
        yield Duty("take a valid ballot change", knows(new, peer.new, got.ballot))
    # All that was sent before the network became timely may be lost.
    yield Duty(
        "send its ballot change on each timeout", implies(move.is_time_out, peer.gets_change)
    )
    if new.ballot > old.ballot:
        yield Duty("announce its new ballot", peer.gets_change)
        if peer.old.node == new.leader:
            yield Duty("send its prediction to the new leader", peer.gets_prediction)
    elif new.prepared:
        yield from _of_voting(move, peer)
    else:
        collects = is_new and got.kind == PREDICTION and old.has_input and old.leader == old.node
        yield Duty(
            "collect each prediction as the leader, and keep it",
            implies(peer.old.prediction or collects, peer.new.prediction),
        )


def _holds_only_what_it_got(move: RuleMove, peer: Peer) -> bool:
    if peer.new.ballot == NONE:
        return True
    if move.decides:
        return False
    got = move.got
    held = peer.new.ballot, peer.new.lock
    is_got = peer.old.node == move.sender and got.kind == CHANGE and got.sample == move.old.sample
    return held == (peer.old.ballot, peer.old.lock) or (is_got and held == (got.ballot, got.lock))


def _of_voting(move: RuleMove, peer: Peer) -> Duties:
    """Yield the duties of a node that has prepared.  A quorum may need each honest node's votes."""
    old = move.old
    new = move.new
    if not old.prepared:
        yield Duty("send its prepare", peer.gets_prepare)
        if old.leader == old.node:
            yield Duty("send its proposal", peer.gets_proposal)
    if new.committed and not (old.prepared and old.committed):
        yield Duty("send its commit", peer.gets_commit)
    if old.prepared:
        is_same = peer.old.node == move.sender and move.got.evidence == old.evidence
        has_prepared = peer.old.prepare or (is_same and _takes(move, PREPARE))
        has_committed = peer.old.commit or (is_same and _takes(move, COMMIT))
        yield Duty(
            "count each prepare until it commits",
            implies(has_prepared, peer.new.prepare or new.committed),
        )
        yield Duty("count each commit", implies(has_committed, peer.new.commit))


def _of_answering(move: RuleMove, peer: Peer) -> Duties:
    got = move.got
    asks = peer.old.node == move.sender and got.kind == CHANGE
    asked = got.sample, got.ballot
    before = peer.old.answered_sample, peer.old.answered_ballot
    after = peer.new.answered_sample, peer.new.answered_ballot
    # A note that is ahead of the peer would let the node ignore that peer's next question.
    yield Duty(
        "note only answers that it was asked for", after <= before or (asks and after == asked)
    )
    # That includes a repeated question, since the first answer may be lost.
    if asks and got.is_valid and move.has_proof and before <= asked:
        yield Duty("answer a late node with the proof", peer.gets_proof)


def of_message(move: RuleMove, sent: MessageSummary) -> Duties:
    """Yield the duties of a move for each message that it sends."""
    old = move.old
    new = move.new
    # Peers have duties only towards valid messages.
    yield Duty("send only valid messages", sent.is_valid)
    if sent.kind == PROOF:
        return
    # A message about a later ballot would replace the present one in a peer's buffer.
    if move.decides:
        is_in_place = sent.ballot <= old.ballot and sent.kind != CHANGE
    else:
        is_in_place = sent.ballot == (0 if sent.kind == PREDICTION else new.ballot)
    yield Duty(
        "send messages only about its sample and ballot", sent.sample == old.sample and is_in_place
    )
    if move.decides or sent.kind == PREDICTION:
        return
    # A peer keeps the first message of a kind in a ballot, so a second must say the same.
    if sent.kind == CHANGE:
        yield Duty("report its own lock", sent.lock == new.lock and not new.prepared)
        return
    yield Duty("vote only for what it has prepared", new.prepared and sent.evidence == new.evidence)
    # With an older lock, the honest nodes' ballot changes would not justify the proposal.
    if sent.kind == PROPOSAL:
        yield Duty(
            "propose with the latest lock that it has heard of", _has_latest_lock(move, sent)
        )


def _has_latest_lock(move: RuleMove, proposal: MessageSummary) -> bool:
    old = move.old
    if old.prepared or (_is_here(move, CHANGE) and move.got.lock > proposal.lock):
        return False
    return everyone(old, lambda known: known.ballot != old.ballot or known.lock <= proposal.lock)


def of_proof(move: RuleMove, proof: ProofAge) -> Duties:
    """Yield the duties of a move for the proof of each sample, with which it answers late nodes."""
    if move.decides and move.old.sample == proof.sample:
        yield Duty("keep the proof of its decision", proof.new_age == 0)
    age = proof.old_age + 1 if move.decides else proof.old_age
    if proof.old_age != NONE and age < proof.most:
        yield Duty("keep as many proofs as it is told to", 0 <= proof.new_age <= age)


def of_buffer(kept: KeptMessage) -> Duties:
    """Yield the duties of the buffer of early messages."""
    # An honest sender of a later message has left the ballot, which the lemmas rule out.
    stays = kept.is_kept or kept.is_handled or kept.is_superseded
    yield Duty("buffer an early message", implies(kept.arrives_early, stays))
    yield Duty("keep a buffered message until it is handled", implies(kept.was_kept, stays))
    # No further event need come, so the step that makes a message due must also retry it.
    yield Duty(
        "retry each buffered message", implies(kept.is_kept and kept.ends_step, kept.is_tried)
    )


def of_turns(turns: Rotation) -> Duties:
    """Yield the duty of the rotation of leaders; one of f+1 leaders is honest."""
    yield Duty(
        "let f+1 nodes lead any f+1 ballots in a row",
        more_than_f_turns(turns, lambda turn: turn.leads),
    )
