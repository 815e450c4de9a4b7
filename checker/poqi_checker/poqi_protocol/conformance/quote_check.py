"""Prove the obligations of :mod:`.quotes` for all messages of one type."""

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.formulas import (
    Formulas,
    problem_in_words,
)
from poqi_checker.poqi_protocol.conformance.invariant import Signatures
from poqi_checker.poqi_protocol.conformance.kinds import Proved, QuoteKind
from poqi_checker.poqi_protocol.conformance.quotes import is_sendable, of_quotes
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, fresh, not_, or_
from poqi_common.garbage import collector_paused
from poqi_common.source import UnsupportedError
from poqi_core.node.state import initial


@collector_paused()
def check_quotes(kind: QuoteKind, work: int) -> Proved | ForbiddenStep:
    """Prove :func:`of_quotes` for one type of message, or say what may be false.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    config = kind.config
    formulas = Formulas(config.nodes)
    executor = formulas.executor
    try:
        message = Arbitrary(executor).of(kind.message_type)
    except UnsupportedError as error:  # A class of the message is outside the subset.
        return ForbiddenStep(config, initial(config, 0), (), cannot_be_followed(str(error)), False)
    signatures = executor.call(Signatures, [formulas.any_config(config), formulas.signed, True], {})
    sendable, is_unclear = formulas.run(is_sendable, signatures, fresh(), fresh(), message)
    solver = Solver(and_(formulas.given, or_(is_unclear, executor.truth(sendable))), work)
    named, is_stuck = formulas.obligations(of_quotes, signatures, message)
    if (model := solver.model(is_stuck)) is not None:
        reason = problem_in_words(executor.problems, model)
        return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
    for failure, holds in named.items():
        if solver.model(not_(holds)) is not None:
            reason = f"{failure} ({kind.message_type.__name__})"
            return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
    return Proved(executor.reads.names())
