"""Random runs that take lies and timers from the rules, and from no list.

Each liar is several copies of ``step`` (:mod:`.liar_copies`), and the timers are those that
``timers()`` returns.  A copy sends only what the rules send, so these runs go beside those of
:mod:`.simulation`, whose liars find other attacks.

Many attacks first make honest nodes leave a view in different ways, and then use that.  So a run
with such a *split* is followed by *repeats*, which begin alike, and are drawn anew near the split.

To be quick, the runs share their steps, and skip the tests of :class:`.Execution`.  So what they
find is only a *suspicion*, which counts once a replay has confirmed it.
"""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from random import Random
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.liar_copies import CopyRules, LiarCopies
from poqi_checker.poqi_protocol.adversary.ordered_rounds import Move, OrderedRounds
from poqi_checker.poqi_protocol.adversary.ordered_runs import fits_a_trace
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.adversary.simulation import cut_at_violation, draw_divided_instance
from poqi_checker.poqi_protocol.results.counterexamples import confirm, violates
from poqi_checker.question import Question
from poqi_common.garbage import collector_paused
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Crash, Received, Sample
from poqi_core.messages.message_types import Message
from poqi_core.node.state import finished
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property, property_named
from poqi_core.protocols.running_timers import COLLECTIONS
from poqi_core.runs.lock_step_rounds import NodeInRound
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Delivery, Run

_ROUNDS_OF_A_PHASE = 20
_STEPS_OF_A_PAIR = 20
"""Edited rules may never come to rest.  A run is cut off after so many rounds for each view or
ballot, or after so many steps for each pair of nodes in it."""

_MOST_STATES = 100_000
"""With more states of nodes than this, the shared steps are forgotten, to bound the memory."""

_LATE = 1, 2, 4, 8, 16
"""By how many rounds an asynchronous network delays the messages between two sides."""

_AGAIN = 0, 0, 0, 0.1
"""How likely an asynchronous network delivers a message once more; each run draws one of these."""

_MOST_BEGINNINGS = 200
"""From how many choices and orders of added timers an ordered round draws its beginning."""

_REPEATS = 12
"""The number of repeats after a split, as long as half of all runs remain new ones."""

_SAME_VIEWS = property_named("view-consistency")


class _Plan(NamedTuple):
    """What a run is drawn from: the number of a new run, and for a repeat the round of its turn."""

    seed: int
    turn: int | None = None


class CopyRuns:
    """A series of runs.  It depends on no clock, and not on the properties that are judged.

    Attributes:
        violations: the name of each violated property -> ``(instance, counterexample)``.
        runs: the number of runs so far.
        error: the first exception of an edited rule at an honest node; its run was given up.
    """

    def __init__(self, question: Question) -> None:
        self.violations: dict[str, tuple[Instance, Run]] = {}
        self.runs = 0
        self.error: RuleRaisesError | None = None
        self._question = question
        self._rules: dict[tuple[int, ...], CopyRules] = {}
        self._new_runs = 0
        self._repeats: list[_Plan] = []

    @collector_paused()
    def play(self, runs: int, properties: Sequence[Property] | None = None) -> None:
        """Go on up to that many ``runs`` in all, or until all ``properties`` are violated.

        The default are the properties of the question.

        Raises:
            ExhaustedError: the budget of the running search is used up.
            RuleError: a rule is not deterministic.
        """
        properties = self._question.properties if properties is None else properties
        while self.runs < runs:
            if not (left := [one for one in properties if one.name not in self.violations]):
                return
            try:
                self.play_next(left)
            except RuleRaisesError as error:
                self.error = self.error or error

    def play_next(self, properties: Sequence[Property] = ()) -> Run:
        """Play one run, keep its violations of ``properties``, and return it without a replay.

        Raises:
            RuleRaisesError: an edited rule raises an exception at an honest node.
        """
        self.runs += 1
        plan = self._repeats.pop() if self._repeats else _Plan(self._new_runs)
        self._new_runs += plan.turn is None
        question, random = self._question, Random(plan.seed)
        instance = random.choice((draw_instance, draw_divided_instance))(question, random)
        asked = [entry for entry in properties if entry.premise(instance.predicted_by_honest)]
        run = instance.run("rounds" if question.is_ordered else question.network, ())
        rules = self._share_rules(run)
        liars = LiarCopies(rules, instance, run, random, is_ordered=question.is_ordered)
        kind = _Ordered if question.is_ordered else _LockStep if run.has_rounds else _Asynchronous
        game = kind(rules, instance, run, liars, asked, random)
        game.play(plan.turn, f"repeat {self.runs}")
        if plan.turn is None and game.split is not None and self.runs <= 2 * self._new_runs:
            self._repeats = [_Plan(plan.seed, game.split - at % 3) for at in range(_REPEATS)]
        for entry, steps in game.suspicions:
            if entry.name not in self.violations:
                suspected = replace(run, deliveries=tuple(game.deliveries[:steps]))
                if (shown := self._confirm(suspected, entry)) is not None:
                    self.violations[entry.name] = instance, shown
        return replace(run, deliveries=tuple(game.deliveries))

    def _share_rules(self, run: Run) -> CopyRules:
        if sum(len(rules.states) for rules in self._rules.values()) > _MOST_STATES:
            self._rules.clear()
        if run.honest not in self._rules:
            self._rules[run.honest] = CopyRules(run)
        return self._rules[run.honest].with_predictions_of(run)

    def _confirm(self, run: Run, entry: Property) -> Run | None:
        """Return ``run`` up to its violation of ``entry``; None if the suspicion was wrong.

        A run that seems stuck may have a step left, and an edited rule may forge a signature.
        Any other failure of the replay is an error.
        """
        try:
            if not violates(run, entry):
                if entry.when_stuck:
                    return None
                confirm(run, entry)
        except DepartureError as error:
            event = run.deliveries[error.step - 1].event
            if isinstance(event, Received) and event.sender not in run.running:
                return None
            confirm(run, entry)
        if self._question.is_ordered and not fits_a_trace(run, entry):
            return None
        cut = cut_at_violation(self._question, run, entry)
        confirm(cut, entry)
        return cut


class _Game(ABC):
    """One run in progress.  It goes by rounds, which only set the delays if it is asynchronous.

    Attributes:
        suspicions: each property that seems violated, with the number of steps up to there.
        split: the round in which honest nodes have first left a view in different ways, if any.
    """

    def __init__(
        self,
        rules: CopyRules,
        instance: Instance,
        run: Run,
        liars: LiarCopies,
        properties: Sequence[Property],
        random: Random,
    ) -> None:
        self.rules, self.instance, self.run = rules, instance, run
        self.liars, self.random = liars, random
        self.deliveries: list[Delivery] = []
        self.suspicions: list[tuple[Property, int]] = []
        self.round = 0
        self.split: int | None = None
        self.states = {node: rules.states.number(run.initial_state(node)) for node in run.running}
        self._in_rounds = run.has_rounds
        self._records = dict.fromkeys(run.honest, Record())
        self._of_signed = [entry for entry in properties if entry.of_signed is not None]
        of_records = [entry for entry in properties if entry.of_signed is None]
        self._at_any_time = [entry for entry in of_records if not entry.when_stuck]
        self._in_the_end = [entry for entry in of_records if entry.when_stuck]
        self._sent: dict[int, dict[int, None]] = {node: {} for node in run.honest}
        self._steps_at_rest = -1
        self._has_news = True
        self.begin()

    @abstractmethod
    def begin(self) -> None:
        """Draw what holds for the whole run."""

    @abstractmethod
    def play_round(self) -> bool:
        """Give the nodes the events of this round; return False if only lies can follow."""

    def play(self, turn: int | None, seed: str) -> None:
        """Play to the end; from the round ``turn`` on, draw from the new ``seed``."""
        run = self.run
        phases = len(run.predicted) * (run.ballots or run.views or 1)
        most_steps = _STEPS_OF_A_PAIR * run.config.nodes**2 * phases
        most_rounds = _ROUNDS_OF_A_PHASE * (phases + 2)
        while self.round < most_rounds and len(self.deliveries) < most_steps:
            check_budget()
            if self.round == turn:
                self.random.seed(seed)
            self.liars.play_round(self.round)
            goes_on = self.play_round()
            self.judge()
            if not (goes_on or self.liars.may_go_on(self.round)):
                break
            self.round += 1
        self._judge_signed()

    def note(self, node: int, event: int) -> Sequence[tuple[int, int]]:
        """Add a step of ``node`` to the run, and return the mail that it sends."""
        rules, before = self.rules, self.states[node]
        when = self.round if self._in_rounds else 0
        self.deliveries.append(Delivery(node, rules.events.values[event], when))
        if (reaction := rules.react(before, event)) is None:
            return ()
        self.states[node] = reaction.state
        for recipient, mail in reaction.mail:
            if recipient not in self.states:
                self.liars.hear(recipient, mail)
        if node in self._records:
            if self._of_signed:
                self._sent[node].update((mail, None) for _, mail in reaction.mail)
            if reaction.is_recorded:
                outputs, after = rules.effect(before, event).outputs, rules.states.values
                record = self._records[node]
                record = extend_record(record, outputs, after[reaction.state], EVERY_FACET)
                self._records[node], self._has_news = record, True
        return reaction.mail

    def judge(self) -> None:
        """Suspect the properties that the records of the honest nodes violate now."""
        if self._has_news:
            self._has_news = False
            if self.split is None and _SAME_VIEWS.violation(self._records, self.run.predicted):
                self.split = self.round
            broken = self._suspect(self._at_any_time)
            self._at_any_time = [entry for entry in self._at_any_time if entry not in broken]

    def judge_rest(self) -> None:
        """Suspect the properties about the end of runs; liars can be silent from here on."""
        if self._in_the_end and self._steps_at_rest < len(self.deliveries):
            self._steps_at_rest = len(self.deliveries)
            states = (self.rules.states.values[self.states[node]] for node in self.run.honest)
            if all(finished(self.run.config, s) or self.run.is_within_limits(s) for s in states):
                self._suspect(self._in_the_end)

    def _suspect(self, properties: Sequence[Property]) -> list[Property]:
        broken = [one for one in properties if one.violation(self._records, self.run.predicted)]
        self.suspicions += ((entry, len(self.deliveries)) for entry in broken)
        return broken

    def _judge_signed(self) -> None:
        signed: dict[int, dict[Message, None]] = {}
        for node, sent in self._sent.items():
            events = (self.rules.events.values[event] for event in sent)
            signed[node] = {one.message: None for one in events if isinstance(one, Received)}
        for entry in self._of_signed:
            if entry.of_signed is not None and entry.of_signed(self.run.config, signed):
                self.suspicions.append((entry, len(self.deliveries)))


class _Asynchronous(_Game):
    """Messages between two sides are late, and any timer can expire in any round."""

    def begin(self) -> None:
        random, honest = self.random, self.run.honest
        self._haste = random.choice((0.02, 0.05, 0.15, 0.4))
        self._again = random.choice(_AGAIN)
        self._labels = {node: [row[node] for row in self.run.predicted] for node in honest}
        self._mail: dict[int, list[tuple[int, int]]] = {node: [] for node in honest}
        """Node -> the round of arrival and the event of each message on its way."""
        self._is_idle = False

    def play_round(self) -> bool:
        steps, has_timers = len(self.deliveries), False
        for node in self.run.honest:
            has_timers |= self._play(node)
        is_on_its_way = any(when for mail in self._mail.values() for when, _ in mail)
        self._is_idle = len(self.deliveries) == steps and not is_on_its_way
        if self._is_idle and not has_timers:
            self.judge_rest()
        return has_timers or not self._is_idle

    def _play(self, node: int) -> bool:
        """Give ``node`` its events, and return whether a timer would have changed it."""
        rules, random, state = self.rules, self.random, self.states[node]
        events = [event for when, event in self._mail[node] if when <= self.round]
        self._mail[node] = [one for one in self._mail[node] if one[0] > self.round]
        events += self.liars.take_lies(node, self.round)
        events += rules.find_sample(state, self._labels[node])
        has_timers = False
        for timer, reaction in rules.list_timers(state):
            has_timers |= reaction.state != state
            is_short = isinstance(rules.events.values[timer], COLLECTIONS)
            is_soon = reaction.state != state and (self._is_idle or is_short)
            if random.random() < (0.6 if is_soon else self._haste):
                events.append(timer)
        random.shuffle(events)
        left = None
        while left != len(events):
            left = len(events)
            events = [event for event in events if not self._give(node, event)]
        self._mail[node] += ((0, one) for one in events if rules.is_early(self.states[node], one))
        return has_timers

    def _give(self, node: int, event: int) -> bool:
        rules, liars = self.rules, self.liars
        if rules.react(self.states[node], event) is None:
            return False
        phase = rules.phase_of(self.states[node])
        for recipient, mail in self.note(node, event):
            if recipient in self._mail:
                arrival = self.round + 1
                if liars.side_of(node, phase) != liars.side_of(recipient, phase):
                    arrival += liars.draws.choose(("mail", phase, node, recipient), _LATE)
                self._mail[recipient].append((arrival, mail))
                if self._again and self.random.random() < self._again:
                    self._mail[recipient].append((arrival + self.random.choice(_LATE), mail))
        return True


class _LockStep(_Game):
    """The rules of rounds say what is due; order, added timers, losses and crashes are drawn."""

    def begin(self) -> None:
        self._nodes = self.rules.begin(0, self.rules.start)
        self._losses = self.run.losses
        self._loses = self.random.choice((0.02, 0.1, 0.3))
        self._crashes = self.random.choice((0.02, 0.1, 0.3))
        self._haste = self.random.choice((0.2, 0.5, 1))
        self._counts = Counter[tuple[int, int]]()
        """``(place, event)`` -> how often a message is still to arrive, if any is sent twice."""
        self._steps: list[tuple[int, int]] = []
        """The state and the event of each step of this round."""

    def play_round(self) -> bool:
        rules, steps, begun = self.rules, len(self.deliveries), self._nodes
        is_at_rest = not rules.are_busy(begun) and rules.are_at_rest(begun, self.round)
        if is_at_rest:
            self.judge_rest()
        elif any(here.uncertain for here in begun) and self.random.random() < self._haste:
            begun = rules.with_timers_postponed(begun) or begun
        self._losses_left = self._losses
        ended = [rules.end(self._play(place, here)) for place, here in enumerate(begun)]
        self._losses -= sum(here.lost for here in ended)
        self._count_arrivals(ended)
        self._nodes = rules.begin(self.round + 1, ended)
        return not is_at_rest or len(self.deliveries) > steps

    def _play(self, place: int, here: NodeInRound) -> NodeInRound:
        """Give a node its events of the round in a random order, and return it after them."""
        rules, random, node = self.rules, self.random, self.run.running[place]
        if here.crashed:
            return here
        is_honest = node in self.run.honest
        lies = self.liars.take_lies(node, self.round) if is_honest else []
        events = self._draw_events(place, here) + lies
        if not is_honest:
            events = [*map(self._with_own_label, events)]
        random.shuffle(events)
        crashes = not is_honest and random.random() < self._crashes
        steps_left = random.randint(0, len(events) + 1) if crashes else -1
        while steps_left and (event := self._take_next(here, events)) is not None:
            self._steps.append((here.state, event))
            self.note(node, event)
            here, steps_left = rules.apply(here, event), steps_left - 1
            if self._counts[place, event] > 1:
                self._counts[place, event] -= 1
                here = here._replace(due=here.due | {event})
        if crashes:
            self.deliveries.append(Delivery(node, Crash(), self.round))
            return rules.crash(here)
        for lie in dict.fromkeys(lies):
            if lie in events and rules.is_early(here.state, lie):
                self.liars.repeat(node, lie)
        return here

    def _draw_events(self, place: int, here: NodeInRound) -> list[int]:
        """Return the events that are not lost, each as often as it comes, but no round's end."""
        events: list[int] = []
        for event in sorted(here.due):
            if not (self.rules.is_round_end(event) or self._is_lost(event)):
                events += [event] * max(1, self._counts[place, event])
        optional = sorted(here.uncertain)
        return events + [event for event in optional if self.random.random() < self._haste]

    def _take_next(self, here: NodeInRound, events: list[int]) -> int | None:
        """Remove and return the first of ``events`` with an effect; then end the node's round."""
        rules = self.rules
        if here.round_over:
            return None
        for event in events:
            if rules.react(here.state, event):
                if not (event in here.uncertain and rules.is_cancelled(here, event)):
                    events.remove(event)
                    return event
        for end in filter(rules.is_round_end, here.due):
            timers = rules.timers_before_round_end(here)
            if timers and self.random.random() < self._haste / 2:
                return self.random.choice(timers)
            return end if rules.react(here.state, end) else None
        return None

    def _count_arrivals(self, ended: Sequence[NodeInRound]) -> None:
        """Count the equal messages of the next round, of which the rules of rounds keep one."""
        rules, steps, self._steps = self.rules, self._steps, []
        if not rules.doubled:
            return
        packets = [
            rules.packets.number((rules.states.values[state].node, output))
            for state, event in steps
            for output in rules.effect(state, event).outputs
            if isinstance(output, Send)
        ]
        waiting = {key: count for key, count in self._counts.items() if key[1] in ended[key[0]].due}
        self._counts = rules.count_arrivals(packets, self.round + 1) | Counter(waiting)

    def _is_lost(self, event: int) -> bool:
        if not (self._losses_left and isinstance(self.rules.events.values[event], Received)):
            return False
        is_lost = self.random.random() < self._loses
        self._losses_left -= is_lost
        return is_lost

    def _with_own_label(self, event: int) -> int:
        """Draw the prediction, if ``event`` is the sample of a node that can crash."""
        if not isinstance(sample := self.rules.events.values[event], Sample):
            return event
        label = self.random.randrange(self.instance.labels)
        return self.rules.events.number(Sample(sample.index, label))


class _Ordered(_Game):
    """Each lie reaches all nodes, at a random place in the common order of its round."""

    def begin(self) -> None:
        self._rounds = OrderedRounds(self.rules, self.run.honest, keeps_copies=True)
        self._world = self._rounds.start

    def play_round(self) -> bool:
        rounds, before, random = self._rounds, self._world, self.random
        moves = list(islice(rounds.list_beginnings(before, self.rules), _MOST_BEGINNINGS))
        if rounds.has_met_round_end:  # This network has no place for the end of a round.
            return False
        if changes := [move for move in moves if move.world != before]:
            self._follow(random.choice(changes))
        else:
            self._follow(moves[0])
            self.judge_rest()
        lies = list(dict.fromkeys(self.liars.take_lies(self.run.honest[0], self.round)))
        while lies or self._world.due:
            world = self._world
            if random.randrange(len(lies) + len(world.due)) < len(lies):
                self._follow(rounds.broadcast(world, lies.pop(0)))
            else:
                self._follow(rounds.deliver(world, random.choice(rounds.list_deliverable(world))))
        return self._world != before

    def _follow(self, move: Move) -> None:
        for step in move.steps:
            self.note(self.run.honest[step.place], step.event)
        self._world = move.world
        self.judge()
