"""Termination: the checker finds runs in which some node never decides.

If nodes can exceed the bounds of the question, the verdict is undetermined.

The verdicts are compared with a plain search, the *oracle*.  It finds all states in which some node
is undecided, and tests whether a run can stay in these states forever.  The run must be weakly fair
(``WF`` in TLA+): an event that stays enabled eventually happens.
"""

from collections.abc import Hashable
from dataclasses import replace
from itertools import count
from random import Random

import networkx as nx
import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, PAPER, Readings
from poqi_core.runs.run import Run
from tests.checker.helpers.plain_explorer import PlainExplorer, World
from tests.checker.helpers.random_questions import random_question
from tests.soaking import scaled

TERMINATION = property_named("termination")
INTEGRITY = property_named("integrity")
NETWORKS = ("rounds", "asynchronous")


def ask(
    pattern: str,
    network: str = "rounds",
    readings: Readings = PAPER,
    *,
    faults: int = 1,
    views: int | None = None,
    engine: str = "reduced",
) -> PropertyResult:
    predictions = parse_patterns(pattern)
    question = Question(
        len(predictions[0]),
        faults,
        readings,
        network=network,
        engine=engine,
        predictions=predictions,
        samples=len(predictions),
        views=views,
        properties=(TERMINATION,),
    )
    return answer(question).results[0]


def run_of(result: PropertyResult) -> Run:
    assert result.verdict.value == "violated"
    assert result.run is not None
    return result.run


class TestStuckStates:
    @pytest.mark.slow  # Runs a search.
    @pytest.mark.parametrize("network", NETWORKS)
    def test_a_silent_primary_stops_everybody_who_has_no_time_out(self, network: str) -> None:
        assert len(run_of(ask("?AAA", network)).deliveries) == 3

    @pytest.mark.slow  # Runs a search.
    @pytest.mark.parametrize("network", NETWORKS)
    @pytest.mark.parametrize("pattern", ["AAAA", "AAAB", "BAAA"])
    def test_three_of_four_that_agree_decide(self, network: str, pattern: str) -> None:
        assert ask(pattern, network).verdict.value == "holds"


class TestBounds:
    @pytest.mark.parametrize("network", NETWORKS)
    @pytest.mark.parametrize("engine", ["reduced", "plain"])
    def test_a_bound_that_was_hit_is_neither_success_nor_a_dead_end(
        self, network: str, engine: str
    ) -> None:
        """Two of four nodes disagree with the primary, so all move to the second view.

        The second view is beyond the bounds of the question, so the verdict is undetermined.
        """
        result = ask("AABB", network, views=1, engine=engine)
        assert (result.verdict.value, result.beyond) == ("undetermined", True)

    @pytest.mark.slow  # Compiles the search.
    def test_the_compiled_engine_sees_the_bound_as_well(self) -> None:
        pytest.importorskip("numba")
        assert ask("AABB", "asynchronous", views=1, engine="fast").beyond

    @pytest.mark.slow
    def test_ballots_can_be_changed_for_ever_so_termination_is_asked_by_name(self) -> None:
        """By default, it is checked within few lies in rounds, or else under partial synchrony."""
        asked = {
            (network, most): TERMINATION
            in Question(
                4, 1, HARDENED, network=network, adversary_evidence=most, samples=1
            ).properties
            for network in NETWORKS
            for most in (1, None)
        }
        assert {case for case, is_asked in asked.items() if is_asked} == {
            ("rounds", 1),
            ("asynchronous", None),
        }
        assert Question(4, 1, HARDENED, samples=1).assumes_timely(TERMINATION)
        result = ask("AAA", "asynchronous", HARDENED, faults=0)
        assert (result.verdict.value, result.beyond) == ("undetermined", True)

    @pytest.mark.slow
    def test_a_bound_that_no_run_gets_to_matters_to_nobody(self) -> None:
        assert ask("AAAA", "asynchronous", views=1).verdict.value == "holds"


def stays_undecided[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
    plain: PlainExplorer[State, Event, Message, Shown, Seen],
    undecided: set[World[State, Message, Seen]],
) -> bool:
    """Return whether some fair run eventually stays within the states ``undecided`` forever.

    Weak fairness applies to all events except the messages of faulty nodes.
    """
    system = plain.system
    graph: nx.DiGraph[Hashable] = nx.DiGraph()
    taken: dict[tuple[Hashable, Hashable], set[Hashable]] = {}
    enabled: dict[Hashable, set[Hashable]] = {}
    for world in undecided:
        graph.add_edges_from([(world, world)])
        enabled[world] = set()
        for delivery, following in plain.successors(world):
            if system.is_progress(delivery.event):
                enabled[world].add(delivery)
            if following in undecided:
                graph.add_edges_from([(world, following)])
                taken.setdefault((world, following), set()).add(delivery)
    for component in nx.strongly_connected_components(graph):
        owed = set.intersection(*(enabled[world] for world in component))
        inside = (pair for pair in taken if pair[0] in component and pair[1] in component)
        if owed <= set[Hashable]().union(*(taken[pair] for pair in inside)):
            return True
    return False


def undecided_for_ever(question: Question) -> bool | None:
    """Search for a fair run in which some node never decides, and return whether there is one.

    Returns None if a node can exhaust the views or ballots that the question allows.
    """
    (instance,) = question.instances()
    observer = RecordObserver(instance, [TERMINATION])
    system = PoqiSystem(instance)
    plain = PlainExplorer(system, observer)
    pairs = [
        (world, [local.seen for local in world], [local.state for local in world])
        for world in plain.depths
    ]
    if any(
        not system.in_scope(node, state)
        for _, _, states in pairs
        for node, state in zip(instance.honest, states, strict=True)
    ):
        return None
    undecided = {world for world, seen, _ in pairs if observer.broken(seen, stuck=True)}
    return stays_undecided(plain, undecided)


def compare_with_the_oracle(first_seed: int, number: int) -> set[bool | None]:
    found: set[bool | None] = set()
    compared = 0
    for seed in count(first_seed):
        if compared == number:
            break
        question = replace(random_question(Random(seed)), properties=(TERMINATION,))
        whole = replace(question, engine="plain", properties=(TERMINATION, INTEGRITY))
        found_whole = answer(whole, Limits(states=250))
        stopped_early = found_whole.results[1].verdict.value != "holds"
        if found_whole.exhausted is not None or stopped_early:
            continue
        expected = undecided_for_ever(question)
        result = answer(question).results[0]
        if expected is None:
            assert result.verdict.value != "holds", question
        else:
            wanted = "violated" if expected else "holds"
            assert result.verdict.value == wanted, question
        found.add(expected)
        compared += 1
    return found


@pytest.mark.slow  # Runs a search.
def test_verdicts_are_those_of_a_search_for_fair_runs() -> None:
    assert compare_with_the_oracle(24, scaled(ci=4, soak=24)) == {True, False, None}
