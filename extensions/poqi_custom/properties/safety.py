"""Safety checking: evaluate the ``never`` conditions, such as "two leaders".

The result of a condition is cached by the values of the attributes that it reads.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, cast

from poqi_checker.system import ModelError, truth_value
from poqi_custom.processes.errors import NO_ERROR, error_as_text
from poqi_custom.processes.freeze import StrictNumbering
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.observation import AttributeTracker, Memory, Seen
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import Process
from poqi_custom.processes.rebuilt import observing
from poqi_custom.processes.state import has_failed


@dataclass
class _Read:
    """One read by a user's condition: the condition looks at ``attribute`` of ``process``.

    The cache is a decision tree of such reads, with the condition's results as its leaves.

    Attributes:
        following: for each value of the attribute, the condition's next read, or its result if it
            reads nothing more.
    """

    process: int
    attribute: str
    following: dict[Hashable, _Read | bool] = field(default_factory=dict)


class ConditionCache:
    """A cache for the results of a user's condition on the processes.

    A condition has the same result whenever the attributes that it reads have the same values.
    """

    def __init__(self, tracker: AttributeTracker) -> None:
        self._tracker = tracker
        self._values: StrictNumbering[Hashable] = StrictNumbering()
        self._numbers: dict[int, tuple[Hashable, int]] = {}
        """Interning cache: ``id(value)`` -> ``(value, its number)``.

        Storing the value keeps it alive, so that Python cannot reuse its ``id``.
        """
        self._first: dict[Hashable, _Read | bool] = {}
        self.misses = 0
        """How often the condition was called, which is once if what it reads never changes."""

    def result(self, seen: Sequence[Seen], function: Callable[[], bool]) -> bool:
        """Return ``function()``, or the cached result for the attribute values in ``seen``."""
        memories = {one.process: one.memory for one in seen}
        following, value = self._first, None
        while (known := following.get(value)) is not None:
            if isinstance(known, bool):
                return known
            following = known.following
            value = self._value(memories[known.process], known.attribute)
        self._tracker.reads.clear()
        answer = function()
        self.misses += 1
        following, value = self._first, None
        for process, attribute in dict.fromkeys(self._tracker.reads):
            step = following.setdefault(value, _Read(process, attribute))
            if isinstance(step, bool) or (step.process, step.attribute) != (process, attribute):
                # The order of reads has changed, as it can with a set, so do not cache the result.
                return answer
            following = step.following
            value = self._value(memories[process], attribute)
        following[value] = answer
        return answer

    def _value(self, memory: Memory, attribute: str) -> Hashable:
        """Return a cache key for the value of ``attribute``.

        ``1`` and ``True`` get different keys, although they are equal in Python.
        """
        for name, value in memory:
            if name == attribute:
                kind = type(value)
                if kind in PLAIN:
                    return kind, value
                if id(value) not in self._numbers:
                    self._numbers[id(value)] = value, self._values.number(value)
                return self._numbers[id(value)][1]
        return None


type Condition[Kind: Process] = Callable[[Sequence[Kind]], object]
"""A user's predicate on the list of honest processes."""


class Conditions[Kind: Process](NamedTuple):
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


class ConditionObserver[Kind: Process]:
    """An observer that checks the ``never`` conditions, such as "two leaders"."""

    in_the_end = ()

    def __init__(
        self,
        tracker: AttributeTracker,
        never: Mapping[str, Condition[Kind]],
        *,
        reports_errors: bool = False,
        tested: set[str] | None = None,
    ) -> None:
        """Create an observer.

        With ``reports_errors``, an error in a method of a process also counts as a violation.
        ``tested`` gets the name of each property whose attributes have had different values.
        """
        self._tested = set() if tested is None else tested
        self._tracker, self._never, self._reports_errors = tracker, never, reports_errors
        self._caches: dict[Condition[Kind], ConditionCache] = {}

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties to check."""
        # Without properties a search would end at once, so fall back to an empty name.
        built_in = [NO_ERROR] if self._reports_errors else []
        return (*built_in, *self._never) or ("",)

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

    def answer[Result: Hashable](
        self, name: str, function: Callable[[Sequence[Kind]], Result], seen: Sequence[Seen | None]
    ) -> Result:
        """Call a user's ``function`` of the processes; ``name`` stands for it in errors."""

        def call(shuffle: Shuffle | None) -> Result:
            processes = [self._tracker.process(one, shuffle) for one in seen if one]
            return function(cast("list[Kind]", processes))

        with self._tracker.tracking(), observing():
            return self._tracker.answer(name, call)

    def is_true(self, name: str, condition: Condition[Kind], seen: Sequence[Seen | None]) -> bool:
        """Return whether a condition is true of the processes, from a cache if possible.

        Raises:
            ModelError: ``condition`` raises an error, or returns a generator or a function.
        """
        now = [one for one in seen if one is not None]

        def truth(processes: Sequence[Kind]) -> bool:
            try:
                return truth_value(name, condition(processes))
            except ModelError:
                raise
            except (Exception, SystemExit) as error:
                raise ModelError(f"the property {name!r} raises {error_as_text(error)}") from error

        if condition not in self._caches:
            self._caches[condition] = ConditionCache(self._tracker)
        cache = self._caches[condition]
        answer = cache.result(now, lambda: self.answer(f"the property {name!r}", truth, now))
        if cache.misses > 1:
            self._tested.add(name)
        return answer
