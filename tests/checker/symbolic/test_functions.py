"""The built-in functions of the subset give what CPython's give, or are refused."""

import pytest

from tests.checker.helpers.symbolic_programs import INPUTS, compare, program, refusals

OTHER_KEYS = "sorts any number of items by other keys than integers"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "body",
    [
        "t = [a]\nt.insert(1, b)\nt.insert(0, c)\nreturn t",
        "return list(Counter([a, b, 2]).items())",
        "return any((a > 2, b > 1)), all((a, b)), max((), default=a), min(a, b, c)",
        "return sorted([a, b, c]), sorted([a > 0, b > 0]), sorted([(a, 1), (b, 0)])",
        "return sorted([a, Pair(b).key, None], key=lambda k: 0)",
        "return sorted([Pair(0), Pair(2), Pair(1), Pair(3)], reverse=True)",
        "return sorted([Pair(0), Pair(1), Pair(2), Pair(a)])",
        "return sorted([Pair(0), Pair(1), Pair(2), (3, a)])",
    ],
)
def test_a_function_has_its_exact_result(body):
    assert compare(program(body), INPUTS) == {"exact": len(INPUTS)}


@pytest.mark.parametrize(
    ("body", "reasons"),
    [
        ("t = [a]\nt.insert(b, c)", ["inserts into a list at a variable place"]),
        ("t = [a]\nt.sort(key=lambda k: len(t))", ["reads a list while it is being sorted"]),
        ("Counter({a: 2} if b else [a])", ["makes a counter from a dictionary"]),
        ("max(s), min(s, default=0)", ["takes the max of nothing"]),
        ("max([*s, a])", ["needs every item of a sequence that can have any length"]),
        ("sorted(s), sorted(s, key=lambda k: (k, 0))", []),
        ("sorted(s, key=lambda k: [k])", [OTHER_KEYS]),
        ("sorted(s, key=lambda k: (k, None))", [OTHER_KEYS]),
        ("sorted([*s, None])", [OTHER_KEYS]),
        ("sorted([a], reverse=b > 0)", ["sorts in a variable direction"]),
    ],
)
def test_a_function_notes_its_problems(body, reasons):
    assert refusals(program(body)) == set(reasons)


@pytest.mark.parametrize("call", ["max((k, 0) for k in s)", "max(k for k in (1,) if a)"])
def test_only_a_block_of_numbers_has_an_unknown_maximum(call):
    assert compare(program(f"return {call}"), [(1, 0, 0, (1,))]).keys() <= {"exact", "refused"}


def test_records_of_all_nodes_are_sorted_only_by_different_numbers_of_nodes():
    function = program("sorted([Pair(k) for k in range(4) if k != b] + [Pair(a)])")
    inputs = [(0, 0, 0), (3, 3, 0), (1, 0, 0), (-1, 0, 0), (4, 0, 0)]
    assert compare(function, inputs) == {"exact": 2, "refused": 3}


def test_a_loop_of_any_length_can_fill_an_older_list_and_a_new_one():
    body = """
        older = []
        for k in s:
            new = []
            new.append(k)
            older.append(new[0])
        return bool(older)
    """
    assert compare(program(body), [(0, 0, 0, ()), (0, 0, 0, (1, 2))]) == {"exact": 1, "loose": 1}
