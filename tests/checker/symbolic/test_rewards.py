"""The formula for sums and comparisons of rewards is exact, and all else is refused."""

from fractions import Fraction
from math import lcm
from random import Random

import pytest

from poqi_checker.poqi_protocol.conformance.formulas import Formulas
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, eq, fresh, not_, or_
from poqi_checker.symbolic.values import REWARDS, Opaque
from tests.checker.helpers.edited_functions import run_source


def followed(expression):
    """Return the function, the formulas, the table, the result and the condition of a problem."""
    names = {}
    run_source(f"def function(r):\n    return {expression}\n", names)
    formulas, table = Formulas(4), Opaque(REWARDS, fresh())
    return names["function"], formulas, table, *formulas.run(names["function"], table)


@pytest.mark.slow
@pytest.mark.parametrize(
    "expression",
    [
        "r[0] + r[1] > r[2], r[0] - r[1] == r[3], r[0] <= 1, 2 - r[1] < r[2], -r[0] < r[1] - 1",
        "3 * sum(r[:2]) > sum(r) * 2, sum(x for x in r if x > 1) == 0, sum([1, 2], r[0]) > 4",
        "tuple(sorted(range(4), key=lambda n: (-r[n], n))), sorted(r)[1] == r[0], len(r)",
        "r.index(max(r)), min(range(4), key=lambda n: r[n]), r.count(r[0]), 1 in r",
        "bool(r[0]), max(r[0], 1) + r[1] >= 2, sum(r[n] if r[n] > 0 else 0 for n in range(4)) > 1",
    ],
)
def test_the_formula_allows_just_what_cpython_does(expression):
    function, formulas, table, result, is_stuck = followed(expression)
    executor, random = formulas.executor, Random(expression)
    assert executor.has_read_rewards
    solver = Solver(True, 10**9)
    for _ in range(20):
        rewards = tuple(Fraction(random.randint(-1, 4), random.randint(1, 3)) for _ in range(4))
        common = lcm(*(one.denominator for one in rewards)) * random.randint(1, 2)
        pairs = zip(executor.fixed(table), rewards, strict=True)
        given = [eq(executor.scaled(amount), int(one * common)) for amount, one in pairs]
        given = and_(eq(executor.denominator, common), *given)
        differs = not_(executor.equal(result, executor.lift(function(rewards))))
        assert solver.model(given) is not None
        assert solver.model(and_(given, or_(is_stuck, differs))) is None, rewards


@pytest.mark.parametrize(
    "expression",
    [
        *("r[0] * r[1]", "r[0] / 2", "r[0] // 2", "r[0] % 2", "int(r[0])", "r[0].numerator"),
        *("r[0] > 0.5", "1 << r[0]", "r[r[0]]", "isinstance(sum(r), int)", "r[4]"),
    ],
)
def test_what_depends_on_the_denominator_is_refused(expression):
    is_stuck = followed(expression)[-1]
    assert Solver(True, 10**9).model(not_(is_stuck)) is None


def test_to_pass_the_rewards_on_is_no_read():
    _, formulas, _, result, is_stuck = followed("(r, 1)[0] == r")
    assert (result, is_stuck, formulas.executor.has_read_rewards) == (True, False, False)
