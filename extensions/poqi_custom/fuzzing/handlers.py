"""Call the methods of processes for random runs: once for each state and stimulus, unguarded.

The results are kept, so a step that some run has taken before costs one look into a dictionary.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import NamedTuple, cast

from poqi_checker.system import ModelError
from poqi_custom.fuzzing.messages import Fact, FactTable, Messages, RunMessage, Stimulus
from poqi_custom.fuzzing.values import NeedsFreezingError, Value, ValueTable, size_of_all
from poqi_custom.processes.attributes import frozen_attributes, paths_left_out
from poqi_custom.processes.errors import error_as_text
from poqi_custom.processes.freeze import UncopyableError
from poqi_custom.processes.observation import AttributeTracker, Memory, Seen, load
from poqi_custom.processes.process import (
    Packet,
    Process,
    Turn,
    initial_attributes,
    timer_methods,
)
from poqi_custom.processes.state import (
    CRASH,
    RESTART,
    START,
    ProcessState,
    crash,
    restart_after,
)
from poqi_custom.processes.thaw import thaw

_LARGEST = 3_000
"""The number of parts from which a state or a message ends a run, since its steps get slow."""
_WORK_OF_CALL, _WORK_OF_STATE, _WORK_OF_SENDING = 9, 25, 20
"""The units of work for a call of a method, for a new state, and for each message that is sent."""

Sending = tuple[Stimulus, tuple[int, ...]]
"""The arrival of a message, and its recipients."""


class View:
    """What the properties see of a process; equal views are one object."""

    __slots__ = ("facts", "seen")

    def __init__(self, seen: Seen, facts: tuple[Fact, ...]) -> None:
        self.seen = seen
        self.facts = facts


class KnownState:
    """A state of one process; equal states are one object.

    Attributes:
        names, values: its attributes.
        is_frozen: whether the values must be thawed.
        unsent: what ``start`` has sent; it is held back until the step :data:`.START`.
        is_within: whether the process is within the bounds, and may take steps.
        results: stimulus -> a result for each way in which ``choose`` can answer; none if the
            stimulus has no effect.
    """

    __slots__ = (
        *("is_crashed", "is_frozen", "is_within", "names", "process"),
        *("results", "size", "unsent", "values", "view"),
    )
    view: View

    def __init__(self, key: _LocalKey) -> None:
        self.process, self.names, self.values, self.is_frozen, self.unsent, self.is_crashed = key
        self.size = size_of_all(self.values)
        self.is_within = True
        self.results: dict[Stimulus, tuple[Result, ...]] = {}

    @property
    def memory(self) -> Memory:
        """The attributes, frozen."""
        return tuple(sorted(zip(self.names, map(self.frozen, self.values), strict=True)))

    def frozen(self, value: Value) -> Hashable:
        """Return one of the values, frozen."""
        return value.original if self.is_frozen else value.frozen


_LocalKey = tuple[int, tuple[str, ...], tuple[Value, ...], bool, tuple[Sending, ...], bool]


class Failure(NamedTuple):
    """An error that a method has raised."""

    text: str
    is_assertion: bool


class Result(NamedTuple):
    """What a method has done."""

    after: KnownState
    sends: tuple[Sending, ...] = ()
    records: tuple[tuple[Hashable, ...], ...] = ()
    failure: Failure | None = None


class Handlers:
    """The states of the processes that were met so far, and the steps from them.

    Attributes:
        timers: the timers of each process.
        work: the units of work that the calls have taken.
        calls: the number of results that are kept.
        addressed: each message that the code has sent, with its recipients.
        effective: each process and stimulus whose call has had an effect.
    """

    def __init__(
        self,
        prototypes: Sequence[Process],
        within: Callable[[Process], object] | None,
        *,
        records: bool,
        is_fifo: bool,
    ) -> None:
        self.kinds = [type(one) for one in prototypes]
        self.tracker = AttributeTracker(self.kinds)
        self.facts = FactTable()
        self._values = ValueTable()
        self.messages = Messages(self._values, self.facts)
        self.timers = [list(map(self.messages.timer, timer_methods(it))) for it in self.kinds]
        self.work = 0
        self.calls = 0
        self.addressed: dict[tuple[tuple[int, ...], RunMessage], None] = {}
        self.effective: dict[tuple[int, Stimulus], None] = {}
        self.prototypes = prototypes
        self._within = within
        self._records = records
        self._is_fifo = is_fifo
        self._locals: dict[_LocalKey, KnownState] = {}
        self._initial: dict[int, list[KnownState]] = {}
        self._views: dict[Hashable, View] = {}
        self._names: set[tuple[type[Process], tuple[str, ...]]] = set()

    @property
    def states(self) -> Sequence[KnownState]:
        """All states that were met."""
        return list(self._locals.values())

    @property
    def state_count(self) -> int:
        """The number of these states."""
        return len(self._locals)

    def initial(self, process: int) -> Sequence[KnownState]:
        """Return the states after ``start``, in the order of :meth:`.HandlerSystem.initial`."""
        if process not in self._initial:
            results = self._branches(self._before_start(process), lambda one: one.start())
            for result in results:
                if result.failure is not None:
                    raise ModelError(f"the method start raises {result.failure.text}")
            self._initial[process] = [self._with(it.after, unsent=it.sends) for it in results]
        return self._initial[process]

    def results(self, local: KnownState, stimulus: Stimulus) -> tuple[Result, ...]:
        """Return the results of a stimulus in a state; call the method if they are not known."""
        results = local.results.get(stimulus)
        if results is None:
            results = self._called(local, stimulus)
            if all(it.after is local and it[1:] == ((), (), None) for it in results):
                results = ()
            else:
                self.effective[local.process, stimulus] = None
            local.results[stimulus] = results
            self.calls += 1
        return results

    def _called(self, local: KnownState, stimulus: Stimulus) -> tuple[Result, ...]:
        timer = stimulus.timer
        if local.is_crashed or not local.is_within or bool(local.unsent) != (timer == START):
            return ()
        kind, message = self.kinds[local.process], stimulus.message
        if message is not None:
            receive = getattr(kind, "receive", None)
            if receive is None:
                return ()
            if message.is_constant:
                return self._branches(local, receive, stimulus.sender, message.frozen)
            return self._branches(
                local, lambda one: receive(one, stimulus.sender, thaw(message.frozen))
            )
        if timer == START:
            return (Result(self._with(local), local.unsent),)
        if timer == CRASH:
            (result,) = self._branches(local, crash, None)
            return (Result(self._with(result.after, is_crashed=True)),)
        if timer == RESTART:
            restart = restart_after(local.memory, kind)
            return self._branches(self._before_start(local.process), restart, None)
        return self._branches(local, lambda one: getattr(one, timer)())

    def _branches(
        self, local: KnownState, method: object, *arguments: object
    ) -> tuple[Result, ...]:
        """Call ``method(process, *arguments)`` once for each way in which ``choose`` can answer."""
        results, script = list[Result](), list[int]()
        while True:
            self.work += _WORK_OF_CALL + local.size // 8
            turn = Turn(local.process, self.kinds, script)
            one = self._process(local, turn)
            try:
                method(one, *arguments)  # type: ignore[operator]
                key = self._key(local.process, one, vars(one))
            except (Exception, SystemExit) as error:
                failure = Failure(error_as_text(error), isinstance(error, AssertionError))
                results.append(Result(local, failure=failure))
            else:
                results.append(self._result(self._locals.get(key) or self._new(key), turn))
            if not turn.chosen or not (script := turn.next_script()):
                return tuple(results)

    def _result(self, after: KnownState, turn: Turn) -> Result:
        records = tuple(turn.recorded) if self._records else ()
        return Result(after, self.sendings(after, turn.sent) if turn.sent else (), records)

    def sendings(self, after: KnownState, packets: Sequence[Packet]) -> tuple[Sending, ...]:
        """Return the packets of a step that leads to the state ``after``, as arrivals."""
        sent = [(packet.to, self.messages.of(packet.message)) for packet in packets]
        # A loop over a set sends in an order that differs from one Python process to the next.
        if len(sent) > 1 and not self._is_fifo:
            sent.sort(key=lambda pair: (pair[0], pair[1].term.text))
        for to, message in sent:
            self.work += _WORK_OF_SENDING + message.size
            self.addressed[to, message] = None
            if message.size > _LARGEST:
                after.is_within = False
        return tuple((self.messages.arrival(after.process, message), to) for to, message in sent)

    def of_state(self, process: int, state: ProcessState) -> KnownState:
        """Return the state that a search stores as ``state``."""
        one = object.__new__(self.kinds[process])
        key = self._key(process, one, load(one, state.memory, process, None))
        return self._with(KnownState(key), is_crashed=state.crashed)

    def _process(self, local: KnownState, turn: Turn) -> Process:
        one = object.__new__(self.kinds[local.process])
        attributes = vars(one)
        if local.is_frozen:
            held = [value.original for value in local.values]
            memory = cast("Memory", tuple(zip(local.names, held, strict=True)))
            load(one, memory, local.process, None)
        else:
            for name, value in zip(local.names, local.values, strict=True):
                attributes[name] = value.original if value.is_constant else value.copy()
        attributes["_turn"] = turn
        return one

    def _before_start(self, process: int) -> KnownState:
        # This state is not kept, since ``within`` may need attributes that only ``start`` sets.
        prototype = self.prototypes[process]
        return KnownState(self._key(process, prototype, initial_attributes(prototype)))

    def _key(self, process: int, one: Process, attributes: dict[str, object]) -> _LocalKey:
        attributes.pop("_turn", None)
        if not paths_left_out(type(one)):
            try:
                values = self._values.of_all(attributes.values(), set())
            except NeedsFreezingError, UncopyableError, RecursionError:
                pass
            else:
                return process, tuple(attributes), values, False, (), False
        frozen = frozen_attributes(attributes, list(attributes), one, process)
        values = self._values.of_all(frozen, set())
        self.work += 2 * size_of_all(values)
        return process, tuple(attributes), values, True, (), False

    def _with(
        self, local: KnownState, *, unsent: tuple[Sending, ...] = (), is_crashed: bool = False
    ) -> KnownState:
        key = local.process, local.names, local.values, local.is_frozen, unsent, is_crashed
        return self._locals.get(key) or self._new(key)

    def _new(self, key: _LocalKey) -> KnownState:
        local = KnownState(key)
        self.work += _WORK_OF_STATE + local.size // 4
        kind = self.kinds[local.process]
        if (kind, local.names) not in self._names:
            self._names.add((kind, local.names))
            self.tracker.remember(kind, dict.fromkeys(local.names))
        local.is_within = local.size <= _LARGEST and self._is_within(local)
        local.view = self._view(local)
        self._locals[key] = local
        return local

    def _is_within(self, local: KnownState) -> bool:
        if self._within is None:
            return True
        try:
            return bool(self._within(self._process(local, Turn(local.process, self.kinds))))
        except Exception:
            # No run may reach this state.  If one does, the replay or the search reports it.
            return False

    def _view(self, local: KnownState) -> View:
        read, kind = self.tracker.read[local.process], self.kinds[local.process]
        shown = tuple([it for it in zip(local.names, local.values, strict=True) if it[0] in read])
        key = local.process, shown, local.is_frozen
        view = self._views.get(key)
        if view is None:
            memory = tuple(sorted((name, local.frozen(value)) for name, value in shown))
            of_class = cast("Hashable", kind)
            facts = [
                self.facts.of((of_class, name), value, is_watched=True) for name, value in shown
            ]
            view = self._views[key] = View(Seen(local.process, memory), tuple(facts))
        return view

    def renew_views(self) -> None:
        """Update the view of each state, after a property has read another attribute."""
        for local in self._locals.values():
            local.view = self._view(local)
