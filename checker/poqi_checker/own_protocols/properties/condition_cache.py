"""Cache the results of a user's conditions, keyed by the attributes that they read."""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field

from poqi_checker.own_protocols.properties.observed_attributes import AttributeTracker, Memory, Seen
from poqi_checker.own_protocols.steps.frozen_objects import PLAIN
from poqi_checker.own_protocols.steps.strict_equality import StrictNumbering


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
    following: "dict[Hashable, _Read | bool]" = field(default_factory=dict)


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
