"""Search the runs of the network ``ordered``, breadth first.

Cases that differ only in their predictions pass through many of the same states.  So they are
searched together: each state has a bit mask of the cases that reach it, and a round that hands out
samples splits that mask by their labels.  Each case keeps exactly its own states.

The search leaves out two kinds of lies:

- A lie that has no effect on any node at once.  Such a lie could only wait at the nodes.
- A prepare or commit that a node only counts, until an honest node is in the same tally.  Liars
  alone are no quorum, so the lie can as well come then.  This is the one *reduction*.

For edited rules that is only tested, so with liars the search can only seek a violation.  The steps
come from the memory, which also tells what a node ignores for good.
"""

from collections import OrderedDict, defaultdict
from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, check_budget, count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.adversary.ordered_rounds import Move, OrderedRounds, Packet, World
from poqi_checker.poqi_protocol.adversary.ordered_runs import fits_a_trace
from poqi_checker.poqi_protocol.all_nodes.dropped_copies import with_every_copy
from poqi_checker.poqi_protocol.all_nodes.equal_messages import find_counted_copy
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.postponed_votes import find_voters, is_only_counted
from poqi_checker.poqi_protocol.all_nodes.premises import can_postpone_votes
from poqi_checker.poqi_protocol.all_nodes.records import Facts
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.all_nodes.shared_rules import WORK_OF_AN_EVENT, SharedRules
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.history import Record
from poqi_core.interning import Numbering
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.properties import Property
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import KeyedNumbering


class _State(NamedTuple):
    """A world, and the number of each node's record."""

    world: World
    records: tuple[int, ...]


class OrderedSearch:
    """The search of some cases, which have the same faulty nodes and the same labels for liars.

    Attributes:
        violations: the name of each violated property -> a case, and its run up to the whole move
            that violates the property.
        transitions: the number of moves so far.
    """

    def __init__(
        self, cases: Sequence[Instance], properties: Sequence[Property], *, reduces: bool = True
    ) -> None:
        """Prepare the search; ``reduces=False`` is the plain way, against which it is tested."""
        self.violations: dict[str, tuple[Instance, Run]] = {}
        self.transitions = 0
        self._cases, self._properties = cases, properties
        first, config = cases[0], cases[0].config
        has_few_liars = first.fault.forges and 0 < len(first.byzantine) < config.quorum
        # The tests of the premise have few of the values of a field that liars vary, and
        # only the shipped timers.
        is_usual = not (first.read_fields or first.safeguards.has_other_timers)
        self._reduces = reduces and has_few_liars and is_usual and can_postpone_votes(config)
        self._rules = RememberedRules(first.run("rounds", ()))
        self._rounds = OrderedRounds(self._rules, first.honest)
        self._observers = [RecordObserver(case, properties) for case in cases]
        self._recorder = self._observers[0].recorder
        self._records: Numbering[Record] = KeyedNumbering()
        self._start = _State(
            self._rounds.start, (self._records.number(Record()),) * len(first.honest)
        )
        self._origins: dict[_State, list[tuple[int, _State]]] = {}
        """State -> some cases, and the state from which these have first reached it."""
        self._judged: dict[tuple[tuple[int, ...], bool], int] = defaultdict(int)
        self._is_cut_off = False
        self._without_trace: set[Property] = set()
        self._lacking_copies: set[Property] = set()
        self._events = NodeEvents(first, self._rules, byzantine_messages)
        self._lies = cache(self._list_lies)
        self._split = cache(self._split_cases)
        self._observe = cache(self._extend_record)

    def explore(self, budget: Budget) -> None:
        """Search until all states are visited, or all properties are violated.

        Raises:
            ExhaustedError: the budget is used up; the violations so far are kept.
        """
        every_case = (1 << len(self._cases)) - 1
        self._judge(self._start, every_case, is_stuck=False)
        reached = {self._start: every_case}
        queue = OrderedDict(reached)
        while queue and len(self.violations) < len(self._properties):
            if self._rounds.has_met_round_end:
                return
            state, cases = queue.popitem(last=False)
            known = len(reached)
            moves = self._list_moves(state, cases)
            for move, some in moves:
                after = self._state_after(state, move)
                self.transitions += 1
                count_work(WORK_OF_AN_EVENT * len(after.records))
                if move.begins_round and after == state:
                    self._judge_rest(state, some & ~self._find_waking(state, moves))
                elif new := some & ~reached.get(after, 0):
                    reached[after] = reached.get(after, 0) | new
                    queue[after] = queue.get(after, 0) | new
                    self._origins.setdefault(after, []).append((new, state))
                    self._judge(after, new, is_stuck=False)
            if not (budget.count(0) and budget.spend(len(reached) - known, 0)):
                raise ExhaustedError

    def list_findings(self, entry: Property) -> dict[Instance, Status]:
        """Return the result of each case, for a property that a whole search has not violated."""
        if self._rounds.has_met_round_end:
            return dict.fromkeys(self._cases, Status.COUNTS_ROUNDS)
        if entry in self._lacking_copies or find_counted_copy(self._rules):
            return dict.fromkeys(self._cases, Status.SENT_TWICE)
        if entry in self._without_trace:
            return dict.fromkeys(self._cases, Status.UNFINISHED)
        if self._recorder.is_abridged:
            return dict.fromkeys(self._cases, Status.RECORDS_AGAIN)
        if entry.when_stuck and (self._is_cut_off or not self._rules.are_runs_finite()):
            return dict.fromkeys(self._cases, Status.BEYOND)
        if self._is_cut_off and self._cases[0].must_suffice:
            return dict.fromkeys(self._cases, Status.BEYOND)
        findings = {}
        for case, observer in zip(self._cases, self._observers, strict=True):
            is_tested = entry.name in observer.could_fail and entry.premise(
                case.predicted_by_honest
            )
            findings[case] = Status.HOLDS if is_tested else Status.VACUOUS
        return findings

    # The moves

    def _list_moves(self, state: _State, cases: int) -> list[tuple[Move, int]]:
        """Return each move, with those of the ``cases`` in which it is possible."""
        rounds, world = self._rounds, state.world
        moves = [(rounds.deliver(world, index), cases) for index in rounds.list_deliverable(world)]
        if not world.due:
            awaited = tuple(awaited_sample(rounds.state_of(node)) for node in world.nodes)
            for rules, alike in self._split(awaited):
                if cases & alike:
                    moves += [(one, cases & alike) for one in rounds.list_beginnings(world, rules)]
        if state == self._start:
            return moves
        lies = {lie for node in world.nodes for lie in self._lies(node.state)}
        return moves + [(rounds.broadcast(world, lie), cases) for lie in sorted(lies)]

    def _split_cases(self, awaited: tuple[int | None, ...]) -> list[tuple[SharedRules, int]]:
        """Group the cases by the labels of the ``awaited`` samples; each group has its rules."""
        groups: dict[tuple[int | None, ...], int] = defaultdict(int)
        first = self._cases[0]
        due = [
            (sample, node)
            for sample, node in zip(awaited, first.honest, strict=True)
            if sample is not None and sample < len(first.predicted)
        ]
        for index, case in enumerate(self._cases):
            groups[tuple(case.predicted[sample][node] for sample, node in due)] |= 1 << index
        runs = {
            mask: self._cases[mask.bit_length() - 1].run("rounds", ()) for mask in groups.values()
        }
        return [(self._rules.with_predictions_of(run), mask) for mask, run in runs.items()]

    def _list_lies(self, state: int) -> list[int]:
        """Return the lies that are broadcast for the sake of a node in ``state``."""
        if not self._rules.is_within_limits(state):
            return []
        loud, noted = self._events.tried(state)
        states, events = self._rules.states.values, self._rules.events.values
        return loud + [
            lie
            for lie, after in noted.items()
            if not self._can_come_later(states[state], states[after], events[lie])
        ]

    def _can_come_later(self, before: NodeState, after: NodeState, lie: Event) -> bool:
        """Return whether the node only counts ``lie``, in a tally without an honest node."""
        if not (self._reduces and is_only_counted(before, after, lie)):
            return False
        voters = find_voters(before, lie)
        return not any(voters >> node & 1 for node in self._cases[0].honest)

    def _state_after(self, state: _State, move: Move) -> _State:
        world, records = move.world, list(state.records)
        for place, before, event in move.steps:
            records[place] = self._observe(records[place], before, event)
        due, sent = self._heeded(world, world.due), self._heeded(world, world.sent)
        return _State(World(world.nodes, due, sent), tuple(records))

    def _heeded(self, world: World, packets: tuple[Packet, ...]) -> tuple[Packet, ...]:
        """Return ``packets`` without those that all their recipients ignore."""
        kept = []
        for packet in packets:
            for place in packet.places:
                if not self._events.is_stale(world.nodes[place].state, packet.event):
                    kept.append(packet)
                    break
        return tuple(kept)

    def _extend_record(self, record: int, state: int, event: int) -> int:
        effect = self._rules.effect(state, event)
        after = self._rules.states.values[effect.state]
        facts = Facts(effect.outputs, after, effect.state == state)
        return self._records.number(self._recorder.extend(self._records.values[record], facts))

    # The properties

    def _find_waking(self, state: _State, moves: Sequence[tuple[Move, int]]) -> int:
        """Return the cases in which some timer still changes ``state``."""
        waking = 0
        for move, cases in moves:
            if move.begins_round and self._state_after(state, move) != state:
                waking |= cases
        return waking

    def _judge_rest(self, state: _State, cases: int) -> None:
        """Judge a state in which nothing happens without a further lie."""
        if not cases or self._rounds.has_met_round_end:
            return
        if self._rounds.is_within_limits(state.world):
            self._judge(state, cases, is_stuck=True)
        else:
            self._is_cut_off = True

    def _judge(self, state: _State, cases: int, *, is_stuck: bool) -> None:
        new = cases & ~self._judged[state.records, is_stuck]
        self._judged[state.records, is_stuck] |= new
        while new:
            check_budget()
            index = new.bit_length() - 1
            new ^= 1 << index
            case, records = self._cases[index], [self._records.values[one] for one in state.records]
            broken = set(self._observers[index].broken(records, stuck=is_stuck)) - {
                *self.violations
            }
            for entry in self._properties:
                if entry.name in broken and entry.premise(case.predicted_by_honest):
                    run = self._rebuild_run(state, index)
                    if self._rules.doubled and with_every_copy(run, entry) != run:
                        self._lacking_copies.add(entry)
                        continue
                    if self._recorder.is_abridged and not violates(run, entry):
                        continue
                    if fits_a_trace(run, entry):
                        self.violations[entry.name] = case, run
                    else:
                        self._without_trace.add(entry)

    def _rebuild_run(self, state: _State, index: int) -> Run:
        """Return the run in which the case with this ``index`` has reached ``state``."""
        case, moves = 1 << index, []
        while state != self._start:
            before = next(origin for cases, origin in self._origins[state] if cases & case)
            possible = (move for move, _ in self._list_moves(before, case))
            moves.append(next(one for one in possible if self._state_after(before, one) == state))
            state = before
        number, deliveries = -1, []
        for move in reversed(moves):
            number += move.begins_round
            deliveries += [Delivery(*pair, number) for pair in self._rounds.list_events(move)]
        return self._cases[index].run("rounds", tuple(deliveries))
