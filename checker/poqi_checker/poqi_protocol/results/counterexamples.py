"""Confirm a counterexample by replaying it on the protocol's code, shorten it, and rank it."""

from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.properties import Property
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrink import Shrinker, with_fewest_switches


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


def confirm(question: Question, name: str, run: Run) -> None:
    """Replay ``run`` on the protocol's code, and check that it violates the property ``name``.

    Raises:
        CheckerError: the run cannot be replayed or does not violate the property.
    """
    entry = next(entry for entry in question.properties if entry.name == name)
    try:
        violated = violates(run, entry)
    except DepartureError as error:
        raise CheckerError(f"the counterexample to {name} does not replay: {error}") from error
    if not violated:
        raise CheckerError(f"the counterexample to {name} does not violate it")


def without_needless_events(run: Run, entry: Property) -> Run:
    """Shorten a counterexample to ``entry``, as far as the running search's budget allows."""
    shrinker = Shrinker(PoqiRun(run, [entry]), run.deliveries, entry.name)
    with suppress(ExhaustedError):  # The shortest run so far is kept.
        shrinker.remove_needless(check_budget)
        if run.network == "asynchronous":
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
