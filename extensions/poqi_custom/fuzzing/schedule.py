"""Choose the steps of one random run.

Steps that are drawn one by one seldom complete a quorum.  So most runs consist of *waves*: a wave
picks a message, and lets some processes go on until they have acted on it, or have sent one like
it.  Each run draws its own probabilities, so that some runs lack timers, lies or crashes altogether
(A. Groce and others, "Swarm testing", 2012).
"""

from collections.abc import Sequence
from random import Random
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_custom.fuzzing.handlers import KnownState, Result
from poqi_custom.fuzzing.liars import Liars
from poqi_custom.fuzzing.messages import RunMessage, Stimulus, likeness
from poqi_custom.fuzzing.world import RandomStep, World

_PHASES, _WAVES = (1, 2, 4, 6), (1, 1, 2, 3, 6)
"""The number of phases in a run, and of waves in a phase, is drawn from these."""
_REACHES = 1, 3, 8
"""The values of :attr:`_Wave.reach`."""
_SINGLE_STEPS = 0.1
"""The share of runs whose steps are drawn one by one, if messages need not keep their order."""
_MOST_LIES = 12
"""The number of lies, besides echoes, that are on offer at a time."""
_ATTEMPTS = 1, 3, 8
"""How many lies are made at most until one brings news is drawn from these."""
_MOST_IDLE = 30
"""The number of draws without an effect after which single steps end."""


class _Wave(NamedTuple):
    """The settings of a wave.

    Attributes:
        focus: the traits of the message that the wave is about; 0 for none.
        noise: how much chance decides the order of messages, beside their likeness to the focus.
        heard: the senders whose messages arrive.
        timers: the rank of the timers among the messages; None if no timer expires.
        patience: how many steps in a row a process takes without an act.
        reach: how often a process may act on its way to the focus.
    """

    focus: int
    noise: float
    heard: frozenset[int]
    timers: float | None
    patience: int
    reach: int


class Schedule:
    """The random choices of one run, which extend a :class:`.World`."""

    def __init__(self, world: World, liars: Liars, random: Random, most_steps: int) -> None:
        self._world = world
        self._liars = liars
        self._random = random
        self._most_steps = most_steps
        self._handlers = world.rules.handlers
        self._honest = list(world.states)
        lying = world.faults.lying
        told = (step.stimulus for step in world.steps if step.stimulus.sender in lying)
        self._lies = list(dict.fromkeys(told))[-_MOST_LIES // 2 :]
        self._lie_rate = random.choice((0.1, 0.4, 0.8)) if lying else 0
        self._echo_rate = random.choice((0.3, 0.9, 1)) if lying else 0
        self._invention_rate = random.choice((0, 0, 0.7))
        self._timer_rate = random.choice((0, 0.3, 0.6, 0.9))
        self._fault_rate = random.choice((0, 0.1, 0.3))
        self._cut_off = self._drawn_to_cut_off()
        self._late = self._drawn_as_late()

    def _drawn_to_cut_off(self) -> int | None:
        """Return a process that takes no part in the waves of this run; None if all may.

        Many flaws need a process that has got somewhere, and others that go on without it.
        """
        chance, world = self._random.random(), self._world
        if chance < 0.5 or len(self._honest) < 3:
            return None
        if chance < 0.7 and world.last_watched is not None:
            return world.last_watched
        if chance < 0.85 and world.steps:
            return world.steps[-1].process
        return self._random.choice(self._honest)

    def _drawn_as_late(self) -> frozenset[Stimulus]:
        """Return messages from before this run's first wave that no wave delivers."""
        chance = self._random.random()
        sent = [arrival for inbox in self._world.inboxes for arrival in inbox]
        if chance < 0.15:
            return frozenset(sent)
        if self._cut_off is None or chance > 0.7:
            return frozenset()
        return frozenset(arrival for arrival in sent if arrival.sender == self._cut_off)

    @property
    def _is_over(self) -> bool:
        return bool(self._world.broken) or len(self._world.steps) >= self._most_steps

    def _take(self, step: RandomStep) -> bool:
        """Take a step; before a timer that has to wait, deliver what it waits for."""
        world, random = self._world, self._random
        while not self._is_over and world.is_delayed(step):
            awaited = random.choice(list(world.awaited_steps()))
            results = self._handlers.results(world.states[awaited.process], awaited.stimulus)
            awaited = awaited._replace(branch=random.randrange(len(results) or 1))
            if not world.take(self._maybe_cut(awaited)):
                return False
        return not self._is_over and world.take(step)

    def _maybe_cut(self, step: RandomStep) -> RandomStep:
        """Return ``step``, or at times a variant in which its process crashes while it sends."""
        faults, random = self._world.faults, self._random
        if not faults.mid_step or step.process not in faults.crashing or step.is_lost:
            return step
        if random.random() >= 2 * self._fault_rate:
            return step
        ways = self._world.rules.cuts.results(self._world.states[step.process], step.stimulus)
        return step._replace(branch=random.randrange(len(ways)), is_cut=True) if ways else step

    def run(self) -> None:
        """Extend the run, until it violates a safety property or has had its steps."""
        random, rules = self._random, self._world.rules
        for process in self._honest:
            if self._world.states[process].unsent:
                self._take(self._maybe_cut(RandomStep(process, rules.start)))
        single_share = 0.5 if rules.network.counts_arrivals else _SINGLE_STEPS
        if random.random() < single_share:
            self._single_steps(random.choice((10, 30, self._most_steps)))
        else:
            for _ in range(random.choice(_PHASES)):
                if not self._is_over:
                    self._phase()
        if self._world.judge.liveness and random.random() < 0.5:
            self._come_to_rest()

    def _recent_message(self) -> RunMessage | None:
        said = self._world.said
        if not said:
            return None
        age = int(self._random.expovariate(self._random.choice((1, 0.3, 0.1))))
        return said[-1 - age % len(said)]

    def _make_lies(self) -> RunMessage | None:
        """Put new lies on offer, and return the most promising one; None if none came about."""
        random, world, liars = self._random, self._world, self._liars
        made: list[Stimulus] = []
        if liars.assembles and random.random() < 0.3:
            made += liars.of_twin(world, random.choice(world.faults.lying))[-3:]
        models = [self._recent_message(), *(lie.message for lie in made[-1:])]
        for _ in range(random.choice(_ATTEMPTS)):
            model = random.choice(models) if random.random() < 0.4 else None
            model = model or liars.known_message()
            if model is None:
                break
            invents = random.random() < self._invention_rate
            lies = list(liars.made_from(model, world, invents=invents))
            made = made[-3:] + lies
            if any(map(self._brings_news, lies)):
                break
        self._lies = list(dict.fromkeys((*self._lies, *made)))[-_MOST_LIES:]
        return made[-1].message if made else None

    def _brings_news(self, lie: Stimulus) -> bool:
        """Return whether a lie would at once bring about a fact that the run lacks."""
        world = self._world
        for local in world.states.values():
            for result in self._handlers.results(local, lie):
                facts = [arrival.message.fact for arrival, _ in result.sends if arrival.message]
                if result.after.view is not local.view:
                    facts += result.after.view.facts
                if any(fact not in world.facts for fact in facts):
                    return True
        return False

    def _phase(self) -> None:
        """Let some processes take part in a wave, and in further ones about what they send."""
        random = self._random
        check_budget()
        lie = self._make_lies() if random.random() < self._lie_rate else None
        has_timers = random.random() < self._timer_rate
        focus = self._focus(lie, has_timers=has_timers)
        hearing = random.choice((0.7, 1, 1))
        everybody = range(len(self._handlers.kinds))
        wave = _Wave(
            focus=0 if focus is None else focus.traits,
            noise=random.choice((0.1, 0.4, 1.5)),
            heard=frozenset(one for one in everybody if random.random() < hearing),
            timers=random.choice((-1, random.random(), 0.9)) if has_timers or not focus else None,
            patience=random.choice((1, 2, 8, 8)) * (len(everybody) + 1),
            reach=1 if focus is None else random.choice(_REACHES),
        )
        self._handlers.work += 15
        share = random.choice((0.3, 0.6, 0.8, 1) if self._cut_off is None else (0.6, 1, 1))
        present = [one for one in self._honest if one != self._cut_off]
        acting = [one for one in present if random.random() < share]
        acting = acting or [random.choice(present)]
        said = self._world.said
        for _ in range(random.choice(_WAVES)):
            known = len(said)
            self._wave(acting, wave)
            if len(said) == known or self._is_over:
                return
            wave = wave._replace(
                focus=random.choice(said[known:]).traits, reach=random.choice(_REACHES)
            )
            if random.random() < 0.5:
                acting = [one for one in present if one in acting or random.random() < 0.5]
            if random.random() < 0.3:
                wave = wave._replace(timers=None)

    def _wave(self, acting: Sequence[int], wave: _Wave) -> None:
        for process in self._random.sample(acting, len(acting)):
            for step in self._walk(process, self._ranked(process, wave), wave):
                if not self._take(self._maybe_cut(step)):
                    break

    def _focus(self, lie: RunMessage | None, *, has_timers: bool) -> RunMessage | None:
        chance = self._random.random()
        if lie is not None and chance < 0.65:
            return lie
        if has_timers and self._random.random() < 0.4:
            return None
        # A message of another run is a goal that this one may not have come near.
        return self._liars.known_message() if chance > 0.9 else self._recent_message()

    def _ranked(self, process: int, wave: _Wave) -> list[Stimulus]:
        """Return what may happen at a process in a wave, in the order in which it is tried."""
        chance, world = self._random.random, self._world
        arrivals = world.arrivals(process)
        offered = [
            arrival
            for arrival in arrivals
            if arrival.sender in wave.heard and arrival not in self._late
        ]
        if world.faults.lying:
            offered += self._lies
            if chance() < self._echo_rate:
                offered += self._liars.echoes(world, arrivals)
        focus, noise = wave.focus, wave.noise
        ranks = {one: likeness(one.traits, focus) + noise * chance() for one in offered}
        if wave.timers is not None:
            for timer in self._handlers.timers[process]:
                ranks[timer] = wave.timers + noise * chance()
        if process in world.faults.crashing and chance() < self._fault_rate:
            ranks[world.rules.crash] = (1 + noise) * chance() + 0.5
        self._handlers.work += 5 + len(offered)
        return sorted(ranks, key=ranks.__getitem__, reverse=True)

    def _walk(self, process: int, ranked: list[Stimulus], wave: _Wave) -> Sequence[RandomStep]:
        """Return steps of one process, up to the act that comes nearest to the focus.

        An *act* is a step that sends news, or that properties see.  Other steps are taken only on
        the way to an act, since they lose nothing by waiting.
        """
        local, steps = self._world.states[process], list[RandomStep]()
        best, length, acts = -1.0, 0, 0
        said = self._world.last_said.get(process)
        # Timers help a process to catch up with the focus, and must not take it beyond.
        reached = likeness(said.traits, wave.focus) if said and wave.focus else -1
        for _ in range(wave.reach + 1):
            known = len(steps)
            local, act = self._until_act(local, ranked, steps, wave)
            if act is not None:
                arrivals = (steps[-1].stimulus, *(arrival for arrival, _ in act.sends))
                nearness = max([likeness(one.traits, wave.focus) for one in arrivals])
                has_timer = any(step.stimulus.timer for step in steps)
                if nearness > (max(best, reached) if has_timer else best):
                    best = nearness
                    length = len(steps)
                acts += 1
            is_tired = act is None and len(steps) - known == wave.patience
            if len(steps) == known or is_tired or best == 1 or acts == wave.reach:
                break
        return steps[:length]

    def _until_act(
        self, local: KnownState, ranked: list[Stimulus], steps: list[RandomStep], wave: _Wave
    ) -> tuple[KnownState, Result | None]:
        """Try each stimulus until one leads to an act; append those with an effect to ``steps``."""
        world, handlers = self._world, self._handlers
        handlers.work += 2 + len(ranked) // 8
        end = len(steps) + wave.patience
        for stimulus in ranked.copy():
            results = local.results.get(stimulus)
            if results is None:
                results = handlers.results(local, stimulus)
            if not results:
                continue
            branch = self._branch(results, wave) if len(results) > 1 else 0
            result = results[branch]
            after = result.after
            is_act = after.view is not local.view or bool(result.records or result.failure)
            is_act = is_act or (bool(result.sends) and world.is_news(result))
            if after is local and not is_act:
                continue
            handlers.work += 2
            steps.append(RandomStep(local.process, stimulus, branch))
            if stimulus.message is not None or stimulus is world.rules.crash:
                ranked.remove(stimulus)
            local = after
            if is_act:
                return local, result
            if len(steps) == end:
                break
        return local, None

    def _branch(self, results: Sequence[Result], wave: _Wave) -> int:
        """Choose among the results of ``choose``; mostly one that sends what is like the focus."""
        chance = self._random.random

        def rank(branch: int) -> float:
            sends = results[branch].sends
            nearness = max((likeness(it.traits, wave.focus) for it, _ in sends), default=0.5)
            return nearness + wave.noise * chance()

        if not wave.focus:
            return self._random.randrange(len(results))
        return max(range(len(results)), key=rank)

    def _single_steps(self, count: int) -> None:
        """Take up to ``count`` steps, each drawn by itself; some kinds of steps are rare."""
        random, world = self._random, self._world
        acceptance: dict[object, float] = {}
        end, idle = len(world.steps) + count, 0
        while idle < _MOST_IDLE and len(world.steps) < end and not self._is_over:
            idle += 1
            step = self._single_step(random.choice(self._honest))
            if step is None:
                continue
            message = step.stimulus.message
            kind = step.stimulus.timer if message is None else message.fact.family
            if kind not in acceptance:
                acceptance[kind] = random.choice((1, 1, 0.2, 0.03))
            if random.random() < acceptance[kind] + idle / _MOST_IDLE / 2 and self._take(
                self._maybe_cut(step)
            ):
                idle = 0
                check_budget()

    def _single_step(self, process: int) -> RandomStep | None:
        random, world, rules = self._random, self._world, self._world.rules
        arrivals = world.arrivals(process)
        self._handlers.work += 6 + len(arrivals) // 2
        is_fault = random.random() < self._fault_rate / 2
        if is_fault and rules.network.loses and arrivals and random.random() < 0.7:
            return RandomStep(process, random.choice(arrivals), is_lost=True)
        offered = [*arrivals, *self._handlers.timers[process]]
        if is_fault and process in world.faults.crashing:
            offered = [rules.crash]
        elif random.random() < self._lie_rate / 2:
            if random.random() < 0.2:
                self._make_lies()
            offered = [*self._lies, *self._liars.echoes(world, arrivals)]
        for stimulus in random.sample(offered, min(len(offered), 4)):
            results = self._handlers.results(world.states[process], stimulus)
            if results or (rules.network.counts_arrivals and stimulus in arrivals):
                return RandomStep(process, stimulus, random.randrange(len(results) or 1))
        return None

    def _come_to_rest(self) -> None:
        """Take the steps that fairness demands, without further lies, until none is left."""
        random, world = self._random, self._world
        for process in self._honest:
            self._suffer_faults(process)
        has_moved = True
        while has_moved and not self._is_over:
            has_moved = False
            check_budget()
            for process in random.sample(self._honest, len(self._honest)):
                steps = list(world.due_steps(process))
                self._handlers.work += 5 + len(world.inboxes[process]) // 2
                random.shuffle(steps)
                for step in steps:
                    has_moved |= self._take(step)

    def _suffer_faults(self, process: int) -> None:
        random, world = self._random, self._world
        if process in world.faults.crashing and random.random() < 2 * self._fault_rate:
            self._take(RandomStep(process, world.rules.crash))
        for arrival in world.arrivals(process) if world.rules.network.loses else ():
            if random.random() < self._fault_rate:
                self._take(RandomStep(process, arrival, is_lost=True))
