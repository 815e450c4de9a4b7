"""Observers: what properties see of a node, such as its decisions and signed messages.

The properties themselves are in ``poqi_core/properties.py``.  A new property needs no change here,
and neither does a new type of output.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence
from typing import NamedTuple, Protocol

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.system import Observer, Seen
from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.message_types import Message
from poqi_core.misbehaviour import without_reward
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output, Send
from poqi_core.properties import Property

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


class PropertyObserver(Observer[Facts, Seen], Protocol[Seen]):
    """An observer that checks properties, and detects those that hold only vacuously.

    For example, ``agreement`` holds vacuously if there is no run in which two honest nodes decide.
    """

    @property
    def could_fail(self) -> Collection[str]:
        """The names of the properties that are not vacuous, because some run has exercised them.

        For example, ``agreement`` is added once two honest nodes have decided in some run.
        """
        ...


class RecordObserver:
    """An observer that records each node's decisions, and checks properties on the records.

    If the properties need them, it also records the results of views, the rewards and the evidence.
    """

    def __init__(self, instance: Instance, properties: Sequence[Property]) -> None:
        self._honest = instance.honest
        self._predicted = instance.predicted_by_honest
        self._properties = tuple(map(guarded, properties))
        self.could_fail: set[str] = set()
        """The names of the properties that are not vacuous, because some run has exercised them."""
        self.facets = Facet(0)
        """What the records have beside the decisions."""
        for entry in properties:
            self.facets |= entry.facets
        self.recorder = Recorder(self.facets)

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties."""
        return tuple(entry.name for entry in self._properties)

    def start(self) -> Record:
        """Return the record of a node that has done nothing yet."""
        return Record()

    def observe(self, seen: Record, shown: Facts) -> Record:
        """Return the record ``seen``, extended by the outputs of one step."""
        return self.recorder.extend(seen, shown)

    def broken(self, seen: Sequence[Record], *, stuck: bool) -> Sequence[str]:
        """Return the names of the properties that the honest nodes violate.

        Args:
            seen: the record of each node, honest nodes first.  Faulty nodes are ignored.
            stuck: True to check the properties about the end of runs (no honest node can make
                progress); False to check all other properties.
        """
        records = dict(zip(self._honest, seen, strict=False))
        for entry in self._properties:
            if entry.name not in self.could_fail and entry.occurs(records):
                self.could_fail.add(entry.name)
        return tuple(
            entry.name
            for entry in self._properties
            if entry.when_stuck == stuck and entry.violation(records, self._predicted) is not None
        )


Statements = frozenset[Message]
"""The messages that a node has signed, without the rewards in them."""


class SignedObserver:
    """An observer that collects each honest node's messages, and checks one property on them.

    The :class:`.PoqiSystem` must have been created with ``shows_sends=True``.
    """

    def __init__(self, instance: Instance, entry: Property) -> None:
        assert entry.of_signed is not None
        self._config, self._honest = instance.config, instance.honest
        self._name, self._violation = entry.name, entry.of_signed
        self._occurs = entry.occurs_in_signed
        self.could_fail: set[str] = set()
        """The name of the observer's only property, once some run has exercised it."""

    @property
    def properties(self) -> Sequence[str]:
        """The name of the observer's only property, as a sequence."""
        return (self._name,)

    def start(self) -> Statements:
        """Return an empty set: a node has signed nothing at first."""
        return frozenset()

    def observe(self, seen: Statements, shown: Facts) -> Statements:
        """Return ``seen``, extended by the messages that the node sends in one step."""
        sent = [
            without_reward(output.message) for output in shown.outputs if isinstance(output, Send)
        ]
        return seen.union(sent)

    def broken(self, seen: Sequence[Statements], *, stuck: bool) -> Sequence[str]:
        """Return the names of the properties that the honest nodes violate."""
        signed = dict(zip(self._honest, seen, strict=False))  # Nodes that can crash come last.
        if not self.could_fail and self._occurs(signed):
            self.could_fail.add(self._name)
        found = None if stuck else self._violation(self._config, signed)
        return () if found is None else self.properties
