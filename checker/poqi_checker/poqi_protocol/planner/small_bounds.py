"""Look for another attack within one or two views or ballots, by random runs.

Shrinking cannot change the kind of an attack: a run that needs a conflict sample keeps all its
views.  A run within smaller bounds is a run of the question too, and is usually far shorter.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from random import Random
from typing import NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError, up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.results.counterexamples import shrunk
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_core.properties import Property
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrinking.guided_replay import followed
from poqi_traces.shrinking.slicing import needed_events

_SHARES = {1: 0.15, 2: 0.85}
"""Views or ballots per sample -> their share of the work."""

_WORK_OF_A_STEP, _MOST_WORK = 100, 12_000
"""The steps of all random runs: for each step of the longest known run, and at most (3 seconds)."""


class _Candidate(NamedTuple):
    """A violating run, with the number of steps that the violation needs."""

    needed: int
    instance: Instance
    run: Run


def within_small_bounds(
    question: Question, found: QuestionResult, budget: Budget
) -> QuestionResult:
    """Return ``found``, in which shorter attacks within small bounds replace the shrunk ones."""
    candidates = _find_candidates(question, found, budget, gain=2)
    others = (
        replace(result, run=candidates[entry].run if entry in candidates else None)
        for entry, result in zip(question.properties, found.results, strict=True)
    )
    others_shrunk = shrunk(question, replace(found, results=tuple(others)), budget).results
    return replace(found, results=tuple(map(_shorter, found.results, others_shrunk, strict=False)))


def shrunk_within_small_bounds(
    question: Question, found: QuestionResult, budget: Budget
) -> QuestionResult:
    """Shrink the first attacks within small bounds in place of the longer runs of ``found``.

    That takes half the work of shrinking both, and can miss a run that shrinks better.
    """
    candidates = _find_candidates(question, found, budget, gain=1)
    results = (
        replace(result, run=candidates[entry].run) if entry in candidates else result
        for entry, result in zip(question.properties, found.results, strict=True)
    )
    return shrunk(question, replace(found, results=tuple(results)), budget)


def _find_candidates(
    question: Question, found: QuestionResult, budget: Budget, *, gain: int
) -> dict[Property, _Candidate]:
    """Return attacks within small bounds; it is enough if all are ``gain`` times as short."""
    known = {
        entry: result.run
        for entry, result in zip(question.properties, found.results, strict=True)
        if result.run is not None and not (result.shortest or entry.when_stuck)
    }
    candidates: dict[Property, _Candidate] = {}
    try:
        with bounded_by(budget), suppress(ExhaustedError, RuleRaisesError):
            for bound in _SHARES:
                wanted = {
                    entry: run
                    for entry, run in known.items()
                    if entry not in candidates and _phases(run) > bound
                }
                _draw(question, bound, gain, wanted, candidates)
    except KeyboardInterrupt:
        budget.stop(Resource.CTRL_C)
    return candidates


def _shorter(known: PropertyResult, other: PropertyResult) -> PropertyResult:
    return other if other.steps is not None and other.steps < (known.steps or 0) else known


def _phases(run: Run) -> int:
    """Return the number of views, or of ballots in a sample, in which ``run`` has steps."""
    execution = Execution(run)
    states = [execution.perform(delivery).before for delivery in run.deliveries]
    if run.config.uses_evidence:
        return 1 + max((state.ballots.ballot for state in states), default=0)
    return 1 + max((state.view - run.start_view for state in states), default=0)


def _draw(
    question: Question,
    bound: int,
    gain: int,
    wanted: Mapping[Property, Run],
    best: dict[Property, _Candidate],
) -> None:
    """Play runs within ``bound``, and keep in ``best`` the shortest for each wanted property.

    The runs end with their share of the work, or once all are ``gain`` times as short as before.
    """
    if not wanted:
        return
    small = replace(question, engine="auto", properties=tuple(wanted))
    if question.config.has_ballots:
        small = replace(small, ballots=min(bound, question.ballots_a_sample))
    else:
        small = replace(small, views=min(bound, question.views_a_sample))
    longest = max(len(run.deliveries) for run in wanted.values())
    left = _SHARES[bound] * min(_WORK_OF_A_STEP * longest, _MOST_WORK)
    for number in count():
        short = (
            entry in best and gain * best[entry].needed <= len(run.deliveries)
            for entry, run in wanted.items()
        )
        if left <= 0 or all(short):
            return
        check_budget()
        random = Random(number)
        # Predictions that have allowed one attack often allow a shorter one.
        hits = [best[entry].instance for entry in wanted if entry in best]
        is_new = not hits or number % 3 != 0
        instance = _instance(small, bound, random) if is_new else random.choice(hits)
        asked = [entry for entry in wanted if entry.premise(instance.predicted_by_honest)]
        drawn = run_of(small, instance, asked, random)
        left -= max(len(drawn.run.deliveries), question.nodes)
        for entry in (entry for entry in asked if entry.name in drawn.violated):
            candidate = _candidate(question, instance, up_to_violation(drawn.run, entry), entry)
            if candidate and (entry not in best or candidate.needed < best[entry].needed):
                best[entry] = candidate


def _instance(small: Question, bound: int, random: Random) -> Instance:
    """Draw an instance; if the question allows it, the faulty nodes lead from the last phase on."""
    if small.sweeps_placements and random.random() < 0.75:
        config, phases = small.config, range(bound - 1, bound - 1 + small.faults)
        leaders = (
            config.leader(0, phase)
            if config.has_ballots
            else config.primary(small.start_view + phase)
            for phase in phases
        )
        small = replace(small, byzantine=tuple(leaders))
    return draw_instance(small, random)


def _candidate(
    question: Question, instance: Instance, run: Run, entry: Property
) -> _Candidate | None:
    """Replay ``run`` within the bounds of ``question``, where nodes go on that it has stopped."""
    plan = question.instance(instance.predicted).run(question.network, run.deliveries)
    plan = replace(plan, config=run.config)
    found = followed(plan, PoqiRun(plan, [entry]), 2 * len(run.deliveries), check_budget)
    if found is None:
        return None
    deliveries = tuple(step.delivery for step in found.executed_steps)
    needed = len(needed_events(found, entry, check_budget))
    return _Candidate(needed, instance, replace(plan, deliveries=deliveries))
