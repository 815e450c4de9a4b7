"""Prove the ``never`` properties for every choice of liars, or find a run that violates one.

The prover first uses the lies that the searches know, since only these may be in a counterexample.
For a proof, liars then also use every message of the automata, until there is no new one.
"""

from collections.abc import Generator, Hashable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import product
from math import prod
from typing import Generic, cast

import numpy as np

from poqi_checker.actors.diagnostics.errors import NO_ERROR
from poqi_checker.actors.explore import ProtocolRuns
from poqi_checker.actors.network.byzantine import Lies
from poqi_checker.actors.proof.automata import FAILED, Automata
from poqi_checker.actors.proof.effects import Effects, NoProofError, Values, size_of_quorum
from poqi_checker.actors.proof.splitting import Graph, Suspicion, Violations
from poqi_checker.actors.proof.witness import Witness
from poqi_checker.actors.properties.observation import AttributeTracker, Seen
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.replay import shorter_run
from poqi_checker.actors.run import repeat_while_learning, tell
from poqi_checker.actors.step import HandlerSystem
from poqi_checker.budget import Budget
from poqi_checker.system import LearnedError, ModelError
from poqi_core.interning import Numbering

_FIRST_STATES, _MORE_STATES = 400, 8
"""The size of an automaton at which another liar may get a turn, and the factor for the next."""
_MOST_STATES, _MOST_STEPS, _MOST_CALLS = 1_000_000, 20_000_000, 5_000_000
"""The limits of a proof: the states and steps of all automata, and the calls of methods."""
_MOST_ENDS = 200_000
"""The most combinations of what properties see of each process."""
_MOST_SUSPICIONS = 10
"""How many suspicions without a real run the prover follows before it gives up."""


class Prover(Generic[Kind]):
    """A proof by splitting that is worked on in small pieces.

    Attributes:
        states, steps: the size of all automata.
        groups: the number of groups that were examined.
    """

    def __init__(self, choices: Sequence[ProtocolRuns[Kind]], budget: Budget) -> None:
        self._choices, self._budget, first = choices, budget, choices[0]
        self._lies = first.lies
        terms = self._lies.terms
        parts = (part for message in self._lies.messages for part in terms.of(message).walk())
        quorum = min((size for size in map(size_of_quorum, parts) if size > 1), default=1 << 30)
        self._values = Values(terms, quorum)
        self._effects = [
            Effects(process, first.prototypes, first.within, self._values)
            for process in range(len(first.prototypes))
        ]
        self._automata: dict[ProtocolRuns[Kind], Automata] = {}
        self._examined: dict[ProtocolRuns[Kind], object] = {}
        self._suspicions = self.groups = 0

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
        return f"proof with {self.states:,} local states and {self.groups:,} groups"

    def work(self) -> Iterator[None]:
        """Yield after each small piece of work; at the end, what is not violated holds.

        Raises:
            NoProofError: there is no proof.
        """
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
        automata.add_lies(map(self._values.number, lies.told_by(automata.lying)))
        automata.unusual = {self._values.number(it.value) for it in lies.unusual(automata.lying)}
        self._lies.builds &= lies.builds
        if lies.is_cut:
            raise NoProofError
        for _ in automata.grow():
            calls = sum(effects.calls for effects in self._effects)
            if self.states > _MOST_STATES or self.steps > _MOST_STEPS or calls > _MOST_CALLS:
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
            elif repeat_while_learning(partial(self._confirms, runs, finding)):
                yield
                groups.append(group)
                violations = yield from self._violations(runs)
            else:
                self._suspicions += 1
                if not self._suspicions % _MOST_SUSPICIONS:
                    return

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
        tracker = AttributeTracker([type(prototype) for prototype in runs.prototypes])
        for automaton in self._automata[runs].automata:
            tracker.order[automaton.kind].update(dict.fromkeys(automaton.attributes))
        while True:
            with suppress(LearnedError):
                return (yield from self._violations_once(runs, tracker))

    def _violations_once(
        self, runs: ProtocolRuns[Kind], tracker: AttributeTracker
    ) -> Generator[None, None, Violations]:
        observer, names = runs.observer_with(tracker), self._open(runs)
        looks: Numbering[tuple[int, int]] = Numbering()
        of_states, options = list[int](), list[list[tuple[int, Seen | None]]]()
        for automaton in self._automata[runs].automata:
            process, first = automaton.process, len(looks)
            mask = automaton.mask(tracker.read[process].intersection(automaton.attributes))
            of_states += [
                looks.number((process, state & mask if state >= 0 else state))
                for state in automaton.states
            ]
            options.append([])
            for look, (_, bits) in enumerate(looks.values[first:], first):
                if bits >= 0:
                    options[-1] += [(look, Seen(process, it)) for it in automaton.memories(bits)]
                elif bits == FAILED and NO_ERROR in names:
                    options[-1].append((look, None))
        if prod(map(len, options)) > _MOST_ENDS:
            raise NoProofError
        ends = dict[tuple[int, ...], None]()
        for combination in product(*options):
            end, seen = zip(*combination, strict=True)
            try:
                if None in seen or not names.isdisjoint(observer.broken(seen, stuck=False)):
                    ends[end] = None
            except ModelError:  # It is the user's mistake only if a real run gets here.
                ends[end] = None
            yield
        return Violations(
            np.array(of_states), np.array([*ends], np.int64).reshape(-1, len(options))
        )
