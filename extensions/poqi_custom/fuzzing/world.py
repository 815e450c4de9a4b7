"""The global state of a random run: processes, messages, properties, and what caused what.

The *past* of a step is the set of steps that it depends on, itself included, as a bit for each
step of the run.  The steps in a past are a run of their own.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from copy import copy
from itertools import takewhile
from typing import NamedTuple, Self, cast

from poqi_custom.fuzzing.cuts import Cuts
from poqi_custom.fuzzing.handlers import Handlers, KnownState, Result, View
from poqi_custom.fuzzing.judge import WORK_OF_JUDGING, Judge
from poqi_custom.fuzzing.messages import Fact, LieOrigin, RunMessage, Stimulus
from poqi_custom.network.channels import MessageCopy, Transit
from poqi_custom.network.terms import Term
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.faults import Faults
from poqi_custom.processes.process import Process
from poqi_custom.processes.state import CRASH, RESTART, START
from poqi_custom.properties.liveness import PendingProperties
from poqi_custom.properties.safety import Conditions
from poqi_custom.search.explore import ProtocolSettings

_WORK_OF_STEP = 6
"""The units of work for a step."""


class RandomStep(NamedTuple):
    """A step of a run.

    Attributes:
        branch: the index of the result, as in :class:`.ProcessEvent`.
        is_lost: whether the message is lost instead of arriving.
        is_cut: whether the process crashes while it sends (:mod:`.cuts`).
    """

    process: int
    stimulus: Stimulus
    branch: int = 0
    is_lost: bool = False
    is_cut: bool = False


class RunRules:
    """The processes, the network and the properties of a protocol, for all its random runs.

    Attributes:
        fair_timers: for each process, its timers without the requests that may never come.
        settled: the properties that have a counterexample, and no longer end a run.
        doubts: for each error that takes an unusual lie, the first step that raised it.
    """

    def __init__(
        self, handlers: Handlers, conditions: Conditions[Process], settings: ProtocolSettings
    ) -> None:
        self.handlers = handlers
        self.network = settings.network
        self.has_transit = not self.network.is_default
        self.crash = handlers.messages.timer(RESTART if settings.restarts else CRASH)
        self.start = handlers.messages.timer(START)
        self.cuts = Cuts(handlers, settings)
        self.fair_timers = [
            [timer for timer in timers if not self.network.may_never_come(kind, timer.timer)]
            for kind, timers in zip(handlers.kinds, handlers.timers, strict=True)
        ]
        self.settled: Collection[str] = ()
        self.doubts: dict[str, RandomStep] = {}
        self._conditions = conditions
        self._settings = settings
        self._judges: dict[tuple[int, ...], Judge] = {}

    def look_again(self) -> None:
        """Forget what the properties have said, as they turn out to read another attribute."""
        self.handlers.renew_views()
        self._judges.clear()

    def judge(self, faults: Faults) -> Judge:
        """Return the judge of the runs with these faults."""
        if faults.lying not in self._judges:
            self._judges[faults.lying] = Judge(self.handlers, self._conditions, self._settings)
        return self._judges[faults.lying]


class World:
    """A run, which the caller extends step by step.

    Attributes:
        states: the state of each honest process.
        inboxes: for each process, every message that was sent to it, with the past of its sending.
        said: the messages that honest processes have sent, in that order.
        last_said: the latest of these for each sender.
        signed: the signatures in these messages, with the past of their first sending.
        facts: what the run has brought about, with its past.
        broken: the safety properties that are violated now.
        last_watched: the process that has last changed what properties see.
        on_fact: called with each new fact.
    """

    def __init__(self, rules: RunRules, faults: Faults, initial: Mapping[int, KnownState]) -> None:
        self.rules = rules
        self.faults = faults
        self.judge = rules.judge(faults)
        self.initial = initial
        self.states = dict(initial)
        self.steps: list[RandomStep] = []
        self.inboxes: list[dict[Stimulus, int]] = [{} for _ in rules.handlers.kinds]
        self.said: list[RunMessage] = []
        self.last_said: dict[int, RunMessage] = {}
        self.signed: dict[Term, int] = {}
        self.facts: dict[Fact, int] = {}
        self.on_fact: Callable[[World, Fact], object] | None = None
        self.last_watched: int | None = None
        self.has_left_bounds = False
        self._pasts = dict.fromkeys(initial, 0)
        self._transit: Transit = ()
        self._changed = 0
        """The steps that deliver a lie whose origin is not :attr:`.LieOrigin.HONEST`."""
        self._invented = 0
        views = self._views()
        self._seen = [view.seen for view in views]
        self._pending = PendingProperties(self.judge.liveness, self._seen)
        history = self.judge.history
        self._history = None if history is None else history.start(self._seen)
        self.broken = self._broken_with(views)

    def _views(self) -> tuple[View, ...]:
        return tuple([local.view for local in self.states.values()])

    def _broken_with(self, views: tuple[View, ...]) -> Sequence[str]:
        names = self.judge.broken(views)
        if self.judge.history is not None and self._history is not None:
            names = [*names, *self.judge.history.broken(self._history)]
        return names and self._unsettled(names)

    def _unsettled(self, names: Iterable[str]) -> list[str]:
        return [name for name in names if name not in self.rules.settled]

    def fork(self) -> Self:
        """Return a copy of the run, which can continue with other steps."""
        other = copy(self)
        other.inboxes = [inbox.copy() for inbox in self.inboxes]
        for name in ("states", "steps", "said", "last_said", "signed", "facts", "_pasts"):
            setattr(other, name, getattr(self, name).copy())
        return other

    @property
    def messages_before_act(self) -> int:
        """How many messages the process of the last step has received in a row, up to that step."""
        process = self.steps[-1].process
        own = (it.process == process and not it.stimulus.timer for it in reversed(self.steps))
        return sum(takewhile(bool, own))

    def origin_of(self, past: int = -1) -> LieOrigin:
        """Return the highest origin of a lie among some steps; by default among all."""
        if past & self._invented:
            return LieOrigin.INVENTED
        return LieOrigin.CHANGED if past & self._changed else LieOrigin.HONEST

    def can_tell(self, lie: RunMessage) -> bool:
        """Return whether the liars have all signatures in a message."""
        return self._past_of_lie(lie) is not None

    def _past_of_lie(self, lie: RunMessage) -> int | None:
        past = 0
        for signature in lie.signatures:
            if signature.head.label not in self.faults.lying:
                if signature not in self.signed:
                    return None
                past |= self.signed[signature]
        return past

    def arrivals(self, process: int) -> list[Stimulus]:
        """Return the messages of honest processes that can arrive at ``process`` now."""
        if not self.rules.has_transit:
            return list(self.inboxes[process])
        stimuli = self.rules.handlers.messages.stimuli
        copies = self.rules.network.deliverable(self._transit)
        return [stimuli[one.message] for one in copies if one.recipient == process]

    def is_delayed(self, step: RandomStep) -> bool:
        """Return whether ``step`` is a timer that has to wait for a message now."""
        return self._waits(step) and any(self.awaited_steps())

    def _waits(self, step: RandomStep) -> bool:
        return self.rules.network.waits(
            self.rules.handlers.kinds[step.process], step.stimulus.timer
        )

    def is_news(self, result: Result) -> bool:
        """Return whether a result sends something that changes what can arrive."""
        if self.rules.has_transit:
            return bool(result.sends)
        inboxes = self.inboxes
        return any(arrival not in inboxes[one] for arrival, to in result.sends for one in to)

    def take(self, step: RandomStep) -> bool:
        """Take ``step`` if it is possible and changes something; return whether it was taken."""
        process, stimulus = step[:2]
        local = self.states[process]
        self.rules.handlers.work += _WORK_OF_STEP
        past = self._past_of(step)
        if past is None or not local.is_within or bool(local.unsent) != (stimulus.timer == START):
            return False
        result = None if self.is_delayed(step) else self._result_of(step, local)
        if result is None:
            return False
        transit = self._transit_after(step, result) if self.rules.has_transit else ()
        if transit is None:
            return False
        if result.after is local and not (result.records or result.failure):
            if transit == self._transit and (self.rules.has_transit or not self.is_news(result)):
                return False
        origin = self._origin_of_step(step, past)
        if result.failure is not None and not _counts(result.failure.is_assertion, origin):
            self.rules.doubts.setdefault(result.failure.text, step)
            return False
        self._transit = transit
        self._apply(step, result, past, origin)
        return True

    def _result_of(self, step: RandomStep, local: KnownState) -> Result | None:
        """Return what the process does in a step; None if it has no such branch."""
        if step.is_cut:
            results = self.rules.cuts.results(local, step.stimulus)
        elif step.is_lost:
            results = (Result(local),)
        else:
            results = self.rules.handlers.results(local, step.stimulus) or (Result(local),)
        if step.branch >= len(results):
            return None
        result = results[step.branch]
        return None if result.failure and NO_ERROR in self.rules.settled else result

    def take_all(self, steps: Iterable[RandomStep]) -> None:
        """Take those of ``steps`` that are possible."""
        for step in steps:
            self.take(step)

    def _past_of(self, step: RandomStep) -> int | None:
        """Return the steps that ``step`` depends on; None if its message does not exist yet."""
        process, stimulus = step[:2]
        # A timer that waits depends on every arrival before it.
        past: int | None = (1 << len(self.steps)) - 1 if self._waits(step) else 0
        if stimulus.message is not None:
            if stimulus.sender in self.faults.lying:
                past = self._past_of_lie(stimulus.message)
            else:
                past = self.inboxes[process].get(stimulus)
        return None if past is None else past | self._pasts[process]

    def _origin_of_step(self, step: RandomStep, past: int) -> LieOrigin:
        if not self.faults.lying:
            return LieOrigin.HONEST
        origin, lie = self.origin_of(past), step.stimulus.message
        if lie is not None and step.stimulus.sender in self.faults.lying:
            return max(origin, lie.origin)
        return origin

    def _transit_after(self, step: RandomStep, result: Result) -> Transit | None:
        """Return the messages in transit after a step; None if the step is impossible."""
        network, transit, stimulus = self.rules.network, self._transit, step.stimulus
        self.rules.handlers.work += 2 * _WORK_OF_STEP + len(transit)
        if stimulus.sender in self.states:
            arriving = MessageCopy(stimulus.sender, step.process, stimulus.number)
            if arriving not in network.deliverable(transit):
                return None
            transit = network.after_arrival(transit, arriving, lost=step.is_lost)
        if not (result.sends or network.is_synchronous):
            return transit
        copies = [
            MessageCopy(step.process, recipient, arrival.number)
            for arrival, to in result.sends
            for recipient in to
            if recipient in self.states
        ]
        transit = network.after_sending(transit, copies)
        if network.is_synchronous:
            states = {**self.states, step.process: result.after}
            transit = network.after_crashes(transit, [at for at in states if states[at].is_crashed])
        if network.exceeds_capacity(transit):
            self.has_left_bounds = True
            return None
        return transit

    def _apply(self, step: RandomStep, result: Result, past: int, origin: LieOrigin) -> None:
        bit = 1 << len(self.steps)
        past |= bit
        if origin is not LieOrigin.HONEST:
            self._changed |= bit
            if origin is LieOrigin.INVENTED:
                self._invented |= bit
        self.steps.append(step)
        before, after = self.states[step.process], result.after
        self.states[step.process] = after
        self._pasts[step.process] = past
        if result.failure is not None:
            self.broken = [NO_ERROR]
            return
        for arrival, to in result.sends:
            self._send(arrival, to, past, origin)
        if after.view is not before.view or result.records:
            self.last_watched = step.process
            self._look(step.process, result)
            for fact in self._facts_of(result):
                self._bring_about(fact, past)

    def _facts_of(self, result: Result) -> Iterator[Fact]:
        yield from result.after.view.facts
        for event in result.records:
            yield self.rules.handlers.facts.of("recorded", event, is_watched=True)

    def _send(self, arrival: Stimulus, to: Sequence[int], past: int, origin: LieOrigin) -> None:
        message = cast("RunMessage", arrival.message)
        for recipient in to:
            self.inboxes[recipient].setdefault(arrival, past)
        for signature in message.signatures:
            self.signed.setdefault(signature, past)
        if origin < message.origin:
            message.origin = origin
        self.said.append(message)
        self.last_said[arrival.sender] = message
        self._bring_about(message.fact, past)

    def _bring_about(self, fact: Fact, past: int) -> None:
        if fact not in self.facts:
            self.facts[fact] = past
            if self.on_fact is not None:
                self.on_fact(self, fact)

    def _look(self, process: int, result: Result) -> None:
        views, before = self._views(), self._seen
        self._seen = [view.seen for view in views]
        if self.judge.liveness:
            self.rules.handlers.work += 2 * _WORK_OF_STEP
            self._pending = self._pending.after(self._seen)
        rules = self.judge.history
        if rules is not None and self._history is not None:
            self.rules.handlers.work += WORK_OF_JUDGING
            history = rules.history_after(self._history, process, result.records)
            self._history = rules.check_refinement(history, before, self._seen)
        self.broken = self._broken_with(views)

    def due_steps(self, process: int) -> Iterator[RandomStep]:
        """Yield the steps of a process that fairness demands if they change something."""
        handlers = self.rules.handlers
        timers = self.rules.fair_timers[process]
        for stimulus in (self.rules.start, *self.arrivals(process), *timers):
            results = handlers.results(self.states[process], stimulus)
            if results or (stimulus.message is not None and self.rules.network.counts_arrivals):
                for branch in range(len(results) or 1):
                    yield RandomStep(process, stimulus, branch)

    def awaited_steps(self) -> Iterator[RandomStep]:
        """Yield the steps for which timers wait: starts, and messages on their way."""
        yield from (
            RandomStep(one, self.rules.start) for one, it in self.states.items() if it.unsent
        )
        network, stimuli = self.rules.network, self.rules.handlers.messages.stimuli
        crashed = [one for one, local in self.states.items() if local.is_crashed]
        awaited = network.awaited(self._transit, crashed)
        for one in network.deliverable(awaited):
            yield RandomStep(one.recipient, stimuli[one.message])

    def stuck_with(self) -> Sequence[str]:
        """Return the liveness properties that are violated because the run can end here."""
        names = self._unsettled(self._pending.names)
        if not names or not all(it.is_within for it in self.states.values()):
            return ()
        trial = self.fork()
        trial.on_fact, trial.has_left_bounds = None, False
        for process in self.states:
            if any(map(trial.take, self.due_steps(process))):
                return ()
        return () if trial.has_left_bounds else names

    def violated(self) -> Sequence[str]:
        """Return the safety properties that the run violates now."""
        return self.broken

    def violates_in_the_end(self, name: str, cycle: Sequence[RandomStep] = ()) -> bool:
        """Return whether the run can end here, and then violates ``name``."""
        return name in self._pending.names and name in self.stuck_with()


def _counts(is_assertion: bool, origin: LieOrigin) -> bool:
    """Return whether an error is a violation, if its step depends on lies of that origin.

    Real code drops a malformed message before a handler sees it, so only an ``assert`` is taken to
    speak about changed messages, and nothing about invented ones.
    """
    return origin <= (LieOrigin.CHANGED if is_assertion else LieOrigin.HONEST)
