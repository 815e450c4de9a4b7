"""The one gate that every ``holds`` passes before it becomes a verdict.

A method can only propose a ``holds``.  For edited rules, the gate withdraws it if the method may
have missed a behaviour: through a field that nobody has watched, a test of identity, a lie beyond
the list, or a bound that the user has not chosen.  A method counts as a search unless it is listed
here, so a new one gets all of this without asking for it.
"""

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.conformance.check import MOST_NODES, partial_outcome
from poqi_checker.poqi_protocol.planner.hidden_behaviour import doubt_hidden_behaviour
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.unreached_edits import (
    explain_hidden_line,
    find_unreached_lines,
    list_hidden_lines,
)
from poqi_checker.poqi_protocol.results.unreached_lines import UnreachedLines
from poqi_checker.poqi_protocol.results.verdicts import WITHOUT_RUNS, CheckMethod
from poqi_checker.poqi_protocol.stand_ins.scan import find_test_of_identity
from poqi_common.arguments import spell_argument
from poqi_core.properties import Property

_NO_SEARCHES = (*WITHOUT_RUNS, CheckMethod.PROOF, CheckMethod.BROADCAST, CheckMethod.DUTIES)

_WITH_PREMISES = CheckMethod.COMPOSED, CheckMethod.EVIDENCE
"""The methods whose premises are checked with fewer nodes, if a question has over ten."""


def pass_gate(answer: PartialAnswer) -> UnreachedLines | None:
    """Leave only the ``holds`` that may stand; return the edited lines that no run has reached."""
    if not answer.question.safeguards.are_rules_edited:
        doubt_hidden_behaviour(answer)  # The induction over samples has tests of its own.
        return None
    _require_watch(answer)
    _doubt_large_edits(answer)
    _doubt_identity(answer)
    _doubt_open_outcome(answer)
    doubt_hidden_behaviour(answer)
    return _doubt_unreached_lines(answer)


def _list_searched(answer: PartialAnswer) -> list[Property]:
    """Return the properties that hold by a search."""
    results = ((entry, answer.result_of(entry)) for entry in answer.question.properties)
    return [entry for entry, result in results if result and result.method not in _NO_SEARCHES]


def _require_watch(answer: PartialAnswer) -> None:
    for result in map(answer.result_of, _list_searched(answer)):
        if not result.covers_open_fields:
            raise RuntimeError(f"{result.method} has not watched the fields for {result.name}")


def _doubt_large_edits(answer: PartialAnswer) -> None:
    """Withdraw a ``holds`` whose premises were checked only at a smaller N."""
    if answer.question.nodes <= MOST_NODES:
        return
    reason = f"no violation, but the premises of edited rules are checked only up to N={MOST_NODES}"
    searched = _list_searched(answer)
    doubted = [entry for entry in searched if answer.result_of(entry).method in _WITH_PREMISES]
    answer.withdraw(doubted, reason)


def _doubt_identity(answer: PartialAnswer) -> None:
    searched, agree_on = _list_searched(answer), answer.question.readings.agree_on
    if searched and (place := find_test_of_identity(agree_on)) is not None:
        reason = (
            f"a rule asks for the identity of a value, with is or id ({place}), but a search keeps "
            "only one of all equal values; write == instead"
        )
        answer.withdraw(searched, reason)


def _doubt_open_outcome(answer: PartialAnswer) -> None:
    """Withdraw termination, if only the default samples keep an outcome from its bad evidence."""
    question = answer.question
    ending = [entry for entry in _list_searched(answer) if entry.when_stuck]
    if not (ending and question.has_edited_outcome and question.has_default_samples):
        return
    reason: str | None = "a limit has ended the proof that the edited outcome ends every sample"
    with answer.up_to_a_limit(), answer.working_on("checking the code against the proof"):
        partial, reason = partial_outcome(question.config), None
        answer.note_partial_outcome(partial)
        if partial is not None and partial.is_confirmed:
            reason = (
                f"no violation in {question.samples_in_words}, but there is evidence for which the "
                f"edited outcome may leave a sample open; mend that, or state "
                f"{spell_argument('samples', question.samples)} to accept this bound"
            )
    if reason is not None:
        answer.withdraw(ending, reason)


def _doubt_unreached_lines(answer: PartialAnswer) -> UnreachedLines | None:
    """Withdraw the ``holds`` of a search, if a default bound may hide an edited line from it."""
    question = answer.question
    results = zip(question.properties, answer.found.results, strict=True)
    holding = [entry for entry, result in results if result and result.method not in WITHOUT_RUNS]
    if not holding:
        return None
    if all(map(question.is_searchable, holding)):  # The others need another network.
        question = question.about(holding)
    if (unreached := find_unreached_lines(answer, question)) is None:
        return None
    withdrawn = []
    for entry in _list_searched(answer):
        if hidden := list_hidden_lines(question, answer.result_of(entry), unreached.lines):
            answer.withdraw([entry], explain_hidden_line(question, hidden[0]))
            withdrawn.append(entry.name)
    with answer.up_to_a_limit():
        if unreached.stopped_by is Resource.CTRL_C:
            raise KeyboardInterrupt
    return unreached._replace(withdrawn=tuple(withdrawn))
