"""A liar's relay of a prepare is moved to the round after the primary has sent that prepare."""

from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.results.relays import with_late_relays
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import NodePrediction, Prepare, ViewChange
from poqi_core.runs.run import Delivery, Run
from tests.core.helpers.core_runs import HEARD, execution
from tests.core.helpers.simulated_nodes import ONE

PREPARE = Prepare(0, 0, 0, 0, ONE)
RELAY = Received(3, PREPARE)


def with_lie(number: int, lie: Received = RELAY) -> Run:
    """Return a run in which node 0 prepares in round 2, and a lie ends the round ``number``."""
    steps = [Delivery(node, Sample(0, 0)) for node in range(3)]
    steps += (Delivery(node, HEARD, 1) for node in (1, 2))
    steps += (Delivery(0, Received(node, NodePrediction(node, 0, 0)), 2) for node in (1, 2))
    steps += (Delivery(node, Received(0, PREPARE), 3) for node in (1, 2))
    steps.append(Delivery(1, lie, number))
    deliveries = tuple(sorted(steps, key=lambda step: step.round))
    return replace(execution("AAA?", network="rounds", collect="quorum").run, deliveries=deliveries)


@pytest.mark.parametrize("number", [1, 2])
def test_an_early_relay_begins_the_round_after_the_prepare(number: int) -> None:
    run = with_lie(number)
    *honest, _ = with_lie(3).deliveries
    moved = with_late_relays(run, lambda later: True)
    assert moved == replace(run, deliveries=(*honest[:7], Delivery(1, RELAY, 3), *honest[7:]))
    assert with_late_relays(run, lambda later: False) == run


@pytest.mark.parametrize(
    "run",
    [
        with_lie(3),
        with_lie(2, Received(3, Prepare(0, 1, 1, 0, ONE))),
        with_lie(2, Received(3, ViewChange(3, 1, True, ONE))),
        replace(with_lie(2), network="lossy"),
    ],
    ids=["in time", "a prepare that is never sent", "another lie", "another network"],
)
def test_all_else_stays_where_it_is(run: Run) -> None:
    assert with_late_relays(run, lambda later: True) == run
