"""The summaries of real states and steps, of which :mod:`.duties` speaks.

The executor reads this module.  As in :mod:`.invariant`, it does not use the core's own tests of
validity, thresholds or limits, since those are what an edit may get wrong.
"""

from collections.abc import Sequence
from itertools import pairwise

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import (
    NONE,
    Content,
    Held,
    LeaderTurn,
    Peer,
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
from poqi_checker.poqi_protocol.conformance.layout import MOST_PROOFS
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE, Transition
from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Event, Received, Sample
from poqi_core.messages.message_types import (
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
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.protocols.running_timers import collection_timer, time_out

HANDLE = "_handle"
"""The function of ``STEP_MODULE`` that gives one event to the rules, be it new or retried."""

SAMPLES, BALLOTS = 1 << 63, 1 << 31
"""Termination is promised for the samples and ballots below these numbers."""

_NOTHING = Content(duties.NO_MESSAGE, NONE, NONE, NONE, (), False)


def is_signed(statement: object) -> bool:
    """Take every signature to exist.  That honest nodes quote only true ones is part of safety."""
    return True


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
    return is_true and _fits(config, sample, lock.evidence[0].label)


def content_of(config: Config, sender: int, message: Message) -> Content:
    """Return the summary of a message, without regard to the inputs of any node."""
    if isinstance(message, SignedPrediction):
        is_good = message.node == sender and is_answer(config, message.label)
        is_good = is_good and 0 <= message.sample < SAMPLES
        return Content(duties.PREDICTION, message.sample, 0, NONE, (), is_good)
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
        is_quorum = 2 * len(members(config, message.signers)) > config.nodes + config.faults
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
) -> Content:
    exists = 0 <= message.sample < SAMPLES and 0 <= message.ballot < BALLOTS
    return Content(kind, message.sample, message.ballot, lock, evidence, is_good and exists)


def _content_at(config: Config, state: NodeState, sender: int, message: Message) -> Content:
    """Return the summary of a message that a node in ``state`` gets or sends."""
    content = content_of(config, sender, message)
    if isinstance(message, SignedPrediction):
        own = state.prediction
        is_same = own is not None and inputs_of(message.label) == inputs_of(answer_of(own))
        return content._replace(is_valid=content.is_valid and is_same)
    return content


def _known(state: NodeState, node: int) -> Held:
    log = state.ballots
    known = Held(node, NONE, NONE, False, False, False, NONE, NONE)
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


def status_of(config: Config, state: NodeState) -> StateSummary:
    """Return the summary of a state."""
    log, votes = state.ballots, state.ballots.candidate
    known = tuple([_known(state, node) for node in range(config.nodes)])
    return StateSummary(
        node=state.node,
        sample=state.sample,
        has_input=state.prediction is not None,
        ballot=log.ballot,
        leader=config.leader(state.sample, log.ballot),
        begun=not getattr(time_out(config, state), "again", False),
        prepared=votes is not None,
        evidence=() if votes is None else votes.evidence,
        committed=votes is not None and votes.committed,
        lock=ballot_of(log.lock),
        own=known[state.node],
        known=known,
        faults=config.faults,
    )


def _of_state(config: Config, state: NodeState) -> Obligations:
    """Yield what the summary of a state leaves out, but the code needs for its duties."""
    log, sample = state.ballots, state.sample
    timers = collection_timer(config, state), time_out(config, state)
    are_right = isinstance(timers[0], BallotCollectionClosed) and isinstance(
        timers[1], BallotTimeOut
    )
    yield "does not run a ballot's collection and timeout", are_right
    for answered in state.answered:
        yield "notes an answer about no sample", answered.sample >= 0
    if state.prediction is None:
        yield "does not ask for its input", awaited_sample(state) == sample
    else:
        yield "asks for a second input", awaited_sample(state) is None
        fits = _fits(config, sample, answer_of(state.prediction))
        yield "holds a prediction beyond the last sample", fits
    for change in log.changes:
        yield "keeps a ballot change that is over", log.ballot <= change.ballot < BALLOTS
    locks = [log.lock, *[change.lock for change in log.changes]]
    held = [lock.evidence for lock in locks if lock is not None]
    if log.candidate is not None:
        held.append(log.candidate.evidence)
    for evidence in held:
        fits = not evidence or _fits(config, sample, evidence[0].label)
        yield "holds evidence beyond the last sample", fits
    samples = [*[proof.sample for proof in state.proofs], sample]
    yield "keeps proofs out of order", all(one < other for one, other in pairwise(samples))
    for proof in state.proofs:
        yield "keeps a proof that is invalid", content_of(config, state.node, proof).is_valid


def _of_safety(config: Config, state: NodeState) -> Obligations:
    yield from invariant(Signatures(config, is_signed, True), state)


def _of_summary(config: Config, state: NodeState) -> Obligations:
    yield from duties.of_status(status_of(config, state))


ASSUMED = _of_safety, _of_state, _of_summary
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


def handled(config: Config, state: NodeState, event: Event) -> tuple[Transition, bool]:
    """Give ``event`` to the real rules; return what they do, and whether they say that it waits."""
    node = Node(config, state)
    reason = getattr(STEP_MODULE, HANDLE)(node, event)
    taken = Transition(state, event, node.state, tuple(node.outputs))
    return taken, reason is not None and reason.waits


def _move_of(config: Config, taken: Transition, waits: bool) -> RuleMove:
    before, event, after, _ = taken
    sender, got = NONE, _NOTHING
    if isinstance(event, Received):
        if 0 <= event.sender < config.nodes and event.sender != before.node:
            sender, got = event.sender, _content_at(config, before, event.sender, event.message)
    timers = collection_timer(config, before), time_out(config, before)
    has_input = before.prediction is not None
    return RuleMove(
        old=status_of(config, before),
        new=status_of(config, after),
        sender=sender,
        got=got,
        is_input=_is_input(config, before, event),
        is_time_out=has_input and event == timers[1],
        is_collection=has_input and event == timers[0],
        waits=waits,
        restarts=timers != (collection_timer(config, after), time_out(config, after)),
        decides=len(taken.settled) > 0,
        has_proof=_age(before.proofs, got.sample) != NONE,
        leads_next=config.leader(before.sample, before.ballots.ballot + 1) == before.node,
    )


def _peer_of(move: RuleMove, taken: Transition, node: int) -> Peer:
    sent = [one.message for one in taken.sends if node in one.recipients]
    return Peer(
        old=move.old.known[node],
        new=move.new.known[node],
        gets_prediction=any(isinstance(one, SignedPrediction) for one in sent),
        gets_proposal=any(isinstance(one, Proposal) for one in sent),
        gets_prepare=any(isinstance(one, EvidencePrepare) for one in sent),
        gets_commit=any(isinstance(one, EvidenceCommit) for one in sent),
        gets_change=any(isinstance(one, BallotChange) for one in sent),
        gets_proof=any(
            isinstance(one, DecisionProof) and one.sample == move.got.sample for one in sent
        ),
    )


def _age(proofs: Sequence[DecisionProof], sample: int) -> int:
    if not any(proof.sample == sample for proof in proofs):
        return NONE
    return len([proof for proof in proofs if proof.sample > sample])


def duties_of(config: Config, taken: Transition, waits: bool) -> Obligations:
    """Yield the duties of a move, and what the proof of the next move and of the buffer assumes."""
    before, _, after, outputs = taken
    move = _move_of(config, taken, waits)
    yield from duties.of_move(move)
    peers = [_peer_of(move, taken, node) for node in range(config.nodes) if node != before.node]
    for peer in each_of(peers):
        yield from duties.towards(move, peer)
    for message in each_of(taken.sent):
        holder = before if move.decides else after
        yield from duties.of_message(move, _content_at(config, holder, before.node, message))
    for sample in (before.sample, *[proof.sample for proof in before.proofs]):
        ages = _age(before.proofs, sample), _age(after.proofs, sample)
        yield from duties.of_proof(move, ProofAge(sample, *ages, config.proofs))
    yield from duties.of_status(move.new)
    yield from _of_state(config, after)
    if config.proofs > MOST_PROOFS:  # The proof of agreement shows this only for fewer proofs.
        yield from _of_safety(config, after)
    yield "changes its state without an output", after is before or len(outputs) > 0
    yield "acts on an event that it says is too early", not (waits and outputs)
    yield "changes the buffer in its rules", move.decides or after.early == before.early


def of_leaders(config: Config, sample: int, ballot: int) -> Obligations:
    """Yield the duty of the leaders of the f+1 ballots from ``ballot`` on."""
    if 0 <= sample < SAMPLES and 0 <= ballot < BALLOTS:
        leaders = [config.leader(sample, ballot + more) for more in range(config.faults + 1)]
        turns = tuple([LeaderTurn(node, node in leaders) for node in range(config.nodes)])
        yield from duties.of_turns(Rotation(turns, config.faults))


def of_first_state(config: Config, state: NodeState) -> Obligations:
    """Yield what the model assumes of an initial state."""
    yield from assumed_of(config, state)
    is_blank = state.ballots.ballot == 0 and not (state.ballots.changes or state.answered)
    yield "does not begin in ballot 0, with nothing heard", is_blank and not state.early
