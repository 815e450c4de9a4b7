"""The checker finds the same liveness violations as a plain reference search.

The tests check ``in_the_end`` and ``leads_to`` on random protocols.  The counterexamples must be as
long as those of ``plain_explorer.py``, which is slow but easy to review.
"""

from collections.abc import Callable, Sequence
from random import Random

import networkx as nx
import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code
from poqi_checker.engine.transition_table import Tables
from poqi_custom.engine.hybrid import FastSearch
from poqi_custom.properties.liveness import (
    LabellingObserver,
    LivenessProperty,
    check_liveness,
)
from tests.checker.helpers.plain_explorer import PlainExplorer, World
from tests.checker.helpers.random_system import LETTERS, ForgetfulObserver, Occurrence, RandomSystem
from tests.soaking import seed_range


def random_condition(random: Random, processes: int) -> Callable[[Sequence[str]], bool]:
    one, letter, wanted = random.randrange(processes), random.choice(LETTERS), random.random()
    return lambda seen: (letter in seen[one]) == (wanted < 0.5)


def ends(event: Occurrence) -> bool:
    return event.number == 5


def least_steps(plain: PlainExplorer, wanted: LivenessProperty[str]) -> tuple[int | None, bool]:
    """Find the shortest counterexample to a liveness property by a plain search.

    Returns ``(steps, leaves_bounds)``: the number of steps until the run ends or enters a cycle
    (None without a counterexample), and whether some run leaves the bounds of the search before the
    property is satisfied.
    """
    system = plain.system

    def true(condition: Callable[[Sequence[str]], bool], world: World) -> bool:
        return condition([local.seen for local in world])

    steps = {
        world: [(one, after) for one, after in plain.successors(world) if after != world]
        for world in plain.depths
    }
    unkept = nx.DiGraph()
    unkept.add_nodes_from(world for world in steps if not true(wanted.effect, world))
    for world in list(unkept):
        unkept.add_edges_from((world, after) for _, after in steps[world] if after in unkept)
    sources = {
        world: plain.depths[world]
        for world in unkept
        if (plain.depths[world] == 0 if wanted.cause is None else true(wanted.cause, world))
    }
    costs: dict[World, int] = {}
    for source, depth in sources.items():
        for world, further in nx.single_source_shortest_path_length(unkept, source).items():
            costs[world] = min(depth + further, costs.get(world, depth + further))
    covered = {
        world: all(
            map(system.in_scope, system.processes, [local.state for local in world], strict=False)
        )
        for world in costs
    }
    lasting = nx.DiGraph()
    lasting.add_nodes_from(costs)
    for world in costs:
        lasting.add_edges_from(
            (world, after) for one, after in steps[world] if after in costs and not ends(one.event)
        )
    found = []
    # A counterexample stays in one component forever.  By weak fairness, a progress event that is
    # enabled throughout the component must also occur within it.
    for component in nx.strongly_connected_components(lasting):
        kept_going = {
            world: [pair for pair in steps[world] if not ends(pair[0].event)] for world in component
        }
        owed = set.intersection(
            *({one for one, _ in pairs if one.event.progress} for pairs in kept_going.values())
        )
        made = {one for pairs in kept_going.values() for one, after in pairs if after in component}
        if owed <= made and all(covered[world] for world in component):
            found += [costs[world] for world in component]
    return min(found, default=None), not all(covered.values())


@pytest.mark.slow  # Runs a search.
def test_violated_liveness_properties_are_those_of_a_simple_search(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    broken = for_ever = 0
    monkeypatch.setattr(level_work, "_FEWEST_STATES", 3)
    monkeypatch.setattr(level_work, "_CALLS_A_STATE", 10**9)
    monkeypatch.setattr(level_work, "_STATES_BEFORE_LIVENESS", 0)
    monkeypatch.setattr(machine_code, "are_ready", lambda **kind: True)

    for seed in seed_range(ci=60, soak=1_000):
        random = Random(seed)
        system = RandomSystem(random)
        observer = ForgetfulObserver("last", ())
        plain = PlainExplorer(system, observer)
        processes = len(system.processes)
        liveness = {
            "in the end": LivenessProperty(None, random_condition(random, processes)),
            "leads to": LivenessProperty(
                random_condition(random, processes), random_condition(random, processes)
            ),
        }
        expected = {name: least_steps(plain, wanted) for name, wanted in liveness.items()}
        for compiles in False, True:
            labelling, runs = LabellingObserver(observer, liveness, ()), []
            tables = Tables(system, cycles=True)
            search = FastSearch(tables, labelling, for_liveness=True, compiles=compiles)
            explored = search.explore(Budget(), {})
            found = check_liveness(explored, search, liveness, ends, Budget(), runs.append)
            for name, (steps, beyond) in expected.items():
                one = next((run for run in runs if run.property_name == name), None)
                assert (one and len(one.deliveries)) == steps
                assert (name in found.unknown) == (one is None and beyond)
                broken += one is not None
                for_ever += one is not None and bool(one.for_ever)
    assert broken > 30
    assert for_ever > 4
