"""Each test of edited rules is reached through ``answer``, in each search that needs it."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.assumptions import node_steps
from poqi_checker.poqi_protocol.results import cache
from poqi_checker.verdict import Verdict
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.reductions.test_hidden_behaviour import EARNED, NAMED, SURE, decide_if
from tests.selection import as_slow


@pytest.fixture(autouse=True)
def _short_tests(monkeypatch):
    """No edit here needs a rare state, and a result of so short a test must not be kept."""
    monkeypatch.setattr(node_steps, "_EVENTS", 200)
    monkeypatch.setattr(cache, "running_code", lambda: None)
    yield
    monkeypatch.undo()
    cache.notice_edits()


def results_of(names: str, case: str, readings=PAPER, **options):
    question = asked(names, readings, len(case), 1, case, views=1, **options)
    return answer(question, Limits(shrinks=False)).results


def decide_on(monkeypatch, timer: str) -> None:
    old = "    match event:\n"
    new = f"    if isinstance(event, {timer}) and node.label is not None:\n"
    edit(
        monkeypatch,
        published,
        "on_timer",
        old,
        f"{new}        return _decide(node, node.label)\n{old}",
    )


@pytest.mark.parametrize(
    ("timer", "network", "engine"),
    [
        ("TimeOut", "asynchronous", "plain"),
        *as_slow(
            ("CollectionClosed", "asynchronous", "plain"),
            ("TimeOut", "asynchronous", "reduced"),
            ("TimeOut", "rounds", "reduced"),
            ("TimeOut", "rounds", "plain"),
        ),
    ],
)
def test_nothing_holds_if_a_switched_off_timer_decides(timer, network, engine, monkeypatch) -> None:
    decide_on(monkeypatch, timer)
    (result,) = results_of("agreement", "AB?", network=network, engine=engine, fault=SILENCE)
    assert result.verdict is Verdict.VIOLATED or "a timer" in (result.reason or "")
    assert result.verdict is not Verdict.HOLDS


@pytest.mark.slow
def test_scores_in_rewards_withdraw_only_the_property_of_rewards(monkeypatch) -> None:
    edit(monkeypatch, published, "_decide", "reward_primary(node, decides=True)", EARNED)
    majority = replace(PAPER, quorum="majority")
    both = results_of(
        "agreement,reward-consistency", "AAA", majority, network="rounds", engine="plain"
    )
    assert [result.verdict for result in both] == [Verdict.HOLDS, Verdict.UNDETERMINED]
    assert "scores" in both[1].reason


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize(
    ("condition", "reason"), [(SURE, "scores"), ("message.sample > 0", "a sample beyond")]
)
def test_a_hidden_rule_withdraws_each_property(condition, reason, network, monkeypatch) -> None:
    decide_if(monkeypatch, condition)
    options = {"network": network, "engine": "plain", "adversary_labels": 1}
    both = results_of("integrity,reward-consistency", "A?", NAMED, **options)
    assert [(one.verdict, reason in one.reason) for one in both] == [
        (Verdict.UNDETERMINED, True)
    ] * 2
