"""Check a property of one sample for every order of the primaries at once.

Which labels a view can decide depends only on how many nodes predict each label, and on what its
primary predicts.  So a few views give all labels that any run can decide.  One node alone then
gives all records with these labels.  If no two of these records violate a property, it holds
(``docs/design/engine-composed.md``).
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, reduce
from itertools import product
from operator import or_

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.compositional.engine import ComposedEngine, engine_for
from poqi_checker.poqi_protocol.compositional.nodes import explored_view
from poqi_checker.poqi_protocol.compositional.transitions import concrete_events, ways_to_leave
from poqi_checker.poqi_protocol.compositional.view import Group
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.prediction import Label
from poqi_core.node.state import finished, initial
from poqi_core.properties import Property
from poqi_core.step import step


def holding_in_any_order(
    instances: Sequence[Instance], properties: Sequence[Property]
) -> list[Property]:
    """Return the ``properties`` that hold in ``instances``, however their nodes are numbered.

    The properties must be pairwise, and the rules must meet the premises of the engine.
    """
    left, records_of = list(properties), cache(_records_of)
    facets = reduce(or_, (entry.facets for entry in properties))
    for instance in instances:
        predicted = instance.predicted_by_honest
        asked = [entry for entry in left if entry.premise(predicted)]
        if not asked:
            continue
        ends = {None, *_decidable(instance)}
        bounds = replace(instance, predicted=((0,) * instance.config.nodes,))
        reached = {
            (decided, record)
            for label in set(predicted[0].values())
            for decided, record in records_of(engine_for(instance), bounds, label, facets)
            if decided in ends
        }
        if ends != {decided for decided, _ in reached}:
            return []  # One node alone cannot do what a view says that it can.
        records = {record for _, record in reached}
        nodes = instance.honest[:2]
        for entry in asked:
            pairs = (
                dict(zip(nodes, two, strict=True)) for two in product(records, repeat=len(nodes))
            )
            if any(guarded(entry).violation(pair, predicted) for pair in pairs):
                left.remove(entry)
    return left


@cached_on_disk
def decides_one_label(instance: Instance) -> bool:
    """Return whether all views of the one sample of ``instance`` can decide at most one label."""
    return len({*_decidable(instance)} - {None}) <= 1


def _decidable(instance: Instance) -> Iterator[Label | None]:
    """Yield how nodes can leave a view, with each kind of primary.

    All nodes enter it with their predictions, as fewer nodes or nodes that wait can do no more.
    """
    (row,), views = instance.predicted, engine_for(instance).explored_views
    groups = {
        node: Group(label, classified=True, remembers_proposal=False)
        for node, label in instance.predicted_by_honest[0].items()
    }
    for primary in map(row.index, dict.fromkeys(row)):
        view_index = (primary - instance.start_view) % len(row)
        explored, _ = explored_view(views, instance, view_index, groups)
        for result in explored.results:
            for options in (node for group in result.options for node in group):
                yield from (leave.label for leave in options if leave is not None)


def _records_of(
    engine: ComposedEngine, bounds: Instance, label: Label, facets: Facet
) -> set[tuple[Label | None, Record]]:
    """Lead each node that predicts ``label`` through all views, on the protocol's code.

    Returns:
        What it has recorded after each view, with the label that it has decided there, if any.
    """
    config, limits = bounds.config, bounds.run("", ())
    found: set[tuple[Label | None, Record]] = {(None, Record())}
    queue = [(initial(config, node, limits.start_view), Record()) for node in range(config.nodes)]
    seen = set(queue)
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
            if (state, record) not in seen:
                seen.add((state, record))
                queue.append((state, record))
    return found
