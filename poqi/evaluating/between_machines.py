"""The pointer from an evaluation, which counts all votes, to the guarantee between machines."""

from collections.abc import Iterator

from poqi.evaluating.evaluator import Evaluator
from poqi_common.arguments import spell_argument, spell_either
from poqi_common.words import joined
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.premises import describe_late_votes
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.report.page import Report
from poqi_ensembles.report.vote import vote_report
from poqi_runner.votes import MOST_DENSE_VOTES, fits_as_scores


def suggest_robustness(evaluator: Evaluator, vote: VoteFindings, command: str) -> Iterator[str]:
    """Yield the lines that lead to the ``command`` for ``robustness``, if it applies."""
    if introduction := _introduce_robustness(evaluator, vote):
        yield f"{introduction}:"
        yield f"  {command}"


def build_evaluation_page(evaluator: Evaluator, vote: VoteFindings) -> Report:
    """Return the report on classes, whose promise names ``robustness`` if that applies."""
    report = vote_report(vote)
    if not (introduction := _introduce_robustness(evaluator, vote)):
        return report
    name = spell_either(command="poqi robustness", call="poqi.robustness")
    sentence = f"{report.lies.sentence} {introduction}, use {name}."
    return report.with_analysis(report.lies._replace(sentence=sentence))


def _introduce_robustness(evaluator: Evaluator, vote: VoteFindings) -> str:
    """Say what ``robustness`` adds to this vote, without a full stop; "" if it does not apply."""
    reading, rules = evaluator.reading, evaluator.rules
    is_hardened = rules.profile == "hardened" and rules.readings.agree_on == "evidence"
    # Whether edited rules have a guarantee is known only after a proof.
    if not is_hardened or vote.edited_rules or not _suits_robustness(reading):
        return ""
    nodes = len(reading.sources)
    faults = rules.assumed_faults(nodes)
    is_given = {
        "faults": faults != most_faults(nodes),
        "readings": bool(rules.changes),
        "weights": rules.weights is not None,
        "known": rules.known is not None,
        "crashed_nodes": bool(rules.crashed),
    }
    dropped = [spell_argument(name) for name in is_given if is_given[name]]
    without = f", but without {joined(dropped)}" if dropped else ""
    late = describe_late_votes(faults)
    if rules.crashed and faults:  # Crashed nodes take the place of late ones.
        late = f"nodes wait for only {nodes - faults} of {nodes} votes"
    return f"Between machines, {late}. For the guarantee there{without}"


def _suits_robustness(reading: LoadedAnswers) -> bool:
    nodes = len(reading.sources)
    if reading.truth is None or nodes < 3 or reading.is_crowd:
        return False
    labelled = int((reading.truth.values >= 0).sum())
    fits = reading.answers.scores is not None or fits_as_scores(nodes, labelled, reading.classes)
    return fits and nodes * reading.samples <= MOST_DENSE_VOTES
