"""Look for a counterexample if the code has left the proof that would answer a question.

A search of all runs could not end: the question has no bound on the ballots, and often more nodes
than a search can follow.  So random runs and the directed search each get a fixed effort, with few
ballots first.  What they do not violate is undetermined.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError
from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS
from poqi_checker.poqi_protocol.planner.directed import DirectedSearch, directed_properties
from poqi_checker.poqi_protocol.planner.second_opinion import RandomBatch
from poqi_checker.poqi_protocol.results.counterexamples import confirm
from poqi_checker.poqi_protocol.results.verdicts import (
    ForbiddenStep,
    PropertyResult,
    QuestionResult,
    unanswered,
    violated,
)
from poqi_checker.question import Question

_RUNS = 400
_WORK_OF_THE_DIRECTED_SEARCH = 6_000_000
"""The effort for each number of ballots."""


def answer_without_proof(question: Question, step: ForbiddenStep, budget: Budget) -> QuestionResult:
    """Return the counterexamples with the fewest ballots that are found, and ``step``."""
    batch = RandomBatch(budget)
    found = batch.violations
    with suppress(ExhaustedError):
        for bounded in _with_few_ballots(question):
            batch.draw(bounded, bounded.properties, _RUNS)
            found.update({} if found else _directed(bounded, budget))
            if found:
                break
    nothing = unanswered(question, budget.exhausted)
    results = tuple(found.get(result.name, result) for result in nothing.results)
    return replace(nothing, results=results, forbidden_step=step, random_runs=batch.runs)


def _with_few_ballots(question: Question) -> Iterator[Question]:
    if not question.config.has_ballots:
        # The broadcast has no directed search, and gets as many random runs as all ballots do.
        yield from [question] * BALLOTS
        return
    for ballots in range(1, BALLOTS + 1):
        yield replace(question, ballots=ballots)


def _directed(question: Question, budget: Budget) -> dict[str, PropertyResult]:
    search = DirectedSearch(question, tuple(question.instances()), directed_properties(question))
    search.go_on(_WORK_OF_THE_DIRECTED_SEARCH, lambda: budget)
    budget.spend(0, 0)  # The search has a copy of the budget, and this one must know its end, too.
    found = {}
    for name, (instance, run) in search.violations.items():
        confirm(question, name, run)
        found[name] = violated(question, name, instance, run, "directed", shortest=False)
    return found
