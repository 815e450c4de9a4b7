"""``--abstract sample`` gives no ``holds`` unless each premise of its induction is met.

The rules here are the published ones with a clock, which ends each sample after one view.
"""

from dataclasses import replace
from fractions import Fraction
from itertools import product
from operator import eq, ge, gt, le, lt, ne

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.assumptions import node_steps
from poqi_checker.poqi_protocol.monolithic.abstract_engine import AbstractEngine
from poqi_checker.poqi_protocol.monolithic.abstract_numbers import Position, list_branches
from poqi_checker.poqi_protocol.results import cache
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.messages.prediction import Softmax
from poqi_core.node import message_validity, state
from poqi_core.protocols import published, rules
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import NONE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.reductions.test_abstraction import AGREEMENT, known_premises
from tests.checker.reductions.test_state_sets import case_of

__all__ = ["known_premises"]

READINGS = replace(PAPER, timeout="vote", conflict_after=1)
FIELDS = "heard", "rewards", "sample"

CLOCK = """\
    node.applies(Clause.TIME_OUT)
    begin_sample(node, node.state.sample + 1, node.state.view + node.config.nodes)
    return None
    if node.is_primary:"""
DECIDES = "    node.emit(Decided("
STAYS = "node.log = node.log._replace(decided=(label,))"
COMMIT = "Commit(node.id, 0, 0, node.state.view, node.reward)"
REASON = "    if isinstance(message, PrePrepare) and"


@pytest.fixture(autouse=True)
def clock(monkeypatch) -> None:
    edit(monkeypatch, published, "on_time_out", "    if node.is_primary:", CLOCK)
    leaves = "begin_sample(node, state.sample + 1, state.view + 1)"
    edit(monkeypatch, published, "_decide", leaves, STAYS)
    moves_on = "    node.state = node.state._replace(view="
    edit(monkeypatch, published, "_reject_if_outvoted", moves_on, f"    return\n{moves_on}")
    edit(monkeypatch, state, "nothing_heard", "() if config.is_last(sample) else ", "")


def search(pattern: str = "AAA", readings=READINGS) -> tuple[object, str]:
    options = {"adversary_labels": 1} if "?" in pattern else {"fault": NONE}
    case = case_of(pattern, readings, len(pattern) // 4, **options)
    result = AbstractEngine(FIELDS, [case]).answer(case, [AGREEMENT], Budget())
    return result.findings["agreement"], result.met.place


def decide_wrongly_if(monkeypatch, condition: str) -> None:
    wrong = f"    label += bool(node.id == 0 and {condition})\n{DECIDES}"
    edit(monkeypatch, published, "_decide", DECIDES, wrong)


@pytest.mark.parametrize("pattern", ["AAA", "AAA?"])
@pytest.mark.parametrize("name_sample", ["no", "yes"])
@pytest.mark.slow_after_first
def test_the_rules_with_a_clock_hold(pattern: str, name_sample: str) -> None:
    assert search(pattern, replace(READINGS, name_sample=name_sample)) == (Status.HOLDS, "")
    assert rules.Fraction is Fraction


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("condition", "status"),
    [
        ("state.sample == 7", Status.NEEDS_NUMBER),
        ("state.sample in {7, 9}", Status.NEEDS_NUMBER),
        ("state.view % 12 == 9", Status.NEEDS_NUMBER),
        ("state.view // 100", Status.NEEDS_NUMBER),
        ("f'{state.view:d}' == '9'", Status.NEEDS_NUMBER),
        ("'%s' % state.sample == '9'", Status.NEEDS_NUMBER),
        ("isinstance(state.sample, int) and state.sample > 7", Status.NEEDS_NUMBER),
        ("isinstance(node.reward, Fraction) and node.reward > 7", Status.NEEDS_NUMBER),
        ("state.rewards in {(7, 1, 1)}", Status.NEEDS_NUMBER),
        ("1 / (node.reward - 7) > 1", Status.NEEDS_NUMBER),
        ("node.config.samples == 7", Status.NEEDS_NUMBER),
        ("type(state.sample) is int and state.sample > 7", Status.TELLS_STAND_IN),
        ("state.sample is state.opened", Status.TELLS_STAND_IN),
        ("max(state.rewards) > 7", Status.OUT_OF_STEP),
        ("Fraction(15, 2) < penalised(node.reward)", Status.OUT_OF_STEP),
        ("not node.config.is_last(state.sample)", Status.OUT_OF_STEP),
    ],
)
def test_a_rule_that_acts_only_later_gets_no_holds(monkeypatch, condition: str, status) -> None:
    decide_wrongly_if(monkeypatch, condition)
    found, place = search()
    assert found is status
    assert ("field Decided.label; " if "is_last" in condition else ", line ") in place


def heeds(condition: str) -> tuple:
    noted = f"node.send({COMMIT}); return None"
    return published, "on_message", REASON, f"    if {condition}: {noted}\n{REASON}"


def ends_with(statement: str) -> tuple:
    return published, "on_time_out", "    return None\n", f"    {statement}\n    return None\n"


EDITS = {
    "another primary": (
        (published, "on_time_out", "node.config.nodes", "1"),
        Status.OUT_OF_STEP,
    ),
    "one node runs ahead": (
        (published, "on_time_out", "node.config.nodes", "node.config.nodes * (1 + node.id)"),
        Status.OUT_OF_STEP,
    ),
    "no node leaves": (
        (published, "on_time_out", "    node.applies", "    return Reason.STALE\n    node.applies"),
        Status.OUT_OF_STEP,
    ),
    "one node does not decide": (
        (published, "_decide", DECIDES, "    if node.id: node.emit(Decided("),
        Status.OUT_OF_STEP,
    ),
    "the log stays": (
        ends_with("node.log = node.log._replace(objected=True)"),
        Status.KEEPS_STATE,
    ),
    "an abstracted field stays": (
        ends_with("node.state = node.state._replace(heard=(0, 0, 0))"),
        Status.KEEPS_STATE,
    ),
    "the rewards grow": (
        ends_with("node.state = node.state._replace(rewards=(*node.state.rewards, 1))"),
        Status.KEEPS_STATE,
    ),
    "the first state depends on the number of samples": (
        (state, "initial", "early=(),", "early=(), proofs=(0,) * (not config.is_last(sample)),"),
        Status.KEEPS_STATE,
    ),
    "a view is stored": (
        ends_with("node.state = node.state._replace(proofs=(node.state.view,))"),
        Status.NEEDS_NUMBER,
    ),
    "mail for the next sample": (ends_with(f"node.send({COMMIT})"), Status.LOOKS_AHEAD),
    "a result for the next sample": (
        ends_with("node.emit(Undecided(node.state.sample))"),
        Status.LOOKS_AHEAD,
    ),
    "the next sample is awaited": (
        (published, "_decide", STAYS, f"{STAYS}; node.state = node.state._replace(decided=True)"),
        Status.LOOKS_AHEAD,
    ),
    "a timer of one view only": (
        (published, "timers", "CollectionClosed(state.view)", "CollectionClosed(0)"),
        Status.NEEDS_NUMBER,
    ),
    "mail from long ago": (heeds("message.view < node.state.view - 50"), Status.HEEDS_OTHERS),
    "mail from far ahead": (heeds("message.view == node.state.view + 51"), Status.HEEDS_OTHERS),
    "old mail in a rare state": (
        heeds("reason is Reason.STALE and node.log.objectors == 7"),
        Status.HEEDS_OTHERS,
    ),
}
EDITS_BESIDE_A_LIAR = {
    "forgeries in a rare state": (
        (message_validity, "reason_to_ignore", "!= sender:", "!= sender and state.proofs == ():"),
        Status.HEEDS_OTHERS,
    ),
    "a proposal for the liar's view": (
        heeds("isinstance(message, PrePrepare) and message.view % 4 == 3"),
        Status.HEEDS_OTHERS,
    ),
    "an answer before the prediction": (
        heeds("reason is None and node.label is None"),
        Status.ACTS_EARLY,
    ),
}


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", [*EDITS, *EDITS_BESIDE_A_LIAR])
def test_each_premise_is_checked(monkeypatch, name: str) -> None:
    change, status = (EDITS | EDITS_BESIDE_A_LIAR)[name]
    edit(monkeypatch, *change)
    assert search("AAA" if name in EDITS else "AAA?")[0] is status


def test_a_node_that_heeds_another_named_sample_gets_no_holds(monkeypatch) -> None:
    edit(monkeypatch, *heeds("message.sample < node.state.sample - 9"))
    assert search(readings=replace(READINGS, name_sample="yes"))[0] is Status.HEEDS_OTHERS


@pytest.mark.parametrize("compare", [eq, ne, lt, le, gt, ge])
def test_a_comparison_has_each_answer_that_real_numbers_give(compare) -> None:
    for offset, reach in product(range(-3, 4), (-1, 0, 1)):

        def run(ask, offset=offset, reach=reach) -> tuple[bool, bool]:
            far, near = Position(ask, "view", 1, offset, reach), Position(ask, "view", 1, 0)
            return compare(far, near), compare(near, far)

        values = [offset + reach * periods for periods in range(6)]
        real = {compare(one, 0) for one in values}, {compare(0, one) for one in values}
        assert tuple(map(set, zip(*list_branches(run), strict=True))) == real


SCORES = "isinstance(state.prediction, Softmax)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "words"),
    [
        ("False", None),
        (f"{SCORES} and state.sample > 50", "needs or stores the value"),
        (f"{SCORES} and node.reward > 50", "with some rewards, scores change"),
        ("label == 2 and node.reward > 50", "tells labels apart"),
    ],
)
def test_what_is_only_tested_is_tested_for_any_sample(monkeypatch, condition: str, words) -> None:
    monkeypatch.setattr(node_steps, "_EVENTS", 500)
    monkeypatch.setattr(cache, "running_code", lambda: None)
    monkeypatch.setattr(published, "Softmax", Softmax, raising=False)
    wrong = f"    label += bool({condition})\n{DECIDES}"
    edit(monkeypatch, published, "_decide", DECIDES, wrong)
    options = {"network": "rounds", "engine": "full", "fault": NONE, "labels": 1}
    (result,) = answer(asked("agreement", READINGS, 3, 0, abstract=FIELDS, **options)).results
    cache.notice_edits()  # What was tested with so few events must not serve another test.
    assert bool(result) if words is None else words in result.reason


@pytest.mark.slow
def test_an_omitted_lie_is_tested_for_any_sample(monkeypatch) -> None:
    monkeypatch.setattr(node_steps, "_EVENTS", 500)
    monkeypatch.setattr(cache, "running_code", lambda: None)
    edit(monkeypatch, *heeds("message.sample != -1 and node.state.sample > 50"))
    options = {"network": "rounds", "engine": "full", "adversary_labels": 1}
    question = asked("agreement", READINGS, case="AAA?", abstract=FIELDS, **options)
    (result,) = answer(question).results
    cache.notice_edits()
    assert "needs or stores the value" in result.reason
