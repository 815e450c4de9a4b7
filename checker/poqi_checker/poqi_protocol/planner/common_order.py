"""Two methods for the network ``ordered``: the verdict in rounds, and a search.

Every ordered run is a run in rounds.  So a ``holds`` of safety carries over from rounds, and a
violation does not.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import cast

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.field_watch import FieldReadError
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.ordered_runs import up_to_ordered_violation
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import WentBackError
from poqi_checker.poqi_protocol.planner.all_cases import occurs_in_a_random_run
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.read_fields import ReadFields
from poqi_checker.poqi_protocol.planner.search_verdict import judge_search
from poqi_checker.poqi_protocol.planner.searches import with_true_symmetry
from poqi_checker.poqi_protocol.results.check_identity import name_task
from poqi_checker.poqi_protocol.results.saved_cases import CaseFolder
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    Finding,
    InstanceResult,
    PropertyResult,
    QuestionResult,
    SearchSize,
    Status,
    violated,
)
from poqi_checker.progress import Progress
from poqi_checker.question import MOST_INSTANCES, Question, TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common.garbage import collector_paused
from poqi_common.resources import occupied_kibibytes
from poqi_core.properties import Property
from poqi_core.runs.run import Run

USUAL_WORK = 20_000_000
"""The work after which the search ends if the user has limited neither time nor states."""

_STATES_IN_ROUNDS = 20_000
"""The most states for the verdict in rounds, whose violations are of no use here."""

_UNSURE = (
    "no violation was found, but the ordered search leaves out some lies; edited rules with liars "
    "hold here only if they do in rounds"
)

_CARRIED = "as in rounds"
"""What a ``holds`` that is carried over says of itself."""


def by_verdict_in_rounds(
    answer: PartialAnswer, question: Question, ask_methods: Callable[[PartialAnswer], None]
) -> None:
    """Take each ``holds`` that ``ask_methods`` finds in rounds; quickly, for shipped rules."""
    limits = answer.limits_left()
    states = _STATES_IN_ROUNDS if limits.states is None else min(limits.states, _STATES_IN_ROUNDS)
    if not question.edits_published_rules:  # These have no other way to a holds.
        limits = replace(limits, states=states, searches=not question.has_liars)
    limits = replace(limits, shortest_work=0)
    teller = answer.teller

    def tell(progress: Progress) -> None:
        if teller is not None:
            teller(replace(progress, violated=()))

    in_rounds = PartialAnswer(replace(question, network="rounds"), limits, tell, time.monotonic())
    with suppress(TooManyInstancesError):
        ask_methods(in_rounds)
    whole = in_rounds.whole()
    answer.count_shared(SearchSize(whole.states, whole.transitions))
    if in_rounds.is_interrupted:
        raise KeyboardInterrupt
    known = [result for result in whole.results if result.verdict is not Verdict.UNDETERMINED]
    results = {result.name: result for result in (*in_rounds.fallbacks, *known)}
    with answer.working_on("random runs"):
        for entry in question.properties:
            result = results.get(entry.name)
            if result and result.vacuous:
                answer.take_untested([result])
            elif result and occurs_in_a_random_run(question, entry):
                answer.take_untested([replace(result, reason=_CARRIED)])


def by_ordered_search(answer: PartialAnswer, question: Question) -> str | None:
    """Search the ordered runs of all cases; return an obstacle, if any."""
    usual_cases = question.instances_count
    with answer.working_on("testing the rules"):
        question = with_true_symmetry(question)
    if question.instances_count > MOST_INSTANCES:
        answer.give_up(question.properties, Resource.CASES, cases=question.instances_count)
        return f"there are more than {MOST_INSTANCES:,} cases"
    # Renamed cases get work of their own, so that they turn no verdict into undetermined.
    work = USUAL_WORK * question.instances_count // usual_cases
    budget = _build_budget(answer.limits_left(), work)
    folder = cast("CaseFolder | None", answer.limits.case_folder)
    answer.take_sweep(_Sweep(question, budget, answer.teller, folder).answer())
    answer.close(question.properties)
    return None


def _build_budget(limits: Limits, work: int) -> Budget:
    """Return the budget of the search; without a stated limit, it has so much ``work``."""
    kibibytes = limits.mebibytes and limits.mebibytes * 1024
    budget = Budget(limits.seconds, limits.states, kibibytes, memory=occupied_kibibytes)
    if limits.seconds is None and limits.states is None:
        budget.is_turn_over = lambda: budget.work.done > work
    return budget


class _Sweep:
    """One pass over the cases of a question.  Those of a group are searched and saved together."""

    def __init__(
        self,
        question: Question,
        budget: Budget,
        report: Callable[[Progress], None] | None,
        folder: CaseFolder | None = None,
    ) -> None:
        self._folder = folder
        self._question, self._budget, self._report = question, budget, report
        self._cases = list(question.instances())
        self._finished = self._transitions = self._saved_states = 0
        self._violations: dict[str, tuple[Instance, Run]] = {}
        self._results: dict[Instance, InstanceResult] = {}
        self._reads = ReadFields(question)
        budget.progress = self._tell

    def answer(self) -> QuestionResult:
        """Return the verdicts, as far as the budget lasts."""
        budget = self._budget
        groups: dict[object, list[Instance]] = defaultdict(list)
        for case in self._cases:
            groups[case.byzantine, case.labels].append(case)
        try:
            with bounded_by(budget), suppress(ExhaustedError):
                for cases in groups.values():
                    if self._list_open() and not self._recall(cases):
                        self._search(cases)
        except KeyboardInterrupt:
            budget.stop(Resource.CTRL_C)
        limit = Resource.WORK if budget.exhausted is Resource.TURN else budget.exhausted
        states = budget.used + self._saved_states
        return QuestionResult(
            tuple(replace(self._judge(one), states=states) for one in self._question.properties),
            states,
            self._transitions,
            len(self._cases),
            self._finished,
            limit or (None if self._list_open() else Resource.PROPERTIES),
            seconds=time.monotonic() - budget.started,
            saved_states=self._saved_states,
        )

    def _list_open(self) -> list[Property]:
        return [entry for entry in self._question.properties if entry.name not in self._violations]

    def _search(self, cases: Sequence[Instance]) -> None:
        """Search a group, and save it; its first case has the size of the search."""
        asked = self._list_open()
        while True:
            used, transitions = self._budget.used, self._transitions
            try:
                with self._reads.watching(cases[0]):
                    found = self._explore(cases, asked)
                break
            except (FieldReadError, WentBackError) as seen:
                self._reads.take(seen)
        size = SearchSize(self._budget.used - used, self._transitions - transitions)
        results = []
        for case, findings in zip(cases, found, strict=True):
            own = size if case is cases[0] else SearchSize()
            result = InstanceResult(case, findings, frozenset(), *own, None, 0, 0)
            results.append(self._reads.judge(case, result, asked))
        for result in results:
            self._take(result, asked)
        if self._list_open():
            self._finished += len(cases)
        if self._folder is not None:
            self._folder.add(name_task(self._question, {}, asked, {}), *results)
            self._folder.write()

    @collector_paused()
    def _explore(
        self, cases: Sequence[Instance], asked: Sequence[Property]
    ) -> list[dict[str, Finding]]:
        """Return the findings of each case; a violation is kept even if a limit ends the search."""
        # Lazy import: most questions need no search of all nodes.
        from poqi_checker.poqi_protocol.ordered_search import OrderedSearch

        varied = {self._reads.vary_in(case): case for case in cases}
        search = OrderedSearch([*varied], asked)
        try:
            search.explore(self._budget)
        finally:
            for name, (case, run) in search.violations.items():
                self._violations[name] = varied[case], run
            self._transitions += search.transitions
        statuses = {entry.name: search.list_findings(entry) for entry in self._list_open()}
        runs = {
            one.name: self._violations[one.name][1] for one in asked if one.name not in statuses
        }
        return [{name: of[case] for name, of in statuses.items()} | runs for case in varied]

    def _take(self, result: InstanceResult, asked: Sequence[Property]) -> None:
        case = result.instance
        self._results[case] = result
        for entry in asked:
            finding = result.findings[entry.name]
            if isinstance(finding, Run) and finding.predicted == case.predicted_by_honest:
                self._violations[entry.name] = case, finding

    def _recall(self, cases: Sequence[Instance]) -> bool:
        """Take the results of a group from the folder; return False if that lacks any of them."""
        if self._folder is None:
            return False
        asked = self._list_open()
        task = name_task(self._question, {}, asked, {})
        saved = self._folder.recall(replace(self._question, network="rounds"), task, cases)
        if len(saved) < len(cases):
            return False
        for case, result in saved.items():
            self._folder.note_use(task, case)
            self._saved_states += result.states
            self._transitions += result.transitions
            self._take(result, asked)
        if self._list_open():
            self._finished += len(cases)
        return True

    def _judge(self, entry: Property) -> PropertyResult:
        method, question = CheckMethod.ORDERED, self._question
        if entry.name in self._violations:
            case, run = self._violations[entry.name]
            run = up_to_ordered_violation(run, entry)
            return violated(question, entry.name, case, run, method, shortest=False)
        if any(one.findings[entry.name] is Status.UNFINISHED for one in self._results.values()):
            reason = "the search met a deadlock that no trace in rounds can show"
            return PropertyResult(entry.name, Verdict.UNDETERMINED, method=method, reason=reason)
        result = judge_search(question, entry, self._results, len(self._cases), method)
        if result and question.edits_published_rules and question.has_liars:
            return PropertyResult(entry.name, Verdict.UNDETERMINED, method=method, reason=_UNSURE)
        return result

    def _tell(self, states: int, depth: int, frontier: int) -> None:
        if self._report is not None:
            counts = self._finished, len(self._cases), states, depth, frontier
            self._report(Progress(*counts, occupied_kibibytes(), tuple(self._violations)))
