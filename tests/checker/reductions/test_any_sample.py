"""``--abstract sample`` gives no ``holds`` unless each premise of its induction is met.

The rules here are the published ones with a clock, which ends each sample after one view.
"""

from dataclasses import replace
from fractions import Fraction
from importlib import import_module
from itertools import product
from operator import eq, ge, gt, le, lt, ne

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.abstraction import any_sample as abstract_sample
from poqi_checker.poqi_protocol.abstraction.engine import AbstractEngine
from poqi_checker.poqi_protocol.abstraction.opaque_numbers import Position, list_branches
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import WentBackError
from poqi_checker.poqi_protocol.assumptions import node_steps
from poqi_checker.poqi_protocol.results import cache
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_common.core_edits import edited_rules
from poqi_core import history, properties
from poqi_core.messages.events import Crash
from poqi_core.messages.prediction import Softmax
from poqi_core.node import message_validity, state
from poqi_core.properties import property_named
from poqi_core.protocols import published, rules, running_timers
from poqi_core.readings import PAPER
from poqi_core.runs import faults_and_networks
from poqi_core.runs.faults_and_networks import NONE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.reductions.test_abstraction import AGREEMENT, known_premises
from tests.checker.reductions.test_plain_search_in_rounds import case_of

__all__ = ["known_premises"]

READINGS = replace(PAPER, timeout="vote", conflict_after=1)
FIELDS = "heard", "rewards", "sample"
STEP = import_module("poqi_core.step")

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
    monkeypatch.setattr(abstract_sample, "edited_rules", tuple)  # To compare the core takes long.
    edit(monkeypatch, published, "on_time_out", "    if node.is_primary:", CLOCK)
    leaves = "begin_sample(node, state.sample + 1, state.view + 1)"
    edit(monkeypatch, published, "_decide", leaves, STAYS)
    moves_on = "    node.state = node.state._replace(view="
    edit(monkeypatch, published, "_reject_if_outvoted", moves_on, f"    return\n{moves_on}")
    edit(monkeypatch, state, "nothing_heard", "() if config.is_last(sample) else ", "")


def search(pattern: str = "AAA", readings=READINGS) -> tuple[object, str]:
    options = {"adversary_labels": 1} if "?" in pattern else {"fault": NONE}
    case = case_of(pattern, readings, len(pattern) // 4, **options)
    try:
        result = AbstractEngine(FIELDS, [case]).answer(case, [AGREEMENT], Budget())
    except WentBackError:  # A check then begins again, too.
        case = replace(case, may_go_back=True)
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
        ("[state.sample].pop() is EARNED", Status.TELLS_STAND_IN),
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


def on_timer(statement: str) -> tuple:
    return published, "on_timer", "    match event:", f"    {statement}\n    match event:"


def if_stale(result: str) -> tuple:
    line = "    if not node.outputs:"
    return STEP, "step", line, f"    if reason is Reason.STALE: return {result}\n{line}"


def leaves_with(arguments: str) -> tuple:
    usual = "node.state.sample + 1, node.state.view + node.config.nodes"
    return published, "on_time_out", usual, arguments.replace("N", "node.config.nodes")


NOTED = "node.applies(Clause.TIME_OUT); return None"
LEAVES = "begin_sample(node, state.sample + 1, state.view + node.config.nodes)"
RICH = "node.reward > 9"
TIMER = "CollectionClosed(state.view)"

EDITS = {
    # Premise 1
    "another primary": (
        leaves_with("node.state.sample + 1, node.state.view + 1"),
        (Status.OUT_OF_STEP, "field view;"),
    ),
    "one node runs ahead": (
        leaves_with("node.state.sample + 1, node.state.view + N * (1 + node.id)"),
        (Status.OUT_OF_STEP, "field view;"),
    ),
    "all nodes skip a sample": (
        leaves_with("node.state.sample + 2, node.state.view + N"),
        (Status.OUT_OF_STEP, "field sample;"),
    ),
    "one node leaves a round early": (
        (published, "_decide", STAYS, f"{STAYS}\n        if node.id == 0: {LEAVES}"),
        (Status.OUT_OF_STEP, "field sample;"),
    ),
    "no node leaves": (
        (published, "on_time_out", "    node.applies", "    return Reason.STALE\n    node.applies"),
        (Status.OUT_OF_STEP, "field sample;"),
    ),
    "one node does not decide": (
        (published, "_decide", DECIDES, "    if node.id: node.emit(Decided("),
        (Status.OUT_OF_STEP, "field Decided.label;"),
    ),
    "a run goes beyond the views": (
        (
            published,
            "_decide",
            STAYS,
            f"{STAYS}\n        node.state = state._replace(view=state.view + 9 * ({RICH}))",
        ),
        (Status.OUT_OF_STEP, "beyond the bound on views;"),
    ),
    # Premise 2
    "the log stays": (
        ends_with("node.log = node.log._replace(objected=True)"),
        (Status.KEEPS_STATE, "field log.objected; let waiting_for reset"),
    ),
    "an abstracted field stays": (
        ends_with("node.state = node.state._replace(heard=(0, 0, 0))"),
        (Status.KEEPS_STATE, "field heard;"),
    ),
    "an abstracted field stays after some rewards": (
        ends_with("if node.reward > 9: node.state = node.state._replace(heard=(0, 0, 0))"),
        (Status.KEEPS_STATE, "field heard;"),
    ),
    "the field of one node stays": (
        ends_with("node.state = node.state._replace(proofs=(0,) * (node.id == 1))"),
        (Status.KEEPS_STATE, "field proofs;"),
    ),
    "a sample is opened in a later view": (
        ends_with("node.state = node.state._replace(opened=node.state.view + 1)"),
        (Status.KEEPS_STATE, "field opened;"),
    ),
    "the rewards grow": (
        ends_with("node.state = node.state._replace(rewards=(*node.state.rewards, 1))"),
        (Status.KEEPS_STATE, "field rewards;"),
    ),
    "a view is kept as a reward": (
        ends_with("node.record_reward(0, node.state.view)"),
        (Status.KEEPS_STATE, "field rewards;"),
    ),
    "the first state depends on the number of samples": (
        (state, "initial", "early=(),", "early=(), proofs=(0,) * (not config.is_last(sample)),"),
        (Status.KEEPS_STATE, "field proofs;"),
    ),
    # Premise 3
    "the next sample begins in the same view": (
        leaves_with("node.state.sample + 1, node.state.view"),
        (Status.OUT_OF_STEP, "never go back"),
    ),
    "mail for the next sample": (
        ends_with(f"node.send({COMMIT})"),
        (Status.LOOKS_AHEAD, "field Commit.view;"),
    ),
    "mail for the next view": (
        (
            published,
            "_decide",
            DECIDES,
            f"    node.send({COMMIT.replace('view', 'view + 1')})\n{DECIDES}",
        ),
        (Status.LOOKS_AHEAD, "field Commit.view;"),
    ),
    "a result for the next sample": (
        ends_with("node.emit(Undecided(node.state.sample))"),
        (Status.LOOKS_AHEAD, "field Undecided.sample;"),
    ),
    "a result for the sample before": (
        ends_with("node.emit(Undecided(node.state.sample - 2))"),
        (Status.LOOKS_AHEAD, "field Undecided.sample;"),
    ),
    "the next sample is awaited": (
        (published, "_decide", STAYS, f"{STAYS}; node.state = node.state._replace(decided=True)"),
        (Status.LOOKS_AHEAD, "field decided;"),
    ),
    # Premise 4
    "a timer of one view only": (
        (published, "timers", TIMER, "CollectionClosed(0)"),
        (Status.NEEDS_NUMBER, "field CollectionClosed.view;"),
    ),
    "another timer before the last sample": (
        (
            published,
            "timers",
            TIMER,
            "CollectionClosed(state.view - (not config.is_last(state.sample)))",
        ),
        (Status.NEEDS_NUMBER, "function timers"),
    ),
    "a timer of another kind": (
        (published, "timers", TIMER, "Crash()"),
        (Status.HEEDS_OTHERS, "timer Crash, field Timers.collection;"),
    ),
    "a timer of unknown length": (
        (
            published,
            "timers",
            "TimeOut(state.view)",
            "TimeOut(state.view), TimeOut(state.view - 1)",
        ),
        (Status.HEEDS_OTHERS, "timer TimeOut, field Timers.round_end;"),
    ),
    "mail from long ago": (
        heeds("message.view < node.state.view - 50"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "mail from far ahead": (
        heeds("message.view == node.state.view + 51"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "mail at a long distance": (
        heeds("node.state.view - message.view > 50"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "mail at a long distance ahead": (
        heeds("message.view - node.state.view > 50"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "old mail at one node, in a view that the search skips": (
        heeds("reason is Reason.STALE and node.id == 2 and node.primary == 2"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "old mail in a rare state": (
        heeds("reason is Reason.STALE and node.log.objectors == 7"),
        (Status.HEEDS_OTHERS, ", line 5, field log.objectors;"),
    ),
    "old mail that is called ignored, but is noted": (
        if_stale("state._replace(proofs=(0,)), _IGNORED[reason]"),
        (Status.HEEDS_OTHERS, "on a "),
    ),
    "old mail that has a further output": (
        if_stale("state, (RewardsSoFar(()),)"),
        (Status.HEEDS_OTHERS, "on a "),
    ),
    "an old timer": (
        on_timer(f"if event.view < node.state.view - 50: {NOTED}"),
        (Status.HEEDS_OTHERS, ".view;"),
    ),
    "an old prediction": (
        (
            published,
            "on_sample",
            "    return _then",
            f"    if event.index < node.state.sample - 50: {NOTED}\n    return _then",
        ),
        (Status.HEEDS_OTHERS, "field Sample.index;"),
    ),
    # Premise 5
    "a prediction is ignored": (
        (
            published,
            "_take_sample",
            "    node.applies(Clause.SAMPLE)",
            "    if node.id == 1: return Reason.STALE\n    node.applies(Clause.SAMPLE)",
        ),
        (Status.ACTS_EARLY, "on a Sample, field prediction;"),
    ),
    # Premise 6
    "a timer after the last sample": (
        (STEP, "_handle", "return Reason.FINISHED", "return protocol.on_timer(node, event)"),
        (Status.HEEDS_OTHERS, "a TimeOut after the last sample"),
    ),
    "mail after the last sample": (
        (message_validity, "reason_to_ignore", "not asks_for_proof", "state.node != 2"),
        (Status.HEEDS_OTHERS, "after the last sample"),
    ),
}
EDITS_BESIDE_A_LIAR = {
    "forgeries in a rare state": (
        (message_validity, "reason_to_ignore", "!= sender:", "!= sender and state.proofs == ():"),
        (Status.HEEDS_OTHERS, "field proofs;"),
    ),
    "forgeries in a view that the search skips": (
        (
            message_validity,
            "reason_to_ignore",
            "!= sender:",
            "!= sender and not (message.view == state.view and state.view % 4 == 2):",
        ),
        (Status.HEEDS_OTHERS, "field "),
    ),
    "a proposal for the liar's view": (
        heeds("isinstance(message, PrePrepare) and message.view % 4 == 3"),
        (Status.HEEDS_OTHERS, "field PrePrepare.view;"),
    ),
    "an answer before the prediction": (
        heeds("reason is None and node.label is None"),
        (Status.ACTS_EARLY, "field prediction;"),
    ),
}


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", [*EDITS, *EDITS_BESIDE_A_LIAR])
def test_each_premise_is_checked_and_its_reason_names_the_cause(monkeypatch, name: str) -> None:
    change, (status, words) = (EDITS | EDITS_BESIDE_A_LIAR)[name]
    monkeypatch.setattr(published, "Crash", Crash, raising=False)
    edit(monkeypatch, *change)
    found, place = search("AAA" if name in EDITS else "AAA?")
    assert found is status
    assert words in place


@pytest.mark.slow_after_first
@pytest.mark.parametrize("other", ["< node.state.sample - 9", "> node.state.sample + 9"])
def test_a_node_that_heeds_another_named_sample_gets_no_holds(monkeypatch, other: str) -> None:
    edit(monkeypatch, *heeds(f"message.sample {other} and message.view == node.state.view"))
    found, place = search(readings=replace(READINGS, name_sample="yes"))
    assert found is Status.HEEDS_OTHERS
    assert ".sample;" in place


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "function"),
    [
        (history, "extend_record"),
        (properties, "property_named"),
        (faults_and_networks, "has_rounds"),
        (running_timers, "added_timers"),
    ],
)
def test_an_edit_of_what_sees_whole_runs_gets_no_holds(monkeypatch, module, function: str) -> None:
    monkeypatch.setattr(abstract_sample, "edited_rules", edited_rules)
    edit(monkeypatch, module, function, "    return ", "    pass\n    return ")
    found, place = search()
    assert found is Status.EDITS_RUNS
    assert f".py:{function}; undo that edit" in place


def in_decision(statement: str) -> tuple:
    return published, "_decide", DECIDES, f"    {statement}\n{DECIDES}"


def stores(value: str) -> tuple:
    return ends_with(f"node.state = node.state._replace(proofs=({value},))")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("change", "cause", "allowed"),
    [
        (stores("node.state.view"), "field proofs", "view - opened"),
        (stores("(0, node.state.sample)"), "field proofs", "config.is_last"),
        (stores("node.reward"), "field proofs", "only the field rewards"),
        (
            ends_with("node.log = node.log._replace(objectors=node.state.view)"),
            "field log.objectors",
            "view - opened",
        ),
        (
            (state, "initial", "early=(),", "early=(), proofs=(sample,),"),
            "field proofs",
            "config.is_last",
        ),
        (
            in_decision("node.emit(Rejected(state.sample, 0))"),
            "field Rejected.view",
            "the node's view",
        ),
        (
            in_decision("node.send(Commit(node.id, 0, 0, state.view, 0, state.sample))"),
            "field Commit.sample",
            "config.is_last",
        ),
        (
            in_decision("node.send(Commit(node.id, 0, 0, state.view, state.view))"),
            "field Commit.reward",
            "a reward may",
        ),
        (in_decision("assert state.view >= 0"), ">, line 7", "view - opened"),
        (in_decision("assert state.sample >= 0"), ">, line 7", "config.is_last"),
        (in_decision("assert node.reward >= 0"), ">, line 7", "goes both ways"),
        (in_decision("float(node.reward)"), ">, line 7", "a reward may"),
        (in_decision("penalised(state.view)"), ">, line 7", "view - opened"),
        (in_decision("len(state)"), ">, line 7", "_replace"),
        (
            heeds("reason is None and node.reward > 9 and not node.record_reward(0, 1)"),
            "field heard or rewards",
            "another field",
        ),
    ],
)
def test_a_reason_names_a_line_or_a_field_and_what_is_allowed(monkeypatch, change, cause, allowed):
    edit(monkeypatch, *change)
    found, place = search()
    said, _, advice = found.explain(place).partition("; ")
    assert said.endswith(f"{cause})")
    assert allowed in advice


@pytest.mark.slow
def test_what_a_reason_advises_keeps_the_holds(monkeypatch) -> None:
    noted = "age = state.view - state.opened; assert age >= 0"
    edit(monkeypatch, *in_decision(f"{noted}; state = state._replace(proofs=(age,))"))
    edit(monkeypatch, state, "waiting_for", "decided=False,", "decided=False, proofs=(),")
    assert search() == (Status.HOLDS, "")


@pytest.mark.slow
def test_a_run_that_no_real_rewards_allow_names_the_comparison(monkeypatch) -> None:
    line = "    label = label_of(prediction)"
    edit(
        monkeypatch,
        published,
        "propose_if_primary",
        line,
        f"    prediction += node.reward < 0\n{line}",
    )
    case = case_of("AAA", READINGS, 0, fault=NONE)
    valid = property_named("decided-validity")
    result = AbstractEngine(FIELDS, [case]).answer(case, [valid], Budget())
    assert result.findings[valid.name] is Status.SPURIOUS
    assert ", line 7; let the property hold for either result" in result.met.place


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
    ],
)
def test_what_is_only_tested_is_tested_for_any_sample(monkeypatch, condition: str, words) -> None:
    monkeypatch.setattr(node_steps, "_EVENTS", 500)
    monkeypatch.setattr(cache, "running_code", lambda: None)
    monkeypatch.setattr(published, "Softmax", Softmax, raising=False)
    wrong = f"    label += bool({condition})\n{DECIDES}"
    edit(monkeypatch, published, "_decide", DECIDES, wrong)
    options = {"network": "rounds", "engine": "plain", "fault": NONE, "labels": 1}
    (result,) = answer(asked("agreement", READINGS, 3, 0, abstract=FIELDS, **options)).results
    cache.notice_edits()  # What was tested with so few events must not serve another test.
    assert bool(result) if words is None else words in result.reason


@pytest.mark.slow
@pytest.mark.parametrize(("use", "holds"), [("print({})", True), ("text = {}", False)])
def test_an_opaque_number_may_be_printed_but_its_text_not_stored(use, holds, monkeypatch, capsys):
    line = use.format("f'{node.state.view:>3} {node.reward!r} ' + str(node.state.sample)")
    edit(monkeypatch, published, "_decide", DECIDES, f"    {line}\n{DECIDES}")
    options = {"network": "rounds", "engine": "plain", "fault": NONE, "labels": 1}
    assert bool(answer(asked("agreement", READINGS, 3, 1, abstract=FIELDS, **options))) == holds
    assert ("<any view> <any reward> <any sample>" in capsys.readouterr().out) == holds


@pytest.mark.slow
def test_no_labels_are_renamed_for_any_sample(monkeypatch) -> None:
    """Only if all predict B, and only with some rewards, a node decides another label."""
    wrong = f"    label -= label == 1 and node.reward > 50\n{DECIDES}"
    edit(monkeypatch, published, "_decide", DECIDES, wrong)
    options = {"network": "rounds", "engine": "plain", "fault": NONE}
    question = asked("decided-validity", READINGS, 3, 1, abstract=FIELDS, **options)
    assert answer(replace(question, labels=1))
    assert not answer(question)


@pytest.mark.slow
def test_an_omitted_lie_is_tested_for_any_sample(monkeypatch) -> None:
    monkeypatch.setattr(node_steps, "_EVENTS", 500)
    monkeypatch.setattr(cache, "running_code", lambda: None)
    edit(monkeypatch, *heeds("message.sample != -1 and node.state.sample > 50"))
    options = {"network": "rounds", "engine": "plain", "adversary_labels": 1}
    question = asked("agreement", READINGS, case="AAA?", abstract=FIELDS, **options)
    (result,) = answer(question).results
    cache.notice_edits()
    assert "needs or stores the value" in result.reason


@pytest.mark.parametrize("compare", [eq, ne, lt, le, gt, ge])
def test_a_view_cannot_be_compared_with_a_sample(compare) -> None:
    view, sample = Position(bool, "view", 4, 0), Position(bool, "sample", 1, 0)
    for pair in (view, sample), (sample, view):
        with pytest.raises(UnsupportedError):
            compare(*pair)
