"""What the tests of late samples have found, in words and commands."""

from collections.abc import Iterator
from dataclasses import replace

from poqi.checking.scope import Scope
from poqi.checking.spelling import build_request, spell_check
from poqi_checker.budget import STOP_REASONS
from poqi_checker.instance import Pattern, parse_patterns
from poqi_checker.poqi_protocol.planner.late_samples import LateSamples, with_samples
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question, properties_named
from poqi_common.words import counted

TO_SEE_IT = "; this command asks about their predictions:\n  "
"""What stands between a note on a flaw and its command."""


def ask_about_run(question: Question, result: PropertyResult) -> Question:
    """Return the question with the property and the predictions of a late violation."""
    rows = parse_patterns(",".join(result.predictions or ()))
    return _with_predictions(question.about(properties_named([result.name])), rows)


def _with_predictions(question: Question, rows: tuple[Pattern, ...]) -> Question:
    return replace(with_samples(question, len(rows)), predictions=rows)


def spell_late_violation(scope: Scope, result: PropertyResult) -> str:
    """Return the command that shows the run of a late violation."""
    own = ask_about_run(scope.question, result)
    return spell_check(build_request(scope.profile, own, result.name), first=True)


def describe_late_samples(scope: Scope, late: LateSamples | None) -> Iterator[str]:
    """Yield a note on a flaw of the outcome, and one if a limit has ended the tests."""
    if late is None:
        return
    if late.flaw is not None:
        what, rows = late.flaw
        request = build_request(scope.profile, _with_predictions(scope.question, rows))
        yield (
            f"with random evidence for {counted(len(rows), 'sample')}, the outcome {what} in the "
            f"last{TO_SEE_IT}{spell_check(request)}"
        )
    if late.exhausted is not None:
        yield f"the test of later samples is not done: {STOP_REASONS[late.exhausted]}"
