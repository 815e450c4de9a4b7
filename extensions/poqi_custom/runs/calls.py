"""Runs as plain calls of methods, on copies of the processes or on objects that live throughout.

A search calls each method on a copy, once for all runs.  That is a shortcut: it misses what a
library keeps outside its objects, and what a copy loses.  So a run is written down as calls with
their effects, all as text, and replayed on live objects in a fresh process (:mod:`.repetition`).
"""

import pickle
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from io import BytesIO
from types import CoroutineType, GeneratorType
from typing import NamedTuple, cast

from poqi_checker.system import ModelError
from poqi_custom.network.signatures import Publication
from poqi_custom.processes.attributes import frozen_attributes
from poqi_custom.processes.errors import NEVER_RETURNS
from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.frozen import Outside, is_left_out
from poqi_custom.processes.observation import Memory, load, process_with
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import Packet, Process, Turn, initial_attributes
from poqi_custom.processes.rebuilt import observing
from poqi_custom.processes.snapshot import snapshot
from poqi_custom.processes.state import CRASH, RESTART, START, crash, restart_after
from poqi_custom.processes.text import fields_to_compare, value_to_compare
from poqi_custom.processes.thaw import thaw
from poqi_custom.processes.variables import DEFINED
from poqi_traces.custom.trace import ToldRun

type Effect = dict[str, str]
"""What a call has left behind: each field, :data:`SENT` or another label -> its text."""

SENT, RECORDED, ERROR = "what it sends", "what it records", "its error"
FAILED: Effect = {ERROR: "raised"}
STUCK: Effect = {ERROR: "a timeout"}
RECEIVE, NOTHING, LOOK = "", " nothing", " look"
"""Further events of a :class:`MethodCall`: a message, no step, and a call of all properties."""


class MethodCall(NamedTuple):
    """A call of a method; it can be sent to a forked process.

    Attributes:
        event: the name of a timer, or a built-in event such as :data:`.START`.
        message: ``(number of the call that has sent it, its text)``, or a lie as a pickle.
        picks: the index and the text of each option that ``choose`` returns.
        cut: ``(the crash, the number of messages before it)`` if a crash interrupts the call.
        effects: what the call has done on copies.
    """

    process: int
    event: str
    sender: int = 0
    message: tuple[int, str] | bytes = b""
    picks: tuple[tuple[int, str], ...] = ()
    cut: tuple[str, int] | None = None
    effects: tuple[Effect, ...] = ()


class RepeatableRun(ToldRun):
    """A counterexample together with its calls."""

    calls: Sequence[MethodCall] = ()


class Called(NamedTuple):
    """The result of a call; ``memory`` is None if it has raised an error."""

    memory: Memory | None
    sent: Sequence[Packet]
    effect: Effect
    turn: PickingTurn


class PickingTurn(Turn):
    """A turn that knows options by their texts, since the copy of a set can have another order."""

    def __init__(
        self,
        me: int,
        kinds: Sequence[type[Process]],
        script: Sequence[int],
        wanted: Sequence[str] = (),
    ) -> None:
        super().__init__(me, kinds, script)
        self._wanted = wanted
        self.picks: list[tuple[int, str]] = []

    def pick(self, options: Sequence[object]) -> int:
        """Return the index of the option with the wanted text, or else that of the script."""
        index, place = super().pick(options), len(self.picks)
        text = value_to_compare(options[index])
        if place < len(self._wanted) and text != self._wanted[place]:
            texts, text = list(map(value_to_compare, options)), self._wanted[place]
            index = texts.index(text) if text in texts else index
        self.picks.append((index, text))
        return index


class Caller:
    """Calls the methods and the properties of a protocol, and describes what they do.

    Attributes:
        unwrapped: the objects of a live run that take the place of a :class:`.Rebuilt`.  They
            cannot be copied, so an attribute that holds one is left out of each memory.
    """

    def __init__(
        self,
        prototypes: Sequence[Process],
        conditions: Mapping[str, Callable[[list[Process]], object]],
        *,
        is_fifo: bool,
        records: bool,
    ) -> None:
        self.prototypes, self.kinds = prototypes, [type(one) for one in prototypes]
        self._conditions, self._is_fifo, self._records = conditions, is_fifo, records
        self._fields: dict[tuple[str, Strict], Effect] = {}
        self._texts: dict[Strict, str] = {}
        self.unwrapped: list[object] = []

    def copy(self, process: int, memory: Memory, shuffle: Shuffle | None = None) -> Process:
        """Return a new object for a process in a state."""
        return process_with(self.kinds[process], memory, Turn(process, self.kinds), shuffle)

    def turn_for(self, call: MethodCall) -> PickingTurn:
        """Return a turn in which ``choose`` answers as in ``call``."""
        script, texts = [it for it, _ in call.picks], [it for _, it in call.picks]
        return PickingTurn(call.process, self.kinds, script, texts)

    def call(self, one: Process, call: MethodCall, message: object, turn: PickingTurn) -> Called:
        """Make a call on the object ``one``; ``message`` is the thawed message, if it has one."""
        vars(one)["_turn"] = turn
        try:
            if call.cut is None:
                self._handle(one, call.event, call.sender, message)
            else:
                self._crash_in(one, call, message, turn)
            memory = self._frozen(one, vars(one))
        except (Exception, SystemExit) as error:
            return Called(None, (), STUCK if error.args == (NEVER_RETURNS,) else FAILED, turn)
        sent, recorded = (turn.sent, turn.recorded) if call.cut is None else ((), ())
        return Called(memory, turn.sent, self.effect(memory, sent, recorded), turn)

    def _handle(self, one: Process, event: str, sender: int = 0, message: object = None) -> None:
        if event == RECEIVE and hasattr(one, "receive"):
            one.receive(sender, message)
        elif event == START:
            self._reset(one)
            one.start()
        elif event == RESTART:
            on_disk = self._frozen(one, vars(one))
            self._reset(one)
            restart_after(on_disk, type(one))(one, None)
        elif event == CRASH:
            crash(one, None)
        elif event not in (RECEIVE, NOTHING):
            getattr(one, event)()

    def _crash_in(self, one: Process, call: MethodCall, message: object, turn: Turn) -> None:
        """Let a method run to its end, as a search does, and crash in an earlier state of it."""
        event, sends = cast("tuple[str, int]", call.cut)
        moments: list[Memory] = []
        turn.on_send = lambda one: moments.append(self._frozen(one, vars(one)))
        self._handle(one, call.event, call.sender, message)
        turn.on_send = None
        if sends < len(moments):
            self._fill(one, moments[sends])
        self._handle(one, event)

    def _reset(self, one: Process) -> None:
        prototype = self.prototypes[one.me]
        self._fill(one, self._frozen(prototype, initial_attributes(prototype), one.me))

    @staticmethod
    def _fill(one: Process, memory: Memory) -> None:
        turn = one._turn
        vars(one).clear()
        load(one, memory, turn.me, None)["_turn"] = turn

    def _frozen(
        self, one: Process, attributes: Mapping[str, object], me: int | None = None
    ) -> Memory:
        names, me = (
            sorted(name for name in attributes if name != "_turn"),
            one.me if me is None else me,
        )
        live = {
            name: Outside(name, me, attributes[name], is_of_process=True)
            for name in (names if self.unwrapped else ())
            if self._holds_unwrapped(attributes[name], one)
        }
        values = frozen_attributes({**attributes, **live}, names, one, me)
        return tuple(zip(names, values, strict=True))

    def _holds_unwrapped(self, value: object, owner: Process) -> bool:
        """Return whether a value has an unwrapped object in it, or what may be a part of one."""
        if any(value is one for one in self.unwrapped):
            return True
        found = snapshot([value], owner)
        if found.is_opaque or any(id(one) in found.parts for one in self.unwrapped):
            return True
        return any(isinstance(one, GeneratorType | CoroutineType) for one in found.parts.values())

    def effect(
        self, memory: Memory, sent: Sequence[Packet], recorded: Sequence[Hashable]
    ) -> Effect:
        """Describe the state after a call, and what the call has sent and recorded."""
        effect: Effect = {}
        for name, value in memory:
            fields = self._fields.get(key := (name, Strict(value)))
            if fields is None:
                fields = {} if is_left_out(value) else fields_to_compare(name, thaw(value))
                self._fields[key] = fields
            effect |= fields
        copies = [
            (to, self.text(packet.message))
            for packet in sent
            if not isinstance(packet.message, Publication)
            for to in packet.to
        ]
        if copies:
            ordered = sorted(copies, key=lambda it: it[0]) if self._is_fifo else sorted(copies)
            effect[SENT] = ", ".join(f"{text} to {to}" for to, text in ordered)
        if recorded and self._records:
            effect[RECORDED] = ", ".join(map(self.text, recorded))
        return effect

    def text(self, frozen: Hashable) -> str:
        """Return the text of a frozen message."""
        text = self._texts.get(key := Strict(frozen))
        if text is None:
            text = self._texts[key] = value_to_compare(thaw(frozen))
        return text

    def look(self, memories: Mapping[int, Memory], shuffle: Shuffle | None = None) -> Effect:
        """Return the answer of each property; it gets copies, so that it changes no process."""
        return {
            label: _answer(condition, [self.copy(*pair, shuffle) for pair in memories.items()])
            for label, condition in self._conditions.items()
        }

    def look_at(self, processes: Sequence[Process]) -> Effect:
        """Return the answer of each property for live processes.

        If one changes a process, as by reading a ``defaultdict``, that change is undone.
        """
        answers: Effect = {}
        memories = list(map(self._memory_of, processes))
        for label, condition in self._conditions.items():
            answers[label] = _answer(condition, list(processes))
            for one, memory in zip(processes, memories, strict=True):
                if memory is not None and Strict(self._memory_of(one)) != Strict(memory):
                    self._fill(one, memory)
        return answers

    def _memory_of(self, one: Process) -> Memory | None:
        with suppress(ModelError):
            return self._frozen(one, vars(one))
        return None

    def variants(self, memory: Memory, call: MethodCall, message: Hashable) -> Iterator[Called]:
        """Make a call on copies, once for each way in which ``choose`` can answer."""
        script: list[int] = []
        while True:
            turn = PickingTurn(call.process, self.kinds, script)
            yield self.call(self.copy(call.process, memory), call, thaw(message), turn)
            if not (script := turn.next_script()):
                return


def _answer(condition: Callable[[list[Process]], object], processes: list[Process]) -> str:
    try:
        with observing():
            return value_to_compare(condition(processes))
    except Exception, SystemExit:
        return "an error"


def label_of(name: str) -> str:
    """Return the label of a property in an :data:`Effect`."""
    return f"the property {name!r}"


class _LiePickler(pickle.Pickler):
    """Refers to the protocol's classes and constants by address, which a forked process shares."""

    def persistent_id(self, value: object) -> tuple[int, bool] | None:
        if type(value) is not Outside:
            return (id(value), False) if id(value) in DEFINED else None
        if id(value.value) not in DEFINED:
            raise pickle.PicklingError
        return id(value.value), True

    def reducer_override(self, value: object) -> object:  # type: ignore[override]
        if isinstance(value, tuple) and not type(value).__dictoffset__:
            return tuple.__new__, (type(value), tuple(value))  # Its constructor may compute parts.
        return NotImplemented


class _LieUnpickler(pickle.Unpickler):
    def persistent_load(self, reference: tuple[int, bool]) -> object:
        address, is_constant = reference
        return freeze(DEFINED[address]) if is_constant else DEFINED[address]


def pickled(lie: Hashable) -> bytes | None:
    """Return a frozen lie as bytes; None if it has a part that only this process has."""
    file = BytesIO()
    try:
        _LiePickler(file).dump(lie)
        is_same = Strict(unpickled(file.getvalue())) == Strict(lie)
    except Exception:  # A user's ``__reduce__`` can raise anything.
        return None
    return file.getvalue() if is_same else None


def unpickled(lie: bytes) -> Hashable:
    """Return the frozen lie that :func:`pickled` has written."""
    return cast("Hashable", _LieUnpickler(BytesIO(lie)).load())
