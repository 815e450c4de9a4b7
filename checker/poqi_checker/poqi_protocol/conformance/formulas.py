"""Turn demands on the protocol's code into formulas, and problems of the executor into words."""

from collections.abc import Iterable

from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.paths import Problem
from poqi_checker.symbolic.solver import Assignment
from poqi_checker.symbolic.terms import Bool, and_, forget_terms, fresh, implies, lt, or_
from poqi_checker.symbolic.values import Native, Struct, Value, merge
from poqi_core.config import Config


class Formulas:
    """The formulas of one proof; those of earlier proofs must no longer be used."""

    def __init__(self, nodes: int) -> None:
        forget_terms()
        self.executor = Executor(nodes)
        self._samples = fresh()
        self.given = lt(0, self._samples)
        """What is true of :meth:`any_config`."""

    def any_config(self, config: Config) -> Struct:
        """Return ``config`` with any number of samples, and with or without a buffer."""
        samples = merge(fresh(is_bool=True), self._samples, None)
        fields = self.record(self.executor.lift(config)).fields
        return Struct(
            Config, fields | {"samples": samples, "keep_early": fresh(is_bool=True)}, fresh()
        )

    def run(self, function: object, *args: Value) -> tuple[Value, Bool]:
        """Return the result of a call, and the condition under which it cannot be followed."""
        executor, known = self.executor, len(self.executor.problems)
        found = executor.under(True, lambda: executor.call(function, args, {}))
        stuck = or_(*(one.condition for one in executor.problems[known:]))
        return (found[0][1], stuck) if found else (None, True)

    def obligations(self, function: object, *args: Value) -> tuple[dict[str, Bool], Bool]:
        """Return :meth:`run` for a generator of ``Obligations``, each under its words."""
        executor, named = self.executor, dict[str, Bool]()

        def collect() -> None:
            for there, pair in executor.singles(executor.call(function, args, {})):
                words, holds = executor.fixed(pair)
                for _, truth in executor.mapped([(there, holds)], executor.truth):
                    named[str(words)] = and_(named.get(str(words), True), implies(there, truth))

        return named, self.run(Native(collect))[1]

    @staticmethod
    def record(x: Value) -> Struct:
        """Return ``x``, which is known to be a record."""
        assert isinstance(x, Struct)
        return x


def problem_in_words(problems: Iterable[Problem], model: Assignment) -> str:
    """Say why the proof fails, if the real code does not confirm the counterexample of z3."""
    for condition, what, file, line in problems:
        if model[condition]:
            return f"cannot be followed in {file}, line {line}, where it {what}"
    return "may leave the proof, though the real code does not confirm z3's example"
