"""The states of a process and the events at it (messages, timers, crashes), also as text.

Printed runs name processes, messages and values with the functions ``..._as_text``.
"""

import re
from collections.abc import Callable, Collection, Hashable, Sequence
from typing import NamedTuple

from poqi_checker.system import Alike, ModelError
from poqi_custom.processes.errors import suggestion
from poqi_custom.processes.frozen import Frozen, Outside, Shared
from poqi_custom.processes.observation import Memory, load
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.text import value_as_text, value_in_own_words
from poqi_custom.processes.thaw import thaw

START, RESTART, CRASH = "start", "restart", "crash"
"""Names of the built-in events: a process starts, restarts after a crash, or crashes for good."""


class ProcessState(NamedTuple):
    """The state of a user's :class:`.Process`.

    Attributes:
        unsent: the messages sent by ``start``, which are held back until the process's first step.
        crashed: whether the process has crashed permanently.
    """

    memory: Memory
    unsent: tuple[Packet, ...] = ()
    crashed: bool = False


class ProcessEvent(NamedTuple):
    """An event at a process: a timer, a crash, or the arrival or loss of a message.

    Attributes:
        timer: the name of the timer, or :data:`START`, :data:`RESTART` or :data:`CRASH`; empty for
            a message.
        packet: the message that arrives or is lost; None for a timer or a crash.
        branch: which of the handler's possible results occurs, as an index.  A handler has several
            results if it calls :meth:`.Process.choose`, and each result is a separate event.
        cut: whether the process crashes in the middle of the step (:mod:`.interruption`).
        optional: whether the timer is a request that may never come.
    """

    timer: str = ""
    packet: Packet | None = None
    branch: int = 0
    lie: bool = False
    lost: bool = False
    cut: bool = False
    optional: bool = False

    @property
    def happens_finitely(self) -> bool:
        """True if the event happens only finitely often in a run, as crashes and losses do."""
        return self.lost or self.cut or self.timer in (RESTART, CRASH)

    @property
    def is_fault(self) -> bool:
        """True for a lie, a crash, or the loss of a message."""
        return self.lie or self.happens_finitely

    @property
    def must_happen(self) -> bool:
        """True if the event must eventually happen if it stays enabled (weak fairness).

        Lies, crashes, message losses and optional requests need not happen.
        """
        return not (self.is_fault or self.optional)

    def follows(self, other: ProcessEvent) -> bool:
        """Return whether this event equals ``other``, except for a higher :attr:`branch`."""
        return (
            self.packet is other.packet
            and (self.timer, self.lie, self.lost) == (other.timer, other.lie, other.lost)
            and self.cut == other.cut
            and self.branch > other.branch
        )


FAILURE = ""
"""Name of the pseudo-attribute that stores the error of a failed method in a process's state.

The empty name cannot clash with a real attribute.
"""


def has_failed(memory: Memory) -> bool:
    """Return whether a method of the process has raised an error."""
    # Attributes are sorted by name, so the empty name of the error comes first.
    return bool(memory) and memory[0][0] == FAILURE


STARTS = "starts"

CUT = ", but crashes while sending"
"""What printed runs add to a step that a crash interrupts."""

_EVENTS = {START: STARTS, RESTART: "crashes and restarts", CRASH: "crashes for good"}
"""How printed runs describe the start, the restart and the crash of a process."""


def process_as_text(kind: type[Process], number: int) -> str:
    """Return the name of a process in printed runs, such as "resource manager 2".

    The name consists of the class name, split into lowercase words, and ``number``.
    """
    words = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", " ", kind.__name__)
    return f"{words.replace('_', ' ').strip().lower()} {number}"


def event_as_text(event: ProcessEvent, name: Callable[[int], str]) -> str:
    """Describe an event at a process, such as "receives vote 3 from server 1"."""
    if event.cut:
        return f"{event_as_text(event._replace(cut=False), name)}{CUT}"
    if event.packet is None:
        return _EVENTS.get(event.timer) or timer_as_text(event.timer)
    verb = "never gets" if event.lost else "receives"
    return f"{verb} {message_as_text(event.packet.message)} from {name(event.packet.sender)}"


def message_as_text(message: Hashable) -> str:
    """Format a frozen message (see :func:`.freeze`) for printed runs."""
    value = thaw(message)
    if type(value) is tuple:
        return " ".join(part if isinstance(part, str) else value_as_text(part) for part in value)
    if isinstance(value, str):
        return f'"{value}"'
    has_own_words = type(value).__str__ is not object.__str__
    return value_in_own_words(value) if has_own_words else value_as_text(value)


def sent_as_text(packet: Packet, processes: Collection[int], name: Callable[[int], str]) -> str:
    """Return a message with its recipients as text, such as "vote 3 to the others"."""
    to = "everybody" if len(packet.to) == len(processes) else ""
    if set(packet.to) == {*processes} - {packet.sender}:
        to = "the others"
    return f"{message_as_text(packet.message)} to {to or ', '.join(map(name, packet.to))}"


def message_kind_as_text(message: Hashable) -> str:
    """Return the kind of a message, by which warnings and statistics group messages.

    - For a plain tuple, the kind is its first element.
    - For a string, it is the string with numbers elided: "vote ..." for "vote 3".
    - For most other messages, it is the class name.
    """
    whole = message.content if isinstance(message, Shared) else message
    kind = whole.kind if isinstance(whole, Frozen) else type(whole)
    if isinstance(whole, Outside):
        return whole.name
    if type(message) is tuple and message:
        first = message[0]
        if isinstance(first, Frozen | Shared):
            return message_kind_as_text(first)
        return first if isinstance(first, str) else value_as_text(first)
    if issubclass(kind, str | int | dict | list | set):
        return re.sub(r"\d+", "...", message_as_text(message))
    return kind.__name__


def counted_event_as_text(kind: type[Process], event: ProcessEvent) -> str:
    """Return the name under which ``poqi simulate`` counts an event at a process.

    Examples are ``Candidate.asks_for_votes`` for a timer and ``Voter receives "vote for me"``.
    """
    if event.cut:
        return f"{kind.__name__} crashes while sending"
    if event.packet is None:
        return f"{kind.__name__}.{event.timer}"
    verb = "never gets" if event.lost else "receives"
    return f"{kind.__name__} {verb} {message_kind_as_text(event.packet.message)}"


def timer_as_text(name: str) -> str:
    """Turn the name of a timer into a verb phrase for printed runs.

    ``asks_for_votes`` becomes "asks for votes".  A name that does not start with a third-person
    verb gets a prefix: "runs election_timeout".
    """
    words = name.strip("_").split("_")
    is_phrase = words[0].endswith("s") and not words[0].endswith("ss")
    return " ".join(words) if is_phrase else f"runs {name}"


def attributes_as_text(memory: Memory) -> str:
    """Return the attributes of a process as text."""
    return (
        ", ".join(f"{name} = {value_as_text(thaw(value))}" for name, value in memory) or "nothing"
    )


def interchangeable_processes(
    kinds: Sequence[type[Process]], crashing: Collection[int], lying: Collection[int]
) -> Alike[Packet] | None:
    """Group the processes that may be interchangeable, for symmetry reduction.

    Two processes are in the same group if they have the same class, and both or neither can crash.
    Return None if there is a liar, or if no two processes share a class.
    """
    if lying or len(set(kinds)) == len(kinds):
        return None
    groups: list[Hashable] = [(kind, one in crashing) for one, kind in enumerate(kinds)]
    return Alike(groups, lambda packet: (packet.sender, frozenset(packet.to), packet.message))


def crash(one: Process, shuffle: Shuffle | None) -> None:
    """Mark a process as permanently crashed."""
    one.crashed = True


def restart_after(
    crashed: Memory, kind: type[Process]
) -> Callable[[Process, Shuffle | None], None]:
    """Return a function that restarts a process of the class ``kind`` after a crash.

    The function calls ``start``, restores the attributes in ``kind.keeps``, and calls ``restart``.
    ``crashed`` holds the attributes from before the crash.

    Raises:
        ModelError: ``kind.keeps`` names an attribute that the class never sets.
    """
    names = names_on_disk(kind, [name for name, _ in crashed])
    on_disk = tuple((name, value) for name, value in crashed if name in names)

    def restart(one: Process, shuffle: Shuffle | None) -> None:
        one.start()
        load(one, on_disk, one.me, shuffle)
        one.restart()

    return restart


def names_on_disk(kind: type[Process], held: Collection[str]) -> frozenset[str]:
    """Return the names in ``kind.keeps``: the attributes of a process that survive a restart.

    ``held`` contains the names of the process's current attributes.

    Raises:
        ModelError: ``kind.keeps`` names an attribute that the class never sets.
    """
    names = frozenset([kind.keeps] if isinstance(kind.keeps, str) else kind.keeps)
    for name in names.difference(held):
        if name in _mentioned(kind):
            continue
        hint = suggestion(name, held)
        raise ModelError(f"{kind.__name__}.keeps names {name!r}, which is never set{hint}")
    return names


def _mentioned(kind: type[Process]) -> set[str]:
    """Return every name that the class defines or its methods use, including attribute names."""
    found = set[str]()
    for one in kind.__mro__:
        found |= vars(one).keys()
        for method in vars(one).values():
            code = getattr(method, "__code__", None)
            found.update(() if code is None else code.co_names)
    return found
