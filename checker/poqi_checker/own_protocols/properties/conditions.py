"""Safety checking: evaluate the ``never`` conditions, such as "two leaders"."""

from collections.abc import Callable, Mapping, Sequence
from typing import Generic, NamedTuple, TypeAlias, TypeVar, cast

from poqi_checker.own_protocols.mistakes.errors_in_methods import NO_ERROR, error_as_text
from poqi_checker.own_protocols.process import Process
from poqi_checker.own_protocols.properties.condition_cache import ConditionCache
from poqi_checker.own_protocols.properties.observed_attributes import AttributeTracker, Seen
from poqi_checker.own_protocols.steps.states_and_events import has_failed
from poqi_checker.system import ModelError, truth_value

Kind = TypeVar("Kind", bound=Process)

Condition: TypeAlias = Callable[[Sequence[Kind]], object]
"""A user's predicate on the list of honest processes."""


class Conditions(NamedTuple, Generic[Kind]):
    """The conditions that a user passed to :class:`.Protocol`, by property name.

    Attributes:
        never: conditions that must never be true.
        in_the_end: conditions that must eventually be true in every run.
        leads_to: ``(cause, effect)`` pairs: whenever ``cause`` is true, ``effect`` must be true
            then or later.
        settles: conditions that must eventually stay true forever, in every run.
    """

    never: Mapping[str, Condition[Kind]]
    in_the_end: Mapping[str, Condition[Kind]]
    leads_to: Mapping[str, tuple[Condition[Kind], Condition[Kind]]]
    settles: Mapping[str, Condition[Kind]]


class ConditionObserver(Generic[Kind]):
    """An observer that checks the ``never`` conditions, such as "two leaders"."""

    in_the_end = ()

    def __init__(
        self,
        tracker: AttributeTracker,
        never: Mapping[str, Condition[Kind]],
        *,
        reports_errors: bool = False,
    ) -> None:
        """Create an observer.

        With ``reports_errors``, an error in a method of a process also counts as a violation.
        """
        self._tracker, self._never, self._reports_errors = tracker, never, reports_errors
        self._caches: dict[Condition[Kind], ConditionCache] = {}

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties to check."""
        # Without properties a search would end at once, so fall back to an empty name.
        return (*[NO_ERROR] * self._reports_errors, *self._never) or ("",)

    def start(self) -> Seen | None:
        """Return None, because a process has no attributes before it starts."""
        return None

    def observe(self, seen: Seen | None, shown: Seen) -> Seen | None:
        """Return what the observer remembers of a process after a step: only its attributes.

        ``shown`` contains the attributes, and the events that the process recorded in this step.
        """
        return shown._replace(recorded=()) if shown.recorded else shown

    def broken(self, seen: Sequence[Seen | None], *, stuck: bool) -> Sequence[str]:
        """Return the names of the violated properties."""
        if stuck:  # This observer has no properties about the end of a run.
            return ()
        if self.has_failed(seen):
            return [NO_ERROR]
        return [
            name for name, condition in self._never.items() if self.is_true(name, condition, seen)
        ]

    def has_failed(self, seen: Sequence[Seen | None]) -> bool:
        """Return whether a method of a process has raised an error."""
        return self._reports_errors and any(
            one is not None and has_failed(one.memory) for one in seen
        )

    def processes(self, seen: Sequence[Seen | None]) -> Sequence[Kind] | None:
        """Return the process objects with which to call a user's condition.

        The result is None if a method of a process has raised an error.
        """
        return None if self.has_failed(seen) else self._awake([one for one in seen if one])

    def _awake(self, seen: Sequence[Seen]) -> list[Kind]:
        return cast("list[Kind]", [self._tracker.process(one) for one in seen])

    def is_true(self, name: str, condition: Condition[Kind], seen: Sequence[Seen | None]) -> bool:
        """Return whether a condition is true of the processes, from a cache if possible.

        Raises:
            ModelError: ``condition`` raises an error, or returns a generator or a function.
        """
        now = [one for one in seen if one is not None]

        def answer() -> bool:
            try:
                return truth_value(name, condition(self._awake(now)))
            except ModelError:
                raise
            except (Exception, SystemExit) as error:
                raise ModelError(f"the property {name!r} raises {error_as_text(error)}") from error

        if condition not in self._caches:
            self._caches[condition] = ConditionCache(self._tracker)
        return self._caches[condition].result(now, answer)
