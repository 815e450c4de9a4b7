"""Answer a question about PoQI, such as whether one liar can make honest nodes disagree.

A *question* says how many nodes there are, how many of them are faulty, which properties to check,
and how far to search.  The table in ``poqi_protocol/planner/methods.py`` chooses how.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.assumptions.added_messages import require_usable_messages
from poqi_checker.poqi_protocol.assumptions.non_labels import list_sent_non_labels
from poqi_checker.poqi_protocol.conformance.shipped import noting_edited_outcome
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.planner.late_samples import try_outcome_types, with_late_samples
from poqi_checker.poqi_protocol.planner.methods import ask_in_order
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import RuleError
from poqi_checker.poqi_protocol.results.deciding_bounds import with_deciding_bounds
from poqi_checker.poqi_protocol.results.declared_parts import UndeclaredPartError
from poqi_checker.poqi_protocol.results.tested_premises import with_tested_premises
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.progress import Progress
from poqi_checker.question import Question
from poqi_checker.safeguards import Safeguards
from poqi_checker.verdict import Verdict
from poqi_common.public_calls import public_call
from poqi_common.rule_errors import blame_edit
from poqi_core.sameness import NoKeyError
from poqi_traces.outcome_types import blame_outcome

_HANDLE_NON_LABELS = (
    "liars send an abstention or None wherever your validation accepts it, so handle it in that "
    "rule, or refuse it in message_validity.py"
)


@public_call()
def answer(
    question: Question,
    limits: Limits | None = None,
    report: Callable[[Progress], None] | None = None,
) -> QuestionResult:
    """Check every property of ``question`` in all of its instances.

    Ctrl-C ends the search early, like a time limit, and the results so far are kept.

    With ``limits`` None, the search is unlimited.  ``report`` is called periodically with the
    progress.  If an edited rule raises an exception, each property without a counterexample is
    undetermined, and its reason names the line.

    Raises:
        QuestionError: the stated bounds have too many instances, or an edited rule is not
            deterministic, keeps a value without a key, or rules out the engine that was named.
    """
    started = time.monotonic()
    notice_edits()
    require_usable_messages(question.config)
    question = replace(noting_edited_outcome(question), decided=Safeguards.of(question.config))
    while True:
        partial = PartialAnswer(question, limits or Limits(), report, started)
        try:
            if question.has_edited_outcome:
                try_outcome_types(question)
            ask_in_order(partial)
            found = with_tested_premises(question, conclude(partial))
            found = with_late_samples(question, found, partial.limits_left(), report)
            return with_deciding_bounds(question, found)
        except UndeclaredPartError as error:
            declared = tuple(map(error.declared_in, question.properties))
            question = replace(question, properties=declared)
        except Exception as error:
            if (wrong := blame_outcome(error)) is not None:
                return _keep_only_violations(partial, str(wrong))
            if isinstance(error, NoKeyError):
                raise RuleError(str(error)) from error
            if (blamed := blame_edit(error)) is None:
                raise
            has_non_labels = list_sent_non_labels(question.config, question.safeguards)
            advice = _HANDLE_NON_LABELS if has_non_labels else "correct that rule"
            return _keep_only_violations(partial, f"{blamed}; {advice}")


def _keep_only_violations(partial: PartialAnswer, reason: str) -> QuestionResult:
    names = [result.name for result in partial.found.results if result.run is None]
    partial.take(PropertyResult(one, Verdict.UNDETERMINED, reason=reason) for one in names)
    partial.give_up(partial.question.properties, Resource.TURN)
    return partial.whole()
