"""The steps of a node whose state leaves some fields open, as ``--abstract`` asks.

**Pools.**  Some fields, such as the rewards, multiply the states of a node and seldom matter.  In
an *abstract* state, such a field only names a :class:`Pool`: all values that the field can have at
this node, in this view, after so many writes.  The state stands for every choice from its pools.  A
step that reads the field runs once for each value, and what it leaves goes into the next pool.  If
the runs differ in more than abstracted fields, the step has several *branches*.

**Transitions.**  A step is kept for all states that agree on the fields that it has read
(:mod:`..stand_ins.step_memory`).  An abstract state has no real step, so a rule that the stand-in
cannot follow gets no verdict.  When a pool grows, its readers run again.  If that changes a
transition, the search begins anew.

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
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from operator import itemgetter
from typing import NoReturn, cast

from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import RuleWatch, UnsupportedError
from poqi_checker.poqi_protocol.stand_ins.state import (
    PLACES,
    Flat,
    Reader,
    StandIn,
    Writes,
    build_stand_in,
    flatten,
    list_writes,
)
from poqi_checker.poqi_protocol.stand_ins.step_memory import (
    NODE,
    STAGE,
    VIEW,
    Code,
    StepMemory,
    Transition,
    Written,
    mask_of,
)
from poqi_core.config import Config
from poqi_core.interning import Numbering
from poqi_core.messages.events import Event
from poqi_core.misbehaviour import without_reward
from poqi_core.node.state import NodeState, ViewLog, awaited_sample, finished
from poqi_core.node.step_outputs import Output, Send
from poqi_core.protocols.running_timers import added_timers, duration, round_end, running_timers
from poqi_core.sameness import KeyedNumbering, Unique, key_of
from poqi_core.step import step

type _Result = tuple[tuple[tuple[int, Hashable], ...], tuple[Output, ...]]
"""What a run of ``step`` writes into the exact fields, and its outputs."""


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


def _refuse_field(*_: object) -> NoReturn:
    raise UnsupportedError(Status.NEEDS_FIELD)


class Pool(Unique):
    """The values that a node's field can have in a ``view``, after so many ``writes`` in it."""

    def __init__(self, view: Hashable, writes: int) -> None:
        self.view, self.writes = view, writes
        self.numbering: Numbering[Hashable] = KeyedNumbering()
        self.values = self.numbering.values
        self.readers: dict[Transition, None] = {}


def _pool_at(flat: Flat, place: int) -> Pool:
    return cast("Pool", flat[place])


class AbstractSteps(StepMemory):
    """The transitions that are known so far, and the pools.  Without ``fields``, it is ``step``."""

    _STAND_INS: tuple[type, ...] = (StandIn,)
    _IMITATED: tuple[type, ...] = NodeState, ViewLog
    _ERRORS: tuple[type[Exception], ...] = ()

    def __init__(
        self, config: Config, fields: Collection[str], *, drops_quotes: bool = False
    ) -> None:
        super().__init__(config)
        self._abstracted = [PLACES[NodeState][name] for name in fields]
        self._drops_quotes = drops_quotes
        hidden = dict.fromkeys(fields, property(_refuse_field))
        members = {"__slots__": (), **hidden}
        self._state_type: type[NodeState] = type("AbstractState", (NodeState,), members)
        self._exact = ~mask_of(set(self._abstracted))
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

    def find_transition(
        self, state: NodeState, code: Code, number: int, event: Event
    ) -> Transition:
        """Return what the ``event`` with this ``number`` does in the ``state`` with this ``code``.

        Raises:
            UnsupportedError: the abstraction cannot follow this step.
        """
        transition = super().find_transition(state, code, number, event)
        for branch in transition.branches if transition.uses_pools else ():
            if (code & branch.kept | branch.written) & self._exact == code & self._exact:
                raise UnsupportedError(Status.FIELD_DECIDES_STEP)
        return transition

    def settle(self) -> list[Event]:
        """Run the readers of grown pools again; return the events with a changed transition."""
        changed = []
        while self._unsettled:
            old = next(iter(self._unsettled))
            del self._unsettled[old]
            new = self._run_on_pools(old.flat, old.event)
            if new.read != old.read or {*map(key_of, new.branches)} != {*map(key_of, old.branches)}:
                changed.append(old.event)
                for place in old.read.intersection(self._abstracted):
                    del _pool_at(old.flat, place).readers[old]
                self._unsettled.pop(old, None)
                old.branches = []
        return changed

    def close(self) -> None:
        """Free the pools, which form cycles with their readers."""
        for pool in self._pools.values():
            pool.readers.clear()

    def check_readers(self, state: NodeState) -> None:
        """Run the timers and the other rules outside of ``step`` on a stand-in for ``state``.

        Raises:
            UnsupportedError: they could tell an abstract state from a real one.
        """
        for places, seen in self._seen_outside.items():
            if key_of(itemgetter(*places)(state)) in seen:
                return
        read = {NODE}

        def get(place: int) -> Hashable:
            read.add(place)
            return _refuse_field() if place in self._abstracted else state[place]

        self._run_readers(get)
        places = tuple(sorted(read))
        self._seen_outside[places].add(key_of(itemgetter(*places)(state)))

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
        return cast("NodeState", StandIn(NodeState, get, {}))

    def _fill(
        self, node: Hashable, place: int, view: Hashable, writes: int, values: Iterable[Hashable]
    ) -> Pool:
        """Add ``values`` to a pool, and return it."""
        pool = self._pools.setdefault((node, place, view, writes), Pool(view, writes))
        size = len(pool.values)
        pool.numbering.mask(values)
        if len(pool.values) > size:
            self._unsettled |= pool.readers
        return pool

    def _learn(self, state: NodeState, event: Event) -> Transition:
        transition = self._run_on_pools(flatten(state), event)
        for place in transition.read.intersection(self._abstracted):
            _pool_at(transition.flat, place).readers[transition] = None
        return transition

    def _run_on_pools(self, flat: Flat, event: Event) -> Transition:
        """Run ``event`` for every choice from the pools that it reads, and fill the next pools."""
        transition = Transition(flat, event, {NODE}, [])
        results, alike = KeyedNumbering[_Result](), defaultdict(list)
        for chosen, writes, outputs in list(self._run(flat, event, {}, transition.read)):
            self.encode(writes.items())  # This names a field that has no key.
            left = {place: writes.pop(place) for place in self._abstracted if place in writes}
            alike[results.number((tuple(sorted(writes.items())), outputs))].append((chosen, left))
        for (exact, outputs), runs in zip(results.values, alike.values(), strict=True):
            writes = dict(exact)
            for place in self._abstracted:
                if VIEW in writes or any(place in left for _, left in runs):
                    transition.read.add(place)
                    ends = [{**chosen, **left} for chosen, left in runs]
                    writes[place] = self._fill_next(flat, place, writes.get(VIEW), ends)
            transition.uses_pools |= len(alike) > 1 or len(writes) > len(exact)
            transition.read |= STAGE & writes.keys()
            transition.branches.append(self._build_branch(writes, outputs))
        return transition

    def _fill_next(self, flat: Flat, place: int, view: Hashable, ends: list[Writes]) -> Pool:
        """Return the pool after a step into ``view``, whose runs have left these known values."""
        pool = _pool_at(flat, place)
        values = [one for end in ends for one in ([end[place]] if place in end else pool.values)]
        if view is None or view == pool.view:
            return self._fill(flat[NODE], place, pool.view, pool.writes + 1, values)
        return self._fill(flat[NODE], place, view, 0, values)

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
        after, outputs = self._rule(step)(config, build_stand_in(get), event)
        return list_writes(after), tuple(map(self._without_quote, outputs))

    def _rule[Function](self, function: Function) -> Function:
        """Return what is called for a ``function`` of the core."""
        return function

    def _without_quote(self, output: Output) -> Output:
        if self._drops_quotes and isinstance(output, Send):
            return replace(output, message=without_reward(output.message))
        return output
