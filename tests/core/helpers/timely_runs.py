"""Partially synchronous runs of ``hardened`` in which each event comes at its last moment.

Inputs arrive at time 1.  While a quorum takes part, nodes leave ballot b at time 10 (b + 1).
"""

from dataclasses import replace

from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_core.runs.run import Delivery, Loop, Run
from tests.core.helpers.core_runs import execution


def timely_run(predictions: str, start: int, end: int, *lies: Delivery, **readings: str) -> Run:
    """Return the run before the time ``end``, with the claim that it repeats from ``start`` on."""
    readings["collect"] = "round"
    made = execution(predictions, network=PARTIALLY_SYNCHRONOUS, profile=HARDENED, **readings)
    steps = []
    for time in range(end):
        made.advance_to(time)
        steps += [made.perform(lie) for lie in lies if lie.round == time]
        while due := next(made.clock.pending(made.states), None):
            steps.append(made.perform(Delivery(*due, time)))
            assert len(steps) < 1_000, "time stands still"
    deliveries = tuple(step.delivery for step in steps)
    return replace(made.run, deliveries=deliveries, loop=Loop(start, end))
