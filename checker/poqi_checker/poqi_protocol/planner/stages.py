"""The stages of an answer: random runs, arguments for all cases at once, and then the search.

Each stage settles some properties, and leaves the others to the next.  A property holds only after
random runs have tried to violate it.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.simulation import run_without_faults
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.compositional.conditions import composes, obstacle_to_composition
from poqi_checker.poqi_protocol.conformance.link import forbidden_step, smallest_config
from poqi_checker.poqi_protocol.evidence.broadcast_search import (
    broadcast_holds,
    searches_broadcast,
    searching_ahead,
)
from poqi_checker.poqi_protocol.evidence.counts import holding_by_counts
from poqi_checker.poqi_protocol.evidence.engine import (
    agreement_is_proved,
    evidence_first_applies,
    proof_covers,
)
from poqi_checker.poqi_protocol.planner.all_cases import holding_in_all_cases
from poqi_checker.poqi_protocol.planner.directed import DIRECTED, RANDOM, DirectedSearch, runs_for
from poqi_checker.poqi_protocol.planner.engines import engine_of_verdict
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.planner.shortest import in_readable_order, with_shorter_runs
from poqi_checker.poqi_protocol.results.verdicts import (
    ForbiddenStep,
    PropertyResult,
    QuestionResult,
    unanswered,
    violated,
)
from poqi_checker.progress import Progress
from poqi_checker.question import MOST_INSTANCES, Question, TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common.resources import occupied_kibibytes
from poqi_core.node.state import initial
from poqi_core.properties import Property, property_named

_GRACE = 3.0
"""Seconds for the second opinion after the time limit.  A search that has used up its time on one
property would otherwise lose the ``holds`` of another."""

_LAST_HOPE = 5
"""How many times more runs are played if no search could answer in their place."""

_SHORT_SEARCH = 100
"""Up to this size, with one sample or at most three nodes, the search comes before any run."""

_FEWEST_RUNS = 30
"""The runs before the search of several samples, which can take minutes for a single case."""

_RUNS_OF_A_CASE = 10
"""The runs of a second opinion for each case, if there are few."""

_SAME_EVIDENCE = property_named("evidence-agreement")


class Stages:
    """The answer to one question, as it grows."""

    def __init__(
        self,
        question: Question,
        limits: Limits,
        report: Callable[[Progress], None] | None,
        started: float,
    ) -> None:
        """Begin an answer; the time limit counts from ``started``, a ``time.monotonic()``."""
        self._question, self._limits, self._started = question, limits, started
        self._report, self._progress = report, Progress(0, 1, 0, 0, 0, 0)
        self._found = unanswered(question, None)
        self._budget = Budget()
        self._untested: set[str] = set()
        """The properties that hold, but have not yet had their random runs."""

    def answer(self) -> QuestionResult:
        """Go through the stages, until all properties are settled or a limit is reached."""
        for stage in self._settle, self._second_opinion:
            try:
                stage()
            except ExhaustedError:
                self._found = replace(self._found, exhausted=self._budget.exhausted)
            except KeyboardInterrupt:
                self._found = replace(self._found, exhausted=Resource.CTRL_C)
                break
        self._take(PropertyResult(name, Verdict.UNDETERMINED) for name in self._untested)
        return self._found

    def _settle(self) -> None:
        if self._question.engine == "composed":
            with bounded_by(self._budget_for("testing the rules")):
                if obstacle := obstacle_to_composition(self._question):
                    raise QuestionError(obstacle)
        if proof_covers(self._question):
            with searching_ahead(self._question, self._limits.workers):
                self._by_proof()
        elif self._question.engine == "auto":
            self._before_the_search()
        if self._found.forbidden_step is None:
            self._search()

    # The repaired protocols

    def _by_proof(self) -> None:
        """Play the runs, check the code against the proof, and settle what follows from it."""
        question = self._question
        # The runs go beyond any bound, and also watch what the proof is about.
        watched = dict.fromkeys((*question.properties, _SAME_EVIDENCE))
        runs = DirectedSearch(replace(question, drawn=True), tuple(watched))
        self._play(runs, runs_for(question), DIRECTED)
        with bounded_by(self._budget_for("checking the code against the proof")):
            # If all is violated, the link only explains why, and a small one will do.
            config = question.config if self._open() else smallest_config(question.config)
            step = forbidden_step(config) or _contradiction(question, runs)
        self._found = replace(self._found, forbidden_step=step)
        if step is not None:
            # Nothing can hold now, and one counterexample is enough to show why.
            self._play(runs, _LAST_HOPE * runs_for(question), DIRECTED, any)
            return
        if runs.error is not None:
            raise runs.error
        if not self._open():
            return
        with bounded_by(self._budget_for("computing all outcomes")):
            if searches_broadcast(question) and not broadcast_holds(question, self._budget):
                self._question = replace(question, engine="reduced")
                return
            self._found = replace(self._found, rests_on_proof=True)
            self._take(
                replace(result, engine=engine_of_verdict(question, entry, searched=False))
                for entry, result in holding_by_counts(question, self._open()).items()
            )
        if question.instances_count > MOST_INSTANCES:
            self._play(runs, _LAST_HOPE * runs_for(question), DIRECTED)

    # The other questions

    def _before_the_search(self) -> None:
        """Settle what needs no search of single cases; play runs if that search would be long."""
        question = self._question
        with bounded_by(self._budget_for("testing the rules")):
            self._take_untested(holding_in_all_cases(question))
        # With several samples, each further node makes a case about four times as large.
        size = question.instances_count * (4 ** (question.nodes - 3) if question.samples > 1 else 1)
        may_be_long = size > _SHORT_SEARCH or (question.samples > 1 and question.nodes > 3)
        if may_be_long and self._open():
            count = min(max(int(size), _FEWEST_RUNS), _LAST_HOPE * runs_for(question))
            self._play(DirectedSearch(question, self._open()), count, DIRECTED)

    def _search(self) -> None:
        """Search each case for the open properties, and shorten the counterexamples."""
        question, left = self._question, self._open()
        if not (question.predictions or question.config.orders_labels):
            question = replace(question, renames_labels=compares_labels(question.config))
            self._question = question
        if left:
            self._sweep(left)
        elif all(result.verdict is Verdict.VIOLATED for result in self._found.results):
            self._found = replace(self._found, exhausted=Resource.PROPERTIES)
        else:
            self._found = replace(self._found, finished=self._found.instances)
        if question.instances_count <= MOST_INSTANCES:
            found = replace(self._found, seconds=time.monotonic() - self._started)
            self._found = with_shorter_runs(question, found, self._limits, self._teller)
        self._found = in_readable_order(question, self._found)

    def _sweep(self, left: Sequence[Property]) -> None:
        question, asked = self._question, replace(self._question, properties=tuple(left))
        if asked.instances_count > MOST_INSTANCES:
            if len(left) == len(question.properties):
                raise TooManyInstancesError
            self._found = replace(self._found, exhausted=Resource.CASES)
            return
        with bounded_by(self._budget_for("testing the rules")):
            # The workers then find these tests in the cache, and a limit can end them here.
            is_split = evidence_first_applies(asked)
            for entry in left:
                composes(asked, entry)
        limits = self._limits.since(self._started)
        swept = InstanceSweep(asked, tuple(asked.instances()), limits, self._teller).answer()
        self._found = replace(
            swept,
            results=self._found.results,
            rests_on_proof=is_split and agreement_is_proved(question),
            random_runs=self._found.random_runs,
        )
        if self._found.rests_on_proof:
            self._take(swept.results)
        else:
            self._take_untested(swept.results)

    def _second_opinion(self) -> None:
        """Let random runs try each ``holds`` that has not met them, and say if nothing happens."""
        question = self._question
        if question.unreduced:
            self._untested.clear()
        if self._untested:
            asked = [entry for entry in question.properties if entry.name in self._untested]
            runs = DirectedSearch(question, asked)
            count = min(_RUNS_OF_A_CASE * question.instances_count, 1 + runs_for(question) // 3)
            self._play(runs, count, RANDOM, grace=_GRACE)
            if runs.error is not None:
                raise runs.error
            self._untested.clear()
        if question.config.uses_evidence:
            self._take(_vacuous_without_decisions(question, self._found.results))

    # What all stages use

    def _play(
        self,
        runs: DirectedSearch,
        count: int,
        engine: str,
        enough: Callable[[Iterable[bool]], bool] = all,
        grace: float = 0.0,
    ) -> None:
        """Play up to ``count`` runs, and take their violations, also if a limit ends them.

        They end once ``enough`` of the question's properties are violated: ``all`` or ``any``.
        """
        names = [entry.name for entry in self._question.properties if entry in runs.properties]
        try:
            with bounded_by(self._budget_for("random runs", grace)):
                runs.play(count, lambda: enough(name in runs.violations for name in names))
        finally:
            self._untested -= runs.violations.keys()
            self._take(
                violated(self._question, name, instance, run, engine, shortest=False)
                for name, (instance, run) in runs.violations.items()
            )
            self._found = replace(self._found, random_runs=runs.runs)

    def _open(self) -> list[Property]:
        pairs = zip(self._question.properties, self._found.results, strict=True)
        return [entry for entry, result in pairs if result.verdict is Verdict.UNDETERMINED]

    def _take(self, results: Iterable[PropertyResult]) -> None:
        new = {result.name: result for result in results}
        merged = tuple(new.get(result.name, result) for result in self._found.results)
        self._found = replace(self._found, results=merged)

    def _take_untested(self, results: Sequence[PropertyResult]) -> None:
        self._take(results)
        self._untested.update(one.name for one in results if one.verdict is Verdict.HOLDS)

    def _budget_for(self, activity: str, grace: float = 0.0) -> Budget:
        def tell(*_: int) -> None:
            self._tell(replace(self._progress, kibibytes=occupied_kibibytes(), activity=activity))

        seconds = None if self._limits.seconds is None else self._limits.seconds + grace
        self._budget = Budget(seconds=seconds, started=self._started, progress=tell)
        return self._budget

    @property
    def _teller(self) -> Callable[[Progress], None] | None:
        return self._report and self._tell

    def _tell(self, progress: Progress) -> None:
        known = (one.name for one in self._found.results if one.verdict is Verdict.VIOLATED)
        names = tuple(dict.fromkeys((*known, *progress.violated)))
        self._progress = replace(progress, violated=names)
        if self._report is not None:
            self._report(self._progress)


def _contradiction(question: Question, runs: DirectedSearch) -> ForbiddenStep | None:
    """Return the sign that the code has left the proof beyond the link, if a run has shown that."""
    broken = [entry for entry in question.properties if entry.name in runs.violations]
    proved = [entry.name for entry in holding_by_counts(question, broken)]
    for name in (*proved, _SAME_EVIDENCE.name):
        if name in runs.violations:
            instance, run = runs.violations[name]
            last = run.deliveries[-1].node if run.deliveries else instance.honest[0]
            reason = f"violates {name} in a random run, which goes beyond the bounds of the link"
            return ForbiddenStep(question.config, initial(question.config, last), (), reason)
    return None


def _vacuous_without_decisions(
    question: Question, results: Sequence[PropertyResult]
) -> list[PropertyResult]:
    """Return the safety properties that hold as vacuous, if a run without faults decides nothing.

    The outcomes are computed for all evidence, whether or not nodes ever agree on any.
    """
    holding = [
        result
        for entry, result in zip(question.properties, results, strict=True)
        if result.verdict is Verdict.HOLDS and not (result.vacuous or entry.when_stuck)
    ]
    if not holding:
        return []
    unanimous = question.instance(((0,) * question.nodes,) * question.samples)
    records = run_without_faults(unanimous, question.network).records.values()
    if any(record.history or record.undecided for record in records):
        return []
    reason = "a run without faults decides nothing"
    return [replace(result, vacuous=True, reason=reason) for result in holding]
