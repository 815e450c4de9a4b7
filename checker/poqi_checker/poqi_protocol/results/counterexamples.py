"""Confirm a counterexample by replaying it on the protocol's code, shorten it, and rank it."""

from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget
from poqi_checker.instance import Instance, QuestionError, pattern_text
from poqi_checker.poqi_protocol.results.relays import with_late_relays
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, QuestionResult
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.properties import Property
from poqi_core.runs.endless_runs import violation_in_the_end
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_core.step import step
from poqi_traces.shrink import RunShrinker
from poqi_traces.shrinking.freedom import Freedom

_MOST_EVENTS = 6_000
"""How many events are tried to shrink all counterexamples of an answer; about a second."""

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
    if entry.when_stuck:
        return violation_in_the_end(execution, entry) is not None
    return execution.violation(entry) is not None


def _ends_in_violation(entry: Property, run: Run) -> bool:
    """Return whether ``run`` is possible, and violates ``entry`` with its last step."""
    try:
        shorter = replace(run, deliveries=run.deliveries[:-1])
        return violates(run, entry) and not violates(shorter, entry)
    except DepartureError:
        return False


class CheckerError(Exception):
    """A bug in the checker itself: a counterexample is not confirmed by its replay."""


class RuleError(QuestionError):
    """An edited rule is not a function of a node's state and an event; the user has to mend it."""


def require_same_result(delivery: Delivery, first: object, second: object) -> None:
    """Compare two results of the same step.

    Raises:
        RuleError: they differ.
    """
    if not are_same(first, second):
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


def shrunk(question: Question, found: QuestionResult, budget: Budget) -> QuestionResult:
    """Shrink the counterexamples in ``found`` for a fixed amount of work, or until ``budget`` ends.

    Each stays a run of ``question``.  The shorter ones come first, and pass on the work they leave.
    The known attack keeps its schedule.
    """
    has_all_lies = (question.adversary_labels, question.adversary_evidence) == (None, None)
    is_open = has_all_lies and question.predictions is None
    freedom = Freedom(is_open, is_open and question.byzantine is None, has_all_lies)
    results = dict(zip(question.properties, found.results, strict=True))
    runs = [
        (entry, one.run)
        for entry, one in results.items()
        if one.run is not None and one.method is not CheckMethod.KNOWN_ATTACK
    ]
    runs.sort(key=lambda pair: len(pair[1].deliveries))
    tried = most = 0

    def spend() -> None:
        nonlocal tried
        tried += 1
        check_budget()
        if tried > most:
            raise ExhaustedError

    for place, (entry, run) in enumerate(runs):
        most = tried + (_MOST_EVENTS - tried) // (len(runs) - place)
        shrinker = RunShrinker(run, entry, freedom, spend)
        try:
            if not results[entry].shortest and budget.exhausted is None:
                with bounded_by(budget), suppress(ExhaustedError):  # The best run so far is kept.
                    shrinker.shrink()
        except KeyboardInterrupt:
            budget.stop(Resource.CTRL_C)
        best = shrinker.in_readable_order()
        confirm(best, entry)
        best = with_late_relays(best, partial(_ends_in_violation, entry))
        rows = [tuple(map(row.get, range(question.nodes))) for row in best.predicted]
        predictions = tuple(map(pattern_text, rows[: question.samples]))
        results[entry] = replace(
            results[entry], run=best, predictions=predictions, byzantine=best.faulty
        )
    return replace(found, results=tuple(results.values()))


def in_readable_order(question: Question, found: QuestionResult) -> QuestionResult:
    """Reorder the steps of each counterexample to switch between nodes as rarely as possible."""
    return shrunk(question, found, Budget(exhausted=Resource.TURN))


def first_steps(instance: Instance, network: str) -> int:
    """Return how many honest nodes can take a step at once; no run ends before each has."""
    start = Execution(instance.run(network, ()))
    return len({one.node for one in start.honest_steps()} & {*instance.honest})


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
