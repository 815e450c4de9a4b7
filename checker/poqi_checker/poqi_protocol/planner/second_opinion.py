"""A plain second opinion on ``holds``: seeded random runs of all nodes, without any reduction."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.poqi_protocol.adversary.simulation import simulate
from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS
from poqi_checker.poqi_protocol.results.counterexamples import confirm, without_needless_events
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult, violated
from poqi_checker.question import Question
from poqi_checker.random_runs import Series
from poqi_checker.verdict import Verdict
from poqi_core.properties import Property
from poqi_core.runs.run import Run

RANDOM = "random"
"""The engine that the report names for a counterexample from a random run."""

_RUNS_OF_A_CASE, _MOST_RUNS = 10, 120
_STEPS_OF_A_RUN = 50
"""A batch also ends after this many steps for each of its runs, as large systems have long runs."""


def with_second_opinion(
    question: Question, found: QuestionResult, budget: Budget
) -> QuestionResult:
    """Return ``found`` after random runs have tried to violate each property that holds.

    If ``budget`` ends the runs, these properties are undetermined.
    """
    holding = {result.name for result in found.results if result.verdict is Verdict.HOLDS}
    if question.unreduced or not holding:
        return found
    if found.rests_on_proof and question.config.has_ballots:
        question = replace(question, ballots=max(BALLOTS, question.ballots_a_sample))
    batch = RandomBatch(budget)
    try:
        asked = [entry for entry in question.properties if entry.name in holding]
        batch.draw(question, asked, min(_MOST_RUNS, _RUNS_OF_A_CASE * found.instances))
    except ExhaustedError:
        opened = (
            PropertyResult(one.name, Verdict.UNDETERMINED, engine=one.engine)
            if one.name in holding
            else one
            for one in found.results
        )
        found = replace(found, results=tuple(opened), exhausted=budget.exhausted)
    results = tuple(batch.violations.get(result.name, result) for result in found.results)
    return replace(found, results=results, random_runs=batch.runs)


class RandomBatch:
    """Random runs that are the same on every machine.

    Attributes:
        runs: the number of runs so far.
        violations: property name -> its verdict, for those that a run has violated.
    """

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self.runs = 0
        self.violations: dict[str, PropertyResult] = {}

    def draw(self, question: Question, properties: Sequence[Property], runs: int) -> None:
        """Draw up to ``runs`` runs of ``question``, until all ``properties`` are violated.

        Raises:
            ExhaustedError: the budget is used up.
        """
        for entry, run in self._violating(replace(question, properties=tuple(properties)), runs):
            with bounded_by(self._budget):
                run = without_needless_events(run, entry)
            confirm(question, entry.name, run)
            nodes = range(question.nodes)
            instance = question.instance(tuple(tuple(map(row.get, nodes)) for row in run.predicted))
            self.violations[entry.name] = violated(
                question, entry.name, instance, run, RANDOM, shortest=False
            )

    def _violating(self, question: Question, runs: int) -> Iterator[tuple[Property, Run]]:
        """Yield the first run that violates each property."""
        budget, steps = self._budget, 0
        for _ in range(runs):
            if not budget.spend(0, 0):
                raise ExhaustedError
            series = Series(0, 1, budget.seconds, first=self.runs, started=budget.started)
            drawn = simulate(question, series)
            if not drawn.runs:
                budget.spend(0, 0)
                raise ExhaustedError if budget.exhausted else KeyboardInterrupt
            self.runs += 1
            steps += drawn.steps
            for entry, result in zip(question.properties, drawn.results, strict=True):
                if result.run is not None and entry.name not in self.violations:
                    yield entry, result.run
            is_done = all(entry.name in self.violations for entry in question.properties)
            if is_done or steps > runs * _STEPS_OF_A_RUN:
                return
