"""Prove that ``step`` passes on what the rules do, and keeps early messages, in any buffer.

The formula follows ``step`` with the :mod:`.rule_stand_in`, up to the call of the function that
retries kept messages.  ``step`` must return what that call leaves; :mod:`.retry_duties` is about
the call itself.
"""

from collections.abc import Callable

from poqi_checker.poqi_protocol.conformance.buffer import BeforeRetries
from poqi_checker.poqi_protocol.conformance.duties import missed
from poqi_checker.poqi_protocol.conformance.formulas import (
    Formulas,
    problem_in_words,
)
from poqi_checker.poqi_protocol.conformance.kinds import BufferKind, Proved
from poqi_checker.poqi_protocol.conformance.obligations import RETRY, STEP_MODULE
from poqi_checker.poqi_protocol.conformance.rule_stand_in import StandInFormula
from poqi_checker.poqi_protocol.conformance.summaries import message_summary
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import Bool, and_, count, eq, implies, not_, or_
from poqi_checker.symbolic.values import Struct, Value, sources_of
from poqi_common.garbage import collector_paused
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import EVIDENCE_MESSAGES
from poqi_core.node.state import initial
from poqi_core.step import step

Part = tuple[Formulas, dict[str, Bool], Bool]
"""A formula, its duties by name, and the condition under which the code cannot be followed."""

_GIVES_EVENT = "give the rules its event once, and nothing else"


def _of_step(kind: BufferKind) -> Part:
    formula = StandInFormula(kind.config)
    executor = formula.executor
    event = formula.inputs.event(kind.event_type)
    retries = BeforeRetries(executor, formula.config, executor.attribute(STEP_MODULE, RETRY))

    def until_retries() -> Value:
        returned = executor.call(step, [formula.config, formula.state, event], {})
        return retries.cut(*executor.fixed(returned))

    result, is_stuck = formula.run_native(until_retries)
    if not isinstance(result, tuple):
        return formula, {}, is_stuck
    after, outputs = result
    # The model has a timer expire only when the caller says so.
    is_once = eq(count(call.happens for call in formula.calls), 1)
    named = {_GIVES_EVENT: and_(is_once, all(call.event is event for call in formula.calls))}
    named |= formula.of_passing_on(after, outputs)
    of_buffer, has_problem = _of_buffer(formula, event, after, retries.is_reached)
    named |= of_buffer
    # So the buffer has only such messages as the formula begins with.
    if event.cls is not Received or kind.event_type not in EVIDENCE_MESSAGES:
        named["buffer only messages of its protocol"] = not_(_holds(formula, after, event))
    return formula, named, or_(is_stuck, has_problem)


def _of_buffer(
    formula: StandInFormula, event: Struct, after: Value, retries: Bool
) -> tuple[dict[str, Bool], Bool]:
    arrival = formula.relation_of(event)
    waits = or_(*(and_(call.happens, call.waits) for call in formula.calls))
    arrives_early = and_(arrival.is_same, waits, _is_valid(formula, event))
    # A witness is a message of the buffer.  If it is the followed one, then that was kept before,
    # and the duty to keep it holds with the witness as the tracked message.
    witnessed = formula.relation_among(formula.witnesses)
    tracked = formula.relation_among(formula.tracked_in(formula.state.fields["early"]))
    return formula.of_buffer(
        after,
        arrives_early=and_(arrives_early, not_(witnessed.is_same)),
        is_superseded=or_(arrival.is_later, tracked.is_later, witnessed.is_later),
        # Without an effect, what was tried is still tried, and a new message has just been tried.
        is_tried=and_(
            implies(arrival.is_same, or_(waits, tracked.is_same)), eq(formula.effects, 0)
        ),
        ends=not_(retries),
    )


def _is_valid(formula: StandInFormula, event: Struct) -> Bool:
    if event.cls is not Received:
        return False
    parts = event.fields["sender"], event.fields["message"]
    summary, is_unclear = formula.run(message_summary, formula.config, *parts)
    if summary is None:
        return True
    return or_(is_unclear, formula.executor.truth(formula.executor.attribute(summary, "is_valid")))


def _holds(formula: StandInFormula, state: Value, event: Struct) -> Bool:
    """Return whether the buffer of ``state`` may hold ``event``."""
    holds = []
    for slot in formula.executor.slots(formula.executor.attribute(state, "early")):
        sources = sources_of(slot.item)
        holds += [and_(slot.there, applies) for applies, source in sources if source is event]
    return or_(*holds)


@collector_paused()
def check_part(config: Config, build: Callable[[], Part], work: int) -> Proved | ForbiddenStep:
    """Prove the duties of a formula with the stand-in, or say which one the code may miss.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    try:
        formula, named, is_stuck = build()
    except UnsupportedError as error:  # Such as a class of an event that is outside the subset.
        return ForbiddenStep(config, initial(config, 0), (), cannot_be_followed(str(error)), False)
    solver = Solver(formula.given, work)
    if (model := solver.model(is_stuck)) is not None:
        reason = problem_in_words(formula.executor.problems, model)
        return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
    for name, holds in named.items():
        if solver.model(not_(holds)) is not None:
            reason = f"{missed(name)}, if the rules and the buffer are as z3 supposes"
            return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
    return Proved(formula.executor.reads.names())


def check_buffer(kind: BufferKind, work: int) -> Proved | ForbiddenStep:
    """Prove the duties of ``step`` on one type of event, or say which one it may miss.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    return check_part(kind.config, lambda: _of_step(kind), work)
