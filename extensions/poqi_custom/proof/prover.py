"""Prove the properties for every choice of liars, or find a run that violates one.

The prover first uses the lies that the searches know, since only these may be in a counterexample.
For a proof, liars then also use every message of the automata, until there is no new one.

An attribute with many values is treated as a log (:mod:`.logs`) if its uses allow that.  This
covers more than the real runs, so if the proof then fails, it is tried again without logs.
"""

from collections.abc import Generator, Hashable, Iterator, Sequence
from functools import partial
from typing import cast

from poqi_checker.budget import Budget
from poqi_common.words import counted
from poqi_custom.network.byzantine import Lies
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.process import Process
from poqi_custom.proof.automata import Automata
from poqi_custom.proof.effects import Effects
from poqi_custom.proof.log_uses import is_assigned_later
from poqi_custom.proof.logs import LogTables, NotALogError
from poqi_custom.proof.splitting import Graph, Suspicion, Violations
from poqi_custom.proof.values import NoProofError, Values, size_of_quorum
from poqi_custom.proof.violations import Looks
from poqi_custom.proof.witness import Witness
from poqi_custom.runs.replay import shorter_run
from poqi_custom.runs.run import repeat_while_learning, tell
from poqi_custom.search.explore import ProtocolRuns
from poqi_custom.steps.step import HandlerSystem

_FIRST_STATES, _MORE_STATES = 400, 8
"""The size of an automaton at which another liar may get a turn, and the factor for the next."""
_MOST_STATES, _MOST_STEPS, _MOST_CALLS = 1_000_000, 20_000_000, 5_000_000
"""The limits of a proof: the states and steps of all automata, and the calls of methods."""
_MOST_STATES_WITH_LOGS = 100_000
"""The limit on states if an attribute is treated as a log.

The limit is lower, since a process that seems to forget a log may count the same vote forever.
"""
_MOST_SUSPICIONS = 10
"""How many suspicions without a real run the prover follows before it gives up."""


class _NewLogError(Exception):
    """Another attribute is treated as a log from now on; the proof must start over."""


class Prover[Kind: Process]:
    """A proof by splitting that is worked on in small pieces.

    Attributes:
        states, steps: the size of all automata.
        groups: the number of groups that were examined.
        settled: how often all groups of a choice of liars were ruled out.
        logs: the attributes that are treated as logs, as ``(class, name)``.
    """

    def __init__(self, choices: Sequence[ProtocolRuns[Kind]], budget: Budget) -> None:
        self._choices, self._budget, first = choices, budget, choices[0]
        self._lies = first.lies
        terms = self._lies.terms
        parts = (part for message in self._lies.messages for part in terms.of(message).walk())
        quorum = min((size for size in map(size_of_quorum, parts) if size > 1), default=1 << 30)
        self._values = Values(terms, quorum)
        self._tables = LogTables(self._values)
        self._effects: list[Effects] = []
        self._known_effects: dict[tuple[int, tuple[str, ...]], Effects] = {}
        self.logs = set[tuple[type, str]]()
        self._no_logs = set[tuple[type, str]]()
        """The attributes that were found not to be logs."""
        self._violated_without_logs: int | None = None
        """The number of violated properties when a proof with logs failed; None if none has."""
        self._automata: dict[ProtocolRuns[Kind], Automata] = {}
        self._examined: dict[ProtocolRuns[Kind], object] = {}
        self._suspicions = self.groups = self.settled = 0

    @property
    def states(self) -> int:
        """The number of states in all automata."""
        return sum(len(it.states) for one in self._automata.values() for it in one.automata)

    @property
    def steps(self) -> int:
        """The number of steps in all automata."""
        return sum(it.steps for one in self._automata.values() for it in one.automata)

    @property
    def activity(self) -> str:
        """The size of the proof so far, for the progress line."""
        return f"proof with {self.states:,} local states and {counted(self.groups, 'group')}"

    def work(self) -> Iterator[None]:
        """Yield after each small piece of work; at the end, what is not violated holds.

        Raises:
            NoProofError: there is no proof.
        """
        while True:
            try:
                for _ in self._attempt():
                    yield
                    # The proof with logs may have failed only because a property is violated.
                    if self._violated_without_logs not in (None, len(self._budget.violated)):
                        self._violated_without_logs = None
                        raise _NewLogError
                return
            except _NewLogError:
                pass
            except NotALogError as error:
                self.logs.remove(error.args)
                self._no_logs.add(error.args)
            except NoProofError:
                if not self.logs:
                    raise
                self.logs, self._violated_without_logs = set(), len(self._budget.violated)

    def _effects_of(self, process: int) -> Effects:
        first = self._choices[0]
        kind = type(first.prototypes[process])
        logs = tuple(sorted(name for its, name in self.logs if its is kind))
        if (process, logs) not in self._known_effects:
            effects = Effects(process, first.prototypes, first.within, self._tables, logs)
            self._known_effects[process, logs] = effects
        return self._known_effects[process, logs]

    def _look_for_logs(self, automata: Automata) -> None:
        """Start over if an attribute has many values, and may be a log."""
        for automaton in automata.automata if self._violated_without_logs is None else ():
            for name, size in automaton.sizes.items():
                log = automaton.kind, name
                if size > self._budget.shares.values_of_a_log and log not in self._no_logs:
                    effects = self._effects[automaton.process]
                    if effects.has_start_of_log(name) and not is_assigned_later(*log):
                        self.logs.add(log)
                        raise _NewLogError
                    self._no_logs.add(log)

    def _attempt(self) -> Iterator[None]:
        """Work on a proof with the present logs."""
        self._effects = list(map(self._effects_of, range(len(self._choices[0].prototypes))))
        self._automata, self._examined, self._suspicions = {}, {}, 0
        looks = {runs: self._first_look(runs) for runs in self._choices}
        # Without liars, automata grow fast, and so tell which liars leave the least work.
        runs, most = self._choices[-1], _FIRST_STATES
        while looks:
            for states in looks[runs]:
                yield
                if states > most:
                    most *= _MORE_STATES
                    break
            else:
                del looks[runs]
            runs = min(looks, key=self._expected_states, default=runs)
        if self._suspicions:
            raise NoProofError
        lies, known = Lies(assembles=self._lies.assembles, terms=self._lies.terms), -1
        lies.learn([*self._lies.messages, *self._sent()])
        while known < len(lies):
            known = len(lies)
            for automata in self._automata.values():
                yield from (None for _ in self._grow(automata, lies))
            lies.learn(self._sent())
        for runs in self._choices:
            yield from self._examine(runs)
        if self._suspicions:
            raise NoProofError
        for runs in self._choices:
            yield from self._examine_liveness(runs)

    def _expected_states(self, runs: ProtocolRuns[Kind]) -> int:
        sizes = dict[int, int]()
        for automaton in (it for automata in self._automata.values() for it in automata.automata):
            if automaton.process not in runs.faults.lying:
                size = max(sizes.get(automaton.process, 0), len(automaton.states))
                sizes[automaton.process] = size
        return sum(sizes.values())

    def _sent(self) -> Iterator[Hashable]:
        return (self._values.frozen[it] for one in self._automata.values() for it in one.sent)

    def _first_look(self, runs: ProtocolRuns[Kind]) -> Iterator[int]:
        automata = self._automata[runs] = Automata(self._effects, runs.faults.lying, self._values)
        yield from self._grow(automata, self._lies)
        yield from (0 for _ in self._examine(runs))

    def _grow(self, automata: Automata, lies: Lies) -> Iterator[int]:
        """Complete the automata for these lies; yield the size of the largest now and then."""
        yield from (0 for _ in lies.making(automata.lying))
        automata.add_lies(map(self._values.number, lies.told_by(automata.lying)))
        automata.unusual = {self._values.number(it.value) for it in lies.unusual(automata.lying)}
        self._lies.builds &= lies.builds
        if lies.is_cut:
            raise NoProofError
        for _ in automata.grow():
            calls = sum(effects.calls for effects in self._effects)
            self._look_for_logs(automata)
            most_states = _MOST_STATES_WITH_LOGS if self.logs else _MOST_STATES
            if self.states > most_states or self.steps > _MOST_STEPS or calls > _MOST_CALLS:
                raise NoProofError
            yield max(len(automaton.states) for automaton in automata.automata)

    def _open(self, runs: ProtocolRuns[Kind]) -> set[str]:
        return {NO_ERROR, *runs.properties} - self._budget.violated.keys()

    def _examine(self, runs: ProtocolRuns[Kind]) -> Iterator[None]:
        """Rule out the violations for one choice of liars, unless that is done already."""
        automata = self._automata[runs]
        graph = Graph(automata)
        violations = yield from self._violations(runs)
        content = graph.digest(violations)
        if self._examined.get(runs) == content:
            return
        self._examined[runs], groups = content, [graph.whole]
        while groups:
            self.groups += 1
            finding = graph.examine(group := groups.pop(), violations)
            yield
            if not isinstance(finding, Suspicion):
                groups += finding
            elif self.logs:
                raise NoProofError
            elif repeat_while_learning(partial(self._confirms, runs, finding)):
                yield
                groups.append(group)
                violations = yield from self._violations(runs)
            else:
                self._suspicions += 1
                if not self._suspicions % _MOST_SUSPICIONS:
                    return
        self.settled += not self._suspicions

    def _examine_liveness(self, runs: ProtocolRuns[Kind]) -> Iterator[None]:
        """Rule out the violations of liveness for one choice of liars; the search finds these."""
        names = [name for name in runs.liveness_names if name in self._open(runs)]
        if not names:
            return
        automata = self._automata[runs]
        graph, looks = Graph(automata), Looks(runs, automata, self.logs)
        for name in names:
            violations, groups = (yield from looks.of_liveness(name, graph)), [graph.whole]
            while groups:
                self.groups += 1
                finding = graph.examine(groups.pop(), violations)
                yield
                if isinstance(finding, Suspicion):
                    raise NoProofError
                groups += finding
            self.settled += 1

    def _confirms(self, runs: ProtocolRuns[Kind], suspicion: Suspicion) -> bool:
        """Store a counterexample that follows a suspicion, and return whether there is one."""
        setup = runs.run_setup()
        if setup.common is not None:
            return False
        witness = Witness(self._automata[runs], cast("HandlerSystem", setup.system))
        found = witness.violation(suspicion, setup.observer, self._open(runs))
        if found is not None:
            run, _ = tell(setup, shorter_run(setup, found))
            self._budget.store_violation(found.property_name, run)
        return found is not None

    def _violations(self, runs: ProtocolRuns[Kind]) -> Generator[None, None, Violations]:
        """Return the ways to violate a property that has no counterexample yet."""
        return Looks(runs, self._automata[runs], self.logs).of_safety(self._open(runs))
