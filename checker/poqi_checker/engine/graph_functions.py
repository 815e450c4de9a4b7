"""Loops on a state graph: reachable states, strongly connected components, fair cycles.

They run as plain Python for a small graph, and numba compiles them for a large one.

States are numbered in the order in which the search reached them.  The edges that leave a state are
at the indices ``first[state]`` to ``first[state + 1] - 1`` of the arrays ``targets`` and
``labels``.  The lowest two bits of a label are flags: :data:`PROGRESS` if the event is weakly fair,
and :data:`REPEATABLE` if it can happen infinitely often.  The other bits are an event ID, which all
outcomes of one random choice share.

:func:`find_end` can take a long time, so each call does a bounded amount of work, and the caller
can check the budget between calls.  The array ``control`` holds the position at which to resume.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # NumPy is slow to load, and the loops also run on lists.
    from poqi_checker.engine.compiled.array_format import Flags, Int32s, Numbers

type Integers = list[int] | Numbers | Int32s | Flags

PROGRESS, REPEATABLE = 1, 2
LABEL_BITS = 2

NO_STATE = -1
"""Sentinel for "no state" in arrays of state numbers."""
UNREACHED = -2
"""Sentinel for "not reached yet" in arrays of predecessors."""


def reach_successors(
    first: Integers,
    targets: Integers,
    closed: Integers,
    before: Integers,
    order: Integers,
    begin: int,
    end: int,
) -> int:
    """Expand the states ``order[begin:end]``, as one step of a breadth-first search.

    New successors that are not marked in ``closed`` are appended to ``order``, and their
    predecessors are recorded in ``before``.  Returns the new end of ``order``.
    """
    written = end
    for position in range(begin, end):
        state = order[position]
        for edge in range(first[state], first[state + 1]):
            after = targets[edge]
            if before[after] == UNREACHED and not closed[after]:
                before[after] = state
                order[written] = after
                written += 1
    return written


def is_fair(
    first: Integers,
    targets: Integers,
    labels: Integers,
    members: Integers,
    component: Integers,
    events: Sequence[Integers],
    name: int,
) -> bool:
    """Return whether a fair run can stay in a strongly connected component forever.

    False if some weakly fair event is enabled in every state and always leaves the component.

    Args:
        first: for each state, the index of its first edge.
        targets: the state to which each edge leads.
        labels: for each edge, its event ID and the flags :data:`PROGRESS` and :data:`REPEATABLE`.
        members: the states of the component.
        component: for each state, the number of its component.
        events: scratch space, four arrays with an entry for each event, zeroed before the first
            call and left unchanged between calls.
        name: the number of the component.
    """
    # Per event: ``counted`` is the last component in which it was counted, ``times`` the number of
    # that component's states that enable it, ``after`` the last such state, and ``made`` the last
    # component that has the event on an internal edge.
    counted, times, after, made = events[0], events[1], events[2], events[3]
    for state in members:
        for edge in range(first[state], first[state + 1]):
            event = labels[edge] >> LABEL_BITS
            if not labels[edge] & REPEATABLE:
                continue
            if component[targets[edge]] == name:
                made[event] = name
            if labels[edge] & PROGRESS:
                if counted[event] != name:
                    counted[event], times[event], after[event] = name, 0, NO_STATE
                if after[event] != state:  # All outcomes of a choice count as one event.
                    times[event], after[event] = times[event] + 1, state
    state = members[0]
    for edge in range(first[state], first[state + 1]):
        event = labels[edge] >> LABEL_BITS
        owed = (
            labels[edge] & REPEATABLE and labels[edge] & PROGRESS and times[event] == len(members)
        )
        if owed and made[event] != name:
            return False
    return True


def shortest_path(
    first: Integers,
    targets: Integers,
    labels: Integers,
    component: Integers,
    by: Integers,
    order: Integers,
    begin: int,
    event: int,
    goal: int,
) -> int:
    """Find a shortest path within a strongly connected component, and return its last edge.

    If a ``goal`` is given, the path leads to that state.  Without a goal, the path ends as soon as
    it has executed ``event``, or has reached a state in which ``event`` is disabled.

    Args:
        first: for each state, the index of its first edge.
        targets: the state to which each edge leads.
        labels: for each edge, its event ID and the flags :data:`PROGRESS` and :data:`REPEATABLE`.
        component: for each state, the number of its component.
        by: output; the edge into each visited state, for tracing the path backwards.
        order: scratch space with one entry per state.
        begin: the state at which the path begins.
        event: an event ID; ignored if there is a goal.
        goal: the state at which the path ends; :data:`NO_STATE` for no goal.
    """
    order[0], read, written = begin, 0, 1
    by[begin] = NO_STATE
    while read < written:
        state, read = order[read], read + 1
        for edge in range(first[state], first[state + 1]):
            after = targets[edge]
            if not labels[edge] & REPEATABLE or component[after] != component[begin]:
                continue
            settled = after == goal
            if goal == NO_STATE:
                settled = True
                for further in range(first[after], first[after + 1]):
                    if labels[further] == event << LABEL_BITS | REPEATABLE | PROGRESS:
                        settled = labels[edge] >> LABEL_BITS == event
            if settled:
                return edge
            if by[after] == UNREACHED:
                by[after], order[written] = edge, after
                written += 1
    return NO_STATE


ROOT, FOUND, DEPTH, WAITING, COMPONENTS = range(5)
"""Indices into the array ``control``, in which :func:`find_end` saves its progress between calls.

- ``ROOT``: the index in ``order`` of the state at which the current depth-first search started
- ``FOUND``: the number of states visited
- ``DEPTH``: the number of states on the current path
- ``WAITING``: the number of states on the stack of Tarjan's algorithm
- ``COMPONENTS``: the number of strongly connected components found
"""


def find_end(
    first: Integers,
    targets: Integers,
    labels: Integers,
    before: Integers,
    order: Integers,
    in_scope: Integers,
    work: Sequence[Integers],
    component: Integers,
    lasts: Integers,
    events: Sequence[Integers],
    control: Integers,
    steps: int,
) -> bool:
    """Find the first state in ``order`` at which a run can either end or start to cycle forever.

    Call this function repeatedly until it returns True.  Then ``control[ROOT]`` is the index of the
    state in ``order``, or the length of ``order`` if there is no such state.  The search ignores
    the edges of events that can happen only finitely often, such as crashes.

    ``work``, ``component``, ``lasts``, ``events`` and ``control`` must be zeroed before the first
    call, and left unchanged between calls.

    This is R. Tarjan's algorithm (1972) for strongly connected components.

    Args:
        first: for each state, the index of its first edge.
        targets: the state to which each edge leads.
        labels: for each edge, its event ID and the flags :data:`PROGRESS` and :data:`REPEATABLE`.
        before: each state's predecessor; states marked :data:`UNREACHED` are excluded.
        order: the states to try.
        in_scope: for each state, whether it is within the bounds of the search.
        work: scratch space, five arrays with an entry for each state: the current path, the number
            of edges followed from each state, the stack, and each state's index and lowlink.
        component: output; for each state, the number of its component.
        lasts: output; for each component, whether a run can stay in it forever.
        events: scratch space, four arrays with an entry for each event.
        control: the saved progress; see :data:`ROOT`.
        steps: the maximum number of loop iterations in this call.
    """
    path, taken, stack, numbers, lowest = work[0], work[1], work[2], work[3], work[4]
    found, depth, waiting = control[FOUND], control[DEPTH], control[WAITING]
    while control[ROOT] < len(order) and steps:
        steps -= 1
        if not depth:
            state = order[control[ROOT]]
            if lasts[component[state]]:
                return True
            if component[state]:
                control[ROOT] += 1
                continue
            path[0], depth = state, 1
        state = path[depth - 1]
        if not numbers[state]:
            found += 1
            numbers[state] = lowest[state] = found
            stack[waiting] = state
            waiting += 1
        edge = first[state] + taken[state]
        if edge < first[state + 1]:
            taken[state] += 1
            after = targets[edge]
            if not labels[edge] & REPEATABLE or before[after] == UNREACHED:
                continue
            if not numbers[after]:
                path[depth] = after
                depth += 1
            elif not component[after]:
                lowest[state] = min(lowest[state], numbers[after])
            continue
        depth -= 1
        if depth:
            lowest[path[depth - 1]] = min(lowest[path[depth - 1]], lowest[state])
        if lowest[state] == numbers[state]:
            control[COMPONENTS] += 1
            name, top = control[COMPONENTS], waiting
            while waiting == top or stack[waiting] != state:
                waiting -= 1
                component[stack[waiting]] = name
            lasts[name] = in_scope[state] and is_fair(
                first, targets, labels, stack[waiting:top], component, events, name
            )
    control[FOUND], control[DEPTH], control[WAITING] = found, depth, waiting
    return bool(control[ROOT] == len(order))
