"""Turn a suspicion into a real run, with the steps of a search and the lies that it knows."""

from collections.abc import Collection, Iterator
from itertools import count

from poqi_checker.system import Observer, ProcessDelivery, ViolatingRun
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import START, ProcessEvent, ProcessState, has_failed
from poqi_custom.proof.automata import FAILED, UNBORN, Automata
from poqi_custom.proof.splitting import SuspectMove, Suspicion
from poqi_custom.steps.step import HandlerSystem


class Witness:
    """A run in the default network that follows the moves of a suspicion as far as it can."""

    def __init__(self, automata: Automata, system: HandlerSystem) -> None:
        self._automata, self._system, self._values = automata, system, automata.values
        self._lies = set(map(Strict, system.network.lies))
        self._sent: dict[Strict, Packet] = {}
        self._states: dict[int, ProcessState] = {}
        self._deliveries: list[ProcessDelivery[ProcessEvent]] = []

    def violation(
        self, suspicion: Suspicion, observer: Observer[Seen, Seen | None], names: Collection[str]
    ) -> ViolatingRun[ProcessEvent] | None:
        """Return the run if it violates one of the properties ``names``, and otherwise None."""
        system, processes = self._system, self._system.processes
        left, places = list[SuspectMove](), {}
        for move in suspicion.moves:
            if move.source != UNBORN:
                left.append(move)
                continue
            states = system.initial(processes[move.owner])
            fitting = [state for state in states if self._fits(move, state, state.unsent)]
            if not fitting:
                return None
            self._states[move.owner], places[move.owner] = fitting[0], move.target
        initial = tuple(self._states[owner] for owner in range(len(processes)))
        for owner, state in enumerate(initial):
            if state.unsent and system.in_scope(processes[owner], state):
                outcome = system.step(processes[owner], state, ProcessEvent(START))
                assert outcome is not None
                self._take(owner, ProcessEvent(START), outcome.state, outcome.sends)
        while True:
            seen = [system.shown_at_first(it, self._states[at]) for at, it in enumerate(processes)]
            for name in observer.broken(seen, stuck=False):
                if name in names:
                    return ViolatingRun(name, tuple(self._deliveries), initial)
            possible = (move for move in left if places[move.owner] == move.source)
            taken = next(filter(self._follows, possible), None)
            if taken is None:
                return None
            left.remove(taken)
            places[taken.owner] = taken.target

    def _events(self, move: SuspectMove) -> Iterator[ProcessEvent]:
        """Yield the events that can happen now, and may make a move."""
        automaton = self._automata.automata[move.owner]
        for cause, number in automaton.calls_between(*move[1:]):
            if isinstance(cause, str):
                yield ProcessEvent(cause)
                continue
            message = Strict(self._values.frozen[number])
            if cause in self._automata.lying and message in self._lies:
                lie = ProcessEvent(
                    packet=Packet(cause, (automaton.process,), message.value), lie=True
                )
                if all(Strict(packet) in self._sent for packet in self._system.needs(lie)):
                    yield lie
            for packet in self._sent.values():
                is_fitting = packet.sender == cause and automaton.process in packet.to
                if is_fitting and Strict(packet.message) == message:
                    yield ProcessEvent(packet=packet)

    def _follows(self, move: SuspectMove) -> bool:
        """Make a move if that is possible now, and return whether it was."""
        process, state = self._system.processes[move.owner], self._states[move.owner]
        for event in self._events(move) if self._system.in_scope(process, state) else ():
            for branch in count():
                outcome = self._system.step(process, state, event._replace(branch=branch))
                if outcome is None:
                    break
                if self._fits(move, outcome.state, outcome.sends):
                    self._take(move.owner, event._replace(branch=branch), *outcome[:2])
                    return True
        return False

    def _fits(self, move: SuspectMove, state: ProcessState, sends: Collection[Packet]) -> bool:
        """Return whether a step that leads to ``state`` and ``sends`` is the move."""
        if has_failed(state.memory):
            return move.target == FAILED
        values, automata = self._values, self._automata
        attributes = tuple((name, values.number(value)) for name, value in state.memory)
        told = {(to, values.blurred(values.number(it.message))) for it in sends for to in it.to}
        wanted = [automata.facts.values[fact][1:] for fact in move.facts]
        is_there = automata.automata[move.owner].packed(attributes) == move.target
        return is_there and all(fact in told for fact in wanted if fact[0] >= 0)

    def _take(
        self, owner: int, event: ProcessEvent, state: ProcessState, sends: Collection[Packet]
    ) -> None:
        self._deliveries.append(ProcessDelivery(self._system.processes[owner], event))
        self._states[owner] = state
        self._sent.update((Strict(packet), packet) for packet in sends)
