"""The end of a partially synchronous run: the network becomes timely, and the liars go on.

The run begins as any asynchronous random run, up to a step that is drawn.  All messages that are on
their way then are lost, and in some runs also those of an outage that follows.  After that, network
and liars keep to habits that are drawn once, so that a run which does not end soon comes back to an
earlier state (:mod:`poqi_core.runs.endless_runs`).
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from random import Random
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.state import NodeState, finished
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.protocols.running_timers import added_timers, time_out
from poqi_core.runs.endless_runs import (
    GlobalState,
    confirmed_shift,
    global_state_of,
    keeps_leaders,
    repeats,
    shift_between,
    split_ballots,
)
from poqi_core.runs.partial_synchrony import COLLECTION, TIMEOUT, MessageInFlight, has_effect
from poqi_core.runs.run import Delivery, Loop, Run

_WORK_OF_A_TICK = 100
_REPETITIONS_OF_A_CANDIDATE = 30
"""How far a loop is tested as it is found; only the one that is reported is tested in full."""

_MOST_FALSE_LOOPS = 2
"""A run is given up after so many loops that end in a later repetition; each takes a replay."""
_MOST_WAVES = 8
"""How many messages, each caused by the one before, can arrive within one unit of time."""
_OUTAGES = 0, 0, 0, 3, 20
"""The lengths of an outage; one is drawn.  Only a long one shows that a node stops resending."""

until_edited(repeats)


class Habits(NamedTuple):
    """What the network and the liars do again and again.

    Attributes:
        order: the senders and the types of messages, in the order in which messages arrive.
        first_timeouts: for each honest node, when the timeout from before time 1 expires.
        told: the nodes to which the liars send ballot changes.
        tells_leader: True if they also send one to the leader of each ballot.
        lead: by how many ballots these changes are ahead of their recipient.
        forges_lock: True if these changes have a lock that only the liars have signed.
        quick: the types of messages that arrive at once, and not at the last moment.
        quick_nodes: the nodes at which all messages arrive at once.
        is_leader_quick: True if they also do at a node that leads its ballot or the next.
        fills_buffers: True if the liars send each node a message of each type that it must keep.
        outage: how many timeouts expire just before time 1, while all messages are lost.
    """

    order: Sequence[object]
    first_timeouts: dict[int, int]
    told: Sequence[int] = ()
    tells_leader: bool = False
    lead: int = 0
    forges_lock: bool = False
    quick: Collection[type] = ()
    quick_nodes: Collection[int] = ()
    is_leader_quick: bool = False
    fills_buffers: bool = False
    outage: int = 0


def draw_habits(run: Run, random: Random) -> Habits:
    """Draw the habits of the network, and those of the liars if ``run`` has any."""
    habits = _draw_order_and_lies(run, random)
    if run.faulty and run.fault.forges and random.random() < 0.3:
        habits = habits._replace(fills_buffers=True)
    if random.random() < 0.4:
        return habits
    # A message can overtake one that it builds on only if that is slow on its own link alone.
    return habits._replace(
        quick=[kind for kind in EVIDENCE_MESSAGES if random.random() < 0.6],
        quick_nodes=[node for node in run.honest if random.random() < 0.2],
        is_leader_quick=random.random() < 0.5,
    )


def _draw_order_and_lies(run: Run, random: Random) -> Habits:
    order: list[object] = [*range(run.config.nodes), *EVIDENCE_MESSAGES]
    random.shuffle(order)
    habits = Habits(order, {node: random.randint(1, TIMEOUT) for node in run.honest})
    if not (run.faulty and run.fault.forges) or random.random() < 0.4:
        return habits
    if random.random() < 0.4:
        return habits._replace(tells_leader=True, forges_lock=random.random() < 0.5)
    return habits._replace(
        told=random.sample(run.honest, random.randint(1, len(run.honest))),
        lead=random.choice((0, 1, 1, 2, run.config.nodes)),
        forges_lock=random.random() < 0.2,
    )


def draw_length(instance: Instance, random: Random) -> int:
    """Return after how many steps the network becomes timely; a ballot takes about 3 N² steps."""
    return int(random.choice((2, 6, 12)) * random.random() * len(instance.honest) ** 2)


def _length_near(run: Run, aim: Aim, random: Random) -> int:
    """Return a number of steps after which a steered ``run`` has come to its aim's ballot."""
    named = (getattr(one.event, "ballot", -1) for one in run.deliveries)
    late = (at for at, ballot in enumerate(named) if ballot >= max(aim.ballots) - 1)
    least = next(late, 0)
    return min(least + int(9 * random.random() * len(run.honest) ** 2), len(run.deliveries))


def with_timely_end(
    run: Run, length: int | None, random: Random, aim: Aim | None, *, has_added_timers: bool = True
) -> Player:
    """Play ``length`` steps of ``run``, or else up to ``aim``, and go on in a timely network.

    If the nodes never finish, the player's run has the loop.  Without ``has_added_timers``, nodes
    are not asked for other timers than the shipped ones, which is quicker.
    """
    if length is None:
        assert aim is not None
        length = _length_near(run, aim, random)
    habits = draw_habits(run, random)
    habits = habits._replace(outage=random.choice(_OUTAGES))
    played = TimelyRun(run, length, habits, has_added_timers=has_added_timers).play()
    if played.execution.run.loop is None:
        return played
    # A counterexample should have no longer outage than it needs.
    for outage in sorted({one for one in _OUTAGES if one < habits.outage}):
        briefer = habits._replace(outage=outage)
        other = TimelyRun(run, length, briefer, has_added_timers=has_added_timers).play()
        if other.execution.run.loop is not None:
            played, habits = other, briefer
            break
    # A shorter beginning often stalls too, and is easier to read.
    for shorter in sorted({0, length // 8, length // 4, length // 2} - {length}):
        other = TimelyRun(run, shorter, habits, has_added_timers=has_added_timers).play()
        if other.execution.run.loop is not None:
            played = other
            break
    execution = played.execution
    if confirmed_shift(replace(execution.run, deliveries=tuple(played.deliveries))) is None:
        execution.run = replace(execution.run, loop=None)
    return played


class TimelyRun:
    """The first ``length`` steps of a run, and their timely end with given habits."""

    def __init__(
        self, run: Run, length: int, habits: Habits, *, has_added_timers: bool = True
    ) -> None:
        self._player = Player(replace(run, deliveries=(), ballots=None, views=None), ())
        self._execution = self._player.execution
        self._habits = habits
        self._run = self._execution.run
        self._states = self._execution.states
        assert self._execution.clock is not None
        self._clock = self._execution.clock
        self._seen: dict[GlobalState, list[tuple[int, list[int]]]] = {}
        """Each global state so far without its ballots -> its times, each with these ballots."""
        self._false_loops = 0
        self._has_added_timers = has_added_timers
        self._added_length = (1, COLLECTION, TIMEOUT)[length % 3]
        for delivery in run.deliveries[:length]:
            self._perform(delivery)
        for _ in range(habits.outage):
            for node in run.honest:
                self._deliver(node, time_out(run.config, self._states[node]))

    def play(self) -> Player:
        """Go on until all nodes have finished, the run repeats, or it has had its time."""
        config = self._run.config
        # Three turns of each leader for each sample: one to settle, one for the loop, one spare.
        timeouts = (3 * config.nodes + 4) * len(self._run.predicted)
        for _ in range(timeouts * (TIMEOUT + 1)):
            if next(self._clock.pending(self._states), None) is not None:
                break  # An edited rule never comes to rest, so time cannot pass.
            self._player.next_round()
            waiting = [one for one in self._states.values() if not finished(config, one)]
            if not waiting or self._is_one_too_far_behind() or self._closes_loop(waiting[0].node):
                break
            if self._false_loops >= _MOST_FALSE_LOOPS:
                break
            self._tick()
        return self._player

    def _is_one_too_far_behind(self) -> bool:
        """Return whether a node lags by more decisions than termination assumes."""
        samples = [state.sample for state in self._states.values()]
        return max(samples) - min(samples) > self._run.config.proofs

    def _closes_loop(self, node: int) -> bool:
        """Return whether the run is at an earlier state again; if so, give it that loop."""
        timers = self._clock.timers.get(node)
        now = self._clock.time
        is_new = now % TIMEOUT == 0 if timers is None else timers.started == now - 1
        if now <= TIMEOUT or not is_new:
            return False
        present = global_state_of(self._execution)
        shape, ballots = split_ballots(present)
        for time, earlier in reversed(self._seen.setdefault(shape, [])):
            shift = shift_between(earlier, ballots)
            if shift is not None and keeps_leaders(self._run, present, shift):
                run = replace(self._run, loop=Loop(time, now))
                whole = replace(run, deliveries=tuple(self._player.deliveries))
                if confirmed_shift(whole, _REPETITIONS_OF_A_CANDIDATE):
                    self._execution.run = run
                    return True
                self._false_loops += 1
        self._seen[shape].append((now, ballots))
        return False

    def _tick(self) -> None:
        count_work(_WORK_OF_A_TICK)
        for node in self._run.honest:
            state = self._states[node]
            for lie in *self._ballot_changes(state), *self._messages_to_keep(state):
                self._deliver(node, lie)
        ignored: list[tuple[int, Delivery]] = []
        due = [pair for pair in self._clock.due(self._states) if _is_message(pair[1])]
        for node, event in sorted(due, key=self._place):
            if not self._deliver(node, event):
                self._clock.note(event, self._states[node], ())
                ignored.append((len(self._player.deliveries), self._now(node, event)))
        for node, timers in list(self._clock.timers.items()):
            if timers.started == 0 and self._clock.time == self._habits.first_timeouts[node]:
                self._deliver(node, timers.time_out)
        for node in self._run.honest if self._has_added_timers else ():
            # Its length is unknown.  A fixed one keeps the run able to repeat.
            if self._clock.time % self._added_length == 0:
                for timer in added_timers(self._run.config, self._states[node]):
                    self._deliver(node, timer)
        for _ in range(4 * len(self._states) * len(self._run.predicted)):
            self._deliver_quick_messages()
            others = list(self._clock.due(self._states))
            if not any(self._deliver(node, event) for node, event in others):
                break
        # The run must say when an ignored message came, if it would have an effect by now.
        for place, delivery in reversed(ignored):
            if self._has_effect(delivery.node, delivery.event):
                self._player.deliveries.insert(place, delivery)

    def _deliver_quick_messages(self) -> None:
        """Deliver the quick messages that have an effect now; the others arrive when they must."""
        for _ in range(_MOST_WAVES):
            quick = [
                (sent.node, sent.event) for sent in self._clock.in_flight if self._is_quick(sent)
            ]
            delivered = [self._deliver(*pair) for pair in sorted(quick, key=self._place)]
            if not any(delivered):
                return

    def _is_quick(self, sent: MessageInFlight) -> bool:
        habits = self._habits
        if type(sent.event.message) in habits.quick or sent.node in habits.quick_nodes:
            return True
        state = self._states[sent.node]
        ballots = state.ballots.ballot, state.ballots.ballot + 1
        leaders = (leader_of(self._run.config, state, ballot) for ballot in ballots)
        return habits.is_leader_quick and sent.node in leaders

    def _place(self, due: tuple[int, Event]) -> tuple[int, int]:
        event = due[1]
        order = self._habits.order
        assert isinstance(event, Received)
        places = order.index(event.sender), order.index(type(event.message))
        return places if isinstance(order[0], int) else places[::-1]

    def _ballot_changes(self, state: NodeState) -> Iterator[Received]:
        habits = self._habits
        config = self._run.config
        sample = state.sample
        ballot = state.ballots.ballot + habits.lead
        is_leader = habits.tells_leader and leader_of(config, state, ballot) == state.node
        if ballot == 0 or state.prediction is None or not (is_leader or state.node in habits.told):
            return
        lock = None
        if habits.forges_lock:
            signers = sum(1 << liar for liar in self._run.faulty)
            lock = PreparedCertificate(ballot - 1, self._evidence(sample), signers)
        for liar in self._run.faulty:
            yield Received(liar, BallotChange(liar, sample, ballot, lock))

    def _messages_to_keep(self, state: NodeState) -> Iterator[Received]:
        """Yield a lie of each type that stays too early, since it moves ahead with the node."""
        if not self._habits.fills_buffers or state.prediction is None:
            return
        config = self._run.config
        sample = state.sample
        evidence = self._evidence(sample)
        for liar in self._run.faulty:
            far = state.ballots.ballot + 2 * config.nodes
            turns = range(far, far + config.nodes)
            ballot = next((turn for turn in turns if leader_of(config, state, turn) == liar), far)
            lies: list[Message] = [
                Proposal(liar, sample, ballot, evidence, None),
                EvidencePrepare(liar, sample, ballot, evidence),
                EvidenceCommit(liar, sample, ballot, evidence),
                SignedPrediction(liar, sample + 1, 0),
                BallotChange(liar, sample + 1, ballot, None),
            ]
            yield from (Received(liar, lie) for lie in lies)

    def _evidence(self, sample: int) -> Evidence:
        predicted = self._run.predicted_by_sample[sample]
        return tuple(SignedPrediction(node, sample, predicted[node]) for node in self._run.honest)

    def _now(self, node: int, event: Event) -> Delivery:
        return Delivery(node, event, self._clock.time)

    def _has_effect(self, node: int, event: Event) -> bool:
        return has_effect(self._states[node], *self._player.effect(node, event))

    def _deliver(self, node: int, event: Event) -> bool:
        """Deliver ``event`` if it is possible and has an effect; return whether it was."""
        delivery = self._now(node, event)
        if not self._has_effect(node, event) or self._execution.why_impossible(delivery):
            return False
        self._perform(delivery)
        return True

    def _perform(self, delivery: Delivery) -> None:
        self._execution.perform(delivery)
        self._player.deliveries.append(delivery)


def _is_message(event: Event) -> bool:
    return isinstance(event, Received)
