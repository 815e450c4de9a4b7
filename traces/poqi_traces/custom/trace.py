"""A run of a custom protocol as text, and its trace file.

Only the user's program can interpret the states, so a trace stores them as text, and as values for
other viewers.  The file is in the Informal Trace Format (ITF), like a trace of PoQI, but has other
variables.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Set
from dataclasses import dataclass, fields, is_dataclass
from enum import Enum
from functools import partial
from types import MappingProxyType, ModuleType
from typing import NamedTuple

from poqi_common.file_kinds import MARK
from poqi_common.words import counted, joined
from poqi_core.version import __version__, too_new_error
from poqi_traces.commands import with_todays_options
from poqi_traces.custom.fields import fields_of, is_array, without_addresses
from poqi_traces.custom.signatures import with_short_signatures
from poqi_traces.display import DisplayedTrace
from poqi_traces.itf.codec import AnyValue, Json, by_name, decode, encode, parse, written
from poqi_traces.trace import TraceError

AT_REST = "nothing can change any more"
"""The phrase for a quiescent final state, in which only a fault could change anything."""


_LONGEST_STATE = 600
"""The number of characters of a process's state that a printed run shows; the file has all."""


def _shortened(state: str) -> str:
    state = with_short_signatures(state)
    if len(state) <= _LONGEST_STATE:
        return state
    return f"{state[:_LONGEST_STATE]}... (poqi show --html has the rest)"


_NEVER_GETS, _RECEIVES = "never gets ", "receives "
"""How the event of a step begins if a message is lost, and if it arrives."""


class ToldStep(NamedTuple):
    """A step of a run, as text.

    Attributes:
        process: the name of the process.
        event: what happens to the process.
        sends: the messages that the process sends for the first time.
        shows: the externally visible output of the step, if any.
        faulty: True if the step is due to a fault, such as a crash or a message of a liar.
        changes: the changes in the state of the process.
        upon: the numbers of the steps whose messages this step needs.
        liars: the names of the faulty processes whose messages this step needs.
        state: the state of the process after the step.
        again: the messages that the process resends.
        message: the message that arrives or is lost, as a Python expression, if any.
    """

    process: str
    event: str
    sends: tuple[str, ...]
    shows: str | None
    faulty: bool
    changes: tuple[str, ...] = ()
    upon: tuple[int, ...] = ()
    liars: tuple[str, ...] = ()
    state: str = ""
    again: tuple[str, ...] = ()
    message: str = ""

    @property
    def is_loss(self) -> bool:
        """True if the network loses a message to the process."""
        return self.faulty and self.event.startswith(_NEVER_GETS)

    @property
    def sent(self) -> tuple[str, ...]:
        """All messages that the process sends in the step."""
        return (*self.sends, *(f"{message} again" for message in self.again))


class ToldRun(NamedTuple):
    """A run of a custom protocol, as text.

    Attributes:
        initial: ``(name, initial state)`` of only those processes that could have started in
            another state.
        steps: the steps of the run; for a lasso, only those before the cycle.
        final: ``(name, state)`` of each process after ``steps``.
        for_ever: the cycle of a lasso, which repeats forever; empty for a finite run.
        begins: like ``initial``, but for all processes.
        resting: True if nothing can change after the last step, as in a deadlock.
        values: the attributes of each process in the initial state and after each step.
        reason: the text of the ``assert`` that failed in the violated rule; empty if none did.
        lying: the names of the processes that lie, also if they only stay silent.
    """

    initial: tuple[tuple[str, str], ...]
    steps: tuple[ToldStep, ...]
    final: tuple[tuple[str, str], ...]
    for_ever: tuple[ToldStep, ...] = ()
    begins: tuple[tuple[str, str], ...] = ()
    resting: bool = False
    values: tuple[Mapping[str, AnyValue], ...] = ()
    reason: str = ""
    lying: tuple[str, ...] = ()

    def __str__(self) -> str:
        lines = [f"      {name} begins: {_shortened(state)}" for name, state in self.initial]
        for number, step in enumerate(self.every, 1):
            if number == len(self.steps) + 1:
                lines.append("from then on, again and again:")
            lines.append(f"{number:>3}{'*' if step.faulty else ' '} {step.process} {step.event}")
            lines += [f"       sends {message}" for message in step.sent]
            lines += [f"       shows {step.shows}"] if step.shows is not None else []
            lines += [f"       {change}" for change in step.changes]
        lines += [f"       violation: {self.reason}"] if self.reason else []
        faults = {
            "a lost message" if step.is_loss else "a crash, or with the help of a faulty process"
            for step in self.every
            if step.faulty
        }
        lines += [f"  * {', '.join(sorted(faults, reverse=True))}"] if faults else []
        end = f"in the end {AT_REST}" if self.resting else "in the end"
        lines += ["", "before it goes on forever" if self.for_ever else end]
        lines += [f"  {name}: {_shortened(state)}" for name, state in self.final]
        lines += [f"  {sentence}" for sentence in self.in_vain()]
        return "\n".join(map(with_short_signatures, lines))

    @property
    def liars_as_text(self) -> str:
        """A clause that names the liars, such as "; node 0 lies"; empty if there are none."""
        told = dict.fromkeys(liar for step in self.every for liar in step.liars)
        silent = [name for name in self.lying if name not in told]
        clauses = []
        if told:
            clauses.append(f"; {joined(sorted(told))} {'lies' if len(told) == 1 else 'lie'}")
        if silent:
            clauses.append(f"; {joined(silent)} {'stays' if len(silent) == 1 else 'stay'} silent")
        return "".join(clauses)

    @property
    def every(self) -> tuple[ToldStep, ...]:
        """All steps, including one pass through the cycle of a lasso."""
        return (*self.steps, *self.for_ever)

    def in_vain(self) -> Iterator[str]:
        """Yield a sentence for each message that is lost for good, or was sent last and not used.

        Yields nothing unless the run is stuck (``resting``).
        """
        if not self.resting:
            return
        lost = dict.fromkeys(
            (step.process, step.event.removeprefix(_NEVER_GETS))
            for step in self.steps
            if step.is_loss
        )
        for name, message in lost:
            events = (step.event for step in self.steps if step.process == name)
            if not any(event.startswith(_RECEIVES + message) for event in events):
                yield f"{name} never got {message}, which was lost"
        needed = {number for step in self.steps for number in step.upon}
        heeded = {
            (step.process, message)
            for number, step in enumerate(self.steps, 1)
            if number in needed
            for message in step.sends
        }
        last = {step.process: step.sends for step in self.steps if step.sends}
        for name, _ in self.final:
            if name in last and not any((name, message) in heeded for message in last[name]):
                yield f"{name} sent {joined(last[name])} in vain"


@dataclass(frozen=True, repr=False)
class OwnTrace(DisplayedTrace):
    """A run of a custom protocol, and the property that the run violates.

    Attributes:
        violated: the name of the violated property; None if the trace only shows a run.
        protocol: the name of the file with the protocol.
        command: the command that found the run.
        version: the version of PoQI that recorded the run.
        scope: what the search covered, as a sentence; empty if unknown.
        reached: the name of the ``sometimes`` property that the run makes true, if any.
    """

    run: ToldRun
    violated: str | None
    protocol: str
    command: str
    version: str = __version__
    scope: str = ""
    reached: str | None = None

    @property
    def property_name(self) -> str:
        """The name of the property that the run violates or reaches; empty if there is none."""
        return self.violated or self.reached or ""

    @property
    def headline(self) -> str:
        """A one-line summary of the trace."""
        steps = counted(len(self.run.steps), "step")
        if self.reached is not None:
            return f"{self.reached}: reached after {steps}{self.run.liars_as_text}"
        if self.violated is None:
            return f"a run of {steps}"
        return f"{self.violated}: violated after {steps}{self.run.liars_as_text}"

    def __str__(self) -> str:
        return f"{self.headline}\n{self.run}"


OWN = "own-protocol"
"""The field of ``#meta`` that marks a trace of a custom protocol."""

SCHEMA = 2
"""The version of this file format.  Version 1 has records where version 2 has maps by name."""


class _Header(NamedTuple):
    """Header of a trace file: its format, the protocol, and the violated property.

    The file stores the header under the JSON keys ``#meta`` and ``own-protocol``.
    """

    schema: int
    version: str
    protocol: str
    command: str
    violated: str | None
    resting: bool = False
    scope: str = ""
    reason: str = ""
    lying: tuple[str, ...] = ()
    reached: str | None = None


class _State(NamedTuple):
    """A state in the file: the state of each process, and the step that led to it.

    The initial state has None in place of a step.
    """

    step: ToldStep | None
    processes: Mapping[str, str]
    values: Mapping[str, AnyValue] = MappingProxyType({})


def write_own(trace: OwnTrace) -> str:
    """Return ``trace`` as the text of a trace file."""
    header = _Header(
        SCHEMA,
        trace.version,
        trace.protocol,
        trace.command,
        trace.violated,
        trace.run.resting,
        trace.scope,
        trace.run.reason,
        trace.run.lying,
        trace.reached,
    )
    own = {name: it for name, it in _encoded(header).items() if it or name != "reached"}
    meta: Json = {
        "format": "ITF",
        "description": f"{MARK}: {trace.headline}",
        OWN: {**own, "schema": SCHEMA},
    }
    return written(meta, _states(trace.run), len(trace.run.steps) if trace.run.for_ever else None)


def _encoded(record: _Header | _State) -> dict[str, Json]:
    encoded = encode(type(record), record)
    assert isinstance(encoded, dict)
    return encoded


def _states(run: ToldRun) -> Iterator[_State]:
    now = dict(run.begins)
    values = iter(run.values)
    yield _State(None, dict(now), next(values, {}))
    for step in run.every:
        now[step.process] = step.state
        yield _State(step, dict(now), next(values, {}))


def own_from_text(text: str) -> OwnTrace | None:
    """Parse a trace file of a custom protocol; None if it is any other trace.

    Raises:
        TraceError: the file is damaged, or has a newer format.
    """
    document = parse(text)
    meta = document.get("#meta") if isinstance(document, dict) else None
    found = meta.get(OWN) if isinstance(meta, dict) else None
    if not isinstance(document, dict) or not isinstance(found, dict):
        return None
    if found.get("schema") not in (1, SCHEMA):
        raise TraceError(too_new_error(found.get("schema"), SCHEMA, found.get("version")))
    header = decode(_Header, found, f"#meta.{OWN}")
    states = document.get("states")
    if not isinstance(states, list) or not states:
        raise TraceError("states: there must be at least one")
    told = [decode(_State, state, f"states[{at}]") for at, state in enumerate(states)]
    steps = [state.step for state in told[1:] if state.step is not None]
    if len(steps) < len(states) - 1:
        raise TraceError("states: every state but the initial one must have a step")
    loop = document.get("loop")
    end = loop if isinstance(loop, int) and 0 <= loop <= len(steps) else len(steps)
    begins, final = (tuple(told[at].processes.items()) for at in (0, end))
    values = tuple(state.values for state in told) if any(one.values for one in told) else ()
    run = ToldRun(
        (),
        tuple(steps[:end]),
        final,
        tuple(steps[end:]),
        begins,
        header.resting,
        values,
        header.reason,
        header.lying,
    )
    return OwnTrace(
        run,
        header.violated,
        with_todays_options(header.protocol),
        with_todays_options(header.command),
        header.version,
        header.scope,
        header.reached,
    )


def itf_value(value: object) -> Json:
    """Convert any Python value to ITF JSON, falling back to ``str(value)``.

    An object that refers back to itself is written once, and from then on only named.
    """
    named, cuts = set[int](), 0

    def converted(one: object) -> Json:
        nonlocal cuts
        if one is None or isinstance(one, int | str | Enum | tuple | frozenset):
            return _converted(one, converted)
        if id(one) in named:
            cuts += 1
            return f"{type(one).__name__}(...)"
        named.add(id(one))
        before, result = cuts, _converted(one, converted)
        if cuts == before:
            named.remove(id(one))
        return result

    return converted(value)


def _converted(value: object, part: Callable[[object], Json]) -> Json:
    """Convert one value to ITF JSON; ``part`` converts what it holds."""
    if value is None:  # ITF has no null, and some readers take no keyword as a tag.
        return {"tag": "NoneType", "value": "U_OF_UNIT"}
    if isinstance(value, bool | str):
        return value
    if isinstance(value, Enum):
        return f"{type(value).__name__}.{value.name}"
    if isinstance(value, int):
        return {"#bigint": int.__repr__(value)}  # A subclass may print words.
    if is_array(type(value)):
        return part(value.tolist())  # type: ignore[attr-defined]
    if isinstance(value, Mapping):
        return {"#map": [[part(key), part(one)] for key, one in value.items()]}
    if isinstance(value, Set):
        return {"#set": sorted(map(part, value), key=repr)}
    if is_dataclass(value) and not isinstance(value, type):
        return by_name({one.name: part(getattr(value, one.name)) for one in fields(value)})
    if isinstance(value, tuple):
        names = getattr(value, "_fields", None)
        parts = list(map(part, value))
        return {"#tup": parts} if names is None else by_name(dict(zip(names, parts, strict=True)))
    if isinstance(value, Collection) and not isinstance(value, bytes):
        return list(map(part, value))
    if isinstance(value, partial):  # Its text has those of its objects, which can hold anything.
        return f"partial({getattr(value.func, '__qualname__', '...')})"
    kind = type(value)
    is_shared = isinstance(value, ModuleType) or kind.__module__ == "logging"
    if (kind.__dictoffset__ or kind.__repr__ is object.__repr__) and not (
        callable(value) or is_shared
    ):
        return by_name({name: part(one) for name, one in fields_of(value).items()})
    return without_addresses(str(value))
