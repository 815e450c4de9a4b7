"""What ``--coverage`` adds to the report of a check: the rules that its random runs reach."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

import poqi_traces
from poqi.checking.question_report import QuestionReport
from poqi.checking.report import CheckReport
from poqi.checking.requests import CheckRequest
from poqi.checking.scope import Scope
from poqi.checking.scope_text import describe_bounds, describe_runs
from poqi.checking.spelling import this_command
from poqi_checker.budget import STOP_REASONS, Budget, Resource
from poqi_checker.poqi_protocol.analyses.rule_coverage import RULES, RuleCoverage, measure_coverage
from poqi_checker.verdict import Verdict
from poqi_common.arguments import spell_argument
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.output import STANDARD_STREAM
from poqi_common.progress import TaskProgress
from poqi_common.terminal import columns, fitted, join_paragraphs, wrapped
from poqi_common.words import counted, joined
from poqi_core.node.rule_names import Clause
from poqi_traces import Trace

_LEAST_SECONDS = 3.0
"""The time for the runs if the check has left less of its limit."""

_LEAST_WIDTH = 30
"""The columns for the words of a rule, even in a narrow terminal."""

_WITHOUT_WORDS = (
    "an edit can change what any rule does, so the rules are only named; "
    "poqi_core/node/rule_names.py describes the shipped ones"
)

_RULES_FOR_CONFLICTS = Clause.EXPERTS, Clause.MOST_HONEST


@dataclass(frozen=True)
class CoverageReport(CheckReport):
    """The report of a check, with the rules that were reached.

    Attributes:
        scope: the question whose runs were played.
        rule: the rule whose run ``--trace`` saves, in place of a counterexample; None for none.
    """

    check: QuestionReport
    scope: Scope
    coverage: RuleCoverage
    rule: str | None = None

    schema = QuestionReport.schema

    @property
    def verdict(self) -> Verdict:
        """The verdict of the check."""
        return self.check.verdict

    @property
    def counterexample(self) -> Trace | None:
        """The run for ``--trace``."""
        if self.rule is None:
            return self.check.counterexample
        if (run := self.coverage.examples.get(self.rule)) is None:
            return None
        scope = f"Scope: a random run up to the rule {self.rule}, of {describe_runs(self.scope)}."
        return poqi_traces.record(
            run,
            None,
            profile=self.scope.profile,
            scope=scope,
            command=this_command(self.check.scope.question),
            is_ordered=self.scope.question.is_ordered,
        )

    def explain_missing_trace(self) -> str:
        """Say why there is no run for ``--trace``."""
        if self.rule is None:
            return self.check.explain_missing_trace()
        return f"{self.rule} is not reached in {counted(self.coverage.runs, 'run')}"

    def describe_scope(self) -> str:
        """Return the scope of the check."""
        return self.check.describe_scope()

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the fields of the check, and the counts with their bounds."""
        return {
            **self.check.list_fields(None if self.rule else trace_file),
            "notes": [*self.check.notes, *self._describe_early_end()],
            "coverage": self.coverage.counts,
            "coverage_runs": self.coverage.runs,
            "coverage_bounds": describe_bounds(self.scope),
        }

    def as_text(self, trace_file: Path | None = None, *, is_verbose: bool) -> str:
        """Return the table of the rules, that of the verdicts, and the sum of the first."""
        # No file has the counterexample then, so the check must point to none.
        verdicts = self.check.as_text(
            STANDARD_STREAM if self.rule else trace_file, is_verbose=is_verbose
        )
        ending = fitted(f"{self._sum_up()}\n{self._point_to_run(trace_file)}")
        return join_paragraphs([self.tabulate_rules(), verdicts, ending])

    def _sum_up(self) -> str:
        others = [name for name, count in self.coverage.counts.items() if not count]
        return f"Rules that no random run has reached: {', '.join(others) or 'none'}."

    def tabulate_rules(self) -> str:
        """Return the bounds, the rules that were reached, and then the others."""
        coverage, counts = self.coverage, self.coverage.counts
        reached = [name for name in counts if counts[name]]
        others = [name for name in counts if not counts[name]]
        in_order = {name: counts[name] for name in (*reached, *others)}
        head, *rows = _format_rules(in_order, has_words=not self.scope.edits)
        runs = counted(coverage.runs, "random run")
        title = (
            f"Coverage: honest nodes apply {len(reached)} of {counted(len(counts), 'rule')} in "
            f"{runs}"
        )
        lines = [fitted(f"{title}\n{describe_bounds(self.scope)}"), "", head, *rows[: len(reached)]]
        if others:
            lines += ["", f"not reached in {counted(coverage.runs, 'run')}:", *rows[len(reached) :]]
        if self.scope.edits:
            lines.append(fitted(f"note: {_WITHOUT_WORDS}"))
        of_conflicts = [name for name in others if RULES[name] in _RULES_FOR_CONFLICTS]
        question = self.scope.question
        # The repaired protocols decide a conflict sample at once.
        if of_conflicts and question.samples == 1 and not question.config.uses_evidence:
            note = (
                f"note: the rules for conflicts ({joined(of_conflicts)}) need "
                f"{spell_argument('samples', 2)}, as they apply when a later sample is decided"
            )
            lines.append(fitted(note))
        lines += [fitted(f"note: {note}") for note in self._describe_early_end()]
        if coverage.error is not None:
            lines.append(fitted(f"note: some runs do not count, as {coverage.error}"))
        return "\n".join(lines)

    def _describe_early_end(self) -> list[str]:
        if (limit := self.coverage.exhausted) is None:
            return []
        return [f"for the coverage, the runs ended early, as {STOP_REASONS[limit]}"]

    def _point_to_run(self, file: Path | None) -> str:
        if self.rule is None:
            return "--coverage RULE --trace FILE saves a run up to a rule's first use."
        if self.rule not in self.coverage.examples:
            return f"{self.explain_missing_trace()}."
        if file is None:
            return f"--trace FILE saves a run up to the first use of {self.rule}."
        return f"A run up to the first use of {self.rule}: poqi show {shlex.quote(str(file))}"


def _format_rules(counts: Mapping[str, int], *, has_words: bool) -> list[str]:
    """Return the head and an entry for each rule; the words of a rule wrap within their column."""
    width = max(map(len, counts))
    rows = [("rule", "runs", "section of the paper")]
    for name, count in counts.items():
        words = RULES[name].value
        rows.append((name, str(count), words if has_words else words.partition(":")[0]))
    entries = []
    for name, runs, words in rows:
        start = f"{name:<{width}}  {runs:>4}  "
        lines = wrapped(words, max(columns() - len(start), _LEAST_WIDTH))
        entries.append(start + f"\n{' ' * len(start)}".join(lines))
    return entries


def add_coverage(request: CheckRequest, check: CheckReport) -> CoverageReport:
    """Play the runs for the report of ``request``."""
    assert isinstance(check, QuestionReport), "a membership change has no coverage"
    seconds = request.search.max_seconds
    if seconds is not None:
        seconds = max(seconds - check.scope.answer.seconds, _LEAST_SECONDS)
    budget = Budget(seconds=seconds, exhausted=Resource.CTRL_C if check.is_interrupted else None)
    question = check.scope.question
    if question.is_for_any_sample:  # Real runs have a certain number of samples.
        rows = question.predictions and question.predictions * 2
        question = replace(question, abstract=(), samples=2, predictions=rows)
    scope = Scope(check.scope.profile, question)
    with ctrl_c_of_a_command(), TaskProgress("playing random runs for the coverage"):
        coverage = measure_coverage(scope.question, budget)
    rule = request.coverage if isinstance(request.coverage, str) else None
    return CoverageReport(check, scope, coverage, rule)
