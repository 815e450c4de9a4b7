"""Symbolic containers are indexed, compared and searched as CPython's are, or refused."""

import pytest

from poqi_checker.symbolic.containers import Containers
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.terms import fresh
from poqi_checker.symbolic.values import ItemSlot, Mutable, tuple_of
from tests.checker.helpers.symbolic_programs import INPUTS, WIDTH, compare, program, refusals


@pytest.mark.parametrize(
    "expression",
    [
        "(t := [k for k in (a, b, c) if k])[0], t[-1], t[-2], t[c - 1]",
        "Pair(a, b) == Pair(2, 2), Pair(a, b) == (2, 2), Point(a, b) == Point(2, 2)",
        "Pair(a, b) == Point(a, b), (a,) == [a], (a,) == a, Point(a, b) == None",
        "[a, b] == [2, 2], [a] == [a, b], [k for k in (a, b) if k] == [1]",
        "Colour.RED == Colour.BLUE, None == None, 'a' == None",
        "(a > 0) is True, (a > 0) is (b > 0)",
        "a in {0, 2}, a in {3: b}, [a] in [[2]], [a] in ([2],)",
    ],
)
def test_indexes_and_comparisons_are_exact(expression):
    assert compare(program(f"return {expression}"), INPUTS) == {"exact": len(INPUTS)}


def test_an_index_is_a_problem_just_beyond_either_end():
    inputs = [(index, 0, 0) for index in (-3, -2, 1, 2)]
    assert compare(program("return (b, c)[a]"), inputs) == {"exact": 2, "raises": 2}


@pytest.mark.parametrize(
    "expression", ["len([k for k in s])", "2 in [*s, a]", "[*s] == [1, 2]", "sorted([*s, a]) != []"]
)
def test_a_block_stands_for_any_number_of_items(expression):
    inputs = [(0, 0, 0, items) for items in ((), (1,), (1, 2))]
    assert compare(program(f"return {expression}"), inputs).keys() <= {"exact", "loose"}


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("list({1, 2} if a else (1, 2))", "depends on the order of a set"),
        ("g = (k for k in (1,))\nlist(g), list(g)", "uses an iterator twice"),
        ("g = (k for k in (1,))\nfor k in s: list(g)", "uses an iterator twice"),
        ("[k for k in s for j in s]", "nests two loops over sequences that can have any length"),
        ("'ab' in 'abc'", "searches a text"),
        ("[a] in {1}", "hashes a mutable value"),
        ("[a] in {}", "hashes a mutable value"),
        ("{a: b} == {a: b}", "compares or tests a dict"),
        ("bool(IntEnum)", "compares or tests a EnumType"),
    ],
)
def test_what_the_formula_cannot_follow_is_refused(body, reason):
    assert refusals(program(body)) == {reason}


def test_an_enum_is_compared_only_if_it_is_plain_and_is_noted_as_read():
    function = program(
        "K.A == None", "class K(Enum):\n    A = 1\n    def __eq__(self, other): pass"
    )
    executor = Executor(WIDTH)
    assert refusals(function, executor) == {"uses K, which defines __eq__"}
    assert function.__globals__["K"] in executor.reads.definitions


def test_a_hidden_list_can_only_be_added_to():
    hidden = Mutable(list, frozenset(), hidden_as="the outputs")
    assert refusals(program("s.append(a)"), s=hidden) == set()
    assert refusals(program("len(s)"), s=hidden) == {"reads the outputs"}


@pytest.mark.parametrize(
    ("singles", "blocks", "is_block"), [(0, 0, False), (WIDTH - 1, 1, True), (WIDTH, 1, False)]
)
def test_a_sequence_is_one_block_unless_it_has_an_item_for_each_node(singles, blocks, is_block):
    slots = [ItemSlot(True, 1)] * singles + [ItemSlot(True, fresh(), many=True)] * blocks
    assert Containers(WIDTH).has_any_length(slots) == is_block


def test_a_tuple_keeps_its_number():
    containers = Containers(WIDTH)
    first, second = tuple_of([1]), tuple_of([2])
    assert containers.number(first) is containers.number(first) is not containers.number(second)
