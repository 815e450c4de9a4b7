"""Validity holds by assumption only where no message between honest nodes can be lost."""

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.planner import delivery
from poqi_checker.poqi_protocol.planner.methods import ask_in_order
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, Partition
from tests.checker.helpers.partial_answers import asked, begun

LOSSY = asked("validity", network="lossy", losses=1)


def cut(*groups, **options) -> dict:
    return {"network": "lossy", "partition": Partition(groups), **options}


@pytest.mark.parametrize(
    ("options", "arrival"),
    [
        ({}, "in a fair run"),
        ({"network": "rounds"}, "in the next round"),
        ({"network": "lossy"}, "in the next round"),
        ({"network": "lossy", "losses": 1}, None),
        ({"network": PARTIALLY_SYNCHRONOUS, "readings": HARDENED}, None),
        (cut((0, 1, 2), (3,), byzantine=(3,)), "in the next round"),
        (cut((0,), (1, 2, 3), byzantine=(0,)), "in the next round"),
        (cut((0,), (1, 2, 3)), None),
        (cut((0, 1), (2,), (3,), byzantine=(3,)), None),
    ],
    ids=str,
)
def test_the_networks_that_lose_nothing(options, arrival) -> None:
    assumption = delivery.delivery_assumption(asked(**options))
    assert (assumption and assumption.partition("every message arrives ")[2]) == arrival


@pytest.mark.parametrize(
    ("question", "script", "verdict", "end"),
    [
        (asked("validity"), {"violate": {"validity": 1}}, Verdict.HOLDS, None),
        (LOSSY, {"violate": {"validity": 375}}, Verdict.VIOLATED, Resource.PROPERTIES),
        (LOSSY, {"violate": {"validity": 376}}, Verdict.UNDETERMINED, Resource.TURN),
        (LOSSY, {"is_interrupted": True}, Verdict.UNDETERMINED, Resource.CTRL_C),
    ],
)
def test_where_messages_are_lost_only_a_run_gives_a_verdict(question, script, verdict, end, runs):
    vars(runs).update(script)
    answer = begun(question)
    ask_in_order(answer)
    (result,) = answer.whole().results
    assert (result.verdict, answer.whole().exhausted) == (verdict, end)
    if verdict is Verdict.UNDETERMINED:
        tried = f"no loss violates it in {runs.played['validity']} random runs"
        assert result.reason == "Ctrl-C was pressed; " * (end is Resource.CTRL_C) + tried


def test_a_rule_that_raises_in_a_run_with_losses_is_reported(runs) -> None:
    runs.error = RuleRaisesError("a rule raises")
    with pytest.raises(RuleRaisesError):
        delivery.by_random_runs(begun(LOSSY), LOSSY)
