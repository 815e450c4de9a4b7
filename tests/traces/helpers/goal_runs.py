"""Runs that are played up to a goal, which stands for the violation whose causes are tested."""

from dataclasses import replace

from poqi_core.history import EVERY_FACET
from poqi_core.messages.events import BallotTimeOut, TimeOut
from poqi_core.properties import Property, Violation
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery
from poqi_traces import Trace, record


def reaching(node: int, is_goal=lambda record: record.history) -> Property:
    """Return the property that ``node`` never has such a record; by default, a decision."""

    def violation(records, predicted) -> Violation | None:
        return Violation("the goal is reached", (node,)) if is_goal(records[node]) else None

    return Property("no-goal", "the goal is not reached", EVERY_FACET, violation)


def played(made: Execution, goal: Property, *first: Delivery) -> Trace:
    """Take the ``first`` steps, and then honest ones up to the goal; timeouts come last."""
    steps = [made.perform(delivery) for delivery in first]
    while not made.violation(goal):
        steps.append(made.perform(min(made.honest_steps(), key=_is_timeout)))
    return record(replace(made.run, deliveries=tuple(step.delivery for step in steps)), goal)


def _is_timeout(delivery: Delivery) -> bool:
    return isinstance(delivery.event, BallotTimeOut | TimeOut)
