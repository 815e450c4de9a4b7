"""List the combinations of states in which the processes of a proof would violate a property."""

from collections import defaultdict
from collections.abc import Callable, Collection, Generator, Sequence
from contextlib import suppress
from functools import partial
from itertools import product
from math import prod

import numpy as np

from poqi_checker.system import LearnedError, ModelError
from poqi_core.interning import Numbering
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.observation import AttributeTracker, Seen
from poqi_custom.processes.process import Process
from poqi_custom.proof.automata import FAILED, Automata
from poqi_custom.proof.logs import NotALogError
from poqi_custom.proof.rest import Rest
from poqi_custom.proof.splitting import Graph, Violations
from poqi_custom.proof.values import NoProofError
from poqi_custom.search.explore import ProtocolRuns

_MOST_ENDS = 200_000
"""The most combinations of what properties see of each process."""

type _End = tuple[int, ...]
"""A look for each process: a number for what properties see of it."""


class Looks[Kind: Process]:
    """What properties see of the states of some automata."""

    def __init__(
        self, runs: ProtocolRuns[Kind], automata: Automata, logs: Collection[tuple[type, str]]
    ) -> None:
        """Begin as if properties read nothing; ``logs`` has ``(class, name)`` for each log."""
        self._runs, self._automata, self._logs = runs, automata, logs
        self._tracker = AttributeTracker([type(prototype) for prototype in runs.prototypes])
        for automaton in automata.automata:
            self._tracker.order[automaton.kind].update(dict.fromkeys(automaton.attributes))
        for kind, order in self._tracker.order.items():
            order.update({name: None for its, name in sorted(logs, key=str) if its is kind})
        self._of_states: list[int] = []
        self._options: list[list[tuple[int, Seen | None]]] = []

    def of_safety(self, names: Collection[str]) -> Generator[None, None, Violations]:
        """Return the ways to violate the ``never`` properties among ``names``, or to fail."""
        return self._while_learning(partial(self._of_safety, names))

    def of_liveness(self, name: str, graph: Graph) -> Generator[None, None, Violations]:
        """Return the ways in which a run can end, or go on forever, without an effect."""
        return self._while_learning(partial(self._of_liveness, name, graph))

    def _while_learning(
        self, listing: Callable[[], Generator[None, None, Violations]]
    ) -> Generator[None, None, Violations]:
        while True:
            with suppress(LearnedError):
                self._number_looks()
                return (yield from listing())

    def _number_looks(self) -> None:
        looks: Numbering[tuple[int, int]] = Numbering()
        self._of_states, self._options = [], []
        for automaton in self._automata.automata:
            process, first = automaton.process, len(looks)
            read = self._tracker.read[process]
            for name in sorted(read):
                if (automaton.kind, name) in self._logs:
                    raise NotALogError(automaton.kind, name)
            mask = automaton.mask(read.intersection(automaton.attributes))
            self._of_states += [
                looks.number((process, state & mask if state >= 0 else state))
                for state in automaton.states
            ]
            options = list[tuple[int, Seen | None]]()
            for look, (_, bits) in enumerate(looks.values[first:], first):
                if bits >= 0:
                    options += [(look, Seen(process, it)) for it in automaton.memories(bits)]
                elif bits == FAILED:
                    options.append((look, None))
            self._options.append(options)

    def _where(
        self, condition: Callable[[Sequence[Seen | None]], bool], *, if_failed: bool = False
    ) -> Generator[None, None, dict[_End, None]]:
        """Return the combinations of looks in which a condition may be true."""
        options = [[it for it in some if if_failed or it[1]] for some in self._options]
        if prod(map(len, options)) > _MOST_ENDS:
            raise NoProofError
        ends = dict[_End, None]()
        for combination in product(*options):
            end, seen = zip(*combination, strict=True)
            try:
                if None in seen or condition(seen):
                    ends[end] = None
            except ModelError:  # It is the user's mistake only if a real run gets here.
                ends[end] = None
            yield
        return ends

    def _as_arrays(self, ends: Collection[_End]) -> Violations:
        rows = np.array([*ends], np.int64).reshape(-1, len(self._options))
        return Violations(np.array(self._of_states), rows)

    def _of_safety(self, names: Collection[str]) -> Generator[None, None, Violations]:
        observer = self._runs.observer_with(self._tracker)

        def is_broken(seen: Sequence[Seen | None]) -> bool:
            return any(name in names for name in observer.broken(seen, stuck=False))

        return self._as_arrays((yield from self._where(is_broken, if_failed=NO_ERROR in names)))

    def _of_liveness(self, name: str, graph: Graph) -> Generator[None, None, Violations]:
        cause, effect, _ = self._runs.liveness(self._runs.observer_with(self._tracker))[name]
        ends = yield from self._where(lambda seen: not effect(seen))
        if cause is not None:
            causes = yield from self._where(cause)
            ends = yield from self._after([it for it in causes if it in ends], ends, graph)
        may_cycle = graph.may_cycle()
        network = self._runs.network
        rests = [Rest(self._automata, automaton, network) for automaton in self._automata.automata]

        def rest(
            state: int, required: Collection[int], is_possible: Callable[[int], bool]
        ) -> list[int] | None:
            if may_cycle[state]:
                return []
            owner = int(graph.owners[state])
            return rests[owner].sent_in(graph.states[state], required, is_possible)

        return self._as_arrays(ends)._replace(rest=rest)

    def _after(
        self, sources: list[_End], allowed: Collection[_End], graph: Graph
    ) -> Generator[None, None, dict[_End, None]]:
        """Return the ``allowed`` combinations to which steps lead from ``sources`` through such."""
        looks, steps = np.array(self._of_states), graph.whole.steps
        following = defaultdict[int, list[int]](list)
        pairs = np.unique(np.stack([looks[steps.sources], looks[steps.targets]], 1), axis=0)
        for before, after in pairs.tolist():
            following[before].append(after)
        reached = dict.fromkeys(sources)
        for end in sources:  # The list grows meanwhile.
            for index, look in enumerate(end):
                for after in following[look]:
                    other = *end[:index], after, *end[index + 1 :]
                    if other in allowed and other not in reached:
                        reached[other] = None
                        sources.append(other)
            yield
        return reached
