"""Random runs that go phase by phase: view by view, ballot by ballot, or round by round.

Uniform runs hardly ever reach a second decision.  Here an :class:`Adversary` draws a plan for each
phase, which says whom its messages reach, as in Twins (S. Bano et al., 2021).  The nodes take turns
to get all that reaches them.  Only when they have come to rest does a timer expire, or the
adversary relent.

Liars try bold lies before plain ones.  The shipped rules refuse these at little cost, and the run
goes on as if they had not been told.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, RoundEnded
from poqi_core.messages.message_types import EVIDENCE_MESSAGES, LABEL_MESSAGES, Message, Relay
from poqi_core.node.state import NodeState, finished
from poqi_core.node.step_outputs import IgnoredEvent, Send
from poqi_core.protocols.running_timers import added_timers, collection_timer, time_out
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.effects import is_only_answered

_KINDS = (*LABEL_MESSAGES, *EVIDENCE_MESSAGES, Relay)

_ADDED_EARLY = 0.4
"""The probability with which an added timer expires before the other timers."""
_MOST_REPEATS = 3
"""How often one lie or timer may have an effect on a node.  Edited rules may never tire of it."""


class Timing(Enum):
    """When a message of the asynchronous network arrives."""

    NOW = "at the receiver's next turn"
    LATE = "once the nodes are at rest, and leaders have stopped collecting"
    WITHHELD = "not until the adversary relents"
    NEVER = "not in this run"


class Adversary:
    """The liars and the network of a run.  This base class tells no lie, and delays nothing.

    Attributes:
        liars: the faulty nodes, if they can send anything.
    """

    def __init__(self, instance: Instance, inputs: Inputs, random: Random) -> None:
        self.instance, self.inputs, self.random = instance, inputs, random
        self.config = instance.config
        self.liars = instance.byzantine if instance.fault.forges else ()

    def lies(self, state: NodeState) -> Iterable[Received]:
        """Return what the liars tell a node in ``state``; impossible lies do not arrive."""
        return ()

    def arrival(self, state: NodeState, message: Message) -> Timing:
        """Return when an honest message reaches a node in ``state``."""
        return Timing.NOW

    def observe(self, executed: ExecutedStep) -> None:
        """Learn from a step, which the liars see whole."""

    def end_round(self) -> None:
        """Learn that a lock-step round is over."""

    def lets_time_out(self, state: NodeState) -> bool:
        """Return whether the view or ballot of a node in ``state`` may time out now."""
        return True

    def has_had_its_time(self, states: Mapping[int, NodeState]) -> bool:
        """Return whether the adversary relents before the next time-out."""
        return False

    def relent(self, states: Mapping[int, NodeState]) -> bool:
        """Let through what keeps the nodes at rest; return False if nothing is left to give."""
        return False

    def some(self, nodes: Sequence[int], *sizes: int) -> list[int]:
        """Draw some of ``nodes``; their number is one of ``sizes``, or any."""
        size = self.random.choice((*sizes, self.random.randint(0, len(nodes))))
        return self.random.sample(nodes, max(0, min(size, len(nodes))))


def play_by_phases(player: Player, adversary: Adversary) -> None:
    """Play a run to its end."""
    _PhasedRun(player, adversary).play()


class _PhasedRun:
    def __init__(self, player: Player, adversary: Adversary) -> None:
        self._player, self._adversary, self._random = player, adversary, adversary.random
        self._execution, self._states = player.execution, player.execution.states
        self._config, instance = player.execution.run.config, adversary.instance
        self._nodes = self._random.sample(instance.honest, len(instance.honest))
        kinds = self._random.sample(_KINDS, len(_KINDS))
        self._places: dict[type, int] = {kind: place for place, kind in enumerate(kinds)}
        self._in_transit: dict[int, list[Received]] = {node: [] for node in self._nodes}
        self._has_added_timers = instance.safeguards.has_other_timers
        self._repeats = Counter[tuple[int, Event]]()

    def play(self) -> None:
        go_on = self._asynchronously if self._execution.rounds is None else self._in_rounds
        while not self._player.is_cut_off and go_on():
            pass

    def _asynchronously(self) -> bool:
        """Do the first thing that moves the run on; return False if there is none."""
        if self._sweep(Timing.NOW) or self._expire_added(_ADDED_EARLY):
            return True
        if self._expire(collection_timer) or self._sweep(Timing.LATE):
            return True
        self._judge()
        adversary, states = self._adversary, self._states
        if adversary.has_had_its_time(states) and adversary.relent(states):
            return True
        return self._expire(time_out) or self._expire_added(1) or adversary.relent(states)

    def _in_rounds(self) -> bool:
        """Play a round, in which timers and all honest messages are due; False after the last."""
        before = len(self._player.deliveries)
        self._expire_added(_ADDED_EARLY)
        for node in self._nodes:
            while self._turn(node, [one.event for one in self._execution.pending(node)]):
                pass
            for event in self._list_only_answered(node):
                self._deliver(node, event)
            for delivery in list(self._execution.pending(node)):  # Only the end of the round.
                self._deliver(node, delivery.event)
        has_moved = len(self._player.deliveries) > before
        if not has_moved:
            self._judge()
        self._player.next_round()
        self._adversary.end_round()
        return has_moved or self._adversary.relent(self._states)

    def _list_only_answered(self, node: int) -> list[Event]:
        """Return the due events that only make a node record something; no round waits for them."""
        rounds, state = self._execution.rounds, self._states[node]
        assert rounds is not None
        due = (event for recipient, event, _ in rounds.due() if recipient == node)
        return [event for event in due if is_only_answered(state, *rounds.effect(node, event))]

    def _judge(self) -> None:
        self._player.judge()
        # A run that only the bounds have stopped is not at its end.
        if all(map(self._execution.run.is_within_limits, self._states.values())):
            self._player.judge_end()

    def _sweep(self, latest: Timing) -> bool:
        """Give each node a turn with the messages that arrive by ``latest``."""
        has_moved = False
        for node in self._nodes:
            state, arrival = self._states[node], self._adversary.arrival
            timings = [(one, arrival(state, one.message)) for one in self._in_transit[node]]
            self._in_transit[node] = [one for one, when in timings if when is not Timing.NEVER]
            arrived = [one for one, when in timings if when in (Timing.NOW, latest)]
            has_moved |= self._turn(node, arrived)
        return has_moved

    def _turn(self, node: int, arrived: Sequence[Event]) -> bool:
        """Try the node's input, the lies and ``arrived``, until its view or ballot ends."""
        state = self._states[node]
        if not self._execution.run.is_within_limits(state):
            return False
        has_moved = False
        for event in self._events(state, arrived):
            has_moved |= self._deliver(node, event)
            if _phase(self._states[node]) != _phase(state):
                break
        return has_moved

    def _events(self, state: NodeState, arrived: Sequence[Event]) -> Iterator[Event]:
        """Return the events of a turn.  Each run has its own order of the kinds of messages."""
        adversary = self._adversary
        lies = () if finished(self._config, state) or not adversary.liars else adversary.lies(state)
        events = [*adversary.inputs.events(state), *lies, *arrived]
        events.sort(key=lambda one: self._places.get(type(getattr(one, "message", None)), -1))
        return (event for event in events if not isinstance(event, RoundEnded))

    def _expire(self, timer: Callable[[Config, NodeState], Event]) -> bool:
        """Let a timer expire at all nodes, or now and then at one; return whether any reacts."""
        has_moved, is_enough = False, self._random.random() < 0.2
        for node in self._random.sample(self._nodes, len(self._nodes)):
            state = self._states[node]
            if timer is not time_out or self._adversary.lets_time_out(state):
                has_moved |= self._deliver(node, timer(self._config, state))
            if has_moved and is_enough:
                break
        return has_moved

    def _expire_added(self, chance: float) -> bool:
        """Let each added timer expire with this ``chance``, if it can; return whether any has."""
        has_moved = False
        for node in self._nodes if self._has_added_timers else ():
            for timer in added_timers(self._config, self._states[node]):
                has_moved |= self._random.random() < chance and self._deliver(node, timer)
        return has_moved

    def _deliver(self, node: int, event: Event) -> bool:
        """Deliver ``event`` if it is possible and has an effect; return whether it was."""
        effect = self._player.effect(node, event)
        first = effect[1][0]
        is_honest = isinstance(event, Received) and event.sender in self._states
        if is_honest and not (isinstance(first, IgnoredEvent) and not first.reason.lasts):
            self._in_transit[node] = [one for one in self._in_transit[node] if one is not event]
        if isinstance(first, IgnoredEvent) and effect[0] is self._states[node]:
            return False
        is_due = is_honest or (self._execution.rounds is not None and not _is_message(event))
        if not is_due and self._repeats[node, event] >= _MOST_REPEATS:
            return False
        executed = self._player.take(node, event, effect)
        if executed is None:
            return False
        if not is_due:
            self._repeats[node, event] += 1
        self._adversary.observe(executed)
        for output in executed.outputs if self._execution.rounds is None else ():
            if isinstance(output, Send):
                for recipient in self._in_transit.keys() & output.recipients:
                    self._in_transit[recipient].append(Received(node, output.message))
        return True


def _is_message(event: Event) -> bool:
    return isinstance(event, Received)


def _phase(state: NodeState) -> tuple[int, int, int]:
    return state.sample, state.view, state.ballots.ballot
