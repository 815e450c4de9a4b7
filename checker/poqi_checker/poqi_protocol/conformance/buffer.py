"""The proof for any buffer of early messages: an induction over the retries at the end of a step.

``step`` handles its event, and then calls a function that retries kept messages until none can be
handled.  The proof cuts it into transitions, each of which must keep the invariant and meet the
obligations:

1. from the start of ``step`` up to that call.  The rest of ``step`` must return the state and the
   outputs as the call leaves them (:class:`BeforeRetries`);
2. one round of the function's loop over the buffer: from any state with the invariant, after any
   outputs, on any verified message.  Outside these rounds, the function must not change the node
   (:class:`AnyRetry`).

So a step is a sequence of such transitions, whatever the buffer holds, and in whatever order it is
tried.  That the sequence ends is a duty (:mod:`.retry_duties`).
"""

from collections.abc import Callable
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.paths import Problem
from poqi_checker.symbolic.terms import Bool, and_, fresh, not_, or_
from poqi_checker.symbolic.values import (
    Binding,
    Items,
    ItemSlot,
    Mutable,
    Opaque,
    Struct,
    Value,
    Vector,
    cases_of,
    first_of,
    merge,
    serials,
)
from poqi_common.source import UnsupportedError
from poqi_core.node.node_in_step import Node
from poqi_core.node.state import NodeState


class Cut(NamedTuple):
    """The end of a transition: under which condition it is reached, the state, and the outputs."""

    reached: Bool
    state: Value
    outputs: Value


class BeforeRetries:
    """Stands in for the function that retries kept messages, and notes the node that it gets."""

    def __init__(self, executor: Executor, config: Struct, retry: object) -> None:
        self._executor = executor
        self._config = config
        self._cut: Cut | None = None
        self._place = executor.place
        # The code can pass these on, and do nothing else with them.
        self._later_state = Opaque("the state after the retries of kept messages", fresh())
        self._later_outputs = Opaque("the outputs after the retries of kept messages", fresh())
        self._make_tuple = executor.natives[tuple]
        executor.natives |= {retry: self._retry, tuple: self._tuple}

    def _retry(self, node: Value) -> Value:
        executor = self._executor
        is_node = isinstance(node, Mutable) and node.cls is Node
        if self._cut is not None or not is_node or executor.frozen >= 0:
            raise UnsupportedError("retries kept messages elsewhere than once, at the end of step")
        assert isinstance(node, Mutable)
        _check_config(executor, node, self._config)
        outputs = Items(executor.slots(executor.attribute(node, "outputs")))
        self._cut = Cut(and_(*executor.path), executor.attribute(node, "state"), outputs)
        self._place = executor.place
        later = {"config": self._config, "state": self._later_state, "outputs": self._later_outputs}
        for name, cell in node.cells.items():
            executor.write(cell, later.get(name, Opaque(f"{name} after the retries", fresh())))
        # The rest of the step might still hold the list of outputs under another name.
        executor.frozen = next(serials)
        return Opaque("the result of the retries of kept messages", fresh())

    def _tuple(self, x: Value = "") -> Value:
        def of_one(case: Value) -> Value:
            assert callable(self._make_tuple)
            return case if case is self._later_outputs else self._make_tuple(case)

        if any(case is self._later_outputs for _, case in cases_of(x)):
            return self._executor.each(x, of_one)
        return of_one(x)

    @property
    def is_reached(self) -> Bool:
        """The condition under which ``step`` retries its kept messages."""
        return False if self._cut is None else self._cut.reached

    def cut(self, state: Value, outputs: Value) -> tuple[Value, Value]:
        """Return the result of ``step`` without what its retries would add."""
        self._executor.frozen = -1
        if self._cut is None:
            return state, outputs
        return (
            self._before(state, self._later_state, self._cut.reached, self._cut.state),
            self._before(outputs, self._later_outputs, self._cut.reached, self._cut.outputs),
        )

    def _before(self, returned: Value, later: Opaque, retries: Bool, before: Value) -> Value:
        is_later = or_(*(applies for applies, case in cases_of(returned) if case is later))
        what = f"returns something else than {later.name}"
        self._executor.problems.append(Problem(and_(retries, not_(is_later)), what, *self._place))
        others = [(applies, case) for applies, case in cases_of(returned) if case is not later]
        return first_of([(retries, before), *others])


class AnyRetry:
    """The ``Induction`` for the function that retries kept messages.

    Between two rounds, the node has any state of the declared types.  Within a round it has the
    formula's own state, for which the invariant is assumed.  So no condition on the way to a round
    can narrow that state.
    """

    def __init__(
        self, executor: Executor, inputs: Arbitrary, config: Struct, state: Struct, kept: Struct
    ) -> None:
        self._executor = executor
        self._inputs = inputs
        self._config = config
        self._state = state
        self._kept = kept
        self._buffers: list[Vector] = []
        self._cut: Cut | None = None
        executor.check_plain(Node, "__init__")
        self._node = Mutable(
            Node, executor.path, cells={name: Binding() for name in Node.__slots__}
        )

    def run(self, retry: Value) -> Cut | None:
        """Call ``retry``; return the end of any one round, or None if it has no loop."""
        executor = self._executor
        executor.write(self._node.cells["config"], self._config)
        self.forget()
        executor.induction = self
        try:
            with executor.without_effects():
                executor.call(retry, [self._node], {})
        finally:
            executor.induction = None
        return self._cut

    def covers(self, item: Value) -> bool:
        """Return whether ``item`` is from a buffer of the node, and so a verified message."""
        return any(self._inputs.is_item_of(item, buffer) for buffer in self._buffers)

    def forget(self) -> None:
        """Give the node any state and outputs."""
        known = len(self._inputs.parts)
        state = self._inputs.of(NodeState)
        del self._inputs.parts[known:]  # A refutation has no use for these.
        assert isinstance(state, Struct)
        if isinstance(buffer := state.fields["early"], Vector):
            self._buffers.append(buffer)
            # By the invariant, only a node that may keep messages has any.
            state.fields["early"] = merge(self._keeps_early, buffer, Items([]))
        for name, cell in self._node.cells.items():
            if name == "state":
                self._executor.write(cell, state)
            elif name != "config":
                self._executor.write(cell, Opaque(f"{name} between two retries", fresh()))

    @property
    def _keeps_early(self) -> Bool:
        return self._executor.truth(self._config.fields["keep_early"])

    def one_round(self, run: Callable[[Value], None]) -> None:
        """Run the body of the loop on the formula's state and message, and note its end."""
        executor = self._executor
        node = self._node
        if self._cut is not None:
            raise UnsupportedError("retries kept messages in two loops")
        earlier = ItemSlot(fresh(is_bool=True), Opaque("an earlier output", fresh()), True, fresh())
        executor.write(node.cells["state"], self._state)
        executor.write(node.cells["outputs"], Mutable(list, executor.path, [earlier]))
        serial = node.serial
        node.serial = next(serials)  # As if new, so that it may be changed.
        try:
            run(self._kept)
        finally:
            node.serial = serial
        _check_config(executor, node, self._config)
        outputs = executor.attribute(node, "outputs")
        if not (isinstance(outputs, Mutable) and outputs.slots and outputs.slots[0] is earlier):
            raise UnsupportedError("changes earlier outputs as it retries a kept message")
        state = executor.attribute(node, "state")
        self._cut = Cut(and_(*executor.path), state, Items(outputs.slots[1:]))
        self.forget()


def _check_config(executor: Executor, node: Mutable, config: Struct) -> None:
    if executor.attribute(node, "config") is not config:
        raise UnsupportedError("gives a node another configuration")
