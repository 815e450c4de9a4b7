"""What a node of ``hardened`` must do, so that all honest nodes decide.

The obligations of the conformance check forbid steps, so a node that does nothing meets them.  The
duties here demand steps.  They are the only link between the two parts of the proof of termination:

- :mod:`.duty_check` shows that every step of the code does them;
- :mod:`..proofs.termination` shows that nodes which do them decide.

The executor reads this module for both parts.  A duty speaks only of the summaries below.  It
speaks of several nodes only through :func:`quorum` and the four functions after it, so that the
second part can read it for every N and f.  Each duty comes after the words for a node that misses
it.
"""

from collections.abc import Callable
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.invariant import Obligations

NONE = -1
"""The ballot of a lock or of a ballot change that a node does not have, and the like."""

NO_MESSAGE, PREDICTION, PROPOSAL, PREPARE, COMMIT, CHANGE, PROOF = range(7)
"""The kinds of messages."""


def timeouts_needed(faults: int) -> int:
    """Return within how many timeouts all honest nodes end a sample, in a timely network."""
    return 4 * faults + 22


class Held(NamedTuple):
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
    own: Held
    known: tuple[Held, ...]
    faults: int


class Content(NamedTuple):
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
    got: Content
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

    old: Held
    new: Held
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


Test = Callable[[Held], bool]


def quorum(status: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of more than (N+f)/2 nodes."""
    return _count(status, test) >= (len(status.known) + status.faults) // 2 + 1


def more_than_f(status: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of more than f nodes."""
    return _count(status, test) > status.faults


def more_than_f_turns(turns: Rotation, test: Callable[[LeaderTurn], bool]) -> bool:
    """Return :func:`more_than_f` for the turns of the leaders."""
    return len([turn for turn in turns.known if test(turn)]) > turns.faults


def all_but_f(status: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of N-f nodes or more."""
    return _count(status, test) >= len(status.known) - status.faults


def everyone(status: StateSummary, test: Test) -> bool:
    """Return whether ``test`` is true of all nodes."""
    return all(test(known) for known in status.known)


def _count(status: StateSummary, test: Test) -> int:
    return len([known for known in status.known if test(known)])


def of_status(node: StateSummary) -> Obligations:
    """Yield what is assumed before a move, and is a duty after it."""
    own = node.own
    has_quorum = quorum(node, lambda known: known.ballot >= node.ballot)
    yield (
        "does not run its ballot's timer exactly from when a quorum has entered",
        node.begun == (node.ballot == 0 or node.prepared or has_quorum),
    )
    yield (
        "does not follow f+1 nodes to a later ballot",
        not more_than_f(node, lambda known: known.ballot > node.ballot),
    )
    is_counted = own.ballot == node.ballot and own.lock == node.lock
    yield (
        "miscounts its own ballot change",
        own.ballot <= node.ballot and (is_counted or node.ballot == 0 or node.prepared),
    )
    if node.prepared and not node.committed:
        has_prepares = quorum(node, lambda known: known.prepare)
        yield "does not commit on a quorum of prepares", own.prepare and not has_prepares
    if node.prepared and node.committed:
        has_commits = quorum(node, lambda known: known.commit)
        yield "does not decide on a quorum of commits", own.commit and not has_commits


def of_move(move: RuleMove) -> Obligations:
    """Yield the duties of a move that concern no single peer."""
    old, new, got = move.old, move.new, move.got
    if move.decides:
        yield "does not begin a later sample afresh", new.sample > old.sample and new.ballot == 0
        return
    yield (
        "leaves its sample without a decision, or goes back",
        new.sample == old.sample and new.ballot >= old.ballot,
    )
    yield "does not take its input, or drops it", new.has_input or not _needs_input(move)
    is_proof = got.kind == PROOF and got.is_valid and got.sample == old.sample
    yield "does not decide on a valid proof", not is_proof
    if new.ballot > old.ballot:
        yield from _of_entering(move)
    else:
        yield from _of_staying(move)
    if _is_early(move):
        yield "drops a message that has come too early", move.waits


def _needs_input(move: RuleMove) -> bool:
    return move.is_input or move.old.has_input


def _of_entering(move: RuleMove) -> Obligations:
    old, new = move.old, move.new
    is_over = move.is_time_out and old.begun and new.ballot == old.ballot + 1
    follows = more_than_f(new, lambda known: known.node != new.node and known.ballot >= new.ballot)
    yield "leaves a ballot without its timeout, and without f+1 nodes ahead", is_over or follows
    yield "does not begin a ballot afresh", move.restarts and not new.prepared
    if new.leader == new.node:
        yield "does not collect its own prediction", new.own.prediction


def _of_staying(move: RuleMove) -> Obligations:
    old, new = move.old, move.new
    yield "stays in a ballot after its timeout", not (move.is_time_out and old.begun)
    yield (
        "does not restart its timers exactly when a quorum has entered its ballot",
        move.restarts == (new.begun and not old.begun) and (new.begun or not old.begun),
    )
    if old.prepared:
        yield (
            "forgets what it has prepared or committed",
            new.prepared and new.evidence == old.evidence and (new.committed or not old.committed),
        )
    elif new.prepared:
        yield from _of_preparing(move)
    else:
        yield (
            "changes its lock, or forgets its own prediction, before it prepares",
            new.lock == old.lock and (new.own.prediction or not old.own.prediction),
        )
        yield from _of_not_preparing(move)


def _of_preparing(move: RuleMove) -> Obligations:
    old, got = move.old, move.got
    yield (
        "prepares before a quorum has entered its ballot",
        old.ballot == 0 or quorum(old, lambda known: _has_entered(move, known)),
    )
    if old.leader != old.node:
        is_proposed = _is_here(move, PROPOSAL) and move.sender == old.leader
        yield (
            "prepares what the leader has not proposed",
            is_proposed and move.new.evidence == got.evidence,
        )
    elif old.ballot > 0:
        has_waited = move.is_collection and old.begun
        yield (
            "proposes before every honest node could report its lock",
            has_waited or everyone(old, lambda known: _has_entered(move, known)),
        )


def _of_not_preparing(move: RuleMove) -> Obligations:
    old, got = move.old, move.got
    if old.leader == old.node and move.is_collection:
        has_changes = old.ballot == 0 or quorum(old, lambda known: known.ballot == old.ballot)
        has_predictions = all_but_f(old, lambda known: known.prediction)
        yield "proposes nothing, though it has heard enough", not (has_changes and has_predictions)
    if _takes(move, PROPOSAL) and move.sender == old.leader:
        is_justified = old.ballot == 0 or quorum(
            old, lambda known: known.ballot == old.ballot and known.lock <= got.lock
        )
        yield "refuses a justified proposal", not is_justified


def _is_here(move: RuleMove, kind: int) -> bool:
    """Return whether the move is on a message of that kind, about the node's sample and ballot."""
    old, got = move.old, move.got
    return got.kind == kind and got.sample == old.sample and got.ballot == old.ballot


def _takes(move: RuleMove, kind: int) -> bool:
    """Return whether the node must act on its message, if that is of this kind."""
    return _is_here(move, kind) and move.got.is_valid and move.old.has_input


def _has_entered(move: RuleMove, known: Held) -> bool:
    """Return whether the node has or just gets a change of ``known`` to its ballot, or beyond."""
    is_sender = known.node == move.sender
    return known.ballot >= move.old.ballot or (is_sender and _is_here(move, CHANGE))


def _is_early(move: RuleMove) -> bool:
    """Return whether the node cannot use a valid message now, but may need it later."""
    old, new, got = move.old, move.new, move.got
    if not (got.is_valid and old.has_input and got.sample == old.sample):
        return False
    if got.kind == PREDICTION:
        return move.leads_next or old.leader != old.node
    if got.kind == PROPOSAL:
        return move.sender == old.leader and got.ballot == old.ballot and not new.prepared
    is_vote = got.kind in (PREPARE, COMMIT)
    return is_vote and (got.ballot > old.ballot or (got.ballot == old.ballot and not old.prepared))


def knows(node: StateSummary, peer: Held, ballot: int) -> bool:
    """Return whether a node holds a peer's change to ``ballot`` or beyond, or does not need it."""
    is_past = node.ballot > ballot or (node.ballot == ballot and node.prepared)
    return peer.ballot >= ballot or is_past


def towards(move: RuleMove, peer: Peer) -> Obligations:
    """Yield the duties of a move towards one other node."""
    yield from _of_answering(move, peer)
    yield "holds a ballot change that it has not got", _holds_only_what_it_got(move, peer)
    if move.decides:
        return
    old, new, got = move.old, move.new, move.got
    is_sender = peer.old.node == move.sender
    yield "forgets a ballot change", knows(new, peer.new, peer.old.ballot)
    if is_sender and got.kind == CHANGE and got.is_valid and got.sample == old.sample:
        yield "ignores a ballot change", knows(new, peer.new, got.ballot) or not old.has_input
    if move.is_time_out:
        yield "does not send its ballot change after a timeout", peer.gets_change
    if new.ballot > old.ballot:
        yield "does not announce its new ballot", peer.gets_change
        if peer.old.node == new.leader:
            yield "does not send its prediction to the new leader", peer.gets_prediction
        return
    if not new.prepared:
        is_new = is_sender and got.kind == PREDICTION and got.is_valid and got.sample == old.sample
        is_due = peer.old.prediction or (is_new and old.has_input and old.leader == old.node)
        yield "ignores or forgets a prediction", peer.new.prediction or not is_due
        return
    yield from _of_voting(move, peer)


def _holds_only_what_it_got(move: RuleMove, peer: Peer) -> bool:
    got, held = move.got, (peer.new.ballot, peer.new.lock)
    if peer.new.ballot == NONE:
        return True
    if move.decides:
        return False
    is_got = peer.old.node == move.sender and got.kind == CHANGE and got.sample == move.old.sample
    return held == (peer.old.ballot, peer.old.lock) or (is_got and held == (got.ballot, got.lock))


def _of_voting(move: RuleMove, peer: Peer) -> Obligations:
    old, new = move.old, move.new
    if not old.prepared:
        yield "does not send its prepare", peer.gets_prepare
        if old.leader == old.node:
            yield "does not send its proposal", peer.gets_proposal
    if new.committed and not (old.prepared and old.committed):
        yield "does not send its commit", peer.gets_commit
    if old.prepared:
        is_same = peer.old.node == move.sender and move.got.evidence == old.evidence
        has_prepared = peer.old.prepare or (is_same and _takes(move, PREPARE))
        has_committed = peer.old.commit or (is_same and _takes(move, COMMIT))
        yield "ignores or forgets a prepare", peer.new.prepare or new.committed or not has_prepared
        yield "ignores or forgets a commit", peer.new.commit or not has_committed


def _of_answering(move: RuleMove, peer: Peer) -> Obligations:
    got = move.got
    asks = peer.old.node == move.sender and got.kind == CHANGE
    asked = got.sample, got.ballot
    before = peer.old.answered_sample, peer.old.answered_ballot
    after = peer.new.answered_sample, peer.new.answered_ballot
    yield "notes an answer that it was not asked for", after <= before or (asks and after == asked)
    if asks and got.is_valid and move.has_proof and before <= asked:
        yield "does not answer a late node with the proof", peer.gets_proof


def of_message(move: RuleMove, sent: Content) -> Obligations:
    """Yield the duties of a move for each message that it sends."""
    old, new = move.old, move.new
    yield "sends a message that its peers would refuse", sent.is_valid
    if sent.kind == PROOF:
        return
    if move.decides:
        is_in_place = sent.ballot <= old.ballot and sent.kind != CHANGE
    else:
        is_in_place = sent.ballot == (0 if sent.kind == PREDICTION else new.ballot)
    yield (
        "sends a message about another sample or ballot",
        sent.sample == old.sample and is_in_place,
    )
    if move.decides or sent.kind == PREDICTION:
        return
    if sent.kind == CHANGE:
        yield "reports another lock than its own", sent.lock == new.lock and not new.prepared
        return
    yield "votes for what it has not prepared", new.prepared and sent.evidence == new.evidence
    if sent.kind == PROPOSAL:
        yield "proposes without the latest lock that it has heard of", _has_latest_lock(move, sent)


def _has_latest_lock(move: RuleMove, proposal: Content) -> bool:
    old = move.old
    if old.prepared or (_is_here(move, CHANGE) and move.got.lock > proposal.lock):
        return False
    return everyone(old, lambda known: known.ballot != old.ballot or known.lock <= proposal.lock)


def of_proof(move: RuleMove, proof: ProofAge) -> Obligations:
    """Yield the duties of a move for the proof of each sample."""
    if move.decides and move.old.sample == proof.sample:
        yield "does not keep the proof of its decision", proof.new_age == 0
    age = proof.old_age + 1 if move.decides else proof.old_age
    if proof.old_age != NONE and age < proof.most:
        yield "forgets a proof too soon", 0 <= proof.new_age <= age


def of_buffer(kept: KeptMessage) -> Obligations:
    """Yield the duties of the buffer of early messages."""
    stays = kept.is_kept or kept.is_handled or kept.is_superseded
    if kept.arrives_early:
        yield "does not keep an early message", stays
    if kept.was_kept:
        yield "forgets an early message", stays
    if kept.is_kept and kept.ends_step:
        yield "does not retry an early message", kept.is_tried


def of_turns(turns: Rotation) -> Obligations:
    """Yield the duty of the rotation of leaders."""
    yield (
        "lets f or fewer nodes lead f+1 ballots in a row",
        more_than_f_turns(turns, lambda one: one.leads),
    )
