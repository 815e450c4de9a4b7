"""Turn obligations on the protocol's code into formulas, and the executor's problems into words."""

from collections.abc import Callable, Iterable

from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.paths import Problem
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_checker.symbolic.solver import Assignment
from poqi_checker.symbolic.terms import (
    Bool,
    Int,
    and_,
    eq,
    forget_terms,
    fresh,
    implies,
    le,
    lt,
    natural,
    or_,
    predicate,
    term,
)
from poqi_checker.symbolic.values import Either, Native, Opaque, Struct, Value, is_number, merge
from poqi_core.config import Config


class Formulas:
    """The formulas of one proof; those of earlier proofs must no longer be used.

    Attributes:
        given: what is true of :meth:`any_config`.
        signed: a function that says whether a signature exists; z3 may choose any such function.
    """

    def __init__(self, nodes: int) -> None:
        forget_terms()
        self.executor = Executor(nodes)
        self._samples = fresh()
        self.given = lt(0, self._samples)
        self.signed = Native(self._is_signed)

    def any_config(self, config: Config) -> Struct:
        """Return ``config`` with any samples, as many proofs or fewer, and a buffer or none."""
        fields = dict(self.record(self.executor.lift(config)).fields)
        fields["samples"] = merge(fresh(is_bool=True), self._samples, None)
        fields["keep_early"] = fresh(is_bool=True)
        if config.proofs:
            fields["proofs"] = proofs = natural(fresh())
            self.given = and_(self.given, le(proofs, config.proofs))
        return Struct(Config, fields, fresh())

    def fraction(self, numerator: Value = 0, denominator: Value = 1) -> Opaque:
        """Stand in for ``Fraction``: some function of two integers, which raises as that does."""
        terms = self.executor.integer(numerator), self.executor.integer(denominator)
        self.executor.problem(eq(terms[1], 0), "makes a fraction with the denominator 0")
        return reward(term("?fraction", *terms))

    def _is_signed(self, *left: Value, name: str = "?signed", args: tuple[Int, ...] = ()) -> Value:
        """Return an unknown predicate for each form of statement, of the numbers in it.

        The parts that are ``left`` are taken apart one by one.  Their classes go into the ``name``
        of the predicate, and their numbers into its ``args``.
        """
        if not left:
            return predicate(name, *args)
        x, *rest = left
        if isinstance(x, Either):
            return self.executor.each(x, lambda y: self._is_signed(y, *rest, name=name, args=args))
        if isinstance(x, Struct):
            name += f".{x.cls.__name__}"
            return self._is_signed(*x.fields.values(), *rest, name=name, args=args)
        if is_number(x):
            name = f"{name}.int"
            number = self.executor.integer(x)
        else:
            name = f"{name}.tuple"
            number = self.executor.number(x)
        return self._is_signed(*rest, name=name, args=(*args, number))

    def run(self, function: object, *args: Value) -> tuple[Value, Bool]:
        """Return the result of a call, and the condition under which it cannot be followed."""
        executor = self.executor
        known = len(self.executor.problems)
        found = executor.under(True, lambda: executor.call(function, args, {}))
        if not found:
            return None, True
        return found[0][1], or_(*(problem.condition for problem in executor.problems[known:]))

    def run_native(self, function: Callable[[], Value]) -> tuple[Value, Bool]:
        """Return :meth:`run` for a function that drives the executor itself."""
        return self.run(Native(function))

    def obligations(self, function: object, *args: Value) -> tuple[dict[str, Bool], Bool]:
        """Return :meth:`run` for a generator of ``Obligations``, each under its words."""
        executor = self.executor
        named = dict[str, Bool]()

        def collect() -> None:
            for is_due, pair in executor.singles(executor.call(function, args, {})):
                words, holds = executor.fixed(pair)
                for _, truth in executor.mapped([(is_due, holds)], executor.truth):
                    earlier = named.get(str(words), True)
                    named[str(words)] = and_(earlier, implies(is_due, truth))

        return named, self.run_native(collect)[1]

    @staticmethod
    def record(x: Value) -> Struct:
        """Return ``x``, which is known to be a record."""
        assert isinstance(x, Struct)
        return x


def reward(number: Int) -> Opaque:
    """Return the fraction with this number; code can read its numerator and its denominator."""
    return Opaque("a reward", number, ("numerator", "denominator"))


def problem_in_words(problems: Iterable[Problem], model: Assignment) -> str:
    """Say why the proof fails, if the real code does not confirm the counterexample of z3."""
    for condition, what, file, line in problems:
        if model[condition]:
            return cannot_be_followed(what, f" in {file}, line {line}")
    return "may leave the proof, though the real code does not confirm z3's example"
