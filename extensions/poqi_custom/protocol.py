"""``Protocol(...)``: the settings of a custom protocol, and methods to check it."""

from collections.abc import Callable, Collection, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from dataclasses import astuple, replace
from functools import cache, partial
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, cast

from poqi_checker.budget import Budget
from poqi_checker.random_runs import RunSource
from poqi_checker.shares import Shares
from poqi_checker.system import ModelError, require_known
from poqi_checker.verdict import Verdict
from poqi_common.utf8 import decode_utf8
from poqi_common.words import joined
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.effort.asynchronous_turns import AsynchronousCheck
from poqi_custom.effort.invented_numbers import with_invented_numbers
from poqi_custom.effort.method import Outcome
from poqi_custom.effort.repetition import Repetition
from poqi_custom.effort.sweep import Sweep
from poqi_custom.effort.turns import CheckTurns
from poqi_custom.fuzzing.fuzzer import Target
from poqi_custom.fuzzing.series import CheckRuns, DrawnRun, SimulatedRuns
from poqi_custom.network.byzantine import Lies, LiesWithNumbers, LiesWithWords
from poqi_custom.network.channels import chosen_network
from poqi_custom.network.words import SingleValues, texts_in
from poqi_custom.processes.attributes import paths_left_out
from poqi_custom.processes.constants import forget_constants
from poqi_custom.processes.errors import NO_ERROR, method_timeout
from poqi_custom.processes.faults import (
    Faults,
    check_faults,
    check_lies,
    every_choice,
    possible_liars,
)
from poqi_custom.processes.lint import (
    NEVER_CHANGES,
    check_conditions,
    check_list,
    check_names,
    check_return,
    created_processes,
    missing_properties,
    true_at_first,
    waiting_timers,
)
from poqi_custom.processes.literals import Reader, UnreadableError
from poqi_custom.processes.probes import Probes, SourceLines
from poqi_custom.processes.process import Process, is_timeout, timer_methods
from poqi_custom.processes.user_code import functions_of
from poqi_custom.processes.variables import Reachable, add_constants
from poqi_custom.properties.history import Histories, history_rule
from poqi_custom.properties.refinement import Abstraction, abstraction_of
from poqi_custom.properties.safety import Condition, Conditions
from poqi_custom.regression import (
    Fate,
    Follower,
    misfit,
    report_other_run,
    require_fixed,
    still_violates,
    with_fields_swapped,
)
from poqi_custom.runs.calls import RepeatableRun
from poqi_custom.runs.coverage import Coverage
from poqi_custom.runs.reachability import reversed_result
from poqi_custom.runs.replay import replayed
from poqi_custom.runs.requests import assumed_requests, optional_requests, requests_of
from poqi_custom.runs.result import (
    LEAVES_BOUNDS,
    NEEDS_CAPACITY,
    NOT_COPIED,
    NOT_REPEATED,
    Findings,
    ModelResult,
    SearchedLies,
    scope_of_search,
)
from poqi_custom.runs.run import repeat_while_learning, tell
from poqi_custom.runs.runnable import Answering, Runnable, first_of
from poqi_custom.search.explore import ProcessRunSetup, ProtocolRuns, ProtocolSettings
from poqi_traces.custom.trace import ToldRun, own_from_text

if TYPE_CHECKING:
    from poqi_custom.saving.checkpoint import SearchFolder

_WORK_TO_LEARN_LIES = 20_000_000
"""How long a search may take whose messages liars need for a recorded run."""


def _some_holds(found: Findings) -> bool:
    return any(one.verdict is Verdict.HOLDS for one in found.results)


def _holds_in_all_runs(found: Findings) -> bool:
    return found.complete and found.verdict is Verdict.HOLDS and not found.has_whole_lies


class Protocol[Kind: Process](Runnable):
    """A protocol: its processes, the possible faults, and the properties that must hold.

    Example:
        >>> Protocol([Server] * 3, never={"two leaders": two_leaders}, crashes=1).check()
    """

    def __init__(
        self,
        processes: Sequence[type[Kind] | Kind],
        *,
        never: Mapping[str, Condition[Kind]] | None = None,
        in_the_end: Mapping[str, Condition[Kind]] | None = None,
        leads_to: Mapping[str, tuple[Condition[Kind], Condition[Kind]]] | None = None,
        settles: Mapping[str, Condition[Kind]] | None = None,
        crashes: int = 0,
        liars: int = 0,
        within: Callable[[Kind], object] | None = None,
        network: str = "repeats",
        loses: bool = False,
        capacity: int | None = None,
        restarts: bool = True,
        history: Mapping[str, object] | None = None,
        refines: tuple[type[Process], Callable[[Sequence[Kind]], object]] | None = None,
        lies: str = "auto",
        may_lie: type[Process] | Collection[type[Process]] | None = None,
        mid_step_crashes: bool = False,
        sometimes: Mapping[str, Condition[Kind]] | None = None,
        synchronous: bool = False,
    ) -> None:
        """Define a protocol.

        Args:
            processes: the class of each process, or an instance of the class.
            never: name -> condition that must never be true.  A condition is a function of the list
                of processes.
            in_the_end: name -> condition that must eventually be true in every run; it may become
                false again.
            leads_to: name -> ``(cause, effect)``; whenever the condition ``cause`` is true,
                ``effect`` must be true then or later.
            settles: name -> condition that must eventually stay true forever, in every run.
            crashes: how many processes can crash; every choice of them is checked.
            liars: how many processes can lie; every choice of them is checked.  A liar can send any
                message that occurs in any run of the protocol, to any other process, also with
                one part replaced, but cannot forge signatures (:meth:`.Process.sign`).
            within: a predicate on one process that bounds the search; a process for which it is
                false takes no more steps.
            network: how messages arrive: ``repeats`` (in any order, late and repeatedly), ``once``
                (once, in any order) or ``fifo`` (once, in the order of sending).
            loses: whether messages can be lost; every run loses only finitely many.
            capacity: a bound on the messages in transit from one process to another; a run that
                exceeds it is not explored further.  Without it, a search allows four, and gives no
                ``holds`` if a run has more.  The ``repeats`` network has no limit.
            restarts: whether a process restarts after a crash; if not, its attribute ``crashed``
                becomes true permanently.
            history: name -> rule that checks the events which processes log with ``self.record``.
                A rule has one of three forms: :func:`.linearizable`; a function that takes the list
                of all events; or a class whose method ``record(self, process, *event)`` is called
                for each event.
            refines: ``(abstract process class, refinement mapping)``.  The mapping computes the
                attributes of the abstract process from the list of processes.  Each step of the
                protocol must leave these attributes unchanged, or change them as a step of the
                abstract process could.
            lies: ``assembled`` lets liars replace parts of messages, and ``whole`` does not.
                ``auto`` is ``assembled``, but answers for ``whole``, and says so, if only that
                search ends.
            may_lie: the class or classes of the processes that can lie; by default all can.
            mid_step_crashes: whether a process can crash while it sends, so that only some of the
                messages get out and the rest of the method does not run.
            sometimes: name -> condition that must be true in some state of some run.
            synchronous: whether a timer fires only when no message between correct processes is on
                its way.  A process is correct unless it lies or has crashed for good.  A timer with
                ``request=True`` does not wait (:func:`.timer`).

        Raises:
            ModelError: an argument is invalid.
        """
        check_list(processes)
        forget_constants()
        given = {
            "never": never,
            "in_the_end": in_the_end,
            "leads_to": leads_to,
            "settles": settles,
            "sometimes": sometimes,
        }
        for name, conditions in given.items():
            check_conditions(name, conditions)
        self._prototypes = created_processes(processes)
        check_return("within", within)
        self.never, self.in_the_end = dict(never or {}), dict(in_the_end or {})
        self.leads_to, self.settles = dict(leads_to or {}), dict(settles or {})
        self.sometimes = dict(sometimes or {})
        self.history = {name: history_rule(name, one) for name, one in (history or {}).items()}
        self.refines = None if refines is None else abstraction_of(refines)
        check_names(self.properties)
        self.crashes, self.liars, self._within = crashes, liars, within
        check_lies(lies)
        self._lies_asked, self._lies = lies, Lies(assembles=lies != "whole")
        kinds = map(type, self._prototypes)
        requests = any(not is_timeout(kind, it) for kind in kinds for it in timer_methods(kind))
        self._network = chosen_network(
            network, capacity, loses=loses, synchronous=synchronous, has_requests=requests
        )
        self._restarts, self._mid_step = restarts, mid_step_crashes
        check_faults(
            len(self._prototypes), crashes, liars, restarts=restarts, mid_step=mid_step_crashes
        )
        self._may_lie = possible_liars(self._prototypes, liars, may_lie)
        # Now no process has run, so what a library registers later is not taken for a constant.
        add_constants(Reachable(self._prototypes, self._functions()))

    @property
    def properties(self) -> tuple[str, ...]:
        """The names of all properties."""
        refined = () if self.refines is None else (self.refines.name,)
        return (
            *(*self.never, *self.history, *refined),
            *(*self.in_the_end, *self.leads_to, *self.settles, *self.sometimes),
        )

    def only(self, names: Collection[str]) -> Protocol[Kind]:
        """Return a copy of the protocol that has only the properties in ``names``.

        Raises:
            ModelError: a name is unknown.
        """
        require_known(set(names) - {NO_ERROR}, self.properties)
        alone = copy(self)
        alone.never = {name: it for name, it in self.never.items() if name in names}
        alone.in_the_end = {name: it for name, it in self.in_the_end.items() if name in names}
        alone.leads_to = {name: it for name, it in self.leads_to.items() if name in names}
        alone.history = {name: it for name, it in self.history.items() if name in names}
        if self.refines is not None and self.refines.name not in names:
            alone.refines = None
        alone.settles = {name: it for name, it in self.settles.items() if name in names}
        alone.sometimes = {name: it for name, it in self.sometimes.items() if name in names}
        return alone

    def without_sometimes(self) -> Protocol[Kind]:
        """Return a copy of the protocol with only the properties that a run can violate."""
        return self.only([name for name in self.properties if name not in self.sometimes])

    def _choices(self) -> list[Faults]:
        """Return the choices of the processes that crash or lie."""
        count, mid_step = len(self._prototypes), self._mid_step
        return list(
            every_choice(count, self.crashes, self.liars, may_lie=self._may_lie, mid_step=mid_step)
        )

    def _conditions(self) -> Conditions[Kind]:
        never = self.never | self.sometimes
        return Conditions(never, self.in_the_end, self.leads_to, self.settles)

    def _settings(self, tested: set[str] | None = None) -> ProtocolSettings:
        histories = Histories(self.history)
        return ProtocolSettings(self._network, self._restarts, histories, self.refines, tested)

    def _runs_with(
        self, faults: Faults, lies: Lies, tested: set[str] | None = None
    ) -> ProtocolRuns[Kind]:
        settings = self._settings(tested)
        return ProtocolRuns(
            self._prototypes, self._conditions(), faults, self._within, settings, lies
        )

    def _target(self) -> Target:
        """Return the protocol as random runs need it."""
        return Target(
            self._prototypes,
            cast("Conditions[Process]", self._conditions()),
            cast("Callable[[Process], object] | None", self._within),
            self._settings(),
            self._choices(),
            self._lies.assembles,
            lambda faults: self._runs_with(faults, Lies(assembles=False)).run_setup,
        )

    def _apart(self) -> Protocol[Kind]:
        """Return a copy whose rules learn by themselves, so that it can run in another process."""
        apart, abstract = copy(self), self.refines
        apart.history = {name: copy(rule) for name, rule in self.history.items()}
        apart.refines = abstract and Abstraction(abstract.kind, abstract.mapping)
        return apart

    def _run_source(self, steps: int) -> RunSource[ToldRun]:
        asked = self if len(self.properties) == 1 else self.without_sometimes()
        return SimulatedRuns(asked._target(), steps)

    @contextmanager
    def _simulation(self, notes: list[str]) -> Iterator[Answering]:
        def answer(result: ModelResult | None) -> ModelResult | None:
            # Random runs end with the first run that they find, so a witness would hide violations.
            if self.sometimes and len(self.properties) > 1:
                names = joined(list(map(repr, self.sometimes)))
                notes.append(f"these runs do not look for {names}; name one alone with --property")
            if result is None:
                return None
            found, budget = Findings((result,), 0, 0, 0, False, 0, None), Budget()
            found = self._confirmed(found, repetition, budget)
            notes.extend(found.notes)
            (result,) = found.results
            if result.run is None:
                return None
            return reversed_result(result, None) if result.name in self.sometimes else result

        with self._repetition() as repetition:
            yield answer

    def _repetition(self) -> Repetition:
        return Repetition(self._target(), self._functions())

    def _confirmed(self, found: Findings, repetition: Repetition, budget: Budget) -> Findings:
        """Return ``found`` with the best witnesses, and only the verdicts that need no copies."""
        found = self._with_honest_witnesses(found, budget)
        found = replace(found, results=tuple(map(self._with_calls, found.results)))
        return repetition.confirmed(found, self._lies, budget.shares.afterwards)

    def _with_calls(self, result: ModelResult) -> ModelResult:
        """Return ``result`` with a :class:`.RepeatableRun`, which a checkpoint does not store."""
        name, run = result.name, result.run
        if run is None or isinstance(run, RepeatableRun):
            return result
        try:
            told, _ = first_of(
                self._setups_for(run, name),
                lambda setup: tell(setup, replayed(setup, run, name), grouped=False),
            )
        except DepartureError:
            return ModelResult(name, Verdict.UNDETERMINED, reason=NOT_REPEATED)
        repeatable = RepeatableRun(*run)
        repeatable.calls = cast("RepeatableRun", told).calls
        return replace(result, run=repeatable)

    def _with_honest_witnesses(self, found: Findings, budget: Budget) -> Findings:
        """Return ``found`` with a run without faults for each ``sometimes`` that has one."""
        names = [
            one.name
            for one in found.results
            if one.name in self.sometimes and one.run is not None
            if one.run.lying or any(step.faulty for step in one.run.steps)
        ]
        if not names:
            return found
        honest = self.only(names)
        honest.crashes = honest.liars = 0
        honest._network, honest._mid_step = replace(self._network, loses=False), False
        without = honest._side_check(budget, max(budget.work.done, budget.shares.search_patience))
        if without is None:
            return found
        better = {one.name: one for one in without.results if one.name in names and one.run}
        notes = [
            f"{name!r} was reached only with the help of faults"
            for name in names
            if name not in better
        ]
        results = tuple(better.get(one.name, one) for one in found.results)
        return replace(found, results=results, notes=(*found.notes, *notes))

    def _side_check(self, budget: Budget, work: int) -> Findings | None:
        """Check a variant of a protocol with so much ``work``, after the check of ``budget``.

        Return None if that meets a mistake, before which the check itself has ended.
        """
        shares = replace(budget.shares, short_search=0, shorter_runs=budget.shares.afterwards)
        own = replace(budget.beside(), first=False, used=0, exhausted=None, shares=shares)
        own.begin_check(self.sometimes)
        ends = own.work.done + work
        own.is_turn_over = lambda: own.work.done > ends
        with suppress(ModelError), method_timeout():
            sweep = Sweep(self._runs(), "auto", own)
            return CheckTurns(sweep, None, CheckRuns(self._target()), own).findings()
        return None

    def _notes_on_requests(self, found: Findings, budget: Budget) -> Iterator[str]:
        """Yield what the verdicts on liveness assume about requests."""
        kinds = dict.fromkeys(map(type, self._prototypes))
        liveness = {*self.in_the_end, *self.leads_to, *self.settles}
        verdicts = {result.name: result.verdict for result in found.results}
        verdicts = {name: verdict for name, verdict in verdicts.items() if name in liveness}
        if Verdict.VIOLATED in verdicts.values():
            yield from optional_requests(requests_of(kinds, optional=True))
        holding = [name for name, verdict in verdicts.items() if verdict is Verdict.HOLDS]
        if holding and (requests := requests_of(kinds, optional=False)):
            yield from assumed_requests(requests, self.only(holding)._without_requests(budget))

    def _without_requests(self, budget: Budget) -> dict[str, Verdict]:
        """Return the verdicts of a short check in which no request need come."""
        unfair = copy(self)
        unfair._network = replace(self._network, assumes_requests=False)
        # A short check lacks the lies that liars invent, so it could hold with too few runs.
        found = None if self.liars else unfair._side_check(budget, budget.shares.search_patience)
        verdicts = {} if found is None else {it.name: it.verdict for it in found.results}
        return {name: verdicts.get(name, Verdict.UNDETERMINED) for name in self.properties}

    def _runs(
        self, tested: set[str] | None = None, lies: Lies | None = None
    ) -> list[ProtocolRuns[Kind]]:
        """Return a :class:`.ProtocolRuns` for each choice of the processes that crash or lie."""
        lies = self._lies if lies is None else lies
        several = [self._runs_with(faults, lies, tested) for faults in self._choices()]
        if self.liars and not lies:
            for runs in several:
                if not runs.faults.lying:
                    runs.learn_lies()
        return several

    def check(
        self, engine: str = "auto", budget: Budget | None = None, save: str | Path | None = None
    ) -> Findings:
        """Search all runs, for each choice of faulty processes, and return the verdicts.

        Args:
            engine: ``plain``, ``reduced``, ``fast``, or ``auto`` for the fastest.
            budget: the limits of the search.
            save: a folder for checkpoints of the search; an existing checkpoint is resumed.

        Raises:
            EngineError: there is no such engine, or it cannot check this protocol.
            ModelError: the protocol has a mistake.
        """
        budget = Budget() if budget is None else budget
        budget.begin_check(self.sometimes)
        kinds, tested = dict.fromkeys(map(type, self._prototypes)), set[str]()

        def with_whole() -> Sweep[Kind]:
            return Sweep(self._runs(tested, Lies(assembles=False)), engine, budget)

        restarts = bool(self.crashes and self._restarts)
        probes = Probes(functions_of(self._prototypes, self._functions(), restarts=restarts))
        random = CheckRuns(self._apart()._target(), probes)
        asynchronous = None
        if self._network.is_synchronous:
            turns = self._apart()._asynchronous_turns
            asynchronous = AsynchronousCheck(partial(turns, engine), self.properties, budget)
        with (
            self._repetition() as repetition,
            method_timeout(),
            self._saving(save) as folder,
            probes.in_place(),
        ):
            sweep = Sweep(self._runs(tested), engine, budget, folder)
            whole = with_whole if self._lies_asked == "auto" else None
            found = CheckTurns(sweep, whole, random, budget, asynchronous).findings()
            found, searched = self._with_invented(found, engine, budget, bool(random.last.number))
            found = self._confirmed(found, repetition, budget)
            on_requests = list(self._notes_on_requests(found, budget))
        scope = scope_of_search(
            len(self._prototypes),
            self.crashes,
            self.liars,
            self._network,
            restarts=self._restarts,
            has_bounds=self._within is not None,
            lies=searched,
            mid_step=self._mid_step,
            honest=self._honest_classes,
            left_out=[f"{kind.__name__}.{it}" for kind in kinds for it in paths_left_out(kind)],
        )
        results = list[ModelResult]()
        for one in found.results:
            if one.name in self.sometimes:
                results.append(reversed_result(one, self._gap(found)))
            elif asynchronous is not None and one.name in asynchronous.decided:
                results.append(one)
            else:
                results.append(self._with_doubt(one, None if save else tested))
        if not results and (found.needs_capacity or not found.complete):
            # Without properties, the verdict is that on the errors of methods.
            reason = NEEDS_CAPACITY if found.needs_capacity else None
            results.append(ModelResult(NO_ERROR, Verdict.UNDETERMINED, reason=reason))
        is_resumed = folder is not None and folder.is_resumed
        return replace(
            found,
            results=tuple(results),
            coverage=self._coverage(found, sweep, random.last, None if is_resumed else probes),
            notes=(
                *(() if folder is None else dict.fromkeys(folder.notes)),
                *self._remarks(found.results),
                *self._waiting_timers(found, asynchronous),
                *on_requests,
                *found.notes,
                *random.notes(found),
            ),
            scope=scope.sentence,
            scope_rows=scope.rows,
        )

    def _coverage(
        self, found: Findings, sweep: Sweep[Kind], random: DrawnRun, probes: Probes | None
    ) -> Coverage | None:
        """Return what a check has covered; ``probes`` is None if they have missed a part of it."""
        if any(one.reason in (NOT_REPEATED, NOT_COPIED) for one in found.results):
            return None
        verdicts = {one.verdict for one in found.results}
        names = {runs: runs.faults_in_words or "no faults" for runs in sweep.choices}
        settled = dict.fromkeys(
            sweep.choices if found.finished == found.instances else sweep.settled
        )
        # A search ends once each property has its run, whatever else can happen.
        has_seen_all = found.complete and (Verdict.HOLDS in verdicts or not verdicts)
        unreached, unwatched = None, tuple[SourceLines, ...]()
        if probes is not None and (has_seen_all or Verdict.UNDETERMINED in verdicts):
            unreached, unwatched = probes.unreached(random.probes), probes.unwatched
        return Coverage(
            choices=found.instances,
            settled=tuple(names[runs] for runs in settled),
            depths=tuple(
                (names[runs], covered - 1)
                for runs, covered in sweep.covered.items()
                if covered and runs not in settled
            ),
            has_all_lies=found.complete or not self.liars,
            random_runs=random.number,
            # The name of a message has a blank, and comes first: an ignored one is a likely slip.
            idle_handlers=tuple(
                sorted(random.handlers - random.effective, key=lambda it: (" " not in it, it))
            ),
            unreached=unreached,
            unwatched=unwatched,
        )

    def _asynchronous_turns(
        self, engine: str, budget: Budget
    ) -> Generator[Outcome, None, Findings]:
        """Check the protocol as if no timer waited, turn by turn (:class:`.AsynchronousCheck`)."""
        other, tested = self.without_sometimes(), set[str]()
        other._network = replace(self._network, is_synchronous=False)
        other._lies = Lies(assembles=self._lies.assembles)
        sweep, random = Sweep(other._runs(tested), engine, budget), other._apart()._target()
        found = yield from CheckTurns(sweep, None, CheckRuns(random), budget).turns()
        self._lies.builds &= other._lies.builds
        return replace(found, results=tuple(other._with_doubt(it, tested) for it in found.results))

    def _waiting_timers(
        self, found: Findings, asynchronous: AsynchronousCheck | None
    ) -> Iterator[str]:
        """Yield a note on the timers that have waited, if a verdict on all runs rests on that."""
        holding = {one.name for one in found.results if one.verdict is Verdict.HOLDS}
        if asynchronous is not None and (
            holding.difference(asynchronous.decided) or not found.results
        ):
            yield from waiting_timers(dict.fromkeys(map(type, self._prototypes)))

    def _with_invented(
        self, found: Findings, engine: str, budget: Budget, has_random_runs: bool
    ) -> tuple[Findings, SearchedLies]:
        """Return ``found`` with what invented values violate, and the lies that were searched."""
        lies = self._lies
        has_parts = lies.assembles and not lies.are_encoded
        assembles = has_parts and not found.has_whole_lies
        invents = has_members = has_words = False
        single_values = SingleValues()
        if self.liars and assembles and lies.have_numbers:
            choices = self._runs(lies=LiesWithNumbers(lies))
            found, invents = with_invented_numbers(found, choices, engine, budget)
        if self.liars and assembles and _some_holds(found):
            texts = texts_in(map(type, self._prototypes), self._functions())
            with_words = LiesWithWords(lies, texts)
            if words := with_words.inventor():
                choices = self._runs(lies=with_words)
                found, has_words = with_invented_numbers(found, choices, engine, budget)
            if _some_holds(found):
                has_members = words.has_members
                single_values = words.single_values(is_searched=has_words)
        return found, SearchedLies(
            assembles,
            builds=assembles and lies.builds,
            invents=invents,
            are_signed=lies.are_signed,
            have_numbers=lies.have_numbers,
            has_random_runs=has_parts and has_random_runs,
            has_members=has_members,
            tries_members=has_words,
            single_values=single_values,
        )

    def _functions(self) -> list[object]:
        """Return the user's functions and classes in the properties, and ``within``."""
        functions: list[object] = [*self.never.values(), *self.in_the_end.values(), self._within]
        functions += [*self.settles.values(), *self.sometimes.values()]
        functions += chain(*self.leads_to.values())
        functions += [part for rule in self.history.values() for part in rule.given]
        return functions + (
            [] if self.refines is None else [self.refines.kind, self.refines.mapping]
        )

    def _gap(self, found: Findings) -> str | None:
        """Return why a state may be reachable although ``found`` says never; None if it is not."""
        if found.leaves_bounds:
            return LEAVES_BOUNDS
        if self._within is not None and (found.is_proved or not found.complete):
            return "a run may leave the bounds"
        return "liars only repeated whole messages" if found.has_whole_lies else None

    @property
    def _honest_classes(self) -> list[str]:
        """The names of the classes whose processes never lie."""
        honest = (one for me, one in enumerate(self._prototypes) if me not in self._may_lie)
        return list(dict.fromkeys(type(one).__name__ for one in honest))

    def _with_doubt(self, result: ModelResult, tested: Collection[str] | None) -> ModelResult:
        """Return ``result``, weakened if a rule had to guess or nothing could break the property.

        ``tested`` names the properties whose attributes have had different values; it is None if
        the search may have been resumed, so that this process has not seen all states.
        """
        name = result.name
        if result.verdict is not Verdict.HOLDS or result.reason is not None:
            return result
        if name in self.history:
            doubt = self.history[name].doubt()
            return (
                result if doubt is None else ModelResult(name, doubt.verdict, reason=doubt.reason)
            )
        is_refined = (
            self.refines is not None and self.refines.name == name and self.refines.has_changed
        )
        if tested is None or name in tested or is_refined:
            return result
        return replace(result, reason=NEVER_CHANGES)

    @contextmanager
    def _saving(self, path: str | Path | None) -> Iterator[SearchFolder | None]:
        """Open the folder ``path``, if there is one, for the checkpoints of the block's search.

        Raises:
            ModelError: the folder cannot be created.
        """
        if path is None:
            yield None
            return
        # Lazy import: the modules are slow to load, and only checkpointing needs them.
        from poqi_custom.saving.checkpoint import SearchFolder
        from poqi_custom.saving.fingerprint import hash_of_protocol
        from poqi_custom.saving.user_files import noting_files

        # The default network adds nothing, so that the hash is the one in a folder of format 1.
        network = () if self._network.is_default else astuple(self._network)[:3]
        lies = () if self._lies.assembles else (self._lies_asked,)
        faults = self.crashes, self.liars, self._restarts
        options: list[object] = [self._may_lie] if self._honest_classes else []
        options += ["mid_step_crashes"] if self._mid_step else []
        options += ["synchronous"] if self._network.is_synchronous else []
        settings = repr((*faults, self.properties, *network, *lies, *options))
        hashes = hash_of_protocol(settings, self._prototypes, self._functions())
        with noting_files() as noted:
            yield SearchFolder(Path(path), hashes, noted)

    def _remarks(self, results: Sequence[ModelResult]) -> Iterator[str]:
        """Yield a warning for each likely mistake in the definition of the protocol."""
        yield from missing_properties(self.properties)
        violated_at_once = [
            one.name for one in results if one.run is not None and not one.run.every
        ]
        yield from true_at_first(self.never, violated_at_once)
        runs = [one.run for one in results if one.run and one.name not in self.sometimes]
        if any(step.liars for run in runs for step in run.every):
            yield from self._lies.remarks()
        if self._lies.assembles and any(one.verdict is Verdict.HOLDS for one in results):
            yield from self._lies.limits()

    def _setups_for(self, run: ToldRun, name: str) -> Iterator[Callable[[], ProcessRunSetup]]:
        return self._setups_to_replay(self.for_run(run, name))

    def for_run(self, run: ToldRun, name: str) -> Protocol[Kind]:
        """Return the protocol with the properties that a replay of ``run`` needs.

        These are ``name``, or all if it is empty, and the history rules if the run shows recorded
        events: processes record only while some rule listens.

        Raises:
            ModelError: the protocol has no property with this name.
        """
        records = any(one.startswith("records ") for step in run.every for one in step.changes)
        asked = self.only([name, *(self.history if records else ())]) if name else self
        return asked._with_lies_of(run)

    def _with_lies_of(self, run: ToldRun, *, swaps: bool = False) -> Protocol[Kind]:
        """Return a copy whose liars send whole messages and the lies of ``run``.

        With ``swaps`` they also send each of these lies with fields swapped.  The result is the
        protocol itself if the run has no lies, or does not give their values.
        """
        texts = dict.fromkeys(step.message for step in run.every if step.liars)
        if not (self.liars and texts and all(texts)):
            return self
        lies = Lies(assembles=False)
        self._runs(lies=lies)
        reader = Reader(map(type, self._prototypes), lies.messages)
        try:
            told = list(map(reader.message, texts))
        except UnreadableError:
            return self
        lies.learn(told)
        if swaps and self._lies.assembles:
            lies.learn(chain.from_iterable(map(with_fields_swapped, told)))
        with_lies = copy(self)
        with_lies._lies = lies
        return with_lies

    def assert_fixed(self, path: str | Path) -> None:
        """Assert that the run in a trace file no longer violates its property (a regression test).

        The same events are replayed, but the protocol may now react to them differently.  A run
        that ended in a deadlock or a loop is played on in every fair way, until it rests or
        repeats.  A short search then looks for the deadlock or loop in other runs.

        Raises:
            AssertionError: the run still violates the property, now ends in an error, or cannot
                be played on to its end; or it no longer fits, and the search finds a violation.
            ValueError: the file contains no violation, or its processes, timers or lies do not
                match the protocol.
            OSError: the file cannot be read.
        """
        trace = own_from_text(decode_utf8(Path(path).read_bytes()))
        if trace is None or trace.violated is None:
            raise ValueError(f"{path} is not a counterexample for a custom protocol")
        run, name = trace.run, trace.violated
        # The matching below is lenient, so a run that replays as it is must not depend on that.
        with suppress(DepartureError):
            self.replay(run, name)
            raise still_violates(path, name, run)
        try:
            fates = self.follow(run, name)
        except DepartureError as error:
            raise misfit(path, error.reason) from None
        alone = self.only([name])
        check = cache(alone._check_briefly if fates[0].doubt else alone._search_briefly)
        require_fixed(path, run, name, fates, lambda: _holds_in_all_runs(check()))
        if name in (*self.in_the_end, *self.leads_to, *self.settles):
            for result in check().results:
                if result.name == name and result.run is not None:
                    report_other_run(path, name, fates, result.run)

    def follow(self, run: ToldRun, name: str) -> list[Fate]:
        """Return what becomes of a stored violation of ``name``, for each choice of faults.

        Raises:
            DepartureError: the protocol has other processes, or lacks a timer or a kind of fault.
        """
        alone = self.only([name])
        fates, departures, budget = list[Fate](), list[DepartureError](), Budget()

        def fate_in(make_setup: Callable[[], ProcessRunSetup]) -> Fate:
            return Follower(make_setup(), run, name, self._lies.messages).fate(budget)

        self._runs()  # Learns which messages honest processes send.
        for make_setup in self._setups_to_replay(alone._with_lies_of(run, swaps=True)):
            try:
                fates.append(repeat_while_learning(partial(fate_in, make_setup)))
            except DepartureError as error:
                departures.append(error)
                continue
            if fates[-1].violated == name:
                break
        if not fates:
            raise max(departures, key=lambda error: error.step)
        return fates

    def _check_briefly(self) -> Findings:
        """Check the protocol with a limited amount of work; its liars learn from that."""
        return self._check_within(Budget(), _WORK_TO_LEARN_LIES)

    def _search_briefly(self) -> Findings:
        """Search all runs, in compiled code if they are many; a proof is slow if they never end."""
        budget = Budget(shares=Shares().only("searches"))
        return self._check_within(budget, budget.shares.short_search)

    def _check_within(self, budget: Budget, work: int) -> Findings:
        budget.is_turn_over = lambda: budget.work.done > work
        return self.check(budget=budget)

    def _setups_to_replay(self, asked: Protocol[Kind]) -> Iterator[Callable[[], ProcessRunSetup]]:
        """Yield the setups of ``asked``, a copy with fewer properties, for a recorded run.

        With ``history`` or ``refines``, a message that no honest process gets is not a step that
        fairness demands.  So a run that was found beside them may replay only beside them.
        """
        yield from asked.run_setups().values()
        beside = [*self.history, *(() if self.refines is None else [self.refines.name])]
        if beside and set(beside).isdisjoint(asked.properties):
            with_rules = self.only([*asked.properties, *beside])
            with_rules._lies = asked._lies
            yield from with_rules.run_setups().values()
        if asked._lies is not self._lies:
            return  # The run has brought its own lies.
        # A lie can use a message that only another lie brings about, which a search must find.
        known = len(self._lies)
        if self.liars:
            asked._check_briefly()
        if len(self._lies) > known:
            yield from asked.run_setups().values()

    def run_setups(self) -> Mapping[str, Callable[[], ProcessRunSetup]]:
        """Map each choice of faulty processes to a function that creates a :class:`.RunSetup`.

        The keys describe the faults, such as "voter 0 can crash".  Creating or using a setup can
        raise :class:`.LearnedError`; in that case, start again with a new setup.
        """
        return {
            runs.faults_in_words or ("nobody lies" if self.liars else ""): runs.run_setup
            for runs in self._runs()
        }
