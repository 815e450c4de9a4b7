"""A refutation is small, and counts as confirmed only if the real code shows the fault."""

import pytest

from poqi_checker.poqi_protocol.conformance import duty_check, outcome, votes
from poqi_checker.poqi_protocol.conformance.invariant import is_kept_verified
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE
from poqi_checker.poqi_protocol.conformance.refutation import Refutation
from poqi_checker.poqi_protocol.conformance.steps import StepFormula
from poqi_checker.poqi_protocol.conformance.summaries import HANDLE
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import eq, not_
from poqi_checker.symbolic.values import tuple_of
from poqi_core import Config
from poqi_core.messages.events import RoundEnded, Sample
from poqi_core.messages.message_types import EvidenceCommit, Relay, SignedPrediction
from poqi_core.node.node_in_step import Node
from poqi_core.node.state import initial
from poqi_core.protocols import outcome_from_evidence
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit

BALLOTS = Config(2, 0, HARDENED)
ROUNDS = Config(2, 0, SYNCHRONOUS)
WORK = 10**8


@pytest.mark.parametrize(("fails_in", "number"), [(8, 8), (None, 5)])
def test_a_confirmed_step_is_preferred_to_the_first_doubt(fails_in, number):
    formula = StepFormula(StepKind(ROUNDS, True, RoundEnded))
    goals = [eq(formula.event.fields["round"], wanted) for wanted in (5, 8)]
    solver = Solver(formula.given, WORK)

    def confirm(config, state, event):
        return "fails" if event.round == fails_in else None

    found = Refutation(formula, solver, confirm).best(goals, solver.model(goals[0]))
    assert found.events == (RoundEnded(0, number),)
    assert (found.reason == "fails") == found.is_confirmed == (fails_in is not None)


def test_the_signature_of_the_event_is_a_premise():
    formula = StepFormula(StepKind(ROUNDS, True, SignedPrediction))
    message = formula.event.fields["message"]
    is_signed, _ = formula.run(formula.signed, message)
    solver = Solver(formula.premises(), WORK)
    assert solver.model(not_(is_signed)) is not None
    solver.assume(eq(formula.event.fields["sender"], message.fields["node"]))
    assert solver.model(not_(is_signed)) is None


def test_only_the_event_and_what_was_kept_count_as_verified():
    formula = StepFormula(StepKind(Config(2, 0, SYNCHRONOUS, keep_early=True), True, Relay))
    kept = formula.executor.slots(formula.state.fields["early"])[0].item
    messages = formula.event, kept, formula.inputs.event(Relay)
    found = [formula.run(is_kept_verified, None, None, message)[0] for message in messages]
    assert found == [True, True, False]


def test_an_outcome_is_known_only_for_the_own_configuration_and_rewards():
    formula = StepFormula(StepKind(ROUNDS, True, RoundEnded))

    def is_refused(config, rewards):
        compute = outcome_from_evidence.compute_outcome
        return formula.run(compute, config, 0, rewards, 0, tuple_of([]))[1]

    own = formula.state.fields["rewards"]
    assert is_refused(formula.config, own) is False
    assert is_refused(None, own) is True
    assert is_refused(formula.config, formula.inputs.of(str)) is True


def test_the_rules_are_blamed_only_where_the_premises_hold(monkeypatch):
    edit(monkeypatch, STEP_MODULE, HANDLE, "protocol.on_sample(node, event)", "1 // 0")
    first = initial(BALLOTS, 0)
    assert duty_check.missed_duty_in(BALLOTS, first, Sample(0, 1)).startswith("raises ZeroDiv")
    assert duty_check.missed_duty_in(BALLOTS, first, Sample(1, 1)) is None
    assert duty_check.missed_duty_in(BALLOTS, first._replace(decided=True), Sample(0, 1)) is None


def begin_with_an_output(node, config, state):
    node.config = config
    node.state = state
    node.outputs = [None]


def test_a_move_begins_without_outputs(monkeypatch):
    monkeypatch.setattr(Node, "__init__", begin_with_an_output)
    formula = duty_check.MoveFormula(StepKind(BALLOTS, True, EvidenceCommit))
    assert formula.goals(*formula.transition()) == [True]
    assert "an empty list of outputs" in formula.executor.problems[0].what


def lead_by_power(config, sample, ballot):
    return ballot**sample % config.nodes


def test_leaders_are_proved_only_if_their_rule_can_be_followed(monkeypatch):
    assert isinstance(duty_check.check_leaders(BALLOTS, WORK), Proved)
    monkeypatch.setattr(Config, "leader", lead_by_power)
    found = duty_check.check_leaders(BALLOTS, WORK)
    assert not found.is_confirmed
    assert __file__ in found.reason


@pytest.mark.parametrize("batch", [0, 2])
def test_a_wrong_outcome_is_shown_with_its_votes(batch, monkeypatch):
    change = "(facts), tuple(after), view)", "(facts), tuple(after), view + (len(facts) >= 2))"
    edit(monkeypatch, outcome_from_evidence, "compute_outcome", *change)
    for found in votes.in_all_votes(BALLOTS, 2, batch, WORK), votes.in_random_votes(BALLOTS):
        assert found.is_confirmed
        assert found.reason.startswith("reports other results than those of its vote, for the ev")
        assert "evidence  and" not in found.reason


def test_an_outcome_that_cannot_be_followed_is_a_doubt(monkeypatch):
    edit(monkeypatch, outcome, "outcome_obligations", "    due: ", "    2**view\n    due: ")
    assert votes.in_all_votes(BALLOTS, 2, 0, WORK).is_confirmed is False
