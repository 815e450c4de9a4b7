"""Models that a report points at: the suspects, or else one that is alone far more than others."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted, percent
from poqi_ensembles.findings.findings import VoteFindings, better_than_vote, count_running
from poqi_ensembles.findings.liars import mark_liar
from poqi_ensembles.report.markup import Markup, named, shortened, tag, titled
from poqi_ensembles.report.page import ShortAnswer
from poqi_runner.voting.tally import matches_of

_FACTOR, _GAP, _TIMES = 2, 0.1, 10
"""An outsider differs from the vote twice as often as any other model, in a share of its answers
that is higher by 0.1, and at least 10 times."""

_LONGEST_REASON = 200


class MarkedModel(NamedTuple):
    """Model that a report points at, and the sentence and the samples that say why."""

    model: int
    name: str
    sentence: Markup
    examples: tuple[int, ...] = ()


def marked_models(findings: VoteFindings) -> list[MarkedModel]:
    """Return the suspects, the most suspicious one first; without any, an outsider."""

    def marked(model: int, *clauses: str) -> MarkedModel:
        name = mark_liar(findings, model, titled(findings.node_names[model], "model"))
        return MarkedModel(model, name, tag("span", named(name), *clauses, "."))

    if outsider := outsider_of(findings):
        return [marked(*outsider)]
    return [
        marked(
            one.node, " is a suspect: ", tag("bdi", shortened(one.reason, _LONGEST_REASON))
        )._replace(examples=one.examples)
        for one in findings.suspects
    ]


def outsider_of(findings: VoteFindings) -> tuple[int, str] | None:
    """Find a model that differs far more often than the others, unless there are suspects.

    Poison that is spread over many classes makes no suspect: in the votes it looks like weakness.
    If the vote hangs on a bloc, differing from it says nothing.

    Returns:
        The model's number, and the words that follow its name in a sentence; or None.
    """
    if findings.suspects or findings.bloc or count_running(findings) < 3:
        return None
    equal, answered = matches_of(findings.votes, findings.labels.ravel())
    differs = answered - equal
    shares = differs / np.maximum(answered, 1)
    second, first = np.argsort(shares)[-2:].tolist()
    least = max(_FACTOR * shares[second], shares[second] + _GAP)
    if shares[first] < least or differs[first] < _TIMES or first in better_than_vote(findings):
        return None
    clause = (
        f" differs from the vote in {percent(shares[first])} % of its answers, the next in "
        f"{percent(shares[second])} %; it may be poisoned, or only weak"
    )
    return first, clause


def suspicion_of(
    marked: Sequence[MarkedModel], models: int, by_chance: Sequence[str]
) -> ShortAnswer:
    """Say who of a number of ``models`` is suspicious; those in ``by_chance`` have a warning."""
    if not marked and models < 3:
        return ShortAnswer("Unknown", "It takes three models to tell which one is at odds.")
    if not marked and by_chance:
        first, *others = by_chance
        sentence = tag(
            "span",
            named(titled(first, "model")),
            f" and {len(others):,} more agree" if others else " agrees",
            " with the others only by chance, but the evidence is too weak to name a suspect.",
        )
        return ShortAnswer("Cannot tell", sentence, is_alarming=True)
    if not marked:
        return ShortAnswer(
            "Nobody",
            "There is no firm evidence that a model guesses, is stuck, replaces one class with "
            "another, or has a backdoor; rare lies go unnoticed.",
        )
    headline = counted(len(marked), "model") if marked[1:] else named(marked[0].name)
    return ShortAnswer(headline, marked[0].sentence, is_alarming=True)
