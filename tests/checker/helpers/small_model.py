"""Evaluate formulas of the timed model in one concrete state of four nodes, without a solver."""

import operator
from functools import reduce
from itertools import combinations, product

import z3

from tests.checker.helpers.boundary_cases import case, check_boundaries, look_up

DOMAINS = {"Node": range(4), "Group": list(combinations(range(4), 2))}
USUAL = case(
    case(followed_sample=5, followed_ballot=2, proofs=2, leader=1, honest={3: False}),
    case(delay=1, collection=3, shortest_timeout=10, timeout=20),
    case(sample=5, ballot=2, has_input=True, started=-1, age=-1, lock=-1, report=-1),
    case(known_ballot=-1, known_lock=-1, known_answered_sample=-1),
)
"""Node 3 lies and node 1 leads.  All are in the followed ballot, and have heard nothing."""
OPERATORS = {
    "true": lambda: True,
    "false": lambda: False,
    "not": operator.not_,
    "and": lambda *parts: all(parts),
    "or": lambda *parts: any(parts),
    "=>": lambda premise, conclusion: conclusion or not premise,
    "if": lambda condition, then, otherwise: then if condition else otherwise,
    "=": operator.eq,
    "distinct": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "+": lambda *parts: sum(parts),
    "-": operator.sub,
    "*": lambda *parts: reduce(operator.mul, parts),
    "is_group": lambda group: True,
    "in_group": lambda node, group: node in group,
}


def as_function(formula, done: dict, names: set):
    """Return a function of layers of values, and of the bound variables.  Note the unknowns."""
    key = formula.get_id()
    if key not in done:
        done[key] = _as_function(formula, done, names)
    return done[key]


def _as_function(formula, done: dict, names: set):
    if isinstance(formula, z3.QuantifierRef):
        domains = [DOMAINS[formula.var_sort(at).name()] for at in range(formula.num_vars())]
        body = as_function(formula.body(), done, names)
        combine = all if formula.is_forall() else any
        return lambda layers, bound: combine(
            body(layers, bound + chosen) for chosen in product(*domains)
        )
    if isinstance(formula, z3.IntNumRef | z3.RatNumRef):
        number = int(formula.as_string())
        return lambda layers, bound: number
    if z3.is_var(formula):
        index = z3.get_var_index(formula)
        return lambda layers, bound: bound[-1 - index]
    name = formula.decl().name()
    parts = [as_function(child, done, names) for child in formula.children()]
    if name in OPERATORS:
        return lambda layers, bound: OPERATORS[name](*[part(layers, bound) for part in parts])
    names.add(name)

    def unknown(layers, bound):
        place = tuple([part(layers, bound) for part in parts])
        return look_up(layers, name, place[0] if len(place) == 1 else place)

    return unknown


def check_formulas(formulas, cases, **usual) -> None:
    """Check the boundaries of the conjunction.  Values that nobody gives are 0 or false."""
    names = set()
    holds = as_function(z3.And(*formulas), {}, names)
    rest = dict.fromkeys(names, 0) | {"honest": True}
    check_boundaries(lambda values: holds((values, usual, USUAL, rest), ()), cases)
