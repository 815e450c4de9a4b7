"""Settle properties of a repaired protocol whose outcome is edited.

Walks (:mod:`..search_of_evidence.walks`) come before any proof, as they find most violations at
once.  If the steps are then proved, all nodes have the same history, and a total outcome keeps that
consistent.  The rest is settled by running the outcome on all evidence within the bounds.
"""

from collections.abc import Sequence
from dataclasses import replace

from poqi_checker.field_watch import FieldReadError
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.planned_evidence import can_plan_evidence, play_evidence
from poqi_checker.poqi_protocol.conformance.check import partial_outcome
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.read_fields import ReadFields
from poqi_checker.poqi_protocol.planner.search_verdict import judge_search
from poqi_checker.poqi_protocol.planner.searches import noting_abstentions, sweep, with_abstentions
from poqi_checker.poqi_protocol.results.counterexamples import confirm
from poqi_checker.poqi_protocol.results.vacuity import holds, is_built_in
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    Finding,
    InstanceResult,
    PropertyResult,
    Status,
    violated,
)
from poqi_checker.poqi_protocol.search_of_evidence.engine import (
    KnownOutcomes,
    judge_all_evidence,
    obstacle_to_outcomes,
)
from poqi_checker.poqi_protocol.search_of_evidence.walks import Walk, draw_walks
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_core.config import Config
from poqi_core.properties import Property

_OF_HISTORIES = "agreement", "integrity", "total-order", "total-order-strict"
_OF_VIEWS = "view-consistency", "reward-consistency"

_MOST_PLAYED = 5
"""How many violating walks are played as runs; the network may not allow the evidence of one."""


def is_walked(question: Question, entry: Property) -> bool:
    """Return whether walks through an edited outcome can show a violation of ``entry``."""
    if not (question.has_edited_outcome and can_plan_evidence(question)):
        return False
    is_of_outcome = not (entry.when_stuck or entry.of_evidence) and question.is_searchable(entry)
    return is_of_outcome and obstacle_to_outcomes(question, entry) is None


def obstacle_to_walks(question: Question, entry: Property) -> str | None:
    """Say why no walks come before the other methods; None if they may."""
    if question.adversary_evidence is not None:
        return "it cannot limit the evidence of liars"
    return question.named_engine


def by_walks(answer: PartialAnswer, question: Question) -> None:
    """Take the violations that walks find, and that a run of all nodes then shows."""
    with answer.working_on("trying the outcome"):
        walks = [*draw_walks(question, question.properties)]
        found = (find_violation(question, walks, entry) for entry in question.properties)
        answer.take([result for result in found if result is not None])


def find_violation(
    question: Question, walks: Sequence[Walk], entry: Property, *, is_cut: bool = False
) -> PropertyResult | None:
    """Return the verdict for the run of one of the shortest ``walks`` that violate ``entry``.

    If it ``is_cut``, the run lacks the samples after the violation.
    """
    violating = [walk for walk in walks if entry.name in walk.violated]
    for walk in sorted(violating, key=lambda one: one.violated[entry.name])[:_MOST_PLAYED]:
        rows = walk.instance.predicted[: walk.violated[entry.name] if is_cut else None]
        own = replace(question, samples=len(rows), predictions=rows)
        instance = own.instance(rows)
        run = play_evidence(own, instance, walk.evidence[: len(rows)], entry)
        if run is not None:
            confirm(run, entry)
            return violated(own, entry.name, instance, run, CheckMethod.RANDOM_RUN, shortest=False)
    return None


def holds_for_any_winner(config: Config, entry: Property) -> bool:
    """Return whether ``entry`` follows from proved steps and a total outcome."""
    is_of_history = entry.name in (*_OF_HISTORIES, *_OF_VIEWS)
    return is_built_in(config, entry) and (entry.of_evidence or is_of_history)


def by_all_outcomes(answer: PartialAnswer, question: Question, proof: CheckMethod) -> str | None:
    """Settle the properties of proved steps; ``proof`` is the method of those that follow."""
    with answer.working_on("checking the code against the proof"):
        partial = partial_outcome(question.config)
    answer.note_partial_outcome(partial)
    # Equal histories can still contradict themselves, unless each sample and view ends once.
    candidates = question.properties if partial is None else ()
    proved = [entry for entry in candidates if holds_for_any_winner(question.config, entry)]
    _spare_the_search(answer, question, proved, proof)
    if not (left := answer.open(question.properties)):
        return None
    obstacle = sweep(answer, question.about(left), CheckMethod.OUTCOMES)
    results = map(answer.result_of, proved)
    answer.take(
        replace(one, method=proof) for one in results if one and one.method is CheckMethod.OUTCOMES
    )
    return obstacle


def _spare_the_search(
    answer: PartialAnswer, question: Question, properties: Sequence[Property], proof: CheckMethod
) -> None:
    """Let proved ``properties`` hold, if all walks keep them, and some show them not vacuous."""
    findings: dict[Property, dict[Instance, Finding]] = {entry: {} for entry in properties}
    with answer.working_on("trying the outcome"):
        for walk in draw_walks(question, properties) if properties else ():
            for entry in list(findings):
                if entry.name not in walk.holding:
                    del findings[entry]
                elif findings[entry].get(walk.instance) is not Status.HOLDS:
                    findings[entry][walk.instance] = walk.holding[entry.name]
    results = (holds(entry, found, proof) for entry, found in findings.items())
    answer.take(result for result in results if result.needs_samples or not result.vacuous)


def find_ending_in_bounds(question: Question) -> list[PropertyResult]:
    """Return the verdicts on termination, by the outcome of all evidence within the bounds.

    A property that some outcome does not keep has no verdict here.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    asked, known = with_abstentions(question), KnownOutcomes()
    if asked.instances_count > MOST_INSTANCES:
        return []
    cases, reads = [*asked.instances()], ReadFields(asked)
    kept, results = list(question.properties), dict[Instance, InstanceResult]()
    while kept and len(results) < len(cases):
        case = cases[len(results)]
        try:
            with reads.watching(case):
                found = judge_all_evidence(asked, reads.vary_in(case), kept, known)
        except FieldReadError as read:
            reads.take(read)
            continue
        kept = [entry for entry in kept if found.get(entry.name) is Status.HOLDS]
        result = InstanceResult(case, found, frozenset(), 0, 0, None, 0, 0)
        results[case] = reads.judge(case, result, kept)
    verdicts = (judge_search(asked, one, results, len(cases), CheckMethod.OUTCOMES) for one in kept)
    return [*noting_abstentions(asked, verdicts)]
