"""A stand-in for the rules, with which the rest of ``step`` is proved for a buffer of any length.

The stand-in does anything that the duties of :func:`.summaries._of_stand_in` leave open.  It says
that an event waits, or ignores it, or has an *effect*: any number of outputs, and any state, which
may be the same.  With a decision, it may also leave any buffer.  Outside the rules, the code can
read the node's number, sample and buffer; of its other fields, only whether they have changed.

The buffer is any one message between two blocks of any messages.  The executor keeps track of the
one message exactly, so what is proved of it is proved of each message of each buffer.  A duty is
about the *followed* message, whose sender, kind, sample and ballot are arbitrary.
"""

from functools import reduce
from operator import or_ as union
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.formulas import Formulas
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE
from poqi_checker.poqi_protocol.conformance.summaries import HANDLE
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
    Case,
    Items,
    ItemSlot,
    Mutable,
    Opaque,
    Struct,
    Value,
    cases_of,
    merge,
)
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.node_in_step import Node
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send

_NEEDED = SignedPrediction, Proposal, EvidencePrepare, EvidenceCommit
"""The types of messages that the proof of termination needs the buffer for."""


class RuleCall(NamedTuple):
    """A call of the rules, which takes place under the condition ``happens``."""

    happens: Bool
    event: Value
    waits: Bool


class Relation(NamedTuple):
    """Whether a message is the followed one, and whether it supersedes that."""

    is_same: Bool
    is_later: Bool


class StandInFormula(Formulas):
    """A formula about code that calls the stand-in.

    Attributes:
        state: the node's state at the beginning.
        calls: the calls of the rules so far.
        effects: how many of them had an effect.
        decides: the condition under which one of them has decided.
        witnesses: the messages of the two blocks at which a loop may have returned.
    """

    def __init__(self, config: Config) -> None:
        super().__init__(config.nodes)
        executor = self.executor
        self.inputs = Arbitrary(executor)
        self.config = self.any_config(config)
        self.config.fields["keep_early"] = True
        self.calls: list[RuleCall] = []
        self.effects: Int = 0
        self.decides: Bool = False
        self.witnesses: list[Case] = []
        self._node = fresh()
        self._outputs: list[ItemSlot] = []
        self._are_nodes_right: Bool = True
        self._sender = fresh()
        self._kind = fresh()
        self._sample = fresh()
        self._ballot = fresh()
        tracked = ItemSlot(fresh(is_bool=True), self.any_kept())
        self._buffer = Items([self._block(), tracked, self._block()])
        self.state = self._state_with(self._buffer)
        executor.natives[executor.attribute(STEP_MODULE, HANDLE)] = self._handle
        executor.natives[sorted] = self._sorted

    def any_kept(self) -> Struct:
        """Return any message that a buffer can hold: one of the protocol, from any sender."""
        return self.inputs.event(reduce(union, EVIDENCE_MESSAGES))

    def _block(self) -> ItemSlot:
        item = self.any_kept()
        self.executor.witnesses[item] = self._witness
        return ItemSlot(fresh(is_bool=True), item, True, fresh())

    def _witness(self, exists: Bool) -> Value:
        witness = self.any_kept()
        self.witnesses.append((exists, witness))
        return witness

    def _sorted(self, items: Value, **_: Value) -> Value:
        """Return the items as they are, and a further block, beside which no code sees an order.

        That the key neither raises nor has an effect is part of the proof of agreement.
        """
        slots = [*self.executor.slots(items), ItemSlot(fresh(is_bool=True), self.any_kept(), True)]
        return Mutable(list, self.executor.path, [slot._replace(origin=fresh()) for slot in slots])

    # The stand-in

    def _state_with(self, buffer: Value) -> Struct:
        """Return the node's state, whose fields are some functions of the number of effects."""
        fields: dict[str, Value] = {}
        for name in self.executor.fields_of(NodeState):
            number = term(f"?field_{name}", self.effects)
            fields[name] = Opaque(f"the field {name} outside the rules", number)
        fields |= {"node": self._node, "sample": self._sample_now(), "early": buffer}
        return Struct(NodeState, fields, fresh())

    def _sample_now(self) -> Int:
        return term("?sample", self.effects)

    def _handle(self, node: Value, event: Value) -> Value:
        executor = self.executor
        if not (isinstance(node, Mutable) and node.cls is Node):
            raise UnsupportedError("gives the rules something else than a Node")
        happens = and_(*executor.path)
        state = executor.attribute(node, "state")
        is_right = and_(self._is_present(state), executor.attribute(node, "config") is self.config)
        self._are_nodes_right = and_(self._are_nodes_right, implies(happens, is_right))
        is_foreign = _is_foreign(event)
        reason = self.inputs.of(Reason | None)
        waits = executor.truth(executor.each(reason, self._waits))
        self.given = and_(self.given, not_(and_(is_foreign, waits)))
        self.calls.append(RuleCall(happens, event, waits))
        has_effect = and_(fresh(is_bool=True), not_(waits))
        self._have_effect(node, has_effect, and_(has_effect, not is_foreign, fresh(is_bool=True)))
        return reason

    def _waits(self, reason: Value) -> Value:
        return reason is not None and self.executor.attribute(reason, "waits")

    def _have_effect(self, node: Mutable, has_effect: Bool, decides: Bool) -> None:
        executor = self.executor
        happens = and_(*executor.path)
        self.effects = add(self.effects, ite_int(and_(happens, has_effect), 1, 0))
        self.decides = or_(self.decides, and_(happens, decides))
        state = executor.attribute(node, "state")
        any_buffer = [
            slot._replace(there=fresh(is_bool=True), origin=fresh()) for slot in self._buffer.slots
        ]
        buffer = merge(decides, Items(any_buffer), executor.attribute(state, "early"))
        executor.write(node.cells["state"], merge(has_effect, self._state_with(buffer), state))
        for name in node.cells.keys() - {"config", "state", "outputs"}:
            executor.write(node.cells[name], Opaque(f"node.{name} after the rules", fresh()))
        outputs = executor.attribute(node, "outputs")
        if not isinstance(outputs, Mutable):
            raise UnsupportedError("replaces node.outputs")
        block = ItemSlot(has_effect, Opaque("an output of the rules", fresh()), True, fresh())
        self._outputs.append(block._replace(there=and_(happens, has_effect)))
        executor.extend(outputs, Items([block]))

    # What the code around the rules has done

    def _is_present(self, state: Value) -> Bool:
        """Return whether ``state`` is what the rules have left, apart from the buffer."""
        executor = self.executor
        present = self._state_with(None).fields
        names = [name for name in present if name != "early"]
        return and_(
            *(executor.equal(executor.attribute(state, name), present[name]) for name in names)
        )

    def of_passing_on(self, state: Value, outputs: Value) -> dict[str, Bool]:
        """Return the duties that make the moves of the rules all that a node does, by name."""
        slots = self.executor.slots(outputs)
        are_returned = []
        for block in self._outputs:
            is_there = (and_(slot.there, eq(slot.origin, block.origin)) for slot in slots)
            are_returned.append(implies(block.there, or_(*is_there)))
        sends = [and_(slot.there, _is_a(slot.item, Send)) for slot in slots]
        return {
            "pass on the state of its rules": and_(self._are_nodes_right, self._is_present(state)),
            "pass on every output of its rules": and_(*are_returned),
            "send messages only in its rules": not_(or_(*sends)),
        }

    def relation_of(self, event: Value) -> Relation:
        """Return how ``event`` relates to the followed message."""
        integer = self.executor.integer
        same = []
        later = []
        for is_event, received in cases_of(event):
            if not (isinstance(received, Struct) and received.cls is Received):
                continue
            is_from = and_(is_event, eq(integer(received.fields["sender"]), self._sender))
            for is_case, message in cases_of(received.fields["message"]):
                if isinstance(message, Struct) and message.cls in _NEEDED:
                    is_alike = and_(is_from, is_case, eq(self._kind, _NEEDED.index(message.cls)))
                    sample = integer(message.fields["sample"])
                    ballot = integer(message.fields.get("ballot", 0))
                    same.append(and_(is_alike, eq(sample, self._sample), eq(ballot, self._ballot)))
                    is_next = and_(eq(sample, self._sample), lt(self._ballot, ballot))
                    later.append(and_(is_alike, or_(lt(self._sample, sample), is_next)))
        return Relation(or_(*same), or_(*later))

    def relation_among(self, messages: list[Case]) -> Relation:
        """Return :meth:`relation_of` for any of the ``messages`` that are there."""
        relations = [(there, self.relation_of(message)) for there, message in messages]
        return Relation(
            or_(*(and_(there, relation.is_same) for there, relation in relations)),
            or_(*(and_(there, relation.is_later) for there, relation in relations)),
        )

    def tracked_in(self, buffer: Value) -> list[Case]:
        """Return the messages of a buffer that are in no block, each with when it is there."""
        slots = self.executor.slots(buffer)
        return [(and_(slot.there, not_(slot.many)), slot.item) for slot in slots]

    @property
    def is_followed_ahead(self) -> Bool:
        """The condition that the followed message is about a later sample than the node's."""
        return lt(self._sample_now(), self._sample)

    def of_buffer(
        self, after: Value, *, arrives_early: Bool, is_superseded: Bool, is_tried: Bool, ends: Bool
    ) -> tuple[dict[str, Bool], Bool]:
        """Return :func:`.duties.of_buffer` by name, and when it cannot be followed."""
        before = self.relation_among(self.tracked_in(self._buffer))
        now = self.relation_among(self.tracked_in(self.executor.attribute(after, "early")))
        handlings = [
            and_(call.happens, self.relation_of(call.event).is_same, not_(call.waits))
            for call in self.calls
        ]
        fields: dict[str, Value] = {
            "arrives_early": arrives_early,
            # The model needs the buffer only while the node stays in its sample.
            "was_kept": and_(before.is_same, not_(self.decides)),
            "is_kept": now.is_same,
            "is_handled": or_(*handlings),
            "is_superseded": is_superseded,
            "is_tried": or_(self.is_followed_ahead, is_tried),
            "ends_step": ends,
        }
        return self.obligations(duties.of_buffer, Struct(duties.KeptMessage, fields, fresh()))


def _is_a(x: Value, cls: type) -> Bool:
    records = [(applies, case) for applies, case in cases_of(x) if isinstance(case, Struct)]
    return or_(*(applies for applies, record in records if issubclass(record.cls, cls)))


def _is_foreign(event: Value) -> bool:
    """Return whether ``event`` is surely a message of another protocol."""
    if not (isinstance(event, Struct) and event.cls is Received):
        return False
    return all(_is_a(event.fields["message"], cls) is False for cls in EVIDENCE_MESSAGES)
