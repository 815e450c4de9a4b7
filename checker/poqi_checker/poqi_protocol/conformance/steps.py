"""Prove the obligations of all steps on one kind of event, or find a step that misses one."""

from bisect import bisect_left
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from enum import Enum
from functools import reduce
from operator import or_ as union
from typing import NamedTuple, cast

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary, alternatives
from poqi_checker.poqi_protocol.conformance.ballots import ACTIONS, ballots_to_try
from poqi_checker.poqi_protocol.conformance.formulas import Formulas, problem_in_words
from poqi_checker.poqi_protocol.conformance.invariant import (
    Signatures,
    by_source,
    each_of,
    invariant,
    is_valid,
    is_valid_in_full,
    is_verified,
)
from poqi_checker.poqi_protocol.conformance.obligations import (
    Transition,
    actions_avoided,
    failure_of,
    obligations,
    replaced,
)
from poqi_checker.poqi_protocol.conformance.reach_step import as_run, usual
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.solver import Assignment, OutOfWorkError, Solver
from poqi_checker.symbolic.source import UnsupportedError
from poqi_checker.symbolic.terms import (
    Bool,
    Int,
    and_,
    fresh,
    le,
    natural,
    not_,
    or_,
    predicate,
)
from poqi_checker.symbolic.values import (
    Either,
    Items,
    ItemSlot,
    Native,
    Opaque,
    Struct,
    Value,
    Vector,
    first_of,
    is_number,
    sources_of,
    tuple_of,
)
from poqi_common.garbage import collector_paused
from poqi_core.config import Config
from poqi_core.messages.events import Crash, Event, NextSample, Received, RoundEnded, Sample
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    Message,
    Relay,
    SignedPrediction,
)
from poqi_core.node.node_in_step import Node
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import NodeState, initial
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome
from poqi_core.protocols.protocol_choice import protocol_of
from poqi_core.step import step

_LATE_BALLOT = 2_048
"""The first ballot of a refutation is sought up to here, beyond which no run is steered."""


class Way(Enum):
    """How an event reaches the protocol's rules."""

    DIRECT = ""
    KEPT = " as it keeps an early message"
    RETRIED = " as it retries a kept message"


class StepKind(NamedTuple):
    """All steps on events of the type ``form``; ``agrees`` is that of :class:`.Signatures`."""

    config: Config
    agrees: bool
    form: object
    way: Way = Way.DIRECT

    @property
    def is_slow(self) -> bool:
        """True if a leader can propose after such an event, which makes the hardest formulas."""
        return self.config.has_ballots and self.form in (SignedPrediction, BallotChange, Sample)


class Proved(NamedTuple):
    """The result for a kind whose steps all meet their obligations.

    Attributes:
        actions: some actions that such steps can take.
    """

    actions: frozenset[str] = frozenset()


def actions_of(config: Config) -> tuple[str, ...]:
    """Return what must be possible, or else all obligations could hold because nothing happens."""
    return ACTIONS if config.has_ballots else ("relay", "decide")


def kinds_of(config: Config, agrees: bool) -> Iterator[StepKind]:
    """Yield every kind of step; with ``keep_early``, those of the buffer.

    ``NextSample`` is left out: it gives up a sample on purpose, and only simulations have it.
    """
    own = EVIDENCE_MESSAGES if config.has_ballots else (Relay,)
    others = [form for form in alternatives(Event) if form not in (Received, NextSample)]
    foreign = [form for form in alternatives(Message) if form not in own]
    if config.keep_early:
        yield StepKind(config, agrees, reduce(union, own), Way.KEPT)
    forms = own if config.keep_early else (*own, *others, reduce(union, foreign))
    for form in forms:
        yield StepKind(config, agrees, form, Way.RETRIED if config.keep_early else Way.DIRECT)


def _too_early(node: Node, sender: int, message: Message) -> Reason:
    return Reason.EARLY


def _only_has_effect(node: Node, event: Event) -> None:
    node.applies(Clause.EARLY)


_STAND_INS = {Way.KEPT: ("on_message", _too_early), Way.RETRIED: ("on_timer", _only_has_effect)}
"""The handler that is replaced, so that a step only uses the buffer of early messages."""


class _Steps(Formulas):
    """The formula for all steps of one kind."""

    def __init__(self, kind: StepKind) -> None:
        super().__init__(kind.config.nodes)
        self._kind, self._any = kind, Arbitrary(self.executor, kind.config.proofs)
        config, executor = kind.config, self.executor
        self._config = self.any_config(config)
        self._event = self._handled = self._any_event(kind.form)
        if self._event.cls is Received:
            self._config.fields["keep_early"] = config.keep_early
        self._in_events = list(self._any.evidence)
        self._state = self.record(self._any.of(NodeState))
        # The invariant keeps these fields as they begin, and constants make smaller formulas.
        start = self.record(executor.lift(initial(config, 0))).fields
        unused = ("broadcast",) if config.has_ballots else ("ballots", "proofs", "answered")
        self._state.fields |= {one: start[one] for one in ("decided", "log", "conflicts", *unused)}
        self._state.fields["early"] = Items([])
        if kind.way is Way.KEPT:
            self._state.fields["early"] = Items(
                [ItemSlot(fresh(is_bool=True), self._any_event(kind.form))]
            )
            self._handled = self._any_event(Crash)
        elif kind.way is Way.RETRIED:
            self._state.fields["early"] = tuple_of([self._handled])
            self._event = self._any_event(RoundEnded)
        self._signed = Native(self._is_signed)
        self._signatures = executor.call(Signatures, [self._config, self._signed, kind.agrees], {})
        executor.natives |= {
            compute_outcome: self._outcome,
            is_valid: self._is_valid,
            each_of: self._any_of,
            by_source: lambda x: Items([ItemSlot(*case) for case in sources_of(x)]),
            ballots_to_try: lambda known: tuple_of([natural(fresh())]),
        }

    def _any_event(self, form: object) -> Struct:
        x = self._any.of(form)
        if form in alternatives(Event):
            return self.record(x)
        return Struct(Received, {"sender": self._any.of(int), "message": x}, fresh())

    # What stands in for functions

    def _is_signed(self, *left: Value, name: str = "?signed", args: tuple[Int, ...] = ()) -> Value:
        """Return an unknown predicate for each form of statement, of the numbers in it."""
        if not left:
            return predicate(name, *args)
        x, *rest = left
        if isinstance(x, Either):
            return self.executor.each(x, lambda y: self._is_signed(y, *rest, name=name, args=args))
        if isinstance(x, Struct):
            name += f".{x.cls.__name__}"
            return self._is_signed(*x.fields.values(), *rest, name=name, args=args)
        number = self.executor.integer(x) if is_number(x) else self.executor.number(x)
        suffix = ".int" if is_number(x) else ".tuple"
        return self._is_signed(*rest, name=name + suffix, args=(*args, number))

    def _any_of(self, items: Value) -> Value:
        cases = self.executor.singles(items)
        chosen = [(and_(there, fresh(is_bool=True)), item) for there, item in cases]
        return Items([ItemSlot(or_(*(c for c, _ in chosen)), first_of(chosen))] if cases else [])

    def _is_valid(self, config: Value, sample: Value, signed: Value, evidence: Value) -> Value:
        def of_one(x: Value) -> Value:
            if isinstance(x, Vector):
                return predicate("?valid", self.executor.integer(sample), x.number)
            return self.executor.call(is_valid_in_full, [config, sample, signed, x], {})

        return self.executor.each(evidence, of_one)

    def _meaning_of_valid(self, sample: Value, evidence: Vector) -> Bool:
        args = self._config, sample, self._signed, evidence
        meaning, problems = self.run(is_valid_in_full, *args)
        return or_(problems, self.executor.equal(self._is_valid(*args), meaning))

    def _outcome(
        self, config: Value, view: Value, rewards: Value, sample: Value, evidence: Value
    ) -> Value:
        """Return some function of the arguments; :mod:`.outcome` is about which one it is."""
        known = self._state.fields["rewards"]
        is_usual = isinstance(known, Opaque) and getattr(rewards, "name", None) == known.name
        if config is not self._config or not (is_usual and isinstance(rewards, Opaque)):
            raise UnsupportedError("calls compute_outcome with another configuration or rewards")
        numbers = map(self.executor.integer, (view, sample))
        given = *numbers, rewards.number, self.executor.number(evidence)
        return self._any.of(SampleOutcome, "outcome", given)

    # The proof

    def check(self, work: int) -> Proved | ForbiddenStep:
        name, stand_in = _STAND_INS.get(self._kind.way, ("", None))
        rules = protocol_of(self._kind.config)
        with replaced(rules, name, stand_in) if stand_in else nullcontext():
            goals, taken = self._goals()
            if or_(*goals) is False:
                return Proved()
            solver = Solver(self._premises(), work)
            if (found := self._refutation(solver, goals)) is not None:
                return found
        is_quick = self._kind.way is Way.DIRECT and not self._kind.is_slow
        avoided = self.obligations(actions_avoided, self._signatures, taken)[0] if is_quick else {}
        possible = [action for action, never in avoided.items() if solver.model(not_(never))]
        return Proved(frozenset(possible))

    def _premises(self) -> Bool:
        """Return what is true before a step; a premise that cannot be followed is not assumed."""
        sample, kept = self._state.fields["sample"], self._state.fields["early"]
        assumed, unclear = self.obligations(invariant, self._signatures, self._state)
        given = [self.given, or_(unclear, and_(*assumed.values()))]
        given += (self._meaning_of_valid(sample, one) for one in self._in_events)
        for there, event in (True, self._event), *self.executor.singles(kept):
            verified, unclear = self.run(is_verified, self._signed, self._state, event)
            given.append(or_(not_(there), unclear, self.executor.truth(verified)))
        return and_(*given)

    def _goals(self) -> tuple[list[Bool], Value]:
        """Return the conditions under which a step misses an obligation, and the step."""
        taken, stuck = self.run(_transition, self._config, self._state, self._event, self._handled)
        if taken is None:
            return [stuck], None
        named, problems = self.obligations(obligations, self._signatures, taken)
        after, stuck = self.record(taken).fields["after"], or_(stuck, problems)
        holding = *named.values(), self._any.fits(after, NodeState)
        return [*(and_(not_(stuck), not_(one)) for one in holding), stuck], taken

    def _refutation(self, solver: Solver, goals: list[Bool]) -> ForbiddenStep | None:
        doubt = None
        while (model := solver.model(or_(*goals))) is not None:
            if doubt is None:  # From here on, z3 must know what stored evidence holds.
                stored = [(self._state.fields["sample"], one) for one in self._any.evidence]
                for _, proof in self.executor.singles(self._state.fields["proofs"]):
                    fields = self.record(proof).fields
                    stored += [
                        (fields["sample"], one)
                        for one in self._any.evidence
                        if one is fields["evidence"]
                    ]
                solver.assume(and_(*(self._meaning_of_valid(*one) for one in stored)))
            goal = next(one for one in goals if model[one])
            soft_constraints = self.obligations(usual, self._config, self._state)[0].values()
            with suppress(OutOfWorkError):
                early = and_(goal, self._in_first_ballot(solver, goal))
                model = (
                    self._any.real_model(solver, early, [*soft_constraints], self._is_confirmed)
                    or model
                )
            found = self._tried(model)
            if found.is_confirmed:
                return found
            doubt = doubt or found
            goals.remove(goal)
        return doubt

    def _in_first_ballot(self, solver: Solver, goal: Bool) -> Bool:
        """Return the least bound on the ballot, as a run may not get past the first that fails."""
        ballot = self.executor.integer(self.record(self._state.fields["ballots"]).fields["ballot"])

        def is_possible(most: int) -> bool:
            return solver.model(and_(goal, le(ballot, most))) is not None

        few = self._kind.config.nodes  # Up to here, the wishes choose.
        if is_possible(few) or not is_possible(_LATE_BALLOT):
            return True
        return le(ballot, bisect_left(range(_LATE_BALLOT), True, few, key=is_possible))

    def _is_confirmed(self, model: Assignment) -> bool:
        return self._tried(model).is_confirmed

    def _tried(self, model: Assignment) -> ForbiddenStep:
        """Call the real ``step`` with the values of ``model``."""
        inputs = self._config, self._state, self._event, self._handled
        real = tuple(self._any.real(x, model) for x in inputs)
        config, state, event, handled = cast("tuple[Config, NodeState, Event, Event]", real)
        way, agrees = self._kind.way, self._kind.agrees
        failure = failure_of(config, state, event, agrees, handled)
        events = (handled if way is Way.RETRIED else event,)
        if failure is None:
            why = problem_in_words(self.executor.problems, model)
            return ForbiddenStep(config, state, events, why, is_confirmed=False)
        return ForbiddenStep(config, state, events, failure + way.value)


@collector_paused()
def check(kind: StepKind, work: int) -> Proved | ForbiddenStep:
    """Prove the obligations of all steps of a kind, or return a step that may miss one.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    found = _Steps(kind).check(work)
    return as_run(found, kind.agrees) if isinstance(found, ForbiddenStep) else found


def wrong_start(config: Config, agrees: bool) -> ForbiddenStep | None:
    """Return an initial state that is not among those from which the steps are proved."""
    executor = Formulas(config.nodes).executor
    for node in range(config.nodes):
        state = initial(config, node)
        demands = invariant(Signatures(config, lambda _: False, agrees), state)
        failures = [f"{failure} in its initial state" for failure, holds in demands if not holds]
        try:
            types = Arbitrary(executor, config.proofs)
            types.of(NodeState), types.of(Event), executor.lift(config)
            if state.early or types.fits(executor.lift(state), NodeState) is not True:
                failures.append("has a field in its initial state that is not of its declared type")
        except UnsupportedError as error:
            return ForbiddenStep(config, state, (), f"cannot be followed, as it {error}", False)
        if failures:
            return ForbiddenStep(config, state, (), failures[0])
    return None


def _transition(config: Config, state: NodeState, event: Event, handled: Event) -> Transition:
    after, outputs = step(config, state, event)
    return Transition(state, event, handled, after, outputs)
