"""No limit of the searches narrows a ``holds`` of edited rules in silence."""

import re
from dataclasses import replace
from itertools import product
from random import Random

import pytest

from poqi.checking.scope import Scope
from poqi.checking.trust import describe_alarms
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.all_nodes.premises import ignored_events_have_no_effect
from poqi_checker.poqi_protocol.assumptions import node_steps
from poqi_checker.poqi_protocol.assumptions.node_steps import list_node_steps
from poqi_checker.poqi_protocol.assumptions.omitted_lies import find_omitted_lie
from poqi_checker.poqi_protocol.assumptions.scores import find_scores_in_rewards, find_use_of_scores
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.assumptions.timers import find_omitted_timer
from poqi_checker.poqi_protocol.planner import hidden_behaviour
from poqi_checker.poqi_protocol.planner.hidden_behaviour import list_tested_bounds
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.verdict import Verdict
from poqi_core.messages import message_limits, prediction, valid_evidence
from poqi_core.node import message_validity
from poqi_core.protocols import broadcast, hardened, published
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.helpers.safeguards import with_safeguards
from tests.checker.helpers.unsafe_edits import harmless
from tests.selection import as_slow
from tests.soaking import in_soak, seed_range

NAMED = replace(PAPER, name_sample="yes")
TESTS = find_scores_in_rewards, find_omitted_lie, find_omitted_timer


@pytest.fixture(autouse=True)
def _forget_edits(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.fixture
def _few_steps(monkeypatch) -> None:
    """Shorten the tests of the rules, where they need no rare state."""
    monkeypatch.setattr(node_steps, "_EVENTS", 200)


few_steps = pytest.mark.usefixtures("_few_steps")


def find(test, readings=PAPER, **options) -> str | None:
    notice_edits()
    question = asked(readings=readings, network="rounds", **options)
    return next(filter(None, map(test, list_tested_bounds(question))), None)


def verdict_of(question):
    return answer(question, Limits(workers=1, shrinks=False)).results[0]


def decide_if(monkeypatch, condition: str) -> None:
    """Let a node decide on any message that meets ``condition``."""
    old = "    if isinstance(message, PrePrepare) and reason in"
    new = f"    if {condition}:\n        _decide(node, 0)\n        return None\n{old}"
    edit(monkeypatch, published, "on_message", old, new)


def go_on_for(monkeypatch, views: int) -> None:
    old = ">= node.config.conflict_after"
    edit(monkeypatch, published, "_reject_if_outvoted", old, f"{old} + {views}")


@pytest.mark.slow  # Makes each test in full.
@pytest.mark.parametrize(
    ("readings", "options"),
    [
        (PAPER, {}),
        (replace(NAMED, other_view="vote", timeout="vote", decide="obey"), {"samples": 2}),
        (HARDENED, {"samples": 2}),
        (SYNCHRONOUS, {"samples": 2}),
        *in_soak((PAPER, {"nodes": 7, "faults": 2}), (HARDENED, {"nodes": 7, "faults": 2})),
    ],
)
def test_the_shipped_rules_hide_nothing(readings, options) -> None:
    assert [find(test, readings, **options) for test in TESTS] == [None] * len(TESTS)


@pytest.mark.slow  # Takes varied steps.
@pytest.mark.parametrize("readings", [PAPER, replace(PAPER, timeout="vote", own_vote="returned")])
def test_the_shipped_rules_stay_within_the_default_views(readings) -> None:
    (bounds,) = list_tested_bounds(asked(readings=readings, samples=2))
    states = [one.after for one in list_node_steps(bounds.config)]
    assert max(state.view - state.opened for state in states) == bounds.views - 1
    assert all(map(bounds.run("", ()).is_within_limits, states))


@pytest.mark.slow  # Searches with a liar.
def test_shipped_rules_pay_nothing(monkeypatch) -> None:
    monkeypatch.setattr(hidden_behaviour, "list_tested_bounds", None)
    assert verdict_of(asked(nodes=3, case="AA?", views=1, engine="plain", network="rounds"))


# Views

ALL_DIFFER = {"nodes": 3, "case": "ABC"}
"""Each node rejects the others' proposals, so the sample uses all its views."""


@pytest.mark.parametrize(
    ("network", "engine"),
    [
        ("rounds", "plain"),
        *as_slow(
            ("rounds", "auto"),
            ("rounds", "reduced"),
            ("asynchronous", "auto"),
            ("asynchronous", "plain"),
            ("ordered", "auto"),
        ),
    ],
)
@few_steps
def test_nothing_holds_if_a_node_passes_the_default_views(network, engine, monkeypatch) -> None:
    go_on_for(monkeypatch, 1)
    result = verdict_of(asked(**ALL_DIFFER, network=network, engine=engine))
    assert (result.verdict, result.beyond) == (Verdict.UNDETERMINED, True)
    assert "goes past the 3 views" in result.reason


@pytest.mark.slow  # Tests edited rules.
@few_steps
def test_more_views_are_searched_and_named_and_unreached_ones_do_not_count(monkeypatch) -> None:
    go_on_for(monkeypatch, 1)
    question = asked(**ALL_DIFFER, network="rounds", engine="plain", views=4)
    result = verdict_of(question)
    assert (result.verdict, result.bounds) == (Verdict.HOLDS, "for one sample and 4 views")
    assert verdict_of(asked(nodes=3, case="AAA", network="rounds", engine="plain"))


@pytest.mark.slow  # Tests edited rules.
@few_steps
def test_a_violation_in_a_further_view_is_found(monkeypatch) -> None:
    conflict = "        _declare_conflict(node)"
    edit(monkeypatch, published, "_reject_if_outvoted", conflict, "        pass")
    decide_if(monkeypatch, "node.state.view == 3 and node.label == 1")
    question = asked("unanimity", nodes=3, case="BB?", network="rounds", engine="plain", views=4)
    edit(monkeypatch, published, "on_preprepare", "== label_of(own)", "!= label_of(own)")
    assert verdict_of(question).verdict is Verdict.VIOLATED


@pytest.mark.slow  # Tests edited rules.
@few_steps
def test_a_harmless_edit_keeps_its_search_by_views_with_more_views(monkeypatch) -> None:
    harmless(monkeypatch)
    question = asked(nodes=3, faults=1, case="?AA", views=5, engine="views", network="rounds")
    found = answer(question, Limits(workers=1))
    assert found.results[0].summary == "holds for one sample and 5 views"
    alarms = describe_alarms(Scope("paper", question, found))
    assert "scores change nothing; lies beyond the" in alarms


@pytest.mark.slow  # Tests edited rules.
@pytest.mark.parametrize("when", ["False", "True", "node.state.ballots.ballot == 3"])
def test_a_vote_is_tried_again_if_it_was_ignored_only_for_now(when, monkeypatch) -> None:
    new = f"Reason.DUPLICATE if {when} else Reason.EARLY"
    edit(monkeypatch, hardened, "_prepared", "Reason.EARLY", new)
    notice_edits()
    assert ignored_events_have_no_effect(asked(readings=HARDENED).config) == (when == "False")


# Scores, and lies beyond the bounds

SURE = "max(getattr(getattr(message, 'final', 0), 'vector', [0])) > 0.9"
NEXT_SAMPLE = "message.sample == node.state.sample + 1 and reason is Reason.EARLY"


@pytest.mark.parametrize(
    ("condition", "reason", "engine"),
    [
        (SURE, "scores change", "plain"),
        (SURE, "scores change", "auto"),
        (NEXT_SAMPLE, "a sample beyond", "plain"),
    ],
)
@pytest.mark.slow  # Tests edited rules.
@few_steps
def test_a_hidden_rule_is_undetermined_with_its_reason(condition, reason, engine, monkeypatch):
    decide_if(monkeypatch, condition)
    options = {"nodes": 2, "case": "A?", "views": 1, "network": "rounds", "engine": engine}
    result = verdict_of(asked("agreement", NAMED, **options))
    assert result.verdict is Verdict.UNDETERMINED
    assert reason in result.reason


def test_ctrl_c_leaves_no_untested_holds(monkeypatch) -> None:
    def interrupt(question):
        raise KeyboardInterrupt

    with_safeguards(monkeypatch, are_rules_edited=True)
    monkeypatch.setattr(hidden_behaviour, "list_tested_bounds", interrupt)
    partial = begun(asked())
    partial.take([holding("agreement")])
    hidden_behaviour.doubt_hidden_behaviour(partial)
    assert (partial.found.verdict, partial.is_interrupted) == (Verdict.UNDETERMINED, True)


RARE_STATES = (
    "node.state.view - node.state.opened == 3",
    "node.log.committed",
    "node.log.objected",
    "node.is_primary",
    "node.state.rewards[node.primary] > 1",
    "node.state.conflicts",
    "any(tally.senders.bit_count() == 2 for tally in node.log.commits)",
    "node.label is None",
)
HIDDEN_MESSAGES = {
    f"isinstance(message, Commit) and {SURE.replace('0.9', '0.999')}": find_use_of_scores,
    f"isinstance(message, Prepare) and 0 < {SURE.replace('> 0.9', '< 0.4')}": find_use_of_scores,
    "isinstance(message, ViewChange) and message.sample == 2": find_omitted_lie,
    "isinstance(message, Commit) and message.sample > 2": find_omitted_lie,
    "isinstance(message, Prepare) and message.view >= 8": find_omitted_lie,
}


@pytest.mark.slow  # Tests edited rules.
@pytest.mark.parametrize("seed", seed_range(ci=2, soak=40))
def test_a_drawn_rule_for_a_rare_state_is_noticed(seed, monkeypatch) -> None:
    state, message = Random(seed).choice([*product(RARE_STATES, HIDDEN_MESSAGES)])
    decide_if(monkeypatch, f"{message} and {state}")
    assert find(HIDDEN_MESSAGES[message], NAMED, samples=2), (message, state)


ARGMAX = "Softmax(average.index(max(average)), average)"
NOTES = "    node.log = node.log._replace(agreed=True) if message.sample > 0 else node.log\n"
ON_MESSAGE = "    reason = _reason_to_ignore("
NOTED = f"{NOTES}    node.applies(Clause.EARLY) if message.sample > 0 else None\n"
ABSTAINS = "max(getattr(event.prediction, 'vector', [1])) < 0.5 or not is_label_or_batch("
EARNED = "node.record_reward(node.id, node.reward + len(getattr(node.prediction, 'vector', ())))"
HIDDEN_EDITS = {
    "a liar's scores outweigh the others": (
        (prediction, "combine", "Softmax(own.label, average)", ARGMAX),
        (find_use_of_scores, PAPER, "scores"),
    ),
    "an unsure node stays silent": (
        (broadcast, "on_sample", "not is_label_or_batch(", ABSTAINS),
        (find_use_of_scores, SYNCHRONOUS, "scores"),
    ),
    "scores earn rewards": (
        (published, "_decide", "reward_primary(node, decides=True)", EARNED),
        (find_scores_in_rewards, PAPER, "rewards"),
    ),
    "a later sample is only noted at first": (
        (published, "on_message", ON_MESSAGE, NOTED + ON_MESSAGE),
        (find_omitted_lie, NAMED, "a sample beyond"),
    ),
    "samples are named without the reading": (
        (published, "_reason_to_ignore", "config.names_samples and ", ""),
        (find_omitted_lie, PAPER, "name_sample=no"),
    ),
    "a timer runs without the reading": (
        (published, "on_timer", ' if node.config.readings.timeout == "vote"', ""),
        (find_omitted_timer, PAPER, "timeout=none"),
    ),
    "a proof needs no quorum": (
        (valid_evidence, "is_quorum", ">= config.quorum", "> 0"),
        (find_omitted_lie, HARDENED, "(too few signers|invalid lock)"),
    ),
    "anybody may propose": (
        (hardened, "_on_proposal", "if message.leader !=", "if False and message.leader !="),
        (find_omitted_lie, HARDENED, "out of turn"),
    ),
    "authors are not checked": (
        (message_validity, "reason_to_ignore", "author(message) != sender", "False"),
        (find_omitted_lie, HARDENED, "false author"),
    ),
    "the author need not sign": (
        (broadcast, "_is_signed", "by_author and ", ""),
        (find_omitted_lie, SYNCHRONOUS, "lacks a signature"),
    ),
}


@pytest.mark.slow  # Tests edited rules.
@pytest.mark.parametrize("name", HIDDEN_EDITS)
def test_an_edit_that_no_search_reaches_is_noticed(name, monkeypatch) -> None:
    change, (test, readings, reason) = HIDDEN_EDITS[name]
    edit(monkeypatch, *change)
    assert re.search(reason, find(test, readings) or "")


IS_NORMAL = "abs(sum(prediction.vector) - 1) < 1e-6"
HAS_ITS_LABEL = "prediction.vector.index(max(prediction.vector)) == label"
VALIDATION = (
    message_limits,
    "is_well_formed",
    "        and all(",
    f"        and {IS_NORMAL} and {HAS_ITS_LABEL} and all(",
)
HARMLESS_EDITS = {
    "malformed scores are ignored, so the average has its label": [
        VALIDATION,
        HIDDEN_EDITS["a liar's scores outweigh the others"][0],
    ],
    "the maximum replaces the average": [
        (prediction, "combine", "sum(column) / len(vectors)", "max(column)")
    ],
    "a later sample is counted, to no effect": [
        (published, "on_message", ON_MESSAGE, NOTED.replace(NOTES, "") + ON_MESSAGE)
    ],
}


@pytest.mark.slow  # Tests edited rules.
@pytest.mark.parametrize("name", HARMLESS_EDITS)
def test_a_harmless_edit_passes(name, monkeypatch) -> None:
    for change in HARMLESS_EDITS[name]:
        edit(monkeypatch, *change)
    assert find(find_omitted_lie if "sample" in name else find_use_of_scores, NAMED) is None


@pytest.mark.slow  # Tests edited rules.
@few_steps
def test_a_label_beyond_all_predictions_breaks_the_symmetry_and_not_its_test(monkeypatch) -> None:
    edit(monkeypatch, published, "_decide", "(state.sample, label,", "(state.sample, label + 1,")
    notice_edits()
    assert not compares_labels(asked().config)


@pytest.mark.parametrize(("abstract", "is_kept"), [(("sample",), False), (("rewards",), True)])
def test_shipped_rules_are_tested_only_for_any_number_of_samples(abstract, is_kept, monkeypatch):
    monkeypatch.setattr(hidden_behaviour, "_run_test", lambda *_: "a later sample differs")
    partial = begun(asked(network="rounds", abstract=abstract))
    partial.take([holding("agreement")])
    hidden_behaviour.doubt_hidden_behaviour(partial)
    assert bool(partial.found.results[0]) == is_kept
