"""Give a counterexample the copies of messages that a search of rounds has dropped.

:mod:`..all_nodes.equal_messages` says why a search keeps only one of several equal messages.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_core.messages.events import Received
from poqi_core.properties import Property
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run


def with_every_copy(run: Run, entry: Property) -> Run | None:
    """Return ``run`` with the copies that a search has dropped; None if it then keeps ``entry``."""
    with suppress(DepartureError):
        whole = replace(run, deliveries=tuple(_deliver_copies(run, to_the_end=entry.when_stuck)))
        if violates(whole, entry):
            return whole
    return None


def _deliver_copies(run: Run, *, to_the_end: bool) -> Iterator[Delivery]:
    """Yield the steps of ``run``, and after each message its copies that have an effect."""
    execution = Execution(run)
    for delivery in run.deliveries:
        execution.perform(delivery)
        yield delivery
        is_cut = delivery is run.deliveries[-1] and not to_the_end
        while not is_cut and isinstance(delivery.event, Received):
            if delivery not in execution.pending(delivery.node):
                break
            execution.perform(delivery)
            yield delivery
