"""The guards that the conformance check evaluates on the code are those that z3 gets.

Both are evaluated on random states of the model, with three nodes, three ballots and two values.
"""

from itertools import product
from random import Random

import pytest
import z3

from poqi_checker.poqi_protocol.conformance.guards import GUARDS, is_true
from poqi_checker.poqi_protocol.proofs import agreement
from tests.soaking import scaled

pytestmark = pytest.mark.slow  # Runs a proof.

SIZES = {"Node": 3, "Ballot": 3, "Value": 2}
SORTS = {
    **dict.fromkeys("nm", "Node"),
    **dict.fromkeys("bcde", "Ballot"),
    "v": "Value",
    "w": "Value",
}
RELATIONS = (agreement.BELOW, agreement.VALID, *agreement.CHANGING)


def rows_of(relation):
    sorts = [relation.domain(index).name() for index in range(relation.arity())]
    return list(product(*(range(SIZES[sort]) for sort in sorts)))


class RandomState:
    """A state of the model; ``hidden`` is the share of its facts that are not known."""

    quorum = 2

    def __init__(self, random, hidden=0.0):
        self.true, self.hidden = set(), set()
        for relation in RELATIONS:
            share = random.choice((0.1, 0.1, 0.8))
            for row in rows_of(relation):
                if random.random() < share:
                    self.true.add((relation.name(), row))
                if random.random() < hidden:
                    self.hidden.add((relation.name(), row))

    def values_of(self, variable):
        return range(SIZES[SORTS[variable]])

    def holds(self, relation, row, *, surely):
        return not surely if (relation, row) in self.hidden else (relation, row) in self.true


def by_z3(guard, values, state) -> bool:
    """Return whether some quorum makes ``guard`` true, if all nodes are honest."""
    sorts = {sort.name(): sort for sort in (agreement.NODE, agreement.BALLOT, agreement.VALUE)}
    things = {
        name: z3.Consts([f"{name}{n}" for n in range(SIZES[name])], sorts[name]) for name in sorts
    }
    solver = z3.Solver()
    for name, sort in sorts.items():
        anything = z3.Const("anything", sort)
        solver.add(z3.ForAll([anything], z3.Or([anything == one for one in things[name]])))
        solver.add(z3.Distinct(*things[name]))
    for relation in RELATIONS:
        for row in rows_of(relation):
            arguments = [things[relation.domain(at).name()][one] for at, one in enumerate(row)]
            solver.add(relation(*arguments) == ((relation.name(), row) in state.true))
    for variable, value in values.items():
        solver.add(z3.Const(variable, sorts[SORTS[variable]]) == things[SORTS[variable]][value])
    members = [agreement.MEMBER(node, agreement.Q) for node in things["Node"]]
    solver.add(z3.AtLeast(*members, state.quorum), *map(agreement.HONEST, things["Node"]), guard)
    return solver.check() == z3.sat


def test_each_guard_is_true_where_z3_says_so() -> None:
    random, seen = Random(0), set()
    for action, _ in product(agreement.ACTIONS, range(scaled(ci=3, soak=60))):
        state = RandomState(random)
        values = {variable: random.choice(state.values_of(variable)) for variable in SORTS}
        truth = is_true(GUARDS[action.name], values, state)
        assert by_z3(action.guard, values, state) is truth, action.name
        seen.add(truth)
    assert seen == {True, False}


def test_what_is_sure_with_partial_knowledge_is_true() -> None:
    random, sure = Random(0), 0
    for guard, _ in product(GUARDS.values(), range(100)):
        state = RandomState(random, hidden=0.2)
        values = {variable: random.choice(state.values_of(variable)) for variable in SORTS}
        if is_true(guard, values, state):
            sure += 1
            state.hidden.clear()
            assert is_true(guard, values, state)
    assert sure > 50
