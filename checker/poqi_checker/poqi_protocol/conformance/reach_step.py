"""Events that take a new node to a refuted step, since z3's state may be one that no run reaches.

They are a run of one node whose peers may all lie.  So they show a step outside the proof, and not
that agreement is broken.  No verdict rests on this module.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from poqi_checker.poqi_protocol.conformance.invariant import (
    Obligations,
    answer_of,
    ballot_of,
    last_prepared,
    members,
)
from poqi_checker.poqi_protocol.conformance.obligations import failure_of
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.config import Config
from poqi_core.messages.events import BallotTimeOut, Event, Received, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Proposal,
    Relay,
    SignedPrediction,
    author,
)
from poqi_core.node.state import BallotLog, NodeState, initial
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.protocols.running_timers import round_end, time_out
from poqi_core.step import step


def usual(config: Config, state: NodeState) -> Obligations:
    """Yield what makes a state easy to reach; z3 takes these as soft constraints."""
    log = state.ballots
    me = state.node
    yield "a limit or a buffer", config.samples is None and not config.keep_early
    yield "a resumed node", state.prediction is not None or log == BallotLog()
    later = [change for change in log.changes if change.ballot > log.ballot]
    yield "changes that it would have followed", len(later) <= config.faults
    yield "stale changes", all(change.ballot > last_prepared(log) for change in log.changes)
    own = [BallotChange(me, state.sample, log.ballot, log.lock)]
    has_own = log.ballot > 0 and log.candidate is None
    yield (
        "another own change",
        [change for change in log.changes if change.node == me] == own[:has_own],
    )
    leads = leader_of(config, state, log.ballot) == me
    if (votes := log.candidate) is not None:
        is_locked = ballot_of(log.lock) == log.ballot
        yield (
            "another commit",
            votes.committed == is_locked == (me in members(config, votes.commits)),
        )
        if log.lock is not None and is_locked:
            yield "another lock", log.lock.evidence == votes.evidence and votes.prepares == 0
        else:
            counted = members(config, votes.prepares)
            yield "other prepares", me in counted and len(counted) < config.quorum
        yield "too many commits", votes.commits.bit_count() < config.quorum
        yield "its own proposal", not leads
    elif state.prediction is not None and (leads or config.has_broadcast):
        signed = SignedPrediction(me, state.sample, answer_of(state.prediction))
        yield "no own prediction", signed in (*log.collected, *state.broadcast.accepted)
    if log.lock is not None:
        yield "a lock on its own proposal", leader_of(config, state, log.lock.ballot) != me


def as_run(found: ForbiddenStep, agrees: bool) -> ForbiddenStep:
    """Return a step that misses an obligation in a run from an initial state, or else ``found``."""
    config = replace(found.config, keep_early=False)
    aim = found.start
    state = start = initial(config, aim.node, aim.view, aim.sample, aim.rewards)
    run: list[Event] = []
    for event in (*_events_towards(config, aim), *found.events):
        if (failure := failure_of(config, state, event, agrees)) is not None:
            return ForbiddenStep(config, start, (*run, event), failure)
        if (after := step(config, state, event)[0]) is not state:
            state = after
            run.append(event)
    return found


def _events_towards(config: Config, aim: NodeState) -> Iterator[Event]:
    sample = aim.sample
    log = aim.ballots

    def received(messages: Iterable[Message]) -> Iterator[Event]:
        return (
            Received(author(message), message)
            for message in messages
            if author(message) != aim.node
        )

    def enter(ballot: int) -> Iterator[Event]:
        peers = range(config.nodes if ballot else 0)
        return received(BallotChange(peer, sample, ballot, None) for peer in peers)

    def prepare(ballot: int, evidence: Evidence, signers: int) -> Iterator[Event]:
        yield from enter(ballot)
        yield from received(
            [Proposal(leader_of(config, aim, ballot), sample, ballot, evidence, None)]
        )
        voters = members(config, signers)
        yield from received(EvidencePrepare(node, sample, ballot, evidence) for node in voters)

    if aim.prediction is not None:
        yield Sample(sample, aim.prediction)
    if log.lock is not None:
        yield from prepare(log.lock.ballot, log.lock.evidence, log.lock.signers)
    if (votes := log.candidate) is not None:
        yield from prepare(log.ballot, votes.evidence, votes.prepares)
        voters = members(config, votes.commits)
        yield from received(
            EvidenceCommit(voter, sample, log.ballot, votes.evidence) for voter in voters
        )
    elif log.ballot:
        yield from enter(log.ballot - 1)
        timeout = time_out(config, aim._replace(ballots=log._replace(ballot=log.ballot - 1)))
        yield replace(timeout, again=False) if isinstance(timeout, BallotTimeOut) else timeout
    yield from received([*log.changes, *log.collected])
    for number in range(aim.broadcast.round):
        in_round = aim._replace(broadcast=aim.broadcast._replace(round=number))
        yield from filter(None, [round_end(config, in_round)])
        for node in members(config, aim.broadcast.equivocators) if number == 0 else ():
            both = (SignedPrediction(node, sample, label) for label in (0, 1))
            yield from received(Relay(node, prediction, 1 << node) for prediction in both)
        first = aim.broadcast.accepted if number == 0 else ()
        yield from received(
            Relay(prediction.node, prediction, 1 << prediction.node) for prediction in first
        )
