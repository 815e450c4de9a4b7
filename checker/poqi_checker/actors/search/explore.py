"""Search all runs of a custom protocol, for one choice of faulty processes.

A search starts over whenever it learns a fact that changes what a state consists of, such as an
attribute that a property reads (:class:`.LearnedError`).
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeAlias, cast

from poqi_checker.actors.network.byzantine import Lies, sent_at_random
from poqi_checker.actors.network.channels import NetworkKind, too_many_in_transit
from poqi_checker.actors.network.delivery import MessageNetwork
from poqi_checker.actors.processes.errors import NO_ERROR, possible_error
from poqi_checker.actors.processes.faults import Faults
from poqi_checker.actors.processes.freeze import Strict
from poqi_checker.actors.processes.guard import GuardedObserver, GuardedSystem
from poqi_checker.actors.processes.lint import (
    CAUSE_NEVER_TRUE,
    NOTHING_RECORDED,
    TRUE_AT_FIRST,
    holds_at_first,
)
from poqi_checker.actors.processes.observation import AttributeTracker, Seen
from poqi_checker.actors.processes.order import KeptOrders
from poqi_checker.actors.processes.process import Packet, Process
from poqi_checker.actors.processes.state import ProcessEvent, ProcessState
from poqi_checker.actors.properties.history import Histories
from poqi_checker.actors.properties.liveness import (
    AllLivenessResults,
    LabellingObserver,
    LivenessProperty,
    check_liveness,
)
from poqi_checker.actors.properties.refinement import Abstraction, Refinement
from poqi_checker.actors.properties.safety import Condition, ConditionObserver, Conditions, Kind
from poqi_checker.actors.runs.result import BEYOND, LEAVES_BOUNDS, Findings, ModelResult
from poqi_checker.actors.runs.run import RunSetup, repeat_while_learning, tell
from poqi_checker.actors.search.coupling import GuardedProcesses, ProtocolCells
from poqi_checker.actors.search.dead_messages import DeadMessages
from poqi_checker.actors.search.engines import EngineError, ReducedSearch, explored_by
from poqi_checker.actors.search.transit_and_history import TransitAndHistory, TransitAndHistoryRules
from poqi_checker.actors.steps.growth import what_grows
from poqi_checker.actors.steps.step import HandlerSystem, MethodFacts
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.engine.hybrid import FastSearch
from poqi_checker.engine.transition_table import Tables
from poqi_checker.model import Model
from poqi_checker.system import LearnedError, ViolatingRun
from poqi_checker.verdict import Verdict
from poqi_traces.itf.codec import Json, decode, encode

if TYPE_CHECKING:
    from poqi_checker.actors.saving.checkpoint import Checkpoint, SavedSearch

ProcessRunSetup: TypeAlias = RunSetup[ProcessState, ProcessEvent, Packet, Seen, Seen | None]

_STATES_BEFORE_DROPPING, _WORK_TO_FIND_DEAD = 10_000, 500_000
"""When a search with channels looks for messages to drop, and with how much work at most.

If that is too little, it tries again after 10 times the states, with 4 times the work.
"""
_MOST_WORK_TO_FIND_DEAD = 600_000_000
_STATES_BEFORE_CHANNELS, _LEAST_GAIN = 4_000_000, 16.0
"""When a search without channels tries one with channels, which can drop messages.

Channels make each state slower, so the search changes over only if it then gets as far with a
sixteenth of the states.  Otherwise it tries again after 4 times the states.
"""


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


class ProtocolRuns(Generic[Kind]):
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
        self._checkpoint: Checkpoint | None = None
        self._network: MessageNetwork | None = None
        self._searched: HandlerSystem | None = None
        everybody = self._system(MessageNetwork(), Faults())
        self.faults_in_words = faults.told(everybody.name)

    @property
    def properties(self) -> Sequence[str]:
        """The names of the user's properties."""
        return [*self._conditions.never, *self._settings.history_properties, *self.liveness_names]

    @property
    def liveness_names(self) -> Sequence[str]:
        """The names of the properties about what must happen."""
        _, *liveness = self._conditions
        return list(chain(*liveness))

    @property
    def can_be_proved_by_splitting(self) -> bool:
        """Whether :mod:`.proof` can follow the faults, and check all properties."""
        if self.faults.crashing or self._settings.history_properties:
            return False
        # A proof of liveness relies on every message arriving again and again.
        is_fair = self._settings.network.is_default and self.within is None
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
        return TransitAndHistoryRules(network, histories, system.processes, refinement)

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
        self, engine: str, budget: Budget, checkpoint: "Checkpoint | None" = None
    ) -> Findings:
        """Search all runs, and return the verdicts.

        Each counterexample is also stored in :attr:`.Budget.violated` as soon as it is found.  If
        ``checkpoint`` is given, the search is resumed from it and saved to it.
        """
        self._checkpoint = checkpoint
        if checkpoint is not None and checkpoint.about is not None:
            with checkpoint.folder.reading():
                self._restore(decode(_Facts, checkpoint.about.facts, "facts"))
        return self._search(engine, budget)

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
            zip(tracker.ordered, map(KeptOrders, facts.kept, facts.tried), strict=True)
        )
        self._method_facts = MethodFacts(facts.failure, facts.results, {*facts.routes}, facts.drops)

    def _search(self, engine: str, budget: Budget) -> Findings:
        """Search all runs, and return the verdicts.

        The search restarts after each :class:`LearnedError`.  For example, when a property first
        reads an attribute, the search must distinguish states by that attribute too.
        """
        used = budget.used
        while True:
            try:
                self._searched = self._honest_system()
                return self._search_once(self._searched, engine, budget)
            except LearnedError:
                budget.used = used
            finally:
                budget.alarm = None

    def _search_once(self, system: HandlerSystem, engine: str, budget: Budget) -> Findings:
        observer = self._observer()
        model = Model(system, observer)
        liveness = self.liveness(observer)
        facts, has_common_part = self._method_facts, self._settings.has_common_part
        # Dropping messages changes how runs end, and ``full`` is the search without reductions.
        if liveness or engine not in ("auto", "fast"):
            if facts.drops and self._checkpoint is not None:
                self._checkpoint.folder.start_again("drops messages, which this engine does not")
            facts.drops = False
        elif not facts.drops:
            states = _STATES_BEFORE_DROPPING if has_common_part else _STATES_BEFORE_CHANNELS
            look = partial(self._try_dropping, states, _WORK_TO_FIND_DEAD)
            budget.alarm = budget.used + states, look
        if liveness or has_common_part or facts.drops or self._checkpoint is not None:
            return self._search_all_properties(liveness, system, observer, engine, budget)
        found = model.check_further(engine, budget)
        named = [one for one in found.results if self._is_reported(one)]
        return replace(found, results=tuple(named))

    def copied(self) -> "ProtocolRuns[Kind]":
        """Return the same runs, without what the searches have learnt about the protocol."""
        return ProtocolRuns(
            self.prototypes, self._conditions, self.faults, self.within, self._settings, self.lies
        )

    def _without_liveness(self) -> "ProtocolRuns[Kind]":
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

    def _search_all_properties(
        self,
        liveness: Mapping[str, LivenessProperty[Seen | None]],
        system: HandlerSystem,
        observer: ConditionObserver[Kind],
        engine: str,
        budget: Budget,
    ) -> Findings:
        """Check safety and liveness properties together, in one search of all interleavings.

        Raises:
            EngineError: the engine ``reduced`` is asked for something that it cannot do.
        """
        if engine == "reduced" and (self._settings.has_common_part or self._checkpoint is not None):
            raise EngineError(
                "the engine reduced cannot save a search, and only supports the default network, "
                "without history and refines; use the engine fast or full"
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
            whole.store_violation(found.property_name, told_run)

        whole, tables = replace(budget), Tables(guarded, cycles=True)
        cells = self._cells(guarded, guarded_observer, rules, whole)
        saved = self._saved(guarded, guarded_observer, whole)
        # The ``reduced`` engine may prove the ``never`` properties before the main search ends.
        only_never = self._without_liveness()
        reduced = ReducedSearch(lambda part: only_never._search("reduced", part), whole)
        uses_reduced = engine == "auto" and any(observer.properties) and not (cells or saved)
        if uses_reduced:

            def is_turn_over() -> bool:
                if budget.is_turn_over is not None and budget.is_turn_over():
                    return True
                reduced.search_if_due()
                return False

            whole.is_turn_over = is_turn_over
        numbered = {name: one.of(guarded_observer.decoded) for name, one in liveness.items()}

        def explore(engine: str, budget: Budget) -> tuple[AllLivenessResults[int], int]:
            search = FastSearch(
                tables,
                LabellingObserver(guarded_observer, numbered, self._settings.history_properties),
                for_liveness=bool(liveness),
                saved=saved,
                alike=None if liveness else guarded.alike(),
                coupling=None if cells is None else cells.coupling,
                compiles=engine == "fast",
            )
            found = search.explore(budget, budget.lengths(), on_violation)

            def ends(event: int) -> bool:
                return system.ends(guarded.event(event))

            checked = check_liveness(found, search, numbered, ends, budget, on_violation)
            return checked, search.sent()

        (found, unknown, idle), sent = explored_by(engine, whole, explore, reduces=False)
        if uses_reduced and reduced.should_take_over():
            reduced.explore_to_the_end()
        budget.used, budget.exhausted = whole.used, whole.exhausted
        is_explored = found.complete or (reduced.answer is not None and reduced.answer[0].complete)
        results = []
        for name in (*names, *liveness):
            result = ModelResult.of_search(
                name,
                budget.violated.get(name),
                complete=found.complete if name in liveness else is_explored,
                unknown=LEAVES_BOUNDS if name in unknown else None,
            )
            if result.verdict is Verdict.HOLDS:
                vacuous = CAUSE_NEVER_TRUE if name in idle else None
                if name in self._settings.histories.rules and not (cells and cells.has_records):
                    vacuous = NOTHING_RECORDED
                if name in self._conditions.in_the_end and holds_at_first(
                    system, liveness[name].effect
                ):
                    vacuous = TRUE_AT_FIRST
                result = replace(result, reason=vacuous)
            results.append(result)
        reported = [one for one in results if one.name in liveness or self._is_reported(one)]
        # A resumed search has not taken every step, so it cannot tell which never have an effect.
        is_whole = found.complete and not (saved is not None and saved.is_resumed)
        notes = [*guarded.notes()] if is_whole and not budget.counterexamples else []
        notes += self._notes_on_bounds(cells, is_left=found.beyond)
        return Findings.of(
            reported, found, budget, notes, guarded.messages(tables.messages_in(sent))
        )

    def _notes_on_bounds(self, cells: ProtocolCells | None, *, is_left: bool) -> list[str]:
        """Return a note if a channel has overflown, and one if a run has left the bounds."""
        notes = []
        if cells is not None and cells.has_overflown:
            notes.append(too_many_in_transit(self._settings.network.capacity))
        if is_left:
            notes.append(BEYOND)
        return notes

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
        ``budget``.  It sets the next alarm itself.

        Raises:
            LearnedError: the search must restart.
        """
        has_channels = self._settings.has_common_part
        # The trial has facts of its own, since the running search must not miss a new one.
        trial, spare = self._without_liveness(), replace(budget.beside(), progress=None)
        gains = repeat_while_learning(lambda: trial._dead_messages(work, spare)) is not None
        if gains and not has_channels:
            spare.used, spare.states = 0, int((states + 1) / _LEAST_GAIN)
            spare.violated, trial._method_facts.drops = dict(budget.violated), True
            found = trial._search("auto", spare)
            gains = found.complete or found.covered > budget.depth
        if gains:
            self._method_facts.drops = True
            raise LearnedError
        more = (9 if has_channels else 3) * max(states, 1)
        budget.alarm = budget.used + more, partial(self._try_dropping, states + more, 4 * work)

    def _saved(
        self, system: GuardedProcesses, observer: GuardedObserver[Seen, Seen | None], budget: Budget
    ) -> "SavedSearch | None":
        """Return the store that resumes and saves a search; None without a checkpoint or time."""
        checkpoint = self._checkpoint
        if checkpoint is None or budget.exhausted is not None:
            return None
        # Lazy import: the modules are slow to load, and only checkpointing needs them.
        from poqi_checker.actors.saving.checkpoint import SavedSearch
        from poqi_checker.actors.saving.digest import Digests

        digests = Digests(system, observer)
        lies = digests.of(frozenset(map(Strict, cast("HandlerSystem", system.inner).network.lies)))
        return SavedSearch(checkpoint, self._facts(), lies, system, digests, budget)
