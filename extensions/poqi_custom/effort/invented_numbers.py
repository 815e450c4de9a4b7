"""Search once more, with liars who also claim values that no honest process has in a field.

One such search has numbers above and below all honest ones, and one has words (:mod:`.words`).

These lies cannot be part of the main search: honest processes repeat them, liars would learn from
that, and the numbers would grow forever.  So this search comes last, learns nothing, and gets a
limited amount of work.  If that is too little, such lies are left to the random runs.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import cast

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_custom.network.assembly import TooManyLiesError
from poqi_custom.network.byzantine import InventedLies
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.process import Process
from poqi_custom.runs.result import Findings, ModelResult
from poqi_custom.search.explore import ProtocolRuns


def with_invented_numbers[Kind: Process](
    found: Findings, choices: Sequence[ProtocolRuns[Kind]], engine: str, budget: Budget
) -> tuple[Findings, bool]:
    """Return ``found`` with what invented values violate, and whether every run was searched.

    The liars of ``choices`` must have :class:`.InventedLies`.  An error that only such a
    value brings about is not a violation.
    """
    holding = {one.name for one in found.results if one.verdict is Verdict.HOLDS}
    shares = budget.shares
    if not holding or "searches" not in shares.methods or budget.exhausted is not None:
        return found, False
    own = replace(budget.beside(), violated=dict(budget.violated), first=False)
    work = min(shares.afterwards + own.work.done, shares.search_patience)
    ends = own.work.done + work
    own.is_turn_over = lambda: own.work.done > ends or own.has_violated(holding)
    is_complete, parts = False, list[Findings]()
    # A property need not be written for values that only an invented number brings about.
    with suppress(ModelError, ExhaustedError, TooManyLiesError):
        for runs in choices:
            if own.exhausted is None and _has_invented_lies(runs, own):
                parts += [runs.check(engine, own)]
        is_complete = all(map(_is_searched, parts)) and own.exhausted is None
    violated = {name: own.violated[name] for name in holding.intersection(own.violated)}
    budget.violated.update(violated)
    results = tuple(
        ModelResult(one.name, Verdict.VIOLATED, violated[one.name]) if one.name in violated else one
        for one in found.results
    )
    # No run goes on after an error, so what would follow was not searched.
    has_new_error = NO_ERROR in own.violated.keys() - budget.violated.keys()
    found = replace(found, results=results)
    if any(part.needs_capacity for part in parts):
        found = found.for_want_of_capacity()
    return found, is_complete and not has_new_error


def _has_invented_lies[Kind: Process](runs: ProtocolRuns[Kind], budget: Budget) -> bool:
    """Return whether one choice of liars has more lies here than in the main search."""
    with bounded_by(budget):
        lies = runs.lies.told_by(runs.faults.lying)
        ordinary = cast("InventedLies", runs.lies).ordinary.told_by(runs.faults.lying)
    return len(lies) != len(ordinary)


def _is_searched(found: Findings) -> bool:
    # Such a number can lead out of the bounds, which leaves a liveness property undetermined.
    return found.complete and all(it.verdict is not Verdict.UNDETERMINED for it in found.results)
