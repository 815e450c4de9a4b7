"""Settle properties of the repaired protocols by the proof that nodes agree on evidence.

The code must conform to that proof, and random runs test it.  What remains is whether every outcome
of some evidence keeps the property.  Counting votes shows that for all cases at once,
unless another label may win (:mod:`.edited_outcome`).
"""

from dataclasses import replace

from poqi_checker.budget import ExhaustedError, Limits, Resource
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.conformance.check import (
    gap_in_steps,
    has_other_outcome,
    partial_outcome,
    proved_config,
    smallest_config,
    step_against_agreement,
)
from poqi_checker.poqi_protocol.conformance.explanation import step_in_words
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.edited_outcome import by_all_outcomes, holds_for_any_winner
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.runs_with_copies import by_copies
from poqi_checker.poqi_protocol.planner.searches import (
    MOST_WITH_ABSTENTIONS,
    noting_abstentions,
    sweep,
)
from poqi_checker.poqi_protocol.results.deciding_bounds import is_proved_of_outcome
from poqi_checker.poqi_protocol.results.vacuity import is_built_in
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, ForbiddenStep, PropertyResult
from poqi_checker.poqi_protocol.search_of_evidence.broadcast_search import (
    broadcast_holds,
    searches_broadcast,
    searching_ahead,
)
from poqi_checker.poqi_protocol.search_of_evidence.counts import holding_by_counts
from poqi_checker.poqi_protocol.search_of_evidence.engine import obstacle_to_outcomes
from poqi_checker.provable import count_nodes_needed, obstacle_to_agreement
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_checker.reasons import CausedByRules
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.node.state import initial
from poqi_core.properties import Property, property_named

NOT_COVERED = CausedByRules("the proof does not cover these rules")
"""The obstacle if the code may take a step that a proof does not allow."""

_CONFORMANCE = "checking the code against the proof"
_SAME_EVIDENCE = property_named("evidence-agreement")


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why the proof cannot settle ``entry``, whatever the code does; None if it may."""
    return obstacle_to_agreement(question) or obstacle_to_outcomes(question, entry)


def by_proof(answer: PartialAnswer, question: Question) -> str | None:
    """Play the runs, check the code against the proof, and settle what follows from it."""
    # The runs go beyond any bound, and also watch what the proof is about.
    watched = dict.fromkeys((*question.properties, _SAME_EVIDENCE))
    runs = RandomRuns(replace(question, drawn=True), tuple(watched))
    answer.reported_runs = runs
    with searching_ahead(question, answer.limits.workers):
        step = _step_outside_the_proof(answer, question, runs)
        if step is not None:
            return _without_proof(answer, question, runs, step)
        if runs.error is not None:
            raise runs.error
        if searches_broadcast(question) and (left := answer.open(question.properties)):
            by_copies(answer, question.about(left))
        if not answer.open(question.properties):
            return None
        with answer.working_on("computing all outcomes"):
            if searches_broadcast(question) and not broadcast_holds(question, answer.budget):
                return CausedByRules(
                    "with these rules, a search finds a run that breaks the broadcast's promises"
                )
    proved = proved_config(question.config)
    if (
        question.safeguards.are_rules_edited
        and (reason := gap_in_steps(question.config, proved)) is not None
    ):
        return _by_runs_alone(answer, question, runs, CausedByRules(reason))
    method = CheckMethod.BROADCAST if searches_broadcast(question) else CheckMethod.PROOF
    with answer.working_on(_CONFORMANCE):
        is_other = has_other_outcome(question.config)
    if is_other:
        return by_all_outcomes(answer, question.about(answer.open(question.properties)), method)
    _by_counts(answer, question, method)
    if question.nodes < count_nodes_needed(question.config):
        # The rest is often violated, and the ordinary search is quicker than one with abstentions.
        answer.reported_runs = None
        return "with so few nodes, counting the votes does not show it"
    is_unproved = answer.open(question.properties) or proved.nodes < question.nodes
    if is_unproved and question.instances_count > MOST_INSTANCES:
        answer.play(question, runs, Effort(question).most_runs)
    if left := answer.open(question.properties):
        sweep(answer, question.about(left), method)
        _name_searches(answer, question, method)
    return None


def _name_searches(answer: PartialAnswer, question: Question, method: CheckMethod) -> None:
    """Leave the name of the proof, ``method``, only to the verdicts that hold beyond the bounds."""
    config = question.config
    for entry in question.properties:
        # The outcome of outcome=vote is not proved total.
        is_proved = entry.of_evidence or config.orders_labels
        is_proved &= holds_for_any_winner(config, entry)
        is_proved |= is_built_in(config, entry) and is_proved_of_outcome(config, entry.name)
        if (result := answer.result_of(entry)).method is method and not (result and is_proved):
            answer.take([replace(result, method=CheckMethod.OUTCOMES)])


def _step_outside_the_proof(
    answer: PartialAnswer, question: Question, runs: RandomRuns
) -> ForbiddenStep | None:
    """Return a step that the conformance check or the ``runs`` show; None if there is none."""
    if question.safeguards.are_rules_edited:
        _tell_of_unproved_python(answer, question)
    effort = Effort(question)
    # Most runs come after the check, since a step that it refutes can steer them.
    answer.play(question, runs, effort.runs_before_proof)
    config = question.config
    if not answer.open(question.properties):
        config = smallest_config(config)  # The check only explains why, and a small one will do.
    with answer.working_on(_CONFORMANCE):
        step = step_against_agreement(config, answer.limits.workers)
    if step is not None:
        return step
    is_at_its_size = proved_config(config).nodes >= question.nodes
    answer.play(question, runs, effort.runs_after_proof if is_at_its_size else effort.usual_runs)
    with answer.working_on(_CONFORMANCE):
        return _raising_outcome(question, runs) or _contradiction(question, runs)


def _raising_outcome(question: Question, runs: RandomRuns) -> ForbiddenStep | None:
    """Return an outcome that raises, if a rule has raised an exception in one of the ``runs``."""
    if runs.error is None or not has_other_outcome(question.config):
        return None
    partial = partial_outcome(question.config)
    return partial if partial is not None and partial.is_confirmed else None


def _tell_of_unproved_python(answer: PartialAnswer, question: Question) -> None:
    """Check edited rules at a small size, and say at once if the proof cannot follow them."""
    # Most of a time limit is left to the runs, which may find a violation sooner.
    spared = 2 / 3 * (answer.limits.seconds or 0)
    config = smallest_config(question.config)
    try:
        with answer.working_on(_CONFORMANCE, -spared):
            step = step_against_agreement(config, answer.limits.workers)
    except ExhaustedError:
        if answer.budget.exhausted is not Resource.SECONDS:
            raise
        return
    if step is not None and not step.is_confirmed:
        answer.give_notice(f"{step_in_words(step)}\nrandom runs now look for a violation")


def _contradiction(question: Question, runs: RandomRuns) -> ForbiddenStep | None:
    """Return the sign that the code has left the proof, if a run has shown that."""
    broken = [entry for entry in question.properties if entry.name in runs.violations]
    proved = [entry.name for entry in holding_by_counts(question, broken)]
    for name in (*proved, _SAME_EVIDENCE.name):
        if name in runs.violations:
            instance, run = runs.violations[name]
            last = run.deliveries[-1].node if run.deliveries else instance.honest[0]
            reason = f"violates {name} in a random run, which the conformance check does not cover"
            return ForbiddenStep(question.config, initial(question.config, last), (), reason)
    return None


def _without_proof(
    answer: PartialAnswer, question: Question, runs: RandomRuns, step: ForbiddenStep
) -> str:
    """Look for a violation near ``step``, unless a search can still answer; return the obstacle."""
    if not question.fault.forges:
        # The step may need a lie, and without lies a search can end.
        answer.reported_runs = None
        return CausedByRules(f"{NOT_COVERED}: {step_in_words(step)}")
    answer.give_up_proof(question.properties, step)
    if not should_stop(answer.limits, step):
        runs.aim = Aim.of(step)
        answer.play(question, runs, Effort(question).usual_runs)
        # Nothing can hold now.  The further runs only look for a counterexample that shows why.
        answer.play(question, runs, Effort(question).most_runs, any)
    return NOT_COVERED


def should_stop(limits: Limits, step: ForbiddenStep | None) -> bool:
    """Return whether no further random runs are wanted after the proof has failed at ``step``."""
    return limits.stops_without_proof and step is not None and not step.is_confirmed


def _by_runs_alone(answer: PartialAnswer, question: Question, runs: RandomRuns, reason: str) -> str:
    """Leave all that further runs do not violate undetermined, as no search of it would end."""
    answer.play(question, runs, Effort(question).most_runs)
    lack = f"{reason}; no violation in {counted(runs.played, 'random run')}"
    method = CheckMethod.RANDOM_RUN
    answer.take(
        PropertyResult(entry.name, Verdict.UNDETERMINED, method=method, reason=lack, cited=reason)
        for entry in answer.open(question.properties)
    )
    answer.close(question.properties)
    return reason


def _by_counts(answer: PartialAnswer, question: Question, method: CheckMethod) -> None:
    """Settle the open properties that hold for all counts of votes."""
    cases = replace(question, abstentions=True)
    if cases.sorted_patterns_count**question.samples > MOST_WITH_ABSTENTIONS:
        cases = question
    with answer.working_on("computing all outcomes"):
        holding = holding_by_counts(cases, answer.open(question.properties))
    results = noting_abstentions(cases, holding.values())
    # The outcome is proved to depend on the labels alone, so no field needs a watch.
    answer.take(replace(result, method=method, covers_open_fields=True) for result in results)
    _name_searches(answer, question, method)
    if not answer.open(question.properties):
        answer.note_cases(cases.instances_count)
