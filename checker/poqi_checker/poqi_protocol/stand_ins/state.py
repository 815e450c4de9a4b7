"""A stand-in for a node's state, which holds no value and asks for each field that is read."""

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import NoReturn, cast

from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError, refuse_other_uses
from poqi_core.node.state import NodeState, ViewLog

type Flat = tuple[Hashable, ...]
"""The fields of a state, and then those of its log.  A field's index there is its *place*."""

type Reader = Callable[[int], Hashable]
"""A function that returns the field at a place."""

type Writes = dict[int, Hashable]
"""Place -> value, for the fields that a step has set."""

_LOG, _SIZE = NodeState._fields.index("log"), len(NodeState._fields)

PLACES: dict[type, dict[str, int]] = {
    NodeState: {name: place for place, name in enumerate(NodeState._fields)},
    ViewLog: {name: place for place, name in enumerate(ViewLog._fields, _SIZE)},
}


def _refuse_whole_state(*_: object) -> NoReturn:
    raise UnsupportedError(Status.USES_WHOLE_STATE)


class _WithFields:
    """An object with a dictionary, in which Python finds a field without calling any code."""

    _fields_so_far: dict[str, Hashable]


_WithFields._fields_so_far = vars(_WithFields)["__dict__"]  # A stand-in refuses the usual name.


class StandIn(_WithFields):
    """A stand-in for a state or a log.  It has no value of its own, so no read can go unnoticed.

    Its dictionary has the fields that are written, and those that were read before.
    """

    __slots__ = ("_kind", "_read", "_written")

    def __init__(self, kind: type, read: Reader, written: dict[str, Hashable]) -> None:
        self._kind, self._read, self._written = kind, read, written
        self._fields_so_far = written.copy()

    def __getattr__(self, name: str) -> Hashable:
        if (place := PLACES[self._kind].get(name)) is not None:
            value = self._fields_so_far[name] = self._read(place)
            return value
        # A property or a method of the class reads its fields through the stand-in, too.
        member = vars(self._kind)[name] if name in vars(self._kind) else _refuse_whole_state()
        bind = getattr(type(member), "__get__", None)
        return cast("Hashable", member if bind is None else bind(member, self, self._kind))

    def _replace(self, **fields: Hashable) -> StandIn:
        other = StandIn(self._kind, self._read, self._written | fields)
        other._fields_so_far = self._fields_so_far | fields
        return other

    __class__ = __dict__ = property(_refuse_whole_state)


refuse_other_uses(StandIn, Status.USES_WHOLE_STATE)
Sequence.register(StandIn)  # Otherwise a sequence pattern would fail without asking.


def build_stand_in(read: Reader) -> NodeState:
    """Return a stand-in for a state and its log, whose fields come from ``read``."""
    return cast("NodeState", StandIn(NodeState, read, {"log": StandIn(ViewLog, read, {})}))


def flatten(state: NodeState) -> Flat:
    """Return the fields of ``state``, each at its place."""
    return state + state.log


def list_writes(part: object) -> Writes:
    """Return the fields that a step has set in a state or in a log."""
    if type(part) is StandIn:
        places, fields = PLACES[part._kind], part._written
    else:
        places, fields = PLACES[type(part)], cast("NodeState | ViewLog", part)._asdict()
    writes = {places[name]: value for name, value in fields.items()}
    log = writes.pop(_LOG, None)
    return writes if log is None else writes | list_writes(log)


def apply_writes(state: NodeState, writes: Iterable[tuple[int, Hashable]]) -> NodeState:
    """Return ``state`` after ``writes`` of a value at a place."""
    after: list[Hashable] = [*state, *state.log]
    for place, value in writes:
        after[place] = value
    after[_LOG] = tuple.__new__(ViewLog, after[_SIZE:])
    return tuple.__new__(type(state), after[:_SIZE])
