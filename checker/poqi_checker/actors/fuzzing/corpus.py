"""The runs from which later runs continue, as in coverage-guided fuzzing.

A deep violation is reached in stages, and each stage brings two facts together for the first time,
such as a decision for one value and a proposal of another (novelty of width 2: N. Lipovetzky and
H. Geffner, "Width and serialization of classical planning problems", 2012).  So the corpus keeps a
run for each pair of facts.  It keeps only the steps that the two facts depend on, which leaves all
other processes free to do something else.

A protocol is safe because it keeps some facts apart.  So runs continue most often from two facts
that are both common, but have seldom come together.
"""

from collections.abc import Hashable, Mapping, Sequence
from operator import attrgetter
from random import Random

from poqi_checker.actors.faults import Faults
from poqi_checker.actors.fuzzing.handlers import Local
from poqi_checker.actors.fuzzing.messages import Fact, Origin
from poqi_checker.actors.fuzzing.world import Step, World

_GROUPS, _RIVALS = (1, 2, 4), 8
"""How many groups are drawn, and how many entries of each; the best of these is continued."""
_PLAIN_SHARE = 0.2
"""How often the best entry is simply the least used one."""
_WATCHED_SHARE = 0.6
"""How often the drawn pair has a fact that properties see."""
_WHOLE_SHARE = 0.2
"""How often a run is continued with the steps that its two facts do not depend on."""
_SHORTENED_SHARE = 0.15
"""How often a run is continued from an earlier step, which may have another outcome."""
_SLACK, _REPLACED = 3, 0.1
"""By how many steps a run may be longer than the kept one and replace it, and how often it does.

The shortest run to two facts can be a dead end.
"""
_INVENTION = 1_000
"""The number of steps that an invented lie counts for, so that a run without one is preferred."""


class Entry:
    """A run that brings about two facts.

    Attributes:
        past: those of ``steps`` that the facts depend on, as bits.
        uses: how many runs have continued from it.
        hits: how many runs have brought about the two facts.
        alone: the entry of each of the two facts by itself.
    """

    __slots__ = ("alone", "cost", "faults", "hits", "initial", "past", "steps", "uses")
    cost: int
    past: int
    initial: Mapping[int, Local]
    steps: Sequence[Step]

    def __init__(self, faults: Faults) -> None:
        self.faults = faults
        self.uses = 0
        self.hits = 0
        self.alone = self, self

    def wear(self) -> float:
        """Return how often the two facts were met together, relative to the rarer one alone."""
        first, second = self.alone
        return (self.uses + self.hits) / min(first.hits, second.hits)


class Corpus:
    """An :class:`Entry` for each choice of faulty processes and each pair of facts."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._entries: dict[Faults, dict[int, Entry]] = {}
        self._groups: dict[Hashable, list[Entry]] = {}
        """The entries by the families of their facts, so that a large family crowds out none."""
        self._watched: list[list[Entry]] = []
        self._all: list[list[Entry]] = []
        self.size = 0

    def note(self, world: World, fact: Fact) -> None:
        """Keep the run ``world`` for each pair with its new ``fact``, unless a better is kept."""
        entries = self._entries.setdefault(world.faults, {})
        own_past, number = world.facts[fact], fact.number
        has_invented = world.origin_of() is Origin.INVENTED
        slack = _SLACK if self._random.random() < _REPLACED else 0
        world.rules.handlers.work += len(world.facts) // 2
        # The new fact comes first, so that its own entry exists before those of its pairs.
        for other, its_past in reversed(world.facts.items()):
            past = own_past | its_past
            cost = past.bit_count()
            if has_invented and world.origin_of(past) is Origin.INVENTED:
                cost += _INVENTION
            its = other.number
            key = number << 32 | its if number < its else its << 32 | number
            entry = entries.get(key)
            if entry is None:
                entry = entries[key] = Entry(world.faults)
                self._group(fact, other, is_invented=cost >= _INVENTION).append(entry)
                entry.alone = entries[number << 32 | number], entries.get(its << 32 | its, entry)
                entry.cost = 2 * cost + 1 if cost >= _INVENTION else _INVENTION - 1
                self.size += 1
            entry.hits += 1
            if cost >= entry.cost + slack:
                continue
            if cost < _INVENTION <= entry.cost:
                self._group(fact, other, is_invented=False).append(entry)
            entry.cost = cost
            entry.past = past
            entry.initial = world.initial
            entry.steps = world.steps

    def _group(self, fact: Fact, other: Fact, *, is_invented: bool) -> list[Entry]:
        is_watched = fact.is_watched or other.is_watched
        key = is_watched if is_invented else frozenset((fact.family, other.family))
        if key not in self._groups:
            self._groups[key] = []
            self._all.append(self._groups[key])
            if is_watched:
                self._watched.append(self._groups[key])
        return self._groups[key]

    def drawn(self) -> tuple[Entry, list[Step]]:
        """Return an entry that few runs have continued from, and the steps to repeat."""
        random = self._random
        groups = self._watched if self._watched and random.random() < _WATCHED_SHARE else self._all
        drawn = random.choices(groups, k=random.choice(_GROUPS))
        rivals = [entry for group in drawn for entry in random.choices(group, k=_RIVALS)]
        entry = min(
            rivals, key=attrgetter("uses") if random.random() < _PLAIN_SHARE else Entry.wear
        )
        entry.uses += 1
        past = entry.past
        steps = entry.steps[: past.bit_length()]
        if random.random() < _SHORTENED_SHARE:
            steps = steps[: random.randint(0, len(steps))]
        if random.random() < _WHOLE_SHARE:
            return entry, list(steps)
        return entry, [step for index, step in enumerate(steps) if past >> index & 1]
