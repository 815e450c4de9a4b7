"""The summaries of real states and steps, of which :mod:`.duties` speaks.

The executor reads this module.  As in :mod:`.invariant`, it does not use the core's own tests of
validity, thresholds or limits, since those are what an edit may get wrong.
"""

from collections.abc import Sequence
from itertools import pairwise

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import (
    NONE,
    Duties,
    Duty,
    LeaderTurn,
    MessageSummary,
    Peer,
    PeerKnowledge,
    ProofAge,
    Rotation,
    RuleMove,
    StateSummary,
)
from poqi_checker.poqi_protocol.conformance.invariant import (
    Obligations,
    Signatures,
    answer_of,
    ballot_of,
    each_of,
    inputs_of,
    invariant,
    is_answer,
    is_valid,
    members,
)
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE, Transition
from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    Event,
    Received,
    Sample,
    Timers,
)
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
from poqi_core.messages.prediction import LabelOrBatch
from poqi_core.node.node_in_step import Node
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.protocols.protocol_choice import leader_of, protocol_of
from poqi_core.protocols.running_timers import collection_timer, time_out

HANDLE = "_handle"
"""The function of ``STEP_MODULE`` that gives one event to the rules, be it new or retried."""

SAMPLES, BALLOTS = 1 << 63, 1 << 31
"""Termination is promised for the samples and ballots below these numbers."""

_NOTHING = MessageSummary(duties.NO_MESSAGE, NONE, NONE, NONE, (), False)


def is_signed(statement: object) -> bool:
    """Take every signature to exist.  By :mod:`.quotes`, all that honest nodes quote do."""
    return True


def _quorum(config: Config) -> int:
    """Return the code's own quorum, if the lemmas allow it, or else the nearest that they do."""
    return min(
        max(config.quorum, (config.nodes + config.faults) // 2 + 1), config.nodes - config.faults
    )


def _has_quorum(config: Config, signers: int) -> bool:
    return len(members(config, signers)) >= _quorum(config)


def _fits(config: Config, sample: int, answer: LabelOrBatch) -> bool:
    """Return whether the inputs of ``answer`` are among the samples of the run."""
    inputs = max(inputs_of(answer)[1], 1)
    return config.samples is None or sample + inputs <= config.samples


def _is_evidence(config: Config, sample: int, evidence: Evidence) -> bool:
    return is_valid(config, sample, is_signed, evidence) and _fits(
        config, sample, evidence[0].label
    )


def _is_lock(config: Config, lock: PreparedCertificate | None, sample: int, ballot: int) -> bool:
    """Return whether ``lock`` may stand in a message about ``ballot``."""
    if lock is None:
        return True
    is_true = Signatures(config, is_signed, True).is_lock(lock, sample, ballot - 1)
    is_true = is_true and _has_quorum(config, lock.signers)
    return is_true and _fits(config, sample, lock.evidence[0].label)


def message_summary(config: Config, sender: int, message: Message) -> MessageSummary:
    """Return the summary of a message, without regard to the inputs of any node."""
    if isinstance(message, SignedPrediction):
        is_good = message.node == sender and is_answer(config, message.label)
        is_good = is_good and 0 <= message.sample < SAMPLES
        return MessageSummary(duties.PREDICTION, message.sample, 0, NONE, (), is_good)
    if isinstance(message, BallotChange):
        is_good = message.node == sender and _is_lock(
            config, message.lock, message.sample, message.ballot
        )
        return _about_ballot(duties.CHANGE, message, ballot_of(message.lock), (), is_good)
    if not isinstance(message, Proposal | EvidencePrepare | EvidenceCommit | DecisionProof):
        return _NOTHING
    evidence = message.evidence
    is_good = _is_evidence(config, message.sample, evidence)
    if isinstance(message, Proposal):
        lock = message.lock
        is_good = (
            is_good and message.leader == sender and (lock is None or lock.evidence == evidence)
        )
        is_good = is_good and _is_lock(config, lock, message.sample, message.ballot)
        return _about_ballot(duties.PROPOSAL, message, ballot_of(lock), evidence, is_good)
    is_good = is_good and message.node == sender
    if isinstance(message, DecisionProof):
        is_quorum = _has_quorum(config, message.signers)
        is_good = is_good and is_quorum and message.signers >> config.nodes == 0
        return _about_ballot(duties.PROOF, message, NONE, evidence, is_good)
    kind = duties.PREPARE if isinstance(message, EvidencePrepare) else duties.COMMIT
    return _about_ballot(kind, message, NONE, evidence, is_good)


def _about_ballot(
    kind: int,
    message: BallotChange | Proposal | EvidencePrepare | EvidenceCommit | DecisionProof,
    lock: int,
    evidence: Evidence,
    is_good: bool,
) -> MessageSummary:
    exists = 0 <= message.sample < SAMPLES and 0 <= message.ballot < BALLOTS
    return MessageSummary(kind, message.sample, message.ballot, lock, evidence, is_good and exists)


def _summary_at(config: Config, state: NodeState, sender: int, message: Message) -> MessageSummary:
    """Return the summary of a message that a node in ``state`` gets or sends."""
    summary = message_summary(config, sender, message)
    if isinstance(message, SignedPrediction):
        own = state.prediction
        is_same = own is not None and inputs_of(message.label) == inputs_of(answer_of(own))
        return summary._replace(is_valid=summary.is_valid and is_same)
    return summary


def _known(state: NodeState, node: int) -> PeerKnowledge:
    log = state.ballots
    known = PeerKnowledge(node, NONE, NONE, False, False, False, NONE, NONE)
    for change in log.changes:
        if change.node == node:
            known = known._replace(ballot=change.ballot, lock=ballot_of(change.lock))
    for answered in state.answered:
        if answered.node == node:
            known = known._replace(answered_sample=answered.sample, answered_ballot=answered.ballot)
    if log.candidate is not None:
        known = known._replace(
            prepare=log.candidate.prepares >> node & 1 == 1,
            commit=log.candidate.commits >> node & 1 == 1,
        )
    return known._replace(prediction=any(signed.node == node for signed in log.collected))


def state_summary(config: Config, state: NodeState) -> StateSummary:
    """Return the summary of a state."""
    log = state.ballots
    votes = log.candidate
    known = tuple([_known(state, node) for node in range(config.nodes)])
    return StateSummary(
        node=state.node,
        sample=state.sample,
        has_input=state.prediction is not None,
        ballot=log.ballot,
        leader=leader_of(config, state, log.ballot),
        begun=not getattr(time_out(config, state), "again", False),
        prepared=votes is not None,
        evidence=() if votes is None else votes.evidence,
        committed=votes is not None and votes.committed,
        lock=ballot_of(log.lock),
        own=known[state.node],
        known=known,
        faults=config.faults,
        quorum=_quorum(config),
    )


_OTHER_TIMERS = tuple(
    (place, f"run no timer `{name}`, which the proof does not know")
    for place, name in enumerate(Timers._fields)
    if name not in ("collection", "time_out")
)


def _of_details(config: Config, state: NodeState) -> Duties:
    """Yield what the summary of a state leaves out, but the code needs for its duties."""
    log = state.ballots
    sample = state.sample
    runs_collection = isinstance(collection_timer(config, state), BallotCollectionClosed)
    runs_time_out = isinstance(time_out(config, state), BallotTimeOut)
    yield Duty("run a ballot's collection and timeout", runs_collection and runs_time_out)
    # The argument counts on the lengths of these two timers, and knows no other.
    timers = protocol_of(config).timers(config, state)
    for place, name in _OTHER_TIMERS:
        yield Duty(name, timers[place] is None)
    # The summary has NONE for a peer without an answer.
    for answered in state.answered:
        yield Duty("note answers only about samples that exist", answered.sample >= 0)
    # A caller gives a node the input that it asks for.
    if state.prediction is None:
        yield Duty("ask for its input", awaited_sample(state) == sample)
    else:
        yield Duty("ask for no second input", awaited_sample(state) is None)
        fits = _fits(config, sample, answer_of(state.prediction))
        yield Duty("hold no prediction beyond the last sample", fits)
    for change in log.changes:
        yield Duty("drop the ballot changes that are over", log.ballot <= change.ballot < BALLOTS)
    # What a node holds, it may send, and that must be valid.
    locks = [log.lock, *[change.lock for change in log.changes]]
    for lock in locks:
        yield Duty("hold only locks of a quorum", lock is None or _has_quorum(config, lock.signers))
    held = [lock.evidence for lock in locks if lock is not None]
    if log.candidate is not None:
        held.append(log.candidate.evidence)
    for evidence in held:
        fits = not evidence or _fits(config, sample, evidence[0].label)
        yield Duty("hold no evidence beyond the last sample", fits)
    samples = [*[proof.sample for proof in state.proofs], sample]
    yield Duty("keep its proofs in order", all(older < newer for older, newer in pairwise(samples)))
    for proof in state.proofs:
        yield Duty("keep only valid proofs", message_summary(config, state.node, proof).is_valid)


def _of_safety(config: Config, state: NodeState) -> Obligations:
    yield from invariant(Signatures(config, is_signed, True), state)


def _keeps_invariant(config: Config, state: NodeState) -> Duty:
    holds = all(holds for _, holds in _of_safety(config, state))
    return Duty("keep the invariant of the proof of agreement", holds)


def _of_summary(config: Config, state: NodeState) -> Duties:
    yield from duties.of_state(state_summary(config, state))


ASSUMED = _of_safety, _of_details, _of_summary
"""What is assumed of the state before a move.  Each part can be evaluated if the earlier hold."""


def assumed_of(config: Config, state: NodeState) -> Obligations:
    """Yield all of :data:`ASSUMED`."""
    for part in ASSUMED:
        yield from part(config, state)


def _is_input(config: Config, state: NodeState, event: Event) -> bool:
    if not isinstance(event, Sample) or state.prediction is not None:
        return False
    answer = answer_of(event.prediction)
    is_good = is_answer(config, answer) and _fits(config, state.sample, answer)
    return event.index == state.sample and is_good


def is_covered(config: Config, state: NodeState, event: Event) -> bool:
    """Return whether the numbers are within the limits, and an input is the awaited one."""
    is_within = state.sample < SAMPLES and state.ballots.ballot < BALLOTS - 1
    return is_within and (not isinstance(event, Sample) or _is_input(config, state, event))


def call_rules(node: Node, event: Event) -> object:
    """Give ``event`` to the real rules.  For z3, they can read only the node's config and state."""
    return getattr(STEP_MODULE, HANDLE)(node, event)


def handled(config: Config, state: NodeState, event: Event) -> tuple[Transition, object]:
    """Return what the real rules do on ``event``, and what they answer."""
    node = Node(config, state)
    reason = call_rules(node, event)
    return Transition(state, event, node.state, tuple(node.outputs)), reason


def _move_of(config: Config, taken: Transition, waits: bool) -> RuleMove:
    before, event, after, _ = taken
    sender = NONE
    got = _NOTHING
    if isinstance(event, Received):
        if 0 <= event.sender < config.nodes and event.sender != before.node:
            sender = event.sender
            got = _summary_at(config, before, sender, event.message)
    timers = collection_timer(config, before), time_out(config, before)
    has_input = before.prediction is not None
    return RuleMove(
        old=state_summary(config, before),
        new=state_summary(config, after),
        sender=sender,
        got=got,
        is_input=_is_input(config, before, event),
        is_time_out=has_input and event == timers[1],
        is_collection=has_input and event == timers[0],
        waits=waits,
        restarts=timers != (collection_timer(config, after), time_out(config, after)),
        decides=len(taken.settled) > 0,
        has_proof=_age(before.proofs, got.sample) != NONE,
        leads_next=leader_of(config, before, before.ballots.ballot + 1) == before.node,
    )


def _peer_of(move: RuleMove, taken: Transition, node: int) -> Peer:
    sent = [send.message for send in taken.sends if node in send.recipients]
    return Peer(
        old=move.old.known[node],
        new=move.new.known[node],
        gets_prediction=any(isinstance(message, SignedPrediction) for message in sent),
        gets_proposal=any(isinstance(message, Proposal) for message in sent),
        gets_prepare=any(isinstance(message, EvidencePrepare) for message in sent),
        gets_commit=any(isinstance(message, EvidenceCommit) for message in sent),
        gets_change=any(isinstance(message, BallotChange) for message in sent),
        gets_proof=any(
            isinstance(message, DecisionProof) and message.sample == move.got.sample
            for message in sent
        ),
    )


def _age(proofs: Sequence[DecisionProof], sample: int) -> int:
    if not any(proof.sample == sample for proof in proofs):
        return NONE
    return len([proof for proof in proofs if proof.sample > sample])


def duties_of(config: Config, taken: Transition, reason: object) -> Duties:
    """Yield the duties of a move, and what the proof of the next move and of the buffer assumes."""
    before, _, after, _ = taken
    waits = isinstance(reason, Reason) and reason.waits
    move = _move_of(config, taken, waits)
    yield from duties.of_move(move)
    peers = [_peer_of(move, taken, node) for node in range(config.nodes) if node != before.node]
    for peer in each_of(peers):
        yield from duties.towards(move, peer)
    for message in each_of(taken.sent):
        holder = before if move.decides else after
        yield from duties.of_message(move, _summary_at(config, holder, before.node, message))
    for sample in (before.sample, *[proof.sample for proof in before.proofs]):
        ages = _age(before.proofs, sample), _age(after.proofs, sample)
        yield from duties.of_proof(move, ProofAge(sample, *ages, config.proofs))
    yield from duties.of_state(move.new)
    yield from _of_details(config, after)
    yield Duty("answer with a reason or with None", reason is None or isinstance(reason, Reason))
    yield from _of_stand_in(taken, waits)


def _of_stand_in(taken: Transition, waits: bool) -> Duties:
    """Yield the limits of the rules, within which :mod:`.rule_stand_in` can do anything."""
    before, event, after, outputs = taken
    yield Duty("change its state only with an output", after is before or len(outputs) > 0)
    yield Duty("leave alone an event that waits", not (waits and outputs))
    is_buffer_same = after.early == before.early
    yield Duty("leave the buffer to step until it decides", bool(taken.settled) or is_buffer_same)
    if isinstance(event, Received) and not isinstance(event.message, EVIDENCE_MESSAGES):
        yield Duty("let no message of another protocol wait", is_buffer_same and not waits)


def of_leaders(config: Config, state: NodeState, other: NodeState, ballot: int) -> Duties:
    """Yield the duties of the leaders of the f+1 ballots from ``ballot`` on.

    ``other`` is any further state.  Nodes in one sample have the same view and rewards, as these
    follow from the evidence; all else may differ between them, and from one move to the next.
    """
    are_nodes = 0 <= state.node < config.nodes and 0 <= other.node < config.nodes
    if are_nodes and 0 <= state.sample < SAMPLES and 0 <= ballot < BALLOTS:
        leaders = [leader_of(config, state, ballot + more) for more in range(config.faults + 1)]
        peer = other._replace(sample=state.sample, view=state.view, rewards=state.rewards)
        is_shared = leader_of(config, peer, ballot) == leaders[0]
        yield Duty("choose the leader only by sample, ballot, view and rewards", is_shared)
        turns = tuple([LeaderTurn(node, node in leaders) for node in range(config.nodes)])
        yield from duties.of_turns(Rotation(turns, config.faults))


def of_first_state(config: Config, state: NodeState) -> Duties:
    """Yield what the model assumes of an initial state."""
    yield _keeps_invariant(config, state)
    yield from _of_details(config, state)
    yield from _of_summary(config, state)
    is_blank = state.ballots.ballot == 0 and not (state.ballots.changes or state.answered)
    yield Duty("begin in ballot 0, with nothing heard", is_blank and not state.early)
