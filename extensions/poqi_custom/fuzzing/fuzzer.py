"""Draw random runs of ``Process`` classes, one after the other, each learning from the earlier.

A run begins in an initial state or continues a kept run (:mod:`.corpus`), and gets random steps
(:mod:`.schedule`) and lies (:mod:`.liars`).  The runs depend on the seed alone.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import islice
from random import Random
from textwrap import shorten
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_checker.system import LearnedError, ModelError
from poqi_custom.fuzzing.corpus import Corpus, KeptRun
from poqi_custom.fuzzing.counterexample import replayed, shrunk, without_idle_faults
from poqi_custom.fuzzing.handlers import Handlers
from poqi_custom.fuzzing.liars import Liars
from poqi_custom.fuzzing.messages import LieOrigin, RunMessage
from poqi_custom.fuzzing.schedule import Schedule
from poqi_custom.fuzzing.world import RandomStep, RunRules, World
from poqi_custom.processes.faults import Faults
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.state import (
    ProcessEvent,
    counted_event_as_text,
    event_as_text,
    process_as_text,
)
from poqi_custom.properties.safety import Conditions
from poqi_custom.search.explore import ProcessRunSetup, ProtocolSettings
from poqi_traces.custom.trace import ToldRun

_FRESH_SHARE, _FEW = 0.08, 6
"""The least share of runs that begin in an initial state; it is half with so few kept runs."""
_UNITS = 14
"""How many units of a budget's work are ten of those that the modules here count."""
_WORK_OF_RUN = 50
"""The units of work for the beginning of a run."""


class Target(NamedTuple):
    """A protocol, as random runs need it.

    Attributes:
        choices: the choices of faulty processes.
        assembles: False if liars only repeat whole messages.
        setups: returns, for a choice, a function that prepares a run with the guards of a search.
    """

    prototypes: Sequence[Process]
    conditions: Conditions[Process]
    within: Callable[[Process], object] | None
    settings: ProtocolSettings
    choices: Sequence[Faults]
    assembles: bool
    setups: Callable[[Faults], Callable[[], ProcessRunSetup]]


class Fuzzer:
    """A series of random runs.

    Attributes:
        runs: the number of runs so far.
        handlers: the states and steps that they have met.
    """

    def __init__(self, target: Target, seed: str, most_steps: int) -> None:
        self._target = target
        self._most_steps = most_steps
        self.seed = seed
        self._random = Random(seed)
        records = bool(target.settings.histories.rules)
        self.handlers = Handlers(
            target.prototypes,
            target.within,
            records=records,
            is_fifo=target.settings.network.name == "fifo",
        )
        self._rules = RunRules(self.handlers, target.conditions, target.settings)
        self._liars = Liars(self.handlers, self._random, assembles=target.assembles)
        self._corpus = Corpus(self._random)
        self._happened: Counter[RandomStep] = Counter()
        self._errors: dict[str, None] = {}
        self._reported: tuple[int, int] | None = None
        most = len(target.choices[0].lying)
        self._worst = [faults for faults in target.choices if len(faults.lying) == most]
        self.runs = 0

    @property
    def size(self) -> int:
        """A measure of the memory that the series occupies, in units of about 100 bytes."""
        handlers = self.handlers
        return (
            handlers.calls
            + 2 * self._corpus.size
            + 30 * len(handlers.messages)
            + 8 * handlers.state_count
        )

    def run(self, settled: Collection[str] = ()) -> dict[str, ToldRun]:
        """Draw a run, and return a shrunk counterexample for each property that it violates.

        The properties in ``settled`` are not checked.

        Raises:
            ModelError: the protocol has a mistake.
            ExhaustedError: the budget (:func:`.bounded_by`) has run out.
        """
        self._rules.settled = settled
        while True:
            work = self.handlers.work
            try:
                found = self._run()
            except LearnedError:
                self._rules.look_again()
            else:
                self.runs += 1
                return found
            finally:
                count_work(_UNITS * (self.handlers.work - work) // 10)

    def _run(self) -> dict[str, ToldRun]:
        self.handlers.work += _WORK_OF_RUN
        world, entry, steps = self._beginning()
        try:
            world.take_all(steps)
            self._extend(world, entry)
            names = world.broken or world.stuck_with()
        except ModelError as error:
            # A property need not be written for values that only an invented lie brings about.
            if world.origin_of() is LieOrigin.HONEST:
                raise
            self._errors[str(error)] = None
            return {}
        found = {name: self._counterexample(world, name) for name in names}
        return {name: run for name, run in found.items() if run is not None}

    def _extend(self, world: World, entry: KeptRun | None) -> None:
        """Add random steps to a run, and learn from them."""
        known_facts = len(world.facts)
        known_steps = len(world.steps)
        known_messages = len(world.said)
        world.on_fact = self._corpus.note
        Schedule(world, self._liars, self._random, self._most_steps).run()
        if entry is not None:
            entry.count_use(len(world.facts) - known_facts)
        self._happened.update(world.steps[known_steps:])
        self._liars.learn(world.said[known_messages:])

    def _beginning(self) -> tuple[World, KeptRun | None, Sequence[RandomStep]]:
        """Return an empty run, the entry of the corpus that it continues if any, and its steps."""
        random, corpus = self._random, self._corpus
        # The last choice has no liars, and teaches them what honest processes say.
        faults = self._drawn_faults() if self.runs else self._target.choices[-1]
        if random.random() > max(_FRESH_SHARE, _FEW / (_FEW + corpus.size_for(faults))):
            rivals = [faults, *(self._drawn_faults() for _ in range(random.randrange(4)))]
            faults, entry, steps = corpus.drawn(list(dict.fromkeys(rivals)))
            return World(self._rules, faults, entry.initial), entry, steps
        honest = [one for one in range(len(self.handlers.kinds)) if one not in faults.lying]
        initial = {one: random.choice(self.handlers.initial(one)) for one in honest}
        return World(self._rules, faults, initial), None, ()

    def _drawn_faults(self) -> Faults:
        """Return a choice of faulty processes; mostly one with as many liars as there may be."""
        random = self._random
        return random.choice(self._target.choices if random.random() < 0.25 else self._worst)

    def _counterexample(self, world: World, name: str) -> ToldRun | None:
        world = without_idle_faults(shrunk(world, name), name, self._target.choices)
        return replayed(world, name, self._target.setups(world.faults))

    def handled(self) -> Counter[str]:
        """Return how often each timer and each kind of message had an effect; 0 if it never had."""
        named = Counter(dict.fromkeys(self._expected(self.handlers.addressed), 0))
        for step, times in self._happened.items():
            event = step.stimulus.event(step.process)._replace(lost=step.is_lost)
            named[self._handler(step.process, event)] += times
        return named

    def _expected(self, addressed: Iterable[tuple[tuple[int, ...], RunMessage]]) -> Iterator[str]:
        """Yield the names of the timers, and of the arrivals of some messages without a lie."""
        handlers = self.handlers
        for process, timers in enumerate(handlers.timers):
            yield from (self._handler(process, timer.event(process)) for timer in timers)
        for to, message in addressed:
            if message.origin is LieOrigin.HONEST:
                event = ProcessEvent(packet=Packet(0, to, message.frozen))
                receivers = {handlers.kinds[one]: one for one in to}
                yield from (
                    self._handler(it, event)
                    for kind, it in receivers.items()
                    if hasattr(kind, "receive")
                )

    def news_of_handlers(self) -> dict[str, bool]:
        """Map each handler that was met since the last call to whether it had an effect."""
        addressed, effective = self.handlers.addressed, self.handlers.effective
        sizes, known = (len(addressed), len(effective)), self._reported
        if sizes == known:
            return {}
        self._reported, (messages, calls) = sizes, known or (0, 0)
        news = dict.fromkeys(
            self._expected(islice(reversed(addressed), sizes[0] - messages)), False
        )
        for process, stimulus in islice(reversed(effective), sizes[1] - calls):
            news[self._handler(process, stimulus.event(process))] = True
        return news

    def _handler(self, process: int, event: ProcessEvent) -> str:
        return counted_event_as_text(self.handlers.kinds[process], event)

    def notes(self) -> Iterator[str]:
        """Yield a note on the first error of each sort that only an unusual lie has led to."""

        def name(process: int) -> str:
            return process_as_text(self.handlers.kinds[process], process)

        for error, step in islice(self._rules.doubts.items(), 1):
            event = shorten(event_as_text(step.stimulus.event(step.process), name), 200)
            yield (
                f"in a random run {name(step.process)} {event}, which raises {error}; that is not "
                "counted as a violation, since it takes a lie that no honest process would tell"
            )
        for error in islice(self._errors, 1):
            yield f"after a lie that no honest process would tell, {error}; such runs were left out"
