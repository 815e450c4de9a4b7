"""The replays of one counterexample end after a fixed amount of work."""

from dataclasses import replace

import pytest

from poqi_core.config import Config
from poqi_core.messages.events import Sample
from poqi_core.properties import property_named
from poqi_core.runs.run import Delivery, Run
from poqi_traces.counterfactuals.trials import TrialLimitError, Trials
from tests.traces.helpers.trace_runs import two_words


def test_all_replays_together_may_try_20_000_events() -> None:
    trials = Trials(two_words(), property_named("agreement"))  # This replays two events.
    trials.spend(19_998)
    with pytest.raises(TrialLimitError):
        trials.spend(1)


def test_a_run_that_would_take_half_of_the_work_is_refused_at_once() -> None:
    # Among 40 nodes, an event of a stuck asynchronous run costs as much as 100 others.
    termination, steps = property_named("termination"), (Delivery(1, Sample(0, 0)),) * 101
    run = Run(Config(40, 13, samples=1), "asynchronous", 0, (1,), ({1: 0},), steps)
    with pytest.raises(TrialLimitError):
        Trials(run, termination)
    assert Trials(replace(run, deliveries=steps[1:]), termination).violates(steps[:1])
    assert Trials(replace(run, network="rounds"), termination).violates(steps[:1])
