"""The stages of an answer: arguments and random runs, then one search, and then shorter runs.

Each stage settles some properties, and leaves the others to the next.  A property holds only after
random runs have tried to violate it.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.simulation import run_without_faults
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.compositional.conditions import composes, obstacle_to_composition
from poqi_checker.poqi_protocol.conformance.check import (
    forbidden_step,
    proved_config,
    smallest_config,
)
from poqi_checker.poqi_protocol.conformance.explanation import step_in_words
from poqi_checker.poqi_protocol.conformance.shipped import are_rules_shipped
from poqi_checker.poqi_protocol.evidence.broadcast_search import (
    broadcast_holds,
    searches_broadcast,
    searching_ahead,
)
from poqi_checker.poqi_protocol.evidence.counts import holding_by_counts
from poqi_checker.poqi_protocol.evidence.engine import (
    evidence_first_applies,
    proof_covers,
    rests_on_evidence,
)
from poqi_checker.poqi_protocol.planner.all_cases import holding_in_all_cases
from poqi_checker.poqi_protocol.planner.directed import RandomRuns, runs_for
from poqi_checker.poqi_protocol.planner.engines import method_of_proof
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.planner.shortest import shortened
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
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
"""Seconds for the last random runs after the time limit.  A search that has used up its time on
one property would otherwise lose the ``holds`` of another."""

_EXTRA_RUNS_FACTOR = 5
"""How many times more runs are played if no search could answer in their place."""

_SHORT_SEARCH = 100
"""Up to this size, a search of one view at a time is quicker than random runs."""

_FEWEST_RUNS = 30
"""The runs before a search that is not short."""

_STATES_OF_A_RUN = 100
"""What a run before the search counts towards a limit on states."""

_RUNS_OF_A_CASE = 10
"""The runs that test a ``holds`` for each case, if there are few."""

_MOST_WITH_ABSTENTIONS = 6_000
"""The most cases, with those in which honest nodes abstain, whose outcomes are all computed."""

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
        self._tested: set[str] = set()
        """The properties that have had enough random runs for a ``holds``."""

    def answer(self) -> QuestionResult:
        """Go through the stages, until all properties are settled or a limit is reached."""
        for stage in self._settle, self._test_what_holds:
            try:
                stage()
            except ExhaustedError:
                self._found = replace(self._found, exhausted=self._budget.exhausted)
            except KeyboardInterrupt:
                self._found = replace(self._found, exhausted=Resource.CTRL_C)
                break
        self._take(PropertyResult(name, Verdict.UNDETERMINED) for name in self._untested)
        found = replace(self._found, seconds=time.monotonic() - self._started)
        return shortened(self._question, found, self._limits, self._teller)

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
        if self._found.forbidden_step is None and self._found.exhausted is None:
            self._search()

    # The repaired protocols

    def _by_proof(self) -> None:
        """Play the runs, check the code against the proof, and settle what follows from it."""
        question = self._question
        # The runs go beyond any bound, and also watch what the proof is about.
        watched = dict.fromkeys((*question.properties, _SAME_EVIDENCE))
        runs = RandomRuns(replace(question, drawn=True), tuple(watched))
        if not are_rules_shipped():
            self._tell_of_unproved_python()
        # Most runs come after the check, since a step that it refutes can steer them.
        self._play(runs, 1 + runs_for(question) // 3)
        with bounded_by(self._budget_for("checking the code against the proof")):
            # If all is violated, the check only explains why, and a small one will do.
            config = question.config if self._open() else smallest_config(question.config)
            if question.adds_termination:  # One proof then serves for termination, too.
                config = replace(config, proofs=question.samples)
            step = forbidden_step(config, self._limits.workers)
        if step is None:
            self._play(runs, runs_for(question))
            step = _contradiction(question, runs)
        self._found = replace(self._found, forbidden_step=step)
        if step is not None:
            runs.aim = Aim.of(step)
            # Nothing can hold now, and one counterexample is enough to show why.
            self._play(runs, _EXTRA_RUNS_FACTOR * runs_for(question), any)
            return
        if runs.error is not None:
            raise runs.error
        if not self._open():
            return
        with bounded_by(self._budget_for("computing all outcomes")):
            if searches_broadcast(question) and not broadcast_holds(question, self._budget):
                self._question = replace(question, engine="reduced")
                return
            counted = replace(question, abstentions=True)
            if counted.sorted_patterns_count**question.samples > _MOST_WITH_ABSTENTIONS:
                counted = question
            holding = _noting_abstentions(
                counted, holding_by_counts(counted, self._open()).values()
            )
            self._take(replace(result, method=method_of_proof(question)) for result in holding)
            if not self._open():
                self._found = replace(self._found, instances=counted.instances_count)
        is_unproved = self._open() or proved_config(question.config).nodes < question.nodes
        if is_unproved and question.instances_count > MOST_INSTANCES:
            self._play(runs, _EXTRA_RUNS_FACTOR * runs_for(question))

    def _tell_of_unproved_python(self) -> None:
        """Check edited rules at a small size, and say at once if the proof cannot follow them."""
        # Most of a time limit is left to the runs, which may find a violation sooner.
        spared = 2 / 3 * (self._limits.seconds or 0)
        try:
            with bounded_by(self._budget_for("checking the code against the proof", -spared)):
                step = forbidden_step(smallest_config(self._question.config), self._limits.workers)
        except ExhaustedError:
            if self._budget.exhausted is not Resource.SECONDS:
                raise
            return
        if step is not None and not step.is_confirmed:
            notice = f"{step_in_words(step)}\nrandom runs now look for a violation"
            self._tell(replace(self._progress, notice=notice))

    # The other questions

    def _before_the_search(self) -> None:
        """Settle what needs no search of single cases; play runs if that search would be long."""
        question = self._question
        with bounded_by(self._budget_for("testing the rules")):
            self._take_untested(holding_in_all_cases(question))
            counts = {entry: _runs_before_a_search(question, entry) for entry in self._open()}
        if self._limits.states is not None:
            most = max(self._limits.states // _STATES_OF_A_RUN, _runs_of_a_holds(question))
            counts = {entry: min(count, most) for entry, count in counts.items()}
        runs = RandomRuns(question, [])
        # All properties share the first runs; those with a longer search go on.
        usual = min(runs_for(question), max(counts.values(), default=0))
        for count in sorted({usual, *counts.values()} - {0}):
            runs.properties = [entry for entry in self._open() if counts[entry] >= count]
            self._play(runs, count)
            if _SAME_EVIDENCE.name in runs.violations and self._open() and _is_unbounded(question):
                # Only agreement on evidence could have made a search of these lies feasible.
                self._found = replace(self._found, exhausted=Resource.VIOLATION)
                return

    def _search(self) -> None:
        """Search each case for the open properties."""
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
        # A search of all nodes for each case would take several times as long with abstentions.
        if is_split and all(rests_on_evidence(asked, entry) for entry in left):
            if replace(asked, abstentions=True).instances_count <= _MOST_WITH_ABSTENTIONS:
                asked = replace(asked, abstentions=True)
        limits = self._limits.since(self._started)
        swept = InstanceSweep(asked, tuple(asked.instances()), limits, self._teller).answer()
        self._found = replace(
            swept, results=self._found.results, random_runs=self._found.random_runs
        )
        self._take_untested(_noting_abstentions(asked, swept.results))

    def _test_what_holds(self) -> None:
        """Let random runs try each ``holds`` that has not met them, and say if nothing happens."""
        question = self._question
        if question.unreduced:
            self._untested.clear()
        if self._untested:
            asked = [entry for entry in question.properties if entry.name in self._untested]
            runs = RandomRuns(question, asked)
            self._play(runs, _runs_of_a_holds(question), is_last=True)
            if runs.error is not None:
                raise runs.error
            self._untested.clear()
        if question.config.uses_evidence:
            self._take(_vacuous_without_decisions(question, self._found.results))

    # What all stages use

    def _play(
        self,
        runs: RandomRuns,
        count: int,
        enough: Callable[[Iterable[bool]], bool] = all,
        *,
        is_last: bool = False,
    ) -> None:
        """Play up to ``count`` runs, and take their violations, also if a limit ends them.

        They end once ``enough`` of the question's properties are violated: ``all`` or ``any``.
        """
        names = [entry.name for entry in self._question.properties if entry in runs.properties]
        method = CheckMethod.RUN_AFTER_SEARCH if is_last else CheckMethod.RANDOM_RUN
        try:
            with bounded_by(self._budget_for("random runs", _GRACE if is_last else 0.0)):
                runs.play(count, lambda: enough(name in runs.violations for name in names))
            if runs.error is None and runs.runs >= _runs_of_a_holds(self._question):
                self._tested.update(names)
        finally:
            self._untested -= runs.violations.keys()
            self._take(
                violated(self._question, name, instance, run, method, shortest=False)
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
        holding = {one.name for one in results if one.verdict is Verdict.HOLDS}
        self._untested |= holding - self._tested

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


def _noting_abstentions(asked: Question, results: Iterable[PropertyResult]) -> list[PropertyResult]:
    """Return the ``results`` of ``asked``, each of which says whether it leaves out abstentions."""
    omits = asked.allows_abstentions and not asked.abstentions
    return [replace(result, omits_abstentions=omits) for result in results]


def _runs_of_a_holds(question: Question) -> int:
    """Return how many runs a property must survive before a search may say that it holds."""
    return min(_RUNS_OF_A_CASE * question.instances_count, 1 + runs_for(question) // 3)


def _runs_before_a_search(question: Question, entry: Property) -> int:
    """Return how many runs come before the search for ``entry``: more, the longer that is."""
    nodes, cases, most = (
        question.nodes,
        question.instances_count,
        _EXTRA_RUNS_FACTOR * runs_for(question),
    )
    # With several samples, each further node makes a case about four times as large.
    size = cases * (4 ** max(0, nodes - 3) if question.samples > 1 else 1)
    if size >= most:
        return most  # Without the tests of the rules, which take seconds at this size.
    # In rounds, a violation that needs a late message leaves its case to a search of all nodes.
    if composes(question, entry) and (question.network != "rounds" or cases == 1):
        if size <= _SHORT_SEARCH and (question.samples == 1 or nodes <= 3):
            return 0
    elif _has_many_lies(question):
        size = max(size, most if _is_unbounded(question) else runs_for(question))
    return min(max(size, _FEWEST_RUNS, _runs_of_a_holds(question)), most)


def _has_many_lies(question: Question) -> bool:
    return question.nodes > 3 and question.has_faulty_nodes and question.fault.forges


def _is_unbounded(question: Question) -> bool:
    """Return whether no option narrows the lies, so that a search of all nodes takes hours."""
    bounds = question.views, question.ballots, question.adversary_evidence
    return _has_many_lies(question) and bounds == (None,) * 3


def _contradiction(question: Question, runs: RandomRuns) -> ForbiddenStep | None:
    """Return the sign that the code has left the proof, if a run has shown that."""
    broken = [entry for entry in question.properties if entry.name in runs.violations]
    proved = [entry.name for entry in holding_by_counts(question, broken)]
    for name in (*proved, _SAME_EVIDENCE.name):
        if name in runs.violations:
            instance, run = runs.violations[name]
            last = run.deliveries[-1].node if run.deliveries else instance.honest[0]
            reason = f"violates {name} in a random run, which the conformance check does not cover"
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
