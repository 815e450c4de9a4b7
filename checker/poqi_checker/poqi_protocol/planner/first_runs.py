"""The random runs before a search: more of them, the longer that search would take."""

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.directed import (
    EXTRA_RUNS_FACTOR,
    RandomRuns,
    runs_for,
    runs_of_a_holds,
)
from poqi_checker.poqi_protocol.planner.partial_answer import Applies, PartialAnswer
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
    """Look for a violation of each property whose search would be long.

    ``is_composed`` tells whether that search would go one view at a time.
    """
    with answer.working_on("testing the rules"):
        counts = {entry: _count_runs(question, entry, is_composed) for entry in question.properties}
    if answer.limits.states is not None:
        most = max(answer.limits.states // _STATES_OF_A_RUN, runs_of_a_holds(question))
        counts = {entry: min(count, most) for entry, count in counts.items()}
    runs = RandomRuns(question, [])
    # All properties share the first runs; those with a longer search go on.
    usual = min(runs_for(question), max(counts.values()))
    for count in sorted({usual, *counts.values()} - {0}):
        left = answer.open(question.properties)
        runs.properties = [entry for entry in left if counts[entry] >= count]
        answer.play(question, runs, count)
        left = answer.open(question.properties)
        if "evidence-agreement" in runs.violations and left and _is_unbounded(question):
            # Only agreement on evidence could have made a search of these lies feasible.
            answer.give_up(left, Resource.VIOLATION)
            return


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
    return min(max(size, _FEWEST_RUNS, runs_of_a_holds(question)), most)


def _has_many_lies(question: Question) -> bool:
    return question.nodes > 3 and question.has_faulty_nodes and question.fault.forges


def _is_unbounded(question: Question) -> bool:
    """Return whether no option narrows the lies, so that a search of all nodes takes hours."""
    bounds = question.views, question.ballots, question.adversary_evidence
    return _has_many_lies(question) and bounds == (None,) * 3
