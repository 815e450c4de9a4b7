"""The condition under which code runs, the problems that it meets, and what it may change."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from poqi_checker.budget import ExhaustedError
from poqi_checker.symbolic.terms import Bool, Expr, and_, not_, or_, parts
from poqi_checker.symbolic.values import (
    Binding,
    Case,
    Either,
    Mutable,
    Path,
    Value,
    first_of,
    serials,
)
from poqi_common.source import UnsupportedError


class Problem(NamedTuple):
    """Under ``condition``, the code at this place would raise, or leaves the subset."""

    condition: Bool
    what: str
    file: str
    line: int


class DeadEndError(Exception):
    """Every way to go on is impossible, or has been recorded as a problem."""


class Paths:
    """The present path of an execution.

    Attributes:
        problems: those so far.  After a problem, values on its path mean nothing.
    """

    def __init__(self) -> None:
        self.problems: list[Problem] = []
        self.path: Path = frozenset()
        self.place = "", 0
        self.seen: set[Binding | Mutable] = set()
        """What has been read, of all that can change."""
        self.locked: frozenset[Binding | Mutable] = frozenset()
        """What a running loop has read ahead, so that its body must not change it."""
        self.frozen = -1
        """Mutable values with a lower serial number must not be changed."""
        self.repeated_since = -1
        """Iterators with a lower serial number are older than the code that is being repeated."""

    def known(self, condition: Bool) -> Bool:
        """Return True or False if the path plainly says so, or else ``condition``."""
        if not isinstance(condition, Expr) or condition in self.path:
            return condition is not False
        if condition.op == "not":
            return not_(self.known(not_(condition)))
        # A conjunction is true if the path has all its parts, and false if it denies one.
        each = parts(condition) if condition.op == "and" else ()
        if each and self.path.issuperset(each):
            return True
        is_denied = not self.path.isdisjoint([part.negation for part in (condition, *each)])
        return False if is_denied else condition

    def assume(self, condition: Bool) -> None:
        """Go on only where ``condition`` is true."""
        if condition is False:
            raise DeadEndError
        if isinstance(condition, Expr):
            self.path |= {*parts(condition)} if condition.op == "and" else {condition}

    def problem(self, condition: Bool, what: str) -> None:
        """Record that the code cannot be followed here if ``condition`` is true."""
        if self.known(condition) is not False:
            self.problems.append(Problem(and_(*self.path, condition), what, *self.place))

    def under[Result](
        self, condition: Bool, run: Callable[[], Result]
    ) -> list[tuple[Bool, Result]]:
        """Call ``run`` where ``condition`` is true; return that case, or none if it has no end."""
        if (condition := self.known(condition)) is False:
            return []
        path = self.path
        place = self.place
        try:
            self.assume(condition)
            return [(condition, run())]
        except DeadEndError:
            return []
        except ExhaustedError:
            raise
        except Exception as error:
            # Calls with wrong arguments end here, and so would a mistake in the executor.
            is_named = isinstance(error, UnsupportedError)
            self.problem(True, str(error) if is_named else f"may raise {error!r}")
            return []
        finally:
            self.path = path
            self.place = place

    def choose(self, cases: Iterable[Case]) -> Value:
        """Return the value of the first case whose condition is true; one of them must be."""
        possible = [case for case in cases if case[0] is not False]
        if not possible:
            raise DeadEndError
        return first_of(possible)

    def each(self, x: Value, run: Callable[[Value], Value]) -> Value:
        """Apply ``run`` to each alternative of ``x``, and merge the results."""
        if not isinstance(x, Either):
            return run(x)
        # If the path has settled which alternative it is, the others need not run.
        sure = [case for case in x.cases if self.known(case[0]) is True]
        return self.choose(self.mapped(sure or x.cases, run))

    def mapped[Result](
        self, cases: Iterable[Case], run: Callable[[Value], Result]
    ) -> list[tuple[Bool, Result]]:
        """Apply ``run`` to the value of each case, under its condition."""
        found = []
        for condition, x in cases:
            found += self.under(condition, lambda: run(x))  # noqa: B023
        return found

    def read(self, cell: Binding) -> Value:
        """Return the latest value that was assigned on this path."""
        self.seen.add(cell)
        cases: list[Case] = []
        for path, x in reversed(cell.writes):
            # A write counts if all conditions of its path are true, beyond those of this path.
            has_happened = path <= self.path or self.known(and_(*(path - self.path)))
            cases.append((has_happened, x))
            if has_happened is True:
                return x if len(cases) == 1 else self.choose(cases)
        self.problem(not_(or_(*(condition for condition, _ in cases))), "reads an unbound name")
        return self.choose(cases)

    def write(self, cell: Binding, x: Value) -> None:
        """Assign ``x`` on this path."""
        if cell in self.locked:
            raise UnsupportedError("changes what its loop iterates over")
        cell.writes.append((self.path, x))

    def changing(self, x: Mutable) -> Bool:
        """Return the condition under which a change of ``x`` takes place."""
        if x.born is None:
            raise UnsupportedError("changes a global value")
        if x in self.locked or x.serial < self.frozen:
            raise UnsupportedError("changes a value in a generator, or one that its loop reads")
        return and_(*(self.path - x.born))

    @contextmanager
    def watching(self) -> Iterator[set[Binding | Mutable]]:
        """Yield a set, which collects the variables and mutable values that are read meanwhile."""
        outer = self.seen
        self.seen = set()
        try:
            yield self.seen
        finally:
            outer |= self.seen
            self.seen = outer

    @contextmanager
    def without_effects(self) -> Iterator[None]:
        """Refuse changes in code that CPython runs at another time, or another number of times."""
        outer = self.frozen
        self.frozen = next(serials)
        try:
            yield
        finally:
            self.frozen = outer

    @contextmanager
    def repeated(self) -> Iterator[None]:
        """Run code once for any number of times, so it must leave alone all that is older."""
        outer = self.repeated_since
        self.repeated_since = next(serials)
        try:
            with self.without_effects():
                yield
        finally:
            self.repeated_since = outer
