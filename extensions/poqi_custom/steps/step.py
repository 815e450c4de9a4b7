"""Call the methods of a user's processes, branching on every option of ``choose``."""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from types import SimpleNamespace
from typing import NamedTuple

from poqi_checker.system import Alike, LearnedError, ModelError, Outcome, System
from poqi_custom.network.delivery import MessageListener, MessageNetwork
from poqi_custom.network.signatures import Publication
from poqi_custom.processes.attributes import frozen_attributes
from poqi_custom.processes.errors import error_as_text, line_of_error
from poqi_custom.processes.freeze import Strict, same_types
from poqi_custom.processes.frozen import is_left_out
from poqi_custom.processes.lint import (
    constant_attributes,
    container_choices,
    errors_on_unusual_lies,
    idle_timers,
    ignored_messages,
    unused_disk,
    unused_records,
)
from poqi_custom.processes.observation import AttributeTracker, Memory, Seen, process_with
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import (
    Packet,
    Process,
    Turn,
    initial_attributes,
    timer_methods,
)
from poqi_custom.processes.state import (
    CRASH,
    FAILURE,
    RESTART,
    START,
    STARTS,
    ProcessEvent,
    ProcessState,
    attributes_as_text,
    counted_event_as_text,
    crash,
    event_as_text,
    has_failed,
    interchangeable_processes,
    message_as_text,
    process_as_text,
    restart_after,
    sent_as_text,
    timer_as_text,
)
from poqi_custom.processes.text import changes_as_text, option_as_text
from poqi_custom.processes.thaw import Memo, thaw
from poqi_custom.steps.interruption import MomentOfSend, interruptions
from poqi_custom.steps.purity import (
    clocks_and_random_numbers,
    comparable_messages,
    difference_as_text,
)


class _MethodResult(NamedTuple):
    """One possible result of a method; a method that calls ``choose`` has several.

    Attributes:
        local: the state of the process after the call.
        chosen: the options that :meth:`.Process.choose` returned, as text.
        moments: how far the method had got at each message; only for a step that can be cut.
    """

    local: ProcessState
    sends: tuple[Packet, ...]
    chosen: tuple[str, ...]
    records: tuple[tuple[Hashable, ...], ...] = ()
    moments: tuple[MomentOfSend, ...] = ()


@dataclass
class MethodFacts:
    """What a search has learnt about the methods of the processes.

    The search restarts when it learns one of these facts, such as that a method raises an error.
    This object carries them over to the restarted search.

    Attributes:
        failure: the first error that a method raised, as text; empty if there was none.
        results: the maximum number of results of a method so far.  A method that chooses among
            three options has three results.
        routes: the channels that messages take, as ``(sender, recipient)``.
        drops: whether the search drops the messages that can have no effect any more.
    """

    failure: str = ""
    results: int = 1
    routes: set[tuple[int, int]] = field(default_factory=set)
    drops: bool = False


type _Method = Callable[[Process, Shuffle | None], object]
"""A function that calls a method of a process; stored values that it rebuilds get the shuffle."""


def _receive(packet: Packet, one: Process, shuffle: Shuffle | None) -> None:
    handle = getattr(one, "receive", None)
    if handle is not None:
        handle(packet.sender, thaw(packet.message, None, shuffle))


def _in_steady_order(
    results: list[_MethodResult], repetitions: Sequence[list[_MethodResult]]
) -> list[_MethodResult]:
    """Return ``results``, with their messages sorted if a repetition sent them in another order.

    That order comes from a set, and would differ from one Python process to the next.
    """
    if len(results) == 1 and len(results[0].sends) < 2:
        return results
    sends = {one.sends for one in results}
    if all(one.sends in sends for other in repetitions for one in other):
        return results

    def key(packet: Packet) -> tuple[tuple[int, ...], str]:
        message = packet.message
        return packet.to, message_as_text(message.value if isinstance(message, Strict) else message)

    return [one._replace(sends=tuple(sorted(one.sends, key=key))) for one in results]


class MoreResultsError(LearnedError):
    """A method that calls ``choose`` has more results than the search has allowed for.

    The search must restart, with one event for each result.
    """


class FailureError(LearnedError):
    """A method has raised an error for the first time.

    The search must restart with an additional property: that no method raises an error.
    """


type ProcessOutcome = Outcome[ProcessState, Packet, Seen]


class HandlerSystem(System[ProcessState, ProcessEvent, Packet, Seen]):
    """A :class:`.System` built from a user's :class:`.Process` classes, a network and faults."""

    needs_one_message = is_deterministic = True

    def __init__(
        self,
        prototypes: Sequence[Process],
        tracker: AttributeTracker,
        method_facts: MethodFacts,
        *,
        processes: Sequence[int],
        network: MessageNetwork,
        crashing: Collection[int] = (),
        restarts: bool = True,
        mid_step: bool = False,
        records: bool = False,
        within: Callable[[Process], object] | None = None,
    ) -> None:
        """Create a system.

        ``prototypes`` contains an instance for every process, including liars.  ``processes``
        contains the numbers of the honest ones.
        """
        self.prototypes = prototypes
        self._kinds = [type(one) for one in prototypes]
        self._timers = {
            kind: [
                ProcessEvent(name, optional=network.kind.may_never_come(kind, name))
                for name in timer_methods(kind)
            ]
            for kind in set(self._kinds)
        }
        self._tracker, self.facts = tracker, method_facts
        self._processes, self.network = processes, network
        self._crashing, self._restarts, self._within = crashing, restarts, within
        self._mid_step = mid_step
        self._tolerated: dict[type[Process], str] = {}
        """Class -> the first error that it has raised on an unusual lie."""
        self.records, self._has_unused_records = records, False
        self._known_results = method_facts.results
        self._last: tuple[int, ProcessState, ProcessEvent, list[_MethodResult]] | None = None
        self._initial: dict[int, Sequence[ProcessState]] = {}
        self._effective_timers = set[tuple[type[Process], str]]()
        """The timers that had an effect in some step, as ``(class, name)`` pairs."""
        self._effective_messages: dict[Packet, None] = {}
        """The messages that had an effect on a recipient; empty unless each arrival is a step."""
        self._container_choices: dict[tuple[type[Process], str], object] = {}
        """Calls of ``self.choose(options)`` that probably should be ``self.choose(*options)``.

        Maps ``(class, method name)`` to ``options``.
        """

    @property
    def processes(self) -> Sequence[int]:
        """The numbers of the honest processes."""
        return self._processes

    def alike(self) -> Alike[Packet] | None:
        """Group processes that may be interchangeable (symmetry reduction); None if none are."""
        return interchangeable_processes(self._kinds, self._crashing, self.network.lying)

    @property
    def has_other_kinds(self) -> bool:
        """Whether the protocol has more than one process class."""
        return len(set(self._kinds)) > 1

    def kind(self, process: int) -> type[Process]:
        """Return the class of a process."""
        return self._kinds[process]

    def name(self, process: int) -> str:
        """Return the name of a process in printed runs, such as "resource manager 2"."""
        return process_as_text(self._kinds[process], process)

    def initial(self, process: int) -> Sequence[ProcessState]:
        """Return the possible states after ``start``: several if ``start`` calls ``choose``."""
        if process not in self._initial:
            kind = self._kinds[process]
            memory = self._before_start(process)
            results, others = self._run_twice(process, memory, lambda one, _: one.start(), STARTS)
            if any(result.records for result in results):
                raise ModelError(
                    f"{kind.__name__}.start must not record an event; record it in a timer or in "
                    "receive"
                )
            if others:
                first, second = (
                    attributes_as_text(those[0].local.memory) for those in (results, others)
                )
                raise ModelError(difference_as_text(self.name(process), "starts", first, second))
            self._initial[process] = [
                ProcessState(result.local.memory, result.sends) for result in results
            ]
        return self._initial[process]

    def _before_start(self, process: int) -> Memory:
        """Return the attributes that ``start`` finds, with the true order of their dictionaries."""
        prototype = self.prototypes[process]
        attributes = initial_attributes(prototype)
        names = sorted(attributes)
        values = frozen_attributes(attributes, names, prototype, process)
        self._tracker.remember(self._kinds[process], attributes, None, prototype, process)
        return tuple(zip(names, values, strict=True))

    def events(self, process: int, sent: Collection[Packet]) -> Iterable[ProcessEvent]:
        """Yield the events at a process: its start, timers, crash, and messages from ``sent``."""
        found = [ProcessEvent(START), *self._timers[self._kinds[process]]]
        if process in self._crashing:
            found.append(ProcessEvent(RESTART if self._restarts else CRASH))
        found += self.network.arrivals(process, sent)
        return self._with_branches(process, [*found, *self.network.lies_to(process)])

    def further_events(self, process: int, sent: Collection[Packet]) -> Iterable[ProcessEvent]:
        """Yield the arrivals and losses of the messages in ``sent``."""
        return self._with_branches(process, list(self.network.arrivals(process, sent)))

    def _with_branches(self, process: int, found: list[ProcessEvent]) -> Iterator[ProcessEvent]:
        """Yield each way in which the events ``found`` can go, also cut short by a crash."""
        if self._mid_step and process in self._crashing:
            found += [
                one._replace(cut=True) for one in found if not one.lost and one.timer != CRASH
            ]
        for one in found:
            yield from (one._replace(branch=branch) for branch in range(self._known_results))

    def listener(self, process: int) -> MessageListener:
        """Return a fast filter that skips the messages that ``process`` ignores."""

        def create(memory: Memory, shuffle: Shuffle | None) -> tuple[Process, Turn]:
            turn = Turn(process, self._kinds)
            return process_with(self._kinds[process], memory, turn, shuffle), turn

        return MessageListener(
            self._kinds[process], create, self._known_results, self.network.thawed
        )

    def needs(self, event: ProcessEvent) -> Collection[Packet]:
        """Return the message that must be sent before ``event``; empty for a lie or a timer."""
        return self.network.needs(event)

    def is_progress(self, event: ProcessEvent) -> bool:
        """Return whether ``event`` must eventually happen if it stays enabled (weak fairness)."""
        return event.must_happen

    def ends(self, event: ProcessEvent) -> bool:
        """Return whether ``event`` happens only finitely often, as crashes and losses do."""
        return event.happens_finitely

    def occurrence(self, event: ProcessEvent) -> Hashable:
        """Return a key that is shared by all branches of the same nondeterministic choice.

        For example, heads and tails of a coin toss are two events with the same key.  Fairness
        requires one of them to happen, not both.
        """
        return event._replace(branch=0) if event.branch else event

    def step(self, process: int, state: ProcessState, event: ProcessEvent) -> ProcessOutcome | None:
        """Call the method that handles ``event``, and return the outcome.

        A method that calls :meth:`.Process.choose` has several results, of which ``event.branch``
        selects one.  Return None if the event is disabled or has no effect.
        """
        if bool(state.unsent) != (event.timer == START) or has_failed(state.memory):
            return None
        if event.lost or state.crashed:
            return self._without_effect(process, state, event)
        results = self._results_of(process, state, event)
        if event.branch >= len(results):
            return None
        after, sends, _, records, _ = results[event.branch]
        if self._is_idle(state, results[event.branch]):
            if not event.cut and all(self._is_idle(state, result) for result in results):
                return self._without_effect(process, state, event)
            return Outcome(state, (), self._tracker.seen(process, state.memory))
        if event.packet is None:
            self._effective_timers.add((self._kinds[process], event.timer))
        elif self.network.kind.counts_arrivals:
            self._effective_messages[event.packet] = None
        shown = self._tracker.seen(process, after.memory)
        return Outcome(after, sends, shown._replace(recorded=records) if records else shown)

    def _without_effect(
        self, process: int, state: ProcessState, event: ProcessEvent
    ) -> ProcessOutcome | None:
        """Return the outcome of an event that leaves the state of its process unchanged.

        The outcome is None unless the event removes a message from the network, by losing it or by
        delivering it in a network that counts arrivals.
        """
        if event.packet is None or event.lie or event.branch or event.cut:
            return None
        if not (event.lost or self.network.kind.counts_arrivals):
            return None
        return Outcome(state, (), self._tracker.seen(process, state.memory))

    def _are_same(self, one: list[_MethodResult], other: list[_MethodResult]) -> bool:
        """Return whether two calls of a method have the same results, in any order."""
        if one == other and all(map(same_types, one, other, strict=False)):
            return True
        return self._comparable(one) == self._comparable(other)

    def _comparable(self, results: Sequence[_MethodResult]) -> set[Hashable]:
        """Return the results as a set, so that they can be compared regardless of order."""
        return {
            (
                Strict(
                    (one.local, one.records, frozenset(zip(one.moments, one.sends, strict=False)))
                ),
                comparable_messages(one.sends, self.network.kind),
            )
            for one in results
        }

    @staticmethod
    def _is_idle(state: ProcessState, result: _MethodResult) -> bool:
        after = result.local
        same = after.memory is state.memory or (after == state and same_types(after, state))
        return same and not (result.sends or result.records)

    def _results_of(
        self, process: int, state: ProcessState, event: ProcessEvent
    ) -> list[_MethodResult]:
        """Return a result for each branch of ``event``."""
        # Cache the last results, because the caller asks for one branch at a time.
        if self._last is not None:
            its_process, its_state, its_event, results = self._last
            if process == its_process and state is its_state and event.follows(its_event):
                return results
        results = self._whole_results(process, state, event)
        if event.cut:
            results = self._cut_short(process, results)
        if len(results) > self._known_results:
            self.facts.results = len(results)
            raise MoreResultsError
        self._last = process, state, event, results
        return results

    def _cut_short(self, process: int, whole: Sequence[_MethodResult]) -> list[_MethodResult]:
        """Return the results of crashing in a step, given those of the ``whole`` step."""
        crashing = ProcessEvent(RESTART if self._restarts else CRASH)
        after_crash = dict[Strict, list[_MethodResult]]()
        results = dict[Strict, _MethodResult]()
        for result in whole:
            sent = [one for one in result.sends if not isinstance(one.message, Publication)]
            # The messages of a start or a restart are one burst at its end.
            end = MomentOfSend(result.local.memory, len(result.chosen), len(result.records))
            moments = result.moments or [end] * len(sent)
            for moment, out in interruptions(sent, moments, self.network.kind):
                key = Strict(moment.memory)
                if key not in after_crash:
                    state = ProcessState(moment.memory)
                    after_crash[key] = self._whole_results(process, state, crashing)
                for then in after_crash[key]:
                    cut = _MethodResult(
                        then.local,
                        self.network.with_publications(out) + then.sends,
                        result.chosen[: moment.choices] + then.chosen,
                        result.records[: moment.records] + then.records,
                    )
                    results.setdefault(Strict(cut), cut)
        return list(results.values())

    def _whole_results(
        self, process: int, state: ProcessState, event: ProcessEvent
    ) -> list[_MethodResult]:
        """Call the method that handles ``event``, and return its results if it is not cut short.

        Raises:
            ModelError: the method is not deterministic.
        """
        memory, kind = state.memory, self._kinds[process]
        if event.timer == START:
            return [_MethodResult(ProcessState(memory), state.unsent, ())]
        if event.timer == RESTART:
            fresh = self._before_start(process)
            both = self._run_twice(process, fresh, restart_after(memory, kind), "restarts")
        elif event.timer == CRASH:
            both = self._run_twice(process, memory, crash, "crashes")
        elif event.packet is None:
            doing = timer_as_text(event.timer)
            both = self._run_twice(
                process, memory, lambda one, _: getattr(one, event.timer)(), doing, cut=event.cut
            )
        else:
            both = self._run_twice(
                process, memory, partial(_receive, event.packet), event.packet, cut=event.cut
            )
        results, others = both
        if others:
            first, second = (self._tell_results(process, state, those) for those in both)
            doing = event_as_text(event, self.name)
            raise ModelError(difference_as_text(self.name(process), doing, first, second))
        if event.timer == CRASH:
            results = [one._replace(local=one.local._replace(crashed=True)) for one in results]
        return results

    def _run_twice(
        self,
        process: int,
        memory: Memory,
        method: _Method,
        doing: str | Packet,
        *,
        cut: bool = False,
    ) -> tuple[list[_MethodResult], list[_MethodResult]]:
        """Return the results of :meth:`_run`, and those of a repetition if they differ."""
        results = self._run(process, memory, method, doing, None, cut=cut)
        repetitions: list[list[_MethodResult]] = []

        def is_same(other: list[_MethodResult]) -> bool:
            repetitions.append(other)
            return self._are_same(other, results)

        run = partial(self._run, process, memory, method, doing, cut=cut)
        others = self._tracker.repeated(run, is_same)
        if not (others or cut) and self.network.kind.name != "fifo":
            results = _in_steady_order(results, repetitions)
        return results, others[0] if others else []

    def _run(
        self,
        process: int,
        memory: Memory,
        method: _Method,
        doing: str | Packet,
        shuffle: Shuffle | None,
        *,
        cut: bool,
    ) -> list[_MethodResult]:
        """Call ``method`` once for each combination of ``choose`` options, and return the results.

        ``doing`` describes the step in error messages: a verb phrase, or the received message.
        With ``cut``, the results tell how far the method had got at each message.
        """
        kind = self._kinds[process]
        results: list[_MethodResult] = []
        script: list[int] = []
        while True:
            turn = Turn(process, self._kinds, script)
            one = process_with(kind, memory, turn, shuffle)
            moments: list[MomentOfSend] = []
            if cut:
                turn.on_send = partial(self._note_moment, moments)
            try:
                method(one, shuffle)
                after = self._tracker.remember(kind, vars(one), memory, one, process)
            except (Exception, SystemExit) as error:
                after = self._after_error(one, memory, doing, error)
                turn.sent.clear()
                turn.recorded.clear()
                moments.clear()
            chosen = turn.chosen
            records = tuple(turn.recorded) if self.records else ()
            self._has_unused_records |= len(turn.recorded) > len(records)
            if after is memory and not (turn.sent or chosen or records):
                # Fast path: most messages have no effect.
                return [_MethodResult(ProcessState(memory), (), ())]
            for (_, several), option in zip(chosen, turn.options, strict=True):
                if several == 1 and isinstance(option, list | tuple | set | range | dict):
                    name = "receive" if isinstance(doing, Packet) else doing.replace(" ", "_")
                    self._container_choices.setdefault((kind, name), option)
            choices = tuple(map(option_as_text, turn.options)) if shuffle is None else ()
            sends = self.network.with_publications(turn.sent)
            results.append(
                _MethodResult(ProcessState(after), sends, choices, records, tuple(moments))
            )
            script = turn.next_script()
            if not script:
                return results

    def _after_error(
        self, one: Process, memory: Memory, doing: str | Packet, error: BaseException
    ) -> Memory:
        """Return the attributes of a process whose method has raised ``error``.

        Raises:
            ModelError: the method is ``start``.
            FailureError: it is the first error.
        """
        name = self.name(one.me)
        if isinstance(error, ModelError):
            words = f"a mistake: {error}{line_of_error(error)}"
        else:
            words = error_as_text(error)
        if doing == STARTS:
            raise ModelError(f"the method start of {name} raises {words}") from error
        if isinstance(doing, Packet):
            if self.network.is_unusual(doing):
                self._tolerated.setdefault(type(one), type(error).__name__ + line_of_error(error))
                return memory
            doing = f"receives {message_as_text(doing.message)}"
        if not self.facts.failure:
            self.facts.failure = f"{name} {doing}, which raises {words}"
            raise FailureError from None
        return ((FAILURE, words), *memory)

    def _note_moment(self, moments: list[MomentOfSend], one: Process) -> None:
        memory = self._tracker.remember(type(one), vars(one), None, one, one.me)
        records = len(one._turn.recorded) if self.records else 0
        moments.append(MomentOfSend(memory, len(one._turn.chosen), records))

    def shown_at_first(self, process: int, state: ProcessState) -> Seen:
        """Return the attributes that properties read in the initial state ``state``."""
        return self._tracker.seen(process, state.memory)

    def in_scope(self, process: int, state: ProcessState) -> bool:
        """Return whether a process is within the user's bounds (``Protocol(within=...)``)."""
        if self._within is None:
            return True
        within, kind = self._within, self._kinds[process]

        def is_within(shuffle: Shuffle | None) -> bool:
            one = process_with(kind, state.memory, Turn(process, self._kinds), shuffle)
            try:
                return bool(within(one))
            except Exception as error:
                raise ModelError(
                    f"within is called for every process, and for {self.name(process)} it raises "
                    f"{error_as_text(error)}"
                ) from error

        return self._tracker.answer("within", is_within)

    def _tell_results(
        self, process: int, state: ProcessState, results: Sequence[_MethodResult]
    ) -> str:
        """Return what a method did, as text."""
        return " or ".join(
            "; ".join(
                [
                    *self.tell_changes(process, state, result.local),
                    *(f"sends {self.tell_message(sent)}" for sent in result.sends),
                    *(f"records {message_as_text(event)}" for event in result.records),
                ]
            )
            for result in results
        )

    def liars_in(self, event: ProcessEvent) -> Iterable[str]:
        """Return ``[name of the liar]`` if ``event`` delivers a lie, and otherwise ``[]``."""
        return [self.name(event.packet.sender)] if event.packet is not None and event.lie else []

    def remarks(
        self,
        events: Collection[ProcessEvent],
        happened: Collection[ProcessEvent],
        sent: Collection[Packet],
    ) -> Iterable[str]:
        """Yield warnings about likely mistakes, such as timers and messages without effect.

        Yield only errors on unusual lies if a process lies: a liar does not run its methods, so
        necessary parts of the protocol could seem unused.
        """
        if self.network.lying:
            yield from errors_on_unusual_lies(self._tolerated)
            return
        kinds = list(dict.fromkeys(self._kinds))
        effective: Collection[Packet] = self._effective_messages
        if not self.network.kind.counts_arrivals:
            # In this network, ``happened`` contains only arrivals that had an effect.
            effective = [
                event.packet for event in happened if event.packet is not None and not event.lost
            ]
        yield from idle_timers(kinds, self._effective_timers, is_silent=not effective)
        yield from ignored_messages(self._kinds, sent, effective)
        yield from () if self._crashing else unused_disk(kinds)
        yield from container_choices(self._container_choices)
        yield from unused_records() if self._has_unused_records else ()
        yield from clocks_and_random_numbers(kinds)
        yield from constant_attributes(self._tracker)

    def handler(self, process: int, event: ProcessEvent) -> str:
        """Return the name under which ``poqi simulate`` counts an event."""
        return counted_event_as_text(self._kinds[process], event)

    def handlers(self, sent: Collection[Packet]) -> Iterable[str]:
        """Yield the names under which ``poqi simulate`` counts events.

        Each timer has a name, and so does each kind of message in ``sent``.
        """
        for process in self._processes:
            for timer in self._timers[self._kinds[process]]:
                yield self.handler(process, timer)
        for packet in sent:
            for process in set(packet.to).intersection(self._processes):
                if hasattr(self._kinds[process], "receive"):
                    yield self.handler(process, ProcessEvent(packet=packet))

    def tell(self, process: int, state: ProcessState, event: ProcessEvent) -> str:
        """Return an event as text, such as "tosses a coin, choosing heads"."""
        words = event_as_text(event, self.name)
        if (event.timer != START or event.cut) and not (event.lost or state.crashed):
            results = self._results_of(process, state, event)
            chosen = results[event.branch].chosen if event.branch < len(results) else ()
            words += f", choosing {', '.join(chosen)}" if chosen else ""
        return words

    def tell_message(self, message: Packet) -> str:
        """Return the text for a message that a step sends, with the names of the recipients."""
        if isinstance(message.message, Publication):
            return ""
        return sent_as_text(message, range(len(self._kinds)), self.name)

    def tell_shown(self, shown: Seen) -> None:
        """Return None, so that a printed step has no extra text for what the properties see.

        A printed step already lists every attribute that changed.
        """

    def tell_recorded(self, shown: Seen) -> Sequence[str]:
        """Return a text for each event that a step has recorded."""
        return [f"records {message_as_text(event)}" for event in shown.recorded]

    def values(self, process: int, state: ProcessState) -> object:
        """Return the attributes of a process as a ``SimpleNamespace``, for trace files."""
        shared = dict[int, object]()
        held = {name: thaw(it, shared) for name, it in self._ordered(process, state)}
        return SimpleNamespace(**held)

    def tell_state(self, process: int, state: ProcessState) -> str:
        """Return the attributes of a process as text."""
        return attributes_as_text(self._ordered(process, state))

    def tell_changes(
        self, process: int, before: ProcessState, after: ProcessState
    ) -> Sequence[str]:
        """Return a text for each attribute, or part of one, that a step has changed."""
        if has_failed(after.memory):
            return [f"ends in {after.memory[0][1]}"]
        known, old, new = dict(before.memory), Memo(), Memo()
        changed = {
            name: thaw(value, new)
            for name, value in self._ordered(process, after)
            if name not in known or known[name] != value or not same_types(known[name], value)
        }
        earlier = {name: thaw(known[name], old) for name in changed if name in known}
        return changes_as_text(earlier, changed)

    def _ordered(self, process: int, state: ProcessState) -> Memory:
        memory = {name: value for name, value in state.memory if not is_left_out(value)}
        order = self._tracker.order[self._kinds[process]]
        return tuple((name, memory[name]) for name in order if name in memory)
