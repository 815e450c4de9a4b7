"""The one wording of a verdict on PoQI's protocol, with the bound that decides it.

``poqi check``, ``poqi compare`` and the results in Python all take their words from here.
"""

from typing import NamedTuple

from poqi_checker.budget import STOP_REASONS, Resource
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_traces.text.words import node_names


class Wording(NamedTuple):
    """A verdict in words.

    Attributes:
        summary: the verdict with its bound, such as ``holds for one sample``; it fits a table.
        detail: what follows the summary on a whole line, such as the case of a violation.
    """

    summary: str
    detail: str = ""

    @property
    def description(self) -> str:
        """The whole line."""
        return self.summary + self.detail


def wording_of(
    question: Question, answer: QuestionResult, result: PropertyResult, if_undetermined: str = ""
) -> Wording:
    """Describe the verdict on one property; ``if_undetermined`` follows the reason for that."""
    if result.vacuous:
        return Wording(result.summary, f": {result.reason}")
    if result.verdict is Verdict.VIOLATED:
        return _violated(question, result)
    if result.verdict is Verdict.UNDETERMINED:
        return Wording("undetermined", f" ({_why_undetermined(answer, result)}{if_undetermined})")
    return Wording(result.summary, "" if result.reason is None else f" ({result.reason})")


def _violated(question: Question, result: PropertyResult) -> Wording:
    """Describe a violation by the length of its run, if it has one, and by its case."""
    summary = "violated"
    detail = ""
    if result.steps is not None:
        summary += f" in {counted(result.steps, 'step')}"
        detail = "" if result.shortest else " (not necessarily a shortest run)"
    if result.predictions is not None:
        faulty = "no fault"
        if result.byzantine:
            faulty = f"{node_names(result.byzantine)} {question.fault.adjective}"
        detail += f", predictions {', '.join(result.predictions)}, {faulty}"
    return Wording(summary, detail)


def _why_undetermined(answer: QuestionResult, result: PropertyResult) -> str:
    if result.reason is not None:
        return result.reason
    if answer.forbidden_step is not None:
        runs = counted(answer.random_runs, "random run")
        return f"the proof does not cover these rules; no violation in {runs}"
    if result.beyond:
        return "some runs continue past the last view or ballot that was searched"
    if answer.exhausted is None or answer.exhausted is Resource.PROPERTIES:
        return "violated if messages can be late; no such run in rounds was found"
    if answer.exhausted is Resource.TURN:
        return "no method has settled it"
    return STOP_REASONS[answer.exhausted]
