"""The proof for any buffer refuses code around the rules that its induction does not cover."""

from textwrap import indent

import pytest

from poqi_checker.poqi_protocol.conformance.buffer_duties import check_buffer
from poqi_checker.poqi_protocol.conformance.kinds import BufferKind, Proved, StepKind
from poqi_checker.poqi_protocol.conformance.obligations import RETRY, STEP_MODULE
from poqi_checker.poqi_protocol.conformance.retry_duties import check_retries
from poqi_checker.poqi_protocol.conformance.rule_stand_in import StandInFormula
from poqi_checker.poqi_protocol.conformance.steps import StepFormula
from poqi_checker.poqi_protocol.conformance.summaries import HANDLE
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, eq, not_
from poqi_core import Config
from poqi_core.messages.events import BallotTimeOut, Received
from poqi_core.messages.message_types import BallotChange, EvidenceCommit, Relay
from poqi_core.node.node_in_step import Node
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit, run_source

CONFIG = Config(2, 0, HARDENED, keep_early=True)
WORK = 10**8
RETRIES = f"{RETRY}(node)"
RETURNS = "return node.state, tuple(node.outputs)"
ELSEWHERE = "retries kept messages elsewhere than once, at the end of step"
LOOP = "for kept in node.state.early:"


def rewrite(monkeypatch, name, parameters, *lines):
    names = {}
    run_source(f"def {name}({parameters}):\n" + indent("\n".join(lines), "    "), names)
    monkeypatch.setattr(getattr(STEP_MODULE, name), "__code__", names[name].__code__)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "words"),
    [
        ([RETRIES, RETURNS], None),
        ([f"if node.outputs: {RETRIES}", RETURNS], None),
        ([RETRIES, RETRIES, RETURNS], ELSEWHERE),
        ([f"{RETRY}([])", RETURNS], ELSEWHERE),
        ([f"any({RETRIES} for _ in (0,))", RETURNS], ELSEWHERE),
        (["node.config = None", RETRIES, RETURNS], "gives a node another configuration"),
        ([RETRIES, "return state, tuple(node.outputs)"], "else than the state after the retries"),
        ([RETRIES, "return node.state, ()"], "else than the outputs after the retries"),
        ([RETURNS], "retry each buffered message"),
        (["node = Node(config, node.state)", RETRIES, RETURNS], "pass on every output"),
        (["node.state = state", RETRIES, RETURNS], "pass on the state"),
        (["_handle([], event)", RETURNS], "gives the rules something else than a Node"),
        (["node.outputs = ()", "_handle(node, event)", RETURNS], "replaces node.outputs"),
    ],
)
def test_step_must_return_what_one_call_of_the_retries_leaves(ending, words, monkeypatch):
    beginning = "node = Node(config, state)", "_handle(node, event)"
    rewrite(monkeypatch, "step", "config, state, event", *beginning, *ending)
    found = check_buffer(BufferKind(CONFIG, BallotTimeOut), WORK)
    assert isinstance(found, Proved) if words is None else words in found.reason, found


def retry_formula(monkeypatch, *lines):
    rewrite(monkeypatch, RETRY, "node", *lines)
    config = Config(2, 0, SYNCHRONOUS, keep_early=True)
    return StepFormula(StepKind(config, True, EvidenceCommit, is_retry=True))


def test_a_round_is_any_state_with_any_message_and_only_its_own_outputs(monkeypatch):
    formula = retry_formula(monkeypatch, LOOP, "    node.outputs.append(kept)")
    taken, is_stuck = formula.transition()
    assert Solver(formula.given, WORK).model(is_stuck) is None
    assert taken.fields["after"] is formula.state
    assert [slot.item for slot in taken.fields["outputs"].slots] == [formula.event]


def test_retries_without_a_loop_have_nothing_to_prove(monkeypatch):
    formula = retry_formula(monkeypatch, "return None")
    assert formula.goals(*formula.transition()) == [False]


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        (["early = node.state.early", *["for kept in early: pass"] * 2], "in two loops"),
        ([f"{LOOP} node.config = None"], "another configuration"),
        ([f"{LOOP} node.outputs = [kept]"], "changes earlier outputs"),
        ([f"{LOOP} node.outputs.append(1)", "if node.outputs: return"], "between two retries"),
        (["if node.outputs: return"], "between two retries"),
    ],
)
def test_only_the_rounds_of_one_loop_add_to_the_outputs(lines, words, monkeypatch):
    formula = retry_formula(monkeypatch, *lines)
    assert Solver(formula.given, WORK).model(formula.transition()[1]) is not None
    assert words in formula.executor.problems[0].what


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("node: Node", "node, more=0", "loops of another shape"),
        ("while not tried", "while not node.state", "loops of another shape"),
        ("for kept in", "for kept, _ in", "loops of another shape"),
        ("tried = True", "tried = 1", "a flag of another shape"),
        ("tried = True", "tried = True; node = None", "with another node"),
        ("    break", "    break\n    node.outputs.append(1)", "changes"),
    ],
)
def test_the_retries_must_keep_their_shape(old, new, words, monkeypatch):
    edit(monkeypatch, STEP_MODULE, RETRY, old, new)
    assert words in check_retries(CONFIG, WORK).reason


def test_the_retries_are_a_function_on_a_plain_node(monkeypatch):
    monkeypatch.setattr(Node, "__len__", lambda node: 0, raising=False)
    assert "defines __len__" in check_retries(CONFIG, WORK).reason
    formula = retry_formula(monkeypatch, "return None")
    assert formula.transition() == (None, True)
    monkeypatch.setattr(STEP_MODULE, RETRY, print)
    assert "something of another shape" in check_retries(CONFIG, WORK).reason


def test_only_a_later_message_of_its_sender_and_kind_supersedes_the_followed_one():
    formula = StandInFormula(CONFIG)

    def relation(sender, message):
        return formula.relation_of(formula.executor.lift(Received(sender, message)))

    solver = Solver(relation(1, EvidenceCommit(1, 5, 2, ())).is_same, WORK)
    model = solver.model(True)
    places = [(4, 3), (5, 1), (5, 2), (5, 3), (6, 0)]
    found = [relation(1, EvidenceCommit(1, *place, ())) for place in places]
    assert [model[same] for same, _ in found] == [False, False, True, False, False]
    assert [model[later] for _, later in found] == [False, False, False, True, True]
    assert not any(model[part] for part in relation(0, EvidenceCommit(0, 6, 2, ())))
    assert relation(1, BallotChange(1, 6, 2, None)) == (False, False)


@pytest.mark.parametrize(
    ("event_type", "is_foreign"),
    [(EvidenceCommit, False), (BallotTimeOut, False), (Relay, True)],
)
def test_the_stand_in_may_wait_or_decide_except_on_a_foreign_message(event_type, is_foreign):
    formula = StandInFormula(CONFIG)
    node, _ = formula.run(Node, formula.config, formula.state)
    handle = formula.executor.attribute(STEP_MODULE, HANDLE)
    reason, _ = formula.run(handle, node, formula.inputs.event(event_type))
    (call,) = formula.calls
    solver = Solver(formula.given, WORK)
    assert (solver.model(call.waits) is None) == is_foreign
    assert (solver.model(formula.decides) is None) == is_foreign
    assert solver.model(and_(call.waits, eq(formula.effects, 1))) is None
    assert solver.model(and_(formula.executor.truth(reason), not_(call.waits))) is not None
