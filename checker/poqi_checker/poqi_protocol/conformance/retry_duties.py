"""Prove that the retries work through a buffer of any length, and that they end.

The function that retries must have this shape; any other is refused::

    BEFORE
    while TEST:              # It reads one flag.  Where it is true, a further pass is *due*.
        START
        for kept in BUFFER:
            ROUND
        END
    AFTER

Each part is executed by itself, with the :mod:`.rule_stand_in`, and with any value of the flag.
Only a round can change the node.  The duties of the parts give, by induction over the rounds:

- After the last pass none is due.  So no round of it had an effect or broke off, and each message
  of the buffer was tried in the node's final state.
- A round makes a further pass due only if it takes its message out of the buffer.  No round adds
  a new one, by the invariant of the proof of agreement.  So there are only finitely many passes.
"""

import ast
from collections.abc import Sequence
from types import FunctionType
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.buffer_duties import Part, check_part
from poqi_checker.poqi_protocol.conformance.kinds import Proved
from poqi_checker.poqi_protocol.conformance.obligations import RETRY, STEP_MODULE
from poqi_checker.poqi_protocol.conformance.rule_stand_in import StandInFormula
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.executor import StatementsEnd
from poqi_checker.symbolic.terms import Bool, and_, count, eq, fresh, implies, le, not_, or_
from poqi_checker.symbolic.values import Binding, ItemSlot, Mutable, Opaque, Value, is_truth
from poqi_common.source import UnsupportedError, definition_of
from poqi_core.config import Config
from poqi_core.node.node_in_step import Node

_RETRIES = "retry each buffered message"
_ENDS = "end its retries"


class _Shape(NamedTuple):
    """The parts of the function, and the names of its three variables."""

    before: Sequence[ast.stmt]
    passes: ast.While
    start: Sequence[ast.stmt]
    rounds: ast.For
    end: Sequence[ast.stmt]
    after: Sequence[ast.stmt]
    node: str
    flag: str
    kept: str


def _shape_of(function: FunctionType) -> _Shape:
    code = function.__code__
    place = f"{code.co_filename}, line {code.co_firstlineno}"
    refusal = UnsupportedError(f"retries kept messages in loops of another shape ({place})")
    definition = definition_of(function)
    body = definition.body if isinstance(definition, ast.FunctionDef) else []
    whiles = [statement for statement in body if isinstance(statement, ast.While)]
    if len(whiles) != 1 or whiles[0].orelse or code.co_argcount != 1:
        raise refusal
    passes = whiles[0]
    fors = [statement for statement in passes.body if isinstance(statement, ast.For)]
    flag = passes.test.operand if isinstance(passes.test, ast.UnaryOp) else passes.test
    if len(fors) != 1 or fors[0].orelse or not isinstance(flag, ast.Name):
        raise refusal
    rounds = fors[0]
    if not isinstance(rounds.target, ast.Name):
        raise refusal
    outer = body.index(passes)
    inner = passes.body.index(rounds)
    return _Shape(
        before=body[:outer],
        passes=passes,
        start=passes.body[:inner],
        rounds=rounds,
        end=passes.body[inner + 1 :],
        after=body[outer + 1 :],
        node=code.co_varnames[0],
        flag=flag.id,
        kept=rounds.target.id,
    )


class _RetryFormula(StandInFormula):
    """The parts of the function, each from any state and after any outputs."""

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        executor = self.executor
        function = executor.attribute(STEP_MODULE, RETRY)
        if not isinstance(function, FunctionType):
            raise UnsupportedError("retries kept messages in something of another shape")
        self._function = function
        self._shape = _shape_of(function)
        # The proof of agreement shows that a round leaves the earlier outputs where they are.
        earlier = ItemSlot(fresh(is_bool=True), Opaque("an earlier output", fresh()), True, fresh())
        executor.check_plain(Node, "__init__")
        self._retrying = Mutable(Node, executor.path)
        outputs = Mutable(list, executor.path, [earlier])
        known: dict[str, Value] = {"config": self.config, "state": self.state, "outputs": outputs}
        for name in Node.__slots__:
            value = known.get(name, Opaque(f"node.{name} between two retries", fresh()))
            self._retrying.cells[name] = Binding([(executor.path, value)])

    def _run(self, statements: Sequence[ast.stmt], flag: Value, **others: Value) -> StatementsEnd:
        shape = self._shape
        variables = {shape.node: self._retrying, shape.flag: flag, **others}
        ending = self.executor.run_statements(self._function, statements, variables)
        if ending.variables[shape.node] is not self._retrying:
            raise UnsupportedError("retries kept messages with another node")
        return ending

    def _run_idly(self, statements: Sequence[ast.stmt], flag: Value) -> StatementsEnd:
        with self.executor.without_effects():
            return self._run(statements, flag)

    def _value_of(self, expression: ast.expr, flag: Value) -> Value:
        statement = ast.copy_location(ast.Return(expression), expression)
        return self._run_idly([statement], flag).result

    def _is_due(self, flag: Value) -> Bool:
        if not is_truth(flag):
            raise UnsupportedError("retries kept messages on a flag of another shape than a bool")
        return self.executor.truth(self._value_of(self._shape.passes.test, flag))

    def _is_due_after(self, ending: StatementsEnd) -> Bool:
        return self._is_due(ending.variables[self._shape.flag])

    def duties(self) -> dict[str, Bool]:
        """Return the duties of all parts, by name."""
        around = self._around_the_rounds()
        named = self._of_round()
        for name, holds in around.items():
            named[name] = and_(named.get(name, True), holds)
        return named

    def _around_the_rounds(self) -> dict[str, Bool]:
        shape = self._shape
        flag = fresh(is_bool=True)
        tracked = self.tracked_in(self.state.fields["early"])
        is_kept = self.relation_among(tracked).is_same
        # A first pass is due, unless there is nothing to retry.
        before = self._run_idly(shape.before, flag)
        begins = implies(is_kept, and_(not_(before.returns), self._is_due_after(before)))
        # A pass goes through the whole buffer.  It leaves it to its rounds whether another is due.
        listed = self.relation_among(self.tracked_in(self._value_of(shape.rounds.iter, flag)))
        start = self._run_idly(shape.start, flag)
        end = self._run_idly(shape.end, flag)
        jumps = or_(*(or_(part.returns, part.breaks, part.continues) for part in (start, end)))
        self._run_idly(shape.after, flag)
        is_due = self._is_due(flag)
        return {
            _RETRIES: and_(
                begins,
                implies(is_kept, listed.is_same),
                not_(jumps),
                implies(is_due, self._is_due_after(end)),
            ),
            _ENDS: and_(not_(self._is_due_after(start)), implies(self._is_due_after(end), is_due)),
        }

    def _of_round(self) -> dict[str, Bool]:
        executor = self.executor
        flag = fresh(is_bool=True)
        kept = self.any_kept()
        was_due = self._is_due(flag)
        ending = self._run(self._shape.rounds.body, flag, **{self._shape.kept: kept})
        is_due = self._is_due_after(ending)
        after = executor.attribute(self._retrying, "state")
        is_once = le(count(call.happens for call in self.calls), 1)
        is_kept_one = all(call.event is kept for call in self.calls)
        named = {"give the rules only buffered messages": and_(is_once, is_kept_one)}
        named |= self.of_passing_on(after, executor.attribute(self._retrying, "outputs"))
        waits = or_(*(and_(call.happens, call.waits) for call in self.calls))
        is_tracked = executor.is_among(kept, self.tracked_in(self.state.fields["early"]))
        of_buffer, _ = self.of_buffer(
            after,
            arrives_early=False,
            is_superseded=False,
            is_tried=waits,
            # Each other message has a round of its own.
            ends=and_(is_tracked, not_(is_due)),
        )
        named |= of_buffer
        # After an effect, each message must be tried again; after a break, some have not been.
        needs_pass = or_(was_due, not_(eq(self.effects, 0)), ending.breaks)
        named[_RETRIES] = and_(named[_RETRIES], implies(needs_pass, is_due), not_(ending.returns))
        remains = executor.is_among(kept, self.tracked_in(executor.attribute(after, "early")))
        named[_ENDS] = implies(and_(is_due, not_(was_due)), not_(remains))
        return named


def _of_retries(config: Config) -> Part:
    formula = _RetryFormula(config)
    named, is_stuck = formula.run_native(formula.duties)
    return formula, named if isinstance(named, dict) else {}, is_stuck


def check_retries(config: Config, work: int) -> Proved | ForbiddenStep:
    """Prove the duties of the function that retries, or say which one it may miss.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    return check_part(config, lambda: _of_retries(config), work)
