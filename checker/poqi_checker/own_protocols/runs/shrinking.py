"""Shrink a counterexample of a user's own protocol by removing unneeded steps."""

from typing import TypeAlias

from poqi_checker.own_protocols.runs.replay import replayed
from poqi_checker.own_protocols.runs.single_run import RunSetup, SingleRun, tell
from poqi_checker.system import (
    Event,
    Message,
    ProcessDelivery,
    Seen,
    Shown,
    State,
    ViolatingRun,
)
from poqi_traces.own_protocols.own_run import ToldRun
from poqi_traces.shrink import without_needless

Deliveries: TypeAlias = tuple[ProcessDelivery[Event], ...]


def shorter_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], found: ViolatingRun[Event]
) -> ViolatingRun[Event]:
    """Return the run ``found`` without the events that its violation does not need."""
    name = found.property_name

    def followed(deliveries: Deliveries[Event]) -> tuple[Deliveries[Event], bool]:
        """Replay only ``deliveries``, skipping impossible ones and stopping at a violation.

        Return ``(events that happened, whether the property is violated)``.
        """
        run = SingleRun(setup, found.initial)
        left = list[ProcessDelivery[Event]]()
        for delivery in deliveries:
            if name in run.broken():
                break
            if run.deliver(delivery) is not None:
                left.append(delivery)
        return tuple(left), name in run.broken() or run.violates_in_the_end(name, found.for_ever)

    def up_to_violation(deliveries: Deliveries[Event]) -> Deliveries[Event] | None:
        left, violated = followed(deliveries)
        return left if violated else None

    return found._replace(deliveries=without_needless(found.deliveries, up_to_violation))


def shorten_told_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ToldRun:
    """Return a recorded run without the steps that are not needed to violate ``name``.

    Raises:
        DepartureError: the protocol cannot replay the run.
    """
    found = replayed(setup, run, name)
    return tell(setup, shorter_run(setup, found), grouped=False)[0]
