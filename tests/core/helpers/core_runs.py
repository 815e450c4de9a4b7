"""Helpers to build a run of a few nodes event by event."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from poqi_core import PAPER, Config, Readings
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import PrePrepare
from poqi_core.readings import with_changes
from poqi_core.runs.faults_and_networks import Fault
from poqi_core.runs.possible_events import DepartureError, ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run
from tests.core.helpers.simulated_nodes import ONE, A

PROPOSAL = PrePrepare(0, A, 0, ONE)


def execution(
    *predictions: str,
    network: str = "asynchronous",
    profile: Readings = PAPER,
    views: int | None = None,
    ballots: int | None = None,
    **readings: str,
) -> Execution:
    """Begin a run, given predictions such as ``?AAB`` for each sample; ``?`` is a faulty node."""
    size = len(predictions[0])
    changed = with_changes(profile, {"collect": "1"} | readings)
    honest = tuple(node for node in range(size) if predictions[0][node] != "?")
    predicted = tuple({node: ord(row[node]) - ord("A") for node in honest} for row in predictions)
    config = Config(size, 1, changed, len(predictions), keep_early=False, proofs=0)
    return Execution(Run(config, network, 0, honest, predicted, (), views, ballots))


def refused(made: Execution, node: int, event: Event, number: int = 0) -> str:
    """Return the reason why ``event`` cannot happen next; fail if it can."""
    with pytest.raises(DepartureError) as departure:
        made.fork().perform(Delivery(node, event, number))
    return departure.value.reason


def perform(made: Execution, number: int, *events: tuple[int, Event]) -> None:
    for node, event in events:
        made.perform(Delivery(node, event, number))


def classify(made: Execution) -> None:
    """Let every honest node classify its sample."""
    perform(made, 0, *((node, Sample(0, made.run.predicted[0][node])) for node in made.run.honest))


def faulty(fault: Fault, network: str = "rounds") -> Execution:
    return Execution(replace(execution("?AAA", network=network).run, fault=fault))


HEARD = Received(0, PROPOSAL)


def lossy(made: Execution, **lost: object) -> Execution:
    run: Run = replace(made.run, network="lossy", **lost)
    return Execution(run)


def execute(run: Run) -> Iterator[ExecutedStep]:
    """Replay all events of ``run`` in order, and yield each step.

    Raises:
        DepartureError: an event is not possible.
    """
    execution = Execution(run)
    for delivery in run.deliveries:
        yield execution.perform(delivery)
