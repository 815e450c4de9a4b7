"""Warnings before a search, such as too many faulty nodes or a long running time."""

from collections.abc import Iterator

from poqi_checker.poqi_protocol.evidence.use_of_proofs import agreement_is_proved, proof_covers
from poqi_checker.question import Question
from poqi_traces.text.lists_in_words import counted


def warnings_about(question: Question, *, named: bool) -> Iterator[str]:
    """Yield warnings that are printed before the search, one sentence each.

    ``named`` is true if the user chose the properties.
    """
    config, faulty = question.config, len(question.placements[0])
    if question.engine == "fast":
        yield (
            "--engine fast gives the same verdicts as the default, but is slower; it is meant "
            "for comparisons, and for --ray"
        )
    if config.quorum > question.nodes:
        yield (
            f"a quorum is {config.quorum} nodes, but there are only {question.nodes}: no node can "
            "decide"
        )
    elif faulty > question.faults:
        yield (
            f"{faulty} nodes are faulty, but the quorums tolerate only {question.faults}: the "
            "protocol promises nothing then"
        )
    least = (3 if config.has_ballots else 2) * question.faults + 1
    if config.uses_evidence and question.nodes < least:
        yield (
            f"{least} nodes are needed to tolerate {counted(question.faults, 'fault')}: the whole "
            "search may take very long; to look for violations, limit it with --max-seconds"
        )
    if proof_covers(question) and not agreement_is_proved(question):
        yield (
            "the proof that honest nodes agree does not cover these rules (docs/proofs.md), so all "
            "runs are searched, which may take very long; limit the search with --ballots 1 or "
            "--adversary-evidence 2"
        )
    if not config.has_ballots:
        return
    checks_termination = any(entry.when_stuck for entry in question.properties)
    if question.network == "asynchronous" and (checks_termination or not named):
        result = "cannot hold" if checks_termination else "is left out"
        yield (
            f"termination {result}, as no protocol can promise it in an asynchronous network; to "
            "check it, add --network rounds --adversary-evidence 2"
        )
    elif not checks_termination and not named:
        yield "termination is left out; to check it, add --adversary-evidence 2"
