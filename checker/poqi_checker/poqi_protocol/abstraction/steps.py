"""The steps of a node whose state leaves some fields open, as ``--abstract`` asks.

**Pools.**  Some fields, such as the rewards, multiply the states of a node and seldom matter.  In
an *abstract* state, such a field only names a :class:`Pool`: all values that the field can have at
this node, in this view, after so many writes.  The state stands for every choice from its pools.  A
step that reads the field runs once for each value, and what it leaves goes into the next pool.  If
the runs differ in more than abstracted fields, the step has several *branches*.

**Transitions.**  ``step`` runs on a stand-in for the state, which notes each field that is read or
written.  As ``step`` is pure, it does the same in every state that agrees on the fields that were
read.  So its result is kept as a *transition*, and serves all these states.  That part is exact, as
:mod:`.scan` refuses a rule that could tell the stand-in from a state.

When a pool grows, its readers run again.  If that changes a transition, the search begins anew.

**Claim.**  If no transition has changed by the end of a search, each real run is also a run of
abstract states, with the same events and records.  By induction, the real values are in the
state's pools.  So the real step is one of the branches, and what it leaves is in the next pools.
Two things could break this, and both raise :class:`UnsupportedError`:

- Code other than ``step``, such as a timer or a property, reads an abstracted field.
- An abstracted field could decide whether an event changes a node.  Timers depend on that.

So a ``holds`` is sound whichever fields are abstracted.  An abstract run need not be a real one.

**What is trusted.**  ``step`` is pure.  With abstracted rewards, honest messages quote the reward 0
as lies do, until the rules read a quote.  The premises of :mod:`..plain_search_in_rounds.search`
must hold for every choice from the pools; they are tested on real states only.  The scan knows the
usual ways to spell what it looks for.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from operator import itemgetter
from typing import NamedTuple, NoReturn, TypeAlias, TypeVar, cast

from poqi_checker.poqi_protocol.abstraction.scan import (
    RuleWatch,
    UnsupportedError,
    refuse_other_uses,
)
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.config import Config
from poqi_core.interning import Numbering
from poqi_core.messages.events import Event
from poqi_core.misbehaviour import without_reward
from poqi_core.node.state import NodeState, ViewLog, awaited_sample, finished
from poqi_core.node.step_outputs import Output, Send
from poqi_core.protocols.running_timers import added_timers, duration, round_end, running_timers
from poqi_core.step import step
from poqi_traces.effects import results_in

Flat: TypeAlias = tuple[Hashable, ...]
"""The fields of a state, and then those of its log.  A field's index there is its *place*."""

Code: TypeAlias = int
"""The fields of a state as one number: each place has 32 bits for the number of its value."""

Result: TypeAlias = tuple[NodeState, tuple[Output, ...]]
"""The state after a step, and the outputs."""

Writes: TypeAlias = dict[int, Hashable]
"""Place -> value, for the fields that a step has set."""

Reader: TypeAlias = Callable[[int], Hashable]
"""A function that returns the field at a place."""

Written: TypeAlias = tuple[Writes, tuple[Output, ...]]
"""The fields that a step has set, and its outputs."""

_Function = TypeVar("_Function")

_NODE, _LOG, _VIEW = map(NodeState._fields.index, ("node", "log", "view"))
_SIZE = len(NodeState._fields)
_PLACES: dict[type, dict[str, int]] = {
    NodeState: {name: place for place, name in enumerate(NodeState._fields)},
    ViewLog: {name: place for place, name in enumerate(ViewLog._fields, _SIZE)},
}


def mask_of(places: Iterable[int]) -> Code:
    """Return the bits of a code that belong to these places."""
    return sum(0xFFFF_FFFF << 32 * place for place in places)


class _UnchosenError(BaseException):
    """A step reads an abstracted field for which no value has been chosen."""


@contextmanager
def running_rules(watch: RuleWatch) -> Iterator[None]:
    """Let the block run rules on stand-ins."""
    try:
        with watch.watching():
            yield
    except Exception as error:  # The state need not be a real one, so the rule may be right.
        raise UnsupportedError(Status.RULE_RAISES) from error


def _refuse_whole_state(*_: object) -> NoReturn:
    raise UnsupportedError(Status.USES_WHOLE_STATE)


def _refuse_field(*_: object) -> NoReturn:
    raise UnsupportedError(Status.NEEDS_FIELD)


class Pool:
    """The values that a node's field can have in a ``view``, after so many ``writes`` in it."""

    def __init__(self, view: Hashable, writes: int) -> None:
        self.view, self.writes = view, writes
        self.values: dict[Hashable, None] = {}  # Unlike a set, a dictionary keeps the order.
        self.readers: dict[Transition, None] = {}


def _pool_at(flat: Flat, place: int) -> Pool:
    return cast("Pool", flat[place])


class _StandIn:
    """A stand-in for a state or a log.  It has no value of its own, so no read can go unnoticed."""

    __slots__ = ("_kind", "_read", "_written")

    def __init__(self, kind: type, read: Reader, written: dict[str, Hashable]) -> None:
        self._kind, self._read, self._written = kind, read, written

    def __getattr__(self, name: str) -> Hashable:
        if name in self._written:
            return self._written[name]
        if name in _PLACES[self._kind]:
            return self._read(_PLACES[self._kind][name])
        # A property or a method of the class reads its fields through the stand-in, too.
        member = vars(self._kind)[name] if name in vars(self._kind) else _refuse_whole_state()
        bind = getattr(type(member), "__get__", None)
        return cast("Hashable", member if bind is None else bind(member, self, self._kind))

    def _replace(self, **fields: Hashable) -> "_StandIn":
        return _StandIn(self._kind, self._read, self._written | fields)

    __class__ = property(_refuse_whole_state)


refuse_other_uses(_StandIn, Status.USES_WHOLE_STATE)
Sequence.register(_StandIn)  # Otherwise a sequence pattern would fail without asking.


def _list_writes(part: object) -> Writes:
    """Return the fields that a step has set in a state or in a log."""
    if type(part) is _StandIn:
        places, fields = _PLACES[part._kind], part._written
    else:
        places, fields = _PLACES[type(part)], cast("NodeState | ViewLog", part)._asdict()
    writes = {places[name]: value for name, value in fields.items()}
    log = writes.pop(_LOG, None)
    return writes if log is None else writes | _list_writes(log)


def apply_writes(
    flat: Flat, writes: Iterable[tuple[int, Hashable]], kind: type[NodeState] = NodeState
) -> NodeState:
    """Return the state with the fields of ``flat``, after ``writes`` of a value at a place."""
    after = list(flat)
    for place, value in writes:
        after[place] = value
    after[_LOG] = tuple.__new__(ViewLog, after[_SIZE:])
    return tuple.__new__(kind, after[:_SIZE])


class Branch(NamedTuple):
    """What a step writes, as pairs of a place and a value, and its outputs.

    It leads from a ``code`` to ``code & kept | written``.
    """

    writes: tuple[tuple[int, Hashable], ...]
    outputs: tuple[Output, ...]
    has_results: bool
    kept: Code
    written: Code


@dataclass(eq=False)
class Transition:
    """What ``event`` does in all states that agree with ``flat`` on the places that are ``read``.

    Attributes:
        branches: empty once the transition is out of date.
        uses_pools: True if the step writes an abstracted field, or has several branches.
    """

    flat: Flat
    event: Event
    read: set[int]
    branches: list[Branch]
    uses_pools: bool = False


class AbstractSteps:
    """The transitions that are known so far, and the pools.  Without ``fields``, it is ``step``."""

    _STAND_INS: tuple[type, ...] = (_StandIn,)
    _IMITATED: tuple[type, ...] = NodeState, ViewLog
    _ERRORS: tuple[type[Exception], ...] = ()

    def __init__(
        self, config: Config, fields: Collection[str], *, drops_quotes: bool = False
    ) -> None:
        self._config = config
        self._abstracted = [_PLACES[NodeState][name] for name in fields]
        self._drops_quotes = drops_quotes
        hidden = dict.fromkeys(fields, property(_refuse_field))
        members = {"__slots__": (), **hidden}
        self._state_type: type[NodeState] = type("AbstractState", (NodeState,), members)
        self._values: Numbering[Hashable] = Numbering()
        self._exact = ~mask_of(set(self._abstracted))
        self._tables: dict[int, dict[Code, dict[Code, Transition]]] = defaultdict(dict)
        """An event -> the mask of the places that a step has read -> their code -> that step."""
        self._pools: dict[tuple[Hashable, int, Hashable, int], Pool] = {}
        self._unsettled: dict[Transition, None] = {}
        self._seen_outside: dict[tuple[int, ...], set[Hashable]] = defaultdict(set)
        """The places that code outside of ``step`` has read -> the values that it has met there."""
        self.watch = RuleWatch(self._STAND_INS, self._IMITATED, self._ERRORS)

    def lift(self, state: NodeState) -> NodeState:
        """Return an abstract state that stands for a node's first ``state``."""
        fields: list[Hashable] = list(state)
        for place in self._abstracted:
            fields[place] = self._fill(state.node, place, state.view, 0, [state[place]])
        return tuple.__new__(self._state_type, fields)

    def encode(self, fields: Iterable[tuple[int, Hashable]]) -> Code:
        """Return the code of these values at these places; the log counts by its own fields."""
        return sum(self._values.number(one) << 32 * place for place, one in fields if place != _LOG)

    def find_transition(
        self, state: NodeState, code: Code, number: int, event: Event
    ) -> Transition:
        """Return what the ``event`` with this ``number`` does in the ``state`` with this ``code``.

        Raises:
            UnsupportedError: the abstraction cannot follow this step.
        """
        tables = self._tables[number]
        for mask, known in tables.items():
            if (transition := known.get(code & mask)) is not None and transition.branches:
                break
        else:
            transition = self._learn(state + state.log, event)
            mask = mask_of(transition.read)
            tables.setdefault(mask, {})[code & mask] = transition
            for place in transition.read.intersection(self._abstracted):
                _pool_at(transition.flat, place).readers[transition] = None
        for branch in transition.branches if transition.uses_pools else ():
            if (code & branch.kept | branch.written) & self._exact == code & self._exact:
                raise UnsupportedError(Status.FIELD_DECIDES_STEP)
        return transition

    def settle(self) -> set[Event]:
        """Run the readers of grown pools again; return the events with a changed transition."""
        changed = set()
        while self._unsettled:
            old = next(iter(self._unsettled))
            del self._unsettled[old]
            new = self._learn(old.flat, old.event)
            if new.read != old.read or set(new.branches) != set(old.branches):
                changed.add(old.event)
                for place in old.read.intersection(self._abstracted):
                    del _pool_at(old.flat, place).readers[old]
                self._unsettled.pop(old, None)
                old.branches = []
        return changed

    def check_readers(self, state: NodeState) -> None:
        """Run the timers and the other rules outside of ``step`` on a stand-in for ``state``.

        Raises:
            UnsupportedError: they could tell an abstract state from a real one.
        """
        if any(itemgetter(*places)(state) in seen for places, seen in self._seen_outside.items()):
            return
        read = {_NODE}

        def get(place: int) -> Hashable:
            read.add(place)
            return _refuse_field() if place in self._abstracted else state[place]

        self._run_readers(get)
        places = tuple(sorted(read))
        self._seen_outside[places].add(itemgetter(*places)(state))

    def _run_readers(self, get: Reader) -> None:
        config, state = self._config, self._stand_in_with_log(get)
        with running_rules(self.watch):
            added_timers(config, state)
            round_end(config, state)
            for timer in running_timers(config, state):
                duration(timer)
            finished(config, state)
            awaited_sample(state)

    def _stand_in_with_log(self, get: Reader) -> NodeState:
        """Return what the rules outside of ``step`` get for a state; its log is real."""
        return cast("NodeState", _StandIn(NodeState, get, {}))

    def _fill(
        self, node: Hashable, place: int, view: Hashable, writes: int, values: Iterable[Hashable]
    ) -> Pool:
        """Add ``values`` to a pool, and return it."""
        pool = self._pools.setdefault((node, place, view, writes), Pool(view, writes))
        size = len(pool.values)
        pool.values |= dict.fromkeys(values)
        if len(pool.values) > size:
            self._unsettled |= pool.readers
        return pool

    def _learn(self, flat: Flat, event: Event) -> Transition:
        """Run ``event`` for every choice from the pools that it reads, and fill the next pools."""
        transition = Transition(flat, event, {_NODE}, [])
        alike = defaultdict(list)
        for chosen, writes, outputs in list(self._run(flat, event, {}, transition.read)):
            left = {place: writes.pop(place) for place in self._abstracted if place in writes}
            alike[tuple(sorted(writes.items())), outputs].append((chosen, left))
        for (exact, outputs), runs in alike.items():
            writes = dict(exact)
            for place in self._abstracted:
                if _VIEW in writes or any(place in left for _, left in runs):
                    transition.read.add(place)
                    ends = [{**chosen, **left} for chosen, left in runs]
                    writes[place] = self._fill_next(flat, place, writes.get(_VIEW), ends)
            transition.uses_pools |= len(alike) > 1 or len(writes) > len(exact)
            rest = bool(results_in(outputs)), ~mask_of(writes), self.encode(writes.items())
            transition.branches.append(Branch(tuple(writes.items()), outputs, *rest))
        return transition

    def _fill_next(self, flat: Flat, place: int, view: Hashable, ends: list[Writes]) -> Pool:
        """Return the pool after a step into ``view``, whose runs have left these known values."""
        pool = _pool_at(flat, place)
        values = [one for end in ends for one in ([end[place]] if place in end else pool.values)]
        if view is None or view == pool.view:
            return self._fill(flat[_NODE], place, pool.view, pool.writes + 1, values)
        return self._fill(flat[_NODE], place, view, 0, values)

    def _run(
        self, flat: Flat, event: Event, chosen: Mapping[int, Hashable], read: set[int]
    ) -> Iterator[tuple[Mapping[int, Hashable], Writes, tuple[Output, ...]]]:
        """Run ``step`` for each choice of the abstracted fields that it reads, beyond ``chosen``.

        Yield the choice, what the run writes, and its outputs.
        """

        def get(place: int) -> Hashable:
            read.add(place)
            if place in self._abstracted and place not in chosen:
                raise _UnchosenError(place)
            return chosen.get(place, flat[place])

        try:
            results = self._call(get, event)
        except _UnchosenError as unchosen:
            (place,) = unchosen.args
            for value in _pool_at(flat, place).values:
                yield from self._run(flat, event, {**chosen, place: value}, read)
        else:
            yield from ((chosen, writes, outputs) for writes, outputs in results)

    def _call(self, get: Reader, event: Event) -> list[Written]:
        """Return each result of ``step`` in a state with the fields of ``get``; there is one."""
        with running_rules(self.watch):
            return [self._step(self._config, get, event)]

    def _step(self, config: Config, get: Reader, event: Event) -> Written:
        stand_in = _StandIn(NodeState, get, {"log": _StandIn(ViewLog, get, {})})
        after, outputs = self._rule(step)(config, cast("NodeState", stand_in), event)
        return _list_writes(after), tuple(map(self._without_quote, outputs))

    def _rule(self, function: _Function) -> _Function:
        """Return what is called for a ``function`` of the core."""
        return function

    def _without_quote(self, output: Output) -> Output:
        if self._drops_quotes and isinstance(output, Send):
            return replace(output, message=without_reward(output.message))
        return output
