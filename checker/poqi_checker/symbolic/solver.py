"""Ask z3 about terms, within a limit of its counted work, which is the same on every machine."""

import math
import operator
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait

import z3

from poqi_checker.budget import check_budget
from poqi_checker.symbolic.terms import Bool, Expr, Int, and_

_MEANINGS: dict[str, Callable[[Sequence[int]], int]] = {
    "not": lambda args: not args[0],
    "and": all,
    "ite": lambda args: args[1] if args[0] else args[2],
    "=": lambda args: operator.eq(*args),
    "<=": lambda args: args[0] <= args[1],
    "+": sum,
    "unary": sum,
    "*": math.prod,
    "div": lambda args: args[0] // args[1],
    "mod": lambda args: args[0] % args[1],
}


class OutOfWorkError(Exception):
    """z3 has used up its work without an answer."""


def checked(solver: z3.Solver | z3.Optimize, *assumptions: z3.BoolRef) -> z3.CheckSatResult:
    """Run ``solver`` in a second thread, so that Ctrl-C and the time limit still work.

    In the main thread, z3 would catch Ctrl-C itself, and answer "unknown".
    """
    solver.set("ctrl_c", False)
    with ThreadPoolExecutor(1) as thread:
        found = thread.submit(solver.check, *assumptions)
        try:
            while not wait([found], 0.05).done:
                check_budget()
        finally:
            while not found.done():  # An interrupt is lost if z3 has not begun yet.
                solver.ctx.interrupt()
                wait([found], 0.05)
        return found.result()


class Solver:
    """Whether conditions can be true, given some facts."""

    def __init__(self, facts: Bool, work: int) -> None:
        """Allow each question ``work`` units of z3's own count (``rlimit``)."""
        self._solver = z3.SimpleSolver(ctx=z3.Context())
        self._solver.set("rlimit", work, "arith.solver", 2, "relevancy", 0)
        self._defined: set[Expr] = set()
        self._declared: set[str] = set()
        self._withheld: list[str] = []
        """The definitions of the remainders of which z3 so far knows only the range."""
        self._solver.from_string("(declare-fun remainder (Int Int) Int)")
        self.assume(facts)

    def assume(self, fact: Bool) -> None:
        """Add a fact."""
        self._solver.from_string(f"{self._definitions([fact])}(assert {_name(fact)})")

    def model(self, needed: Bool, *ranks: Collection[Bool]) -> Assignment | None:
        """Return values with which ``needed`` is true, and many soft constraints; or None.

        Of constraints that contradict each other, the last is given up.  z3 also blames some that
        only shorten its proof, so each of the ``ranks`` is settled before the next is added.

        Raises:
            OutOfWorkError: z3 does not know.
        """
        (first,) = self._switches([needed])
        rest = list[z3.BoolRef]()
        groups = list[Sequence[Bool]]()
        for soft_constraints in ranks or [()]:
            # Each assumption slows down every question, so they go in groups until one is blamed.
            added = _in_groups(
                [constraint for constraint in soft_constraints if isinstance(constraint, Expr)], 100
            )
            groups += added
            rest += self._switches([and_(*group) for group in added])
            while (answer := self._check(first, *rest)) == z3.unsat:
                core = {assumption.get_id() for assumption in self._solver.unsat_core()}
                blamed = [
                    place for place, assumption in enumerate(rest) if assumption.get_id() in core
                ]
                if not blamed:
                    return None
                # Split the last group that is blamed; a single constraint is dropped.
                last = blamed[-1]
                size = len(groups[blamed[-1]])
                parts = _in_groups(groups[last], size // 10 or 1) if size > 1 else []
                groups[last : last + 1] = parts
                rest[last : last + 1] = self._switches([and_(*part) for part in parts])
            if answer != z3.sat:
                raise OutOfWorkError
        return Assignment(self._solver.model())

    def _check(self, *assumptions: z3.BoolRef) -> z3.CheckSatResult:
        """Ask z3, at first with any function of the right range in place of the remainder.

        What is impossible then is impossible with the real remainder too.  Most proofs need no
        more, and with the real one z3 can split unbounded integers forever.
        """
        answer = checked(self._solver, *assumptions)
        if answer != z3.unsat and self._withheld:
            self._solver.from_string("\n".join(self._withheld))
            self._withheld.clear()
            answer = checked(self._solver, *assumptions)
        return answer

    def _switches(self, conditions: Sequence[Bool]) -> list[z3.BoolRef]:
        """Return for each condition a variable of z3 that implies it."""
        script = self._definitions(conditions)
        names = [f"only_if_{_name(condition)}" for condition in conditions]
        for name, condition in zip(names, conditions, strict=True):
            if name not in self._declared:
                self._declared.add(name)
                script += f"(declare-const {name} Bool)(assert (=> {name} {_name(condition)}))"
        self._solver.from_string(script)
        return [z3.Bool(name, self._solver.ctx) for name in names]

    def _definitions(self, roots: Iterable[Int]) -> str:
        lines = []
        for subterm in _subterms(roots, self._defined):
            self._defined.add(subterm)
            sort = "Bool" if subterm.is_bool else "Int"
            names = [*map(_name, subterm.args)]
            if subterm.op.startswith("?") and subterm.op not in self._declared:
                self._declared.add(subterm.op)
                lines.append(f"(declare-fun {subterm.op} ({'Int ' * len(names)}) {sort})")
            body = f"({subterm.op} {' '.join(names)})" if names else subterm.op
            if subterm.op == "unary":
                body = f"(+ 0 {' '.join(f'(ite {name} 1 0)' for name in names)})"
            if subterm.op == "mod":
                self._withheld.append(f"(assert (= {_name(subterm)} {body}))")
                body = f"(remainder {' '.join(names)})"
                lines.append(f"(assert (and (<= 0 {body}) (< {body} {names[1]})))")
            lines.append(f"(define-fun {_name(subterm)} () {sort} {body})")
        return "\n".join(lines)


class Assignment:
    """A value for every term."""

    def __init__(self, model: z3.ModelRef) -> None:
        self._model = model
        self._values: dict[Expr, int] = {}

    def __getitem__(self, wanted: Int) -> int:
        if isinstance(wanted, int):
            return wanted
        for subterm in _subterms([wanted], self._values):
            args = [self._values[arg] if isinstance(arg, Expr) else arg for arg in subterm.args]
            is_known = subterm.op in _MEANINGS
            self._values[subterm] = (
                _MEANINGS[subterm.op](args) if is_known else self._unknown(subterm, args)
            )
        return self._values[wanted]

    def _unknown(self, unknown: Expr, args: Sequence[int]) -> int:
        integer = z3.IntSort(self._model.ctx)
        truth = z3.BoolSort(self._model.ctx)
        function = z3.Function(
            unknown.op, *[integer] * len(args), truth if unknown.is_bool else integer
        )
        found = self._model.eval(function(*args), model_completion=True)
        return bool(z3.is_true(found)) if unknown.is_bool else int(found.as_long())


def _in_groups(soft_constraints: Sequence[Bool], size: int) -> list[Sequence[Bool]]:
    return [
        soft_constraints[start : start + size] for start in range(0, len(soft_constraints), size)
    ]


def _subterms(roots: Iterable[Int], known: Container[Expr]) -> list[Expr]:
    """Return the parts of ``roots`` that are not ``known``, each after its own parts."""
    found = set[Expr]()
    left = list(roots)
    while left:
        if (
            isinstance(subterm := left.pop(), Expr)
            and subterm not in found
            and subterm not in known
        ):
            found.add(subterm)
            left += subterm.args
    return sorted(found, key=lambda term: term.serial)


def _name(x: Int) -> str:
    if isinstance(x, Expr):
        return f"t{x.serial}"
    return str(x).lower() if x >= 0 else f"(- {-x})"
