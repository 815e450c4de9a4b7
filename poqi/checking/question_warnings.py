"""Warnings about a question whose answer will say little, or will take long."""

from collections.abc import Iterator, Sequence

from poqi_checker.question import Question
from poqi_common.arguments import spell_argument
from poqi_common.errors import IN_COMMAND
from poqi_common.words import counted, joined

ALREADY_WARNED = "POQI_ALREADY_WARNED"
"""The environment variable by which ``poqi compare`` keeps its further checks from warning again.

An option would be refused by the check of an earlier release.
"""


def find_warnings(question: Question, *, names_properties: bool) -> Iterator[str]:
    """Yield the warnings that are given before the search, one sentence each."""
    config = question.config
    if question.engine == "fast":
        yield (
            f"{spell_argument('engine', 'fast')} gives the same verdicts as the default, but is "
            "slower; it is meant for comparisons, and for --ray"
        )
    if config.quorum > question.nodes:
        yield (
            f"a quorum is {config.quorum} nodes, but there are only {question.nodes}: no node can "
            "decide"
        )
    elif question.faulty_count > question.faults:
        yield (
            f"{question.faulty_count} nodes are faulty, but the quorums tolerate only "
            f"{question.faults}: the protocol promises nothing then"
        )
    least = (3 if config.has_ballots else 2) * question.faults + 1
    if config.uses_evidence and question.nodes < least:
        yield (
            f"{least} nodes are needed to tolerate {counted(question.faults, 'fault')}: the whole "
            "search may take very long; to look for violations, limit it with "
            f"{spell_argument('max_seconds')}"
        )
    if config.has_ballots and not question.adds_termination:
        yield from _warn_of_termination(question, names_properties)


def warn_of_second_sample(names: Sequence[str], *, is_plain: bool) -> str:
    """Return the warning that properties which hold for one sample are violated with two."""
    fields, status = "verdicts of the result", "its status (holds, bool)"
    if IN_COMMAND.get():
        fields, status = 'verdicts in the JSON\'s "verdict" and "results"', "the exit status"
    return (
        f"with {spell_argument('samples', 2)}, {joined(names)} {'are' if names[1:] else 'is'} "
        f"violated. Without it, the {fields} are about one sample"
        + ("" if is_plain else f", and so is {status}")
    )


def _warn_of_termination(question: Question, names_properties: bool) -> Iterator[str]:
    checks_termination = any(entry.when_stuck for entry in question.properties)
    timely = spell_argument("network", "partially-synchronous")
    if question.network == "asynchronous" and (checks_termination or not names_properties):
        result = "cannot hold" if checks_termination else "is left out"
        yield (
            f"termination {result}, as no protocol can promise it in an asynchronous network; to "
            f"check it, add {timely}"
        )
    elif not checks_termination and not names_properties:
        if question.losses or question.partition:
            yield (
                "termination is left out; the network partially-synchronous checks it, but takes "
                f"neither {spell_argument('losses')} nor {spell_argument('partition')}"
            )
        elif question.fault.crashes:
            yield (
                "termination is left out; the network partially-synchronous checks it, with "
                "Byzantine nodes, which can imitate every crash"
            )
        else:
            yield f"termination is left out; to check it, use {timely}"
