"""What can be said, without a search, of the properties that a question's defaults leave out."""

from collections.abc import Iterator

from poqi_checker.poqi_protocol.planner.delivery import assume_delivery
from poqi_checker.poqi_protocol.results.vacuity import build_vacuous_result, by_protocol
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.provable import explain_missing_quorum
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import VALIDITY
from poqi_core.runs.faults_and_networks import has_rounds


def judge_omitted(question: Question) -> Iterator[PropertyResult]:
    """Yield the results for validity and termination, if ``question`` lacks them.

    An undetermined result has the reason why the property is not checked.
    """
    asked = {entry.name for entry in question.properties}
    if VALIDITY.name not in asked:
        yield _judge_validity(question)
    if "termination" not in asked and question.needs_partial_synchrony:
        reason = "no protocol can promise it in an asynchronous network"
        if has_rounds(question.network):
            reason = "too many lies for a search in rounds"
        reason = explain_missing_quorum(question) or reason
        yield PropertyResult("termination", Verdict.UNDETERMINED, reason=reason)


def _judge_validity(question: Question) -> PropertyResult:
    entry = VALIDITY.for_protocol(question.config)
    if (vacuity := by_protocol(question.config, question.samples, entry)) is not None:
        return build_vacuous_result(entry, vacuity, CheckMethod.VACUOUS)
    if entry.of_lost is not None and (assumed := assume_delivery(question, entry)) is not None:
        return assumed
    return PropertyResult(entry.name, Verdict.UNDETERMINED, reason="lost messages can violate it")
