"""Refinement: each step of a protocol must match a step of an abstract process.

For example, a consensus protocol must behave like one process that chooses a value and never
changes it.  The user writes this *abstract* process, and a refinement mapping that computes its
attributes from the protocol's processes.  Each step of the protocol must leave these attributes
unchanged, or change them as a step of the abstract process could (M. Abadi and L. Lamport, "The
existence of refinement mappings", 1991).
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple

from poqi_checker.system import LearnedError, ModelError, Outcome
from poqi_custom.network.delivery import MessageNetwork
from poqi_custom.processes.errors import error_as_text
from poqi_custom.processes.freeze import same_types
from poqi_custom.processes.lint import check_methods
from poqi_custom.processes.observation import AttributeTracker, Memory, OrderError, Seen
from poqi_custom.processes.process import Process
from poqi_custom.processes.state import START, ProcessState
from poqi_custom.properties.safety import Condition, ConditionObserver
from poqi_custom.steps.step import HandlerSystem, MethodFacts


class Abstraction[Kind: Process]:
    """An abstract process, and the refinement mapping that computes its attributes.

    Attributes:
        name: the name of the property, such as "refines Agreement".
        has_changed: True once a step of the protocol has changed the abstract attributes.
    """

    def __init__(self, kind: type[Process], mapping: Condition[Kind]) -> None:
        self.name, self.mapping = f"refines {kind.__name__}", mapping
        self.kind, self._tracker = kind, AttributeTracker([kind])
        self._method_facts = MethodFacts()
        self.has_changed = False
        self._following: dict[Memory, Sequence[Memory]] = {}

    def remembered(self, attributes: object) -> Memory:
        """Validate and freeze the ``attributes`` that the refinement mapping returned.

        Raises:
            ModelError: ``attributes`` is not a dictionary, or its keys do not match the attributes
                of the abstract process.
        """
        if not isinstance(attributes, Mapping):
            raise ModelError(f"{self.name}: the mapping must return a dictionary of attributes")
        names = [name for name, _ in self.beginnings()[0]]
        if sorted(attributes) != names:
            raise ModelError(
                f"{self.name}: the mapping returns "
                f"{', '.join(map(str, attributes)) or 'nothing'}, but {self.kind.__name__} has "
                f"the attributes {', '.join(names) or 'none'}"
            )
        return self._learning(lambda: self._tracker.remember(self.kind, attributes))

    def _system(self) -> HandlerSystem:
        return HandlerSystem(
            [self.kind()],
            self._tracker,
            self._method_facts,
            processes=[0],
            network=MessageNetwork(),
        )

    def _learning[Result](self, work: Callable[[], Result]) -> Result:
        """Retry ``work`` while it learns about the abstract process, and return its result.

        Raises:
            OrderError: the abstract process begins or ceases to keep the order of a dictionary.
                While it does, the mapping has to get that order right, too.
        """
        while True:
            try:
                return work()
            except OrderError:
                self._following.clear()
                raise
            except LearnedError:
                continue

    def beginnings(self) -> Sequence[Memory]:
        """Return the attributes of the abstract process in each of its initial states."""
        return [state.memory for state in self._learning(lambda: self._system().initial(0))]

    def allows(self, before: Memory, after: Memory) -> bool:
        """Return whether the abstract process can get from ``before`` to ``after`` in one step.

        Stuttering (``before == after``) is always allowed.
        """
        self.has_changed |= before != after
        if before not in self._following:
            self._following[before] = self._learning(lambda: self._steps(before))
        possible = before, *self._following[before]
        return any(one == after and same_types(one, after) for one in possible)

    def _steps(self, memory: Memory) -> Sequence[Memory]:
        system, found = self._system(), list[Memory]()
        for event in system.events(0, ()):
            made = None if event.timer == START else system.step(0, ProcessState(memory), event)
            if isinstance(made, Outcome):
                if made.sends:
                    raise ModelError(
                        f"{self.name}: the abstract process must not send messages, as it has no "
                        "peers"
                    )
                found.append(made.state.memory)
        return found


class Refinement[Kind: Process](NamedTuple):
    """A check that a protocol does only what an abstract process could do.

    Attributes:
        observer: calls the mapping.  Once a method of a process has raised an error, the rest of
            the run is not checked.
        known: the cached results of the user's refinement mapping.  A key holds the attributes of
            all processes, and its value holds the attributes of the abstract process.
    """

    abstraction: Abstraction[Kind]
    observer: ConditionObserver[Kind]
    known: dict[Hashable, Memory | None]

    def begins(self, seen: Sequence[Seen | None]) -> bool:
        """Return whether the state ``seen`` maps to an initial state of the abstract process."""
        memory = self._abstract(seen)
        return memory is None or memory in self.abstraction.beginnings()

    def allows(self, before: Sequence[Seen | None], after: Sequence[Seen | None]) -> bool:
        """Return whether a protocol step maps to an abstract step, or to no change."""
        one, other = self._abstract(before), self._abstract(after)
        return one is None or other is None or self.abstraction.allows(one, other)

    def _abstract(self, seen: Sequence[Seen | None]) -> Memory | None:
        """Return the attributes of the abstract process in a state of the protocol.

        The result is None if a method of a process has raised an error.
        """
        key = tuple(seen)
        if key not in self.known:
            name, has_failed = (
                f"{self.abstraction.name}: the mapping",
                self.observer.has_failed(seen),
            )
            self.known[key] = None if has_failed else self.observer.answer(name, self._mapped, seen)
        return self.known[key]

    def _mapped(self, processes: Sequence[Kind]) -> Memory:
        try:
            attributes = self.abstraction.mapping(processes)
        except Exception as error:
            name = self.abstraction.name
            raise ModelError(f"{name}: the mapping raises {error_as_text(error)}") from error
        return self.abstraction.remembered(attributes)


def abstraction_of(given: object) -> Abstraction[Process]:
    """Convert the argument ``refines`` of a protocol to an :class:`Abstraction`.

    Raises:
        ModelError: ``given`` is not a pair of a class and a function.
    """
    if isinstance(given, tuple) and len(given) == 2:
        kind, mapping = given
        if isinstance(kind, type) and issubclass(kind, Process) and callable(mapping):
            check_methods(kind)
            return Abstraction(kind, mapping)
    raise ModelError("refines must have the form (AbstractProcess, function of the processes)")
