"""Choose the fastest engine for a custom protocol, or alternate between two.

The ``reduced`` engine (:mod:`poqi_checker.engine.macro_steps`) uses partial-order reduction.  It is
fastest on the smallest protocols, but on larger ones the reduction seldom pays off.  So an engine
that explores every interleaving does the *main search*, and the ``reduced`` engine gets occasional
turns, measured in counted work (:mod:`.budget`).  The first to finish provides the answer.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from importlib.util import find_spec
from typing import Generic, TypeVar

from poqi_checker.budget import Budget, Resource
from poqi_common.errors import install_hint

ENGINES = ("full", "reduced", "fast")
"""The engines that a user can select.

- ``full`` explores every interleaving, in plain Python.
- ``reduced`` skips equivalent interleavings (partial-order reduction).
- ``fast`` explores every interleaving, in compiled code.

``auto`` is also accepted, and selects the engine that is likely to be fastest.
"""

_LATER_TRIES = 4
"""The factor by which the main search grows between two tries of the ``reduced`` engine."""
_FEW = 20_000
"""Threshold that decides whether a search that ran into the state limit gets a second try.

If the user's limit stops ``full`` or ``fast`` after fewer than ``_FEW`` states, the search is
repeated with ``reduced``.  That engine needs fewer states, so it may finish within the limit.
"""
_LONG = 2.0
"""Seconds from which a search in plain Python counts as long."""

Found = TypeVar("Found")


def advice_on_speed(engine: str, seconds: float) -> list[str]:
    """Return how to get the compiled search, if it would have sped up ``seconds`` of search."""
    if engine != "auto" or seconds < _LONG or find_spec("numba") is not None:
        return []
    return [f"a compiled search is about ten times as fast; to get it, {install_hint('fast')}"]


class EngineError(Exception):
    """The engine does not exist, is not installed, or cannot check the protocol."""


class Race(Generic[Found]):
    """A search with the named engine, or with the fastest one, which can go on after its turn."""

    def __init__(
        self, engine: str, explore: Callable[[str, Budget], Found], *, reduces: bool = True
    ) -> None:
        """Prepare the search.

        ``explore(engine, budget)`` begins a search, or continues that of ``full`` or ``fast``.
        ``reduces`` says whether the ``reduced`` engine can check the properties in question.

        Raises:
            EngineError: there is no such engine, or ``fast`` needs numba, which is not installed.
        """
        if engine not in ("auto", *ENGINES):
            names = ", ".join(("auto", *ENGINES))
            raise EngineError(f"there is no engine {engine!r}; choose one of {names}")
        has_numba = find_spec("numba") is not None
        if engine == "fast" and not has_numba:
            raise EngineError(f"the engine fast needs numba; {install_hint('fast')}")
        self._engine = engine if engine != "auto" else "fast" if has_numba else "full"
        self._explore, self._tries_reduced = explore, engine == "auto" and reduces
        self._reduced = ReducedSearch(lambda part: explore("reduced", part))
        self._own = 0
        """The states that this search has added to the budget."""

    def go_on(self, budget: Budget) -> Found:
        """Search until there is a result, or ``budget`` stops the search."""
        others = budget.used - self._own
        if self._engine == "reduced":
            budget.used = others  # This engine begins again, with the steps that it knows.
        if self._tries_reduced:
            found = self._explored_by_both(budget, others)
        else:
            found = self._explore(self._engine, budget)
        self._own = budget.used - others
        return found

    def _explored_by_both(self, budget: Budget, others: int) -> Found:
        """Alternate between two engines, and return the result of the first to finish."""
        main, is_over, reduced = replace(budget), budget.is_turn_over, self._reduced
        if reduced.join(main):
            first = budget.shares.reduced_first
            found, used = reduced.explore_for(first, first)
            if used.exhausted is not Resource.TURN:
                budget.used, budget.exhausted = used.used, used.exhausted
                return found
        main.is_turn_over = lambda: reduced.search_if_due() or (is_over is not None and is_over())
        found, used = self._explore(self._engine, main), main
        if reduced.answer is not None:
            found, used = reduced.answer
        elif reduced.should_take_over():
            self._engine, self._tries_reduced, budget.used = "reduced", False, others
            return self._explore("reduced", budget)
        budget.used, budget.exhausted = used.used, used.exhausted
        return found


def explored_by(
    engine: str, budget: Budget, explore: Callable[[str, Budget], Found], *, reduces: bool = True
) -> Found:
    """Return the result of a :class:`Race` that has a single turn."""
    return Race(engine, explore, reduces=reduces).go_on(budget)


class ReducedSearch(Generic[Found]):
    """A search with the ``reduced`` engine that gets turns during another engine's search.

    Attributes:
        answer: ``(result, used budget)`` of the ``reduced`` engine; None until it has finished.
    """

    def __init__(self, explore: Callable[[Budget], Found]) -> None:
        self._explore, self._has_joined = explore, False
        self._main = self._budget = Budget()
        self.answer: tuple[Found, Budget] | None = None
        self._began = self._spent = 0
        self._due = 0.0

    def join(self, main: Budget) -> bool:
        """Begin a turn of the main search, whose limits ``main`` holds; True if it is the first."""
        is_first, self._has_joined = not self._has_joined, True
        if is_first:
            self._due = main.shares.reduced_after
        of_main = self._main.used - self._budget.used
        self._main, self._budget = main, replace(main.beside(), used=main.used - of_main)
        self._began = main.work.own - self._spent
        return is_first

    def explore_for(self, work: float, if_ahead: float) -> tuple[Found, Budget]:
        """Run the ``reduced`` engine for limited work, and return ``(result, used budget)``.

        Args:
            work: the normal limit.
            if_ahead: the limit that applies instead while ``reduced`` is at a greater depth than
                the competing engine, ``full`` or ``fast``.
        """
        part, main = replace(self._budget), self._main
        start = part.work.done
        part.is_turn_over = lambda: (
            part.work.done - start > (if_ahead if part.depth > main.depth else work)
        )
        progress = self._budget.progress
        if progress is not None:
            part.progress = lambda *_: progress(main.used, main.depth, main.frontier)
        return self._explore(part), part

    def search_if_due(self) -> bool:
        """Give the ``reduced`` engine a turn if one is due.

        Return whether the engine has finished its search, now or earlier.  Call this before other
        methods take their turns, since their work would count as that of the main search.
        """
        spent = self._spent = self._main.work.own - self._began
        if self.answer is None and spent > self._due:
            self._due = _LATER_TRIES * spent
            found, part = self.explore_for(self._main.shares.reduced * spent, spent)
            if part.exhausted in (None, Resource.VIOLATION):
                self.answer = found, part
        return self.answer is not None

    def explore_to_the_end(self) -> None:
        """Run the ``reduced`` engine until it has finished, or has met a limit of the user."""
        self.answer = self.explore_for(math.inf, math.inf)

    def should_take_over(self) -> bool:
        """Return whether to repeat the whole search with only the ``reduced`` engine.

        The answer is True if a low state limit (below :data:`_FEW`) has stopped ``full`` or
        ``fast``, and ``reduced`` has not finished in its turns.  ``reduced`` needs fewer
        states, so it may finish within the limit if it gets more time.
        """
        is_short = self._main.exhausted is Resource.STATES and self._main.used < _FEW
        return self.answer is None and is_short
