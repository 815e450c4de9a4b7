"""Small programs, which the symbolic executor and CPython both run.

A program is a function of the integers ``a``, ``b`` and ``c``, and of a tuple ``s`` of any length.
"""

import textwrap
from collections import Counter

from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, eq, forget_terms, fresh, not_, or_, term
from poqi_checker.symbolic.values import Shape, Vector
from tests.checker.helpers.edited_functions import run_source

WIDTH = 4
INPUTS = [(0, 1, 2), (3, 0, -1), (2, 2, 1)]
PRELUDE = """
import logging
from collections import Counter
from dataclasses import dataclass, replace
from enum import Enum, IntEnum
from functools import cache, cached_property, wraps
from itertools import chain, pairwise
from typing import NamedTuple

class Pair(NamedTuple):
    key: int
    value: int = 7
    @property
    def total(self): return self.key + self.value

@dataclass(frozen=True)
class Point:
    x: int
    y: int

class Box:
    __slots__ = ("held",)
    def __init__(self, held): self.held = held

class Colour(Enum):
    RED = 1
    BLUE = 2

def upto(limit, items):
    for item in items:
        if item > limit: return
        yield item

def bump(box, by):
    box.held += by
    return box.held

def spread(first, *rest): return first + len(rest)
GLOBAL = [1, 2]
"""


def program(body: str, before: str = ""):
    names = {"__name__": "program"}
    inner = textwrap.indent(textwrap.dedent(body).strip(), "    ")
    run_source(f"{PRELUDE}\n{textwrap.dedent(before)}\ndef f(a, b, c, s=()):\n{inner}\n", names)
    return names["f"]


def any_tuple() -> Vector:
    """Return a tuple of any number of integers."""
    return Vector(Shape(lambda _, at: term("?item", at), 0), fresh())


def execute(executor: Executor, function, arguments):
    """Return the result of a call, or None if no path comes to its end."""
    found = executor.under(True, lambda: executor.call(function, arguments, {}))
    return found[0][1] if found else None


def refusals(function, executor: Executor | None = None, s=None) -> set[str]:
    """Return the problems that the executor notes for any arguments, without asking z3."""
    executor = executor or Executor(WIDTH)
    execute(executor, function, [fresh(), fresh(), fresh(), s or any_tuple()])
    return {problem.what for problem in executor.problems if problem.condition is not False}


def compare(function, inputs) -> Counter:
    """Check that the formula allows what CPython does; count how much more it allows."""
    forget_terms()
    executor, unknowns, seen = Executor(WIDTH), [fresh(), fresh(), fresh()], Counter()
    s = any_tuple()
    found = execute(executor, function, [*unknowns, s])
    stuck = or_(*(problem.condition for problem in executor.problems))
    solver = Solver(True, 10**8)
    for values in inputs:
        given = and_(*map(eq, unknowns, values, strict=False))
        for items in values[3:]:
            known = (eq(term("?item", at), item) for at, item in enumerate(items))
            given = and_(given, eq(executor.length(s), len(items)), *known)
        try:
            real = function(*values)
        except Exception:
            assert solver.model(and_(given, stuck)), f"no problem is seen for {values}"
            seen["raises"] += 1
            continue
        if solver.model(and_(given, stuck)):
            seen["refused"] += 1
            continue
        is_real = executor.equal(found, executor.lift(real))
        assert solver.model(and_(given, is_real)), f"{real} is not allowed for {values}"
        seen["loose" if solver.model(and_(given, not_(is_real))) else "exact"] += 1
    return seen
