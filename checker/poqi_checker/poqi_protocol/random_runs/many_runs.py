"""How many random runs to draw, how violations are counted, and which run is shown.

Each run depends only on the seed and the run's number, so results do not depend on the number of
processes.  With a time limit, the number of runs depends on the speed of the machine.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count, islice
from typing import NamedTuple

from poqi_checker.poqi_protocol.random_runs.random_run import (
    OutOfTimeError,
    RandomRun,
    is_violated,
    random_run,
)
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_checker.worker_pool import serve_as_worker, worker_pool
from poqi_core.messages.events import Received
from poqi_core.properties import Property
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run

USUAL_RUNS = 1_000
"""The default number of random runs, if the user gives neither a count nor a time limit."""


@dataclass(frozen=True)
class Campaign:
    """The settings for a series of random runs.

    Attributes:
        first: the number of the first run.  A run depends only on the question, the seed and the
            number of the run.
        runs: how many runs to draw; None to continue until the time limit.
        seconds: the time limit; None for no limit.
    """

    question: Question
    seed: int
    first: int = 0
    runs: int | None = None
    seconds: float | None = None
    workers: int = 1


class SimulatedProperty(NamedTuple):
    """The result of random runs for one property.

    Attributes:
        violated: the number of runs that violate the property.
        vacuous: the number of runs to which the property does not apply.
        number: the number of the first violating run; None if there is none.
        run: the first violating run, up to the violation; None if there is none.
    """

    name: str
    violated: int
    vacuous: int
    number: int | None = None
    run: Run | None = None

    @property
    def verdict(self) -> Verdict:
        """The verdict: violated or undetermined.  Random runs never show that a property holds."""
        return Verdict.UNDETERMINED if self.run is None else Verdict.VIOLATED


@dataclass(frozen=True)
class Simulated:
    """The result of a series of random runs.

    Attributes:
        results: the result for each property, in the order of the question.
        runs: the number of finished runs.
        steps: the number of events that had an effect, over all runs.
        decided: the number of samples that all honest nodes decided, over all runs.
        seconds: the wall-clock time.
    """

    results: tuple[SimulatedProperty, ...]
    runs: int
    steps: int
    decided: int
    seconds: float

    @property
    def verdict(self) -> Verdict:
        """The verdict on all properties together: violated if any run violates a property.

        Otherwise it is undetermined, as random runs never show that a property holds.
        """
        return Verdict.of_all(result.verdict for result in self.results)


def simulate(campaign: Campaign, report: Callable[[int], None] | None = None) -> Simulated:
    """Draw random runs, and count how many of them violate each property.

    Ctrl-C (``KeyboardInterrupt``) ends the series early, and the function returns the results so
    far.  ``report`` is called after each run, with the number of finished runs.
    """
    started, question = time.monotonic(), campaign.question
    deadline = None if campaign.seconds is None else started + campaign.seconds
    numbers = islice(count(campaign.first), campaign.runs)
    found = {entry.name: SimulatedProperty(entry.name, 0, 0) for entry in question.properties}
    runs = steps = decided = 0
    with suppress(KeyboardInterrupt):
        drawing = partial(_draw, question, campaign.seed, deadline)
        for drawn in _in_order(drawing, numbers, campaign.workers):
            if drawn is None:
                break
            for name, result in found.items():
                if name in drawn.violated and result.run is None:
                    result = result._replace(number=campaign.first + runs, run=drawn.run)
                found[name] = result._replace(
                    violated=result.violated + (name in drawn.violated),
                    vacuous=result.vacuous + (name in drawn.vacuous),
                )
            runs += 1
            steps += len(drawn.run.deliveries)
            decided += drawn.decided
            if report is not None:
                report(runs)
    results = (_cut_off(found[entry.name], entry) for entry in question.properties)
    return Simulated(tuple(results), runs, steps, decided, time.monotonic() - started)


def _draw(question: Question, seed: int, deadline: float | None, number: int) -> RandomRun | None:
    """Draw run ``number``; return None if the deadline passes before it ends."""
    try:
        return random_run(question, seed, number, deadline)
    except OutOfTimeError:
        return None


def _in_order(
    draw: Callable[[int], RandomRun | None], numbers: Iterator[int], workers: int
) -> Iterator[RandomRun | None]:
    """Call ``draw`` for each run number in ``workers`` processes; yield the results in order."""
    with worker_pool(workers, serve_as_worker) as pool:
        if pool is None:
            yield from map(draw, numbers)
            return
        while batch := list(islice(numbers, 16 * workers)):
            # Not pool.map: it cancels pending runs on an early exit, which breaks the pool.
            for drawn in [pool.submit(draw, number) for number in batch]:
                yield drawn.result()


def _cut_off(result: SimulatedProperty, entry: Property) -> SimulatedProperty:
    """Return ``result`` with its run truncated at the first violation of ``entry``."""
    run = result.run
    if run is None:
        return result
    execution = Execution(run)
    asked = True
    for steps, delivery in enumerate(run.deliveries):
        if entry.when_stuck:
            # Skip the check if the next event involves only honest nodes and cannot be lost: the
            # run cannot end here.
            sender = delivery.event.sender if isinstance(delivery.event, Received) else None
            asked = run.losses > 0 or not {delivery.node, sender} <= {None, *run.honest}
        if asked and is_violated(execution, entry):
            if not entry.when_stuck or next(execution.honest_steps(), None) is None:
                return result._replace(run=replace(run, deliveries=run.deliveries[:steps]))
        before = execution.records.get(delivery.node)
        asked = execution.perform(delivery).record != before or entry.of_signed is not None
    return result
