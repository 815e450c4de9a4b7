"""The adversary of ``hardened`` in a steered run, which brings nodes to the step of an aim.

The run has proposals only in the ballots of the aim, in a few before them, and in a few after them.
The nodes pass all others by time-outs.  Some nodes, the *targets*, are given the lock of the aim's
node.  If its message comes from ahead, they may be held back until such a message exists.  If it
comes from behind, they get old messages.  The liars also send it themselves, adapted to the run.

The aim has only one node, so it does not say what the others must do.  That is left to chance.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, replace
from enum import Enum
from itertools import product
from random import Random
from statistics import multimode

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.ballots import BallotAdversary, Plan, SamplePlans
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Timing
from poqi_core.messages.events import Received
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
    author,
)
from poqi_core.messages.prediction import LabelOrBatch, labels_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Settled
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import ExecutedStep


class _Votes(Enum):
    """How the votes go in the aim's ballot, if its node has prepared evidence."""

    ANYHOW = "as in any run"
    ALONE = "all nodes prepare the same, and only the targets get the votes"
    APART = "the targets prepare what has had votes before, and the others something else"


def ballots_needed(aim: Aim, nodes: int) -> int:
    """Return a number of ballots that is enough for any run that is steered to ``aim``."""
    return max(aim.ballots) + aim.delay(nodes) + 2 * nodes + 3


class SteeredAdversary(BallotAdversary):
    """Liars that bring nodes to a step outside the proof, before or after a decision."""

    def __init__(self, instance: Instance, inputs: Inputs, random: Random, aim: Aim) -> None:
        super().__init__(instance, inputs, random)
        self._aim, self._stragglers = aim, []
        latest = max(len(self._samples) - 1 - max(aim.lead[0], 0), 0)
        self._sample = random.choice((min(aim.state.sample, latest), random.randint(0, latest)))
        self._known = self._samples[self._sample]
        for earlier in self._samples[: self._sample]:
            earlier.has_relented = True
        log, own = aim.state.ballots, aim.state.ballots.ballot
        self._votes_go = random.choice(list(_Votes)) if log.candidate else _Votes.ANYHOW
        # The step may need just these ballots, or only their distances, and a liar as leader.
        to_liar = self._led_by_liar(self._sample, own) - own
        shifts = 0, to_liar if self._votes_go is _Votes.APART else 0, 1, to_liar
        self._shift = random.choice(shifts) + random.choice((0, aim.delay(self.config.nodes)))
        self._ballot = own + self._shift
        aimed = {ballot + self._shift for ballot in aim.ballots}
        first, last = min(aimed), max(aimed)
        before = random.choice(((), (), (0,), (first - 1,), (first - 2, first - 1)))
        after = *range(last, last + random.randint(2, 3)), self._led_by_liar(self._sample, last + 1)
        self._busy = {*before, *aimed, *after}
        self._known.first, self._known.last = 0, min(max(after), instance.ballots - 1)
        spare = max(1, len(instance.honest) + len(self.liars) - self.config.quorum)
        self._targets = random.sample(instance.honest, min(random.choice((1, spare)), spare))
        self._holds_targets = aim.lead > (0, 0) and random.random() < 0.6
        self._keeps_proof = bool(self.liars) and random.random() < 0.5
        """True while liars do not show that a quorum has committed, so that all nodes go on."""
        self._told = random.choice(((), self._targets, instance.honest, instance.honest))
        """The nodes to which the liars send the aim's message."""
        self._waits_for_decision = random.random() < 0.5
        self._kept: DecisionProof | None = None

    def _led_by_liar(self, sample: int, ballot: int, direction: int = 1) -> int:
        """Return the nearest ballot that a liar leads, from ``ballot`` on; else ``ballot``."""
        ballots = range(ballot, max(ballot + direction * self.config.nodes, -1), direction)
        state = self._aim.state._replace(sample=sample)
        return next((b for b in ballots if leader_of(self.config, state, b) in self.liars), ballot)

    def _is_idle(self, sample: int, ballot: int) -> bool:
        return sample == self._sample and ballot not in self._busy and not self._known.has_relented

    def _is_held(self, state: NodeState) -> bool:
        is_there = (state.sample, state.ballots.ballot) == (self._sample, self._ballot)
        return self._holds_targets and is_there and state.node in self._targets

    def lets_time_out(self, state: NodeState) -> bool:
        """Keep a target in its ballot, until the aim's message can reach it."""
        return not self._is_held(state)

    def relent(self, states: Mapping[int, NodeState]) -> bool:
        """Let all messages of one more sample arrive; at last, release the targets."""
        if super().relent(states):
            return True
        held, self._holds_targets = self._holds_targets, False
        return held

    def observe(self, executed: ExecutedStep) -> None:
        """Push other evidence as soon as the liars have a proof, and show it after a decision."""
        super().observe(executed)
        known = self._known
        if not self._keeps_proof or executed.before.sample != self._sample:
            return
        for output in executed.outputs:
            if isinstance(output, Settled):
                known.decided, self._keeps_proof = output.evidence, False
        for (ballot, evidence), honest in known.votes[EvidenceCommit].items():
            signers = honest | self._mask
            if known.decided is None and signers.bit_count() >= self.config.quorum:
                self._kept = DecisionProof(self.liars[0], self._sample, ballot, evidence, signers)
                known.decided = evidence
                known.plans = {one: plan for one, plan in known.plans.items() if one <= ballot}

    def _draw_plan(self, known: SamplePlans, ballot: int) -> Plan:
        plan, log = super()._draw_plan(known, ballot), self._aim.state.ballots
        if known is not self._known:
            return plan
        random, targets = self.random, self._targets
        others = [node for node in self.instance.honest if node not in targets]
        prepared = [evidence for _, evidence in known.votes[EvidencePrepare]]
        earlier = known.decided or random.choice(prepared[-2:] or [known.forms.valid()])
        if random.random() < 0.8:
            # Other evidence does harm only if it has another outcome.
            drawn = (known.forms.valid() for _ in range(5))
            rival = next((one for one in drawn if _winner(one) != _winner(earlier)), plan.evidence)
            plan = plan._replace(evidence=rival, rivals=[])
        if self._votes_go is _Votes.APART and ballot == self._ballot:
            return plan._replace(other=earlier, preparing=others, committing=others)
        if self._votes_go is _Votes.ALONE and ballot == self._ballot:
            return plan._replace(preparing=targets + others, committing=targets, deciding=targets)
        if log.lock and ballot == log.lock.ballot + self._shift and random.random() < 0.8:
            committing = list(dict.fromkeys((*targets, *plan.committing)))
            committing = committing[: max(len(targets), len(plan.committing))]
            plan = plan._replace(preparing=targets + plan.preparing, committing=committing)
        elif self._votes_go is not _Votes.ANYHOW and ballot < self._ballot:
            too_few = self.config.quorum - len(self.liars) - 1
            committing = self.some(others, too_few, too_few)[:too_few]
            plan = plan._replace(preparing=targets + others, committing=committing)
        return plan._replace(deciding=[]) if self._keeps_proof else plan

    def arrival(self, state: NodeState, message: Message) -> Timing:
        """Let only ballot changes arrive in idle ballots, and at targets what fits the aim."""
        assert isinstance(message, EVIDENCE_MESSAGES)
        ballot, lead = getattr(message, "ballot", state.ballots.ballot), self._aim.lead
        ahead = message.sample - state.sample, ballot - state.ballots.ballot
        if self._is_held(state):  # Nothing else may take it out of its ballot.
            is_aimed = type(message) is type(self._aim.message)
            if ahead > (0, 0) or (isinstance(message, DecisionProof) and not is_aimed):
                is_far_enough = ahead[0] >= lead[0] > 0 or ahead >= lead
                return Timing.NOW if is_aimed and is_far_enough else Timing.WITHHELD
            if self._known.has_relented:
                return Timing.WITHHELD
        if self._is_idle(message.sample, ballot):
            return Timing.NOW if isinstance(message, BallotChange) else Timing.NEVER
        if state.node in self._targets and lead < (0, 0):  # Old messages wait for its candidate.
            is_there = state.ballots.ballot == self._ballot and state.ballots.candidate is not None
            if ahead <= (0, 0) and is_there:
                return Timing.NOW
            if ahead < (0, 0):
                return Timing.WITHHELD
        return super().arrival(state, message)

    def lies(self, state: NodeState) -> Iterator[Received]:
        """Yield the aim's message and the usual lies; in an idle ballot, only what ends it."""
        sample, ballot = state.sample, state.ballots.ballot
        if self._is_idle(sample, ballot):
            for liar in self.liars:
                yield Received(liar, BallotChange(liar, sample, ballot, None))
            return
        if self._kept is not None and not self._keeps_proof:
            yield Received(self._kept.node, self._kept)
        is_time = self._known.decided is not None or not self._waits_for_decision
        is_free = self.instance.adversary_evidence is None
        if is_time and is_free and state.node in self._told:
            yield from self._imitations(state)
        yield from super().lies(state)

    def _imitations(self, state: NodeState) -> Iterator[Received]:
        """Yield the aim's message as far ahead of ``state`` as it is of the aim's node."""
        event, (samples, ballots) = self._aim.event, self._aim.lead
        sample, known = state.sample + samples, self._about(state.sample + samples)
        if known is None or not isinstance(event, Received):
            return
        message = event.message
        ballot = getattr(message, "ballot", 0) if samples else state.ballots.ballot + ballots
        if isinstance(message, Proposal) and (samples or ballots):
            ballot = self._led_by_liar(sample, ballot, -1 if ballots < 0 else 1)
        is_forged = author(message) != event.sender
        plan = self._plan(known, 0 if samples else state.ballots.ballot)
        for evidence in self._like(getattr(message, "evidence", ()), state, sample, plan):
            kind = EvidenceCommit if isinstance(message, DecisionProof) else EvidencePrepare
            names = [field.name for field in fields(message)]
            choices: dict[str, Sequence[object]] = {
                names[0]: self.instance.honest if is_forged else self.liars,
                "sample": [sample],
                "ballot": [ballot],
                "evidence": [evidence],
                "signers": [known.votes[kind].get((ballot, evidence), 0) | self._mask],
                "lock": self._locks_like(getattr(message, "lock", None), known, evidence, ballot),
            }
            names = [name for name in names if name in choices]
            for values in product(*(choices[name] for name in names)):
                lie = replace(message, **dict(zip(names, values, strict=True)))  # type: ignore[arg-type]
                yield Received(self.liars[0] if is_forged else author(lie), lie)

    def _like(
        self, evidence: Evidence, state: NodeState, sample: int, plan: Plan
    ) -> list[Evidence]:
        """Return what can stand for the aim's ``evidence`` at a node in ``state``."""
        aimed, log = self._aim.state.ballots, state.ballots
        for theirs, ours in (aimed.candidate, log.candidate), (aimed.lock, log.lock):
            if theirs is not None and theirs.evidence == evidence:
                return [] if ours is None else [ours.evidence]
        if not evidence or self.instance.adversary_labels is not None:
            return [plan.evidence]
        # The fault may be in the form of the evidence, or in a label that only the solver found.
        signed_anew = tuple(
            replace(
                signed,
                sample=signed.sample - self._aim.state.sample + state.sample,
                label=self.inputs.answer(signed.node, sample)
                if signed.node in self.instance.honest
                else self.inputs.lie(max(labels_of(signed.label), default=0), sample),
            )
            for signed in evidence
        )
        return [plan.evidence, signed_anew]

    def _locks_like(
        self, lock: PreparedCertificate | None, known: SamplePlans, evidence: Evidence, ballot: int
    ) -> list[PreparedCertificate | None]:
        """Return what can stand for the ``lock`` in the aim's message: true ones, its own, none."""
        if lock is None:
            return [None]
        own = PreparedCertificate(lock.ballot + self._shift, evidence, self._mask)
        return [*self._true_locks(known, ballot + 1)[-2:], own, None]


def _winner(evidence: Evidence) -> set[LabelOrBatch]:
    return set(multimode(signed.label for signed in evidence))
