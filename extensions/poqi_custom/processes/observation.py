"""Track which process attributes are read by properties.

The fewer attributes the properties read, the more interleavings partial-order reduction can skip.

The checker first assumes that properties read nothing.  Whenever a property reads a new attribute,
the search restarts and takes that attribute into account.
"""

from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

from poqi_checker.system import LearnedError, ModelError
from poqi_custom.processes.attributes import frozen_attributes
from poqi_custom.processes.freeze import Strict, same_types, without_order
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.order import (
    Attribute,
    KeptOrders,
    Shuffle,
    order_error,
    shuffles,
)
from poqi_custom.processes.process import Process, Turn
from poqi_custom.processes.thaw import OWNER_KEY, Memo, thaw
from poqi_custom.processes.unread import hooked

type Memory = tuple[tuple[str, Hashable], ...]
"""The attributes of a process as ``(name, value)`` pairs, sorted by name.

The values are made hashable by :func:`.freeze`.
"""


class Seen(NamedTuple):
    """The observation of a process in one state: the attributes that properties read.

    Attributes:
        recorded: the events that the process recorded in its last step.
    """

    process: int
    memory: Memory
    recorded: tuple[tuple[Hashable, ...], ...] = ()


class FirstReadError(LearnedError):
    """A property has read an attribute for the first time.

    The search must restart, and distinguish states by this attribute too.
    """


class OrderError(LearnedError):
    """States must begin or cease to keep the order of a dictionary; the search must restart."""


class _Observed(Turn):
    """The turn of a process that a property gets, which reports each attribute that is read."""

    look: Callable[[Process, str], object]


def _look(one: Process, name: str) -> object:
    turn = object.__getattribute__(one, "__dict__").get("_turn")
    # A copy that a property makes has no turn at first, and another thread may be taking a step.
    return turn.look(one, name) if type(turn) is _Observed else object.__getattribute__(one, name)


class AttributeTracker:
    """A tracker of which attributes the processes have, and which of these the properties read.

    Attributes:
        order: class -> names of its attributes, in order of first assignment.
    """

    def __init__(self, kinds: Sequence[type[Process]]) -> None:
        self._kinds = kinds
        self.order: dict[type[Process], dict[str, None]] = {kind: {} for kind in kinds}
        self.read: list[set[str]] = [{""} for _ in kinds]
        """For each process: the names of the attributes that properties read.

        Always includes the empty name, under which the checker stores the error of a failed method.
        """
        self.reads: list[tuple[int, str]] = []
        """Log of the reads by properties since the last clearing, as ``(process, attribute)``."""
        self.ordered = {kind: KeptOrders() for kind in kinds}
        """Class -> the attributes in which dictionaries keep the order of their keys."""
        self._blank: dict[int, Process] = {}
        """Process number -> cached result of :meth:`process` when ``seen`` has no attributes."""
        self._first: dict[tuple[type[Process], str], Hashable] = {}
        self._changes: set[tuple[type[Process], str]] = set()
        """The attributes that have had more than one value, as ``(class, name)`` pairs."""
        self._missed: dict[type[Process], set[str]] = {kind: set() for kind in kinds}
        """Class -> attributes that a property tried to read before any process had set them.

        The name ``__dict__`` stands for all attributes.
        """
        self._looks = {kind: self._tracked_look(kind) for kind in kinds}

    def remember(
        self,
        kind: type[Process],
        attributes: Mapping[str, object],
        before: Memory | None = None,
        owner: Process | None = None,
        process: int = 0,
    ) -> Memory:
        """Freeze the attributes of a process into a hashable :data:`Memory`.

        ``before`` is the memory of the process before the step.  As a shortcut, the method returns
        ``before`` itself if nothing has changed.  ``owner`` is
        the object that has the attributes, and ``process`` is its number.

        Raises:
            FirstReadError: an attribute is set for the first time, and a property tried to read it
                earlier in the search.  The search must restart.
            OrderError: an order that was kept only to save time turns out to vary.
        """
        if before is not None and len(attributes) == len(before) + 1:
            for name, known in before:
                if attributes.get(name, self) is not known:
                    break
            else:
                return before
        names = [name for name in attributes if name != "_turn"]
        order, missed = self.order[kind], self._missed[kind]
        known = len(order)
        order.update(dict.fromkeys(names))
        if len(order) > known and ("__dict__" in missed or not missed.isdisjoint(order)):
            missed.clear()
            raise FirstReadError
        names.sort()
        ordered = self.ordered[kind]
        values = frozen_attributes(
            attributes, names, owner, process, [name in ordered.kept for name in names]
        )
        memory = tuple(zip(names, values, strict=True))
        if memory == before and same_types(memory, before):
            return before
        for name, value in memory:
            if name in ordered.kept and name not in ordered.tried:
                if ordered.varies(name, value, without_order(value)):
                    raise OrderError
            if self._first.setdefault((kind, name), value) != value:
                self._changes.add((kind, name))
        return memory

    def repeated[Results](
        self, call: Callable[[Shuffle], Results], is_same: Callable[[Results], bool]
    ) -> list[Results]:
        """Repeat a call of a user's function, in every order that the stored state stands for.

        Return ``[]`` if ``is_same`` accepts every result.  Otherwise return ``[other result]``: the
        function is not deterministic, or depends on the order of a set.

        Raises:
            OrderError: the order of a dictionary may explain the other result.
        """
        # The budget is not checked here: an interrupted step would leave its table incomplete.
        for shuffle in shuffles(self._is_tried):
            results = [] if shuffle.is_too_large else [call(shuffle)]
            if not (results and is_same(results[0])):
                self._keep_order(shuffle)
                return results
        return []

    def answer[Result: Hashable](
        self, name: str, call: Callable[[Shuffle | None], Result]
    ) -> Result:
        """Return the result of a function that only reads processes, such as the property ``name``.

        Raises:
            ModelError: the result depends on the order of a set.
            OrderError: the result may depend on the order of a dictionary.
        """
        shuffle = Shuffle()
        try:
            found = call(shuffle)
            if shuffle.offered or shuffle.has_sets:
                found = call(None)
                if self.repeated(call, lambda other: Strict(other) == Strict(found)):
                    raise order_error(name)
        except ModelError:
            self._keep_order(shuffle)  # No run may have the order that led to the error.
            raise
        return found

    def _is_tried(self, attribute: Attribute) -> bool:
        return attribute[1] in self.ordered[self._kinds[attribute[0]]].tried

    def _keep_order(self, shuffle: Shuffle) -> None:
        """Restart with the order of the dictionaries in ``shuffle`` kept, if it has any."""
        for process, name in shuffle.suspects:
            ordered = self.ordered[self._kinds[process]]
            ordered.kept.add(name)
            if not shuffle.is_too_large:
                ordered.tried.add(name)
        if shuffle.suspects:
            raise OrderError

    def constant_attributes(self) -> Iterator[tuple[type[Process], str, object, Collection[str]]]:
        """Yield the attributes that properties read, but whose value never changes.

        Each is ``(class, name, value, unread)``.  ``unread`` names the attributes that no property
        reads, one of which the user may have meant.
        """
        for kind in dict.fromkeys(self._kinds):
            its = [read for one, read in zip(self._kinds, self.read, strict=True) if one is kind]
            read = set[str]().union(*its)
            for name in sorted(read):
                if (kind, name) in self._first.keys() - self._changes:
                    yield kind, name, thaw(self._first[kind, name]), self.order[kind].keys() - read

    def seen(self, process: int, memory: Memory) -> Seen:
        """Return those attributes in ``memory`` that properties read."""
        read = self.read[process]
        shown = tuple(part for part in memory if part[0] in read)
        if len(shown) < len(read) - 1:
            # A missing attribute, such as ``crashed`` before the crash, is a value of its own.
            missing = read.difference(name for name, _ in shown)
            self._changes.update((self._kinds[process], name) for name in missing)
        return Seen(process, shown)

    def tracking(self) -> AbstractContextManager[None]:
        """Return a context in which the objects from :meth:`process` report what is read."""
        return hooked(self._looks, {"__getattribute__": _look})

    def process(self, seen: Seen, shuffle: Shuffle | None) -> Process:
        """Return a process object to pass to the user's properties, within :meth:`tracking`.

        The object has only the attributes in ``seen``.  Reading any other attribute of the process
        raises :class:`FirstReadError`, which restarts the search with that attribute tracked.
        """
        if seen.memory:
            return self._awake(seen, shuffle)
        if seen.process not in self._blank:
            self._blank[seen.process] = self._awake(seen, None)
        return self._blank[seen.process]

    def _awake(self, seen: Seen, shuffle: Shuffle | None) -> Process:
        kind = self._kinds[seen.process]
        turn = _Observed(seen.process, self._kinds)
        turn.look = self._looks[kind]
        return process_with(kind, seen.memory, turn, shuffle)

    def _learn(self, process: int, names: Sequence[str]) -> None:
        """Record that a property reads the attributes ``names`` of a process."""
        kind = self._kinds[process]
        alike = [read for one, read in zip(self._kinds, self.read, strict=True) if one is kind]
        for name in names:
            # An attribute that is read on several processes is probably read on the whole class.
            # Recording it for all of them now avoids one restart per process.
            everywhere = sum(name in read for read in alike) > 1
            for read in alike if everywhere else [self.read[process]]:
                read.add(name)

    def _tracked_look(self, kind: type[Process]) -> Callable[[Process, str], object]:
        order, missed, methods = self.order[kind], self._missed[kind], set[str]()
        get = object.__getattribute__

        def look(one: Process, name: str) -> object:
            # Fast path: ``__getattribute__`` is also called for methods and ``__class__``.
            if name in methods and name not in order:
                return get(one, name)
            if name in order or name == "__dict__":
                process = get(one, "_turn").me
                names = [name] if name in order else list(order)
                if not self.read[process].issuperset(names):
                    self._learn(process, names)
                    raise FirstReadError
                self.reads += [(process, each) for each in names]
            if name not in order:
                (methods if callable(getattr(kind, name, None)) else missed).add(name)
            return get(one, name)

        return look


def process_with(
    kind: type[Process], memory: Memory, turn: Turn, shuffle: Shuffle | None = None
) -> Process:
    """Create a process object of the class ``kind`` with the attributes in ``memory``."""
    one = object.__new__(kind)
    load(one, memory, turn.me, shuffle)["_turn"] = turn
    return one


def load(one: Process, memory: Memory, process: int, shuffle: Shuffle | None) -> dict[str, object]:
    """Give a process fresh copies of the values in ``memory``, and return all its attributes."""
    attributes: dict[str, object] = object.__getattribute__(one, "__dict__")
    shared: Memo = {OWNER_KEY: one}
    for name, value in memory:
        if type(value) in PLAIN:
            attributes[name] = value
        else:
            if shuffle is not None:
                shuffle.attribute = process, name
            attributes[name] = thaw(value, shared, shuffle)
    return attributes
