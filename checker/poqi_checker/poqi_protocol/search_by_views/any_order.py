"""Check a property of one sample for every order of the primaries at once.

Which labels a view can decide depends only on how many nodes predict each label, and on what its
primary predicts.  So a few views give all labels that any run can decide.  One node alone then
gives all records with these labels.  If no two of these records violate a property, it holds
(``docs/design/search-by-views.md``).
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache, reduce
from itertools import product
from operator import or_

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.cache import search_cached_on_disk
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.poqi_protocol.results.verdicts import SearchSize
from poqi_checker.poqi_protocol.search_by_views.engine import SearchByViews, engine_for
from poqi_checker.poqi_protocol.search_by_views.nodes import explored_view
from poqi_checker.poqi_protocol.search_by_views.transitions import concrete_events, ways_to_leave
from poqi_checker.poqi_protocol.search_by_views.view import ExploredView, Group, ViewResult
from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.prediction import Label
from poqi_core.node.state import finished, initial
from poqi_core.properties import Property
from poqi_core.step import step


def holding_in_any_order(
    instances: Sequence[Instance], properties: Sequence[Property]
) -> tuple[list[Property], SearchSize]:
    """Return the ``properties`` that hold in ``instances``, however their nodes are numbered.

    The size of their common search is returned with them.  The properties must be pairwise, and the
    rules must meet the premises of the engine.
    """
    left, records_of = list(properties), cache(_records_of)
    facets = reduce(or_, (entry.facets for entry in properties))
    searches: dict[Hashable, SearchSize] = {}
    for instance in instances:
        predicted = instance.predicted_by_honest
        asked = [entry for entry in left if entry.premise(predicted)]
        if not asked:
            continue
        labels, searches[instance] = _decidable(instance)
        ends = {None, *labels}
        bounds = replace(instance, predicted=((0,) * instance.config.nodes,))
        reached = set[tuple[Label | None, Record]]()
        for label in set(predicted[0].values()):
            alone = engine_for(instance), bounds, label, facets
            found, searches[alone] = records_of(*alone)
            reached |= {(decided, record) for decided, record in found if decided in ends}
        if ends != {decided for decided, _ in reached}:
            return [], SearchSize()  # One node alone cannot do what a view says that it can.
        records = {record for _, record in reached}
        nodes = instance.honest[:2]
        for entry in asked:
            pairs = (
                dict(zip(nodes, two, strict=True)) for two in product(records, repeat=len(nodes))
            )
            if any(guarded(entry).violation(pair, predicted) for pair in pairs):
                left.remove(entry)
    return left, SearchSize.total(searches.values())


@search_cached_on_disk
def decides_one_label(instance: Instance) -> SearchSize | None:
    """Show that all views of the one sample of ``instance`` decide at most one label; else None."""
    labels, visited = _decidable(instance)
    return visited if len(labels) <= 1 else None


def keeps_in_step(instance: Instance) -> bool:
    """Return whether no view of the one sample lets a node decide, and another reject the primary.

    Nodes that begin such a sample in the same view also begin the next one in the same view.
    """
    ends = (_list_ends([result]) for _, view in _views(instance) for result in view.results)
    return not any(None in together and len(together) > 1 for together in ends)


def avoids_conflict(instance: Instance) -> bool:
    """Return whether too few primaries can be rejected for a conflict, in whichever order."""
    (row,), config = instance.predicted, instance.config
    rejected = sum(
        row.count(label) for label, view in _views(instance) if None in _list_ends(view.results)
    )
    return rejected < min(config.conflict_after, config.nodes)


def _decidable(instance: Instance) -> tuple[set[Label], SearchSize]:
    """Return the labels that a view can decide with any kind of primary, and the searches' size."""
    views = [view for _, view in _views(instance)]
    labels = {label for view in views for label in _list_ends(view.results) if label is not None}
    return labels, SearchSize.total(view.visited for view in views)


def _views(instance: Instance) -> Iterator[tuple[Label | None, ExploredView]]:
    """Yield each label that a primary can predict, None for a liar, with the view that it leads.

    All nodes enter it with their predictions, as fewer nodes or nodes that wait can do no more.
    """
    (row,), views = instance.predicted, engine_for(instance).explored_views
    groups = {
        node: Group(label, classified=True, remembers_proposal=False)
        for node, label in instance.predicted_by_honest[0].items()
    }
    for label in dict.fromkeys(row):
        view_index = (row.index(label) - instance.start_view) % len(row)
        yield label, explored_view(views, instance, view_index, groups)[0]


def _list_ends(results: Iterable[ViewResult]) -> set[Label | None]:
    """Return the labels that nodes can decide, and None if one can reject the primary."""
    nodes = (options for result in results for group in result.options for options in group)
    return {leave.label for options in nodes for leave in options if leave is not None}


def _records_of(
    engine: SearchByViews, bounds: Instance, label: Label, facets: Facet
) -> tuple[set[tuple[Label | None, Record]], SearchSize]:
    """Lead each node that predicts ``label`` through all views, on the protocol's code.

    Returns:
        What it has recorded after each view, with the label that it has decided there, if any;
        and the size of the search.
    """
    config, limits = bounds.config, bounds.run("", ())
    found: set[tuple[Label | None, Record]] = {(None, Record())}
    queue = [(initial(config, node, limits.start_view), Record()) for node in range(config.nodes)]
    seen, transitions = set(queue), 0
    for start, before in queue:
        check_budget()
        if finished(config, start) or not limits.is_within_limits(start):
            continue
        group = Group(label, start.prediction is not None, remembers_proposal=False)
        role = engine.explored_views.role(
            group, is_primary=config.primary(start.view) == start.node
        )
        for leave, events in ways_to_leave(role, classified=group.classified).items():
            state, record = start, before
            for event in concrete_events(config, start, label, events):
                state, outputs = step(config, state, event)
                record = extend_record(record, outputs, state, facets)
            found.add((leave.label, record))
            transitions += 1
            if (state, record) not in seen:
                seen.add((state, record))
                queue.append((state, record))
    return found, SearchSize(len(queue), transitions)
