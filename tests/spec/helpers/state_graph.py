"""Compare the state graphs of two systems, and the properties that each state violates."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from poqi_traces.tla.values import Function, Value, written
from tests.spec.helpers.tla_value import entries

type GlobalState = tuple[Value, ...]
"""A global state: the values of all variables of a TLA+ module, in a fixed order."""


class Transition(NamedTuple):
    """A step from the state ``before`` to the state ``after``, by the TLA+ action ``action``."""

    action: str
    before: GlobalState
    after: GlobalState


class StateGraph(NamedTuple):
    """The reachable states and transitions of a system.

    Attributes:
        initial: the initial states.
        broken: for each reachable state the properties that it violates.
        transitions: each transition, with the number of different events that cause it.
    """

    initial: frozenset[GlobalState]
    broken: Mapping[GlobalState, frozenset[str]]
    transitions: Counter[Transition]

    def levels(self, free: str = "") -> list[set[GlobalState]]:
        """Return the states that are 0, 1, 2 ... steps away from the initial states.

        ``free`` is the name of an action that does not count as a step, such as ``EndRound``.
        """
        following: dict[GlobalState, list[Transition]] = {}
        for transition in self.transitions:
            following.setdefault(transition.before, []).append(transition)
        reached, level, levels = set(self.initial), list(self.initial), []
        while level:
            later: list[GlobalState] = []
            for state in level:
                for action, _, after in following.get(state, ()):
                    if action == free and after not in reached:
                        reached.add(after)
                        level.append(after)
            for state in level:
                for _, _, after in following.get(state, ()):
                    if after not in reached:
                        reached.add(after)
                        later.append(after)
            levels.append(set(level))
            level = later
        return levels

    def shortest(self, free: str = "") -> dict[str, int]:
        """Return for each violated property the fewest steps to a violation.

        ``free`` is the name of an action that does not count as a step, such as ``EndRound``.
        """
        found: dict[str, int] = {}
        for depth, level in enumerate(self.levels(free)):
            for state in level:
                for name in self.broken[state]:
                    found.setdefault(name, depth)
        return found


def differences(tlc: StateGraph, core: StateGraph) -> Iterator[str]:
    """Describe each difference between the state graphs of TLC and of the protocol's code."""
    yield from _only("an initial state", tlc.initial, core.initial)
    yield from _only("a state", tlc.broken.keys(), core.broken.keys())
    for transition in tlc.transitions.keys() | core.transitions.keys():
        mine, theirs = tlc.transitions[transition], core.transitions[transition]
        if mine != theirs:
            action, before, after = transition
            change = "; ".join(_departures(before, after, ""))
            yield f"{action} leads {mine} times in TLC and {theirs} in the core to {change}"
    for state, names in tlc.broken.items():
        expected = core.broken.get(state, names)
        if names != expected:
            yield f"broken are {sorted(names)} in TLC and {sorted(expected)} in the core"


def _only(what: str, mine: Iterable[GlobalState], theirs: Iterable[GlobalState]) -> Iterator[str]:
    one, other = set(mine), set(theirs)
    for state in one - other:
        yield f"only TLC reaches {what}: {_beside(state, other)}"
    for state in other - one:
        yield f"only the core reaches {what}: {_beside(state, one)}"


def _beside(state: GlobalState, others: Iterable[GlobalState]) -> str:
    """Describe how ``state`` differs from the most similar state in ``others``."""
    least: list[str] | None = None
    for other in others:
        departures = list(_departures(other, state, ""))
        if least is None or len(departures) < len(least):
            least = departures
    return "there is no other" if least is None else "; ".join(least)


def _departures(one: Value, other: Value, path: str) -> Iterator[str]:
    """Describe each part in which two values differ; ``path`` locates them in the state."""
    if one == other:
        return
    if isinstance(one, Function) and isinstance(other, Function):
        mine, theirs = dict(one.pairs), dict(other.pairs)
        if mine.keys() == theirs.keys():
            for key in mine:
                yield from _departures(mine[key], theirs[key], f"{path}.{key}")
            return
    elif isinstance(one, tuple) and isinstance(other, tuple) and len(one) == len(other):
        after = entries(other)
        for place, content in entries(one).items():
            yield from _departures(content, after[place], f"{path}[{place}]")
        return
    yield f"{path} {written(one)} -> {written(other)}"
