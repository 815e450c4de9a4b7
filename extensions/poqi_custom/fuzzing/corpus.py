"""The runs from which later runs continue, as in coverage-guided fuzzing.

A deep violation is reached in stages, and each stage brings two facts together for the first time,
such as a decision for one value and a proposal of another (novelty of width 2: N. Lipovetzky and
H. Geffner, "Width and serialization of classical planning problems", 2012).  So the corpus keeps a
run for each pair of facts.  It keeps only the steps that the two facts depend on, which leaves all
other processes free to do something else.

A protocol is safe because it keeps some facts apart.  So runs continue most often from two facts
that are both common, but have seldom come together.  They prefer *milestones*: facts that
properties see, or that take several messages, as a quorum does.
"""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from math import sqrt
from operator import attrgetter
from random import Random

from poqi_custom.fuzzing.handlers import KnownState
from poqi_custom.fuzzing.messages import Fact, LieOrigin
from poqi_custom.fuzzing.world import RandomStep, World
from poqi_custom.processes.faults import Faults

_GROUPS, _RIVALS = (1, 2, 4), 16
"""How many groups are drawn, and how many entries of each; the best of these is continued."""
_PLAIN_SHARE = 0.3
"""How often the best entry is simply the least used one."""
_MILESTONE_SHARE = 0.55
"""How often both facts of the drawn pair are milestones."""
_WHOLE_SHARE = 0.2
"""How often a run is continued with the steps that its two facts do not depend on."""
_SHORTENED_SHARE = 0.15
"""How often a run is continued from an earlier step, which may have another outcome."""
_SLACK, _REPLACED = 3, 0.1
"""By how many steps a run may be longer than the kept one and replace it, and how often it does.

The shortest run to two facts can be a dead end.
"""
_NEVER_APART = 0.01
"""The weight of two facts of which one has always come with the other; at most it is 1."""
_BARREN = 3
"""For how many uses a run counts that has added hardly a fact; its entry may be a dead end."""
_INVENTION = 1_000
"""The number of steps that an invented lie counts for, so that a run without one is preferred."""


class Pair:
    """Two facts, with counts that all choices of faulty processes share.

    Attributes:
        hits: how many runs have brought about both facts.
        uses: the sum of :attr:`KeptRun.uses` over its entries.
        alone: the pair of each of the two facts with itself.
    """

    __slots__ = ("alone", "hits", "uses")

    def __init__(self) -> None:
        self.hits = 0
        self.uses = 0
        self.alone = self, self


class KeptRun:
    """A run that brings about two facts.

    Attributes:
        past: those of ``steps`` that the facts depend on, as bits.
        cost: the number of these steps, or more if one is an invented lie.
        uses: how many runs have continued from it; one that got nowhere counts several times.
    """

    __slots__ = ("cost", "initial", "pair", "past", "steps", "uses")
    past: int
    initial: Mapping[int, KnownState]
    steps: Sequence[RandomStep]

    def __init__(self, pair: Pair, cost: int) -> None:
        self.pair = pair
        self.cost = cost
        self.uses = 0

    def count_use(self, new_facts: int) -> None:
        """Count a run that has continued from the entry, and has brought about so many facts."""
        uses = 1 if new_facts > 1 else _BARREN
        self.uses += uses
        self.pair.uses += uses

    def wear(self) -> float:
        """Return how often the entry was used, relative to how common and apart its facts are."""
        pair = self.pair
        first, second = pair.alone
        apart = max(1 - pair.hits / min(first.hits, second.hits), 0) ** 2 + _NEVER_APART
        return (1 + self.uses + pair.uses) / (apart * sqrt(first.hits * second.hits))


class _Shelf:
    """The entries for one choice of faulty processes.

    They are grouped by the families of their facts, so that a large family crowds out no other.
    """

    def __init__(self) -> None:
        self.entries: dict[int, KeptRun] = {}
        self.groups: list[list[KeptRun]] = []
        self.milestone_groups: list[list[KeptRun]] = []
        self._by_key: dict[Hashable, list[KeptRun]] = {}

    def add(self, entry: KeptRun, families: Hashable, *, are_milestones: bool) -> None:
        group = self._by_key.setdefault((families, are_milestones), [])
        if not group:
            self.groups.append(group)
            if are_milestones:
                self.milestone_groups.append(group)
        group.append(entry)


class Corpus:
    """An :class:`KeptRun` for each choice of faulty processes and each pair of facts.

    Attributes:
        size: the number of entries.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._pairs: dict[int, Pair] = {}
        self._is_milestone: dict[Fact, bool] = {}
        self._shelves: dict[Faults, _Shelf] = defaultdict(_Shelf)
        self.size = 0

    def size_for(self, faults: Faults) -> int:
        """Return the number of entries for a choice of faulty processes."""
        return len(self._shelves[faults].entries)

    def note(self, world: World, fact: Fact) -> None:
        """Keep the run ``world`` for each pair with its new ``fact``, unless a better is kept."""
        shelf, own_past = self._shelves[world.faults], world.facts[fact]
        has_invented = world.origin_of() is LieOrigin.INVENTED
        slack = _SLACK if self._random.random() < _REPLACED else 0
        world.rules.handlers.work += len(world.facts) // 2
        number = fact.number
        if fact not in self._is_milestone:
            self._is_milestone[fact] = fact.is_watched or world.messages_before_act > 1
        # The new fact comes first, so that its pair with itself exists before the others.
        for other, its_past in reversed(world.facts.items()):
            past = own_past | its_past
            cost = past.bit_count()
            if has_invented and world.origin_of(past) is LieOrigin.INVENTED:
                cost += _INVENTION
            its = other.number
            key = number << 32 | its if number < its else its << 32 | number
            entry = shelf.entries.get(key)
            is_new = entry is None
            if entry is None:
                entry = shelf.entries[key] = KeptRun(self._pair(key, number, its), cost)
                self.size += 1
            entry.pair.hits += 1
            if is_new or cost < entry.cost + slack:
                if is_new or cost < _INVENTION <= entry.cost:
                    families = (
                        None if cost >= _INVENTION else frozenset((fact.family, other.family))
                    )
                    are_milestones = self._is_milestone[fact] and self._is_milestone.get(
                        other, False
                    )
                    shelf.add(entry, families, are_milestones=are_milestones)
                entry.cost = cost
                entry.past = past
                entry.initial = world.initial
                entry.steps = world.steps

    def _pair(self, key: int, *numbers: int) -> Pair:
        if key not in self._pairs:
            pair = self._pairs[key] = Pair()
            first, second = (self._pairs.get(number << 32 | number, pair) for number in numbers)
            pair.alone = first, second
        return self._pairs[key]

    def drawn(self, choices: Sequence[Faults]) -> tuple[Faults, KeptRun, list[RandomStep]]:
        """Return a run to continue, for one of ``choices``; some of these must have an entry."""
        random = self._random
        rivals = [(entry, faults) for faults in choices for entry in self._rivals(faults)]
        rank = attrgetter("uses") if random.random() < _PLAIN_SHARE else KeptRun.wear
        entry, faults = min(rivals, key=lambda rival: rank(rival[0]))
        past = entry.past
        steps = entry.steps[: past.bit_length()]
        if random.random() < _SHORTENED_SHARE:
            steps = steps[: random.randint(0, len(steps))]
        if random.random() >= _WHOLE_SHARE:
            steps = [step for index, step in enumerate(steps) if past >> index & 1]
        return faults, entry, list(steps)

    def _rivals(self, faults: Faults) -> list[KeptRun]:
        random, shelf = self._random, self._shelves[faults]
        groups = shelf.milestone_groups if random.random() < _MILESTONE_SHARE else []
        groups = groups or shelf.groups
        drawn = random.choices(groups, k=random.choice(_GROUPS)) if groups else ()
        return [entry for group in drawn for entry in random.choices(group, k=_RIVALS)]
