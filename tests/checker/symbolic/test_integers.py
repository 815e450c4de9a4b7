"""The formula for an operator of integers is exact where the subset says so, and else sound."""

import ast

import pytest

from poqi_checker.symbolic.integers import Integers
from poqi_checker.symbolic.terms import fresh, le
from tests.checker.helpers.symbolic_programs import compare, program


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("expression", "inputs", "outcome"),
    [
        ("a + b, a - b, 3 * a, b * -2, a // 3, a % 3", [(-7, 2, 0), (5, -1, 0)], "exact"),
        ("~(1 << a) & b, ((b | 1) >> a) + c", [(0, 7, 0), (2, 12, 0)], "exact"),
        ("(1 << a | 1 << b).bit_count()", [(0, 3, 0), (2, 2, 0)], "exact"),
        ("(1 << a | c).bit_count(), (c | 1 << a).bit_length()", [(3, 0, 7)], "exact"),
        ("a // b", [(5, 1, 0)], "exact"),
        ("a * b", [(2, 3, 0)], "loose"),
        ("a // -2, a % -2", [(5, 0, 0), (-5, 0, 0)], "loose"),
        ("1 << a", [(4, 0, 0)], "loose"),
        ("a >> b", [(16, 1, 0)], "loose"),
        ("1 << a, 8 >> b", [(-1, 0, 0), (0, -1, 0)], "raises"),
        ("a // b, a % c", [(1, 0, 1), (1, 1, 0)], "raises"),
        ("2 << a", [(1, 0, 0)], "refused"),
        ("a ** 2", [(1, 0, 0)], "refused"),
    ],
)
def test_an_operator_allows_what_cpython_does(expression, inputs, outcome):
    assert compare(program(f"return {expression}"), inputs) == {outcome: len(inputs)}


def test_two_shifted_bits_are_at_most_two_without_a_solver():
    integers = Integers(4)
    first, second = (integers.arithmetic(ast.LShift(), 1, fresh()) for _ in range(2))
    bits = integers.bit_count(integers.arithmetic(ast.BitOr(), first, second))
    assert le(3, bits) is False
    assert le(2, bits) is not False
