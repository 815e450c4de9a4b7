"""Observers: what properties see of a node, such as its decisions and signed messages.

The properties themselves are in ``poqi_core/properties.py``.  A new property needs no change here,
and neither does a new type of output.
"""

from collections.abc import Collection, Hashable, Sequence
from typing import Protocol

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.records import Facts, Recorder
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.system import Observer
from poqi_core.history import Facet, Record
from poqi_core.messages.message_types import Message
from poqi_core.misbehaviour import without_reward
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property


class PropertyObserver[Seen: Hashable](Observer[Facts, Seen], Protocol):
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
