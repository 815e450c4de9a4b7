"""Random runs in the network ``ordered``; they make no reduction.

Uniform lies rarely get through several views.  So the liars draw a plan for each view: they vote
its primary down, back it, or back it until the first node has decided and then vote.  Other plans
time each type of lie by chance, and some runs add arbitrary lies.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from enum import Enum, auto
from itertools import takewhile
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.ordered_rounds import OrderedRounds, World
from poqi_checker.poqi_protocol.adversary.player import (
    Player,
    RandomRun,
    Result,
    checked_step,
    up_to_violation,
)
from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.results.counterexamples import CheckerError, confirm
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_content import MessageContent, is_from_primary, number_of_labels
from poqi_core.messages.message_types import LABEL_MESSAGES, LabelMessage, PrePrepare, ViewChange
from poqi_core.node.state import NodeState, finished
from poqi_core.properties import Property
from poqi_core.runs.lock_step_rounds import RoundRules
from poqi_core.runs.run import Delivery, Run
from poqi_traces.common_order import find_disorder
from poqi_traces.effects import has_effect

_CHANCE = 0.15
"""How likely a lie that is timed by chance comes before the next move."""

_NOISE = 0, 0, 0, 0.05, 0.2
"""How likely an arbitrary lie comes before the next move; each run draws one of these."""


class _Timing(Enum):
    """When the liars send a lie, once it would have an effect."""

    NEVER = auto()
    AT_ONCE = auto()
    BY_CHANCE = auto()
    WHEN_APART = auto()
    """As soon as some node has left the view."""


class _PlannedLie(NamedTuple):
    timing: _Timing
    events: list[int]
    """The same message from each liar that has not sent it yet."""


class _CheckedRules(RoundRules):
    """The rules of a round, which mind the budget and explain an exception of an edited rule."""

    def step(self, before: NodeState, event: Event) -> Result:
        return checked_step(self._run.config, before, event)


def play_in_order(instance: Instance, properties: Sequence[Property], random: Random) -> RandomRun:
    """Draw an ordered run of ``instance``, and judge ``properties`` between its moves.

    The run also lists the deliveries that a node ignores.  A violation counts only if
    it :func:`fits_a_trace`.
    """
    run = instance.run("rounds", ())
    player = Player(run, properties)
    rounds = OrderedRounds(_CheckedRules(run), instance.honest, keeps_copies=True)
    liars = _Liars(rounds, instance, random)
    move = rounds.begin_round(rounds.start, rounds.rules)
    while not (player.is_cut_off or rounds.has_met_round_end):
        player.follow(rounds.list_events(move))
        world = move.world
        if (lie := liars.choose(world)) is not None:
            move = rounds.broadcast(world, lie)
        elif world.due:
            move = rounds.deliver(world, random.choice(rounds.list_deliverable(world)))
        elif moves := [
            one for one in rounds.list_beginnings(world, rounds.rules) if one.world != world
        ]:
            move = moves[0] if len(moves) == 1 else random.choice(moves)
            player.next_round()
        elif (lie := liars.choose(world, is_at_rest=True)) is not None:
            move = rounds.broadcast(world, lie)
        else:
            if rounds.is_within_limits(world) and not rounds.has_met_round_end:
                player.judge_end()
            break
    played = player.result()
    violated = [entry for entry in properties if entry.name in played.violated]
    shown = frozenset(entry.name for entry in violated if fits_a_trace(played.run, entry))
    return played._replace(violated=shown)


def up_to_ordered_violation(run: Run, entry: Property) -> Run:
    """Return the ordered ``run`` up to its first violation of ``entry``, after testing both claims.

    Raises:
        CheckerError: the run does not violate ``entry``, or has no common order.
    """
    cut = _cut(run, entry)
    confirm(cut, entry)
    if (disorder := find_disorder(cut, is_deadlock=entry.when_stuck)) is not None:
        raise CheckerError(f"the counterexample to {entry.name} has no common order: {disorder}")
    return cut


def fits_a_trace(run: Run, entry: Property) -> bool:
    """Return whether a trace can show how the ordered ``run`` violates ``entry``.

    A trace ends at its first deadlock in rounds.  If a lie is still to be handled then, the ordered
    run goes on, and no trace reaches its real deadlock.
    """
    return not entry.when_stuck or find_disorder(_cut(run, entry), is_deadlock=True) is None


def _cut(run: Run, entry: Property) -> Run:
    """Return ``run`` up to its first violation of ``entry``.

    A trace ends with its violation, even within a broadcast.  So the node that completes the
    violation gets that message last.
    """
    postponed = set[Delivery]()
    cut = up_to_violation(run, entry)
    while cut.deliveries and cut.deliveries[-1] not in postponed:
        postponed.add(cut.deliveries[-1])
        run = _postpone(run, len(cut.deliveries) - 1)
        cut = up_to_violation(run, entry)
    return cut


def _postpone(run: Run, index: int) -> Run:
    """Move the step with this ``index`` behind the other deliveries of its event."""
    moved, *rest = run.deliveries[index:]
    others = list(takewhile(lambda one: one._replace(node=moved.node) == moved, rest))
    return replace(run, deliveries=(*run.deliveries[:index], *others, moved, *rest[len(others) :]))


class _Liars:
    """The lies of one run."""

    def __init__(self, rounds: OrderedRounds, instance: Instance, random: Random) -> None:
        self._rounds, self._instance, self._random = rounds, instance, random
        last = instance.views - 1
        self._strike = instance.start_view + random.choice((0, last, last, random.randint(0, last)))
        """The liars mostly vote the primaries before this view down, and back those after it."""
        self._noise = random.choice(_NOISE)
        self._wildness = random.choice((0, 0, 0.3, 1))
        """The share of the views in which each type of lie has its own timing."""
        self._plans: dict[tuple[int, int], list[_PlannedLie]] = {}

    def choose(self, world: World, *, is_at_rest: bool = False) -> int | None:
        """Return the lie to broadcast now, if any.  At rest, no lie waits for its chance."""
        instance, random = self._instance, self._random
        if not (instance.fault.forges and instance.byzantine):
            return None
        states = [*map(self._rounds.state_of, world.nodes)]
        running = {(one.view, one.sample) for one in states if not finished(instance.config, one)}
        for view, sample in sorted(running):
            if random.random() < self._noise and (arbitrary := self._draw_any(view, sample)):
                return random.choice(arbitrary)
            if (view, sample) not in self._plans:
                self._plans[view, sample] = list(self._draw_plan(view, sample))
            are_apart = any(state.view > view for state in states)
            for timing, lies in self._plans[view, sample]:
                is_due = (
                    timing is _Timing.AT_ONCE
                    or (timing is _Timing.WHEN_APART and are_apart)
                    or (timing is _Timing.BY_CHANCE and (is_at_rest or random.random() < _CHANCE))
                )
                if lies and is_due and self._counts(world, lies[-1]):
                    return lies.pop()
        return None

    def _draw_any(self, view: int, sample: int) -> list[int]:
        """Draw a lie about this view or the next; it may change no node at once."""
        instance, random = self._instance, self._random
        form = random.choice(LABEL_MESSAGES)
        labels = random.choices(range(instance.labels), k=number_of_labels(form))
        return self._forge(
            form, labels, min(view + random.randrange(2), instance.last_view), sample
        )

    def _counts(self, world: World, lie: int) -> bool:
        rules, states = self._rounds.rules, self._rounds.rules.states.values
        effects = ((node.state, rules.effect(node.state, lie)) for node in world.nodes)
        return any(has_effect(states[at], states[one.state], one.outputs) for at, one in effects)

    def _draw_plan(self, view: int, sample: int) -> Iterator[_PlannedLie]:
        instance, random = self._instance, self._random
        label = instance.predicted[sample][instance.config.primary(view)]
        if label is None and view < self._strike:
            label = random.randrange(instance.labels)
        elif label is None:
            label = random.choice([*instance.predicted_by_honest[sample].values()])
        label = min(label, instance.labels - 1)  # The question can limit the labels of liars.
        is_wild = random.random() < self._wildness
        for form in LABEL_MESSAGES:
            count = number_of_labels(form)
            timing = random.choice([*_Timing]) if is_wild else self._time_as_usual(form, view)
            yield _PlannedLie(timing, self._forge(form, [label] * count, view, sample))
            if is_wild and is_from_primary(form):
                other = random.choices(range(instance.labels), k=count)
                yield _PlannedLie(random.choice([*_Timing]), self._forge(form, other, view, sample))

    def _time_as_usual(self, form: type[LabelMessage], view: int) -> _Timing:
        if form is ViewChange:
            return _Timing.AT_ONCE if view < self._strike else _Timing.WHEN_APART
        if view < self._strike and form is not PrePrepare:
            return _Timing.NEVER
        # Timers let a lying primary wait until some nodes have rejected it.
        if is_from_primary(form) and self._instance.config.readings.timeout == "vote":
            return self._random.choice((_Timing.AT_ONCE, _Timing.WHEN_APART))
        return _Timing.AT_ONCE

    def _forge(
        self, form: type[LabelMessage], labels: Sequence[int], view: int, sample: int
    ) -> list[int]:
        """Return the event of this message from each liar that can send it."""
        config, events = self._instance.config, self._rounds.rules.events
        primary, named = config.primary(view), config.named(sample)
        content = MessageContent(form, tuple(labels), objects="objection" in form.__slots__)
        return [
            events.number(Received(liar, message_of(content, liar, primary, view, named)))
            for liar in self._instance.byzantine
            if liar == primary or not is_from_primary(form)
        ]
