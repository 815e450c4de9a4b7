"""Choose the samples that a report shows: the most disputed ones, and those of a suspect."""

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.liars import mark_liar, simulated_liars
from poqi_ensembles.findings.table import why_without_label
from poqi_ensembles.report.cards import CardRow, card
from poqi_ensembles.report.markup import LONGEST_NAME, Markup, titled
from poqi_runner.voting.decisions import UNDECIDED
from poqi_runner.voting.tally import Integers, is_given, labels_of, part_of, tallies

DISPUTED = 50
"""Maximum number of disputed samples in a report."""

_ROWS, _ROWS_OF_MANY = 12, 5
"""A card shows all answers of up to 12 models, and of more models the 5 with most votes."""

_WORDS_OF_A_NAME = 6


class Dissent(NamedTuple):
    """How the votes of each sample are split, as arrays of shape (samples,).

    Attributes:
        cast: the number of votes.
        against: the number of votes that are not for the most frequent answer.
    """

    cast: Integers
    against: Integers


def dissent_of(findings: VoteFindings) -> Dissent:
    """Count the votes of each sample."""
    cast, most = np.zeros((2, findings.labels.size), dtype=np.int64)
    for tally in tallies(findings.votes):
        cast[tally.where], most[tally.where] = tally.cast, tally.most
    return Dissent(cast, cast - most)


def highest(values: NDArray[np.float64], number: int) -> Integers:
    """Return the positions of the ``number`` highest positive values, the highest first."""
    positive = np.flatnonzero(values > 0)
    return positive[np.argsort(-values[positive], kind="stable")[:number]]


def most_disputed(dissent: Dissent) -> Integers:
    """Return the samples in which the most frequent answer has the smallest share of the votes."""
    # With one more vote in the divisor, 5 against 5 comes before 1 against 1.
    return highest(dissent.against / (dissent.cast + 1), DISPUTED)


def contradicted(findings: VoteFindings, dissent: Dissent) -> Integers:
    """Return the samples whose true label none of several models gives, the most united first."""
    if findings.truth is None:
        return np.empty(0, np.int64)
    truth = findings.truth.ravel()
    is_wrong = (truth != ABSTAINS) & (dissent.cast > 1) & ~is_given(findings.votes, truth)
    wrong = np.flatnonzero(is_wrong)
    return wrong[np.argsort((dissent.against - dissent.cast)[wrong], kind="stable")]


def typical_of(findings: VoteFindings, dissent: Dissent, model: int, number: int) -> Integers:
    """Return samples with a model's most typical mistake, in which the others are most united."""
    own, agreed = labels_of(findings.votes, np.array([model]))[0], findings.labels.ravel()
    compared = (own != ABSTAINS) & (agreed != UNDECIDED)
    differs = np.flatnonzero(compared & (own != agreed))
    pairs = agreed[differs] << 32 | own[differs]
    _, pair, times = np.unique(pairs, return_inverse=True, return_counts=True)
    classes, asked = np.unique(agreed[compared], return_counts=True)
    # A mistake is typical if it is frequent both as such and among the samples of its class.
    typical = times[pair] ** 2 / asked[classes.searchsorted(agreed[differs])]
    against, cast = dissent.against[differs], dissent.cast[differs]
    return differs[np.lexsort((against / cast, -typical))[:number]]


def sample_cards(
    findings: VoteFindings,
    suspects: Collection[int],
    places: Integers,
    unit: str,
    *,
    names_silent: bool,
) -> Iterator[Markup]:
    """Yield a card for each of ``places``, which count the tags of a sample one by one.

    With ``names_silent``, a card also lists the models that give no answer.
    """
    votes, tied = part_of(findings.votes, places), findings.tied.ravel()
    expected = {*range(len(findings.node_names))} - {*findings.crashed, *simulated_liars(findings)}
    for number, place in enumerate(places.tolist()):
        here = votes.sample == number
        given = dict(zip(votes.model[here].tolist(), votes.label[here].tolist(), strict=True))
        rows, remark = _rows_of_card(findings, suspects, place, given)
        if names_silent and (silent := sorted(expected - {*given})):
            rows.append(CardRow("(no answer)", _voters(findings, suspects, silent)))
        state = "tie" if tied[place] else ""
        if findings.labels.flat[place] == UNDECIDED:
            state = why_without_label(findings, place)
        sample = place // (len(findings.labels_of_sets) or 1)
        name, preview = identity(findings, findings.samples, sample, unit)
        yield card(name, preview, rows, state, remark)


def _rows_of_card(
    findings: VoteFindings, suspects: Collection[int], place: int, given: Mapping[int, int]
) -> tuple[list[CardRow], str]:
    """Return a row for each frequent answer among those ``given``, and a remark on the others."""
    tag = place % (len(findings.labels_of_sets) or 1)
    true = ABSTAINS if findings.truth is None else int(findings.truth.flat[place])
    roles = {"agreed": int(findings.labels.flat[place]), "truth": true}
    # The agreed and the true answer have a row even if few models or none give them.
    voters: dict[int, list[int]] = {label: [] for label in roles.values() if label >= 0}
    for model, label in given.items():
        voters.setdefault(label, []).append(model)
    most = len(voters) if len(given) <= _ROWS else _ROWS_OF_MANY
    rows, hidden = [], []
    for rank, label in enumerate(sorted(voters, key=lambda label: -len(voters[label]))):
        own_roles = [role for role, own in roles.items() if own == label]
        if rank < most or own_roles:
            names = _voters(findings, suspects, voters[label])
            rows.append(CardRow(_answer(findings, label, tag), names, own_roles))
        else:
            hidden.append(len(voters[label]))
    if not hidden:
        return rows, ""
    return rows, f"and {counted(sum(hidden), 'vote')} for {counted(len(hidden), 'other answer')}"


def _voters(
    findings: VoteFindings, suspects: Collection[int], models: Sequence[int]
) -> list[tuple[str, bool]]:
    names = findings.node_names
    return [(mark_liar(findings, model, names[model]), model in suspects) for model in models]


def identity(
    findings: VoteFindings, names: Sequence[Hashable], sample: int, unit: str
) -> tuple[str, str | bytes | None]:
    """Return the title of a sample's card, and its text or thumbnail if there is one."""
    key = str(names[sample] if names else sample)
    preview = None if findings.previews is None else findings.previews.get(key)
    if preview is None and len(key) > LONGEST_NAME and key.count(" ") > _WORDS_OF_A_NAME:
        return f"{unit} {sample}", key  # A table of questions names its samples by their texts.
    return titled(key, unit), preview


def _answer(findings: VoteFindings, label: int, tag: int) -> Hashable:
    if findings.labels_of_sets:
        return f"{findings.labels_of_sets[tag]}: {'yes' if label else 'no'}"
    return findings.classes[label] if label < len(findings.classes) else f"label {label}"
