"""Show that a node decides its samples in order, by exploring one that may receive anything.

Single views need this if there are several samples.  The search takes one step for each view, by
the node's automaton (:mod:`.node`), whose guards it ignores.

A node remembers rewards and labels, in very many combinations.  They choose the label of a conflict
sample, but not when it is finished.  So the search follows only one of the states that differ in
them.  Random runs test that: if one reaches what the search has not, the search says nothing
(``docs/design/search-by-views.md``).
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import count
from random import Random
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.cache import search_cached_on_disk
from poqi_checker.poqi_protocol.results.tested_in_ci import is_premise_tested
from poqi_checker.poqi_protocol.results.verdicts import SearchSize
from poqi_checker.poqi_protocol.search_by_views.engine import engine_for
from poqi_checker.poqi_protocol.search_by_views.node import Leave, ViewEvent
from poqi_checker.poqi_protocol.search_by_views.transitions import concrete_events, ways_to_leave
from poqi_checker.poqi_protocol.search_by_views.view import Group
from poqi_core.config import Config
from poqi_core.messages.prediction import Batch, Label, label_of
from poqi_core.node.state import NodeState, finished, initial
from poqi_core.node.step_outputs import Conflicted, Decided, Output, Undecided
from poqi_core.step import step

_RANDOM_VIEWS = 4_000
"""How many views the random runs pass through in all."""
_CHANCES_TO_DECIDE = 0.0, 0.0, 0.3, 1.0
"""The probability that a random run decides in a view; each sample draws one of these."""


class _BetweenViews(NamedTuple):
    """A node between two views.

    Attributes:
        is_orderly: True while it has left each sample with the label of its view, or as a conflict
            sample once that was due, and has finished no others but conflict samples.
    """

    state: NodeState
    is_orderly: bool = True

    def without_labels(self) -> Hashable:
        """Return what is left without the node's rewards and labels."""
        state = self.state
        # A primary begins its view with its own prediction collected.
        log = state.log._replace(collected=())
        bare = state._replace(prediction=None, rewards=(), log=log, heard=(), conflicts=())
        conflicts = tuple(conflict.sample for conflict in state.conflicts)
        return bare, state.prediction is None, conflicts, self.is_orderly


@search_cached_on_disk
def decides_in_order(asked: tuple[Instance, tuple[int, ...]]) -> SearchSize | None:
    """Show that nodes decide all but their conflict samples in order, each as a view ends.

    ``asked`` is an instance and the nodes.  Of the instance, only the configuration, the bounds and
    the number of labels matter.  None means that it is not certain.
    """
    instance, nodes = asked
    alone = _NodeAlone(instance)
    reached, transitions = set[Hashable](), 0
    queue = [alone.start(node) for node in nodes]
    for here in queue:
        if not here.is_orderly:
            return None
        if alone.goes_on(here):
            for leave in alone.ways(here, 0):
                after = alone.after(here, 0, leave)
                transitions += 1
                if after.without_labels() not in reached:
                    reached.add(after.without_labels())
                    queue.append(after)
    visited = SearchSize(len(queue), transitions)
    if is_premise_tested("random views", asked):
        return visited
    drawn = zip(range(_RANDOM_VIEWS), alone.random_views(nodes), strict=False)
    return visited if all(after.without_labels() in reached for _, after in drawn) else None


def _is_orderly(
    config: Config, before: NodeState, leave: Leave, facts: Sequence[Output], after: NodeState
) -> bool:
    waiting = {conflict.sample for conflict in before.conflicts}
    declared = {one.sample for one in facts if isinstance(one, Conflicted)}
    decided = [one[:2] for one in facts if isinstance(one, Decided) and one.sample not in waiting]
    undecided = {one.sample for one in facts if isinstance(one, Undecided)}
    is_conflict = leave.label is None and after.view - before.opened >= config.conflict_after
    is_over = leave.label is not None or is_conflict
    return (
        decided == ([] if leave.label is None else [(before.sample, leave.label)])
        and declared == ({before.sample} if is_conflict else set())
        and undecided <= waiting | declared
        and (after.view, after.sample) == (before.view + 1, before.sample + is_over)
        and after.opened == (after.view if is_over else before.opened)
        and {conflict.sample for conflict in after.conflicts} <= waiting | declared
    )


class _NodeAlone:
    """The steps of a node from view to view, if any message can arrive."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._bounds = instance.run("", ())
        self._engine = engine_for(instance)
        self._ways: dict[tuple[Group, bool], dict[Leave, tuple[ViewEvent, ...]]] = {}

    def start(self, node: int) -> _BetweenViews:
        return _BetweenViews(initial(self._instance.config, node, self._instance.start_view))

    def goes_on(self, here: _BetweenViews) -> bool:
        is_over = finished(self._instance.config, here.state)
        return not is_over and self._bounds.is_within_limits(here.state)

    def ways(self, here: _BetweenViews, label: Label) -> dict[Leave, tuple[ViewEvent, ...]]:
        """Return each way to leave the next view, with its events; the node predicts ``label``."""
        state = here.state
        group = Group(label, state.prediction is not None, remembers_proposal=True)
        is_primary = self._instance.config.primary(state.view) == state.node
        if (group, is_primary) not in self._ways:
            role = self._engine.explored_views.role(group, is_primary=is_primary)
            self._ways[group, is_primary] = ways_to_leave(role, classified=group.classified)
        return self._ways[group, is_primary]

    def after(self, here: _BetweenViews, label: Label, leave: Leave) -> _BetweenViews:
        """Return the node after it has left the next view by ``leave``."""
        check_budget()
        config, state, facts = self._instance.config, here.state, list[Output]()
        for event in concrete_events(config, state, label, self.ways(here, label)[leave]):
            state, outputs = step(config, state, event)
            facts += outputs
        is_orderly = here.is_orderly and _is_orderly(config, here.state, leave, facts, state)
        return _BetweenViews(state, is_orderly)

    def random_views(self, nodes: Sequence[int]) -> Iterator[_BetweenViews]:
        """Yield the node after each view of endless random runs, with any labels."""
        random = Random(0)
        for number in count():
            here = self.start(nodes[number % len(nodes)])
            chances = [random.choice(_CHANCES_TO_DECIDE) for _ in self._instance.predicted]
            while self.goes_on(here):
                own = here.state.prediction
                assert not isinstance(own, Batch), "the published protocol has no batches"
                label = random.randrange(self._engine.labels) if own is None else label_of(own)
                decides = random.random() < chances[here.state.sample]
                ways = list(self.ways(here, label))
                wanted = [leave for leave in ways if (leave.label is not None) == decides]
                if not ways:
                    break
                here = self.after(here, label, random.choice(wanted or ways))
                yield here
            if number > _RANDOM_VIEWS:
                return
