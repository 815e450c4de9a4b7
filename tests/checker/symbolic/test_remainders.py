"""The solver first knows only the range of a remainder, yet answers as an enumeration does."""

from itertools import product
from random import Random

import pytest

from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import add, and_, eq, forget_terms, fresh, le, times
from poqi_checker.symbolic.values import divided
from tests.soaking import seed_range

MOST = 6


def has_remainders(x, y, equations):
    """Return the condition that each ``(a * x + b * y) % divisor`` is the wanted number."""
    return and_(
        *(
            eq(divided(add(times(a, x), times(b, y)), divisor)[1], wanted)
            for a, b, divisor, wanted in equations
        )
    )


@pytest.mark.slow  # Runs a proof.
def test_equations_with_remainders_have_a_model_only_if_some_numbers_solve_them() -> None:
    answers = set()
    for random in map(Random, seed_range(ci=15, soak=300)):
        forget_terms()
        x, y = fresh(), fresh()
        solver = Solver(and_(*(and_(le(-MOST, one), le(one, MOST)) for one in (x, y))), 10**7)
        for _ in range(3):  # A later question meets the definitions of the earlier ones.
            draw = random.randint
            equations = [(draw(-3, 3), draw(-3, 3), draw(1, 6), draw(-1, 3)) for _ in range(2)]
            solutions = [
                (i, j)
                for i, j in product(range(-MOST, MOST + 1), repeat=2)
                if all((a * i + b * j) % by == wanted for a, b, by, wanted in equations)
            ]
            model = solver.model(has_remainders(x, y, equations))
            assert (model[x], model[y]) in solutions if model else not solutions, equations
            answers.add(model is None)
    assert answers == {True, False}
