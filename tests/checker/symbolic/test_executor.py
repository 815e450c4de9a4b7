"""What the executor refuses and why, what it notes as read, and how it runs loops of any length."""

import ast
from functools import partial

import pytest

from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, eq, fresh, not_
from poqi_checker.symbolic.values import Items, ItemSlot
from tests.checker.helpers.symbolic_programs import (
    INPUTS,
    WIDTH,
    compare,
    execute,
    program,
    refusals,
)

RECORD = """
    @dataclass(frozen=True)
    class K:
        x: int
        limit = 3
        _kept_ = 4
        @cached_property
        def double(self): return (self.x, self.x)
        @cached_property
        def unique(self): return {self.x}
        @cached_property
        def one(self): return range(1)
"""
NO_FLAG = "assigns something else than a truth value to a flag in a loop"
UNBOUND = "reads an unbound name"
NESTED = "nests two loops over sequences that can have any length"


@pytest.mark.parametrize(
    ("body", "before"),
    [
        (
            "return K(a).limit, len(K(a).one), K(a).double, k.double",
            RECORD + "    k = K(1)\n    k.double",
        ),
        ("return g(a)", "def adder(n): return lambda x: x + n\ng = adder(2)"),
        ("x, *t = a, b, c\n*u, y, z = a, b\nreturn x, t, u, y, z", ""),
        ("k = 0\nwhile k <= a: k += 1\nreturn k", ""),
        ("match a:\n    case 0 | _: return 1", ""),
        ("match a:\n    case int(x): return x", ""),
    ],
)
def test_a_program_at_the_edge_of_the_subset_is_exact(body, before):
    assert compare(program(body, before), INPUTS) == {"exact": len(INPUTS)}


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("K(a)._kept_", "reads the attribute _kept_ of a K"),
        ("K([]).one", "reads the cached_property one of an object that can change"),
        ("K(a).unique", "reads the cached_property unique, whose value can change"),
        ("chain.mro", "reads the attribute mro of a type"),
        ("max(a, *s)", "passes a variable number of arguments"),
        ("max(a, b, key=None, **{})", "passes arguments with **"),
        ("[j for k in (1, 2) for j in {k}]", "depends on the order of a set"),
        ("x, *t, y = (a,)", "unpacks too few items"),
        ("k = 0\nwhile k < 5: k += 1", "loops more than 4 times"),
        ("match Pair(a):\n    case Pair(1, key=2): pass", "matches an attribute twice"),
        ("match (a, b):\n    case (x, *t): pass", "uses the pattern [x, *t]"),
        ("match a:\n    case int(x) | x: pass", "uses the pattern int(x) | x"),
        ("x = False\nfor k in s: x = k", NO_FLAG),
        ("x = 0\nfor k in s: x += 1", UNBOUND),
        ("x = 0\nif a: x = True\nfor k in s: x = not x", UNBOUND),
        ("if a: x = True\nfor k in s: x = not x", UNBOUND),
        ("for k in s: pass\nk", UNBOUND),
        ("for k in s:\n    match k:\n        case b: pass\nb", UNBOUND),
        ("for k in s: return k", "returns an item of a sequence that can have any length"),
        (
            "t = []\nfor k in s: t.append(len(t))",
            "reads a list to which a loop of any length appends",
        ),
        ("list(upto(a, s))", "yields in a loop over a sequence that can have any length"),
    ],
)
def test_a_refusal_says_what_the_program_does(body, reason):
    assert reason in refusals(program(body, RECORD))


@pytest.mark.parametrize(
    "body",
    [
        "for k in s:\n    if k == a: return Colour.RED",
        "x = False\nif a: x = True\nfor k in s: x = not x",
    ],
)
def test_a_loop_of_any_length_can_return_constants_and_keep_flags(body):
    assert refusals(program(body)) == set()


@pytest.mark.parametrize("name", ["double", "unknown"])
def test_a_record_with_a_stored_value_that_it_would_not_compute_is_refused(name):
    function = program("k.x", f"{RECORD}    k = K(1)\n    vars(k)['{name}'] = 0")
    assert refusals(function) == {f"uses a K with the attribute {name}"}


def test_the_executor_notes_each_function_class_and_attribute_of_a_module_that_it_reads():
    function = program("spread(1, Pair(logging.INFO))")
    executor = Executor(WIDTH)
    assert refusals(function, executor) == set()
    assert {read.__name__ for read in executor.reads.definitions} == {"f", "spread", "Pair"}
    assert executor.reads.attributes == {("logging", "INFO")}


@pytest.mark.parametrize(
    ("a", "end"),
    [
        (0, (True, False, False, 7, {"a": 0})),
        (1, (False, True, False, None, {"a": 1})),
        (2, (False, False, True, None, {"a": 2})),
        (3, (False, False, False, None, {"a": 4})),
    ],
)
def test_some_statements_of_a_function_say_how_they_are_left(a, end):
    function = program("pass")
    body = ast.parse("if a == 0: return 7\nif a == 1: break\nif a == 2: continue\na += 1").body
    executor = Executor(WIDTH)
    assert executor.run_statements(function, body, {"a": a}) == end
    assert executor.reads.definitions == {function}


def test_a_copy_of_a_block_equals_its_source():
    function = program("return [k for k in s] == [*s]")
    assert compare(function, [(0, 0, 0, (1, 2))]) == {"exact": 1}


def with_witness(witness):
    """Return an executor, and a tuple of a block with this witness and of the single item 5."""
    executor = Executor(WIDTH)
    block = ItemSlot(True, fresh(), many=True)
    executor.witnesses[block.item] = lambda _: witness
    return executor, Items([block, ItemSlot(True, 5)])


def test_a_loop_returns_only_if_it_would_for_the_witness_or_a_single_item():
    function = program("for k in s:\n    if k == a: return True\nreturn False")
    a = fresh()
    executor, s = with_witness(3)
    found = execute(executor, function, [a, 0, 0, s])
    solver = Solver(True, 10**7)

    def results(sought):
        cases = {True: found, False: not_(found)}
        return {result for result in cases if solver.model(and_(eq(a, sought), cases[result]))}

    assert (results(3), results(4), results(5)) == ({True, False}, {False}, {True})


@pytest.mark.parametrize(
    ("body", "reasons"),
    [
        ("for k in s: break", ["leaves a loop over any number of items with break"]),
        ("for k in s: pass\nelse: pass", ["leaves a loop over any number of items with break"]),
        ("for k in (a, b): break", []),
        ("x = False\nfor k in s:\n    if k == 5: x = 1", [NO_FLAG]),
        ("for k in s: pass\nk", [UNBOUND]),
    ],
)
def test_with_a_witness_no_round_may_tell_where_its_item_stands(body, reasons):
    assert refusals(program(body), *with_witness(3)) == set(reasons)


class Rounds:
    """An induction that covers the blocks if it is told to, and notes what it is asked for."""

    def __init__(self, covers):
        self.covers = lambda item: covers
        self.calls = []
        self.forget = partial(self.calls.append, "forget")

    def one_round(self, run):
        self.calls.append("round")
        run(fresh())


@pytest.mark.parametrize(
    ("body", "covers", "calls", "reasons"),
    [
        ("for k in s: 1 // k", True, ["round"], ["divides by zero"]),
        ("for k in s: 1 // k", False, [], ["divides by zero"]),
        ("while a: 1 // b", True, ["forget"], ["divides by zero"]),
        ("x = True\nwhile x: x = a > 0", True, ["forget"], []),
        ("x = True\nwhile x: x = a", True, ["forget"], [NO_FLAG]),
        ("list(endless())", True, [], ["has a loop of any length in a generator"]),
        (
            "[g(s) for k in s]",
            True,
            [],
            [NESTED],
        ),
    ],
)
def test_with_an_induction_one_round_stands_for_all(body, covers, calls, reasons):
    before = "def endless():\n    while True: yield\ndef g(s):\n    for k in s: pass"
    executor = Executor(WIDTH)
    executor.induction = Rounds(covers)
    assert refusals(program(body, before), executor) == set(reasons)
    assert executor.induction.calls == calls
