"""Choose the same one of all shortest counterexamples in every engine.

The numbers of states and events depend on the order in which an engine has met them, and so on its
threads.  The choice therefore goes by their text (:meth:`.System.state_key`).
"""

from collections.abc import Callable, Hashable, Iterable
from functools import cache

from poqi_checker.engine.transition_table import Processes, Vector
from poqi_checker.system import ProcessDelivery, ViolatingRun


def violates[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    processes: Processes[State, Event, Message, Shown, Seen], name: str, state: Vector
) -> bool:
    """Return whether ``state`` violates a property; if that is about the end, as a stuck state."""
    broken = processes.broken(state)
    if name in broken.always:
        return True
    return (
        name in broken.if_stuck
        and processes.in_scope(state)
        and not any(move.progress for move in processes.moves(state))
    )


def first_run[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    processes: Processes[State, Event, Message, Shown, Seen],
    name: str,
    ends: Iterable[Vector],
    depth: int,
    predecessors: Callable[[Vector, int], Iterable[Vector]],
) -> ViolatingRun[Event]:
    """Return a run of ``depth`` events to one of the states ``ends``, which violate ``name``.

    ``predecessors(state, level)`` yields the states of that level from which a step leads to
    ``state``.
    """
    system, automata = processes.tables.system, processes.automata

    @cache
    def text(index: int, local: int) -> str:
        return system.state_key(automata[index].state(local))

    def first(states: Iterable[Vector]) -> set[Vector]:
        # Several remain if they differ only in what was sent.  The events decide between these.
        keys = {
            state: tuple(map(text, range(len(automata)), state, strict=False)) for state in states
        }
        least = min(keys.values())
        return {state for state, key in keys.items() if key == least}

    levels = [first(ends)]
    for level in reversed(range(depth)):
        levels.append(first(it for state in levels[-1] for it in predecessors(state, level)))
    initial = here = min(levels.pop())
    deliveries: list[ProcessDelivery[Event]] = []
    for following in reversed(levels):
        steps = [
            (processes.delivery(move.process_index, move.event), move.target)
            for move in processes.moves(here)
            if move.target in following
        ]
        delivery, here = min(steps, key=lambda it: (it[0].process, system.event_key(it[0].event)))
        deliveries.append(delivery)
    return ViolatingRun(name, tuple(deliveries), tuple(processes.states(initial)))
