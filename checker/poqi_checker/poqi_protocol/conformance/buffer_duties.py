"""Prove that ``step`` keeps early messages and retries them, whatever the rules do.

The rules are replaced by a stand-in that can do anything that :mod:`.duty_check` allows: it says
that an event waits, or ignores it, or gives the node a new state and an output.  The code can read
only the node's number, sample and buffer; each other field just says how many effects there were.

Two formulas cover ``step``:

- without the retries, for a buffer with any messages, up to one of each type and sender and two
  proofs.  They stand in a fixed order, which sorting leaves as it is;
- with the retries, for a buffer of up to two messages and one that arrives.

That the retries also work through a full buffer is only tested, by :mod:`.duty_tests`.
"""

from collections.abc import Iterator
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.formulas import (
    Formulas,
    cannot_be_followed,
    problem_in_words,
)
from poqi_checker.poqi_protocol.conformance.kinds import BufferKind, Proved
from poqi_checker.poqi_protocol.conformance.obligations import RETRY, STEP_MODULE
from poqi_checker.poqi_protocol.conformance.summaries import HANDLE, content_of
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.source import UnsupportedError
from poqi_checker.symbolic.terms import (
    Bool,
    Int,
    add,
    and_,
    eq,
    fresh,
    implies,
    ite_int,
    lt,
    not_,
    or_,
    term,
)
from poqi_checker.symbolic.values import (
    Items,
    ItemSlot,
    Mutable,
    Opaque,
    Struct,
    Value,
    cases_of,
    merge,
)
from poqi_common.garbage import collector_paused
from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    DecisionProof,
    EvidenceCommit,
    EvidenceMessage,
    EvidencePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState, initial
from poqi_core.step import step

_NEEDED = SignedPrediction, Proposal, EvidencePrepare, EvidenceCommit
"""The types of messages that the proof of termination needs the buffer for."""
_RETRIED = 2
"""How many messages the buffer holds in the formula with retries."""


class _Call(NamedTuple):
    """A call of the rules, which takes place under the condition ``happens``."""

    happens: Bool
    event: Value
    effects_before: Int
    waits: Bool


class _BufferFormula(Formulas):
    """All steps with the stand-in for the rules, on a message or else on any other event."""

    def __init__(self, config: Config, *, retries: bool, on_message: bool) -> None:
        super().__init__(config.nodes)
        executor = self.executor
        self._inputs, self._retries = Arbitrary(executor), retries
        self._config = self.any_config(config)
        self._config.fields["keep_early"] = True
        self._node, self._effects = fresh(), add(0)
        self._calls: list[_Call] = []
        self._outputs: list[tuple[Bool, Opaque]] = []
        self._are_states_right: Bool = True
        self._followed = fresh(), fresh(), fresh(), fresh()
        """The sender, the place in ``_NEEDED``, the sample and the ballot of any message."""
        self._event = self._inputs.of(Sample | BallotTimeOut | BallotCollectionClosed)
        if on_message:
            self._event = self._inputs.event(EvidenceMessage)
        self._early = Items([ItemSlot(fresh(is_bool=True), one) for one in self._kept(config)])
        executor.natives[executor.attribute(STEP_MODULE, HANDLE)] = self._handle
        executor.natives[sorted] = lambda items, **_: executor.call(list, [items], {})
        if not retries:
            executor.natives[executor.attribute(STEP_MODULE, RETRY)] = lambda node: None

    def _kept(self, config: Config) -> Iterator[Value]:
        if self._retries:
            yield from (self._inputs.event(EvidenceMessage) for _ in range(_RETRIED))
            return
        yield from (self._inputs.event(DecisionProof) for _ in range(2))
        for form in (form for form in EVIDENCE_MESSAGES if form is not DecisionProof):
            for sender in range(config.nodes):
                kept = self._inputs.event(form)
                kept.fields["sender"] = sender
                yield kept

    def _state(self, early: Value) -> Struct:
        """Return the node's state after the effects so far."""
        fields: dict[str, Value] = {
            name: Opaque(f"the field {name} outside the rules", self._effects)
            for name in NodeState._fields
        }
        fields["rewards"] = Opaque("the rewards", term("?rewards", self._effects))
        fields |= {"node": self._node, "sample": term("?sample", self._effects), "early": early}
        return Struct(NodeState, fields, fresh())

    def _is_present(self, state: Value) -> Bool:
        """Return whether ``state`` is what the rules have left, apart from the buffer."""
        present = self._state(None).fields
        names = [name for name in present if name != "early"]
        executor = self.executor
        return and_(*(executor.equal(executor.attribute(state, x), present[x]) for x in names))

    def _handle(self, node: Value, event: Value) -> Value:
        executor, happens = self.executor, and_(*self.executor.path)
        assert isinstance(node, Mutable)
        state = executor.attribute(node, "state")
        is_right = and_(self._is_present(state), executor.attribute(node, "config") is self._config)
        self._are_states_right = and_(self._are_states_right, implies(happens, is_right))
        reason = self._inputs.of(Reason | None)
        waits = or_(*(case for case, one in cases_of(reason) if getattr(one, "waits", False)))
        self._calls.append(_Call(happens, event, self._effects, waits))
        has_effect = and_(fresh(is_bool=True), not_(waits))
        self._effects = add(self._effects, ite_int(and_(happens, has_effect), 1, 0))
        changed = self._state(executor.attribute(state, "early"))
        executor.write(node.cells["state"], merge(has_effect, changed, state))
        output = Opaque("an output of the rules", len(self._outputs))
        self._outputs.append((and_(happens, has_effect), output))
        outputs = executor.attribute(node, "outputs")
        assert isinstance(outputs, Mutable)
        executor.extend(outputs, Items([ItemSlot(has_effect, output)]))
        return reason

    def _compared(self, event: Value) -> tuple[Bool, Bool]:
        """Return whether ``event`` is the followed message, and whether it supersedes that."""
        sender, place, sample, ballot = self._followed
        same, later = [], []
        for is_event, one in cases_of(event):
            if not (isinstance(one, Struct) and one.cls is Received):
                continue
            is_from = and_(is_event, eq(self.executor.integer(one.fields["sender"]), sender))
            for is_case, message in cases_of(one.fields["message"]):
                if isinstance(message, Struct) and message.cls in _NEEDED:
                    is_alike = and_(is_from, is_case, eq(place, _NEEDED.index(message.cls)))
                    its_sample = self.executor.integer(message.fields["sample"])
                    its_ballot = self.executor.integer(message.fields.get("ballot", 0))
                    same.append(and_(is_alike, eq(its_sample, sample), eq(its_ballot, ballot)))
                    is_next = and_(eq(its_sample, sample), lt(ballot, its_ballot))
                    later.append(and_(is_alike, or_(lt(sample, its_sample), is_next)))
        return or_(*same), or_(*later)

    def _holds(self, buffer: Value) -> tuple[Bool, Bool]:
        """Return :meth:`_compared` for any message in ``buffer``."""
        each = [(there, *self._compared(one)) for there, one in self.executor.singles(buffer)]
        return (
            or_(*(and_(there, is_same) for there, is_same, _ in each)),
            or_(*(and_(there, is_later) for there, _, is_later in each)),
        )

    def _is_valid(self) -> Bool:
        if not isinstance(self._event, Struct):
            return False
        parts = self._event.fields["sender"], self._event.fields["message"]
        content, is_unclear = self.run(content_of, self._config, *parts)
        return or_(is_unclear, self.executor.truth(self.executor.attribute(content, "is_valid")))

    def missed(self) -> tuple[dict[str, Bool], Bool]:
        """Return when a step misses each duty, by its words, and when it cannot be followed."""
        executor = self.executor
        result, is_stuck = self.run(step, self._config, self._state(self._early), self._event)
        if result is None or not self._calls:
            return {"does not give its event to the rules": not_(is_stuck)}, is_stuck
        after, outputs = executor.fixed(result)
        named, has_problem = self.obligations(duties.of_buffer, self._kept_message(after))
        first = self._calls[0]
        named["does not give its event to the rules"] = and_(
            first.happens, first.event is self._event
        )
        returned = [(there, one) for there, one in executor.singles(outputs)]
        are_returned = [
            implies(is_made, or_(*(and_(there, _is(one, output)) for there, one in returned)))
            for is_made, output in self._outputs
        ]
        named["loses a state or an output of its rules"] = and_(
            self._are_states_right, self._is_present(after), *are_returned
        )
        is_stuck = or_(is_stuck, has_problem)
        return {words: and_(not_(is_stuck), not_(one)) for words, one in named.items()}, is_stuck

    def _kept_message(self, after: Value) -> Struct:
        """Return the :class:`.KeptMessage` for the followed message."""
        was_kept, was_superseded = self._holds(self._early)
        is_kept, _ = self._holds(self.executor.attribute(after, "early"))
        calls = [(and_(call.happens, self._compared(call.event)[0]), call) for call in self._calls]
        arrives, first = calls[0]
        # Without an effect, what was tried before the step is still tried.
        tries = [and_(was_kept, eq(self._effects, 0))]
        tries += [and_(on, one.waits, eq(one.effects_before, self._effects)) for on, one in calls]
        is_ahead = lt(term("?sample", self._effects), self._followed[2])
        fields: dict[str, Value] = {
            "arrives_early": and_(arrives, first.waits, self._is_valid()),
            "was_kept": was_kept,
            "is_kept": is_kept,
            "is_handled": or_(*(and_(on, not_(call.waits)) for on, call in calls)),
            "is_superseded": or_(was_superseded, self._compared(self._event)[1]),
            "is_tried": or_(is_ahead, *tries),
            "ends_step": self._retries,
        }
        return Struct(duties.KeptMessage, fields, fresh())


def _is(value: Value, output: Opaque) -> Bool:
    """Return whether ``value`` is that output of the rules."""
    return or_(
        *(
            and_(is_case, eq(one.number, output.number))
            for is_case, one in cases_of(value)
            if isinstance(one, Opaque) and one.name == output.name
        )
    )


@collector_paused()
def check_buffer(kind: BufferKind, work: int) -> Proved | ForbiddenStep:
    """Prove the duties of the buffer in one formula, or say which one the code may miss.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    config = kind.config
    try:
        formula = _BufferFormula(config, retries=kind.retries, on_message=kind.on_message)
    except UnsupportedError as error:  # A class of an event is outside the subset.
        return ForbiddenStep(config, initial(config, 0), (), cannot_be_followed(str(error)), False)
    missed, is_stuck = formula.missed()
    model = Solver(formula.given, work).model(or_(is_stuck, *missed.values()))
    if model is None:
        return Proved(formula.executor.reads.names())
    words = next((words for words, condition in missed.items() if model[condition]), None)
    if words is None:
        reason = problem_in_words(formula.executor.problems, model)
    else:
        reason = f"{words}, if the rules answer as z3 supposes"
    return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
