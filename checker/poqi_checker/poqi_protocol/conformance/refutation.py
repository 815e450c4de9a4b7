"""Ask z3 about the formula of a kind of steps, and confirm a counterexample with the real code.

A kind is proved if :func:`check` finds no model of its goals.  All else here only makes a
refutation small and real.
"""

from bisect import bisect_left
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import cast

from poqi_checker.poqi_protocol.conformance.examples import Examples, NoExampleError
from poqi_checker.poqi_protocol.conformance.formulas import problem_in_words
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.liberties import READS_REWARDS, liberties_avoided
from poqi_checker.poqi_protocol.conformance.obligations import actions_avoided, failure_of
from poqi_checker.poqi_protocol.conformance.reach_step import as_run, usual
from poqi_checker.poqi_protocol.conformance.steps import StepFormula
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Assignment, OutOfWorkError, Solver
from poqi_checker.symbolic.terms import Bool, and_, le, not_, or_
from poqi_checker.symbolic.values import Value, Vector
from poqi_common.garbage import collector_paused
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, initial

_LATE_BALLOT = 2_048
"""The first ballot of a refutation is sought up to here, beyond which no run is steered."""


@collector_paused()
def check(kind: StepKind, work: int) -> Proved | ForbiddenStep:
    """Prove the obligations of all steps of a kind, or return a step that may miss one.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    try:
        formula = StepFormula(kind)
    except UnsupportedError as error:  # A class of the state or event is outside the subset.
        reason = cannot_be_followed(str(error))
        return ForbiddenStep(kind.config, initial(kind.config, 0), (), reason, is_confirmed=False)
    taken, is_stuck = formula.transition()
    goals = formula.goals(taken, is_stuck)
    if or_(*goals) is False and not formula.executor.has_read_rewards:
        return Proved(formula.executor.reads.names())
    solver = Solver(formula.premises(), work)
    if (model := solver.model(or_(*goals))) is not None:
        confirm = partial(_missed_obligation, kind)
        return as_run(Refutation(formula, solver, confirm).best(goals, model), kind.agrees)
    actions = []
    # Each action is also taken in a kind whose questions are easy.
    if not kind.is_retry and not kind.is_slow:
        avoided = formula.obligations(actions_avoided, formula.signatures, taken)[0]
        actions = [action for action, never in avoided.items() if solver.model(not_(never))]
    actions += _find_liberties(formula, solver, taken)
    return Proved(formula.executor.reads.names(), frozenset(actions))


def _find_liberties(formula: StepFormula, solver: Solver, taken: Value) -> list[str]:
    """Return the liberties that the proved steps of ``formula`` may take."""
    found = []
    if taken is not None:
        avoided, is_unclear = formula.obligations(liberties_avoided, formula.signatures, taken)
        for liberty, never in avoided.items():
            goal = and_(formula.is_taken, or_(is_unclear, not_(never)))
            if goal is not False and solver.model(goal) is not None:
                found.append(liberty)
    return [*found, READS_REWARDS] if formula.executor.has_read_rewards else found


def _missed_obligation(
    kind: StepKind, config: Config, state: NodeState, event: Event
) -> str | None:
    return failure_of(config, state, event, kind.agrees, is_retried=kind.is_retry)


class Refutation:
    """The search for a small step that misses an obligation in CPython too."""

    def __init__(
        self,
        formula: StepFormula,
        solver: Solver,
        confirm: Callable[[Config, NodeState, Event], str | None],
    ) -> None:
        """Begin a search; ``confirm`` calls the real code, and returns what that misses."""
        self._formula = formula
        self._solver = solver
        self._confirm = confirm
        self._examples = Examples(formula.executor, formula.inputs)

    def best(self, goals: list[Bool], model: Assignment) -> ForbiddenStep:
        """Return a confirmed step for one of the ``goals``, or else the first unconfirmed one."""
        self._explain_stored_evidence()
        left = list(goals)
        doubts = []
        latest: Assignment | None = model
        while latest is not None:
            goal = next(candidate for candidate in left if latest[candidate])
            found = self._tried(self._smaller(goal) or latest)
            if found.is_confirmed:
                return found
            doubts.append(found)
            left.remove(goal)
            latest = self._solver.model(or_(*left))
        return doubts[0]

    def _explain_stored_evidence(self) -> None:
        """Tell z3 what valid evidence holds; the proof needs only the name of that fact."""
        formula = self._formula
        fields = self._formula.state.fields
        stored = [(fields["sample"], evidence) for evidence in formula.inputs.evidence]
        for _, proof in formula.executor.singles(fields["proofs"]):
            parts = formula.record(proof).fields
            if isinstance(parts["evidence"], Vector):
                stored.append((parts["sample"], parts["evidence"]))
        self._solver.assume(and_(*(formula.meaning_of_valid(*pair) for pair in stored)))

    def _smaller(self, goal: Bool) -> Assignment | None:
        formula = self._formula
        easy = formula.obligations(usual, formula.config, formula.state)[0].values()
        with suppress(OutOfWorkError):
            goal = and_(goal, self._in_first_ballot(goal))
            return self._examples.small_model(self._solver, goal, [*easy], self._is_enough)
        return None

    def _in_first_ballot(self, goal: Bool) -> Bool:
        """Return the least bound on the ballot, as a run may not get past the first that fails."""
        formula = self._formula
        log = formula.record(formula.state.fields["ballots"])
        ballot = formula.executor.integer(log.fields["ballot"])

        def is_possible(most: int) -> bool:
            return self._solver.model(and_(goal, le(ballot, most))) is not None

        few = formula.kind.config.nodes  # Up to here, the soft constraints choose.
        if is_possible(few) or not is_possible(_LATE_BALLOT):
            return True
        return le(ballot, bisect_left(range(_LATE_BALLOT), True, few, key=is_possible))

    def _is_enough(self, model: Assignment) -> bool:
        """Return whether ``model`` is confirmed, or shows a line that cannot be followed."""
        has_problem = any(model[problem.condition] for problem in self._formula.executor.problems)
        return has_problem or self._tried(model).is_confirmed

    def _tried(self, model: Assignment) -> ForbiddenStep:
        """Call the real code with the values of ``model``."""
        formula = self._formula
        kind = self._formula.kind
        doubt = problem_in_words(formula.executor.problems, model)
        try:
            config = cast("Config", self._examples.real(formula.config, model))
            state = cast("NodeState", self._examples.real(formula.state, model))
            event = cast("Event", self._examples.real(formula.event, model))
        except NoExampleError:
            return ForbiddenStep(kind.config, initial(kind.config, 0), (), doubt, False)
        failure = self._confirm(config, state, event)
        if failure is None:
            return ForbiddenStep(config, state, (event,), doubt, is_confirmed=False)
        when = " as it retries a kept message" if kind.is_retry else ""
        return ForbiddenStep(config, state, (event,), failure + when)
