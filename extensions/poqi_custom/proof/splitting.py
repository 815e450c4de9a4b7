"""Rule out violations by splitting runs into those in which a fact becomes true, and the others.

In a real run each process takes one path through its automaton.  A *group* of runs keeps the steps
that can lie on these paths.  If processes could still end in states that violate a property, the
checker works out which facts that needs.  Usually two of them exclude each other, such as two votes
in one view, and the group is split on one of these.
"""

from collections.abc import Callable, Collection, Sequence
from hashlib import sha256
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_checker.budget import count_work
from poqi_core.interning import Numbering
from poqi_custom.proof.automata import SIGNATURE, Alternatives, Automata, with_alternative
from poqi_custom.proof.effects import Call

type Numbers = NDArray[np.int64]
type Bits = NDArray[np.uint64]

_NEVER = 1 << 40
"""The time of a state that is not reached."""
_WORD = 64


class Steps(NamedTuple):
    """Steps of any processes, as the numbers of states and of rules."""

    sources: Numbers
    rules: Numbers
    targets: Numbers

    def only(self, chosen: NDArray[np.bool_] | Numbers) -> Steps:
        """Return the chosen steps."""
        return Steps(self.sources[chosen], self.rules[chosen], self.targets[chosen])


class RunGroup(NamedTuple):
    """The runs that consist of some ``steps``, and in which the ``facts`` become true."""

    steps: Steps
    facts: tuple[int, ...] = ()


class Violations(NamedTuple):
    """The ways in which processes can violate properties.

    Attributes:
        looks: for each state, a number for what properties see of it; no two processes share one.
        ends: a row for each violation, with a look for each process.
        rest: for violations of liveness, in whose states the processes stay forever.  It gets a
            state's number and the arguments of :meth:`.Rest.sent_in`, and returns the same.
    """

    looks: Numbers
    ends: Numbers
    rest: Callable[[int, Collection[int], Callable[[int], bool]], list[int] | None] | None = None


class SuspectMove(NamedTuple):
    """A step in a suspicion, from state to state of the process with the index ``owner``."""

    owner: int
    source: int
    facts: frozenset[int]
    target: int


class Suspicion(NamedTuple):
    """A violation that no further group rules out, with the moves that seem to lead to it."""

    moves: list[SuspectMove]


class _Reached(NamedTuple):
    """What can happen in a group, and how it happens first.

    Attributes:
        steps: the possible steps, sorted by the time at which they become possible.
        times: the time of each state.
        by_state, by_fact: the index of the first step that leads to a state, or to a fact.
        by_rule: the index of the first clause that enables a rule.
    """

    steps: Steps
    times: Numbers
    by_state: Numbers
    by_fact: Numbers
    by_rule: Numbers


def _padded(rows: Sequence[Sequence[int]], filler: int) -> Numbers:
    width = max(map(len, rows), default=0) or 1
    filled = [[*row, *[filler] * (width - len(row))] for row in rows]
    return np.array(filled, np.int64).reshape(len(rows), width)


def _count_pass(steps: int) -> None:
    """Count the work of one pass of NumPy over so many steps."""
    count_work(20 + steps // 64)


def _spread(bits: Bits, sources: Numbers, targets: Numbers, added: Bits) -> Bits:
    """Let the ``bits`` of states flow along steps, each of which has ``added`` ones."""
    while True:
        _count_pass(len(sources))
        flowing = bits[sources] | added
        (new,) = np.nonzero(flowing & ~bits[targets])
        if not len(new):
            return bits
        np.bitwise_or.at(bits, targets[new], flowing[new])


def _clauses(
    calls: dict[Call, Alternatives], needs: dict[Call, tuple[int, ...]]
) -> frozenset[tuple[int, ...]]:
    """Return the sets of facts with which one of some ``calls`` can take a step."""
    plain, with_logs = set[tuple[int, ...]](), dict[tuple[int, ...], Alternatives]()
    for call, alternatives in calls.items():
        for more in alternatives:
            if more:
                known = with_logs.get(needs[call], frozenset())
                with_logs[needs[call]] = with_alternative(known, more)
            else:
                plain.add(needs[call])
    found = ((*own, *sorted(more)) for own, several in with_logs.items() for more in several)
    return frozenset([*plain, *found])


class Graph:
    """The automata of all processes as arrays.

    A *clause* is a rule with the facts that one of its calls needs.  The fact -1 is always true.

    Attributes:
        states: the state with each number, and ``owners`` the index of its process.
        whole: the group of all runs.
    """

    def __init__(self, automata: Automata) -> None:
        self.states = [state for automaton in automata.automata for state in automaton.states]
        sizes = [len(automaton.states) for automaton in automata.automata]
        self.owners = np.repeat(np.arange(len(sizes)), sizes)
        self._unborn = np.cumsum([0, *sizes[:-1]])
        labels: Numbering[tuple[frozenset[int], frozenset[tuple[int, ...]]]] = Numbering()
        columns: tuple[list[int], list[int], list[int]] = [], [], []
        for automaton, first in zip(automata.automata, self._unborn.tolist(), strict=True):
            numbers = {state: first + number for state, number in automaton.states.items()}
            needs = dict[Call, tuple[int, ...]]()
            for context in automaton.contexts:
                sources = [numbers[state] for state in context.states] if context.rules else []
                for rule, calls in context.rules.items():
                    for call in calls.keys() - needs.keys():
                        needs[call] = automata.needs(automaton.process, call)
                    keeps, sets, facts = rule
                    columns[0].extend(sources)
                    label = labels.number((facts, _clauses(calls, needs)))
                    columns[1].extend([label] * len(sources))
                    columns[2].extend([numbers[state & keeps | sets] for state in context.states])
        self._facts = len(automata.facts) + 1
        senders = [automaton.process for automaton in automata.automata]
        self._senders = [senders.index(fact[0]) for fact in automata.facts.values]
        self._of_logs = {at for at, it in enumerate(automata.facts.values) if it[1] < SIGNATURE}
        """The facts about logs, which follow from the others, so that no group is split on them."""
        self._implied: dict[int, frozenset[int]] = {}
        """A fact -> those that each step makes together with it, as in a broadcast."""
        for facts, _ in labels.values:
            for fact in facts:
                self._implied[fact] = self._implied.get(fact, facts) & facts
        self._made = _padded([sorted(facts) for facts, _ in labels.values], -1)
        clauses = [
            (rule, it) for rule, label in enumerate(labels.values) for it in sorted(label[1])
        ]
        self._enabled = np.array([rule for rule, _ in clauses], np.int64)
        self._needed = _padded([needs for _, needs in clauses], -1)
        steps = Steps(*(np.array(column, np.int64) for column in columns))
        count_work(len(steps.rules) // 2)
        is_useful = (steps.sources != steps.targets) | (self._made[steps.rules, 0] >= 0)
        self.whole = RunGroup(steps.only(is_useful))

    def digest(self, violations: Violations) -> bytes:
        """Return bytes that are the same only for the same graph with the same violations."""
        arrays = *self.whole.steps, self._made, self._enabled, self._needed, *violations[:2]
        return sha256(b"".join(repr(it.shape).encode() + it.tobytes() for it in arrays)).digest()

    def may_cycle(self) -> NDArray[np.bool_]:
        """Return, for each state, whether it is on a cycle of several states, or between two."""
        sources, _, targets = self.whole.steps
        is_kept = sources != targets
        while True:
            _count_pass(len(sources))
            sources, targets = sources[is_kept], targets[is_kept]
            has_next, has_previous = np.zeros((2, len(self.states)), np.bool_)
            has_next[sources], has_previous[targets] = True, True
            is_kept = has_previous[sources] & has_next[targets]
            if is_kept.all():
                return np.logical_and(has_next, has_previous)

    def _reached(self, steps: Steps) -> _Reached:
        times = np.full(len(self.states), _NEVER)
        by_state, by_fact = np.full(len(self.states), -1), np.full(self._facts, -1)
        by_rule = np.full(len(self._made), -1)
        times[self._unborn], by_fact[-1] = 0, 0
        is_reached, is_enabled = times == 0, by_rule >= 0
        left, taken, count = np.arange(len(steps.rules)), list[Numbers](), 0
        sources, rules, has_new_facts = steps.sources, steps.rules, True
        is_used = np.zeros(len(by_rule), np.bool_)
        is_used[rules] = True
        (clauses,) = np.nonzero(is_used[self._enabled])
        while True:
            if has_new_facts:
                clauses = clauses[~is_enabled[self._enabled[clauses]]]
                met = clauses[(by_fact[self._needed[clauses]] >= 0).all(1)][::-1]
                by_rule[self._enabled[met]], is_enabled[self._enabled[met]] = met, True
            _count_pass(len(sources))
            is_possible = is_reached[sources] & is_enabled[rules]
            now = left[is_possible]
            if not len(now):
                order = np.concatenate([now, *taken])
                return _Reached(steps.only(order), times, by_state, by_fact, by_rule)
            left, sources, rules = (it[~is_possible] for it in (left, sources, rules))
            indices, count = np.arange(count, count + len(now)), count + len(now)
            taken.append(now)
            targets = steps.targets[now]
            is_new = ~is_reached[targets]
            targets = targets[is_new]
            times[targets], by_state[targets], is_reached[targets] = (
                len(taken),
                indices[is_new],
                True,
            )
            facts = self._made[steps.rules[now]]
            rows, columns = np.nonzero(by_fact[facts] < 0)
            by_fact[facts[rows, columns]], has_new_facts = indices[rows], bool(len(rows))

    def _around(self, steps: Steps, facts: Sequence[int], goals: Bits) -> tuple[Bits, Bits, Bits]:
        """Return which of at most 64 ``facts`` can become true on a path, as a bit for each.

        The arrays are for the paths to each state, for each step alone, and for the paths through
        each step.  The last also have the bits of the ``goals`` to which they can lead.
        """
        of_fact = np.zeros(self._facts, np.uint64)
        of_fact[list(facts)] = np.uint64(1) << np.arange(len(facts), dtype=np.uint64)
        made = np.bitwise_or.reduce(of_fact[self._made], 1)[steps.rules]
        before = _spread(np.zeros_like(goals), steps.sources, steps.targets, made)
        after = _spread(goals, steps.targets, steps.sources, made)
        return before, made, before[steps.sources] | made | after[steps.targets]

    def _masks(self, facts: Sequence[int]) -> Bits:
        """Return, for each state, the bits of those ``facts`` that its process makes true."""
        masks = [0] * len(self._unborn)
        for bit, fact in enumerate(facts):
            masks[self._senders[fact]] |= 1 << bit
        return np.array(masks, np.uint64)[self.owners]

    def _narrowed(self, group: RunGroup) -> tuple[_Reached, Numbers]:
        """Drop the steps that no run of a group has; also return when a run can end in a state."""
        steps, facts = group.steps, group.facts[-_WORD:]
        wanted, reached = self._masks(facts), None
        while True:
            before, _, through = self._around(steps, facts, np.zeros_like(wanted))
            is_kept = (wanted[steps.sources] & ~through) == 0
            if reached is not None and is_kept.all():
                return reached, np.where((wanted & ~before) == 0, reached.times, _NEVER)
            reached = self._reached(steps.only(is_kept))
            steps = reached.steps

    def _needs(self, reached: _Reached, ends: Sequence[int]) -> tuple[list[int], set[int]]:
        """Return the facts, early ones first, and the steps that first lead to states ``ends``."""
        facts, seen = set[int](), {-1}
        waiting = [int(reached.by_state[state]) for state in ends]
        while waiting:
            step = waiting.pop()
            if step not in seen:
                seen.add(step)
                waiting.append(int(reached.by_state[reached.steps.sources[step]]))
                needed = set(self._needed[reached.by_rule[reached.steps.rules[step]]].tolist())
                waiting += [int(reached.by_fact[fact]) for fact in needed - {-1}]
                facts |= needed - {-1}
        return sorted(facts, key=lambda fact: (reached.by_fact[fact], fact)), seen - {-1}

    def _doubtful(self, steps: Steps, facts: Sequence[int], goals: NDArray[np.bool_]) -> int:
        """Return the first fact that excludes another one or the ``goals``, or else the first."""
        facts, goal = facts[: _WORD - 1], np.uint64(1 << _WORD - 1)
        _, made, through = self._around(steps, facts, np.where(goals, goal, np.uint64(0)))
        (making,) = np.nonzero(made)
        made, through = made[making], through[making]
        wanted = self._masks(facts)[self._unborn] | goal
        for bit, fact in enumerate(facts):
            beside = np.bitwise_or.reduce(through[made & np.uint64(1 << bit) != 0])
            if wanted[self._senders[fact]] & ~beside:
                return fact
        return facts[0]

    def examine(self, group: RunGroup, violations: Violations) -> Sequence[RunGroup] | Suspicion:
        """Return the groups into which a group is split; none if it has no violation."""
        reached, times = self._narrowed(group)
        (possible,) = np.nonzero(times < _NEVER)
        possible = possible[np.argsort(-times[possible], kind="stable")][::-1]
        required = frozenset[int]().union(*(self._implied[fact] for fact in group.facts))
        earliest, sent = self._earliest(possible, violations, required, reached)
        ends = earliest[violations.ends]
        ends = ends[(ends >= 0).all(1)]
        if not len(ends):
            return ()
        end = ends[times[ends].sum(1).argmin()]
        facts, used = self._needs(reached, end)
        if violations.rest is not None:
            # What is sent on the way may keep another process from resting.
            made = self._made[reached.steps.rules[sorted(used)]].ravel().tolist()
            facts += [*made, *(fact for state in end.tolist() for fact in sent[state])]
        known = {-1, *required, *self._of_logs}
        facts = [fact for fact in dict.fromkeys(facts) if fact not in known]
        if not facts:
            return self._suspicion(reached, end, used)
        goals = np.isin(violations.looks, violations.looks[end]) & (times < _NEVER)
        fact, steps = self._doubtful(reached.steps, facts, goals), reached.steps
        without = steps.only(~(self._made == fact).any(1)[steps.rules])
        return RunGroup(without, group.facts), RunGroup(steps, (*group.facts, fact))

    @staticmethod
    def _earliest(
        possible: Numbers, violations: Violations, required: frozenset[int], reached: _Reached
    ) -> tuple[Numbers, dict[int, list[int]]]:
        """Return, for each look, the first of the ``possible`` states in which a run can end.

        That is -1 if there is none.  Also return what is sent while a process rests in these.
        """
        earliest, sent = np.full(violations.looks.max() + 1, -1), dict[int, list[int]]()
        if violations.rest is None:
            earliest[violations.looks[possible[::-1]]] = possible[::-1]
            return earliest, sent
        is_possible = (reached.by_fact >= 0).tolist()
        for state in possible[np.isin(violations.looks[possible], violations.ends)].tolist():
            look = violations.looks[state]
            if earliest[look] < 0:
                facts = violations.rest(state, required, is_possible.__getitem__)
                if facts is not None:
                    earliest[look], sent[state] = state, facts
        return earliest, sent

    def _suspicion(self, reached: _Reached, ends: Sequence[int], used: set[int]) -> Suspicion:
        """Return the ways to the states ``ends``, and the ``used`` steps that only send."""
        sources, rules, targets = reached.steps
        chosen = {step for step in used if sources[step] == targets[step]}
        for state in ends:
            step = reached.by_state[state]
            while step >= 0:
                chosen.add(step)
                step = reached.by_state[sources[step]]
        moves = [
            SuspectMove(
                int(self.owners[sources[step]]),
                self.states[sources[step]],
                frozenset(self._made[rules[step]].tolist()) - {-1},
                self.states[targets[step]],
            )
            for step in sorted(chosen)
        ]
        return Suspicion(moves)
