"""The report on one question about PoQI's protocol: its verdicts, its scope, and advice."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import poqi_traces
from poqi.checking.gaps import (
    FollowUp,
    Gap,
    find_follow_ups,
    find_place_in_paper,
    group_follow_ups,
    spell_follow_ups,
)
from poqi.checking.loading import run_as_text, this_command
from poqi.checking.report import (
    AUDIT,
    VerdictReport,
    describe_effort,
    list_effort,
    wrap_verdicts,
)
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import describe_scope, list_limits, tabulate_scope
from poqi.checking.verdicts import SearchVerdict, build_verdict
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_checker.verdict import Verdict
from poqi_common.terminal import fitted
from poqi_traces import Trace


@dataclass(frozen=True)
class QuestionReport(VerdictReport):
    """The checker's answer to one question.

    Attributes:
        scope: the question, and what its answer covers.
        notes: caveats about the verdicts.
        gaps: those of the paper's properties that were not checked.
        second_sample: what random runs with two samples have found; None if there were none.
    """

    scope: Scope
    verdicts: Sequence[SearchVerdict]
    notes: Sequence[str] = ()
    gaps: Sequence[Gap] = ()
    second_sample: QuestionResult | None = None

    @property
    def is_interrupted(self) -> bool:
        """True if Ctrl-C has ended the search, or the random runs after it."""
        answers = self.scope.answer, self.second_sample
        return any(part is not None and part.exhausted is Resource.CTRL_C for part in answers)

    @property
    def follow_ups(self) -> list[FollowUp]:
        """The checks that go beyond the samples and labels which limit a verdict."""
        return [follow_up for entry in self.verdicts for follow_up in entry.follow_ups]

    @property
    def counterexample(self) -> Trace | None:
        """The run of the first violated property."""
        return next(iter(self.collect_counterexamples().values()), None)

    def collect_counterexamples(self) -> dict[str, Trace]:
        """Return violated property -> its run."""
        return {entry.name: entry.trace for entry in self.verdicts if entry.trace is not None}

    def describe_verdicts(self) -> dict[str, str]:
        """Return property -> the words on its line; the paper's four come first."""
        words = {gap.property: f"not checked: {gap.reason}" for gap in self.gaps}
        words |= super().describe_verdicts()
        return {name: words[name] for name in sorted(words, key=find_place_in_paper)}

    def describe_scope(self) -> str:
        """Return the scope as a sentence."""
        return describe_scope(self.scope)

    def tabulate_scope(self) -> str:
        """Return the whole scope as a table."""
        return tabulate_scope(self.scope)

    def describe_audit(self) -> list[str]:
        """Return the lines that ``--verbose`` prints in place of the short scope."""
        answer = self.scope.answer
        engines = sorted({result.engine for result in answer.results})
        effort = describe_effort(
            answer,
            answer.seconds,
            engines=() if self.scope.question.engine == "auto" else engines,
            has_counts=engines != ["composed"],  # Its counts are not comparable.
        )
        return [effort, self.tabulate_scope()]

    def as_text(self, *, is_verbose: bool) -> str:
        """Return the verdicts, advice and scope; for a single property, after its run."""
        descriptions = self.describe_verdicts()
        lines = list(wrap_verdicts(descriptions, max(map(len, descriptions))))
        lines += dict.fromkeys(f"note: {note}" for note in self.notes)
        lines += self._advise()
        lines.append("")
        if is_verbose:
            lines += self.describe_audit()
        else:
            lines += [scope_table(list_limits(self.scope)), f"--verbose adds {AUDIT}."]
        text = fitted("\n".join(lines))
        trace = self.counterexample
        if trace is None or len(self.verdicts) > 1:
            return text
        without_scope = replace(trace, origin=trace.origin._replace(scope=""))
        return f"{run_as_text(without_scope)}\n{text}"

    def _advise(self) -> Iterator[str]:
        if follow_ups := [*(gap.follow_up for gap in self.gaps), *self.follow_ups]:
            yield from ["", *spell_follow_ups(group_follow_ups(follow_ups))]
        violated = list(self.collect_counterexamples())
        if violated and len(self.verdicts) > 1:
            yield from ["", f"add --property {violated[0]} to see the run"]

    def list_results(self, trace_file: Path | None) -> list[dict[str, object]]:
        """Return the JSON fields of each property."""
        first = next(iter(self.collect_counterexamples()), None)
        return [
            entry.as_json(trace_file if entry.name == first else None) for entry in self.verdicts
        ]

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields that follow the verdict."""
        answer = self.scope.answer
        return {
            "results": self.list_results(trace_file),
            "unchecked": [gap.as_json() for gap in self.gaps],
            "follow_ups": group_follow_ups(self.follow_ups),
            **list_effort(answer, answer.seconds),
            "notes": self.notes,
            "scope": self.describe_scope(),
            "limits": {name: text for name, text in list_limits(self.scope) if text},
        }


def build_report(
    scope: Scope, gaps: Sequence[Gap] = (), second_sample: QuestionResult | None = None
) -> QuestionReport:
    """Return the report on the answer in ``scope``, with each counterexample as a trace."""
    question = scope.question
    sentence = describe_scope(scope)
    verdicts = []
    tried = () if second_sample is None else second_sample.results
    failing = {result.name for result in tried if result.verdict is Verdict.VIOLATED}
    for entry, result in zip(question.properties, scope.answer.results, strict=True):
        verdict = replace(
            build_verdict(question, scope.answer, result),
            follow_ups=find_follow_ups(scope.profile, question, result),
            fails_with_two_samples=result.name in failing,
        )
        if result.run is not None:
            trace = poqi_traces.record(
                result.run, entry, profile=scope.profile, scope=sentence, command=this_command()
            )
            verdict = replace(verdict, trace=trace)
        verdicts.append(verdict)
    notes = tuple(failure_notes(question, scope.answer))
    return QuestionReport(scope, verdicts, notes, gaps, second_sample)
