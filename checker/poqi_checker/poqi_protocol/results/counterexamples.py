"""Confirm a counterexample by replaying it on the protocol's code, shorten it, and rank it."""

from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.instance import QuestionError
from poqi_core.messages.events import Received
from poqi_core.properties import Property
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_core.step import step
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrink import Shrinker, with_fewest_switches

_SHRINKING = 20_000
"""The steps of all attempts to shorten one run; ``poqi trace shrink`` has no such limit."""

_READABLE = 40
"""The most steps for which an order with fewer switches between nodes is sought."""

_REPEATS = 200
"""How often each step of a run that does not replay is repeated, to see whether chance decides."""


def violates(run: Run, entry: Property) -> bool:
    """Replay ``run`` on the protocol's code; return whether its final state violates ``entry``.

    Raises:
        DepartureError: the protocol's code cannot execute the run.
    """
    execution = Execution(run)
    for delivery in run.deliveries:
        execution.perform(delivery)
    if entry.when_stuck and next(execution.honest_steps(), None) is not None:
        return False
    return execution.violation(entry) is not None


class CheckerError(Exception):
    """A bug in the checker itself: a counterexample is not confirmed by its replay."""


class RuleError(QuestionError):
    """An edited rule is not a function of a node's state and an event; the user has to mend it."""


def require_same_result(delivery: Delivery, first: object, second: object) -> None:
    """Compare two results of the same step.

    Raises:
        RuleError: they differ.
    """
    if first != second:
        raise RuleError(
            f"a rule is not deterministic: node {delivery.node} got {delivery.event} twice in the "
            "same state, and did different things; a step may depend only on the node's state and "
            "the event, and not on a clock, on chance or on a global variable"
        )


def confirm(run: Run, entry: Property) -> None:
    """Replay ``run`` on the protocol's code, and check that it violates ``entry``.

    Raises:
        CheckerError: the run cannot be replayed or does not violate the property.
        RuleError: the reason for that is a rule that is not deterministic.
    """
    try:
        if violates(run, entry):
            return
        failure = "does not violate it"
    except DepartureError as error:
        failure = f"does not replay: {error}"
    _require_determinism(run)
    raise CheckerError(f"the counterexample to {entry.name} {failure}")


def _require_determinism(run: Run) -> None:
    execution = Execution(run)
    with suppress(DepartureError):
        for delivery in run.deliveries:
            before = execution.states[delivery.node]
            first = step(run.config, before, delivery.event)
            for _ in range(_REPEATS):
                require_same_result(delivery, first, step(run.config, before, delivery.event))
            execution.perform(delivery)


def without_needless_events(run: Run, entry: Property) -> Run:
    """Shorten a counterexample to ``entry``, with a fixed effort or until a limit is reached."""
    shrinker, left = Shrinker(PoqiRun(run, [entry]), run.deliveries, entry.name), _SHRINKING

    def after_attempt() -> None:
        nonlocal left
        check_budget()
        left -= len(shrinker.steps)
        if left < 0:
            raise ExhaustedError

    with suppress(ExhaustedError):  # The shortest run so far is kept.
        shrinker.remove_needless(after_attempt)
        if run.network == "asynchronous" and len(shrinker.steps) <= _READABLE:
            shrinker.steps = with_fewest_switches(run, shrinker.steps, entry)
    return replace(run, deliveries=shrinker.steps)


class Rank(NamedTuple):
    """The sort key of a counterexample; the one with the smallest key is shown.

    Attributes:
        deliveries: the number of events in the run.
        byzantine: the number of messages from faulty nodes.
        switches: how often consecutive events happen at different nodes.
    """

    deliveries: int
    byzantine: int
    switches: int


def rank_of(run: Run) -> Rank:
    """Return the sort key of a counterexample; the one with the smallest key is shown."""
    faulty = (
        isinstance(delivery.event, Received) and delivery.event.sender not in run.honest
        for delivery in run.deliveries
    )
    switches = (one.node != other.node for one, other in pairwise(run.deliveries))
    return Rank(len(run.deliveries), sum(faulty), sum(switches))
