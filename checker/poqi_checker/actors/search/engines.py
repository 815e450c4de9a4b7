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

_FIRST_TRY = 30_000
"""The work of the ``reduced`` engine before ``full`` or ``fast`` starts."""
_SECOND_TRY, _LATER_TRIES = 600_000, 4
"""When to retry the ``reduced`` engine: the work until the first retry, and a backoff factor.

The retries are worthwhile because ``reduced`` sometimes finishes first.
"""
_SHARE = 0.08
"""The work of each retry of the ``reduced`` engine, as a fraction of the work so far."""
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


def explored_by(
    engine: str, budget: Budget, explore: Callable[[str, Budget], Found], *, reduces: bool = True
) -> Found:
    """Search with the named engine, or with the fastest one if ``engine`` is ``auto``.

    ``explore(engine, budget)`` runs one search.  ``reduces`` says whether the ``reduced`` engine
    can check the properties in question.

    Raises:
        EngineError: there is no such engine, or ``fast`` needs numba, which is not installed.
    """
    if engine not in ("auto", *ENGINES):
        names = ", ".join(("auto", *ENGINES))
        raise EngineError(f"there is no engine {engine!r}; choose one of {names}")
    has_numba = find_spec("numba") is not None
    if engine == "fast" and not has_numba:
        raise EngineError(f"the engine fast needs numba; {install_hint('fast')}")
    if engine != "auto":
        return explore(engine, budget)
    unreduced = "fast" if has_numba else "full"
    return _explored_by_both(unreduced, budget, explore) if reduces else explore(unreduced, budget)


class ReducedSearch(Generic[Found]):
    """A search with the ``reduced`` engine that gets turns during another engine's search.

    Attributes:
        answer: ``(result, used budget)`` of the ``reduced`` engine; None until it has finished.
    """

    def __init__(self, explore: Callable[[Budget], Found], main: Budget) -> None:
        """Prepare a search with the ``reduced`` engine.

        ``main`` holds the limits and progress of the main search, by ``full`` or ``fast``.
        """
        self._explore, self._main, self._budget = explore, main, main.beside()
        self.answer: tuple[Found, Budget] | None = None
        self._began, self._due = main.work.done, _SECOND_TRY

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

        Return whether the engine has finished its search, now or earlier.
        """
        spent = self._main.work.done - self._began
        if self.answer is None and spent > self._due:
            self._due = _LATER_TRIES * spent
            found, part = self.explore_for(_SHARE * spent, spent)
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


def _explored_by_both(
    unreduced: str, budget: Budget, explore: Callable[[str, Budget], Found]
) -> Found:
    """Alternate between two engines, and return the result of the first to finish.

    One engine is ``reduced``; ``unreduced`` names the other, ``full`` or ``fast``.
    """
    main, is_over = replace(budget), budget.is_turn_over
    reduced = ReducedSearch(lambda part: explore("reduced", part), main)
    found, used = reduced.explore_for(_FIRST_TRY, _FIRST_TRY)
    if used.exhausted is Resource.TURN:
        main.is_turn_over = lambda: (is_over is not None and is_over()) or reduced.search_if_due()
        found, used = explore(unreduced, main), main
        if reduced.answer is not None:
            found, used = reduced.answer
        elif reduced.should_take_over():
            return explore("reduced", budget)
    budget.used, budget.exhausted = used.used, used.exhausted
    return found
