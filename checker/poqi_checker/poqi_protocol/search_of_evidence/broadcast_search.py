"""Search the broadcast of the profile ``synchronous`` with all nodes together, if they are few.

The search covers one sample, and is split by author: every honest node broadcasts every label once,
and the liars try all lies beside one of these patterns.  That is enough, since a node treats each
author and each sample by itself.  :mod:`..conformance.broadcast` checks this on the code.

The search repeats what the proof shows.  So a test makes it for the shipped rules, and a check only
for edited ones.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from poqi_checker.budget import Budget, ExhaustedError
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.question import Question, properties_named
from poqi_common.parallel import fork_context, in_background
from poqi_core.messages.prediction import ABSTAINS

_MOST_NODES = 4
"""With five nodes the search would take minutes, and the proof of Dolev and Strong stands in."""

_LABELS = 0, 1, ABSTAINS
_PROMISES = "validity", "evidence-agreement", "termination"


def searches_broadcast(question: Question) -> bool:
    """Return whether ``question`` is about an edited broadcast that is small enough to search."""
    is_small = question.config.has_broadcast and question.nodes <= _MOST_NODES
    return is_small and question.safeguards.are_rules_edited


def broadcast_holds(question: Question, budget: Budget) -> bool:
    """Return whether all honest nodes end with the same evidence, which has all their predictions.

    A search that has passed is remembered on disk until the source code changes.

    Raises:
        ExhaustedError: ``budget`` is used up.
    """
    return all(map(_search_within(budget), _parts(question)))


@contextmanager
def searching_ahead(question: Question, workers: int) -> Iterator[None]:
    """Let a worker fill the cache of :func:`broadcast_holds`, from the last part to the first."""
    if workers < 2 or fork_context() is None or not searches_broadcast(question):
        yield
        return
    parts = reversed([*_parts(question)])
    with in_background(lambda: all(map(_search_within(Budget()), parts)), workers):
        yield


def _search_within(budget: Budget) -> Callable[[Question], bool]:
    @cached_on_disk
    def keeps_promises(part: Question) -> bool:
        # Lazy import: the result is usually in the cache.
        from poqi_checker.poqi_protocol.all_nodes.engine import explore

        (found,) = explore(part, next(part.instances()), [part.properties], budget, {})
        if budget.exhausted is not None:
            raise ExhaustedError
        return all(one in (Status.HOLDS, Status.VACUOUS) for one in found.findings.values())

    return keeps_promises


def _parts(question: Question) -> Iterator[Question]:
    for placement in question.placements:
        for shift in range(len(_LABELS)):
            pattern = tuple(
                None if node in placement else _LABELS[(node + shift) % len(_LABELS)]
                for node in range(question.nodes)
            )
            yield Question(
                question.nodes,
                question.faults,
                question.readings,
                question.network,
                predictions=(pattern,),
                adversary_labels=1 if shift else None,
                properties=properties_named(_PROMISES),
            )
