"""Replay runs on live objects in a fresh process.  If a step diverges, the verdict is undetermined.

Such a run begins with ``start``, keeps each object to its end, and copies only messages.  It has
``C()`` itself in place of ``Rebuilt(C)``.  Each counterexample is replayed.  A verdict that rests
on all runs needs some random ones, so this is a test, and can miss state that only a rare step
depends on.  Each run has a process of its own, except on Windows or if a library's threads prevent
a fork.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice
from textwrap import shorten
from types import TracebackType
from typing import NamedTuple

from poqi_checker.verdict import Verdict
from poqi_common.words import joined
from poqi_custom.effort.fresh import FreshProcess
from poqi_custom.fuzzing.fuzzer import Target
from poqi_custom.network.byzantine import Lies
from poqi_custom.processes.blind_spots import BLIND_SPOTS
from poqi_custom.processes.discarded import collect_discarded, discard
from poqi_custom.processes.errors import NO_ERROR, method_timeout
from poqi_custom.processes.frozen import is_left_out
from poqi_custom.processes.observation import Memory
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.rebuilt import without_rebuilding
from poqi_custom.processes.state import (
    START,
    ProcessEvent,
    event_as_text,
    process_as_text,
)
from poqi_custom.processes.thaw import thaw
from poqi_custom.processes.variables import Reachable, Variable, changed_variables
from poqi_custom.properties.safety import Condition
from poqi_custom.runs.calls import (
    ERROR,
    LOOK,
    NOTHING,
    RECEIVE,
    STUCK,
    Caller,
    Effect,
    MethodCall,
    RepeatableRun,
    label_of,
    unpickled,
)
from poqi_custom.runs.result import NOT_COPIED, NOT_REPEATED, Findings, ModelResult
from poqi_custom.runs.script import RandomScripts
from poqi_traces.custom.trace import ToldRun

_WORK_OF_A_FORK = 5_000
_MOST_WATCHED = 10
"""How many further runs are repeated to find the variable that they change."""
_MOST_NAMED, _WIDTH = 3, 100
"""How many fields or variables a note names, and how long the text of a value can be."""


class Difference(NamedTuple):
    """A call with another effect than on copies.

    Attributes:
        calls: the run up to it.
        is_order: whether the order of a set explains it.
    """

    calls: Sequence[MethodCall]
    step: str
    live: Effect
    copied: Effect
    is_order: bool

    def __str__(self) -> str:
        live, copied = self.live, self.copied
        labels = [it for it in {**live, **copied} if live.get(it) != copied.get(it)]
        fields = [
            f"{label} is {_shown(live, label)}, but {_shown(copied, label)} on a copy"
            for label in ([ERROR] if ERROR in labels else labels[:_MOST_NAMED])
        ]
        return f"{self.step}, {'; '.join(fields)}"


def _clearest(differences: Iterable[Difference | None]) -> Difference | None:
    """Return the difference in the shortest run, but one that an order explains only at last."""
    return min(filter(None, differences), key=lambda it: (it.is_order, len(it.calls)), default=None)


def _diverges(difference: Difference | None) -> bool:
    return difference is not None and not difference.is_order


def _is_stuck(difference: Difference | None) -> bool:
    return difference is not None and difference.live == STUCK


def _shown(effect: Effect, label: str) -> str:
    return shorten(effect.get(label, "nothing"), _WIDTH, placeholder=" ...")


class _LiveRun:
    """A run on objects that live from its start to its end."""

    def __init__(self, caller: Caller, calls: Sequence[MethodCall]) -> None:
        self._caller, self._calls = caller, calls
        self._processes = {
            it.process: caller.copy(it.process, ()) for it in calls if it.event == START
        }
        self._memories: dict[int, Memory] = {}
        self._sent: dict[tuple[int, str], Hashable] = {}

    def steps(self) -> Iterator[Difference | None]:
        """Make each call; yield None after it if it has the same effect as on copies."""
        # A crash within a step goes back to an earlier state, which takes a copy.
        unwrapped = None if any(call.cut for call in self._calls) else self._caller.unwrapped
        try:
            for number, call in enumerate(self._calls):
                before, message = dict(self._memories), self._message(call)
                with without_rebuilding(unwrapped):
                    effect = self._effect(number, call, message)
                copied = next((it for it in self._on_copies(call) if it != effect), None)
                if copied is None:
                    yield None
                    continue
                calls = self._calls[: number + 1]
                can_copy = effect != STUCK and not unwrapped
                is_order = can_copy and self._reads_order(call, before, message)
                yield Difference(calls, self._step(calls, message), effect, copied, is_order)
                return
        finally:
            self._processes.clear()
            self._memories.clear()
            discard(self._caller.unwrapped)

    def _effect(self, number: int, call: MethodCall, message: Hashable) -> Effect:
        caller = self._caller
        if call.event == LOOK:
            answers = caller.look_at(list(self._processes.values()))
            return {label: answers[label] for asked in call.effects for label in asked}
        one = self._processes[call.process]
        memory, sent, effect, _ = caller.call(one, call, thaw(message), caller.turn_for(call))
        self._memories[call.process] = memory or ()
        self._sent.update({(number, caller.text(it.message)): it.message for it in sent})
        return effect

    def _on_copies(self, call: MethodCall) -> Iterator[Effect]:
        """Yield the effects of a call on copies, without the attributes that this run lacks."""
        memory = () if call.event == LOOK else self._memories[call.process]
        lacking = {name for name, value in memory if is_left_out(value)}
        for effect in call.effects:
            yield {it: text for it, text in effect.items() if it.partition(".")[0] not in lacking}

    def _message(self, call: MethodCall) -> Hashable:
        if call.event != RECEIVE:
            return None
        return (
            unpickled(call.message)
            if isinstance(call.message, bytes)
            else self._sent.get(call.message)
        )

    def _reads_order(
        self, call: MethodCall, memories: Mapping[int, Memory], message: Hashable
    ) -> bool:
        """Return whether a call has another effect on copies with all sets reversed."""
        caller = self._caller

        def effect(shuffle: Shuffle | None) -> Effect:
            if call.event == LOOK:
                return caller.look(memories, shuffle)
            one = caller.copy(call.process, memories.get(call.process, ()), shuffle)
            return caller.call(
                one, call, thaw(message, None, shuffle), caller.turn_for(call)
            ).effect

        first, backwards, again = effect(None), effect(Shuffle(all_sets=True)), effect(None)
        return first == again != backwards

    def _step(self, calls: Sequence[MethodCall], message: Hashable) -> str:
        """Say when the last of ``calls`` is made, as in "when voter 0 starts"."""

        def name(process: int) -> str:
            return process_as_text(self._caller.kinds[process], process)

        call = calls[-1]
        steps = sum(it.event not in (START, NOTHING, LOOK) for it in calls)
        if call.event in (LOOK, NOTHING):
            place = "" if call.event == LOOK else f" in {name(call.process)}"
            return f"after step {steps}{place}" if steps else f"at the start{place}"
        packet = Packet(call.sender, (), message) if call.event == RECEIVE else None
        doing = event_as_text(ProcessEvent(call.event, packet, cut=call.cut is not None), name)
        step = "" if call.event == START else f"in step {steps}, "
        return f"{step}when {name(call.process)} {shorten(doing, 2 * _WIDTH, placeholder=' ...')}"


class Repetition(FreshProcess[Sequence[MethodCall], Difference | None]):
    """A context for a check, at whose end its runs can be replayed once, each in its own fork."""

    def __init__(self, target: Target, functions: Sequence[object]) -> None:
        """Prepare the repetition; ``functions`` are the user's, such as the properties."""
        super().__init__(self._first_difference, _is_stuck)
        self._target, self._reachable = target, partial(Reachable, target.prototypes, functions)
        self._caller, self._before = _caller_of(target), self._reachable().contents
        collect_discarded()
        BLIND_SPOTS.clear()

    def __exit__(
        self, kind: type | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        super().__exit__(kind, error, traceback)
        collect_discarded()

    def _first_difference(self, calls: Sequence[MethodCall]) -> Difference | None:
        with method_timeout():
            return _clearest(_LiveRun(self._caller, calls).steps())

    def _differences(self, runs: Sequence[Sequence[MethodCall]]) -> list[Difference | None]:
        differences = self.results(runs)
        if any(map(_is_stuck, differences)):  # A fork has none of a library's threads.
            differences = self.results_here(runs)
        return differences

    def confirmed(self, found: Findings, lies: Lies, work: int) -> Findings:
        """Return ``found`` without the verdicts whose runs diverge on live objects.

        Random runs can have these ``lies``, and take about so much ``work``.
        """
        scripts = {
            it.name: it.run.calls for it in found.results if isinstance(it.run, RepeatableRun)
        }
        runs, changed, blind_spots = list(scripts.values()), list[Variable](), list[str]()
        if any(map(_rests_on_all_runs, found.results)) or (found.complete and not found.results):
            changed = changed_variables(self._before, self._reachable().contents)
            _, _, within, (network, restarts, *_), choices, *_ = self._target
            drawing = RandomScripts(self._caller, network, within, lies.at_hand, restarts=restarts)
            runs += drawing.runs(choices, work, _WORK_OF_A_FORK)
            collect_discarded()  # A copy is examined when it is discarded.
            blind_spots = sorted(BLIND_SPOTS)[:_MOST_NAMED]
        differences = self._differences(runs)
        of_run = dict(zip(scripts, differences, strict=False))
        # Any step that diverges may hide runs, also one in the counterexample of another property.
        worst = _clearest(differences)
        is_doubtful = bool(blind_spots) or _diverges(worst)
        has_doubt = is_doubtful or worst is not None
        results = list[ModelResult]()
        for one in found.results or ([ModelResult(NO_ERROR, Verdict.HOLDS)] if has_doubt else []):
            is_unplayed = one.name in scripts and one.name not in of_run
            if _diverges(of_run.get(one.name)) or is_unplayed:
                results.append(ModelResult(one.name, Verdict.UNDETERMINED, reason=NOT_REPEATED))
            elif is_doubtful and _rests_on_all_runs(one):
                reason = NOT_REPEATED if _diverges(worst) else NOT_COPIED
                results.append(ModelResult(one.name, Verdict.UNDETERMINED, reason=reason))
            else:
                results.append(replace(one, run=one.run and ToldRun(*one.run)))
        # What a search says of idle timers and messages is as doubtful as its verdicts.
        notes = [*blind_spots, *(() if is_doubtful else found.notes)]
        if worst is not None:
            notes.insert(0, self._note(worst, runs))
        elif named := self._names(one for one in changed if one.is_named):
            notes.append(
                f"{named} changed during the search, which does not see state outside the "
                "processes; in some random runs, no step depended on that"
            )
        return replace(found, results=tuple(results), notes=tuple(notes))

    def _note(self, difference: Difference, runs: Iterable[Sequence[MethodCall]]) -> str:
        if difference.is_order:
            return (
                f"a result depends on the order of a set, and the search has tried only one: in a "
                f"run on live objects, {difference}; use sorted(...)"
            )
        names = self._names(self._changed_by([difference.calls, *islice(runs, _MOST_WATCHED)]))
        cause = (
            f"{names} changed outside the processes, where no search sees it, so keep such "
            "state in their attributes"
            if names
            else "a copy lacks something, such as what leaves_out names, an object's identity, or "
            "what a process shares with a Rebuilt"
        )
        return f"in a run on live objects, {difference}; {cause}"

    def _changed_by(self, runs: Iterable[Sequence[MethodCall]]) -> list[Variable]:
        """Return the variables that the check has changed, or that a run does for a while."""
        now, changed = self._reachable().contents, list[Variable]()
        in_the_end = changed_variables(self._before, now)
        for calls in runs:
            unchecked = [call._replace(effects=()) for call in calls]
            with method_timeout():
                for call, _ in zip(calls, _LiveRun(self._caller, unchecked).steps(), strict=True):
                    if call.event not in (LOOK, NOTHING):
                        changed += changed_variables(now, now := self._reachable().contents)
            if changed := changed or in_the_end:
                break
        return changed + in_the_end

    def _names(self, variables: Iterable[Variable]) -> str:
        own = {kind.__module__ for kind in self._caller.kinds}
        names = [
            name if module in own else f"{name} (of {module})" for module, name, _ in variables
        ]
        return joined([*dict.fromkeys(names)][: 2 * _MOST_NAMED]) if names else ""


def _caller_of(target: Target) -> Caller:
    """Return the plain calls of the methods, and of each function of the processes."""
    (never, in_the_end, leads_to, settles), within = target.conditions, target.within
    network, _, histories, abstraction, _ = target.settings

    def truth(*conditions: Condition[Process]) -> Callable[[list[Process]], object]:
        if len(conditions) == 1:
            return lambda processes: bool(conditions[0](processes))
        return lambda processes: [bool(one(processes)) for one in conditions]

    asked = {label_of(name): truth(it) for name, it in {**never, **in_the_end, **settles}.items()}
    asked |= {label_of(name): truth(*pair) for name, pair in leads_to.items()}
    if abstraction is not None:
        asked[label_of(abstraction.name)] = abstraction.mapping
    if within is not None:
        asked["within"] = lambda processes: [bool(within(one)) for one in processes]
    is_fifo, records = network.name == "fifo", bool(histories.rules)
    return Caller(target.prototypes, asked, is_fifo=is_fifo, records=records)


def _rests_on_all_runs(result: ModelResult) -> bool:
    """Return whether a verdict says that some steps are impossible, as a deadlock does."""
    run = result.run
    return result.verdict is Verdict.HOLDS if run is None else bool(run.resting or run.for_ever)
