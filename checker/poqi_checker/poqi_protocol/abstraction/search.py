"""The search of :mod:`..plain_search_in_rounds.search`, on the abstract states of :mod:`.steps`.

Each class here extends one of the exact search, which knows nothing of them.  They add this:

- A step with several branches leads to a :class:`Fork`, and the search at once takes each branch.
- The search ends with :class:`OutdatedError` if a grown pool has changed a step that it has taken.
- Cases can be searched together, if they differ only in the predictions of the first round.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import NamedTuple, cast

from poqi_checker.budget import Budget, count_work
from poqi_checker.poqi_protocol.abstraction.steps import (
    AbstractSteps,
    Branch,
    Code,
    Transition,
    apply_writes,
)
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents, SharedRules
from poqi_checker.poqi_protocol.plain_search_in_rounds.quiet_lies import QuietLies
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import (
    GlobalState,
    NodeRounds,
    PlainSearchInRounds,
)
from poqi_core.history import Facet
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.lock_step_rounds import NOTHING, Effect, NodeInRound, waits
from poqi_core.runs.run import Run

_OF_STAGE = {NodeState._fields.index(name) for name in ("node", "view", "sample")}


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


class AbstractRules(SharedRules):
    """The rules of a round, whose nodes take these abstract ``steps``."""

    def __init__(self, run: Run, steps: AbstractSteps) -> None:
        super().__init__(run)
        self.steps = steps
        self._codes: dict[int, Code] = {}
        self._numbers: dict[Code, int] = {}
        """The code of a state -> its number; the hash of the state itself is slow."""
        self._told = cache(self._find_told)
        self._lies_of_stage: dict[tuple[int, int, int], list[tuple[int, Event]]] = {}
        """A node, view and sample -> the lies that can count there."""
        self.noted: dict[int, dict[int, int]] = {}
        """A state -> each lie that changes it, with no fork and no result -> the next state."""
        real = [self.states.values[here.state] for here in self.start]
        for state in *real, *(lifted := [*map(self.steps.lift, real)]):
            self._add_state(state, self.steps.encode(enumerate(state + state.log)))
        self.start = [NodeInRound(self.states.number(state)) for state in lifted]

    def _add_state(self, state: NodeState, code: Code) -> int:
        number = self._numbers[code] = self.states.number(state)
        self._codes[number] = code
        return number

    def effect(self, state: int, event: int) -> Effect:
        """Return the effect of ``event`` in ``state``; it may lead to a fork."""
        known = self._effects.get((state, event))
        if known is None:
            known = self._effects[state, event] = self._find_effect(state, event)
        return known

    def _find_effect(self, state: int, event: int) -> Effect:
        before, value = self.states.values[state], self.events.values[event]
        if isinstance(before, Fork):
            return before.results[cast("Pick", value).branch]
        transition = self.steps.find_transition(before, self._codes[state], event, value)
        results = []
        for branch, sent, is_early in self._told(transition, before.node):
            results.append(Effect(self._follow(state, branch), sent, is_early, branch.outputs))
        if len(results) == 1:
            return results[0]
        # The rules of a round only number states and events, so a fork can pass for a state.
        fork = cast("NodeState", Fork(before.node, tuple(results)))
        return Effect(self.states.number(fork), NOTHING, False, _FORKED)

    def _follow(self, state: int, branch: Branch) -> int:
        if not branch.writes:
            return state
        code = self._codes[state] & branch.kept | branch.written
        if (after := self._numbers.get(code)) is None:
            before = self.states.values[state]
            new = apply_writes(before + before.log, branch.writes, type(before))
            return self._add_state(new, code)
        return after

    def _find_told(
        self, transition: Transition, node: int
    ) -> list[tuple[Branch, frozenset[int], bool]]:
        """Return each branch, with the messages that it sends, and whether its event must wait."""
        found = []
        for branch in transition.branches:
            sent = [self.packets.number((node, s)) for s in branch.outputs if isinstance(s, Send)]
            self.note_doubled(packet for packet in sent if sent.count(packet) > 1)
            found.append((branch, frozenset(sent), waits(branch.outputs)))
        return found

    def list_counting(self, state: int, lies: Iterable[int]) -> list[int]:
        """Return which of ``lies`` count in ``state``; the ``lies`` are the same in each call."""
        before, code = self.states.values[state], self._codes[state]
        find = self.steps.find_transition
        if (stage := (before.node, before.view, before.sample)) not in self._lies_of_stage:
            every = ((lie, self.events.values[lie]) for lie in lies)
            self._lies_of_stage[stage] = [
                one for one in every if _may_count(find(before, code, *one))
            ]
        count_work(len(self._lies_of_stage[stage]))
        counting, self.noted[state] = [], (noted := {})
        for lie, event in self._lies_of_stage[stage]:
            branches = find(before, code, lie, event).branches
            if len(branches) > 1 or branches[0].has_results:
                counting.append(lie)
            elif (after := self._follow(state, branches[0])) != state:
                counting.append(lie)
                noted[lie] = after
        return counting

    def transitions(self) -> Iterator[tuple[int, int]]:
        """Yield each known step that changes a state, as (state, next state)."""
        yield from super().transitions()
        yield from ((state, after) for state, one in self.noted.items() for after in one.values())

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
            raise OutdatedError


def _may_count(transition: Transition) -> bool:
    """Return False if ``step`` ignores an event after reading only the node, view and sample."""
    acts = any(one.writes or one.has_results for one in transition.branches)
    return acts or transition.uses_pools or not transition.read <= _OF_STAGE


class AbstractEvents(NodeEvents):
    """The events of a node whose steps tell what they read."""

    rules: AbstractRules

    def _try_lies(self, state: int) -> None:
        self._lies[state] = self.rules.list_counting(state, self.byzantine)


class _QuietLiesBesideForks(QuietLies):
    """No lie that forks is quiet, and none arrives within a fork."""

    _rules: AbstractRules

    def _list_noted(self, state: int) -> Iterable[tuple[int, int]]:
        self._events.lies(state, 0)  # That fills ``noted``.
        return self._rules.noted[state].items()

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
        """Free the caches, after which neither this search nor its rules can be used.

        They form cycles, which the garbage collector would take much longer to find.
        """
        nodes = self.nodes
        for part in *self._cases, nodes.lies, nodes.events.rules, nodes.events, nodes, self:
            vars(part).clear()

    def list_taken_lines(self) -> tuple[int, ...]:
        """Return the edited lines that the steps so far have run, as indices into all of them."""
        return self._rules.steps.watch.list_taken_lines()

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
