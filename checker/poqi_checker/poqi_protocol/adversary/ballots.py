"""The adversary of the profile ``hardened``, which goes ballot by ballot.

In each ballot, the proposal reaches some nodes, the prepares some of these, and the commits at most
a few.  Once a node has decided, its proof is withheld.  In every further ballot the liars then push
other evidence, with each lock and proof that they can quote, and all votes for it arrive.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.evidence import EvidenceForms
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary, Timing
from poqi_checker.poqi_protocol.assumptions.added_messages import ADDED_IN_BALLOTS, vote_of
from poqi_checker.poqi_protocol.assumptions.open_fields import draw_variant
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidenceMessage,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
    author,
)
from poqi_core.messages.prediction import labels_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send, Settled
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import ExecutedStep


class Plan(NamedTuple):
    """What happens in one ballot.

    Attributes:
        evidence: what a lying leader proposes, and an honest one is led to collect.
        rivals: after a decision, what a lying leader tries instead, one after the other.
        other: what a lying leader proposes to the nodes outside ``preparing``, if anything.
        malformed: what it tries before these, if anything.
        preparing: the nodes that the proposal reaches.
        committing: the nodes that the prepares reach.
        deciding: the nodes that commits and proofs reach.
        hides_locks: True if ballot changes with a lock arrive after the leader has proposed.
        reports_lock: True if liars show a true lock in their ballot changes.
        false_signers: whom a false lock or proof names: the liars, all nodes, or nodes that do not
            exist.
        deceived: the nodes that get false proofs.
    """

    evidence: Evidence
    rivals: list[Evidence]
    other: Evidence | None
    malformed: Evidence | None
    preparing: list[int]
    committing: list[int]
    deciding: list[int]
    hides_locks: bool
    reports_lock: bool
    false_signers: int
    deceived: list[int]


class SamplePlans:
    """What the liars know and plan about one sample.

    Attributes:
        first: the first ballot in which a proposal reaches a node.
        last: the ballot at whose end all messages arrive.
        votes: kind of vote -> ``(ballot, evidence)`` -> its honest signers, as a bit mask.
        renews_locks: True if nodes may commit the decided evidence again in later ballots.
        decided: the evidence that a node has decided first.
    """

    def __init__(self, forms: EvidenceForms, first: int, last: int, *, renews_locks: bool) -> None:
        self.forms, self.first, self.last = forms, first, last
        self.renews_locks = renews_locks
        self.plans: dict[int, Plan] = {}
        self.votes: dict[type, dict[tuple[int, Evidence], int]] = {
            EvidencePrepare: {},
            EvidenceCommit: {},
        }
        self.decided: Evidence | None = None
        self.has_relented = False


class BallotAdversary(Adversary):
    """Liars that let one node decide, and then try to make the others decide something else."""

    def __init__(self, instance: Instance, inputs: Inputs, random: Random) -> None:
        super().__init__(instance, inputs, random)
        self._mask = sum(1 << liar for liar in self.liars)
        self._samples = [self._draw_sample(sample) for sample in range(len(instance.predicted))]
        self._proof: DecisionProof | None = None
        spare = self.config.nodes - self.config.nodes_needed
        has_stragglers = len(self._samples) > 1 and random.random() < 0.4
        self._stragglers = self.some(instance.honest, 1)[:spare] if has_stragglers else []
        """Nodes that miss their first sample until the others have finished all."""

    def _draw_sample(self, sample: int) -> SamplePlans:
        random, last = self.random, self.instance.ballots - 1
        # All ballots cost N times as much as a few, so with more nodes fewer runs go that far.
        if random.random() > 3 / self.config.nodes:
            last = min(last, random.randint(1, 3))
        first = random.randint(0, last) if random.random() < 0.4 else 0
        forms = EvidenceForms(self.instance, self.inputs, random, sample)
        return SamplePlans(forms, first, last, renews_locks=random.random() < 0.3)

    def observe(self, executed: ExecutedStep) -> None:
        """Note the votes, which liars can quote, and begin to push at the first decision."""
        for output in executed.outputs:
            if isinstance(output, Settled) and (known := self._about(output.sample)):
                if known.decided is None:
                    known.decided = output.evidence
                    known.plans.clear()
                    if self.random.random() < 0.5:
                        self.inputs.replace(output.sample)
            elif isinstance(output, Send):
                message = output.message
                if isinstance(message, DecisionProof):
                    self._proof = message
                elif isinstance(message, EvidencePrepare | EvidenceCommit):
                    if known := self._about(message.sample):
                        votes, key = known.votes[type(message)], (message.ballot, message.evidence)
                        votes[key] = votes.get(key, 0) | 1 << executed.delivery.node

    def _about(self, sample: int) -> SamplePlans | None:
        return self._samples[sample] if 0 <= sample < len(self._samples) else None

    def has_had_its_time(self, states: Mapping[int, NodeState]) -> bool:
        """Return whether a node is in the last ballot that is planned for its sample."""
        return any(
            known.last <= state.ballots.ballot and not known.has_relented
            for state in states.values()
            if (known := self._about(state.sample))
        )

    def relent(self, states: Mapping[int, NodeState]) -> bool:
        """Let all messages of one more sample arrive; at last, let the stragglers catch up."""
        for known in self._samples:
            if not known.has_relented:
                known.has_relented = True
                return True
        stragglers, self._stragglers = self._stragglers, []
        return bool(stragglers)

    def arrival(self, state: NodeState, message: Message) -> Timing:
        """Follow the plan of the message's ballot; all that helps other evidence arrives."""
        assert isinstance(message, EVIDENCE_MESSAGES)
        if state.node in self._stragglers:
            return Timing.NOW if message.sample else Timing.WITHHELD
        if message.sample < state.sample and not isinstance(message, BallotChange):
            # It could only lead to another outcome, so it waits until there is one.
            current = self._about(state.sample)
            return Timing.NOW if current is None or current.decided else Timing.WITHHELD
        known = self._about(message.sample)
        if known is None or known.has_relented:
            return Timing.NOW
        if isinstance(message, SignedPrediction):
            plan = self._plan(known, state.ballots.ballot)
            is_late = all(signed.node != message.node for signed in plan.evidence)
            return Timing.LATE if is_late else Timing.NOW
        plan = self._plan(known, message.ballot)
        if isinstance(message, BallotChange):
            return Timing.LATE if message.lock and plan.hides_locks else Timing.NOW
        if known.decided not in (None, getattr(message, "evidence", None)):
            return Timing.NOW
        reached = {Proposal: plan.preparing, EvidencePrepare: plan.committing}
        is_reached = state.node in reached.get(type(message), plan.deciding)
        return Timing.NOW if is_reached else Timing.WITHHELD

    def _plan(self, known: SamplePlans, ballot: int) -> Plan:
        if ballot not in known.plans:
            known.plans[ballot] = self._draw_plan(known, ballot)
        return known.plans[ballot]

    def _draw_plan(self, known: SamplePlans, ballot: int) -> Plan:
        is_idle = ballot < known.first
        random, honest, forms = self.random, self.instance.honest, known.forms
        enough = self.config.quorum - len(self.liars)
        preparing = [] if is_idle else self.some(honest, enough, enough, len(honest), len(honest))
        committing = self.some(preparing, enough - 1, enough, enough, len(honest))
        deciding = self.some(committing, 0, 1, 1, 1) if random.random() < 0.8 else self.some(honest)
        prepared = [evidence for _, evidence in known.votes[EvidencePrepare]]
        choices = [forms.valid(), forms.valid(), *random.sample(prepared, min(1, len(prepared)))]
        rivals: list[Evidence] = []
        if known.decided is not None:
            choices += forms.near(known.decided)
            choices = rivals = [one for one in choices if one != known.decided]
            random.shuffle(rivals)
            deciding = []
            committing = committing if known.renews_locks else []
        everybody = (1 << self.config.nodes) - 1
        is_free = self.liars and forms.allowed is None
        return Plan(
            random.choice(choices or [forms.valid()]),
            rivals,
            forms.valid() if not is_idle and random.random() < 0.5 else None,
            forms.malformed() if is_free and not is_idle else None,
            preparing,
            committing,
            deciding,
            hides_locks=random.random() < 0.7,
            reports_lock=random.random() < 0.3,
            false_signers=random.choice((0, everybody, everybody << self.config.nodes))
            | self._mask,
            deceived=random.sample(honest, 1),
        )

    def lies(self, state: NodeState) -> Iterator[Received]:
        """Yield the lies about the node's ballot, as far as the plan lets them reach it."""
        known = self._about(state.sample)
        if known is None:
            return
        plan, allowed = self._plan(known, state.ballots.ballot), known.forms.allowed
        for message in (
            *self._predictions(plan, state),
            *self._changes(known, plan, state),
            *self._proposals(known, plan, state),
            *(vote for vote in self._votes(known, plan, state) if self._reaches(state, vote)),
        ):
            if allowed is None or getattr(message, "evidence", None) in (None, *allowed):
                yield Received(author(message), draw_variant(message, self.random))

    def _reaches(self, state: NodeState, message: Message) -> bool:
        return self.arrival(state, message) is Timing.NOW

    def _predictions(self, plan: Plan, state: NodeState) -> Iterator[SignedPrediction]:
        if state.node == leader_of(self.config, state, state.ballots.ballot):
            for signed in plan.evidence:
                if signed.node in self.liars:
                    label = self.inputs.lie(labels_of(signed.label)[0], state.sample)
                    yield replace(signed, label=label)

    def _changes(self, known: SamplePlans, plan: Plan, state: NodeState) -> Iterator[BallotChange]:
        """Yield ballot changes with false locks, and then with a true one or none."""
        log = state.ballots
        heard = {change.node for change in log.changes if change.ballot >= log.ballot}
        unheard = [liar for liar in self.liars if liar not in heard]
        if log.ballot and log.candidate is None and unheard:
            locks = _false_locks(plan, plan.evidence, log.ballot)
            if plan.reports_lock:
                true = self._true_locks(known, log.ballot)
                locks += [lock for lock in true if lock.evidence != known.decided]
            for lock in locks:
                yield BallotChange(unheard[0], state.sample, log.ballot, lock)
            for liar in unheard:
                yield BallotChange(liar, state.sample, log.ballot, None)

    def _proposals(self, known: SamplePlans, plan: Plan, state: NodeState) -> Iterator[Proposal]:
        """Yield proposals with every lock, also out of turn, and for a ballot that liars led."""
        sample, ballot = state.sample, state.ballots.ballot
        is_reached = state.node in plan.preparing or known.decided is not None or known.has_relented
        evidence = plan.evidence if is_reached else plan.other
        if evidence is None:
            return
        leader = leader_of(self.config, state, ballot)
        if leader not in self.liars:
            yield Proposal(self.liars[0], sample, ballot, evidence, None)
            for earlier in range(max(0, ballot - self.config.nodes), ballot):
                if (liar := leader_of(self.config, state, earlier)) in self.liars:
                    yield Proposal(liar, sample, earlier, evidence, None)
            return
        if plan.malformed is not None:
            yield Proposal(leader, sample, ballot, plan.malformed, None)
        locks = self._true_locks(known, ballot)
        for lock in locks if known.decided is not None else ():
            if lock.evidence != known.decided:
                for dated in lock, replace(lock, ballot=ballot - 1):
                    yield Proposal(leader, sample, ballot, lock.evidence, dated)
        for proposed in plan.rivals or [evidence]:
            fitting = [lock for lock in locks if lock.evidence in (proposed, known.decided)]
            for shown in (*_false_locks(plan, proposed, ballot), *fitting[-2:], None):
                yield Proposal(leader, sample, ballot, proposed, shown)
        if ballot >= self.config.nodes:
            yield Proposal(leader, sample, ballot - self.config.nodes, evidence, None)

    def _true_locks(self, known: SamplePlans, ballot: int) -> list[PreparedCertificate]:
        """Return the prepares of each earlier ballot, whether they are a quorum or not."""
        return [
            PreparedCertificate(earlier, evidence, signers | self._mask)
            for (earlier, evidence), signers in known.votes[EvidencePrepare].items()
            if earlier < ballot
        ]

    def _votes(self, known: SamplePlans, plan: Plan, state: NodeState) -> Iterator[EvidenceMessage]:
        """Yield votes for what the node has prepared, and the commits so far as proofs."""
        sample, ballot, candidate = state.sample, state.ballots.ballot, state.ballots.candidate
        if candidate is not None:
            for kind in EvidencePrepare, EvidenceCommit:
                for liar in self.liars:
                    yield kind(liar, sample, ballot, candidate.evidence)
        for added in ADDED_IN_BALLOTS:
            prepared = [] if candidate is None else [candidate.evidence]
            for evidence in (plan.evidence,) if state.node in plan.deceived else prepared:
                yield from (vote_of(added, liar, sample, ballot, evidence) for liar in self.liars)
        first = self.liars[0]
        for (voted, evidence), signers in list(known.votes[EvidenceCommit].items())[-2:]:
            yield DecisionProof(first, sample, voted, evidence, signers | self._mask)
        if state.node not in plan.deceived:
            return
        yield DecisionProof(first, sample, ballot, plan.evidence, plan.false_signers)
        for (voted, evidence), signers in list(known.votes[EvidencePrepare].items())[-1:]:
            yield DecisionProof(first, sample, voted, evidence, signers | self._mask)
        if self._proof is not None and self._proof.sample < sample:
            yield replace(self._proof, node=first)
            yield replace(self._proof, node=first, sample=sample)


def _false_locks(plan: Plan, evidence: Evidence, ballot: int) -> list[PreparedCertificate]:
    return [PreparedCertificate(ballot - 1, evidence, plan.false_signers)] if ballot else []
