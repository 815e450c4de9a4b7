"""The rules of a round for the published protocol, with its steps taken from a memory.

:mod:`..stand_ins.step_memory` says why the steps are the real ones.  It also tells when a message
is *stale*: its recipient ignores it in its view and sample, and in all later ones, whatever else
its state has.  A search may forget such a message, as long as no node goes back.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cache, lru_cache
from itertools import groupby
from typing import NamedTuple, cast

from poqi_checker.budget import check_clock, count_work
from poqi_checker.poqi_protocol.adversary.player import tell_step
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules, TriedLies
from poqi_checker.poqi_protocol.stand_ins.state import apply_writes, flatten
from poqi_checker.poqi_protocol.stand_ins.step_memory import (
    STAGE,
    Branch,
    Code,
    StepMemory,
    Transition,
    mask_of,
)
from poqi_core.interning import Numbering
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.lock_step_rounds import Effect, NodeInRound, waits
from poqi_core.runs.run import Run
from poqi_core.sameness import KeyedNumbering

_LIES_BETWEEN_CHECKS = 256

_OF_STAGE = mask_of(STAGE)


class WentBackError(Exception):
    """A node has gone back to an earlier view or sample, so the search must forget no message."""


class _Counting(NamedTuple):
    """The lies that have results or fork, and those that write, with their branches."""

    loud: list[int]
    writing: list[tuple[int, Code, Code, Branch]]


class _LieGroup:
    """Some lies for one stage of a node, and what they do, by all that any of them has read."""

    def __init__(self, lies: Iterable[int]) -> None:
        self.lies = list(lies)
        self.read = 0
        self.known: dict[Code, _Counting] = {}


class _ToldSteps(StepMemory):
    """A memory that passes each new step to :func:`.tell_step`, for the lines that it reaches.

    A search in rounds asks what a timer would do long before it can expire, so such a step is
    told by :meth:`RememberedRules.note_due`.
    """

    def __init__(self, run: Run) -> None:
        super().__init__(run.config)
        self._run = run

    def _learn(self, state: NodeState, event: Event) -> Transition:
        is_possible = isinstance(event, Received | Sample) or self._run.network == "asynchronous"
        if is_possible and self._run.is_within_limits(state):
            tell_step(self._config, state, event)
        return super()._learn(state, event)


class RememberedRules(SharedRules):
    """The rules of a round, whose nodes take these ``steps``.

    With ``may_stop``, the budget can also end the trial of a state's lies, which takes many seconds
    with dozens of nodes.  That is not for a search that goes on later from half-filled tables.
    """

    def __init__(
        self, run: Run, steps: StepMemory | None = None, *, may_stop: bool = False
    ) -> None:
        super().__init__(run)
        self._may_stop = may_stop
        self.steps = steps or _ToldSteps(run)
        self._due: set[Transition] = set()
        self._codes: dict[int, Code] = {}
        self._numbers: dict[Code, int] = {}
        """The code of a state -> its number; the hash of the state itself is slow."""
        self._told = cache(self._find_told)
        self._groups: dict[tuple[Code, int], list[_LieGroup]] = {}
        """A stage, and the identity of a list of lies -> those that can count there."""
        self._lists: dict[int, Sequence[int]] = {}
        self._awaited: dict[Code, dict[Code, int]] = {}
        self._kinds_of_awaited: Numbering[Hashable] = KeyedNumbering()
        self._noted: dict[tuple[int, int], dict[int, int]] = {}
        """A state and a list of lies -> the noted ones, of which ``effect`` need not know."""
        self._may_count: dict[tuple[Code, int], bool] = {}
        self._stale: dict[tuple[Code, int], bool] = {}
        self._ignored_from = lru_cache(maxsize=None, typed=True)(self._find_ignored_from)
        real = [self.states.values[here.state] for here in self.start]
        for number, state in enumerate(real):
            self._codes[number] = code = self.steps.encode(enumerate(flatten(state)))
            self._numbers[code] = number
        self.start = [NodeInRound(self.number_state(self.steps.lift(state))) for state in real]

    def number_state(self, state: NodeState) -> int:
        """Return the number of ``state``, which ``states`` cannot give without its code."""
        code = self.steps.encode(enumerate(flatten(state)))
        return self._numbers[code] if code in self._numbers else self._add_state(state, code)

    def _add_state(self, state: NodeState, code: Code) -> int:
        number = self._numbers[code] = len(self.states.values)
        self.states.values.append(state)
        self._codes[number] = code
        return number

    def effect(self, state: int, event: int) -> Effect:
        """Return the effect of ``event`` on a node in ``state``."""
        known = self._effects.get((state, event))
        if known is None:
            known = self._effects[state, event] = self._find_effect(state, event)
        return known

    def _find_effect(self, state: int, event: int) -> Effect:
        results = [
            Effect(self._follow(state, branch), sent, is_early, branch.outputs)
            for branch, sent, is_early in self._told(self._find_transition(state, event))
        ]
        return results[0] if len(results) == 1 else self._fork(state, results)

    def _fork(self, state: int, results: Sequence[Effect]) -> Effect:
        raise AssertionError("only a step on abstracted fields has several results")

    def _find_transition(self, state: int, event: int) -> Transition:
        before, value = self.states.values[state], self.events.values[event]
        transition = self.steps.find_transition(before, self._codes[state], event, value)
        if self._stale and not self.steps.goes_forward:
            raise WentBackError
        return transition

    def note_due(self, state: int, event: int) -> None:
        """Tell the step of a timer that can expire, once for all states in which it is the same."""
        if (transition := self._find_transition(state, event)) not in self._due:
            self._due.add(transition)
            tell_step(self._run.config, self.states.values[state], transition.event)

    def _follow(self, state: int, branch: Branch) -> int:
        if not branch.writes:
            return state
        code = self._codes[state] & branch.kept | branch.written
        if (after := self._numbers.get(code)) is None:
            return self._add_state(apply_writes(self.states.values[state], branch.writes), code)
        return after

    def _find_told(self, transition: Transition) -> list[tuple[Branch, frozenset[int], bool]]:
        """Return each branch, with the messages that it sends, and whether its event must wait."""
        found, node = [], cast("int", transition.flat[0])
        for branch in transition.branches:
            sent = [self.packets.number((node, s)) for s in branch.outputs if isinstance(s, Send)]
            self.note_doubled(packet for packet in sent if sent.count(packet) > 1)
            found.append((branch, frozenset(sent), waits(branch.outputs)))
        return found

    def list_results(
        self, event: int, states: Iterable[int]
    ) -> Iterator[tuple[int, int, tuple[Output, ...]]]:
        """Yield each of ``states``, with the next state and the outputs after ``event``."""
        # Most of these states differ only in fields that the step does not read.
        mask, known = 0, dict[Code, Branch]()
        for state in states:
            if (branch := known.get(self._codes[state] & mask)) is None:
                transition = self._find_transition(state, event)
                if transition.uses_pools:
                    yield from super().list_results(event, [state])
                    continue
                if transition.mask & ~mask:
                    mask, known = mask | transition.mask, {}
                branch = known[self._codes[state] & mask] = transition.branches[0]
            yield state, self._follow(state, branch), branch.outputs

    def find_awaited(self, state: int) -> Hashable:
        """Return a number for all that the rules of a round read of a state."""
        code = self._codes[state]
        for mask, known in self._awaited.items():
            if (number := known.get(code & mask)) is not None:
                return number
        mask = self.steps.find_reads(self.states.values[state], self._read_awaited)
        number = self._kinds_of_awaited.number(super().find_awaited(state))
        self._awaited.setdefault(mask, {})[code & mask] = number
        return number

    def try_lies(self, state: int, lies: Sequence[int]) -> TriedLies:
        """Return the ``lies`` that count in ``state``: those with results, and the noted ones."""
        code, numbers = self._codes[state], self._numbers
        groups = self._groups.get(key := (code & _OF_STAGE, id(lies)))
        if groups is None:
            self._lists[id(lies)] = lies  # No other list may get its identity.
            groups = self._groups[key] = self._group_lies(state, lies)
        loud, noted = [], {}
        for group in groups:
            counting = group.known.get(code & group.read) or self._try_group(state, group)
            loud += counting.loud
            for lie, kept, written, branch in counting.writing:
                after = numbers.get(code & kept | written)
                if after != state:
                    noted[lie] = self._follow(state, branch) if after is None else after
        count_work(1 + len(loud) + len(noted))
        self._noted[state, id(lies)] = noted
        return loud, noted

    def transitions(self) -> Iterator[tuple[int, int]]:
        """Yield each known step that changes a state, as (state, next state)."""
        yield from super().transitions()
        for (state, _), noted in self._noted.items():
            yield from ((state, after) for after in noted.values())

    def may_count(self, state: int, event: int) -> bool:
        """Return False if ``step`` ignores an event after reading only node, view and sample."""
        key = self._codes[state] & _OF_STAGE, event
        if (may := self._may_count.get(key)) is None:
            transition = self._find_transition(state, event)
            acts = any(one.writes or one.has_results for one in transition.branches)
            may = acts or transition.uses_pools or not transition.read <= STAGE
            self._may_count[key] = may
        return may

    def _group_lies(self, state: int, lies: Sequence[int]) -> list[_LieGroup]:
        """Group the lies that the stage does not rule out; those of a type read much the same."""

        def name_type(lie: int) -> str:
            return type(cast("Received", self.events.values[lie]).message).__name__

        left = [lie for lie in self._while_in_time(lies) if self.may_count(state, lie)]
        return [_LieGroup(some) for _, some in groupby(sorted(left, key=name_type), name_type)]

    def _while_in_time(self, lies: Iterable[int]) -> Iterator[int]:
        for number, lie in enumerate(lies, 1):
            if self._may_stop and number % _LIES_BETWEEN_CHECKS == 0:
                check_clock()
            yield lie

    def _try_group(self, state: int, group: _LieGroup) -> _Counting:
        counting, read = _Counting([], []), set[int]()
        for lie in self._while_in_time(group.lies):
            transition = self._find_transition(state, lie)
            read |= transition.read
            branch, *others = transition.branches
            if transition.uses_pools:  # The memory checks what it overwrites.
                read.update(place for one in transition.branches for place, _ in one.writes)
            if others or branch.has_results:
                counting.loud.append(lie)
            elif branch.writes:
                counting.writing.append((lie, branch.kept, branch.written, branch))
        if (mask := mask_of(read)) & ~group.read:
            group.read |= mask
            group.known.clear()
        group.known[self._codes[state] & group.read] = counting
        return counting

    def is_stale(self, state: int, message: int) -> bool:
        """Return whether ``message`` has no effect in ``state``, nor in any later one."""
        if not self.steps.goes_forward:
            return False
        key = self._codes[state] & _OF_STAGE, message
        if (is_stale := self._stale.get(key)) is None:
            run, now = self._run, self.states.values[state]
            end = run.start_view + cast("int", run.views) * len(run.predicted)
            is_stale = self._stale[key] = all(
                self._ignored_from(now.node, now.view, sample, message, end)
                for sample in range(now.sample, len(run.predicted) + 1)
            )
        return is_stale

    def _find_ignored_from(self, node: int, view: int, sample: int, event: int, end: int) -> bool:
        return self.steps.is_ignored_from(node, view, sample, self.events.values[event], end)
