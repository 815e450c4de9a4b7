"""The formula for all steps of one kind: its premises, its transition, and its goals.

A *goal* is a condition under which a step misses an obligation.  The kind is proved if z3 shows
that no goal can be true together with the premises.
"""

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.ballots import ballots_to_try
from poqi_checker.poqi_protocol.conformance.buffer import AnyRetry, BeforeRetries
from poqi_checker.poqi_protocol.conformance.formulas import Formulas
from poqi_checker.poqi_protocol.conformance.invariant import (
    Signatures,
    by_source,
    each_of,
    invariant,
    is_kept_verified,
    is_valid,
    is_valid_in_full,
    is_verified,
)
from poqi_checker.poqi_protocol.conformance.kinds import StepKind
from poqi_checker.poqi_protocol.conformance.obligations import (
    RETRY,
    STEP_MODULE,
    Transition,
    obligations,
)
from poqi_checker.symbolic.terms import Bool, and_, fresh, natural, not_, or_, predicate
from poqi_checker.symbolic.values import (
    Items,
    ItemSlot,
    Opaque,
    Value,
    Vector,
    first_of,
    sources_of,
    tuple_of,
)
from poqi_common.source import UnsupportedError
from poqi_core.node.state import NodeState
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome
from poqi_core.step import step


class StepFormula(Formulas):
    """All steps of one kind.

    Attributes:
        config: the kind's configuration, with any number of samples, and as many proofs or fewer.
        state: any state with the layout; :meth:`premises` has the rest of the invariant.
        event: any event of the kind.
        signatures: the :class:`.Signatures` that exist before the step.
        is_taken: the condition under which there is a transition; only a retry has one.
    """

    def __init__(self, kind: StepKind) -> None:
        super().__init__(kind.config.nodes)
        executor = self.executor
        self.kind = kind
        self.inputs = Arbitrary(executor)
        self.config = self.any_config(kind.config)
        if not kind.config.keep_early:
            self.config.fields["keep_early"] = False
        self.event = self.inputs.event(kind.event_type)
        self._evidence_in_event = self.inputs.evidence
        self.state = self.inputs.state(kind.config)
        self.signatures = executor.call(Signatures, [self.config, self.signed, kind.agrees], {})
        self.is_taken: Bool = True
        executor.natives |= {
            compute_outcome: self._outcome,
            is_valid: self._is_valid,
            is_kept_verified: self._is_kept_verified,
            each_of: self._any_of,
            by_source: lambda x: Items([ItemSlot(*case) for case in sources_of(x)]),
            ballots_to_try: lambda known: tuple_of([natural(fresh())]),
        }

    # The proof

    def premises(self) -> Bool:
        """Return what is true before a step; a premise that cannot be followed is not assumed."""
        assumed, is_unclear = self.obligations(invariant, self.signatures, self.state)
        premises = [self.given, or_(is_unclear, and_(*assumed.values()))]
        verified, is_unclear = self.run(is_verified, self.signed, self.state, self.event)
        premises.append(or_(is_unclear, self.executor.truth(verified)))
        # The code tests the evidence that it receives, so z3 must know what makes it valid.
        sample = self.state.fields["sample"]
        premises += [
            self.meaning_of_valid(sample, evidence) for evidence in self._evidence_in_event
        ]
        return and_(*premises)

    def transition(self) -> tuple[Value, Bool]:
        """Return the :class:`.Transition`, if any, and the condition for a problem on the way."""
        return self.run_native(self._retried if self.kind.is_retry else self._direct)

    def _direct(self) -> Value:
        executor = self.executor
        retries = None
        if self.kind.config.keep_early:
            retries = BeforeRetries(executor, self.config, executor.attribute(STEP_MODULE, RETRY))
        after, outputs = executor.fixed(
            executor.call(step, [self.config, self.state, self.event], {})
        )
        if retries is not None:
            after, outputs = retries.cut(after, outputs)
        return executor.call(Transition, [self.state, self.event, after, outputs], {})

    def _retried(self) -> Value:
        executor = self.executor
        induction = AnyRetry(executor, self.inputs, self.config, self.state, self.event)
        if (cut := induction.run(executor.attribute(STEP_MODULE, RETRY))) is None:
            return None
        self.is_taken = cut.reached
        return executor.call(Transition, [self.state, self.event, cut.state, cut.outputs], {})

    def goals(self, taken: Value, is_stuck: Bool) -> list[Bool]:
        """Return the goals for the result of :meth:`transition`; the last is that of a problem."""
        if taken is None:
            return [is_stuck]
        named, has_problem = self.obligations(obligations, self.signatures, taken)
        is_stuck = or_(is_stuck, and_(self.is_taken, has_problem))
        has_types = self.inputs.fits(self.record(taken).fields["after"], NodeState)
        # After a problem, values mean nothing, so an obligation counts only without one.
        is_followed = and_(self.is_taken, not_(is_stuck))
        missed = [and_(is_followed, not_(holds)) for holds in (*named.values(), has_types)]
        return [*missed, is_stuck]

    # What stands in for functions

    def _any_of(self, items: Value) -> Value:
        """Return a tuple of any one of ``items``, or of none; z3 seeks the one that fails."""
        slots = self.executor.slots(items)
        if not slots:
            return Items([])
        chosen = [(and_(slot.there, fresh(is_bool=True)), slot.item) for slot in slots]
        return Items([ItemSlot(or_(*(is_chosen for is_chosen, _ in chosen)), first_of(chosen))])

    def _is_kept_verified(self, signed: Value, state: Value, kept: Value) -> Bool:
        buffer = self.state.fields["early"]
        conditions = []
        for applies, source in sources_of(kept):
            was_kept = isinstance(buffer, Vector) and self.inputs.is_item_of(source, buffer)
            if was_kept or source is self.event:
                conditions.append(applies)
        return or_(*conditions)

    def _is_valid(self, config: Value, sample: Value, signed: Value, evidence: Value) -> Value:
        def of_one(x: Value) -> Value:
            if isinstance(x, Vector):
                return predicate("?valid", self.executor.integer(sample), x.number)
            return self.executor.call(is_valid_in_full, [config, sample, signed, x], {})

        return self.executor.each(evidence, of_one)

    def meaning_of_valid(self, sample: Value, evidence: Vector) -> Bool:
        """Return the fact that ties the name "valid" to the items of one piece of evidence."""
        args = self.config, sample, self.signed, evidence
        meaning, is_unclear = self.run(is_valid_in_full, *args)
        return or_(is_unclear, self.executor.equal(self._is_valid(*args), meaning))

    def _outcome(
        self, config: Value, view: Value, rewards: Value, sample: Value, evidence: Value
    ) -> Value:
        """Return some function of the arguments; :mod:`.outcome` is about which one it is."""
        executor = self.executor
        own = self.state.fields["rewards"]
        if not (
            config is self.config
            and isinstance(own, Opaque)
            and isinstance(rewards, Opaque)
            and rewards.name == own.name
        ):
            raise UnsupportedError("calls compute_outcome with another configuration or rewards")
        view = executor.integer(view)
        sample = executor.integer(sample)
        arguments = view, sample, rewards.number, executor.number(evidence)
        return self.inputs.result_of("outcome", arguments, SampleOutcome)
