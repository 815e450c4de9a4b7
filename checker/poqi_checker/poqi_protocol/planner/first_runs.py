"""The random runs before a search: more of them, the longer that search would take."""

from collections.abc import Mapping

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.directed import (
    EXTRA_RUNS_FACTOR,
    RandomRuns,
    few_runs_for,
    runs_for,
    runs_of_a_holds,
)
from poqi_checker.poqi_protocol.planner.partial_answer import Applies, PartialAnswer
from poqi_checker.poqi_protocol.planner.quick_searches import (
    is_quick_by_views,
    is_quick_with_all_nodes,
)
from poqi_checker.question import Question
from poqi_core.properties import Property
from poqi_core.runs.faults_and_networks import has_rounds

_SHORT_SEARCH = 100
"""Up to this size, a search of one view at a time is quicker than random runs."""

_FEWEST_RUNS = 30
"""The runs before a search that is not short."""

_STATES_OF_A_RUN = 100
"""What a run before the search counts towards a limit on states."""


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why no runs come before the search; None if they may."""
    return question.named_engine


def by_random_runs(answer: PartialAnswer, question: Question, is_composed: Applies) -> None:
    """Look for a violation of each property; if its search is quick, only briefly.

    ``is_composed`` tells whether that search would go one view at a time.
    """
    few = max(_FEWEST_RUNS, few_runs_for(question))
    with answer.working_on("testing the rules"):
        counts = {entry: _count_runs(question, entry, is_composed) for entry in question.properties}
        for entry in question.properties:
            is_quick = is_quick_with_all_nodes(question) or is_quick_by_views(question, entry)
            if is_quick and answer.limits.states is None:  # That limit could end the search.
                counts[entry] = min(counts[entry], few)
    _play(answer, question, counts)


def by_further_runs(answer: PartialAnswer, question: Question, is_composed: Applies) -> None:
    """Play the runs that a quick search has put off, since it has left these properties open."""
    counts = {entry: _count_runs(question, entry, is_composed) for entry in question.properties}
    _play(answer, question, counts)


def _play(answer: PartialAnswer, question: Question, counts: Mapping[Property, int]) -> None:
    """Judge each property in its number of runs, whatever these show of the others."""
    if answer.limits.states is not None:
        most = max(answer.limits.states // _STATES_OF_A_RUN, few_runs_for(question))
        counts = {entry: min(count, most) for entry, count in counts.items()}
    runs = RandomRuns(question, [])
    untested = [entry for entry in answer.question.properties if entry.name in answer.untested]
    if untested and min(counts.values()) >= runs_of_a_holds(question):
        # These are also the runs that will test what holds already, and the cache remembers them.
        runs.properties = [*question.properties, *untested]
        answer.play(question, runs, runs_of_a_holds(question))
    # All properties share the first runs; those with a longer search go on.
    for count in sorted(set(counts.values()) - {0}):
        left = answer.open(question.properties)
        runs.properties = [entry for entry in left if counts[entry] >= count]
        answer.play(question, runs, count)
    left = answer.open(question.properties)
    if "evidence-agreement" in runs.violations and left and _is_unbounded(question):
        # Only agreement on evidence could have made a search of these lies feasible.
        answer.give_up(left, Resource.VIOLATION)


def _count_runs(question: Question, entry: Property, is_composed: Applies) -> int:
    """Return how many runs come before the search for ``entry``: more, the longer that is."""
    nodes = question.nodes
    cases = question.instances_count
    most = EXTRA_RUNS_FACTOR * runs_for(question)
    # With several samples, each further node makes a case about four times as large.
    size = cases * (4 ** max(0, nodes - 3) if question.samples > 1 else 1)
    if size >= most:
        return most  # Without the tests of the rules, which take seconds at this size.
    # In rounds, a violation that needs a late message leaves its case to a search of all nodes.
    if is_composed(question, entry) and (not has_rounds(question.network) or cases == 1):
        if size <= _SHORT_SEARCH and (question.samples == 1 or nodes <= 3):
            return 0
    elif _has_many_lies(question):
        size = max(size, most if _is_unbounded(question) else runs_for(question))
    return min(max(size, _FEWEST_RUNS, few_runs_for(question)), most)


def _has_many_lies(question: Question) -> bool:
    return question.nodes > 3 and question.has_liars


def _is_unbounded(question: Question) -> bool:
    """Return whether no option narrows the lies, so that a search of all nodes takes hours."""
    bounds = question.views, question.ballots, question.adversary_evidence
    return _has_many_lies(question) and bounds == (None,) * 3
