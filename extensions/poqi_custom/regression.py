"""Follow a stored counterexample on a protocol that may have changed since (``assert_fixed``).

A step is matched by its process, its timer or sender, and the value of its message.  A step that
has no effect any more is skipped.  If a process now sends another message than it did, the run is
followed both without that message and with it.  A lie has no such successor: if it is not a
message of this protocol, the run is not *recognised*, and nothing is known.  Fields of one type may
have been exchanged, which no type shows, so messages are also tried with such fields swapped.

For liveness, the run is then played on in every fair way (:mod:`.continuations`), since an edit can
make it longer.  Such an edit can also put off a step, and so change the order of two.  So the run
is played on from the first step that does less than it did, too.  An edit can also move the flaw
to another run, which only a search from the start finds.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import Enum, auto
from functools import cache, partial
from itertools import combinations, islice, permutations, product
from pathlib import Path
from typing import NamedTuple, cast
from warnings import warn

from poqi_checker.budget import Budget
from poqi_checker.system import ProcessDelivery
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.network.constructors import UnmakeableError
from poqi_custom.network.terms import Form, Term, Terms
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.literals import literal
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import (
    CUT,
    START,
    ProcessEvent,
    ProcessState,
    event_as_text,
)
from poqi_custom.runs.replay import beginnings_of, require_processes
from poqi_custom.runs.run import SingleRun
from poqi_custom.search.explore import ProcessRunSetup
from poqi_custom.steps.step import HandlerSystem
from poqi_traces.custom.trace import ToldRun, ToldStep
from poqi_traces.itf.codec import as_line

type _Run = SingleRun[ProcessState, ProcessEvent, Packet, Seen, Seen | None]
type _Path = tuple[Hashable, ...]
"""The names of the fields on the way from a record to one of its parts."""

_LOST, _CHOOSING = "never gets", ", choosing "
"""How the text of a step tells of a lost message, and of the results of ``choose``."""
_MOST_RUNS = 500
"""The most ways to follow a run that are tried side by side."""
_MOST_AWAITED = 100
"""The most messages that are delivered before a timer of a synchronous protocol."""
_WORK_TO_PLAY_ON, _WORK_FROM_DEPARTURE = 3_000_000, 500_000
"""The work for the ways on from the end of a run, in all choices, and from an earlier step."""
_FEW_FIELDS = 4
"""The number of fields of one type up to which all their orders are tried."""


class Fate(NamedTuple):
    """What has become of a stored counterexample.

    Attributes:
        violated: the property that it violates now, which can be ``no error``; empty for none.
        doubt: why it may violate one all the same; empty if every step was recognised.
        longer_run: the run that violates it, if the stored one had to be played on.
        open_end: why that has not shown how the run ends; empty if it has.
        is_intact: for liveness, whether the run begins as it did, and no step does less.
        steps: the number of steps of the run that violates a property; 0 if there is none.
    """

    violated: str = ""
    doubt: str = ""
    longer_run: ToldRun | None = None
    open_end: str = ""
    is_intact: bool = False
    steps: int = 0


def still_violates(path: str | Path, name: str, run: ToldRun) -> AssertionError:
    """Return the error for a stored run that is not fixed; ``run`` is how it goes now."""
    return AssertionError(f"the run in {path} still violates {name!r}\n{run}")


def misfit(path: str | Path, reason: str) -> ValueError:
    """Return the error for a stored run that cannot be followed."""
    return ValueError(f"{path} does not fit the protocol: {reason}; record it again")


def require_fixed(
    path: str | Path, stored: ToldRun, name: str, fates: Sequence[Fate], holds: Callable[[], bool]
) -> None:
    """Check that a stored run no longer violates ``name``, given its fate in each setup.

    If no fate is certain, ``holds`` is asked whether the property holds in all runs.

    Raises:
        AssertionError: the run violates a property, or its end is unknown.
        ValueError: its steps were not recognised.
    """
    for fate in fates:
        if fate.violated == name:
            raise still_violates(path, name, fate.longer_run or stored)
    for fate in fates:
        if fate.violated:
            run = fate.longer_run or stored
            raise AssertionError(f"the run in {path} now ends in an error of a method\n{run}")
    if not all(fate.doubt or fate.open_end for fate in fates) or holds():
        return
    if fates[0].doubt:
        raise misfit(path, fates[0].doubt)
    raise AssertionError(
        f"cannot tell whether the run in {path} still violates {name!r}: when it is played on, "
        f"{fates[0].open_end}; let the processes stop by themselves, or widen the bounds"
    )


def report_other_run(path: str | Path, name: str, fates: Sequence[Fate], run: ToldRun) -> None:
    """Report that ``run`` violates the liveness property ``name``, although the stored run doesn't.

    If the stored run is intact, the edit has given it a good end, so this is only a warning.

    Raises:
        AssertionError: the stored run is not intact, so ``run`` may show the same flaw.
    """
    if not any(fate.is_intact for fate in fates):
        raise AssertionError(
            f"the protocol still violates {name!r}; the run in {path} no longer fits it, but this "
            f"one does\n{run}"
        )
    warn(f"the run in {path} ends well, but another run violates {name!r}\n{run}", stacklevel=3)


class _Matching(Enum):
    """Which message stands for the one in a stored step."""

    SAME = auto()
    SUCCESSOR = auto()
    """The stored message if it has an effect; otherwise a swapped one, or a new one."""
    SWAPPED = auto()
    """A swapped message if it has an effect; otherwise as for :attr:`SUCCESSOR`."""


class _Field(NamedTuple):
    """A part of a record at any depth, with the index of each part on the way to it."""

    indices: tuple[int, ...]
    value: Term


class _Way(NamedTuple):
    """One way to follow the stored run.

    Attributes:
        first: the initial state of each process.
        origins: for each step of ``run``, the number of the stored step that it stands for.
        deliveries: the steps of ``run``.
    """

    run: _Run
    first: tuple[ProcessState, ...]
    origins: tuple[int, ...] = ()
    deliveries: tuple[ProcessDelivery[ProcessEvent], ...] = ()


def _letters(text: str) -> list[str]:
    """Return a key for a text in which the elements of a set can come in any order."""
    return sorted(as_line(text))


def _timer_in(event: str) -> str:
    # Older files say "time out" for "runs time_out".
    return as_line(event).partition(_CHOOSING)[0].removeprefix("runs ").replace("_", " ").strip()


def _outline(message: Term) -> set[Hashable]:
    """Return the texts and the types that each field in a message has."""
    found: set[Hashable] = {message if message.is_text else message.kind}
    for term in message.walk():
        for name, part in term.fields.items() or ((None, part) for part in term.parts):
            found.add((term.kind, name, part if part.is_text else part.head.kind))
    return found


def with_fields_swapped(message: Hashable) -> Iterator[Hashable]:
    """Yield a frozen message with the fields of one type in each other order.

    All records of one shape change alike, such as the votes in a certificate.
    """
    terms = Terms()
    whole = terms.of(message)

    def changed(term: Term, model: Term, sources: Mapping[_Path, _Path]) -> Term:
        if term.form is Form.RECORD and term.shape == model.shape:
            fields = dict(_nested_fields(term))
            for target, source in sources.items():
                term = terms.put(term, fields[target].indices, fields[source].value)
            return term
        return terms.made(term.head, [changed(part, model, sources) for part in term.parts])

    records = {part.shape: part for part in whole.walk() if part.form is Form.RECORD}
    for record in records.values():
        for sources in _other_orders(record):
            with suppress(UnmakeableError):
                yield changed(whole, record, sources).value


def _nested_fields(record: Term) -> Iterator[tuple[_Path, _Field]]:
    """Yield the fields of a record, and those of the records in it."""
    for index, (name, part) in enumerate(record.fields.items()):
        yield (name,), _Field((index,), part)
        for path, inner in _nested_fields(part):
            yield (name, *path), _Field((index, *inner.indices), inner.value)


def _other_orders(record: Term) -> Iterator[dict[_Path, _Path]]:
    """Yield the ways to exchange fields of one type; among many fields, only two at a time."""
    by_shape = defaultdict[Hashable, list[_Path]](list)
    for path, field in _nested_fields(record):
        by_shape[field.value.shape].append(path)
    for paths in by_shape.values():
        for some in [paths] if len(paths) <= _FEW_FIELDS else combinations(paths, 2):
            for order in islice(permutations(some), 1, None):
                yield dict(zip(some, order, strict=True))


class Follower:
    """Follows a stored counterexample, for one choice of faulty processes."""

    def __init__(
        self, setup: ProcessRunSetup, stored: ToldRun, name: str, honest: Iterable[Hashable]
    ) -> None:
        """Prepare to follow a run that violated ``name``; ``honest`` are the protocol's messages.

        Raises:
            DepartureError: the protocol has other processes, or lacks a timer or a kind of fault.
        """
        self._setup, self._stored, self._name = setup, stored, name
        self._system = system = cast("HandlerSystem", setup.system)
        require_processes(system, stored)
        self._processes = {system.name(process): process for process in system.processes}
        self._terms = Terms()
        self._outline = set[Hashable]().union(*(_outline(self._terms.of(it)) for it in honest))
        self._sends = [_letters(sent) for step in stored.every for sent in step.sends]
        self._doubt, self._violated, self._steps = "", "", 0
        for number, step in enumerate(stored.every, 1):
            self._require_kind(number, step)

    def _require_kind(self, number: int, step: ToldStep) -> None:
        events = list(self._system.events(self._processes[step.process], ()))
        if not (step.upon or step.liars):
            if not any(event.packet is None and self._fits(event, step) for event in events):
                timer = as_line(step.event).partition(_CHOOSING)[0]
                raise DepartureError(number, f"{step.process} has no timer that {timer} any more")
        elif CUT in step.event and not any(event.cut for event in events):
            raise DepartureError(number, f"{step.process} cannot crash while sending any more")
        elif step.event.startswith(_LOST) and not self._system.network.kind.loses:
            raise DepartureError(number, "no message can be lost any more")

    def fate(self, budget: Budget) -> Fate:
        """Follow the run in every way that fits it; ``budget`` has the work of playing it on."""
        system, begins = self._system, dict(self._stored.begins)
        stored = {process: beginnings_of(system, process, begins) for process in system.processes}
        states = [stored[process] or system.initial(process) for process in system.processes]
        ways = list[_Way]()
        for first, matching in product(product(*states), _Matching):
            ways += self._follow(_Way(SingleRun(self._setup, first), first), matching)
            if self._violated == self._name:
                break
        if self._violated or self._name not in self._setup.liveness:
            return Fate(self._violated, self._doubt, steps=self._steps)
        has_all_steps = any(self._departure(way) > len(self._stored.steps) for way in ways)
        is_intact = has_all_steps and all(stored.values())
        return self._played_on(ways, budget)._replace(is_intact=is_intact)

    def _played_on(self, ways: Sequence[_Way], budget: Budget) -> Fate:
        """Return the fate of the ways through the stored steps, which are not at their end yet."""
        # Lazy import: NumPy is slow to load, and only a violation of liveness needs it.
        from poqi_custom.search.continuations import Continuations, RunSoFar

        steps, cycle = self._stored.steps, self._stored.for_ever
        most = max(len(set(way.origins) - {0}) for way in ways)
        closest = [way for way in ways if len(set(way.origins) - {0}) == most]
        # A skipped lie is no message of the protocol, which is a doubt already, or has no effect.
        skipped = [
            step
            for number, step in enumerate(steps, 1)
            if not step.liars and any(number not in way.origins for way in closest)
        ]
        continuations = Continuations(self._setup, self._name, budget)
        sequel = continuations.sequel(
            (RunSoFar(way.first, way.deliveries) for way in closest),
            cache(partial(self._is_among, (*skipped, *cycle))),
            _WORK_TO_PLAY_ON - budget.work.done,
        )
        departures = [(way, self._departure(way)) for way in ways]
        departures = [(way, number) for way, number in departures if number <= len(steps)]
        if departures and not sequel.violated:
            later = steps[min(number for _, number in departures) - 1 :]
            earlier = continuations.sequel(
                (RunSoFar(way.first, _steps_up_to(way, number)) for way, number in departures),
                cache(partial(self._is_among, (*later, *cycle))),
                _WORK_FROM_DEPARTURE,
            )
            sequel = earlier if earlier.violated else sequel
        length = 0 if sequel.run is None else len(sequel.run.every)
        return Fate(sequel.violated, self._doubt, sequel.run, sequel.doubt, steps=length)

    def _departure(self, way: _Way) -> int:
        """Return the number of the first stored step that a way skips, or that does less in it.

        If there is none, that is the number after the last one.
        """
        taken = dict(zip(way.origins, way.run.told_steps, strict=True))
        for number, step in enumerate(self._stored.steps, 1):
            if number not in taken or not _effects(step) <= _effects(taken[number]):
                return number
        return len(self._stored.steps) + 1

    def _is_among(
        self, steps: Collection[ToldStep], delivery: ProcessDelivery[ProcessEvent]
    ) -> bool:
        """Return whether a step is one of the stored ``steps``, apart from its message."""
        process = self._system.name(delivery.process)
        own = (step for step in steps if step.process == process)
        return any(self._fits(delivery.event, step) for step in own)

    def _follow(self, start: _Way, matching: _Matching) -> list[_Way]:
        """Note what the stored run violates, and return the ways up to its cycle or its end."""
        steps, name = self._stored.steps, self._name
        ways = self._after(start, steps, 1, matching)
        for way in ways:
            cycles = self._after(way, self._stored.for_ever, len(steps) + 1, matching)
            for cycle in {(), *(it.deliveries[len(way.deliveries) :] for it in cycles)}:
                if way.run.violates_in_the_end(name, cycle):
                    self._violated, self._steps = name, len(way.deliveries) + len(cycle)
        return ways

    def _after(
        self, way: _Way, steps: Sequence[ToldStep], first: int, matching: _Matching
    ) -> list[_Way]:
        """Return the ways on through ``steps``, of which the first has the number ``first``."""
        ways = [way]
        for number, step in enumerate(steps, first):
            if self._note_violations(ways):
                return []
            ways = [it for way in ways for it in self._next(way, number, step, matching)]
            if len(ways) > _MOST_RUNS:
                self._doubt = f"there are too many ways to take step {number}"
                del ways[_MOST_RUNS:]
        return [] if self._note_violations(ways) else ways

    def _note_violations(self, ways: Iterable[_Way]) -> bool:
        """Note what the ways violate, and return whether the stored property is among that."""
        violated = {name: len(way.deliveries) for way in ways for name in way.run.violated()}
        if self._name in violated:
            self._violated, self._steps = self._name, violated[self._name]
        elif NO_ERROR in violated and not self._violated:
            self._violated, self._steps = NO_ERROR, violated[NO_ERROR]
        return self._violated == self._name

    def _next(self, way: _Way, number: int, step: ToldStep, matching: _Matching) -> list[_Way]:
        """Return the ways after one stored step."""
        process = self._processes[step.process]
        if not any(self._fits(ProcessEvent(START, cut=cut), step) for cut in (False, True)):
            # The process may not have sent anything at its start when the run was stored.
            way = next(self._taken(way, 0, process, [ProcessEvent(START)]), way)
        events = [it for it in self._system.events(process, way.run.sent) if self._fits(it, step)]
        if events and way.run.is_delayed(timer := ProcessDelivery(process, events[0])):
            way = self._after_awaited(way, timer)
        same = [event for event in events if self._has_message(event, step)]
        ways = self._taken_for(step, way, number, same)
        if matching is _Matching.SWAPPED or (matching is _Matching.SUCCESSOR and not ways):
            swapped = [it for it in events if it not in same and _is_swapped(it, step)]
            ways = self._taken_for(step, way, number, swapped) or ways
        if step.liars and not any(self._is_of_protocol(event, way.run) for event in same):
            self._doubt = f"the lie in step {number} is not a message of the protocol any more"
        if ways:
            return _closest(ways, step)
        if matching is not _Matching.SAME and step.upon and not step.liars:
            ways = list(self._taken(way, number, process, filter(self._is_new, events)))
            if same and self._system.network.kind.name == "fifo":  # A new message is in the way.
                return [it for on in ways for it in self._next(on, number, step, matching)] or [way]
            return [it for it in ways if self._senders(it) == step.upon] or ways or [way]
        return [way]

    def _after_awaited(self, way: _Way, timer: ProcessDelivery[ProcessEvent]) -> _Way:
        """Deliver the messages that a stored run lacks, so that ``timer`` need not wait."""
        for _ in range(_MOST_AWAITED):
            if not way.run.is_delayed(timer) or self._note_violations([way]):
                return way
            # A request can happen, too, but brings the timer no nearer.
            steps = (it for it in way.run.next_steps() if it.event.timer in ("", START))
            due = (it for it in steps if it.event.must_happen)
            step = next(due, None)
            if step is None:
                break
            way = next(self._taken(way, 0, step.process, [step.event]))
        self._doubt = f"the timer {timer.event.timer} waits for messages that the stored run lacks"
        return way

    def _taken_for(
        self, step: ToldStep, way: _Way, number: int, events: Iterable[ProcessEvent]
    ) -> list[_Way]:
        """Return the ways with one of ``events`` for ``step``, unless a lie raises an error."""
        ways = self._taken(way, number, self._processes[step.process], events)
        if step.liars and self._name != NO_ERROR:
            return [it for it in ways if NO_ERROR not in it.run.violated()]
        return list(ways)

    def _taken(
        self, way: _Way, number: int, process: int, events: Iterable[ProcessEvent]
    ) -> Iterator[_Way]:
        """Yield a way for each of the ``events`` that can happen."""
        for event in events:
            run, delivery = way.run.fork(), ProcessDelivery(process, event)
            if run.take(delivery):
                yield _Way(run, way.first, (*way.origins, number), (*way.deliveries, delivery))

    @staticmethod
    def _senders(way: _Way) -> tuple[int, ...]:
        """Return the numbers of the stored steps that have sent what the last step needs."""
        return tuple(way.origins[number - 1] for number in way.run.told_steps[-1].upon)

    def _fits(self, event: ProcessEvent, step: ToldStep) -> bool:
        """Return whether an event is that of ``step``, apart from its message and its choices."""
        if event.packet is None:
            return _timer_in(event_as_text(event, self._system.name)) == _timer_in(step.event)
        sender = step.liars[0] if step.liars else None
        if step.upon and not step.liars:
            sender = self._stored.every[step.upon[0] - 1].process
        return (
            self._system.name(event.packet.sender) == sender
            and event.lost == step.event.startswith(_LOST)
            and event.cut == (CUT in step.event)
        )

    def _has_message(self, event: ProcessEvent, step: ToldStep) -> bool:
        """Return whether an event that fits ``step`` has its message, too."""
        if event.packet is None:
            return True
        if not step.message:
            # Older files have only the text.  All messages that may have it are tried.
            text = event_as_text(event, self._system.name)
            return _letters(text) == _letters(step.event.partition(_CHOOSING)[0])
        return as_line(literal(event.packet.message)) == as_line(step.message)

    def _is_new(self, event: ProcessEvent) -> bool:
        """Return whether an event delivers a packet that the stored run does not send."""
        return _letters(self._system.tell_message(cast("Packet", event.packet))) not in self._sends

    def _is_of_protocol(self, event: ProcessEvent, run: _Run) -> bool:
        """Return whether a lie has the fields, the types and the texts of honest messages."""
        lie = self._terms.of(cast("Packet", event.packet).message)
        sent = (_outline(self._terms.of(packet.message)) for packet in run.sent)
        return _outline(lie) <= self._outline.union(*sent)


def _effects(step: ToldStep) -> set[str]:
    """Return a key for each message that a step sends, and for each change that it makes."""
    return {"".join(_letters(text)) for text in (*step.sends, *step.again, *step.changes)}


def _steps_up_to(way: _Way, number: int) -> Sequence[ProcessDelivery[ProcessEvent]]:
    """Return the steps of a way up to the stored step with this number."""
    lengths = (length for length, origin in enumerate(way.origins, 1) if 0 < origin <= number)
    return way.deliveries[: max(lengths, default=0)]


def _is_swapped(event: ProcessEvent, step: ToldStep) -> bool:
    """Return whether the message of an event may be that of ``step`` in another order."""
    if event.packet is None or not step.message:
        return False
    return _letters(literal(event.packet.message)) == _letters(step.message)


def _closest(ways: list[_Way], step: ToldStep) -> list[_Way]:
    """Return the ways whose last step makes the stored choices; all ways if none does."""

    def choices(told: ToldStep) -> list[str]:
        sent = "".join(told.sent) if CUT in told.event else ""
        return _letters(told.event.partition(_CHOOSING)[2] + sent)

    return [way for way in ways if choices(way.run.told_steps[-1]) == choices(step)] or ways
