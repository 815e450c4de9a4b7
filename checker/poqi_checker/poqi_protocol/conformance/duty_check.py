"""Prove that the rules do their duties on each kind of event, or find a move that misses one.

A *move* is one call of the function that gives an event to the rules.  :mod:`.buffer_duties` and
:mod:`.retry_duties` are about the rest of ``step``.
"""

from contextlib import suppress
from typing import cast

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.duties import first_missed
from poqi_checker.poqi_protocol.conformance.examples import Examples, NoExampleError
from poqi_checker.poqi_protocol.conformance.formulas import (
    Formulas,
    problem_in_words,
)
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE, first_failure
from poqi_checker.poqi_protocol.conformance.refutation import Refutation
from poqi_checker.poqi_protocol.conformance.steps import StepFormula
from poqi_checker.poqi_protocol.conformance.summaries import (
    ASSUMED,
    HANDLE,
    assumed_of,
    call_rules,
    duties_of,
    handled,
    is_covered,
    is_signed,
    of_leaders,
)
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import Bool, and_, fresh, not_, or_
from poqi_checker.symbolic.values import Mutable, Native, Opaque, Struct, Value, Vector
from poqi_common.garbage import collector_paused
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, initial


class MoveFormula(StepFormula):
    """All moves on one kind of event."""

    def __init__(self, kind: StepKind) -> None:
        super().__init__(kind)
        self.signed = Native(is_signed)
        self.config.fields["proofs"] = kind.config.proofs
        self.executor.natives[call_rules] = self._call_rules

    def _call_rules(self, node: Value, event: Value) -> Value:
        """Let the rules read nothing of the node but its configuration and its state.

        On a retry, the node has the outputs of the step so far, and whatever else was stored in it.
        """
        executor = self.executor
        assert isinstance(node, Mutable)
        outputs = executor.attribute(node, "outputs")
        if not (isinstance(outputs, Mutable) and outputs.cls is list and not outputs.slots):
            raise UnsupportedError(
                "begins a step with something else than an empty list of outputs"
            )
        for name in node.cells.keys() - {"config", "state", "outputs"}:
            executor.write(node.cells[name], Opaque(f"node.{name} from before the event", fresh()))
        outputs.hidden_as = "node.outputs"
        try:
            reason = executor.call(executor.attribute(STEP_MODULE, HANDLE), [node, event], {})
        finally:
            outputs.hidden_as = ""
        for name, given in ("outputs", outputs), ("config", self.config):
            if executor.attribute(node, name) is not given:
                raise UnsupportedError(f"replaces node.{name}")
        return reason

    def premises(self) -> Bool:
        """Return what is true before a move; a premise that cannot be followed is not assumed."""
        premises = [self.given]
        for part in ASSUMED:
            assumed, is_unclear = self.obligations(part, self.config, self.state)
            premises.append(or_(is_unclear, and_(*assumed.values())))
        covered, is_unclear = self.run(is_covered, self.config, self.state, self.event)
        premises.append(or_(is_unclear, self.executor.truth(covered)))
        # The code tests evidence before it uses it, so z3 must know what makes it valid.
        for _, proof in self.executor.singles(self.state.fields["proofs"]):
            fields = self.record(proof).fields
            if isinstance(fields["evidence"], Vector):
                premises.append(self.meaning_of_valid(fields["sample"], fields["evidence"]))
        if isinstance(message := self.event.fields.get("message"), Struct):
            named = message.fields["sample"]
            premises += [
                self.meaning_of_valid(named, evidence) for evidence in self._evidence_in_event
            ]
        sample = self.state.fields["sample"]
        premises += [self.meaning_of_valid(sample, evidence) for evidence in self.inputs.evidence]
        return and_(*premises)

    def transition(self) -> tuple[Value, Bool]:
        """Return the result of :func:`.handled`, and the condition for a problem on the way."""
        return self.run(handled, self.config, self.state, self.event)

    def goals(self, taken: Value, is_stuck: Bool) -> list[Bool]:
        """Return the conditions of :meth:`goals_by_duty`; the last is that of a problem."""
        goals, is_stuck = self.goals_by_duty(taken, is_stuck)
        return [*goals.values(), is_stuck]

    def goals_by_duty(self, taken: Value, is_stuck: Bool) -> tuple[dict[str, Bool], Bool]:
        """Return when a move misses each duty, by its name, and when it cannot be followed."""
        if taken is None:
            return {}, is_stuck
        named, has_problem = self.obligations(duties_of, self.config, *self.executor.fixed(taken))
        is_stuck = or_(is_stuck, has_problem)
        return {name: and_(not_(is_stuck), not_(holds)) for name, holds in named.items()}, is_stuck


def missed_duty_in(config: Config, state: NodeState, event: Event) -> str | None:
    """Call the real rules, and return the first duty that they miss.

    The result is None, too, if the premises are false.
    """
    try:
        if first_failure(assumed_of(config, state)) or not is_covered(config, state, event):
            return None
    except ValueError, IndexError:  # Such as a negative node in a mask.
        return None
    try:
        return first_missed(duties_of(config, *handled(config, state, event)))
    except Exception as error:
        return f"raises {type(error).__name__} ({error})"


@collector_paused()
def check_moves(kind: StepKind, work: int) -> Proved | ForbiddenStep:
    """Prove the duties of all moves of a kind, or return a move that may miss one.

    Raises:
        OutOfWorkError: z3 needs more than ``work`` for a question.
    """
    try:
        formula = MoveFormula(kind)
    except UnsupportedError as error:  # A class of the state or event is outside the subset.
        reason = cannot_be_followed(str(error))
        return ForbiddenStep(kind.config, initial(kind.config, 0), (), reason, is_confirmed=False)
    goals = formula.goals(*formula.transition())
    solver = Solver(formula.premises(), work)
    # z3 needs many times as long for the disjunction of these goals.
    for goal in goals:
        if goal is not False and (model := solver.model(goal)) is not None:
            return Refutation(formula, solver, missed_duty_in).best([goal], model)
    return Proved(formula.executor.reads.names())


def check_leaders(config: Config, work: int) -> Proved | ForbiddenStep:
    """Prove that all nodes have the same leaders, who take turns in all samples and ballots.

    Raises:
        OutOfWorkError: z3 needs more than ``work``.
    """
    formulas = Formulas(config.nodes)
    inputs = Arbitrary(formulas.executor)
    try:
        states = inputs.state(config), inputs.state(config)
    except UnsupportedError as error:  # A class of the state is outside the subset.
        reason = cannot_be_followed(str(error))
        return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)
    ballot = fresh()
    named, is_stuck = formulas.obligations(of_leaders, formulas.any_config(config), *states, ballot)
    solver, goal = Solver(formulas.given, work), or_(is_stuck, not_(and_(*named.values())))
    if (model := solver.model(goal)) is None:
        return Proved(formulas.executor.reads.names())
    examples = Examples(formulas.executor, inputs)
    model = examples.small_model(solver, goal, [], lambda _: True) or model
    failure = None
    with suppress(NoExampleError):
        state, other = (cast("NodeState", examples.real(one, model)) for one in states)
        try:
            failure = first_missed(of_leaders(config, state, other, model[ballot]))
        except Exception as error:
            failure = f"raises {type(error).__name__} ({error}) as it chooses a leader"
        if failure is not None and formulas.executor.has_read_rewards:
            failure += f", with the rewards {', '.join(map(str, state.rewards))}"
    reason = failure or problem_in_words(formulas.executor.problems, model)
    return ForbiddenStep(config, initial(config, 0), (), reason, failure is not None)
