"""The protocol's code changes the members of a group as the TLA+ specification does."""

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_custom.membership import (
    PROPERTIES,
    ChangingMembers,
    MembersChange,
)
from poqi_traces.tla.translation import NO_LABEL, of_state
from poqi_traces.tla.values import function, written
from tests.spec.helpers import tlc
from tests.spec.helpers.tla_value import entries
from tests.spec.helpers.translation import environment

CHANGE = MembersChange((0, 0), ((0, 0), (0, 0)), (1, None))
"""A change in a group of two nodes: node 0 leaves, node 1 becomes node 0, a new node 1 joins."""

VARIABLES = ("state", "gone", "new_state", "sent", "shown", "new_sent", "new_shown")


def of_the_core():
    """Yield every global state that the protocol's code can reach.

    A global state has one ``(epoch, state)`` pair per participant.  Each participant's state is
    converted to the form that the TLA+ specification uses.
    """
    system = ChangingMembers(CHANGE)
    tables = Tables(system)
    network = Interleavings(tables, PROPERTIES)
    search = Search(network)
    assert search.explore(Budget(), {}).complete
    places = list(zip(tables.processes, network.processes.automata, strict=True))
    for global_state in search.costs:
        locals_ = [
            table.states.values[automaton.locals.values[local].state]
            for (table, automaton), local in zip(places, global_state, strict=True)
        ]
        yield tuple(
            (epoch, NO_LABEL if state is None else of_state(system.states.values[state]))
            for epoch, state in locals_
        )


def of_the_specification(folder):
    stays = {now: NO_LABEL if old is None else old for now, old in enumerate(CHANGE.stays)}
    constants = environment(CHANGE.instance(0)) | {"Yes": "0", "Stays": written(function(stays))}
    reported = 'Reported == PrintT("broken " \\o ToString(gone \\cap {}))'
    statements = ["INIT InitMembers", "NEXT NextOfMembers", "INVARIANT Reported"]
    model = tlc.Model("MCMembers", constants, statements, reported)
    graph = tlc.run(model, folder, graph=True).graph(VARIABLES)
    for state, gone, new_state, *_ in graph.broken:
        old, new = entries(state), entries(new_state)
        yield tuple(
            (0, old[before]) if before is not None and before not in gone else (1, after)
            for before, after in ((0, NO_LABEL), (1, new[0]), (None, new[1]))
        )


@pytest.mark.slow  # Runs TLC.
@pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())
def test_both_reach_the_same_states_in_both_epochs(tmp_path):
    reached = set(of_the_core())
    assert len(reached) > 40
    assert set(of_the_specification(tmp_path)) == reached
