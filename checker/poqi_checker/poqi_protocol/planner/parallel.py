"""Check all instances of a question: their order, and the best counterexample so far.

An instance is one choice of faulty nodes and of the labels that honest nodes predict.  The
instances are explored in three batches: first a single instance, then all others with the same
faulty nodes, and then the rest.  Each batch looks only for counterexamples shorter than those of
earlier batches.  If the instances are large, the search first takes a *glance* at some of them.

The results are taken in the order of the instances.  Worker processes only search ahead: if a
result changes what the later instances are searched for, they begin again from there.  So the
answer does not depend on the number of processes.
"""

import time
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from itertools import chain, groupby
from operator import attrgetter
from random import Random

from poqi_checker.budget import Budget, Limits, Resource
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.compositional.conditions import composes
from poqi_checker.poqi_protocol.evidence.engine import EvidenceEngine, evidence_first_applies
from poqi_checker.poqi_protocol.planner.directed import DIRECTED, directed_properties
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.engines import (
    InstanceQuestion,
    Thoroughness,
    answer_instance,
    engine_of_verdict,
)
from poqi_checker.poqi_protocol.planner.workers import Share, results_in_order
from poqi_checker.poqi_protocol.results.counterexamples import Rank, confirm, rank_of
from poqi_checker.poqi_protocol.results.vacuity import holds
from poqi_checker.poqi_protocol.results.verdicts import (
    UNSETTLED,
    InstanceResult,
    PropertyResult,
    QuestionResult,
    Status,
    result_without_run,
    violated,
)
from poqi_checker.progress import Progress, WorkerProgress
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.resources import occupied_kibibytes, share_of_memory
from poqi_core.properties import Property
from poqi_core.runs.run import Run

_MOST_GLANCES = 200
"""How many instances get a glance."""
_SMALL = 4
"""Up to this number of nodes, a whole search of an instance takes little longer than a glance."""
_IN_A_SHARE = 8
"""How many instances the ``composed`` engine gets at once, as each can be very quick."""


class InstanceSweep:
    """One pass over all instances of a question."""

    def __init__(
        self,
        question: Question,
        instances: tuple[Instance, ...],
        limits: Limits,
        report: Callable[[Progress], None] | None,
        lengths: Mapping[str, int] | None = None,
    ) -> None:
        """Prepare a sweep over ``instances``.

        ``limits`` bounds the total time, memory and states.

        Pass ``lengths`` to find the shortest counterexamples for properties that are already known
        to be violated.  ``lengths`` maps each such property to the length of its known
        counterexample.
        """
        self._question = question
        self._instances = instances
        self._limits = limits
        self._report = report
        self._shortens = bool(lengths)
        self._started = time.monotonic()
        self._results: dict[Instance, InstanceResult] = {}
        self._states = 0
        self._best: dict[str, tuple[Rank, Run, Instance]] = {}
        self._bounds = {name: length + 1 for name, length in (lengths or {}).items()}
        """Violated property -> exclusive upper bound on the length of the runs to look for."""
        self._exhausted: Resource | None = None
        self._evidence_engine = EvidenceEngine()
        self._composed = {entry.name for entry in question.properties if composes(question, entry)}
        directed = () if lengths else directed_properties(question)
        self._effort = Effort(question, limits, directed)
        for name in self._bounds:
            self._effort.note_violation(name)

    @property
    def work(self) -> int:
        """The work of the exhaustive searches so far."""
        return self._effort.work

    def answer(self) -> QuestionResult:
        """Check every property in all instances, or in as many as the limits allow."""
        try:
            self._go_through()
        except KeyboardInterrupt:
            self._exhausted = Resource.CTRL_C
        return self._conclude()

    def _go_through(self) -> None:
        """Explore the instances, the quick searches first, until a limit is reached."""
        question, instances = self._question, self._instances
        has_choice = bool(self._composed) and len(instances) > 1 and not self._shortens
        if has_choice and question.samples > 1 and question.nodes > _SMALL:
            self._search(_to_glance_at(instances), Thoroughness.GLANCE)
        if has_choice and question.network == "rounds":
            self._pass_over(instances, Thoroughness.DEFERRING)
        self._pass_over(instances, Thoroughness.WHOLE)

    def _pass_over(self, instances: Sequence[Instance], thoroughness: Thoroughness) -> None:
        for number, batch in enumerate(_batches(instances)):
            for name, (rank, _, _) in self._best.items():
                # The exhaustive search may replace a directed run by one of the same length.
                self._bounds[name] = rank.deliveries + self._is_directed(name)
            self._search(batch, thoroughness, is_attended=number == 0)

    def _search(
        self, batch: Sequence[Instance], thoroughness: Thoroughness, *, is_attended: bool = False
    ) -> None:
        """Search the instances of ``batch``, and take their results in order.

        ``is_attended`` lets the directed search interrupt; the batch must have a single instance.
        """
        left = list(batch)
        while self._exhausted is None:
            wanted = self._wanted(thoroughness)
            left = [instance for instance in left if self._is_open(instance, wanted)]
            if not left:
                return
            taken = self._search_until_change(left, thoroughness, is_attended=is_attended)
            last, left = left[taken - 1], left[taken:]
            findings = self._results[last].findings
            if any(findings.get(entry.name) is Status.GIVEN_BACK for entry in wanted):
                if not is_attended:
                    self._search([last], thoroughness, is_attended=True)

    def _search_until_change(
        self, instances: Sequence[Instance], thoroughness: Thoroughness, *, is_attended: bool
    ) -> int:
        """Search ``instances`` until a result changes the task; return how many were searched."""
        task, taken = self._task(thoroughness), 0
        shares = self._shares(instances, thoroughness)
        search = partial(self._search_share, thoroughness=thoroughness, is_attended=is_attended)
        results = results_in_order(shares, search, self._budget, self._limits.workers, self._tell)
        with closing(results):
            for result in results:
                if result.instance != instances[taken]:
                    break  # A worker has ended its share early.
                self._take(result)
                taken += 1
                if _ends_share(result) or task != self._task(thoroughness) or self._exhausted:
                    break
        return taken

    def _task(self, thoroughness: Thoroughness) -> Hashable:
        """Return all that can change, and on which the search of an instance depends."""
        return self._wanted(thoroughness), tuple(self._bounds.items()), self._effort.wants_turns

    def _wanted(self, thoroughness: Thoroughness) -> tuple[Property, ...]:
        """Return the properties for which further instances are searched."""
        names = {entry.name for entry in self._question.properties}
        if thoroughness is Thoroughness.GLANCE:
            names &= self._composed
        if not self._shortens:
            # A later sweep shortens the runs of the ``composed`` engine.
            names -= self._composed & self._best.keys()
        return tuple(
            entry
            for entry in self._question.properties
            if entry.name in names and not self._effort.has_enough(entry.name)
        )

    def _is_open(self, instance: Instance, wanted: Sequence[Property]) -> bool:
        return bool(wanted) and bool(self._open(instance, wanted))

    def _open(self, instance: Instance, wanted: Sequence[Property]) -> tuple[Property, ...]:
        """Return those of the ``wanted`` properties that have no result for ``instance`` yet."""
        findings = self._results[instance].findings if instance in self._results else {}
        return tuple(
            entry
            for entry in wanted
            if findings.get(entry.name, Status.DEFERRED) in (Status.DEFERRED, Status.GIVEN_BACK)
        )

    def _shares(self, instances: Sequence[Instance], thoroughness: Thoroughness) -> list[Share]:
        """Split ``instances`` into tasks for worker processes."""
        if evidence_first_applies(self._question):
            return [list(alike) for _, alike in groupby(instances, attrgetter("byzantine"))]
        are_quick = all(entry.name in self._composed for entry in self._wanted(thoroughness))
        size = 1
        if are_quick and self._question.samples == 1 and not self._shortens:
            size = max(1, min(_IN_A_SHARE, len(instances) // self._limits.workers))
        return [instances[first : first + size] for first in range(0, len(instances), size)]

    def _search_share(
        self,
        share: Share,
        budget_of_instance: Callable[[], Budget],
        *,
        thoroughness: Thoroughness,
        is_attended: bool,
    ) -> Iterator[InstanceResult]:
        """Search the instances of ``share``, until the rest is likely to be searched in vain."""
        wanted, work = self._wanted(thoroughness), 0
        # What a share adds to the cache is not kept, as it would be lost in a worker process.
        engine = self._evidence_engine if is_attended else self._evidence_engine.copy()
        for instance in share:
            budget = budget_of_instance()
            asked = InstanceQuestion(
                self._question,
                instance,
                self._open(instance, wanted),
                budget,
                dict(self._bounds),
                partial(self._ends_search, budget, is_attended=is_attended),
                thoroughness,
                shortest=self._shortens,
            )
            result = answer_instance(asked, engine)
            yield result
            work += result.work
            if _ends_share(result) or self._effort.may_have_enough(result.findings, work):
                return

    def _ends_search(self, budget: Budget, names: Collection[str], *, is_attended: bool) -> bool:
        """Return whether the search for ``names``, whose budget is ``budget``, must end."""
        work = budget.work.done
        if is_attended:
            self._give_directed_its_turn(work)
            if all(self._effort.has_enough(name) for name in names):
                return True
        return self._effort.ends_search(names, work, is_attended=is_attended)

    def _give_directed_its_turn(self, work: int = 0) -> None:
        directed = self._effort.directed
        if not directed.is_looking:
            return
        known = len(directed.violations)
        self._effort.give_directed_its_turn(lambda: self._budget(1), work)
        for name, (instance, run) in list(directed.violations.items())[known:]:
            self._keep(name, instance, run)
            # In rounds, a search for a shorter run through many instances seldom ends.
            is_slow = self._question.network == "rounds" and len(self._instances) > 1
            if is_slow and not self._limits.shows_runs:
                self._effort.stop_shortening(name)

    def _is_directed(self, name: str) -> bool:
        """Return whether the best counterexample to ``name`` is that of the directed search."""
        found = self._effort.directed.violations.get(name)
        return found is not None and found[1] is self._best[name][1]

    def _budget(self, workers: int) -> Budget:
        """Return the remaining time, memory and states for each of ``workers`` processes."""
        limits, passed = self._limits, time.monotonic() - self._started
        return Budget(
            seconds=None if limits.seconds is None else max(0.0, limits.seconds - passed),
            states=None if limits.states is None else max(0, limits.states - self._states),
            kibibytes=None
            if limits.mebibytes is None
            else share_of_memory(limits.mebibytes, workers),
            memory=occupied_kibibytes,
            progress=lambda *progress: self._tell(WorkerProgress(*progress)),
            threads=1 if workers > 1 else self._limits.workers,
            partitions=limits.partitions,
        )

    def _tell(self, running: WorkerProgress) -> None:
        """Report the progress; ``running`` is that of the searches that have no result yet."""
        if self._report is not None:
            self._report(
                Progress(
                    len(self._results),
                    len(self._instances),
                    self._states + running.states,
                    running.depth,
                    running.frontier,
                    occupied_kibibytes() + running.kibibytes,
                    tuple(self._best),
                )
            )

    def _take(self, result: InstanceResult) -> None:
        """Record one instance's result, keeping the best counterexample for each property."""
        self._states += result.states
        self._effort.work += result.work
        earlier = self._results.get(result.instance)
        self._results[result.instance] = result if earlier is None else result.after(earlier)
        for name, finding in result.findings.items():
            if isinstance(finding, Run):
                self._keep(name, result.instance, finding)
            elif finding is Status.GIVEN_BACK and name in self._bounds:
                self._effort.stop_shortening(name)
        if result.exhausted is not None:
            self._exhausted = result.exhausted
        elif self._limits.states is not None and self._states > self._limits.states:
            self._exhausted = Resource.STATES
        else:
            self._give_directed_its_turn()
        self._tell(WorkerProgress())

    def _keep(self, name: str, instance: Instance, run: Run) -> None:
        """Keep ``run`` as the counterexample to ``name``, unless a better one is known."""
        rank = rank_of(run)
        is_first = name not in self._best
        if is_first or rank < self._best[name][0] or self._replaces_directed(name, rank):
            confirm(run, next(entry for entry in self._question.properties if entry.name == name))
            self._best[name] = rank, run, instance
        # The rest of the batch can have a run of the same length with fewer lies.
        self._bounds.setdefault(name, rank.deliveries + 1)
        self._effort.note_violation(name)

    def _replaces_directed(self, name: str, rank: Rank) -> bool:
        return self._is_directed(name) and rank.deliveries <= self._best[name][0].deliveries

    def _conclude(self) -> QuestionResult:
        results = tuple(self._judge(entry) for entry in self._question.properties)
        exhausted = self._exhausted
        if exhausted is None and len(self._best) == len(results):
            if any(map(self._is_directed, self._best)):
                exhausted = Resource.PROPERTIES
        finished = sum(map(self._is_finished, self._results.values()))
        if exhausted is None:
            unfinished = (
                Status.UNFINISHED in one.findings.values() for one in self._results.values()
            )
            finished = len(self._instances) - sum(unfinished)
        covered = (result.covered for result in self._results.values())
        return QuestionResult(
            results=results,
            states=self._states,
            transitions=sum(result.transitions for result in self._results.values()),
            instances=len(self._instances),
            finished=finished,
            exhausted=exhausted,
            seconds=time.monotonic() - self._started,
            covered=max(covered, default=0) if len(self._instances) == 1 else 0,
        )

    def _is_finished(self, result: InstanceResult) -> bool:
        """Return whether an instance has a result for each property that no other has settled."""
        names = {entry.name for entry in self._question.properties}
        needed = names - self._best.keys()
        return result.finished and needed <= result.findings.keys()

    def _judge(self, entry: Property) -> PropertyResult:
        name = entry.name
        findings = {
            instance: result.findings[name]
            for instance, result in self._results.items()
            if name in result.findings and result.findings[name] not in UNSETTLED
        }
        whole = len(findings) == len(self._instances)
        searched = any(name in result.explored for result in self._results.values())
        engine = engine_of_verdict(self._question, entry, searched=searched)
        if name in self._best:
            _, run, instance = self._best[name]
            if self._is_directed(name):
                return violated(self._question, name, instance, run, DIRECTED, shortest=False)
            shortest = whole and (self._shortens or name not in self._composed)
            return violated(self._question, name, instance, run, engine, shortest=shortest)
        judged = result_without_run(name, findings.values() if whole else None, engine)
        if judged.verdict is not Verdict.HOLDS:
            return judged
        return holds(entry, {instance: findings[instance] for instance in self._instances}, engine)


def _ends_share(result: InstanceResult) -> bool:
    """Return whether the instances after ``result`` must wait until it has been taken."""
    return result.exhausted is not None or Status.GIVEN_BACK in result.findings.values()


def _to_glance_at(instances: Sequence[Instance]) -> list[Instance]:
    """Return the first instances, in which honest nodes disagree most, in turn with random ones."""
    drawn = Random(0).sample(instances, min(len(instances), _MOST_GLANCES))
    in_turn = chain.from_iterable(zip(instances, drawn, strict=False))
    return list(dict.fromkeys(in_turn))[:_MOST_GLANCES]


def _batches(instances: Sequence[Instance]) -> Iterator[list[Instance]]:
    """Split ``instances`` into three batches.

    1. The first instance alone.
    2. All other instances that have the same faulty nodes as the first.
    3. The rest.
    """
    first = instances[0].byzantine
    yield [instances[0]]
    yield [instance for instance in instances[1:] if instance.byzantine == first]
    yield [instance for instance in instances if instance.byzantine != first]
