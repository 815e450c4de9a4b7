"""Prove the obligations of :mod:`.first_state` for every beginning, or find one that misses one."""

from fractions import Fraction
from typing import cast

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.examples import Examples
from poqi_checker.poqi_protocol.conformance.first_state import (
    StartValues,
    first_state,
    is_possible,
    of_first_state,
)
from poqi_checker.poqi_protocol.conformance.formulas import (
    Formulas,
    problem_in_words,
    reward,
)
from poqi_checker.poqi_protocol.conformance.invariant import Signatures
from poqi_checker.poqi_protocol.conformance.kinds import Proved
from poqi_checker.poqi_protocol.conformance.obligations import first_failure
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, fresh, not_, or_
from poqi_checker.symbolic.values import merge, tuple_of
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.node.state import NodeState, initial


def check_start(config: Config, agrees: bool, work: int) -> Proved | ForbiddenStep:
    """Prove that a node begins in a state from which the steps are proved.

    Raises:
        OutOfWorkError: z3 needs more than ``work``.
    """
    try:
        return _check(config, agrees, work)
    except UnsupportedError as error:  # A class of the state is outside the subset.
        return _doubt(config, cannot_be_followed(str(error)))


def _check(config: Config, agrees: bool, work: int) -> Proved | ForbiddenStep:
    formulas = Formulas(config.nodes)
    executor = formulas.executor
    inputs = Arbitrary(executor)
    executor.natives[Fraction] = formulas.fraction
    any_config = formulas.any_config(config)
    given = inputs.of(StartValues)
    any_rewards = tuple_of(reward(fresh()) for _ in range(config.nodes))
    rewards = merge(fresh(is_bool=True), any_rewards, None)
    signatures = executor.call(Signatures, [any_config, formulas.signed, agrees], {})

    state, goal = formulas.run(first_state, any_config, given, rewards)
    if state is not None:
        named, is_stuck = formulas.obligations(of_first_state, signatures, given, rewards, state)
        goal = or_(goal, is_stuck, not_(and_(*named.values(), inputs.fits(state, NodeState))))
    possible, is_unclear = formulas.run(is_possible, signatures, given)
    solver = Solver(and_(formulas.given, or_(is_unclear, executor.truth(possible))), work)
    if (model := solver.model(goal)) is None:
        return Proved(executor.reads.names())

    examples = Examples(executor, inputs)
    is_initial = executor.equal(executor.attribute(given, "ballot"), 0)
    model = examples.small_model(solver, goal, [is_initial], lambda _: True) or model
    real = cast("StartValues", examples.real(given, model))
    doubt = _doubt(config, problem_in_words(executor.problems, model))
    return _tried(Signatures(config, lambda _: True, agrees), real, inputs, formulas) or doubt


def _tried(
    signatures: Signatures, given: StartValues, inputs: Arbitrary, formulas: Formulas
) -> ForbiddenStep | None:
    """Let the real code make the first state."""
    config = signatures.config
    for rewards in tuple(Fraction(2 + node) for node in range(config.nodes)), None:
        state = first_state(config, given, rewards)
        if (
            failure := first_failure(of_first_state(signatures, given, rewards, state))
        ) is not None:
            break
    if failure is None and inputs.fits(formulas.executor.lift(state), NodeState) is not True:
        failure = "has a field that can change, or is not of its declared type,"
    if failure is None or not is_possible(signatures, given):
        return None
    when = "in the state in which it resumes" if given.ballot else "in its initial state"
    return ForbiddenStep(config, state, (), f"{failure} {when}")


def _doubt(config: Config, reason: str) -> ForbiddenStep:
    return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
