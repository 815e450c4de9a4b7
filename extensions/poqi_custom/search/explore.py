"""Search all runs of a custom protocol, for one choice of faulty processes.

A search starts over whenever it learns a fact that changes what a state consists of, such as an
attribute that a property reads (:class:`.LearnedError`).
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import NamedTuple, Protocol, cast

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.engine.resume import SavedStates
from poqi_checker.engine.transition_table import Tables
from poqi_checker.system import LearnedError, ViolatingRun
from poqi_checker.verdict import Verdict
from poqi_custom.engine.hybrid import FastSearch
from poqi_custom.model import Model
from poqi_custom.network.byzantine import Lies, sent_at_random
from poqi_custom.network.channels import NetworkKind, too_many_in_transit
from poqi_custom.network.delivery import MessageNetwork
from poqi_custom.processes.errors import NO_ERROR, possible_error
from poqi_custom.processes.faults import Faults
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.processes.lint import (
    CAUSE_NEVER_TRUE,
    NOTHING_RECORDED,
    TRUE_AT_FIRST,
    holds_at_first,
)
from poqi_custom.processes.observation import AttributeTracker, Seen
from poqi_custom.processes.order import KeptOrders
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.properties.history import Histories
from poqi_custom.properties.liveness import (
    AllLivenessResults,
    LabellingObserver,
    LivenessProperty,
    check_liveness,
    effect_label,
)
from poqi_custom.properties.refinement import Abstraction, Refinement
from poqi_custom.properties.safety import Condition, ConditionObserver, Conditions
from poqi_custom.runs.result import LEAVES_BOUNDS, TIME_STANDS_STILL, Findings, ModelResult
from poqi_custom.runs.run import RunSetup, repeat_while_learning, tell
from poqi_custom.search.coupling import GuardedProcesses, ProtocolCells
from poqi_custom.search.dead_messages import DeadMessages
from poqi_custom.search.engines import EngineError, Race
from poqi_custom.search.transit_and_history import TransitAndHistory, TransitAndHistoryRules
from poqi_custom.steps.growth import what_grows
from poqi_custom.steps.step import HandlerSystem, MethodFacts
from poqi_traces.itf.codec import Json, decode, encode

type ProcessRunSetup = RunSetup[ProcessState, ProcessEvent, Packet, Seen, Seen | None]

_MOST_WORK_TO_FIND_DEAD = 600_000_000

type _GoOn = Callable[[Budget], Findings]
"""A search; each call goes on from where the end of a turn has stopped the one before."""


class SearchStore(Protocol):
    """The place where one search is saved (:class:`.Checkpoint`)."""

    def read_facts(self, restore: Callable[[Json], None]) -> None:
        """Pass on what a saved search had learnt about the protocol, if there is one."""
        ...

    def start_again(self, reason: str) -> None:
        """Note that a saved search is not resumed."""
        ...

    def states(
        self,
        facts: Json,
        system: GuardedProcesses,
        observer: GuardedObserver[Seen, Seen | None],
        budget: Budget,
    ) -> SavedStates[int, int, int, Seen, int]:
        """Return the store for the states of a search that has learnt these ``facts``."""
        ...


class _WaitingSearch(NamedTuple):
    """A search whose turn is over.

    Attributes:
        messages: the number of messages that its liars know.
        states: its part of :attr:`.Budget.used`.
    """

    go_on: _GoOn
    messages: int
    states: int


class ProtocolSettings(NamedTuple):
    """The settings that are the same for every choice of faulty processes.

    Attributes:
        histories: the rules for recorded events, such as "a term never decreases".
        abstraction: the abstract process that the protocol must refine; None if there is none.
        tested: gets the name of each property whose attributes have had different values.
    """

    network: NetworkKind
    restarts: bool
    histories: Histories
    abstraction: Abstraction[Process] | None = None
    tested: set[str] | None = None

    @property
    def has_common_part(self) -> bool:
        """Whether global states include messages in transit or a history, besides the processes."""
        return not self.network.is_default or bool(self.history_properties)

    @property
    def history_properties(self) -> Sequence[str]:
        """The names of the properties that a user defines with ``history`` and ``refines``."""
        refined = [] if self.abstraction is None else [self.abstraction.name]
        return [*self.histories.rules, *refined]


class _Facts(NamedTuple):
    """What the checker has learnt about a protocol by running it; saved with each checkpoint.

    Attributes:
        order: for each class, its attributes in order of first assignment.
        read: for each process, the attributes that properties read.
        kept, tried: for each class, its :class:`.KeptOrders`.
        failure, results, routes, drops: as in :class:`.MethodFacts`.
    """

    order: tuple[tuple[str, ...], ...]
    read: tuple[tuple[str, ...], ...]
    kept: tuple[tuple[str, ...], ...]
    tried: tuple[tuple[str, ...], ...]
    failure: str
    results: int
    routes: tuple[tuple[int, int], ...]
    drops: bool


class ProtocolRuns[Kind: Process]:
    """The runs of a protocol for one choice of the processes that can crash or lie."""

    def __init__(
        self,
        prototypes: Sequence[Process],
        conditions: Conditions[Kind],
        faults: Faults,
        within: Callable[[Kind], object] | None,
        settings: ProtocolSettings,
        lies: Lies,
    ) -> None:
        self.prototypes, self._conditions, self.faults = prototypes, conditions, faults
        self.lies = lies
        self._settings = settings
        self.within = cast("Callable[[Process], object] | None", within)
        self._tracker = AttributeTracker([type(one) for one in prototypes])
        self._method_facts = MethodFacts()
        self._checkpoint: SearchStore | None = None
        self._waiting: _WaitingSearch | None = None
        self._next_look: tuple[int, int] | None = None
        """After how many states the search looks for dead messages, and with how much work."""
        self._goal: str | None = None
        self._network: MessageNetwork | None = None
        self._searched: HandlerSystem | None = None
        everybody = self._system(MessageNetwork(), Faults())
        self.faults_in_words = faults.told(everybody.name)

    @property
    def properties(self) -> Sequence[str]:
        """The names of the user's properties."""
        return [*self._conditions.never, *self._settings.history_properties, *self.liveness_names]

    @property
    def network(self) -> NetworkKind:
        """How messages arrive, and when timers run."""
        return self._settings.network

    @property
    def liveness_names(self) -> Sequence[str]:
        """The names of the properties about what must happen."""
        _, *liveness = self._conditions
        return list(chain(*liveness))

    @property
    def goal_names(self) -> Sequence[str]:
        """The names of the ``in_the_end`` properties."""
        return list(self._conditions.in_the_end)

    @property
    def is_waiting(self) -> bool:
        """Whether a search has paused at the end of its turn."""
        return self._waiting is not None

    @property
    def lacks_lies(self) -> bool:
        """Whether a search waits whose liars have learnt more messages since it began."""
        if self._waiting is None or not self.faults.lying:
            return False
        return self._waiting.messages < len(self.lies)

    @property
    def can_be_proved_by_splitting(self) -> bool:
        """Whether :mod:`.proof` can follow the faults, and check all properties."""
        settings = self._settings
        if self.faults.crashing or settings.history_properties or settings.network.is_synchronous:
            return False
        # A proof of liveness relies on every message arriving again and again.
        is_fair = settings.network.is_default and self.within is None
        return is_fair or not self.liveness_names

    def _system(self, network: MessageNetwork, faults: Faults) -> HandlerSystem:
        return HandlerSystem(
            self.prototypes,
            self._tracker,
            self._method_facts,
            processes=[one for one in range(len(self.prototypes)) if one not in faults.lying],
            network=network,
            crashing=faults.crashing,
            restarts=self._settings.restarts,
            mid_step=faults.mid_step,
            records=bool(self._settings.histories.rules),
            within=self.within,
        )

    def _honest_system(self) -> HandlerSystem:
        lying, told = self.faults.lying, self.lies.told_by(self.faults.lying)
        # A search that starts over keeps what the network has worked out about each lie.
        if self._network is None or not lying or self._network.lies is not told:
            unusual = self.lies.unusual(lying)
            self._network = MessageNetwork(lying, told, self._settings.network, unusual)
        return self._system(self._network, self.faults)

    def learn_lies(self) -> None:
        """Collect the messages of a few honest random runs, as messages that liars can send.

        Call this method only on a :class:`ProtocolRuns` in which no process lies.  The messages are
        shared with the :class:`ProtocolRuns` objects that do have liars.
        """
        network, restarts = self._settings.network, self._settings.restarts
        restarting = self.faults.crashing if restarts else ()
        self.lies.learn(sent_at_random(self.prototypes, network, self.within, restarting))

    def _common_rules(
        self, system: HandlerSystem, observer: ConditionObserver[Kind]
    ) -> TransitAndHistoryRules | None:
        """Return the rules for messages in transit and recorded events.

        Return None if a global state consists of process states alone.
        """
        if not self._settings.has_common_part:
            return None
        network, _, histories, abstraction, _ = self._settings
        refinement = None
        if abstraction is not None:
            refinement = Refinement(abstraction, cast("ConditionObserver[Process]", observer), {})
        kinds = {process: system.kind(process) for process in system.processes}
        return TransitAndHistoryRules(network, histories, kinds, refinement)

    def observer_with(self, tracker: AttributeTracker) -> ConditionObserver[Kind]:
        """Return an observer of the ``never`` properties, whose reads ``tracker`` follows."""
        return ConditionObserver(tracker, self._conditions.never, tested=self._settings.tested)

    def _observer(self) -> ConditionObserver[Kind]:
        reports_errors = bool(self._method_facts.failure)
        return ConditionObserver(
            self._tracker,
            self._conditions.never,
            reports_errors=reports_errors,
            tested=self._settings.tested,
        )

    def run_setup(self) -> ProcessRunSetup:
        """Return the system and the properties, bundled for executing a single run.

        This method can raise :class:`LearnedError`, and so can the run.  So put both in one
        function, and pass that function to :func:`.repeat_while_learning`.
        """
        observer = self._observer()
        return self._run_setup(self._honest_system(), observer)

    def _run_setup(
        self, system: HandlerSystem, observer: ConditionObserver[Kind]
    ) -> ProcessRunSetup:
        rules = self._common_rules(system, observer)
        common = None if rules is None else TransitAndHistory(rules)
        return RunSetup(system, observer, self.liveness(observer), common)

    def liveness(
        self, observer: ConditionObserver[Kind]
    ) -> dict[str, LivenessProperty[Seen | None]]:
        """Return the liveness properties by name, as conditions that ``observer`` evaluates."""

        def condition(
            name: str, holds: Condition[Kind], *, after_failure: bool
        ) -> Callable[[Sequence[Seen | None]], bool]:
            def answer(seen: Sequence[Seen | None]) -> bool:
                return (
                    after_failure
                    if observer.has_failed(seen)
                    else observer.is_true(name, holds, seen)
                )

            return answer

        liveness = {
            name: LivenessProperty(None, condition(name, effect, after_failure=True))
            for name, effect in self._conditions.in_the_end.items()
        }
        for name, effect in self._conditions.settles.items():
            liveness[name] = LivenessProperty(
                None, condition(name, effect, after_failure=True), True
            )
        for name, (cause, effect) in self._conditions.leads_to.items():
            liveness[name] = LivenessProperty(
                condition(name, cause, after_failure=False),
                condition(name, effect, after_failure=True),
            )
        return liveness

    def check(
        self,
        engine: str,
        budget: Budget,
        checkpoint: SearchStore | None = None,
        *,
        ends: float = math.inf,
    ) -> Findings:
        """Search all runs, and return the verdicts.

        Each counterexample is also stored in :attr:`.Budget.violated` as soon as it is found.  Once
        the work has passed ``ends``, the search waits for the next call.  If ``checkpoint`` is
        given, the search is resumed from it and saved to it.

        The search restarts after each :class:`LearnedError`.  For example, when a property first
        reads an attribute, the search must distinguish states by that attribute too.
        """
        if self.lacks_lies:
            self.forget_search(budget)
        waiting, self._waiting, self._checkpoint = self._waiting, None, checkpoint
        if checkpoint is not None and waiting is None:
            checkpoint.read_facts(lambda facts: self._restore(decode(_Facts, facts, "facts")))
        go_on = None if waiting is None else waiting.go_on
        used = budget.used - (0 if waiting is None else waiting.states)
        while True:
            try:
                if go_on is None:
                    self._searched = self._honest_system()
                    go_on = self._prepared(self._searched, engine, budget)
                self._set_alarm(used, budget)
                with budget.turn(ends):
                    found = go_on(budget)
                    if budget.is_paused and not found.complete:
                        self._waiting = _WaitingSearch(go_on, len(self.lies), budget.used - used)
                    return found
            except LearnedError:
                go_on, budget.used = None, used
                if budget.exhausted is Resource.STATES:
                    budget.exhausted = None  # These states no longer count.
            finally:
                budget.alarm = None

    def forget_search(self, budget: Budget) -> None:
        """Free the states of a search that waits, so that the next one begins anew."""
        if self._waiting is not None:
            budget.used, self._waiting = budget.used - self._waiting.states, None

    def doubts(self, budget: Budget) -> Iterator[str]:
        """Yield the notes on a search that has not ended: what grows, and a possible error."""
        if self._searched is not None:
            # The user's time is up already, and a slow method must not add much to it.
            spare = Budget(seconds=1) if budget.exhausted is Resource.SECONDS else None
            growing: list[str] = []
            with suppress(ExhaustedError), bounded_by(spare):
                growing += what_grows(self._searched)
            yield from growing
        if self._method_facts.failure and NO_ERROR not in budget.violated:
            yield possible_error(self._method_facts.failure)

    def _facts(self) -> Json:
        tracker, known = self._tracker, self._method_facts
        facts = _Facts(
            tuple(map(tuple, tracker.order.values())),
            tuple(tuple(sorted(names)) for names in tracker.read),
            tuple(tuple(sorted(one.kept)) for one in tracker.ordered.values()),
            tuple(tuple(sorted(one.tried)) for one in tracker.ordered.values()),
            known.failure,
            known.results,
            tuple(sorted(known.routes)),
            known.drops,
        )
        return encode(_Facts, facts)

    def _restore(self, facts: _Facts) -> None:
        tracker = self._tracker
        for order, names in zip(tracker.order.values(), facts.order, strict=True):
            order.clear()  # In place, because the tracker's closures refer to this dictionary.
            order.update(dict.fromkeys(names))
        tracker.read = list(map(set, facts.read))
        tracker.ordered = dict(
            zip(
                tracker.ordered, map(KeptOrders, facts.kept, facts.tried, strict=False), strict=True
            )
        )
        self._method_facts = MethodFacts(facts.failure, facts.results, {*facts.routes}, facts.drops)

    def _set_alarm(self, used: int, budget: Budget) -> None:
        """Schedule the look for dead messages; the search began when ``used`` states were used."""
        if self._next_look is not None:
            budget.alarm = used + self._next_look[0], partial(self._try_dropping, *self._next_look)

    def _prepared(self, system: HandlerSystem, engine: str, budget: Budget) -> _GoOn:
        shares, self._next_look = budget.shares, None
        observer = self._observer()
        model = Model(system, observer)
        liveness = self.liveness(observer)
        facts, has_common_part = self._method_facts, self._settings.has_common_part
        # Dropping messages changes how runs end and when timers that wait can fire, and the plain
        # search has no reductions.
        if liveness or self._settings.network.is_synchronous or engine not in ("auto", "fast"):
            if facts.drops and self._checkpoint is not None:
                self._checkpoint.start_again("drops messages, which this engine does not")
            facts.drops = False
        elif not facts.drops:
            states = shares.dropping_after if has_common_part else shares.channels_after
            self._next_look = states, shares.search_patience
        if liveness or has_common_part or facts.drops or self._checkpoint is not None:
            return self._search_of_all_properties(liveness, system, observer, engine, budget)
        # With liars a search is repeated often, and each try would be in vain again.
        search = model.search(engine, reduces=not self.faults.lying)

        def go_on(budget: Budget) -> Findings:
            found = search(budget)
            return replace(found, results=tuple(filter(self._is_reported, found.results)))

        return go_on

    def copied(self) -> ProtocolRuns[Kind]:
        """Return the same runs, without what the searches have learnt about the protocol."""
        return ProtocolRuns(
            self.prototypes, self._conditions, self.faults, self.within, self._settings, self.lies
        )

    def up_to_goal(self, name: str) -> ProtocolRuns[Kind]:
        """Return the runs up to the goal of the ``in_the_end`` property ``name``, with it alone."""
        runs = self.copied()
        runs._conditions = Conditions({}, {name: self._conditions.in_the_end[name]}, {}, {})
        runs._goal = name
        return runs

    def _without_liveness(self) -> ProtocolRuns[Kind]:
        never = Conditions(self._conditions.never, {}, {}, {})
        return ProtocolRuns(
            self.prototypes, never, self.faults, self.within, self._settings, self.lies
        )

    def _is_reported(self, result: ModelResult) -> bool:
        """Return whether to report a result: its property is user-defined, or is violated.

        The implicit property that no method raises an error is thus reported only if violated.
        """
        names = *self._conditions.never, *self._settings.history_properties
        return result.name in names or result.verdict is Verdict.VIOLATED

    def _search_of_all_properties(
        self,
        liveness: Mapping[str, LivenessProperty[Seen | None]],
        system: HandlerSystem,
        observer: ConditionObserver[Kind],
        engine: str,
        budget: Budget,
    ) -> _GoOn:
        """Prepare one search of all interleavings for safety and liveness properties together.

        Raises:
            EngineError: the engine ``reduced`` is asked for something that it cannot do.
        """
        if engine == "reduced" and (self._settings.has_common_part or self._checkpoint is not None):
            raise EngineError(
                "the engine reduced cannot save a search, and only supports the default network, "
                "without history, refines and synchronous; use the engine fast or plain"
            )
        guarded, guarded_observer = GuardedSystem(system), GuardedObserver(observer)
        rules, model = self._common_rules(system, observer), Model(system, observer)
        names = [*filter(None, observer.properties), *self._settings.history_properties]

        def on_violation(found: ViolatingRun[int]) -> None:
            run = guarded.decoded(found)
            if found.property_name in liveness or rules is not None:
                told_run, _ = tell(self._run_setup(system, observer), run, grouped=False)
            else:
                told_run = model.told(run)
            budget.store_violation(found.property_name, told_run)

        tables = Tables(guarded, cycles=True)
        cells = self._cells(guarded, guarded_observer, rules, budget)
        saved = None
        if self._checkpoint is not None and budget.exhausted is None:
            saved = self._checkpoint.states(self._facts(), guarded, guarded_observer, budget)
        numbered = {name: one.of(guarded_observer.decoded) for name, one in liveness.items()}

        @cache
        def search_by(engine: str) -> FastSearch[int, int, int, Seen, int]:
            return FastSearch(
                tables,
                LabellingObserver(guarded_observer, numbered, self._settings.history_properties),
                for_liveness=bool(liveness),
                saved=saved,
                alike=None if liveness else guarded.alike(),
                coupling=None if cells is None else cells.coupling,
                compiles=engine == "fast",
                until=None if self._goal is None else effect_label(self._goal),
            )

        def ends(event: int) -> bool:
            return system.ends(guarded.event(event))

        def explore(engine: str, budget: Budget) -> tuple[AllLivenessResults[int], int, bool]:
            search = search_by(engine)
            found = search.explore(budget, budget.lengths(), on_violation)
            # These come first, as the check of fairness also tries timers that have to wait.
            sent, has_thinned = search.sent(), cells is not None and cells.has_thinned
            checked = check_liveness(found, search, numbered, ends, budget, on_violation)
            return checked, sent, has_thinned

        race = Race(engine, explore, reduces=False)

        def go_on(its_budget: Budget) -> Findings:
            nonlocal budget
            budget = its_budget
            checked, sent, has_thinned = race.go_on(budget)
            found = checked.exploration
            results = [
                ModelResult.of_search(name, budget.violated.get(name), complete=found.complete)
                for name in names
            ]
            results = [self._with_records(one, cells) for one in filter(self._is_reported, results)]
            results += self._results_of_liveness(liveness, checked, system, budget)
            # A resumed search has not taken every step, so it cannot tell which have no effect.
            is_settled = not liveness and budget.has_violated(names)
            is_whole = found.complete and not (saved is not None and saved.is_resumed)
            notes = (
                [*guarded.notes()]
                if is_whole and not (budget.counterexamples or is_settled)
                else []
            )
            is_overfull = cells is not None and cells.has_overflown
            messages, network = guarded.messages(tables.messages_in(sent)), self._settings.network
            if (is_overfull or has_thinned) and not network.is_capacity_stated:
                return Findings.of(results, found, budget, notes, messages).for_want_of_capacity()
            overflow = too_many_in_transit(network.capacity) if is_overfull else None
            return Findings.of(results, found, budget, notes, messages, overflow)

        return go_on

    def _with_records(self, result: ModelResult, cells: ProtocolCells | None) -> ModelResult:
        """Return ``result``, as vacuous if it is that of a history rule that nothing is put to."""
        is_rule = result.verdict is Verdict.HOLDS and result.name in self._settings.histories.rules
        is_idle = is_rule and not (cells and cells.has_records)
        return replace(result, reason=NOTHING_RECORDED) if is_idle else result

    def _results_of_liveness(
        self,
        liveness: Mapping[str, LivenessProperty[Seen | None]],
        checked: AllLivenessResults[int],
        system: HandlerSystem,
        budget: Budget,
    ) -> Iterator[ModelResult]:
        reasons = dict.fromkeys(checked.locked, TIME_STANDS_STILL)
        reasons |= dict.fromkeys(checked.unknown, LEAVES_BOUNDS)
        for name, wanted in liveness.items():
            result = ModelResult.of_search(
                name,
                budget.violated.get(name),
                complete=checked.exploration.complete,
                unknown=reasons.get(name),
            )
            if result.verdict is Verdict.HOLDS:
                vacuous = CAUSE_NEVER_TRUE if name in checked.idle else None
                if name in self._conditions.in_the_end and holds_at_first(system, wanted.effect):
                    vacuous = TRUE_AT_FIRST
                result = replace(result, reason=vacuous)
            yield result

    def _cells(
        self,
        system: GuardedProcesses,
        observer: GuardedObserver[Seen, Seen | None],
        rules: TransitAndHistoryRules | None,
        budget: Budget,
    ) -> ProtocolCells | None:
        """Return the cells for channels and histories; None if the search needs none.

        Raises:
            LearnedError: the messages to drop cannot be found any more.
        """
        dead = None
        if self._method_facts.drops:
            dead = self._dead_messages(_MOST_WORK_TO_FIND_DEAD, budget)
            if dead is None and budget.exhausted is None:
                self._method_facts.drops = False
                raise LearnedError
        elif rules is None:
            return None
        refinement = None if rules is None else rules.refinement
        return ProtocolCells(system, observer, self._settings.histories, refinement, dead)

    def _dead_messages(self, work: int, budget: Budget) -> DeadMessages | None:
        """Return the messages that a search can drop; None if so much ``work`` does not tell."""
        dead = DeadMessages(self._honest_system())
        with suppress(ExhaustedError), bounded_by(budget):
            return dead if dead.explore(budget.work, work) else None
        return None

    def _try_dropping(self, states: int, work: int, budget: Budget) -> None:
        """Restart a search that has ``states`` states so far, if it gains by dropping messages.

        A small search is over before it could gain anything, so this method is the alarm of a
        ``budget``.  It sets the next alarm itself, with four times the ``work``.

        Channels make each state slower, so a search without them changes over only if a trial
        gets as far with far fewer states.

        Raises:
            LearnedError: the search must restart.
        """
        has_channels = self._settings.has_common_part
        # The trial has facts of its own, since the running search must not miss a new one.
        trial, spare = self._without_liveness(), replace(budget.beside(), progress=None)
        gains = repeat_while_learning(lambda: trial._dead_messages(work, spare)) is not None
        if gains and not has_channels:
            spare.used, spare.states = 0, int((states + 1) / budget.shares.channels_gain)
            spare.violated, trial._method_facts.drops = dict(budget.violated), True
            found = trial.check("auto", spare)
            gains = found.complete or found.covered > budget.depth
        if gains:
            self._method_facts.drops = True
            raise LearnedError
        more = (9 if has_channels else 3) * max(states, 1)
        self._next_look = states + more, 4 * work
        self._set_alarm(budget.used - states, budget)
