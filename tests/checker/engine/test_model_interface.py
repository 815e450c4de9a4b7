"""``Model.check`` gives the same verdicts as a plain search, and explains mistakes in a model."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from random import Random
from typing import NamedTuple

import networkx as nx
import pytest

from poqi_checker.model import ENGINES, EngineError, Model, ModelError
from poqi_checker.system import EverShown, Outcome, System
from tests.checker.helpers.plain_explorer import PlainExplorer
from tests.checker.helpers.random_system import LETTERS, RandomSystem
from tests.soaking import seed_range


def random_properties(random: Random, processes: int) -> EverShown[str]:
    def judge() -> Callable[[Sequence[frozenset[str]]], bool]:
        one, letter, wanted = random.randrange(processes), random.choice(LETTERS), random.random()
        return lambda seen: (letter in seen[one]) == (wanted < 0.6)

    return EverShown(
        {f"always {number}": judge() for number in range(2)},
        {f"end {number}": judge() for number in range(3)},
    )


class Expected(NamedTuple):
    """The result of a plain search.

    Attributes:
        shortest: for each violated property, the length of its shortest violating run.
        beyond: whether some run leaves the bounds of the search.
    """

    shortest: dict[str, int]
    beyond: bool


def expected(system: RandomSystem, observer: EverShown[str]) -> Expected:
    """Search the system without reductions, for both safety and liveness violations."""
    plain = PlainExplorer(system, observer)
    graph = nx.DiGraph()
    graph.add_nodes_from(plain.depths)
    steps = {
        world: [(one, after) for one, after in plain.successors(world) if after != world]
        for world in plain.depths
    }
    graph.add_edges_from((world, after) for world in steps for _, after in steps[world])
    covered = {
        world: all(
            map(system.in_scope, system.processes, [local.state for local in world], strict=False)
        )
        for world in plain.depths
    }
    least: dict[str, int] = {}
    for world, depth in plain.depths.items():
        for name in observer.broken([local.seen for local in world], stuck=False):
            least[name] = min(depth, least.get(name, depth))
    # Weak fairness: a run cannot stay in a component if some progress event is enabled in all of
    # its states and always leads out of it.
    for component in nx.strongly_connected_components(graph):
        owed = set.intersection(
            *({one for one, _ in steps[world] if one.event.progress} for world in component)
        )
        made = {one for world in component for one, after in steps[world] if after in component}
        if owed <= made and all(covered[world] for world in component):
            for world in component:
                for name in observer.broken([local.seen for local in world], stuck=True):
                    least[name] = min(plain.depths[world], least.get(name, plain.depths[world]))
    return Expected(least, not all(covered.values()))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("engine", ENGINES)
def test_verdicts_and_lengths_are_those_of_a_plain_search(engine: str) -> None:
    for_ever = 0
    for seed in seed_range(ci=14, soak=500):
        random = Random(seed)
        system = RandomSystem(random)
        observer = random_properties(random, len(system.processes))
        shortest, beyond = expected(system, observer)
        found = Model(system, observer).check(engine)
        for result in found.results:
            if result.name in shortest:
                assert result.verdict.value == "violated"
                assert result.run is not None
                assert len(result.run.steps) == shortest[result.name]
                for_ever += bool(result.run.for_ever)
            elif result.name.startswith("end") and beyond:
                assert result.verdict.value == "undetermined"
            else:
                assert result.verdict.value == "holds"
    assert for_ever > 5


class Prepare(NamedTuple):
    node: int


class Commit(NamedTuple):
    node: int


@dataclass(frozen=True)
class Boxed:
    content: object


Made = Outcome[object, object, object] | None


class Told(System[object, object, object, object]):
    """A system defined by constructor arguments, so that a test can inject a mistake.

    By default, the event ``go`` can happen at any time, and every message that was sent can arrive.
    """

    processes: Sequence[int] = ()

    def __init__(
        self,
        step: Callable[[object, object], object],
        events: Callable[[Sequence[object]], Iterable[object]] = lambda sent: ("go", *sent),
        needs: Callable[[object], object] = lambda event: () if event == "go" else (event,),
        initial: object = ("new",),
        processes: Sequence[int] = (0, 1),
    ) -> None:
        self._step, self._events, self._needs = step, events, needs
        self._initial, self.processes = initial, processes

    def initial(self, process: int) -> Sequence[object]:
        return self._initial

    def events(self, process: int, sent: Sequence[object]) -> Iterable[object]:
        return self._events(sent)

    def needs(self, event: object) -> Sequence[object]:
        return self._needs(event)

    def step(self, process: int, state: object, event: object) -> Made:
        return self._step(state, event)


def shows_of_commit(state: object, event: object) -> Made:
    """Send ``Prepare(1)`` and ``Commit(1)``, and violate a property when the ``Commit`` arrives.

    The checker must tell the two messages apart, although they compare equal in Python.
    """
    if event == "go":
        return Outcome(state, (Prepare(1), Commit(1)), None)
    return Outcome("done", (), "committed") if isinstance(event, Commit) else None


def boxed_commit(state: object, event: object) -> Made:
    """Go from the state ``Boxed(Prepare(1))`` to ``Boxed(Commit(1))``, then violate a property.

    The checker must tell the two states apart, although they compare equal in Python.
    """
    if state == "new":
        return Outcome(Boxed(Prepare(1)), (), None)
    assert isinstance(state, Boxed)
    if isinstance(state.content, Prepare):
        return Outcome(Boxed(Commit(1)), (), None)
    return Outcome(state, (), "committed")


def one_and_true(state: object, event: object) -> Made:
    """Go from the state 1 to the state ``True``, then violate a property.

    The checker must tell the two states apart, although they compare equal in Python.
    """
    if state == "new":
        return Outcome(1, (), None)
    return Outcome(state, (), "committed") if state is True else Outcome(True, (), None)


NEVER = EverShown[object]({"never": lambda seen: not any(seen)})


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("step", [shows_of_commit, boxed_commit, one_and_true])
def test_equal_values_of_different_kinds_are_different(
    engine: str, step: Callable[[object, object], Made]
) -> None:
    assert Model(Told(step), NEVER).check(engine).verdict.value == "violated"


def sends(message: object) -> Callable[[object, object], object]:
    return lambda state, event: Outcome("sent", message, None) if event == "go" else None


def shows(state: object, event: object) -> Made:
    return Outcome(1, (), Prepare(1)) if state == "new" else Outcome(2, (), Commit(1))


class Impure:
    """An impure step function, which returns a different state on every call."""

    count = 0

    def __call__(self, state: object, event: object) -> Made:
        self.count += 1
        return Outcome(self.count, (), None)


VOTE = ("vote", 1)

MISTAKES = {
    "sends without a comma": (Told(sends(Prepare(1))), "not the bare message Prepare.node=1."),
    "a text without a comma": (Told(sends("vote")), "not the bare message 'vote'"),
    "an object without a comma": (Told(sends(Boxed(1))), "must be a tuple of messages, not Box"),
    "a plain tuple without a comma": (
        Told(sends(VOTE), events=lambda sent: ("go", VOTE)),
        "not the bare message ..vote., 1.",
    ),
    "needs without a comma": (
        Told(sends((Prepare(1),)), needs=lambda event: () if event == "go" else event),
        "needs.* not the bare message Prepare",
    ),
    "needs a plain tuple without a comma": (
        Told(sends((VOTE,)), needs=lambda event: () if event == "go" else event),
        "needs.* not the bare message",
    ),
    "needs another kind than was sent": (
        Told(
            sends((Prepare(1),)),
            events=lambda sent: ("go", Commit(1)),
            needs=lambda event: () if event == "go" else (event,),
        ),
        "needs Commit.node=1., but Prepare.node=1. was sent",
    ),
    "needs nothing": (Told(sends((Prepare(1),)), needs=lambda event: ()), "must name that message"),
    "an initial state without a comma": (Told(shows, initial="new"), "not the bare state 'new'"),
    "no initial state": (Told(shows, initial=()), "process 0 has no initial state"),
    "no processes": (Told(shows, processes=()), "no processes"),
    "a process twice": (Told(shows, processes=(0, 0)), "twice"),
    "a list in a state": (
        Told(lambda state, event: Outcome(["new"], (), None)),
        "the state .* cannot be hashed",
    ),
    "equal shown values": (Told(shows), "Prepare.node=1. and Commit.node=1., which compare equal"),
    "a list in an event": (
        Told(shows, events=lambda sent: (["go"],)),
        "the event .* cannot be hashed",
    ),
    "an impure step": (Told(Impure()), "must depend only on its arguments"),
    "no outcome": (Told(lambda state, event: ("done", (), None)), "must be an Outcome or None"),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_is_refused_by_name(name: str) -> None:
    system, message = MISTAKES[name]
    for engine in ENGINES:
        with pytest.raises(ModelError, match=message):
            Model(system, EverShown[object]({"anything": lambda seen: True})).check(engine)


def test_a_property_that_answers_neither_yes_nor_no_is_refused() -> None:
    for answer in (lambda seen: (one for one in seen), lambda seen: seen[0].union):
        with pytest.raises(ModelError, match="must return True or False"):
            Model(Told(shows_of_commit), EverShown({"never": answer})).check()


def test_two_properties_of_one_name_and_an_unknown_engine_are_refused() -> None:
    def anything(seen: object) -> bool:
        return True

    twice = EverShown[object]({"it works": anything}, {"it works": anything})
    with pytest.raises(ModelError, match="two properties have the name 'it works'"):
        Model(Told(shows_of_commit), twice).check()
    with pytest.raises(EngineError, match="choose one of auto, plain, reduced, fast"):
        Model(Told(shows_of_commit), NEVER).check("views")


def turns(state: object, event: object) -> Made:
    return Outcome("left" if state == "right" else "right", (), None)


@pytest.mark.parametrize("engine", ENGINES)
def test_a_run_without_an_end_is_shown_with_what_goes_on_for_ever(engine: str) -> None:
    ends = EverShown[object]({}, {"somebody leads": any})
    (result,) = Model(Told(turns, processes=(0,), initial=("left",)), ends).check(engine).results
    assert str(result.run).splitlines()[:3] == [
        "from then on, again and again:",
        "  1  process 0 go",
        "  2  process 0 go",
    ]


class Counter(Told):
    """A system that counts up forever."""

    def in_scope(self, process: int, state: object) -> bool:
        return state != 3


@pytest.mark.parametrize("engine", ENGINES)
def test_nothing_is_known_about_an_end_beyond_the_bounds(engine: str) -> None:
    counts = Counter(
        lambda state, event: Outcome(int(str(state)) + 1, (), None), initial=(0,), processes=(0,)
    )
    found = Model(counts, EverShown[object]({}, {"somebody leads": any})).check(engine)
    assert str(found).startswith("somebody leads: undetermined, since some run leaves the bounds")


@pytest.mark.parametrize("engine", ENGINES)
def test_a_counterexample_begins_where_it_breaks_the_property(engine: str) -> None:
    """Of the two initial states, only ``lazy`` leads to a violation, so the run starts there."""

    def works(state: object, event: object) -> Made:
        return Outcome("done", (), "result") if state == "keen" else None

    system = Told(works, initial=("keen", "lazy"), processes=(0,))
    (result,) = Model(system, EverShown[object]({}, {"a result": any})).check(engine).results
    assert result.run is not None
    assert result.run.initial == (("process 0", "lazy"),)
