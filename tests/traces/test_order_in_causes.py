"""A message that was sent too late is not said to be delayed."""

from fractions import Fraction
from types import SimpleNamespace

import pytest

import poqi_traces
from poqi.main import main
from poqi_core import Config
from poqi_core.messages.events import Received, Sample, TimeOut
from poqi_core.messages.message_types import PrePrepare, ViewChange
from poqi_core.readings import PROFILES
from poqi_core.runs.run import Delivery, Run
from poqi_traces.counterfactuals.missing_messages import MissingMessageTests
from poqi_traces.text.run import run_settings
from tests.traces.helpers.evaluated_runs import evaluated
from tests.traces.helpers.trace_runs import by_name


@pytest.mark.parametrize("is_timer_first", [True, False])
def test_a_proposal_is_overtaken_only_by_a_vote_that_was_sent_after_it(is_timer_first) -> None:
    """All reject view 0.  The timer of node 2 for view 1 expires before or after node 1 enters."""

    def vote(sender: int, view: int) -> Received:
        return Received(sender, ViewChange(sender, view + 1, True, Fraction(1)))

    steps = [(node, event) for node in (1, 2, 3) for event in (Sample(0, 0), TimeOut(0))]
    steps += [(2, vote(1, 0)), (3, vote(1, 0))]
    timer, entry = (2, TimeOut(1)), (1, vote(2, 0))
    steps += [timer, entry] if is_timer_first else [entry, timer]
    steps += [(3, vote(2, 1)), (3, TimeOut(1))]
    config, deliveries = Config(4, 1, PROFILES["experiments"], 1), (Delivery(*one) for one in steps)
    run = Run(config, "asynchronous", 0, (1, 2, 3), ({1: 0, 2: 0, 3: 0},), tuple(deliveries))
    executed = poqi_traces.replay(poqi_traces.record(run, None))
    unlimited = SimpleNamespace(run=run, spend=lambda events: None)
    tests = MissingMessageTests(unlimited, executed, is_stuck=False)
    late = {(one.receiver, type(one.message)): one for one in tests.of_honest_nodes()}
    assert tests.is_overtaken(late[3, PrePrepare]) != is_timer_first
    assert tests.timers_before_primary(late[3, PrePrepare]) == [8] * is_timer_first
    assert tests.timers_before_primary(late[3, ViewChange]) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "words"),
    [
        (
            "--profile experiments --faulty-nodes 0,3 --seed 3 --explain 165",
            "the timers of nodes 1 and 2 for view 313 expired before its primary, node 5",
        )
    ],
)
def test_an_evaluation_in_rounds_needs_no_delay(options: str, words: str, tmp_path) -> None:
    file = str(tmp_path / "run.itf.json")
    assert main(["evaluate", "--samples", "230", *options.split(), "--trace", file]) == 0
    text = " ".join(poqi_traces.show(poqi_traces.read(file)).split())
    assert f"The run also needs this order of steps: {words}" in text
    assert "delay" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profile", "network"),
    [("paper", "asynchronous (only the network of the replay)"), ("synchronous", "rounds")],
)
def test_the_network_of_an_excerpt(profile: str, network: str, tmp_path) -> None:
    trace = poqi_traces.read(evaluated(f"aaab --profile {profile} --explain 0", tmp_path))
    assert run_settings(trace)["network"].startswith(f"{network}, from view")
    assert f"network {network};" in poqi_traces.svg(trace)
    assert "replay" not in run_settings(by_name()["two words"].trace())["network"]
