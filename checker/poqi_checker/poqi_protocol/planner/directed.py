"""The random runs of a check, which look for a violation and test every ``holds``.

They use no reduction and no proof, and come from :mod:`..adversary.simulation`.  They cannot show
that a property holds, and their counterexamples may not be the shortest.  Which runs are played,
and in which order, depends only on the question.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from math import inf
from random import Random

from poqi_checker.budget import Budget, ExhaustedError, Work, bounded_by, check_budget, count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError, up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.compositional.conditions import composes
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes
from poqi_checker.poqi_protocol.results.counterexamples import confirm, without_needless_events
from poqi_checker.question import Question
from poqi_core.properties import EVERY_PROPERTY, Property
from poqi_core.runs.run import Run

DIRECTED, RANDOM = "directed", "random"
"""The engine that the report names for a run before or beside a search, and for one after it."""

_WORK_OF_A_RUN = 500
"""The work of a random run, apart from what its steps count."""

_PATIENCE = 30
"""For how many more runs a shorter counterexample is sought after one of over 4 N^2 steps.  A long
run shrinks slowly, and often shows the mistake only after many views that have no part in it."""


def runs_for(question: Question) -> int:
    """Return how many runs test a proof's ``holds``; they take some seconds at any size."""
    nodes = max(question.nodes, 4)
    return max(2, 9_000 // (nodes * (nodes + 2) * max(1, question.samples // 2)))


def directed_properties(question: Question) -> list[Property]:
    """Return the properties for runs beside the search: those that only a slow engine checks."""
    if question.engine != "auto":
        return []
    return [entry for entry in question.properties if not composes(question, entry)]


class DirectedSearch:
    """A resumable series of random runs.

    Attributes:
        violations: the name of each violated property -> ``(instance, counterexample)``.
        runs: the number of runs so far, with those that an earlier check has played.
        error: the first exception of an edited rule; its run was given up.
    """

    def __init__(self, question: Question, properties: Sequence[Property]) -> None:
        self.violations: dict[str, tuple[Instance, Run]] = {}
        self.properties, self.runs = properties, 0
        self.error: RuleRaisesError | None = None
        self._question, self._left, self._work = question, list(properties), Work()
        self._draws = _draws(question)
        self._candidates: dict[Property, tuple[int, Instance, Run]] = {}
        """Violated property -> the number of runs at which its shortest run so far is taken."""

    @property
    def is_looking(self) -> bool:
        """True while some property has no counterexample."""
        return bool(self._left)

    def forget(self, name: str) -> None:
        """Stop looking for a violation of the property ``name``."""
        self._left = [entry for entry in self._left if entry.name != name]

    def play(self, runs: int, is_enough: Callable[[], bool]) -> None:
        """Go on up to that many ``runs`` in all, or until ``is_enough`` returns True.

        A property that has survived these runs before, with the same code, is not judged again.

        Raises:
            ExhaustedError: the budget of the running search is used up.
            RuleError: a rule is not deterministic.
        """
        subject = replace(self._question, properties=(), engine="auto")
        checks = {entry: ("runs", subject, entry.name, runs) for entry in self._left}
        # The code of a user's property is not part of what the cache knows.
        known = {entry.for_protocol(self._question.config) for entry in EVERY_PROPERTY}
        asked = [one for one in self._left if not (one in known and has_passed(checks[one]))]
        try:
            while self.runs < runs and not is_enough():
                self._play_next([entry for entry in asked if entry in self._left])
        finally:
            self._take_candidates(inf)
        if self.runs >= runs and self.error is None:
            note_passes(*(checks[one] for one in asked if one in known and one in self._left))

    def go_on(self, work: int, budget: Callable[[], Budget] = Budget) -> None:
        """Resume the runs until they have done ``work`` in all, or have nothing to look for.

        ``budget`` returns the limits of time and memory, which end the runs for good.
        """
        if self._work.done >= work:
            return
        try:
            with bounded_by(replace(budget(), work=self._work, states=None, progress=None)):
                while self._left and self._work.done < work:
                    count_work(_WORK_OF_A_RUN)
                    self._play_next(self._left)
        except ExhaustedError:
            self._take_candidates(inf)
            self._left = []

    def _play_next(self, properties: Sequence[Property]) -> None:
        check_budget()
        instance, seed = next(self._draws)
        asked = [entry for entry in properties if entry.premise(instance.predicted_by_honest)]
        try:
            drawn = run_of(self._question, instance, asked, Random(seed)) if asked else None
        except RuleRaisesError as error:
            self.error, drawn = self.error or error, None
        self.runs += 1
        for entry in asked:
            if drawn is not None and entry.name in drawn.violated:
                run = up_to_violation(drawn.run, entry)
                due, _, known = self._candidates.get(entry, (self.runs + _PATIENCE, None, None))
                if known is None or len(run.deliveries) < len(known.deliveries):
                    is_short = len(run.deliveries) <= 4 * self._question.nodes**2
                    self._candidates[entry] = self.runs if is_short else due, instance, run
        self._take_candidates(self.runs)

    def _take_candidates(self, runs: float) -> None:
        """Shrink and confirm the counterexamples that are due after that many ``runs``."""
        for entry, (due, instance, long) in list(self._candidates.items()):
            if due <= runs and entry in self._left:
                run = without_needless_events(long, entry)
                confirm(run, entry)
                self.violations[entry.name] = instance, run
                self.forget(entry.name)


def _draws(question: Question) -> Iterator[tuple[Instance, str]]:
    """Yield the instance and the seed of each run.

    An instance has the same runs in every question.  So a violation is found again at once if only
    its instance is checked.
    """
    random, visits = Random(0), Counter[object]()
    while True:
        instance = draw_instance(question, random)
        visits[instance.predicted] += 1
        yield instance, f"{instance.predicted} {visits[instance.predicted]}"
