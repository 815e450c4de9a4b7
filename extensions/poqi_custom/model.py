"""Check, simulate or replay a protocol that is written as a :class:`.System`.

For protocols written as classes with handler methods, use :class:`poqi.Protocol`.  Example systems
are in ``extensions/poqi_custom/examples``.
"""

from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables, acyclic
from poqi_checker.system import (
    EverShown,
    Exploration,
    ModelError,
    Observer,
    System,
    ViolatingRun,
    require_known,
)
from poqi_custom.engine.hybrid import FastSearch
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.runs.result import LEAVES_BOUNDS, Findings, ModelResult
from poqi_custom.runs.run import RunSetup, tell
from poqi_custom.runs.runnable import Runnable
from poqi_custom.search.engines import ENGINES, EngineError, Race
from poqi_traces.custom.trace import ToldRun, ToldStep

__all__ = [
    "ENGINES",
    "EngineError",
    "Findings",
    "Model",
    "ModelError",
    "ModelResult",
    "ToldRun",
    "ToldStep",
]


@dataclass(frozen=True)
class Model[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    Runnable
):
    """A protocol and its properties, which can be checked, simulated and replayed."""

    system: System[State, Event, Message, Shown]
    observer: Observer[Shown, Seen]

    def only(self, names: Collection[str]) -> Model[State, Event, Message, Shown, Seen]:
        """Return the model restricted to the properties ``names``.

        Raises:
            ModelError: a property does not exist, or :attr:`observer` is not an :class:`.EverShown`
                (other observers cannot be restricted).
        """
        require_known(names, self.observer.properties)
        if not isinstance(self.observer, EverShown):
            raise ModelError(
                "a subset of the properties can be checked only if the observer is an EverShown"
            )
        return Model(self.system, self.observer.only(names))

    def explore(self, engine: str, budget: Budget) -> Exploration[Event]:
        """Search the runs of the protocol with one of :data:`ENGINES`.

        Raises:
            EngineError: there is no such engine, or it is ``fast`` and numba is not installed.
            ModelError: the system or a property breaks a rule of the interface.
        """
        return self._race(engine).to_the_end(budget).exploration

    def _race(self, engine: str, *, reduces: bool = True) -> Race[_Explored[Event]]:
        system = GuardedSystem(self.system)
        # Cycles matter only to properties about the end of runs.  Without cycles, the search can
        # forget messages that no process needs any more.
        cycles = bool(getattr(self.observer, "in_the_end", True))

        # Compiled code fills its tables in another order than plain Python.  If ``reduced`` shared
        # them, its work and its counterexample would depend on whether numba is installed.
        @cache
        def tables_of(engine: str) -> Tables[int, int, int, Shown]:
            return Tables(system, cycles=cycles)

        @cache
        def unreduced(engine: str) -> FastSearch[int, int, int, Shown, int]:
            alike = None if cycles else system.alike()
            observer = GuardedObserver(self.observer)
            return FastSearch(tables_of(engine), observer, alike=alike, compiles=engine == "fast")

        def explore(engine: str, budget: Budget) -> _Explored[Event]:
            search = None if engine == "reduced" else unreduced(engine)
            return self._explored_by(search, system, tables_of(engine), budget)

        return Race(engine, explore, reduces=reduces)

    def _explored_by(
        self,
        unreduced: FastSearch[int, int, int, Shown, int] | None,
        system: GuardedSystem[State, Event, Message, Shown],
        tables: Tables[int, int, int, Shown],
        budget: Budget,
    ) -> _Explored[Event]:
        """Go on with the search ``unreduced``; if it is None, search with ``reduced``."""
        observer = GuardedObserver(self.observer)

        def on_violation(found: ViolatingRun[int]) -> None:
            budget.store_violation(found.property_name, self.told(system.decoded(found)))

        if unreduced is not None:
            found = _explored_unreduced(unreduced, budget, on_violation)
            processes, sent = unreduced.processes, unreduced.sent()
        else:
            network = MacroSteps(tables, observer)
            search, processes = Search(network), network.processes
            found = search.explore(budget, budget.lengths(), on_violation=on_violation)
            sent = processes.sent_in_any(search.costs)
        system.check_messages()
        unknown = {}
        if found.beyond:
            unknown = dict.fromkeys(observer.in_the_end, LEAVES_BOUNDS)
        elif (
            found.complete
            and not observer.only_grows
            and not all(acyclic(automaton.moves()) for automaton in processes.automata)
        ):
            unknown = dict.fromkeys(observer.in_the_end, "the observer's state may change forever")
        counterexamples = {name: system.decoded(one) for name, one in found.counterexamples.items()}
        # A search also ends once it has a run for each property, and has then not taken every step.
        is_whole = found.complete and not budget.has_violated(observer.properties)
        notes = list(system.notes()) if is_whole and not budget.counterexamples else []
        messages = system.messages(tables.messages_in(sent))
        in_words = Exploration(*found[:3], counterexamples, *found[4:])
        return _Explored(in_words, unknown, notes, messages)

    def check(self, engine: str = "auto", budget: Budget | None = None) -> Findings:
        """Check every property, and find a shortest counterexample to each violated one.

        Raises:
            EngineError: there is no such engine, or it is ``fast`` and numba is not installed.
            ModelError: the system or a property breaks a rule of the interface.
        """
        budget = Budget() if budget is None else budget
        budget.begin_check()
        return self.check_further(engine, budget)

    def check_further(self, engine: str, budget: Budget) -> Findings:
        """Check every property, and include violations that earlier searches have found.

        Searches that share ``budget`` store their counterexamples in :attr:`.Budget.violated`.
        """
        return self._findings(self._race(engine).to_the_end(budget), budget)

    def search(self, engine: str, *, reduces: bool = True) -> Callable[[Budget], Findings]:
        """Return :meth:`check_further` as a function that goes on after the end of a turn.

        Without ``reduces``, the engine ``auto`` does not try ``reduced`` first.
        """
        race = self._race(engine, reduces=reduces)
        return lambda budget: self._findings(race.go_on(budget), budget)

    def _findings(self, found: _Explored[Event], budget: Budget) -> Findings:
        explored, unknown, notes, messages = found
        results = [
            ModelResult.of_search(
                name,
                budget.violated.get(name),
                complete=explored.complete,
                unknown=unknown.get(name),
            )
            for name in self.observer.properties
        ]
        return Findings.of(results, explored, budget, notes, messages)

    def run_setups(
        self,
    ) -> Mapping[str, Callable[[], RunSetup[State, Event, Message, Shown, Seen]]]:
        """Return ``{"": setup}``, where ``setup()`` prepares a run.

        The mapping mirrors :meth:`.Protocol.run_setups`, which has one entry for each choice of
        faulty processes.
        """
        return {"": lambda: RunSetup(self.system, self.observer, {})}

    def told(self, found: ViolatingRun[Event]) -> ToldRun:
        """Replay a counterexample, and return it with its steps described in text.

        Raises:
            ModelError: the run does not violate its property when replayed.
        """
        run, seen = tell(RunSetup(self.system, self.observer, {}), found)
        if not any(
            found.property_name in self.observer.broken(seen, stuck=stuck)
            for stuck in (False, True)
        ):
            raise ModelError(
                f"the run that violates {found.property_name!r} no longer violates it when "
                "replayed; a step must depend only on its arguments"
            )
        return run


class _Explored[Event: Hashable](NamedTuple):
    """The result of a search by one of the engines.

    Attributes:
        unknown: property name -> why the search cannot tell whether the property holds.
        notes: sentences about possible mistakes in the protocol.
        messages: the messages that were sent in some run.
    """

    exploration: Exploration[Event]
    unknown: Mapping[str, str]
    notes: Sequence[str]
    messages: tuple[Hashable, ...]


def _explored_unreduced[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
    search: FastSearch[State, Event, Message, Shown, Seen],
    budget: Budget,
    on_violation: Callable[[ViolatingRun[Event]], object],
) -> Exploration[Event]:
    """Search all interleavings.

    ``on_violation`` is called with each counterexample as soon as it is known to be a shortest one.
    """
    tables, observer = search.processes.tables, search.processes.observer
    found = search.explore(budget, budget.lengths(), on_violation)
    if not (tables.cycles and found.complete and search.is_compiled) or all(
        acyclic(one.moves()) for one in tables.processes
    ):
        return found
    # Compiled code checks properties about the end of runs only in stuck states.  These processes
    # can also cycle forever, so a second search looks for runs that end in a cycle.
    rest = Search(MacroSteps(tables, observer)).explore(
        budget, budget.lengths(), on_violation=on_violation
    )
    return found._replace(
        counterexamples={**found.counterexamples, **rest.counterexamples},
        complete=rest.complete,
        covered=min(found.covered, rest.covered),
    )
