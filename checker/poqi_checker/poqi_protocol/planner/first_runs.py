"""The random runs before a search: a few before the quick methods, and the rest after them."""

from collections.abc import Mapping

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import Property


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why no runs come before the search; None if they may."""
    are_all_there_is = question.has_default_samples and question.instances_count > MOST_INSTANCES
    return None if are_all_there_is else question.named_engine


def by_first_runs(answer: PartialAnswer, question: Question) -> None:
    """Look briefly for a violation of each property, and postpone its further runs."""
    effort = Effort(question, answer.limits)
    with answer.working_on("testing the rules"):
        counts = {entry: effort.count_runs_before_search(entry) for entry in question.properties}
    runs = RandomRuns(question, [])
    answer.postponed_runs = runs, counts
    untested = [entry for entry in answer.question.properties if entry.name in answer.untested]
    if untested and min(counts.values()) >= effort.runs_after_search:
        # These are also the runs that will test what holds already, and the cache remembers them.
        runs.properties = [*question.properties, *untested]
        answer.play(question, runs, effort.runs_after_search)
    _play(answer, runs, counts, effort.first_runs)


def by_further_runs(answer: PartialAnswer, question: Question) -> None:
    """Play the postponed runs, for the properties that the quick methods have left undetermined."""
    if answer.postponed_runs is None:
        return
    runs, counts = answer.postponed_runs
    answer.postponed_runs = None
    if not answer.is_interrupted:
        _play(answer, runs, counts, max(counts.values()))
    left = answer.open(question.properties)
    if "evidence-agreement" in runs.violations and left and Effort(question).has_unbounded_lies:
        # Only agreement on evidence could have made a search of these lies feasible.
        answer.give_up(left, Resource.VIOLATION)


def _play(
    answer: PartialAnswer, runs: RandomRuns, counts: Mapping[Property, int], most: int
) -> None:
    """Judge each property in its number of runs, up to ``most``, whatever they show of others."""
    counts = {entry: min(count, most) for entry, count in counts.items()}
    # All properties share the first runs; those with a longer search go on.
    for count in sorted(set(counts.values()) - {0}):
        runs.properties = [
            entry
            for entry in counts
            if counts[entry] >= count and answer.result_of(entry).verdict is Verdict.UNDETERMINED
        ]
        answer.play(runs.question, runs, count)
