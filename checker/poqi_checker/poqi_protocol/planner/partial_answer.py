"""The answer to a question while it grows: the verdicts so far, the limits, and the progress.

Each method of :mod:`.methods` adds its verdicts here as it finds them, so that a limit loses none.
A property is *open* until it has a verdict, or a method *closes* it as undetermined.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    ForbiddenStep,
    Obstacle,
    PropertyResult,
    QuestionResult,
    SearchSize,
    unanswered,
    violated,
)
from poqi_checker.progress import OPEN, Progress
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.resources import occupied_kibibytes
from poqi_core.properties import Property

type Applies = Callable[[Question, Property], bool]
"""Whether a method takes a property; the table passes it to whoever must know of a later method."""

_GRACE = 3.0
"""Seconds for the last random runs after the time limit.  A search that has used up its time on
one property would otherwise lose the ``holds`` of another."""

_NO_LIMIT = None, Resource.PROPERTIES
"""The ends of a search that leave no property open."""


class PartialAnswer:
    """The answer to one question, as it grows.

    Attributes:
        question: the whole question.
        untested: the names of the properties that hold, but have not yet had their random runs.
        fallbacks: a ``holds`` that may be vacuous; it counts if no search finds a better verdict.
        reported_runs: the random runs whose number the answer gives; None for the last ones.
        postponed_runs: the runs before a search, with the number that each property is to get.
        had_copy_runs: the properties for which the runs with copies have been played.
        reserved_violations: those of such runs before a named engine; they count if it finds none.
        error_in_copy_runs: what an edited rule has raised in such a run; nothing then holds.
    """

    def __init__(
        self,
        question: Question,
        limits: Limits,
        report: Callable[[Progress], None] | None,
        started: float,
    ) -> None:
        """Begin an answer; the time limit counts from ``started``, a ``time.monotonic()``."""
        self.question = question
        self._found = unanswered(question, None)
        self.untested: set[str] = set()
        self.fallbacks: list[PropertyResult] = []
        self.reported_runs: RandomRuns | None = None
        self.postponed_runs: tuple[RandomRuns, Mapping[Property, int]] | None = None
        self.reserved_violations: list[PropertyResult] = []
        self.had_copy_runs: set[Property] = set()
        self.error_in_copy_runs: Exception | None = None
        self._is_swept = False
        """Whether some search has gone through the cases."""
        self.limits = self._stated_limits = limits
        self.budget = Budget()
        self._report = report
        self._started = started
        self._progress = Progress(0, 1, 0, 0, 0, 0)
        self._closed: set[Property] = set()
        self._obstacles: dict[str, list[Obstacle]] = {}
        self._tested: set[str] = set()
        """The properties that have had enough random runs for a ``holds``."""
        self._unsearched: list[QuestionResult] = []
        """The answers for the properties that no search covers."""
        self._shared = SearchSize()

    # The verdicts

    @property
    def found(self) -> QuestionResult:
        """The verdicts so far, with the counts for the properties that a search can cover."""
        return self._found

    def result_of(self, entry: Property) -> PropertyResult:
        """Return the verdict on ``entry`` so far."""
        return next(result for result in self._found.results if result.name == entry.name)

    def open(self, properties: Iterable[Property]) -> list[Property]:
        """Return those of ``properties`` that further methods are still asked for."""
        return [
            entry
            for entry in properties
            if self.result_of(entry).verdict is Verdict.UNDETERMINED and entry not in self._closed
        ]

    def close(self, properties: Iterable[Property]) -> None:
        """Ask no further method for ``properties``."""
        self._closed.update(properties)

    def give_up(
        self, properties: Iterable[Property], reason: Resource, *, cases: int | None = None
    ) -> None:
        """Leave ``properties`` undetermined; their search would have had so many ``cases``."""
        self._found = replace(self._found, exhausted=reason)
        if cases is not None:
            self._found = replace(self._found, instances=cases, finished=0)
        self.close(properties)

    def give_up_proof(self, properties: Iterable[Property], step: ForbiddenStep) -> None:
        """Let none of ``properties`` hold, since the code can take a step outside their proof."""
        self._found = replace(self._found, forbidden_step=step)
        self.close(properties)

    def note_partial_outcome(self, partial: ForbiddenStep | None) -> None:
        """Remember why an edited outcome is not proved total; None if it is."""
        self._found = replace(self._found, partial_outcome=partial)

    def note_obstacle(self, entry: Property, obstacle: Obstacle) -> None:
        """Remember what has kept a method from settling ``entry``."""
        self._obstacles.setdefault(entry.name, []).append(obstacle)

    def find_last_obstacle(self, entry: Property) -> str | None:
        """Return what has kept the latest method from ``entry``; None if nothing has."""
        obstacles = self._obstacles.get(entry.name)
        return obstacles[-1].reason if obstacles else None

    def take(self, results: Iterable[PropertyResult]) -> None:
        """Replace the verdicts on these properties."""
        new = {result.name: result for result in results}
        merged = tuple(new.get(result.name, result) for result in self._found.results)
        self._found = replace(self._found, results=merged)
        if self._found.verdict is Verdict.VIOLATED:
            self.limits = self.limits.after_violation()

    def withdraw(self, properties: Iterable[Property], reason: str) -> None:
        """Make the ``holds`` of these properties undetermined; each keeps its method."""
        self.take(
            PropertyResult(one.name, Verdict.UNDETERMINED, method=one.method, reason=reason)
            for one in map(self.result_of, properties)
        )

    def end_searches(self) -> None:
        """Lift the time limit that only a violation has set, and name that as what has ended it."""
        self.limits = self._stated_limits = replace(self._stated_limits, seconds_if_violated=None)
        if self.limits.seconds is None and self._found.exhausted is Resource.SECONDS:
            self._found = replace(self._found, exhausted=Resource.VIOLATION)

    def take_untested(self, results: Sequence[PropertyResult]) -> None:
        """Take verdicts of which each ``holds`` must still survive random runs."""
        self.take(results)
        holding = {result.name for result in results if result.verdict is Verdict.HOLDS}
        self.untested |= holding - self._tested

    def take_sweep(self, swept: QuestionResult) -> None:
        """Take the verdicts and the counts of a pass over the cases.

        The counts of cases are those of the pass that a limit has ended, or else of a whole one.
        """
        self.take_untested(swept.results)
        found, seconds = self._found, swept.seconds if swept.instances > 1 else 0.0
        self._found = replace(
            found,
            states=found.states + swept.states,
            transitions=found.transitions + swept.transitions,
            saved_states=found.saved_states + swept.saved_states,
            seconds_in_cases=found.seconds_in_cases + seconds,
        )
        is_first_whole = self._found.exhausted is (Resource.PROPERTIES if self._is_swept else None)
        if is_first_whole or swept.exhausted not in _NO_LIMIT:
            self._found = replace(
                self._found,
                instances=swept.instances,
                finished=swept.finished,
                covered=swept.covered,
                exhausted=swept.exhausted,
            )
        self._is_swept = True
        if swept.exhausted not in _NO_LIMIT:
            self._stop(swept.exhausted)

    def count_shared(self, visited: SearchSize) -> None:
        """Count a search that all cases share; a limit on states is about the others."""
        self._shared = SearchSize.total([self._shared, visited])

    def note_cases(self, cases: int) -> None:
        """Remember how many cases an argument has covered, which can be more than were asked."""
        self._found = replace(self._found, instances=cases)

    def count_cases_without_a_search(self, properties: Iterable[Property]) -> None:
        """Say whether all cases are covered, if only arguments and random runs were needed."""
        found = self._found
        if self._is_swept or found.exhausted is not None or found.forbidden_step is not None:
            return
        verdicts = {self.result_of(entry).verdict for entry in properties}
        if verdicts == {Verdict.VIOLATED}:
            self._found = replace(found, exhausted=Resource.PROPERTIES)
        elif Verdict.UNDETERMINED in verdicts:
            self._found = replace(found, exhausted=Resource.TURN)
        else:
            self._found = replace(found, finished=found.instances)

    def take_shortened(self, shortened: QuestionResult) -> None:
        """Take shorter counterexamples, with the counts of their search.

        Each run gets the network of the whole question, though it was found in a part of it.
        """
        self._found = replace(shortened, results=self._found.results)
        for result in shortened.results:
            run = result.run and replace(result.run, network=self.question.network)
            self.take([replace(result, run=run)])

    def take_unsearched(self, question: Question, found: QuestionResult) -> None:
        """Take the final answer to ``question``, whose properties no search covers."""
        self.take(found.results)
        self.close(question.properties)
        self._unsearched.append(found)
        if found.exhausted is Resource.CTRL_C and self.open(self.question.properties):
            self._stop(Resource.CTRL_C)

    def play(
        self,
        question: Question,
        runs: RandomRuns,
        count: int,
        enough: Callable[[Iterable[bool]], bool] = all,
        *,
        is_last: bool = False,
    ) -> None:
        """Play up to ``count`` runs, and take their violations, also if a limit ends them.

        They end once ``enough`` of the properties of ``question`` are violated: ``all`` or ``any``.
        """
        names = [entry.name for entry in question.properties if entry in runs.properties]
        method = CheckMethod.RUN_AFTER_SEARCH if is_last else CheckMethod.RANDOM_RUN
        try:
            with self.working_on("random runs", _GRACE if is_last else 0.0):
                runs.play(count, lambda: enough(name in runs.violations for name in names))
            if runs.error is None and runs.runs >= Effort(question).runs_after_search:
                self._tested.update(names)
        finally:
            violations = {name: runs.violations[name] for name in names if name in runs.violations}
            self.untested -= violations.keys()
            self.take(
                violated(question, name, instance, run, method, shortest=False)
                for name, (instance, run) in violations.items()
            )
            if self.reported_runs in (None, runs):
                self._found = replace(self._found, random_runs=runs.played)

    def whole(self) -> QuestionResult:
        """Return the answer on all properties, each with its obstacles."""
        found, others = self._found, self._unsearched
        if not any(map(self.question.is_searchable, self.question.properties)) and others:
            found, *others = others
        for other in others:
            found = replace(
                found,
                missed_duty=found.missed_duty or other.missed_duty,
                partial_outcome=found.partial_outcome or other.partial_outcome,
            )
            if found.exhausted in _NO_LIMIT and other.exhausted not in _NO_LIMIT:
                found = replace(found, exhausted=other.exhausted, finished=0)
        results = tuple(
            replace(result, obstacles=tuple(self._obstacles.get(result.name, ())))
            for result in self._found.results
        )
        return replace(
            found,
            results=results,
            states=found.states + self._shared.states,
            transitions=found.transitions + self._shared.transitions,
            shared_states=self._shared.states,
            seconds=self.seconds,
        )

    # The limits and the progress

    @property
    def seconds(self) -> float:
        """The time of the answer so far."""
        return time.monotonic() - self._started

    @property
    def is_interrupted(self) -> bool:
        """True once Ctrl-C has ended the searches."""
        return self._found.exhausted is Resource.CTRL_C

    def limits_left(self) -> Limits:
        """Return the limits without the time and the states that are used."""
        limits = self.limits.since(self._started)
        if limits.states is None:
            return limits
        return replace(limits, states=max(0, limits.states - self._found.searched_states))

    def working_on(self, activity: str, grace: float = 0.0) -> AbstractContextManager[None]:
        """Show ``activity`` during a block, and bound that by the time limit plus ``grace``."""

        def tell(*_: int) -> None:
            shown = self.budget.work.with_part_done(activity)
            self._tell(replace(self._progress, kibibytes=occupied_kibibytes(), activity=shown))

        seconds = None if self.limits.seconds is None else self.limits.seconds + grace
        self.budget = Budget(seconds=seconds, started=self._started, progress=tell)
        return bounded_by(self.budget)

    @contextmanager
    def up_to_a_limit(self) -> Iterator[None]:
        """End the block, and all further searches, at a limit or at Ctrl-C."""
        try:
            yield
        except ExhaustedError:
            self._stop(self.budget.exhausted)
        except KeyboardInterrupt:
            self._stop(Resource.CTRL_C)

    def _stop(self, reason: Resource | None) -> None:
        if not self.is_interrupted:
            self._found = replace(self._found, exhausted=reason)
        # The methods for the other properties take no states, and mind the time by themselves.
        self.close(
            entry
            for entry in self.question.properties
            if reason is Resource.CTRL_C or self.question.is_searchable(entry)
        )

    @property
    def teller(self) -> Callable[[Progress], None] | None:
        """The function that reports the progress; None if nobody listens."""
        return self._report and self._tell

    def tell_verdicts(self) -> None:
        """Report the verdicts, even if no further work follows that would."""
        self._tell(self._progress)

    def give_notice(self, notice: str) -> None:
        """Show ``notice`` at once, beside the progress."""
        self._tell(replace(self._progress, notice=notice))

    def _tell(self, progress: Progress) -> None:
        known = (
            result.name for result in self._found.results if result.verdict is Verdict.VIOLATED
        )
        names = tuple(dict.fromkeys((*known, *progress.violated)))
        question = self.question
        samples = question.samples_in_words
        subject = f"N={question.nodes}, f={question.faults}, {samples}, network {question.network}"
        verdicts = {entry.name: self._name_verdict(entry) for entry in question.properties}
        verdicts |= dict.fromkeys(names, Verdict.VIOLATED.value)
        self._progress = replace(
            progress,
            violated=names,
            subject=subject,
            verdicts=tuple(verdicts.items()),
        )
        if self._report is not None:
            self._report(self._progress)

    def _name_verdict(self, entry: Property) -> str:
        return OPEN if self.open([entry]) else self.result_of(entry).summary
