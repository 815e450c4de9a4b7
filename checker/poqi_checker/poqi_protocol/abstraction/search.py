"""The search of :mod:`..plain_search_in_rounds.search`, on the abstract states of :mod:`.steps`.

Each class here extends one of the exact search, which knows nothing of them.  They add this:

- A step with several branches leads to a :class:`Fork`, and the search at once takes each branch.
- The search ends with :class:`OutdatedError` if a grown pool has changed a step that it has taken.
- Cases can be searched together, if they differ only in the predictions of the first round.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import NamedTuple, cast

from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.abstraction.steps import AbstractSteps
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.plain_search_in_rounds.quiet_lies import QuietLies
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import (
    GlobalState,
    NodeRounds,
    PlainSearchInRounds,
)
from poqi_core.history import Facet
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output
from poqi_core.runs.lock_step_rounds import NOTHING, Effect, NodeInRound
from poqi_core.runs.run import Run


class OutdatedError(Exception):
    """A step that the search has taken has another result now."""


class CasesDifferError(Exception):
    """A node asks for its prediction after the first round, so the cases do not go on alike."""


class Fork(NamedTuple):
    """A node within a step that has several branches.  A :class:`Pick` ends the step."""

    node: int
    results: tuple[Effect, ...]


class Pick(NamedTuple):
    """The choice of a branch of a :class:`Fork`."""

    branch: int


_FORKED = cast("tuple[Output]", (Pick(-1),))
"""The outputs of a step that leads to a fork."""


class AbstractRules(RememberedRules):
    """The rules of a round, whose nodes take abstract steps."""

    steps: AbstractSteps

    def _find_effect(self, state: int, event: int) -> Effect:
        if isinstance(before := self.states.values[state], Fork):
            return before.results[cast("Pick", self.events.values[event]).branch]
        return super()._find_effect(state, event)

    def _fork(self, state: int, results: Sequence[Effect]) -> Effect:
        # The rules of a round only number states and events, so a fork can pass for a state.
        fork = cast("NodeState", Fork(self.states.values[state].node, tuple(results)))
        return Effect(self.states.number(fork), NOTHING, False, _FORKED)

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether ``message`` has no effect in ``state`` or later; never within a step."""
        return not isinstance(self.states.values[state], Fork) and super().is_stale(state, message)

    def close(self) -> None:
        """Free the caches and the pools."""
        self.steps.close()
        super().close()

    def list_picks(self, state: int) -> Sequence[int]:
        """Return the events that end the step of a fork; none if ``state`` is no fork."""
        value: object = self.states.values[state]
        if not isinstance(value, Fork):
            return ()
        picks = map(Pick, range(len(value.results)))
        return [self.events.number(cast("Event", pick)) for pick in picks]

    def check_readers(self) -> None:
        """Raise ``UnsupportedError`` if a rule outside of ``step`` could tell an abstract state."""
        for state in self.states.values:
            if not isinstance(state, Fork):
                self.steps.check_readers(state)

    def settle(self) -> None:
        """Close the pools under the known steps.

        Raises:
            OutdatedError: that has changed a step, which is forgotten.
        """
        if changed := set(map(self.events.number, self.steps.settle())):
            for key in [key for key in self._effects if key[1] in changed]:
                del self._effects[key]
            self._groups.clear()
            self._may_count.clear()
            raise OutdatedError


class _QuietLiesBesideForks(QuietLies):
    """No lie that forks is quiet, and none arrives within a fork."""

    _rules: AbstractRules

    def _find_quiet(self, state: int) -> dict[int, int]:
        return {} if self._rules.list_picks(state) else super()._find_quiet(state)


class AbstractRounds(NodeRounds):
    """What a node does alone, if its steps can fork."""

    _rules: AbstractRules

    def __init__(self, events: NodeEvents, facets: Facet) -> None:
        super().__init__(events, facets)
        self.lies = _QuietLiesBesideForks(events, self.wait)

    def _take(self, here: NodeInRound, record: int, event: int) -> Sequence[int]:
        take = super()._take
        if self._rules.effect(here.state, event).outputs is not _FORKED:
            return take(here, record, event)
        fork = self._rules.apply(here, event)
        picks = self._rules.list_picks(fork.state)
        return [after for pick in picks for after in take(fork, record, pick)]


class AbstractSearch(PlainSearchInRounds):
    """The search of the cases of ``runs``, which have the same liars and the same lies."""

    _rules: AbstractRules

    def __init__(self, nodes: AbstractRounds, runs: Sequence[Run]) -> None:
        super().__init__(nodes, runs[0])
        self._cases = [PlainSearchInRounds(nodes, run) for run in runs]
        self._rules_of_cases = [self._rules.with_predictions_of(run) for run in runs]
        self._due_without_mail = cache(self._find_due_in_all_cases)

    def explore(self, budget: Budget) -> Iterator[tuple[GlobalState, tuple[int, ...]]]:
        """Yield the records of all real runs, and perhaps further ones.

        Raises:
            CasesDifferError: the cases must be searched one by one.
            ExhaustedError: a limit was reached, or Ctrl-C was pressed.
            OutdatedError: records may be missing, and a new search must begin.
            UnsupportedError: the abstraction cannot follow the rules.
        """
        yield from super().explore(budget)
        self._rules.settle()
        self._rules.check_readers()

    def close(self) -> None:
        """Free the caches, after which this search cannot be used."""
        self.nodes.close()
        for case in self._cases:
            case.close()
        super().close()

    def list_taken_lines(self) -> tuple[int, ...]:
        """Return the edited lines that the steps so far have run, as indices into all of them."""
        return self._rules.steps.watch.lines.list_taken()

    def list_first_states(self) -> list[GlobalState]:
        """Return the first global state of each case."""
        return [state for case in self._cases for state in case.list_first_states()]

    def _begin_rounds(self, states: Iterable[GlobalState]) -> list[GlobalState]:
        self._rules.settle()  # The sooner a search is given up, the less is lost.
        return super()._begin_rounds(states)

    def _find_due_in_all_cases(self, here: NodeInRound) -> frozenset[int]:
        due, *others = {rules.due_without_mail(here) for rules in self._rules_of_cases}
        if others:
            raise CasesDifferError
        return due
