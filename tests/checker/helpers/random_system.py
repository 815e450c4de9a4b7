"""Small random systems, and random properties, on which tests compare the engines.

A system has two or three processes with a few arbitrary states, events and messages.  Many states
have identical or nearly identical steps, so that an unsound reduction would confuse them.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence
from random import Random
from typing import NamedTuple

from poqi_checker.system import Ignored, Outcome, System

LETTERS = "xyz"


class Word(NamedTuple):
    """A message of the process ``sender``."""

    sender: int
    number: int


class Occurrence(NamedTuple):
    """An event that can happen at a process.

    Attributes:
        process: the process.
        number: the number of the event, from 0.
        needs: the messages that must have been sent before the event can happen.
        progress: whether the event is subject to weak fairness.
    """

    process: int
    number: int
    needs: tuple[Word, ...]
    progress: bool


type Step = Outcome[int, Word, str]


class RandomSystem(System[int, Occurrence, Word, str]):
    """A system whose states, events and steps are drawn at random when it is created.

    The results of optional methods such as :meth:`.System.slots` are random too, but always satisfy
    the contracts of these methods.
    """

    def __init__(self, random: Random) -> None:
        self._processes = range(random.choice((2, 3, 3)))
        self._states = range(random.randint(1, 6))
        self._words = [Word(one, number) for one in self._processes for number in range(2)]
        self._events = {one: self._draw_events(random, one) for one in self._processes}
        self._initial = {
            one: random.sample(self._states, min(len(self._states), random.choice((1, 1, 2))))
            for one in self._processes
        }
        self._out_of_scope = {
            (one, state)
            for one in self._processes
            for state in self._states
            if random.random() < 0.04
        }
        self._steps: dict[tuple[int, Occurrence], Step] = {}
        for one in self._processes:
            self._draw_steps(random, one)
        self._slots = {
            (one, state): self._draw_slots(random, one, state)
            for one in self._processes
            for state in self._states
        }
        self._stages = {
            (one, state): random.choice((0, 0, 1))
            for one in self._processes
            for state in self._states
        }
        self._ignored = {
            (state, event)
            for one in self._processes
            for state in self._states
            for event in self._events[one]
            if random.random() < 0.5 and not self._has_effect_in_stage(one, state, event)
        }
        self._heeded = {
            (one, state, word)
            for one in self._processes
            for state in self._states
            for word in self._words
            if random.random() < 0.3 or self._matters(one, state, word)
        }

    def _draw_events(self, random: Random, process: int) -> list[Occurrence]:
        others = [word for word in self._words if word.sender != process]
        events = []
        for number in range(random.randint(1, 6)):
            needs = random.sample(others, random.choice((0, 0, 1, 1, 2)))
            events.append(Occurrence(process, number, tuple(needs), random.random() < 0.6))
        return events

    def _draw_steps(self, random: Random, process: int) -> None:
        own = [word for word in self._words if word.sender == process]
        for state in self._states:
            twin = random.randrange(state) if state and random.random() < 0.4 else None
            for event in self._events[process]:
                if twin is not None and random.random() < 0.9:
                    acted = random.choice(self._events[process]) if random.random() < 0.3 else event
                    like = self._steps.get((twin, acted))
                    if like is not None:
                        target = state if like.state == twin else like.state
                        self._steps[state, event] = like._replace(state=target)
                elif random.random() < 0.5:
                    sends = tuple(word for word in own if random.random() < 0.25)
                    shown = random.choice(LETTERS) if random.random() < 0.3 else None
                    self._steps[state, event] = Outcome(random.choice(self._states), sends, shown)

    def _draw_slots(self, random: Random, process: int, state: int) -> frozenset[int] | None:
        needed = {
            event.number % 2 for event in self._events[process] if (state, event) in self._steps
        }
        return random.choice((None, frozenset(needed), frozenset((0, 1))))

    def _has_effect_in_stage(self, process: int, state: int, event: Occurrence) -> bool:
        """Return whether ``event`` can have an effect in ``state`` or a later state of its stage.

        Each state has a random *stage* (:meth:`stage`), which is like a view in a real protocol.
        """
        reached = [state]
        for here in reached:
            if (here, event) in self._steps:
                return True
            for other in self._events[process]:
                outcome = self._steps.get((here, other))
                if outcome is None or outcome.state in reached:
                    continue
                if self._stages[process, outcome.state] == self._stages[process, state]:
                    reached.append(outcome.state)
        return False

    def _matters(self, process: int, state: int, word: Word) -> bool:
        """Return whether the message ``word`` can have an effect in ``state`` or later."""
        reached = [state]
        for here in reached:
            if (process, here) in self._out_of_scope:
                continue
            for event in self._events[process]:
                outcome = self._steps.get((here, event))
                if outcome is None:
                    continue
                if word in event.needs:
                    return True
                if outcome.state not in reached:
                    reached.append(outcome.state)
        return False

    @property
    def processes(self) -> Sequence[int]:
        return self._processes

    def initial(self, process: int) -> Sequence[int]:
        return self._initial[process]

    def events(self, process: int, sent: Collection[Word]) -> Iterable[Occurrence]:
        return (event for event in self._events[process] if set(event.needs) <= set(sent))

    def needs(self, event: Occurrence) -> Collection[Word]:
        return event.needs

    def is_progress(self, event: Occurrence) -> bool:
        return event.progress

    def slot(self, event: Occurrence) -> Hashable:
        return event.number % 2

    def slots(self, process: int, state: int) -> Collection[Hashable] | None:
        return self._slots[process, state]

    def step(self, process: int, state: int, event: Occurrence) -> Step | Ignored | None:
        if (state, event) in self._ignored:
            return Ignored.LASTING
        return self._steps.get((state, event))

    def heeds(self, process: int, state: int, message: Word) -> bool:
        return (process, state, message) in self._heeded

    def stage(self, process: int, state: int) -> Hashable:
        return self._stages[process, state]

    def in_scope(self, process: int, state: int) -> bool:
        return (process, state) not in self._out_of_scope


class Condition(NamedTuple):
    """A random property about the letters that processes have shown to the observer.

    Attributes:
        name: the name of the property.
        when_stuck: True if the property applies only to states in which a run can end.
        violation: what violates the property, as triples of a process, a letter, and whether the
            process has shown it.  For example, ``((0, "x", True), (1, "y", False))`` is a violation
            if process 0 has shown x and process 1 has not shown y.
    """

    name: str
    when_stuck: bool
    violation: tuple[tuple[int, str, bool], ...]


class ForgetfulObserver:
    """An observer that keeps only a summary of what each process has shown.

    A step of a random process can show a letter: x, y or z.  ``memory`` selects which of a
    process's letters are kept: ``all``, the ``last`` one, or the ``first two``.
    """

    def __init__(self, memory: str, conditions: Sequence[Condition]) -> None:
        self._memory = memory
        self.conditions = conditions

    @property
    def properties(self) -> Sequence[str]:
        # The last property is never violated, which forces a search to visit every state.
        return (*(condition.name for condition in self.conditions), "nothing")

    def start(self) -> str:
        return ""

    def observe(self, seen: str, shown: str) -> str:
        match self._memory:
            case "all":
                return "".join(sorted({*seen, shown}))
            case "last":
                return shown
            case _:
                return (seen + shown)[:2]

    def broken(self, seen: Sequence[str], *, stuck: bool) -> Sequence[str]:
        return [
            condition.name
            for condition in self.conditions
            if condition.when_stuck == stuck
            and all((letter in seen[one]) == there for one, letter, there in condition.violation)
        ]


def random_observer(random: Random, processes: int) -> ForgetfulObserver:
    """Return an observer with six random properties, each about one or two processes."""
    conditions = []
    for number in range(6):
        chosen = random.sample(range(processes), random.choice((1, 2)))
        violation = tuple(
            (one, random.choice(LETTERS), random.random() < 0.7) for one in sorted(chosen)
        )
        conditions.append(Condition(f"condition {number}", number % 2 == 1, violation))
    return ForgetfulObserver(random.choice(("all", "last", "first two")), conditions)
