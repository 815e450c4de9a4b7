"""What properties see of a node's steps, and the record that grows from it."""

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

from poqi_core.history import Facet, Record, extend_record
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output
from poqi_core.sameness import Key, KeyedNumbering, key_of

REMARKS: tuple[type[Output], ...] = AppliedRule, IgnoredEvent
"""The outputs that no property can observe."""


class Facts(NamedTuple):
    """What properties need to know about a step: some outputs, and the node's state afterwards.

    Attributes:
        can_recur: True if the step has left the state as it was, so that it can happen again.
    """

    outputs: tuple[Output, ...]
    after: NodeState
    can_recur: bool = False


class ObservedNumbering[Value](KeyedNumbering[Value]):
    """A numbering that can also take what an observer has collected in a set.

    The order of such a set is the checker's own, and no property depends on it.
    """

    def _key(self, value: Value) -> Key:
        if isinstance(value, frozenset):
            return frozenset(map(key_of, value))
        key: Key = super()._key(value)
        return key


class Recorder:
    """Extends records with these ``facets``, and keeps them finite.

    Edited rules may decide again and again without a change of state.  Once a record shows such a
    repeat, further steps of that kind add nothing to it.

    Attributes:
        is_abridged: True if a record lacks a result for that reason.  No property then holds, and a
            violation counts only if its run replays.
    """

    def __init__(self, facets: Facet) -> None:
        self._facets = facets
        self.is_abridged = False

    def extend(self, record: Record, facts: Facts) -> Record:
        """Return ``record`` after a step with these ``facts``."""
        longer = extend_record(record, facts.outputs, facts.after, self._facets)
        if facts.can_recur and longer != record and any(map(_has_repeat, record)):
            self.is_abridged = True
            return record
        return longer


def _has_repeat(entries: Sequence[Hashable]) -> bool:
    """Return whether two entries of one part of a record are about the same sample or view."""
    return len({one[0] if isinstance(one, tuple) else one for one in entries}) < len(entries)


def observed_outputs(
    outputs: Iterable[Output], hidden: tuple[type[Output], ...]
) -> tuple[Output, ...]:
    """Return the ``outputs`` that properties can observe: all but those of the ``hidden`` types."""
    return tuple([output for output in outputs if not isinstance(output, hidden)])
