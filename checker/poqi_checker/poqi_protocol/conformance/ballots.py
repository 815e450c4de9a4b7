"""What a step of the profile ``hardened`` must do, so that it is some steps of the proved model.

Each new signature, and the decision, is an action of the model, and must meet the guard of that
action (:mod:`.guards`).  The actions count as taken in the order of their ballots; in a ballot, the
change comes before the prepare, and that before the commit.  Of two changes of a node to one
ballot, that with the older lock counts.

A guard is about all that the node has ever signed.  Its state bounds that: it has left only earlier
ballots, prepared only up to :func:`.last_prepared`, and committed only up to its lock.  A step must
keep these bounds true.  The executor reads this module.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.guards import (
    CONDITIONS,
    GUARDS,
    ONCE,
    VALID,
    Conjunction,
    Formula,
    is_true,
)
from poqi_checker.poqi_protocol.conformance.invariant import (
    NO_LOCK,
    LockReport,
    Obligations,
    Signatures,
    ballot_of,
    by_source,
    each_of,
    is_valid,
    last_prepared,
    report_of,
)
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.state import NodeState

ACTIONS = tuple(action for action in GUARDS if action != "certify")
"""The actions that a single node takes."""


def _in_words(action: str, parts: Sequence[Formula]) -> tuple[tuple[Formula, str], ...]:
    """Return each part of a guard with the words for a node that misses it."""
    return tuple(
        (part, f"misses the condition of {action} that {CONDITIONS[part]}") for part in parts
    )


def _parts_of(guard: Formula) -> Sequence[Formula]:
    return guard.parts if isinstance(guard, Conjunction) else (guard,)


_PARTS = {action: _in_words(action, _parts_of(GUARDS[action])) for action in ACTIONS}
"""Action -> the conditions that a step must meet to take it."""

_ONCE_AND_VALID = _in_words("prepare-first", (ONCE, VALID))
"""What remains of all guards if quorums and locks are left to a search."""


def ballots_to_try(known: Sequence[int]) -> Collection[int]:
    """Return the ballots at which a guard can fail; z3 gets any ballot instead."""
    return {0, *(ballot + more for ballot in known for more in (0, 1) if ballot >= 0)}


class _Knowledge(NamedTuple):
    """What a node knows of the model's state as it signs ``acting``: a :class:`.PartialState`."""

    signatures: Signatures
    before: NodeState
    reports: Sequence[LockReport]
    acting: object = None

    @property
    def quorum(self) -> int:
        return self.signatures.quorum

    def values_of(self, variable: str) -> Collection[object]:
        if variable == "m":
            return range(self.signatures.config.nodes)
        if variable in ("v", "w"):
            return (None,)  # What is possible does not depend on the evidence.
        # The variable is a ballot.
        known = [report.lock for report in self.reports] + [
            made.ballot for made in self.signatures.made
        ]
        return ballots_to_try(known)

    def holds(self, relation: str, row: tuple[object, ...], *, surely: bool) -> bool:
        signatures = self.signatures
        sample = self.before.sample
        match relation, row:
            case "below", (int(ballot), int(later)):
                return ballot < later
            case _ if not surely:
                return self._is_possible(relation, row)
            case "valid", (tuple(evidence),):
                return is_valid(signatures.config, sample, signatures.signed, evidence)
            case "certified", (ballot, evidence):
                return is_true(GUARDS["certify"], {"b": ballot, "v": evidence}, self)
            case "prepared", (int(node), int(ballot), tuple(evidence)):
                return signatures.has(EvidencePrepare(node, sample, ballot, evidence))
            case "committed", (int(node), int(ballot), tuple(evidence)):
                return signatures.has(EvidenceCommit(node, sample, ballot, evidence))
            case "changed", (node, ballot):
                return any(
                    report.node == node and report.ballot == ballot for report in self.reports
                )
        return False

    def _is_possible(self, relation: str, row: tuple[object, ...]) -> bool:
        """Return False only if the relation cannot hold; all but reports are the node's own."""
        log = self.before.ballots
        match relation, row:
            case "prepared", (_, int(ballot), _):
                return ballot <= last_prepared(log) or self._signs(EvidencePrepare, ballot)
            case "committed", (_, int(ballot), _):
                return ballot <= ballot_of(log.lock) or self._signs(EvidenceCommit, ballot)
            case "left", (_, int(ballot)):
                return ballot < log.ballot
            case "reported", (node, ballot, int(lock)):
                return not any(
                    report.node == node and report.ballot == ballot and report.lock < lock
                    for report in self.reports
                )
        return relation != "decided"  # A node decides at most once in a step, and then moves on.

    def _signs(self, vote: type, ballot: int) -> bool:
        return any(
            isinstance(made, vote) and made.ballot == ballot and made != self.acting
            for made in self.signatures.made
        )


def signatures_made(
    signatures: Signatures, before: NodeState, after: NodeState, sent: Sequence[Message]
) -> tuple[EvidencePrepare | EvidenceCommit | LockReport, ...]:
    """Return the node's new signatures: those that it sends, and those that it only counts."""
    me = before.node
    sample = before.sample
    log = after.ballots
    # A node counts its own vote without a message, and may later quote it in a lock or a proof.
    made: list[EvidencePrepare | EvidenceCommit | LockReport] = []
    made += [message for message in sent if isinstance(message, EvidencePrepare | EvidenceCommit)]
    made += [report_of(message) for message in sent if isinstance(message, BallotChange)]
    counted: list[EvidencePrepare | EvidenceCommit | LockReport] = []
    if (own := next((change for change in log.changes if change.node == me), None)) is not None:
        counted.append(report_of(own))
    if log.candidate is not None:
        counted.append(EvidencePrepare(me, sample, log.ballot, log.candidate.evidence))
        if log.candidate.commits >> me & 1:
            counted.append(EvidenceCommit(me, sample, log.ballot, log.candidate.evidence))
    if (commit := own_commit_in_proof(before, sent)) is not None:
        made.append(commit)
    unsent = [signature for signature in counted if signature not in made and after is not before]
    return tuple(signature for signature in (*made, *unsent) if not signatures.signed(signature))


def own_commit_in_proof(before: NodeState, sent: Sequence[Message]) -> EvidenceCommit | None:
    """Return the node's own commit, if it is among those of the decision that the node proves.

    A decision clears the log, so only its proof shows a commit that was counted in the same step.
    """
    proofs = [message for message in sent if isinstance(message, DecisionProof)]
    proof = next((proof for proof in proofs if proof.sample == before.sample), None)
    if proof is None or not proof.signers >> before.node & 1:
        return None
    return EvidenceCommit(before.node, proof.sample, proof.ballot, proof.evidence)


def actions(
    signatures: Signatures,
    before: NodeState,
    event: Event,
    sent: Sequence[Message],
    settled: Sequence[Evidence],
) -> Iterator[tuple[str, object, dict[str, object]]]:
    """Yield each action of a step: its name, its signature, and the values of its variables.

    The lock that justifies a prepare is that of the proposal, or else the node's own.
    """
    me = before.node
    log = before.ballots
    got = event.message if isinstance(event, Received) else None
    shown = [message.lock for message in (*sent, got) if isinstance(message, Proposal)]
    locks = [lock for lock in (*shown, log.lock) if lock is not None]
    for made in each_of(signatures.made):
        if isinstance(made, LockReport):
            if made.lock == NO_LOCK:
                yield "change-free", made, {"n": me, "c": made.ballot}
            else:
                yield "change-locked", made, {"n": me, "c": made.ballot, "d": made.lock}
            continue
        values: dict[str, object] = {"n": me, "b": made.ballot, "v": made.evidence}
        if isinstance(made, EvidenceCommit):
            yield "commit", made, values
        elif made.ballot == 0 or not signatures.agrees:
            yield "prepare-first", made, values
        else:
            same = (lock for lock in locks if lock.evidence == made.evidence)
            lock = next((lock for lock in same if lock.ballot < made.ballot), None)
            if lock is None:
                yield "prepare-free", made, values
            else:
                for source in by_source(lock):
                    yield (
                        "prepare-locked",
                        made,
                        {**values, "e": source.ballot, "v": source.evidence},
                    )
    for evidence in each_of(settled):
        ballot = got.ballot if isinstance(got, DecisionProof) else log.ballot
        yield "decide", None, {"n": me, "b": ballot, "v": evidence}


def in_ballots(
    signatures: Signatures,
    before: NodeState,
    event: Event,
    after: NodeState,
    sent: Sequence[Message],
    settled: Sequence[Evidence],
) -> Obligations:
    """Yield the obligations of a step that sends ``sent``, and decides the evidence ``settled``."""
    old, new = before.ballots, after.ballots
    for message in each_of(sent):
        yield from of_message(signatures, before.node, before.sample, message)
    for evidence in each_of(settled):
        is_good = is_valid(signatures.config, before.sample, signatures.signed, evidence)
        yield "decides invalid evidence", is_good
    # The ballot changes that can justify a prepare: stored, just received, or just signed.
    got = [event.message] if isinstance(event, Received) else []
    heard = [
        report_of(message) for message in (*old.changes, *got) if isinstance(message, BallotChange)
    ]
    reports = [
        report for report in heard if report.sample == before.sample and signatures.signed(report)
    ]
    reports += [signature for signature in signatures.made if isinstance(signature, LockReport)]
    for action, signature, values in actions(signatures, before, event, sent, settled):
        knowledge = _Knowledge(signatures, before, reports, signature)
        parts = _PARTS[action]
        if not signatures.agrees:
            parts = _ONCE_AND_VALID if action == "prepare-first" else ()
        for part, failure in parts:
            yield failure, is_true(part, values, knowledge)
    if settled:
        return
    # The state must go on bounding all that the node has signed for this sample.
    yield "returns to an earlier ballot", new.ballot >= old.ballot
    yield "forgets a prepare", last_prepared(new) >= last_prepared(old)
    yield "gives up its lock", ballot_of(new.lock) >= ballot_of(old.lock) or not signatures.agrees
    for made in each_of(signatures.made):
        if isinstance(made, LockReport):
            yield "stays in a ballot that it has left", new.ballot >= made.ballot
        elif isinstance(made, EvidencePrepare):
            yield "forgets a prepare", last_prepared(new) >= made.ballot
        elif signatures.agrees:
            yield "keeps no lock of its commit", ballot_of(new.lock) >= made.ballot


def of_message(signatures: Signatures, me: int, sample: int, message: Message) -> Obligations:
    """Yield what must be true of a message that the node ``me`` sends while it is in ``sample``."""
    if isinstance(message, DecisionProof):
        yield "sends a proof with signatures that it has not seen", signatures.is_proof(message)
    elif isinstance(message, SignedPrediction):
        is_own = message.node == me and signatures.signed(message)
        yield "signs a prediction that its model has not given", is_own
    elif isinstance(message, Proposal | EvidencePrepare | EvidenceCommit | BallotChange):
        author = message.leader if isinstance(message, Proposal) else message.node
        yield "signs for another node or sample", author == me and message.sample == sample
        lock = getattr(message, "lock", None)
        yield "sends an invalid lock", signatures.is_lock(lock, sample, message.ballot - 1)
        if not isinstance(message, BallotChange):
            is_good = is_valid(signatures.config, sample, signatures.signed, message.evidence)
            yield "sends invalid evidence", is_good
    else:
        yield "sends a message of another protocol", False
