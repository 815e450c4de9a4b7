"""The random runs of a check, which look for a violation and test every ``holds``.

They use no reduction and no proof, and come from :mod:`..adversary.simulation`.  They cannot show
that a property holds, and their counterexamples are not yet shortened.  Which runs are played,
and in which order, depends only on the question.

A lost message can *split* the evidence of ``synchronous``: honest nodes then count different votes.
That changes a label only near a tie.  So the next runs are *repeats*, which have the same seed and
faulty nodes, and other predictions.

Late runs (:mod:`..adversary.late_crashes`) come in addition to the runs that the planner asks for.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from random import Random

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.late_crashes import draw_late_instance, has_late_runs
from poqi_checker.poqi_protocol.adversary.player import RandomRun, RuleRaisesError
from poqi_checker.poqi_protocol.adversary.simulation import (
    cut_at_violation,
    draw_divided_instance,
    late_run_of,
    run_of,
)
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes
from poqi_checker.poqi_protocol.results.counterexamples import confirm
from poqi_checker.question import Question
from poqi_core.properties import EVERY_PROPERTY, Property, property_named
from poqi_core.runs.run import Run

_BITS = range(12)
"""The binary digits of a number of runs."""

_SAME_EVIDENCE = property_named("evidence-agreement")

_REPEATS = 15
"""The number of repeats after a run that splits the evidence."""

_RUNS_FOR_A_LATE_ONE = 4
"""A late run comes after one in so many runs, as it takes about as long as these together."""


class RandomRuns:
    """A resumable series of random runs.

    Attributes:
        question: the question whose runs are drawn.
        violations: the name of each violated property -> ``(instance, counterexample)``.
        runs: the number of runs so far, with repeats and with those that were skipped.
        played: those of the runs that an answer may report: this check has played them for all
            its properties, or an earlier one that the cache remembers.
        error: the first exception of an edited rule; its run was given up.
        aim: the step to which some of the further runs are steered; None for no steering.
    """

    def __init__(self, question: Question, properties: Sequence[Property]) -> None:
        self.violations: dict[str, tuple[Instance, Run]] = {}
        self.properties, self.runs = properties, 0
        self.played = 0
        self.error: RuleRaisesError | None = None
        self.aim: Aim | None = None
        self.question = question
        self._draws = draw_cases(question)
        self._late_draws = draw_cases(question, draw_late_instance)
        self._repeats_splits = _can_lose_votes(question) and question.predictions is None
        self._next_repeats: list[tuple[Instance, str]] = []
        self._repeats = 0

    def play(self, runs: int, is_enough: Callable[[], bool]) -> None:
        """Go on up to that many ``runs`` in all, or until ``is_enough`` returns True.

        A property is not judged again in the runs that it has survived with the same code, in an
        earlier check.  A series with repeats skips nothing, as each run decides which comes next.

        Raises:
            ExhaustedError: the budget of the running search is used up.
            RuleError: a rule is not deterministic.
        """
        # With all properties, a question of that size is refused if it states its samples.
        is_default = self.question.has_default_samples or self.question.is_beyond_all_methods
        subject = replace(
            self.question, properties=(), engine="auto", has_default_samples=is_default
        )
        # The code of a user's property is not part of what the cache knows.
        known = {entry.for_protocol(self.question.config) for entry in EVERY_PROPERTY}
        keys = {one: (subject, one.name, repr(self.aim)) for one in self.properties if one in known}
        if self._repeats_splits:
            keys = {}
        before = {one: _runs_survived(keys[one]) if one in keys else 0 for one in self.properties}
        survived = dict(before)
        while self.runs < runs and not is_enough():
            left = [entry for entry in self.properties if entry.name not in self.violations]
            asked = [entry for entry in left if before[entry] <= self.runs]
            adds_late_run = has_late_runs(self.question) and self.runs % _RUNS_FOR_A_LATE_ONE == 0
            instances = [self._play_next(asked)]
            if adds_late_run:
                instances.append(self._play_late(asked))
            for instance in instances:
                if any(entry.premise(instance.predicted_by_honest) for entry in left):
                    self.played += 1
            survived |= {one: self.runs for one in asked if one.name not in self.violations}
        if self.error is None:
            _note_survival(
                {keys[one]: survived[one] for one in keys if survived[one] > before[one]}
            )

    def _play_next(self, properties: Sequence[Property]) -> Instance:
        """Draw the next instance, and play its run if one of ``properties`` applies to it."""
        check_budget()
        aim, may_repeat = None, False
        if self.aim is not None and self.aim.steers(self.runs, self.question.nodes):
            aim, seed = self.aim, f"steered {self.runs}"
            instance = draw_divided_instance(self.question, Random(self.runs))
        elif self._next_repeats:
            instance, seed = self._next_repeats.pop()
        else:
            instance, seed = next(self._draws)
            # With many losses most runs split.  About half of the runs must remain new ones.
            may_repeat = self._repeats_splits and 2 * self._repeats <= self.runs
        asked = [entry for entry in properties if entry.premise(instance.predicted_by_honest)]
        judged = [*asked, _SAME_EVIDENCE] if may_repeat else asked
        try:
            drawn = run_of(self.question, instance, judged, Random(seed), aim) if judged else None
        except RuleRaisesError as error:
            self.error, drawn = self.error or error, None
        self.runs += 1
        if may_repeat and drawn is not None and _SAME_EVIDENCE.name in drawn.violated:
            self._plan_repeats(instance, seed)
        if drawn is not None:
            self._keep_violations(instance, drawn, asked)
        return instance

    def _play_late(self, properties: Sequence[Property]) -> Instance:
        """Draw the next late instance, and play its run if one of ``properties`` is open in it."""
        instance, seed = next(self._late_draws)
        left = [entry for entry in properties if entry.name not in self.violations]
        if asked := [entry for entry in left if entry.premise(instance.predicted_by_honest)]:
            try:
                drawn = late_run_of(self.question, instance, asked, Random(seed))
            except RuleRaisesError as error:
                self.error = self.error or error
            else:
                self._keep_violations(instance, drawn, asked)
        return instance

    def _keep_violations(
        self, instance: Instance, drawn: RandomRun, properties: Sequence[Property]
    ) -> None:
        for entry in properties:
            if entry.name in drawn.violated:
                run = cut_at_violation(self.question, drawn.run, entry)
                confirm(run, entry)
                self.violations[entry.name] = instance, run

    def _plan_repeats(self, instance: Instance, seed: str) -> None:
        same_faulty, random = replace(self.question, byzantine=instance.byzantine), Random(seed)
        self._next_repeats = [
            (draw_divided_instance(same_faulty, random), seed) for _ in range(_REPEATS)
        ]
        self._repeats += _REPEATS


def _can_lose_votes(question: Question) -> bool:
    """Return whether single lost messages can split the evidence."""
    return question.config.has_broadcast and question.losses > 0


def _note_survival(survived: Mapping[Hashable, int]) -> None:
    """Remember how many runs from the first the property of each key has survived."""
    # The cache has only passes.  With one for each leading part in binary, few look-ups find it.
    passes = []
    for key, runs in survived.items():
        leading_parts = {runs >> bit << bit for bit in _BITS} - {0}
        passes += [("runs", key, least) for least in leading_parts]
    note_passes(*passes)


def _runs_survived(key: Hashable) -> int:
    """Return the most runs that :func:`_note_survival` has noted."""
    runs = 0
    for bit in reversed(_BITS):
        if has_passed(("runs", key, runs | 1 << bit)):
            runs |= 1 << bit
    return runs


def draw_cases(
    question: Question, draw: Callable[[Question, Random], Instance] = draw_instance
) -> Iterator[tuple[Instance, str]]:
    """Yield the instance, as ``draw`` returns it, and the seed of each run.

    Each run of an instance is also among its first runs if only that instance is checked.  So a
    violation is found again at once.  For this to be true of repeats, their questions give the same
    seeds to all instances with the same faulty nodes.
    """
    random, visits = Random(0), Counter[object]()
    while True:
        instance = draw(question, random)
        key = instance.byzantine if _can_lose_votes(question) else instance.predicted
        visits[key] += 1
        yield instance, f"{key} {visits[key]}"
