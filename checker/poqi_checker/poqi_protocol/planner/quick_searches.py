"""Which searches take no longer than the random runs that would otherwise come before them.

Only few runs come before such a search.  The estimate changes the order of the methods, and no
verdict: if the search leaves a property open, the other runs follow.
"""

from poqi_checker.poqi_protocol.compositional.conditions import obstacle_to_composition
from poqi_checker.poqi_protocol.planner.directed import EXTRA_RUNS_FACTOR, runs_for
from poqi_checker.poqi_protocol.planner.engines import shares_rounds
from poqi_checker.question import Question
from poqi_common.core_edits import edited_rules
from poqi_core.properties import Property

_MOST_NODES = 5
"""With more nodes, a single case can take seconds."""


def is_quick_with_all_nodes(question: Question) -> bool:
    """Return whether a search of all nodes is quick, as no lie and no loss multiplies the runs."""
    return shares_rounds(question) and question.network == "rounds" and _is_small(question)


def is_quick_by_views(question: Question, entry: Property) -> bool:
    """Return whether the engine ``composed`` is the quickest search for ``entry``, and is quick."""
    if not _is_small(question) or is_quick_with_all_nodes(question):
        return False
    return obstacle_to_composition(question, entry) is None


def _is_small(question: Question) -> bool:
    is_open = question.predictions is None and question.named_engine is None
    if not is_open or question.nodes > _MOST_NODES or edited_rules():
        return False
    # Without a crash, a case of two samples takes about as long as a random run or two.
    size: int = question.instances_count * 4 ** max(0, question.samples - 2)
    if question.fault.crashes:
        size *= 10 ** (max(1, question.nodes - 3) * question.faulty_count)
    return size <= EXTRA_RUNS_FACTOR * runs_for(question)
