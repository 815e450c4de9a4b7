"""The ``views`` engine finds the same records, violations and worst cases as a full search.

The engine explores each view of the published protocol separately, and joins the views into runs.
A full search explores all nodes together, in every order of events.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence, Set
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import combinations, islice
from random import Random

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.poqi_protocol.analyses.worst_case import (
    PublishedProtocol,
    by_frequency,
    labels_after_conflict,
)
from poqi_checker.poqi_protocol.search_by_views.engine import SearchByViews
from poqi_checker.poqi_protocol.search_by_views.samples import SeveralSamplesViews
from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_property
from poqi_core.history import Record
from poqi_core.properties import PROPERTIES, Property, property_named
from poqi_core.readings import PAPER
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run
from tests.checker.helpers.random_questions_for_views import (
    questions_for_views,
    questions_for_views_of_two_samples,
)
from tests.checker.helpers.silent_observer import SilentObserver
from tests.soaking import in_soak, scaled, seed_range

type Records = tuple[Record, ...]
"""The record of each honest node, in ascending order of the nodes."""


@dataclass
class Flat:
    """The result of a full search of one instance."""

    question: Question
    instance: Instance
    records: set[Records]
    """The records of the honest nodes in each reachable state."""
    stuck: set[Records]
    """The records in the states in which no honest node can take a step."""

    def breaks(self, entry: Property) -> bool:
        predicted = self.instance.predicted_by_honest
        return any(
            entry.violation(dict(zip(self.instance.honest, seen, strict=True)), predicted)
            is not None
            for seen in (self.stuck if entry.when_stuck else self.records)
        )


def unreduced(questions: Iterator[Question], states: int) -> Iterator[Flat]:
    """Yield the full search of each question that has at most ``states`` states."""
    for question in questions:
        (instance,) = question.instances()
        silent_observer = SilentObserver(RecordObserver(instance, PROPERTIES))
        network = Interleavings(Tables(PoqiSystem(instance)), silent_observer)
        seen_in = network.processes.seen
        full = Search(network)
        if full.explore(Budget(states=states), {}).complete:
            seen = {tuple(seen_in(state)) for state in full.costs}
            stuck = {tuple(seen_in(state)) for state in full.costs if network.is_stuck(state)}
            yield Flat(question, instance, seen, stuck)


@lru_cache(maxsize=1)
def engine_for(instance: Instance) -> SearchByViews:
    named = max(label for row in instance.predicted for label in row if label is not None)
    return SearchByViews(instance.config, max(instance.labels, named + 1))


def assert_same_verdicts(flat: Flat) -> set[str]:
    asked = [entry for entry in PROPERTIES if not obstacle_in_property(flat.question, entry)]
    found = engine_for(flat.instance).explore(flat.instance, asked, Budget())
    runs = {name: run for name, run in found.findings.items() if isinstance(run, Run)}
    assert found.covered is None
    assert set(runs) == {entry.name for entry in asked if flat.breaks(entry)}, flat.question
    for name, run in runs.items():
        entry, execution = property_named(name), Execution(run)
        for delivery in run.deliveries:
            assert entry.when_stuck or execution.violation(entry) is None
            execution.perform(delivery)
        assert execution.violation(entry) is not None
        assert not entry.when_stuck or next(execution.honest_steps(), None) is None
    return set(runs)


def assert_same_worst_case(flat: Flat) -> None:
    """Assert that :class:`.PublishedProtocol` and a full search find the same worst case.

    For example, both must agree on the labels that an honest node can be made to decide.
    """
    question, instance = flat.question, flat.instance
    (pattern,) = instance.predicted
    first = instance.start_view % question.nodes
    plain, names = by_frequency((*pattern[first:], *pattern[:first]))
    protocol = PublishedProtocol(question.nodes, question.faults, question.readings)
    attained = protocol.worst_case_from_view_0(plain).renamed(names)

    predicted = set(instance.predicted_by_honest[0].values())
    decided, conflict, differ = set(), False, False
    for seen in flat.records:
        labels = {entry.label for record in seen for entry in record.history}
        conflicts = sum(bool(record.conflicts) for record in seen)
        decided |= labels
        conflict |= conflicts > 0
        differ |= len(labels) > 1 or (conflicts > 0 and bool(labels))
        differ |= conflicts > 1 and None in pattern
    if conflict:
        decided |= labels_after_conflict(pattern)
    assert attained.labels == decided & predicted
    assert attained.every_label == bool(decided - predicted)
    assert attained.differ == differ
    assert attained.conflict == conflict
    assert attained.blocked == any(
        not record.history and not record.conflicts for seen in flat.stuck for record in seen
    )


@pytest.mark.slow
def test_composed_views_give_the_verdicts_of_the_unreduced_engine_in_small_cases() -> None:
    flats = islice(unreduced(questions_for_views(200, 3), 300), 3)
    assert {name for flat in flats for name in assert_same_verdicts(flat)}


@pytest.mark.slow
def test_composed_views_show_what_the_unreduced_engine_sees() -> None:
    seeds = seed_range(ci=14, soak=40, first=200)
    most_nodes, states = scaled(ci=(3, 300), soak=(4, 1_500))
    violated: set[str] = set()
    certified = 0
    flats = islice(unreduced(questions_for_views(seeds.start, most_nodes), states), len(seeds))
    for flat in flats:
        violated.update(assert_same_verdicts(flat))
        question = flat.question
        up_to_a_conflict = question.views_a_sample == question.config.conflict_after
        if up_to_a_conflict and question.readings.reward_when == "decided":
            assert_same_worst_case(flat)
            certified += 1
    assert {"acceptance", "decided-validity", "unanimity"} <= violated
    assert certified > 5


def covers(found: Records, missing: Records, watched: Collection[int]) -> bool:
    """Return whether a state found by the ``views`` engine subsumes a state that it omits.

    Args:
        found: the record of each honest node in the state that the engine finds.
        missing: the record of each honest node in the state that the engine leaves out.
        watched: the indices of the honest nodes whose whole record the engine keeps.  For the other
            nodes it keeps only the conflict samples.
    """
    # A watched node's record in ``found`` must extend its record in ``missing``.  But an extra
    # conflict sample could hide a violation, as ``total-order`` ignores these samples.
    return all(
        set(mine.conflicts) <= set(theirs.conflicts)
        if index not in watched
        else mine.conflicts == theirs.conflicts
        and all(part[: len(less)] == less for part, less in zip(mine, theirs, strict=True))
        for index, (mine, theirs) in enumerate(zip(found, missing, strict=True))
    )


def assert_shown(instance: Instance, everything: Set[Records], watched: Collection[int]) -> None:
    """Compare the records that the ``views`` engine finds with those in ``everything``.

    The engine may omit a state if it finds another one that subsumes it (:func:`covers`).

    Args:
        instance: the instance that the engine explores.
        everything: the records of the honest nodes in each reachable state.
        watched: the indices of the honest nodes whose whole record the engine keeps.  For the other
            nodes it keeps only the conflict samples.
    """
    views = SeveralSamplesViews(engine_for(instance).explored_views, instance)
    search = views.watching([instance.honest[index] for index in watched])
    composed = set(map(search.records, search.reached()))
    seen = {
        tuple(
            record if index in watched else Record(conflicts=record.conflicts)
            for index, record in enumerate(records)
        )
        for records in everything
    }
    assert composed <= seen, instance
    # Index by the watched nodes' conflict samples, since ``covers`` requires them to be equal.
    alike = defaultdict[tuple[object, ...], list[Records]](list)
    for one in composed:
        alike[tuple(one[index].conflicts for index in watched)].append(one)
    for records in seen - composed:
        candidates = alike[tuple(records[index].conflicts for index in watched)]
        assert any(covers(one, records, watched) for one in candidates), instance


@pytest.mark.slow  # Runs a search.
def test_two_samples_show_what_the_unreduced_engine_sees() -> None:
    """With two samples, the ``views`` engine finds the same records as a full search."""
    violated: set[str] = set()
    number, states = scaled(ci=(4, 600), soak=(12, 1_500))
    flats = islice(unreduced(questions_for_views_of_two_samples(0), states), number)
    for flat in flats:
        indices = range(len(flat.instance.honest))
        for many in (1, 2, len(indices)):
            for watched in combinations(indices, many):
                assert_shown(flat.instance, flat.records, watched)
        violated.update(assert_same_verdicts(flat))
    assert "agreement" in violated


def test_the_search_goes_as_the_example_in_several_samples_says() -> None:
    alike = ((None, 0, 0), (None, 0, 0))
    (instance,) = Question(
        3, 1, PAPER, predictions=alike, samples=2, network="asynchronous"
    ).instances()
    search = SeveralSamplesViews(engine_for(instance).explored_views, instance).watching((1, 2))
    steps = [
        (len(search.stages(state)), [len(record.history) for record in search.records(state)])
        for state in search.reached()
    ]
    assert steps == [
        (0, [0, 0]),
        *((1, [0, 0]), (1, [1, 1])),
        *((2, [1, 1]), (2, [2, 2])),
        (3, [2, 2]),
    ]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("nodes", "samples", "seeds"),
    # In seed 79, a node that begins a sample in a later view also begins the next sample later.
    [
        (4, 3, [79]),
        (4, 2, seed_range(ci=1, soak=10)),
        *in_soak((3, 3, range(100, 110)), (5, 2, range(100, 110)), (4, 3, range(8))),
    ],
)
def test_all_that_two_nodes_can_do_is_found_without_records_of_the_others(
    nodes: int, samples: int, seeds: Sequence[int]
) -> None:
    """Even if the engine keeps full records of only two nodes, it finds all that these two can do.

    A full search would take too long here.  The reference is therefore the same engine, set to keep
    the full record of every honest node.
    """
    for seed in seeds:
        random = Random(seed)
        byzantine = random.choice((None, *range(nodes)))
        patterns = tuple(
            tuple(None if node == byzantine else random.choice((0, 0, 1)) for node in range(nodes))
            for _ in range(samples)
        )
        readings = replace(PAPER, conflict_after=random.choice(("N", 1, 2)) if samples > 2 else "N")
        question = Question(
            nodes, 1, readings, predictions=patterns, samples=samples, network="asynchronous"
        )
        (instance,) = question.instances()
        views = SeveralSamplesViews(engine_for(instance).explored_views, instance)
        whole = views.watching(instance.honest)
        everything = set(map(whole.records, whole.reached()))
        for watched in combinations(range(len(instance.honest)), 2):
            assert_shown(instance, everything, watched)
