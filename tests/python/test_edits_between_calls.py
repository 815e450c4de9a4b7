"""A user replaces a part of the core between two calls of one session, and each call sees that."""

from pathlib import Path

import pytest

import poqi
import poqi_traces
from poqi_common import core_edits
from poqi_core.protocols import published, rules

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("compared_afresh")]

VOTES = [[0, 1, 1], [0, 1, 0], [0, 1, 1], [1, 1, 1]]
EXAMPLES = Path(__file__).parents[2] / "traces/examples"


def other_code(function):
    return function.__code__.replace(co_consts=(*function.__code__.co_consts, "unused"))


CHANGES = {
    "function": (published, "rewarded", lambda config, reward: reward + 1),
    "constant": (rules, "EARNED", 2),
    "method": (rules.Turns, "primary", lambda self, view: view % self.nodes),
    "default": (published.reward_primary, "__kwdefaults__", {"decides": True}),
    "code": (rules.halved, "__code__", other_code(rules.halved)),
}


@pytest.mark.parametrize("kind", CHANGES)
def test_each_call_sees_the_rules_of_its_time(kind: str, monkeypatch) -> None:
    assert not poqi.agree(VOTES).edited_rules
    with monkeypatch.context() as patch:
        patch.setattr(*CHANGES[kind])
        assert poqi.agree(VOTES).edited_rules
    assert not poqi.agree(VOTES).edited_rules


def test_a_replay_uses_no_result_of_earlier_rules(monkeypatch) -> None:
    """The core caches the decision of a conflict sample."""
    trace = poqi_traces.read(EXAMPLES / "conflict-rule.itf.json")
    poqi_traces.replay(trace)
    monkeypatch.setattr(published, "most_qualified", lambda labels, rewards: 7)
    monkeypatch.setattr(published, "most_honest", lambda nodes, rewards: None)
    monkeypatch.setattr(published, "are_experts", lambda nodes, rewards: False)
    with pytest.raises(poqi_traces.DepartureError):
        poqi_traces.replay(trace)


@pytest.mark.parametrize(
    "call",
    [
        lambda: poqi.agree(VOTES, profile="paper"),
        lambda: poqi.evaluate(VOTES, [0, 1, 1]),
        lambda: poqi.check(4, 1, "agreement", predictions="?AAA", views=1, workers=1),
        lambda: poqi_traces.html(poqi_traces.read(EXAMPLES / "support-1.itf.json")),
    ],
    ids=["agree", "evaluate", "check", "html"],
)
def test_a_call_compares_the_core_at_most_once(call, monkeypatch) -> None:
    compared, compare = [], core_edits._compare_core
    monkeypatch.setattr(core_edits, "_compare_core", lambda: compared.append(1) or compare())
    call()
    assert len(compared) <= 1
