"""Play the runs whose liars are copies of the rules (:mod:`..adversary.copy_runs`).

They come before every search of edited rules, since they share no list of lies or timers with it.
Shipped rules get them only before a long search of several samples.

Whoever names an engine wants its verdict and its shortest run.  So that engine still searches,
unless that would be long, and the violation of a run counts if the engine finds none.
"""

from collections.abc import Hashable
from dataclasses import replace

from poqi_checker.poqi_protocol.adversary.copy_runs import CopyRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, violated
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import EVERY_PROPERTY, Property


def precede_searches(question: Question, entry: Property) -> bool:
    """Return whether the rules are edited, so that the runs come before any search."""
    return question.is_searchable(entry) and question.safeguards.are_rules_edited


def precede_long_search(question: Question, entry: Property) -> bool:
    """Return whether the shipped rules get the runs, after the other random runs."""
    if (
        not question.is_searchable(entry)
        or question.named_engine
        or question.safeguards.are_rules_edited
    ):
        return False
    effort = Effort(question)
    return effort.is_long_with_samples and not effort.is_settled_by_views(entry)


def before_long_search(answer: PartialAnswer, question: Question) -> None:
    """Play the runs, unless the limits allow no such search."""
    if answer.limits.searches:
        by_copies(answer, question)


def by_copies(answer: PartialAnswer, question: Question) -> None:
    """Play the runs for the properties that have not survived them in an earlier check."""
    properties = [entry for entry in question.properties if entry not in answer.had_copy_runs]
    answer.had_copy_runs.update(properties)
    effort = Effort(question, answer.limits)
    count = effort.runs_with_copies
    keys = {entry: _build_key(question, entry, count) for entry in properties}
    asked = [entry for entry, key in keys.items() if key is None or not has_passed(key)]
    runs = CopyRuns(question)
    try:
        with answer.working_on("random runs"):
            runs.play(count, asked)
    finally:
        method = CheckMethod.LIAR_COPIES if question.has_liars else CheckMethod.RANDOM_RUN
        found = [
            violated(question, name, instance, run, method, shortest=False)
            for name, (instance, run) in runs.violations.items()
        ]
        if question.named_engine is None or effort.is_long_with_samples:
            answer.take(found)
        else:
            answer.reserved_violations += found
    answer.error_in_copy_runs = answer.error_in_copy_runs or runs.error
    if runs.error is None:
        passed = (keys[entry] for entry in asked if entry.name not in runs.violations)
        note_passes(*filter(None, passed))


def overrule_searches(answer: PartialAnswer) -> None:
    """Take the violations that a named engine has missed, once all methods have been asked.

    Raises:
        RuleRaisesError: a property would hold, although a rule has raised an exception in a run.
    """
    verdicts = {result.name: result.verdict for result in answer.found.results}
    missed = [one for one in answer.reserved_violations if verdicts[one.name] != Verdict.VIOLATED]
    answer.take(missed)
    answer.untested -= {result.name for result in missed}
    if answer.error_in_copy_runs is not None and any(answer.found.results):
        raise answer.error_in_copy_runs


def _build_key(question: Question, entry: Property, count: int) -> Hashable | None:
    """Return what identifies the runs; None for a user's property, which the cache cannot know."""
    if entry not in {one.for_protocol(question.config) for one in EVERY_PROPERTY}:
        return None
    subject = replace(question, properties=(), engine="auto")
    return "copies", subject, question.ballots_a_sample, entry.name, count
